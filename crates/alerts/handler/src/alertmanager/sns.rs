//! `sns_configs`.

use super::Sender;
use super::group::IntegrationContext;
use super::setting::Setting;
use super::settings::Settings;
use crate::client::{AttemptFuture, LIMITS, Limits, ReceiverClient, Retry};
use crate::error::FAILED;
use crate::markup::Markup;
use crate::messages::sns::{self, Publication};
use crate::{BuildError, DeliveryError};
use alert_types::Delivery;
use aws::{Aws, Role};
use http_client::Tls;
use parking_lot::Mutex;
use reqwest::Client;
use std::sync::Arc;

pub(super) fn read(s: &Settings<'_>) -> Sender {
    s.own.ignore("use_aws_http_client", "there is only one HTTP client");
    let keys: Vec<_> = ["topic_arn", "target_arn", "phone_number"]
        .into_iter()
        .filter(|key| s.own.filled(key).is_some())
        .collect();

    if keys.len() > 1 {
        s.own.warn(&[], format_args!("it has several targets, of which only {} is used", keys[0]));
    }

    let key = keys.first().unwrap_or(&"topic_arn");
    let target = s.rendered(key, &s.own.required(key));
    let body = s.body("message", "sns.default.message");
    let subject = s.text("subject", "sns.default.subject");
    let attributes = s.pairs("attributes");

    let publication = Setting::new(move |group| {
        let target = target.get(group);
        let level = ("level".to_owned(), group.level().name().to_owned());
        Publication {
            message: Markup::Plain.escape(&body.get(group), sns::kind_of(&target).1),
            target,
            subject: subject.get(group),
            attributes: [level].into_iter().chain(attributes.get(group)).collect(),
            group_id: group.first_key(sns::hash),
            deduplication_id: sns::hash(&group.delivery.key()),
        }
    });

    let url = s
        .template("api_url", &s.own.text("api_url").unwrap_or_default())
        .map(|url| url.unwrap_or_default().to_url());
    let account = Account::read(s);

    s.own.ignore("timeout", "requests to AWS have a fixed timeout");
    s.ignore_credentials("requests to AWS are signed with sigv4");
    s.ignore_in_http_config(&["http_headers"], "requests to AWS have no custom headers");

    let mut connection = s.transport().connection;
    // The certificates in `global` are for the team's own receivers, and would not be valid for AWS.
    if s.own.value("http_config").is_none() {
        connection.tls = Tls::default();
    }

    Sender {
        kind: "sns",
        connect: Box::new(move |services, context| {
            let client = services.clients.with(&connection)?;
            Ok(Arc::new(Sns { context, publication, url, account, client, last: Mutex::default() }))
        }),
    }
}

/// The section `sigv4`.
struct Account {
    settings: aws::Settings,
    role: Option<Role>,
    uses_fips: bool,
}

impl Account {
    fn read(s: &Settings<'_>) -> Account {
        let section = s.own.section("sigv4");
        let [region, access_key, secret_key, profile, arn, external_id] =
            ["region", "access_key", "secret_key", "profile", "role_arn", "external_id"]
                .map(|key| section.text(key).unwrap_or_default());
        section.ignore("service_name", "the service is always SNS");
        section.ignore_all(&["session_name", "tags"], "Alertmanager does not use it for SNS either");
        if arn.is_empty() {
            section.ignore("external_id", "it needs role_arn");
        }

        let role = (!arn.is_empty()).then_some(Role { arn, external_id });
        let uses_fips = section.flag("use_fips_sts_endpoint").unwrap_or(false);
        Account { settings: aws::Settings { region, access_key, secret_key, profile }, role, uses_fips }
    }
}

struct Sns {
    context: IntegrationContext,
    publication: Setting<Publication>,
    url: Setting<String>,
    account: Account,
    client: Client,
    /// The API for the last region and URL, which templates may decide. It holds the temporary credentials.
    last: Mutex<Option<([String; 2], Arc<Aws>)>>,
}

impl Sns {
    fn api(&self, target: &str, url: String) -> Result<Arc<Aws>, BuildError> {
        let key = [sns::region(&self.account.settings.region, target)?, url];
        let mut last = self.last.lock();
        if let Some((_, api)) = last.as_ref().filter(|(known, _)| *known == key) {
            return Ok(api.clone());
        }

        // The client also asks the metadata service for credentials, so its requests are not those of a receiver.
        let [region, url] = key.clone();
        http_client::check_link_local(&url).map_err(|refusal| BuildError::Invalid(refusal.to_string()))?;
        let sts_url = if self.account.uses_fips {
            format!("https://sts-fips.{region}.amazonaws.com/")
        } else {
            String::new()
        };
        let api = sns::client(aws::Settings { region, ..self.account.settings.clone() }, url, sts_url)?;
        let api = Arc::new(api.with_client(self.client.clone()).with_role(self.account.role.clone()));
        *last = Some((key, api.clone()));
        Ok(api)
    }

    fn prepare(&self, delivery: &Delivery, retry: &Retry) -> Result<(Publication, Arc<Aws>), DeliveryError> {
        let group = self.context.group(delivery, retry)?;
        let publication = self.publication.get(&group);
        let api = self
            .api(&publication.target, self.url.get(&group))
            .map_err(|why| DeliveryError::retryable(FAILED, why))?;
        Ok((publication, api))
    }
}

impl ReceiverClient for Sns {
    fn limits(&self) -> Limits {
        LIMITS
    }

    fn deliver<'a>(&'a self, delivery: &'a Delivery, retry: &'a Retry) -> AttemptFuture<'a> {
        Box::pin(async move {
            let (publication, api) = self.prepare(delivery, retry)?;
            publication.publish(&api).await
        })
    }
}
