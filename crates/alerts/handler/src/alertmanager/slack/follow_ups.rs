//! `update_message` and `post_updates_to_thread`: the later notifications of a group edit its first message, or reply to it.

use crate::alertmanager::group::Group;
use crate::alertmanager::settings::Settings;
use crate::messages::slack::Message;
use crate::web::Request;
use alert_types::notification::Occasion;
use parking_lot::Mutex;
use routing::secrets::HIDDEN;
use serde_json::Value;
use std::collections::HashMap;
use std::sync::Arc;

/// Maximum groups whose messages are remembered. Without recoveries, their entries would never be removed.
const GROUPS_MAX: usize = 10_000;

pub(super) struct FollowUps {
    edits: bool,
    replies: bool,
    /// By group key. Only the member that has sent a message knows it.
    first_messages: Arc<Mutex<HashMap<String, MessageId>>>,
}

struct MessageId {
    channel: String,
    ts: String,
}

impl MessageId {
    fn of_response(response: &Value) -> Option<MessageId> {
        let text = |key: &str| response[key].as_str().map(str::to_owned);
        Some(MessageId { channel: text("channel")?, ts: text("ts")? })
    }
}

impl FollowUps {
    /// `None` if every notification is a new message.
    pub fn read(s: &Settings<'_>, url: &str) -> Option<FollowUps> {
        let [edits, replies] = ["update_message", "post_updates_to_thread"].map(|key| {
            let is_enabled = s.switch(key);
            if is_enabled && !url.ends_with("/chat.postMessage") && url != HIDDEN {
                s.own.report(&[key], "it needs an app token, or chat.postMessage as api_url");
            }
            is_enabled
        });
        (edits || replies).then(|| FollowUps { edits, replies, first_messages: Arc::default() })
    }

    /// The first message may have been deleted. So it is known again only after a success, and a new one follows a failure.
    pub fn request(&self, group: &Group<'_>, message: Message, url: &str, token: &str) -> Request {
        let first = self.first_messages.lock().remove(&group.notification.key);
        let Some(first) = first.filter(|_| group.notification.occasion != Occasion::First) else {
            return self.remembering(message.request(url, token), group, None);
        };

        let message = Message { channel: Some(first.channel.clone()), ..message };
        let update_url = url.replace("/chat.postMessage", "/chat.update");
        let edit = Message { ts: first.ts.clone(), ..message.clone() }.request(&update_url, token);
        if !self.replies {
            return self.remembering(edit, group, Some(first));
        }

        let reply = Message { thread_ts: first.ts.clone(), ..message }.request(url, token);
        let reply = self.remembering(reply, group, Some(first));
        if self.edits { edit.then(|_| Ok(Some(reply))) } else { reply }
    }

    /// Notes the first message of a firing group once `request` has succeeded. Without `first`, that request posts it.
    fn remembering(&self, request: Request, group: &Group<'_>, first: Option<MessageId>) -> Request {
        if group.is_resolved() {
            return request;
        }

        let key = group.notification.key.clone();
        let first_messages = self.first_messages.clone();
        request.then(move |response| {
            if let Some(first) = first.or_else(|| MessageId::of_response(response)) {
                let mut known = first_messages.lock();
                if known.len() == GROUPS_MAX {
                    known.clear();
                }
                known.insert(key, first);
            }
            Ok(None)
        })
    }
}
