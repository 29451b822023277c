//! Amazon SNS: a message to a topic, an endpoint or a phone number.

use crate::error::FAILED;
use crate::{BuildError, DeliveryError, FailureCause};
use aws::{Api, Aws, Settings};
use limits::Failure;
use std::collections::BTreeMap;

const API: Api = Api { service: "sns", version: "2010-03-31", url_variable: "AWS_ENDPOINT_URL_SNS" };
const SUBJECT_CHARS_MAX: usize = 99;
/// A message may have 256 KiB.
const MESSAGE_CHARS_MAX: usize = 60_000;
const SMS_CHARS_MAX: usize = 1500;

#[derive(Default)]
pub(crate) struct Publication {
    /// An ARN or a phone number.
    pub target: String,
    pub message: String,
    pub subject: String,
    pub attributes: BTreeMap<String, String>,
    /// For FIFO topics, like the next: the messages of one group arrive in order.
    pub group_id: String,
    pub deduplication_id: String,
}

/// The parameter that names a target, and the characters of a message to it.
pub(crate) fn kind_of(target: &str) -> (&'static str, usize) {
    match target {
        phone if !phone.starts_with("arn:") => ("PhoneNumber", SMS_CHARS_MAX),
        arn if arn.contains(":endpoint/") => ("TargetArn", MESSAGE_CHARS_MAX),
        _ => ("TopicArn", MESSAGE_CHARS_MAX),
    }
}

/// An ID that FIFO topics accept.
pub(crate) fn hash(text: &str) -> String {
    format!("{:032x}", xxhash_rust::xxh3::xxh3_128(text.as_bytes()))
}

/// The configured region, or else that of the target or of the environment.
pub(crate) fn region(configured: &str, target: &str) -> Result<String, BuildError> {
    let regions = [
        Some(configured.to_owned()),
        target.split(':').nth(3).map(str::to_owned),
        std::env::var("AWS_REGION").ok(),
    ];
    let region = regions.into_iter().flatten().find(|region| !region.is_empty());
    region.ok_or_else(|| BuildError::Invalid("sns needs a region, or a target that is an ARN".to_owned()))
}

/// The URLs are empty for the endpoints of the region.
pub(crate) fn client(settings: Settings, url: String, sts_url: String) -> Result<Aws, BuildError> {
    let environment = move |name: &str| {
        let urls = [(API.url_variable, &url), ("AWS_ENDPOINT_URL_STS", &sts_url)];
        let given = urls.into_iter().find(|(variable, url)| *variable == name && !url.is_empty());
        given.map(|(_, url)| url.clone()).or_else(|| std::env::var(name).ok())
    };
    Aws::new(API, settings, Box::new(environment)).map_err(BuildError::Invalid)
}

impl Publication {
    fn parameters(self) -> Vec<(String, String)> {
        let is_fifo = self.target.ends_with(".fifo");
        let subject: String =
            self.subject.trim().chars().filter(|c| !c.is_control()).take(SUBJECT_CHARS_MAX).collect();
        let mut all = vec![(kind_of(&self.target).0, self.target), ("Message", self.message)];
        if !subject.is_empty() {
            all.push(("Subject", subject));
        }

        if is_fifo {
            all.extend([
                ("MessageGroupId", self.group_id),
                ("MessageDeduplicationId", self.deduplication_id),
            ]);
        }

        let mut all: Vec<(String, String)> =
            all.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
        for (number, (name, value)) in
            (1..).zip(self.attributes.into_iter().filter(|(_, value)| !value.is_empty()))
        {
            let parts =
                [("Name", name), ("Value.DataType", "String".to_owned()), ("Value.StringValue", value)];
            all.extend(parts.map(|(part, text)| (format!("MessageAttributes.entry.{number}.{part}"), text)));
        }
        all
    }

    pub async fn publish(self, aws: &Aws) -> Result<(), DeliveryError> {
        let parameters = self.parameters();
        let parameters: Vec<(&str, &str)> =
            parameters.iter().map(|(name, value)| (&**name, &**value)).collect();
        aws.call("Publish", &parameters).await.map(drop).map_err(|failure| match failure {
            Failure::Permanent(why)
                if why.contains("InvalidParameter") || why.contains("ParameterValueInvalid") =>
            {
                DeliveryError::permanent(FAILED, why).caused_by(FailureCause::Content)
            }
            Failure::Permanent(why) if why.contains("NotFound") => DeliveryError::permanent(FAILED, why),
            // Credentials and permissions can be corrected while the notification waits.
            Failure::Permanent(why) | Failure::Transient(why) => DeliveryError::retryable(FAILED, why),
        })
    }
}
