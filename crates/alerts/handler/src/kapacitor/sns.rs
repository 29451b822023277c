//! `sns`: a message to a topic, an endpoint or a phone number in Amazon SNS.

use super::{HandlerKind, Method, Start, Target};
use crate::Services;
use crate::client::{AttemptFuture, BuildResult, LIMITS, Limits, ReceiverClient, Retry, disabled};
use crate::fallback::summary;
use crate::links::Links;
use crate::markup::Markup;
use crate::messages::sns::{self, Publication};
use crate::options::{CheckedOptions, map, text};
use alert_types::Delivery;
use aws::{Aws, Settings};
use std::collections::BTreeMap;
use std::sync::Arc;

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "sns",
    config: "sns.HandlerConfig",
    about: "Publishes to Amazon SNS. Without keys in the configuration, it finds credentials as the AWS tools do.",
    method: Some(Method { name: "sns", go: "SNSHandler", ..Method::PLAIN }),
    options: &[
        text(
            "target",
            &["target"],
            "ARN of a topic or an endpoint, or a phone number such as `+15555550100`.",
        ),
        text("subject", &["subject"], "Subject of e-mails; the level and the alert's ID if empty."),
        map("attributes", &["attribute"], "Message attributes, beside `level`."),
    ],
    section: "sns",
    test: &[
        ("target", Target::Option("target"), Start::Setting("target")),
        ("message", Target::Message, Start::Json("\"test sns message\"")),
        ("level", Target::Level, Start::Json("\"CRITICAL\"")),
    ],
    build,
};

fn build(options: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    let section = services.config.sns.clone();
    let target = options.text_or("target", &section.target)?;
    let subject = options.text("subject")?;
    let attributes = options.map("attributes")?;

    if !section.enabled {
        return disabled("sns");
    }

    let settings = Settings {
        region: sns::region(&section.region, &target)?,
        access_key: section.access_key,
        secret_key: section.secret_key,
        profile: section.profile,
    };
    let aws = sns::client(settings, section.url, String::new())?;
    Ok(Arc::new(Sns { aws, target, subject, attributes, links: services.links() }))
}

struct Sns {
    aws: Aws,
    target: String,
    subject: String,
    attributes: BTreeMap<String, String>,
    links: Links,
}

impl ReceiverClient for Sns {
    fn limits(&self) -> Limits {
        LIMITS
    }

    fn deliver<'a>(&'a self, delivery: &'a Delivery, retry: &'a Retry) -> AttemptFuture<'a> {
        let event = &delivery.event;
        let state = &delivery.event.state;
        let runbook = event.runbook().map_or_default(|url| format!("\nRunbook: {url}"));
        let (_, chars_max) = sns::kind_of(&self.target);
        let mut attributes = self.attributes.clone();
        attributes.entry("level".to_owned()).or_insert_with(|| state.level.name().to_owned());

        let publication = Publication {
            target: self.target.clone(),
            message: self
                .links
                .append(delivery, (Markup::Plain, chars_max), |max| summary(state, max) + &runbook),
            subject: match self.subject.as_str() {
                _ if retry.is_plain() => String::new(),
                "" => format!("{}: {}", state.level, state.id),
                subject => subject.to_owned(),
            },
            attributes,
            group_id: sns::hash(&state.id),
            deduplication_id: sns::hash(&delivery.key()),
        };
        Box::pin(publication.publish(&self.aws))
    }
}
