//! What a handler or an integration of the routing tree is notified of, and when.

use crate::log::Receiver;
use alert_types::{Escalate, Handler, HandlerSpec, RECEIVER, ReceiverKind, Role, receiver_topic};
use model::Name;
use routing::{Integration, Routes};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Clone, Copy, Debug)]
pub struct Subscription<'a> {
    pub topic: &'a Name,
    /// The filter, the receiver, and for [`DeliveryMode::EveryEvent`] the interval between reminders.
    pub handler: &'a Handler,
    pub mode: DeliveryMode<'a>,
}

#[derive(Clone, Copy, Debug)]
pub enum DeliveryMode<'a> {
    /// Events go through the queue. A notification is planned only to catch up or to remind.
    EveryEvent,
    /// Alerts go to another topic after a delay.
    Escalation(&'a Escalate),
    /// The routes provide the filter, the grouping and the timing.
    Routed { receiver_name: &'a str, integration: &'a Integration },
}

impl<'a> Subscription<'a> {
    /// `None` for the handlers that only pass events on.
    pub(crate) fn of_handler(topic: &'a Name, handler: &'a Handler) -> Option<Subscription<'a>> {
        let mode = match &handler.role {
            Role::Deliver | Role::Aggregate(_) => DeliveryMode::EveryEvent,
            Role::Escalate(escalate) => DeliveryMode::Escalation(escalate),
            Role::Publish(_) | Role::Route => return None,
        };
        Some(Subscription { topic, handler, mode })
    }
}

/// The routing tree, with a handler for each integration.
#[derive(Clone, Debug)]
pub struct Tree {
    pub routes: Arc<Routes>,
    /// False for a tree from before cluster version 4, which must match what it matched then.
    pub sees_derived_labels: bool,
    /// By [`receiver_topic`], in the order of the integrations.
    pub handlers: BTreeMap<Name, Vec<Handler>>,
}

/// Compiles a tree that was checked when it was applied.
pub fn compile_routes(json: &str) -> Arc<Routes> {
    Arc::new(Routes::read(serde_json::from_str(json).unwrap_or_default()).0)
}

impl Tree {
    pub fn new(routes: Arc<Routes>, sees_derived_labels: bool) -> Tree {
        let handlers = routes.receivers.iter().map(|(receiver, integrations)| {
            let handler = |integration: &Integration| {
                let options = [("receiver", &**receiver), ("integration", &*integration.id)];
                let options = options.into_iter().map(|(key, text)| (key.into(), text.into())).collect();
                Handler::load(HandlerSpec::new(&integration.id, RECEIVER, options))
            };
            (receiver_topic(receiver), integrations.iter().map(handler).collect())
        });
        Tree { handlers: handlers.collect(), routes, sees_derived_labels }
    }

    pub(crate) fn subscription<'a>(&'a self, receiver: &'a Receiver) -> Option<Subscription<'a>> {
        let ReceiverKind::Routed(receiver_name) = receiver.kind() else { return None };
        let topic = &receiver.topic;

        let integrations = self.routes.receivers.get(receiver_name)?;
        let mut pairs = integrations.iter().zip(self.handlers.get(topic)?);
        let (integration, handler) = pairs.find(|(integration, _)| *integration.id == *receiver.handler)?;
        Some(Subscription { topic, handler, mode: DeliveryMode::Routed { receiver_name, integration } })
    }
}
