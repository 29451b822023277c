//! `talk`: a message in Talk (Jianliao), by a webhook.

use super::{HandlerKind, Method, Start, Target};
use crate::Services;
use crate::client::BuildResult;
use crate::options::CheckedOptions;
use crate::web::{Request, Web, by_status};
use http_client::Tls;
use serde_json::json;

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "talk",
    config: "talk.HandlerConfig",
    about: "Posts to Talk (Jianliao).",
    method: Some(Method { name: "talk", go: "TalkHandler", ..Method::PLAIN }),
    options: &[],
    section: "talk",
    test: &[
        ("title", Target::Id, Start::Json("\"testTitle\"")),
        ("text", Target::Message, Start::Json("\"test talk text\"")),
    ],
    build,
};

fn build(_: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    let section = services.config.talk.clone();
    Web {
        section: "talk",
        enabled: section.enabled,
        tls: Tls::default(),
        secrets: vec![section.url.clone()],
        request: Box::new(move |delivery, _| {
            let state = &delivery.event.state;
            let body = json!({ "title": state.id, "text": state.message, "authorName": section.author_name });
            Ok(Some(Request::json(&section.url, &body)))
        }),
        refusal: by_status,
    }
    .build(services)
}
