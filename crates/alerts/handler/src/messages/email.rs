//! E-mail: a message, and its delivery to each recipient.

use crate::charts::{Charts, FILE_NAME, MEDIA_TYPE, log_refusal};
use crate::client::{AttemptFuture, BuildResult, Limits, ReceiverClient, Retry};
use crate::destination::Destination;
use crate::error::FAILED;
use crate::links::LABEL;
use crate::mail::addresses::mailbox;
use crate::mail::{Pool, Rejections};
use crate::markup::Markup;
use crate::{DeliveryError, FailureCause, Services};
use alert_types::Delivery;
use http_client::clip;
use lettre::Address;
use lettre::message::header::{ContentType, HeaderName, HeaderValue, MIME_VERSION_1_0};
use lettre::message::{Attachment, Mailbox, Mailboxes, Message, MultiPart, SinglePart, header};
use std::sync::Arc;
use std::time::Duration;

/// A header line may have 998 bytes, and a long word cannot be folded.
const HEADER_CHARS_MAX: usize = 900;

/// The handler kind, in `chart-handlers` and in the log.
pub(crate) const KIND: &str = "smtp";

#[derive(Default)]
pub(crate) struct Mail {
    pub from: String,
    pub to: Vec<String>,
    pub subject: String,
    /// These headers replace those of the same names.
    pub headers: Vec<(String, String)>,
    pub text: Option<String>,
    pub html: Option<String>,
    /// A link for the top of the HTML.
    pub page: Option<String>,
}

/// Makes the message of a delivery, without any effect.
pub(crate) type Compose = Box<dyn Fn(&Delivery, &Retry) -> Result<Mail, DeliveryError> + Send + Sync>;

pub(crate) fn handler(pool: Arc<Pool>, services: &Services, compose: Compose) -> BuildResult {
    let server = pool.server();
    // Corrected credentials are another destination, so they need not wait for the pause after a failed login.
    let key = [KIND, &server.address(), &server.username, &server.password, &server.oauth.secret.current()];
    let destination = services.destinations.get(&key, false);

    Ok(Arc::new(Email {
        compose,
        pool,
        destination,
        charts: services.charts.for_kind(KIND, &services.config),
    }))
}

struct Email {
    compose: Compose,
    pool: Arc<Pool>,
    destination: Arc<Destination>,
    charts: Option<Charts>,
}

impl ReceiverClient for Email {
    fn limits(&self) -> Limits {
        Limits { timeout: Duration::from_mins(1), concurrency_max: 4, attempts_max: None }
    }

    fn destination(&self) -> Option<&Arc<Destination>> {
        Some(&self.destination)
    }

    fn deliver<'a>(&'a self, delivery: &'a Delivery, retry: &'a Retry) -> AttemptFuture<'a> {
        Box::pin(async move {
            let mail = (self.compose)(delivery, retry)?;
            let from = mail.sender()?;
            let to = mail.recipients()?;
            let chart = match self.charts.as_ref() {
                Some(charts) if mail.html.is_some() => charts.png(delivery, retry).await,
                _ => None,
            };
            let send = async |chart: Option<Vec<u8>>| {
                let message = |to| mail.message(&delivery.key(), &from, to, chart.as_deref());
                self.send(&from, to.clone(), retry, message).await
            };

            let has_chart = chart.is_some();
            let sent = match send(chart).await {
                Err(error) if has_chart && error.cause == FailureCause::Content => {
                    log_refusal(KIND, &error);
                    send(None).await
                }
                sent => sent,
            };
            sent.map_err(|error| error.with("address", self.pool.server().address()))
        })
    }
}

impl Email {
    async fn send(
        &self,
        from: &Mailbox,
        to: Vec<Mailbox>,
        retry: &Retry,
        message: impl FnOnce(Vec<Mailbox>) -> Result<Message, DeliveryError>,
    ) -> Result<(), DeliveryError> {
        let session = self.pool.session().await?;
        let (to, unsupported): (Vec<_>, Vec<_>) =
            to.into_iter().partition(|mailbox| session.supports(&mailbox.email));
        let no_utf8 =
            DeliveryError::permanent(FAILED, "the address is not ASCII, and the mail server lacks SMTPUTF8");
        let mut refused: Rejections =
            unsupported.into_iter().map(|mailbox| (mailbox.email, no_utf8.clone())).collect();
        let mut reached = retry.reached.to_vec();
        let mut pending: Vec<Address> = Vec::new();

        for Mailbox { email, .. } in &to {
            if !pending.contains(email) && !reached.contains(&email.to_string()) {
                pending.push(email.clone());
            }
        }

        if !pending.is_empty() {
            let message = message(to)?.formatted();
            refused.extend(session.send(&from.email, &pending, &message).await?);
            pending.retain(|address| refused.iter().all(|(other, _)| other != address));
            reached.extend(pending.iter().map(Address::to_string));
        }

        outcome(reached, refused)
    }
}

/// A notification is delivered when somebody has it and no recipient is deferred.
fn outcome(reached: Vec<String>, refused: Rejections) -> Result<(), DeliveryError> {
    let describe = |(address, error): &(Address, DeliveryError)| format!("{address}: {}", error.error);
    let why = refused.iter().map(describe).collect::<Vec<_>>().join("; ");
    if refused.iter().any(|(_, error)| error.retryable) {
        return Err(DeliveryError { reached: reached.into(), ..DeliveryError::retryable(FAILED, why) });
    }
    if reached.is_empty() {
        return Err(DeliveryError::permanent(FAILED, why));
    }
    if !refused.is_empty() {
        tracing::warn!(err = why, "an e-mail was not delivered to some of its recipients");
    }
    Ok(())
}

impl Mail {
    fn sender(&self) -> Result<Mailbox, DeliveryError> {
        mailbox(&self.from)
            .map_err(|error| DeliveryError::permanent(FAILED, format!("the sender {:?}: {error}", self.from)))
    }

    /// An invalid address does not keep the others from being notified.
    fn recipients(&self) -> Result<Vec<Mailbox>, DeliveryError> {
        let mut receivers = Vec::new();
        let mut wrong = Vec::new();
        for address in &self.to {
            match mailbox(address) {
                Ok(receiver) => receivers.push(receiver),
                Err(error) => wrong.push(format!("{address:?}: {error}")),
            }
        }

        let wrong = wrong.join(", ");
        if receivers.is_empty() && wrong.is_empty() {
            let why = "no recipients: name them in the handler, or in [smtp] of the configuration";
            return Err(DeliveryError::permanent(FAILED, why));
        }
        if receivers.is_empty() {
            return Err(DeliveryError::permanent(FAILED, wrong));
        }
        if !wrong.is_empty() {
            tracing::warn!(addresses = wrong, "invalid e-mail addresses are not notified");
        }
        Ok(receivers)
    }

    /// `key` is the idempotency key of the delivery.
    pub fn message(
        &self,
        key: &str,
        from: &Mailbox,
        to: Vec<Mailbox>,
        chart: Option<&[u8]>,
    ) -> Result<Message, DeliveryError> {
        // Mail servers deduplicate by the message ID, which may not contain `:`.
        let id = format!("<{}@{}>", key.replace(':', "="), from.email.domain());

        // Clients may cache inline images by their ID, so each notification has its own.
        let image_id = format!("{:016x}@farad", xxhash_rust::xxh3::xxh3_64(id.as_bytes()));

        // The builder parses its addresses again, and refuses some that `mailbox` accepts. The real ones are set last.
        let placeholder: Mailbox = "farad@localhost".parse().expect("a valid address");
        let builder = Message::builder()
            .from(placeholder.clone())
            .subject(one_line(&self.subject))
            .message_id(Some(id))
            .header(MIME_VERSION_1_0)
            .to(placeholder);
        let html =
            self.html.clone().map(|html| with_extras(html, self.page.as_deref(), chart.map(|_| &*image_id)));

        let illustrated = |html: String, png: &[u8]| {
            let media_type = ContentType::parse(MEDIA_TYPE).expect("a valid media type");
            let image = Attachment::new_inline_with_name(image_id.clone(), FILE_NAME.to_owned());
            MultiPart::related()
                .singlepart(SinglePart::html(html))
                .singlepart(image.body(png.to_vec(), media_type))
        };

        let alternative =
            |text: &String| MultiPart::alternative().singlepart(SinglePart::plain(text.clone()));
        let message = match (&self.text, html, chart) {
            (text, None, _) => builder.header(ContentType::TEXT_PLAIN).body(text.clone().unwrap_or_default()),
            (None, Some(html), None) => builder.header(ContentType::TEXT_HTML).body(html),
            (None, Some(html), Some(png)) => builder.multipart(illustrated(html, png)),
            (Some(text), Some(html), None) => {
                builder.multipart(alternative(text).singlepart(SinglePart::html(html)))
            }
            (Some(text), Some(html), Some(png)) => {
                builder.multipart(alternative(text).multipart(illustrated(html, png)))
            }
        };
        let mut message = message.map_err(|error| DeliveryError::permanent(FAILED, error))?;
        message.headers_mut().set(header::From::from(Mailboxes::from(from.clone())));
        message.headers_mut().set(header::To::from(Mailboxes::from_iter(to)));

        for (name, value) in &self.headers {
            let name = HeaderName::new_from_ascii(name.clone())
                .map_err(|error| DeliveryError::permanent(FAILED, error))?;
            message.headers_mut().insert_raw(HeaderValue::new(name, one_line(value)));
        }
        Ok(message)
    }
}

/// The value of a header.
fn one_line(text: &str) -> String {
    clip(&text.split_whitespace().collect::<Vec<_>>().join(" "), HEADER_CHARS_MAX)
}

/// Puts the link and the chart at the top of the body, where a phone shows them without scrolling.
fn with_extras(mut html: String, page: Option<&str>, image_id: Option<&str>) -> String {
    let link = page.map(|url| {
        format!("<p><a href=\"{}\">{LABEL}</a></p>\n", Markup::Html.escape_value(url, usize::MAX))
    });
    let image = image_id.map(|image_id| {
        format!("<p><img src=\"cid:{image_id}\" alt=\"Chart of the alert\" style=\"max-width:100%\"></p>\n")
    });
    let top: String = link.into_iter().chain(image).collect();

    if !top.is_empty() {
        let body =
            html.to_ascii_lowercase().find("<body").and_then(|at| Some(at + html[at..].find('>')? + 1));
        html.insert_str(body.unwrap_or(0), &top);
    }
    html
}
