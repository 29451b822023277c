//! `sns`: a message to a topic, an endpoint or a phone number in Amazon SNS.

use super::{Attempt, Built, Handler, Kind, Limits, Method, Retry, Services};
use crate::fallback::summary;
use crate::links::Links;
use crate::markup::Markup;
use crate::options::{Options, map, text};
use crate::service_test::{Start, Target};
use crate::web::{FAILED, LIMITS, disabled};
use crate::{Cause, DeliveryError, Error};
use alert::Delivery;
use scaler::Failure;
use scaler::aws::{Api, Aws, Settings};
use std::collections::BTreeMap;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_128;

pub(super) static KIND: Kind = Kind {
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
    table: "sns",
    test: &[
        ("target", Target::Option("target"), Start::Setting("target")),
        ("message", Target::Message, Start::Json("\"test sns message\"")),
        ("level", Target::Level, Start::Json("\"CRITICAL\"")),
    ],
    build,
};

const API: Api = Api { service: "sns", version: "2010-03-31", url_variable: "AWS_ENDPOINT_URL_SNS" };
const SUBJECT_CHARS_MAX: usize = 99;
/// A message may have 256 KiB.
const MESSAGE_CHARS_MAX: usize = 60_000;
const SMS_CHARS_MAX: usize = 1500;

fn build(options: &Options<'_>, services: &Services) -> Built {
    let table = services.config.sns.clone();
    let (target, subject) = (options.text_or("target", &table.target)?, options.text("subject")?);
    let attributes = options.map("attributes")?;
    if !table.enabled {
        return disabled("sns");
    }
    let regions = [
        Some(table.region.clone()),
        target.split(':').nth(3).map(str::to_owned),
        std::env::var("AWS_REGION").ok(),
    ];
    let region = regions.into_iter().flatten().find(|region| !region.is_empty());
    let settings = Settings {
        region: region
            .ok_or_else(|| Error::Invalid("sns needs a region, or a target that is an ARN".to_owned()))?,
        access_key: table.access_key,
        secret_key: table.secret_key,
        profile: table.profile,
    };
    let environment = move |name: &str| match name == API.url_variable && !table.url.is_empty() {
        true => Some(table.url.clone()),
        false => std::env::var(name).ok(),
    };
    let aws = Aws::new(API, settings, Box::new(environment)).map_err(Error::Invalid)?;
    Ok(Arc::new(Sns { aws, target, subject, attributes, links: services.links() }))
}

struct Sns {
    aws: Aws,
    target: String,
    subject: String,
    attributes: BTreeMap<String, String>,
    links: Links,
}

impl Sns {
    fn parameters(&self, delivery: &Delivery, is_plain: bool) -> Vec<(String, String)> {
        let (event, state) = (&delivery.event, &delivery.event.state);
        let (field, chars_max) = match &self.target {
            phone if !phone.starts_with("arn:") => ("PhoneNumber", SMS_CHARS_MAX),
            arn if arn.contains(":endpoint/") => ("TargetArn", MESSAGE_CHARS_MAX),
            _ => ("TopicArn", MESSAGE_CHARS_MAX),
        };
        let runbook = event.runbook().map(|url| format!("\nRunbook: {url}")).unwrap_or_default();
        let message =
            self.links.append(delivery, (Markup::Plain, chars_max), |max| summary(state, max) + &runbook);
        let mut all = vec![(field, self.target.clone()), ("Message", message)];
        if !is_plain {
            let subject = if self.subject.is_empty() {
                format!("{}: {}", state.level, state.id)
            } else {
                self.subject.clone()
            };
            all.push((
                "Subject",
                subject.trim().chars().filter(|c| !c.is_control()).take(SUBJECT_CHARS_MAX).collect(),
            ));
        }
        if self.target.ends_with(".fifo") {
            let hash = |text: &str| format!("{:032x}", xxh3_128(text.as_bytes()));
            all.extend([
                ("MessageGroupId", hash(&state.id)),
                ("MessageDeduplicationId", hash(&delivery.key())),
            ]);
        }
        let mut all: Vec<(String, String)> =
            all.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
        let mut attributes = self.attributes.clone();
        attributes.entry("level".to_owned()).or_insert_with(|| state.level.name().to_owned());
        for (number, (name, value)) in
            (1..).zip(attributes.into_iter().filter(|(_, value)| !value.is_empty()))
        {
            let parts =
                [("Name", name), ("Value.DataType", "String".to_owned()), ("Value.StringValue", value)];
            all.extend(parts.map(|(part, text)| (format!("MessageAttributes.entry.{number}.{part}"), text)));
        }
        all
    }
}

impl Handler for Sns {
    fn limits(&self) -> Limits {
        LIMITS
    }

    fn deliver<'a>(&'a self, delivery: &'a Delivery, retry: &'a Retry) -> Attempt<'a> {
        Box::pin(async move {
            let parameters = self.parameters(delivery, retry.is_plain());
            let parameters: Vec<(&str, &str)> =
                parameters.iter().map(|(name, value)| (&**name, &**value)).collect();
            self.aws.ask("Publish", &parameters).await.map(drop).map_err(|failure| match failure {
                Failure::Lasting(why) if why.contains("InvalidParameter") => {
                    DeliveryError::lasting(FAILED, why).caused_by(Cause::Content)
                }
                Failure::Lasting(why) if why.contains("NotFound") => DeliveryError::lasting(FAILED, why),
                // Credentials and permissions can be corrected while the notification waits.
                Failure::Lasting(why) | Failure::Passing(why) => DeliveryError::retryable(FAILED, why),
            })
        })
    }
}
