//! `smtp`: the event's message and details as an e-mail.

use super::{Attempt, Built, Handler, Kind, Limits, Method, Retry, Services};
use crate::charts::{Charts, FILE_NAME, MEDIA_TYPE, log_refusal};
use crate::destination::Destination;
use crate::fallback::summary;
use crate::links::{LABEL, Links};
use crate::mail::addresses::{split, split_rendered};
use crate::mail::{Pool, Refused};
use crate::markup::{Markup, text_to_html};
use crate::message::has_no_task;
use crate::options::{Options, append, texts};
use crate::service_test::{Start, Target};
use crate::template_data::{TemplateData, Text};
use crate::web::{FAILED, clip, disabled};
use crate::{Cause, DeliveryError};
use alert::Delivery;
use config::tables::Smtp;
use lettre::Address;
use lettre::message::header::{ContentType, MIME_VERSION_1_0};
use lettre::message::{Attachment, Mailbox, Message, MessageBuilder, MultiPart, SinglePart};
use model::{Event, Value};
use std::sync::Arc;
use std::time::Duration;

pub(super) static KIND: Kind = Kind {
    name: "smtp",
    config: "smtp.HandlerConfig",
    about: "Sends an e-mail: the message is its subject, the details are its HTML body. A recipient that the server defers is retried separately, until the alert's next event.",
    method: Some(Method {
        name: "email",
        go: "EmailHandler",
        open: |a| Ok(vec![("to", a.rest::<String>(0)?.into())]),
        ..Method::PLAIN
    }),
    options: &[
        texts("to", &["to"], "Recipients; defaults to those in the configuration. Each string may list several, separated by `,` or `;`.").set_by(append),
        texts("to-field", &["toTemplates"], "Templates of additional recipients.").set_by(append).template(),
    ],
    table: "smtp",
    test: &[
        ("to", Target::Option("to"), Start::Setting("to")),
        ("subject", Target::Message, Start::Json("\"test subject\"")),
        ("body", Target::Details, Start::Json("\"test body\"")),
    ],
    build,
};

/// A header line may have 998 bytes, and a long word cannot be folded.
const SUBJECT_CHARS_MAX: usize = 900;

fn build(options: &Options<'_>, services: &Services) -> Built {
    let table = services.config.smtp.clone();
    let to = options.texts("to")?;
    let templates = Text::parse_all("to", &options.texts("to-field")?)?;
    let default_templates = Text::parse_all("to", &table.to_templates)?;
    if !table.enabled {
        return disabled("smtp");
    }
    let pool = services.mailer.pool(&services.config, &services.clients)?;
    // Corrected credentials are another destination, so they need not wait for the pause after a failed login.
    let key = [
        "smtp",
        &table.host,
        &table.port.to_string(),
        &table.username,
        &table.password,
        &table.oauth_client_secret,
    ];
    let destination = services.destinations.get(&key, false);
    let (links, charts) = (services.links(), services.charts.for_kind(KIND.name, &services.config));
    Ok(Arc::new(Email { table, to, templates, default_templates, pool, destination, links, charts }))
}

struct Email {
    table: Smtp,
    to: Vec<String>,
    templates: Vec<Text>,
    /// Those of the configuration.
    default_templates: Vec<Text>,
    pool: Arc<Pool>,
    destination: Arc<Destination>,
    links: Links,
    charts: Option<Charts>,
}

/// What a message has from the console.
#[derive(Clone, Copy, Default)]
struct Extras<'a> {
    page: Option<&'a str>,
    chart: Option<&'a [u8]>,
}

impl Handler for Email {
    fn limits(&self) -> Limits {
        Limits { timeout: Duration::from_secs(60), concurrency_max: 4, attempts_max: None }
    }

    fn destination(&self) -> Option<&Arc<Destination>> {
        Some(&self.destination)
    }

    fn deliver<'a>(&'a self, delivery: &'a Delivery, retry: &'a Retry) -> Attempt<'a> {
        Box::pin(async move {
            let from: Mailbox =
                self.table.from.parse().map_err(|error| {
                    DeliveryError::lasting(FAILED, format!("the sender in [smtp]: {error}"))
                })?;
            let (to, page) = (self.receivers(delivery)?, self.links.page(delivery));
            let chart = match &self.charts {
                Some(charts) => charts.png(delivery, retry).await,
                None => None,
            };
            let extras = Extras { page: page.as_deref(), chart: chart.as_deref() };
            let sent = match self.send(delivery, retry, &from, to.clone(), extras).await {
                Err(error) if chart.is_some() && error.cause == Cause::Content => {
                    log_refusal(KIND.name, &error);
                    self.send(delivery, retry, &from, to, Extras { chart: None, ..extras }).await
                }
                sent => sent,
            };
            sent.map_err(|error| error.with("address", format!("{}:{}", self.table.host, self.table.port)))
        })
    }
}

impl Email {
    async fn send(
        &self,
        delivery: &Delivery,
        retry: &Retry,
        from: &Mailbox,
        to: Vec<Mailbox>,
        extras: Extras<'_>,
    ) -> Result<(), DeliveryError> {
        let session = self.pool.session().await?;
        let (to, unsupported): (Vec<_>, Vec<_>) =
            to.into_iter().partition(|one| session.supports(&one.email));
        let no_utf8 =
            DeliveryError::lasting(FAILED, "the address is not ASCII, and the mail server lacks SMTPUTF8");
        let mut refused: Refused = unsupported.into_iter().map(|one| (one.email, no_utf8.clone())).collect();
        let mut reached = retry.reached.to_vec();
        let mut pending: Vec<Address> = Vec::new();
        for Mailbox { email, .. } in &to {
            if !pending.contains(email) && !reached.contains(&email.to_string()) {
                pending.push(email.clone());
            }
        }
        if !pending.is_empty() {
            let message = message(delivery, retry.is_plain(), from, to, extras)?.formatted();
            refused.extend(session.send(&from.email, &pending, &message).await?);
            pending.retain(|address| refused.iter().all(|(other, _)| other != address));
            reached.extend(pending.iter().map(Address::to_string));
        }
        outcome(reached, refused)
    }

    /// A wrong address does not keep the others from being told.
    fn receivers(&self, delivery: &Delivery) -> Result<Vec<Mailbox>, DeliveryError> {
        let mut given = addresses(&self.to, &self.templates, delivery)?;
        if given.is_empty() {
            given = addresses(&self.table.to, &self.default_templates, delivery)?;
        }
        let (mut receivers, mut wrong) = (Vec::new(), Vec::new());
        for address in given {
            match address.parse::<Mailbox>() {
                Ok(receiver) => receivers.push(receiver),
                Err(error) => wrong.push(format!("{address:?}: {error}")),
            }
        }
        let wrong = wrong.join(", ");
        match (receivers.is_empty(), wrong.is_empty()) {
            (true, true) => {
                let why = "no recipients: name them in the handler, or in [smtp] of the configuration";
                return Err(DeliveryError::lasting(FAILED, why));
            }
            (true, false) => return Err(DeliveryError::lasting(FAILED, wrong)),
            (false, true) => {}
            (false, false) => tracing::warn!(addresses = wrong, "invalid e-mail addresses are not notified"),
        }
        Ok(receivers)
    }
}

/// A notification is delivered when somebody has it and no recipient is deferred.
fn outcome(reached: Vec<String>, refused: Refused) -> Result<(), DeliveryError> {
    let describe = |(address, error): &(Address, DeliveryError)| format!("{address}: {}", error.error);
    let why = refused.iter().map(describe).collect::<Vec<_>>().join("; ");
    if refused.iter().any(|(_, error)| error.retryable) {
        return Err(DeliveryError { reached: reached.into(), ..DeliveryError::retryable(FAILED, why) });
    }
    if reached.is_empty() {
        return Err(DeliveryError::lasting(FAILED, why));
    }
    if !refused.is_empty() {
        tracing::warn!(err = why, "an e-mail was not delivered to some of its recipients");
    }
    Ok(())
}

fn message(
    delivery: &Delivery,
    plain: bool,
    from: &Mailbox,
    to: Vec<Mailbox>,
    extras: Extras<'_>,
) -> Result<Message, DeliveryError> {
    let event = &delivery.event;
    // `:` may not stand in an id. Mail servers recognise a repeated message by it.
    let id = format!("<{}@{}>", delivery.key().replace(':', "="), from.email.domain());
    let subject = summary(&event.state, usize::MAX).split_whitespace().collect::<Vec<_>>().join(" ");
    // Clients may cache inline images by their ID, so each notification has its own.
    let image_id = format!("{:016x}@farad", xxhash_rust::xxh3::xxh3_64(id.as_bytes()));
    let (kind, body) = if plain {
        let link = extras.page.map(|url| format!("\n\n{LABEL}: {url}")).unwrap_or_default();
        (ContentType::TEXT_PLAIN, with_labels(event, &event.state.message) + &link)
    } else {
        (ContentType::TEXT_HTML, with_extras(html(event), extras, &image_id))
    };
    let message = Message::builder()
        .from(from.clone())
        .subject(clip(&subject, SUBJECT_CHARS_MAX))
        .message_id(Some(id))
        .header(MIME_VERSION_1_0);
    let addressed = |message| to.into_iter().fold(message, MessageBuilder::to);
    let message = match extras.chart.filter(|_| !plain) {
        None => addressed(message.header(kind)).body(body),
        Some(png) => {
            let media_type = ContentType::parse(MEDIA_TYPE).expect("a valid media type");
            let image = Attachment::new_inline_with_name(image_id, FILE_NAME.to_owned())
                .body(png.to_vec(), media_type);
            addressed(message)
                .multipart(MultiPart::related().singlepart(SinglePart::html(body)).singlepart(image))
        }
    };
    message.map_err(|error| DeliveryError::lasting(FAILED, error))
}

/// Puts the link and the chart at the top of the body, where a phone shows them without scrolling.
fn with_extras(mut html: String, extras: Extras<'_>, image_id: &str) -> String {
    let link = extras.page.map(|url| {
        format!("<p><a href=\"{}\">{LABEL}</a></p>\n", Markup::Html.escape_value(url, usize::MAX))
    });
    let image = extras.chart.map(|_| {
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

/// The details of an alert node are HTML. Those of an `aggregate` or a received alert are plain text.
fn html(event: &Event) -> String {
    let (message, details) = (&event.state.message, &event.state.details);
    let text = if !event.via.is_empty() {
        details.clone()
    } else if has_no_task(event) {
        let mut text = with_labels(event, if details.is_empty() { message } else { details });
        for (name, value) in &event.fields {
            if let Value::Str(value) = value
                && ![message.as_str(), details.as_str()].contains(&&**value)
            {
                text += &format!("\n{name}: {value}");
            }
        }
        text
    } else {
        let note = |(name, text)| format!("\n<p>{}</p>", text_to_html(&format!("{name}: {text}")));
        return details.clone() + &event.annotations().map(note).collect::<String>();
    };
    text_to_html(&text)
}

fn with_labels(event: &Event, text: &str) -> String {
    event.tags.iter().fold(format!("{text}\n"), |text, (name, value)| format!("{text}\n{name}: {value}"))
}

fn addresses(to: &[String], templates: &[Text], delivery: &Delivery) -> Result<Vec<String>, DeliveryError> {
    let about = TemplateData::new(&delivery.event);
    let mut addresses: Vec<String> = to.iter().flat_map(|list| split(list)).collect();
    for template in templates {
        addresses.extend(split_rendered(&template.marked(&about)?));
    }
    Ok(addresses)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::service_test;
    use model::TagSet;

    #[test]
    fn only_the_details_of_an_alert_node_are_html() {
        let mailbox: Mailbox = "a@b".parse().expect("an address");
        for (node, via, details, expected) in [
            ("alert2", vec![], "<b>a</b>\nb", "<b>a</b>\r\nb"),
            ("", vec!["cpu/group".into()], "<b>a</b>\nb", "&lt;b&gt;a&lt;/b&gt;<br>\r\nb"),
            ("", vec![], "<none>", "&lt;none&gt;<br>\r\n<br>\r\npod: &lt;p&gt;<br>\r\nrunbook: r"),
            ("", vec![], "", "\r\n\r\ntest message<br>\r\n<br>\r\npod: "),
        ] {
            let mut delivery = service_test::sample();
            let event = Arc::make_mut(&mut delivery.event);
            (event.node, event.via, event.state.details) = (node.into(), via, details.into());
            event.tags = TagSet::new([("pod", "<p>")]);
            event.fields = vec![("runbook".into(), Value::Str("r".into()))];
            let mail = message(&delivery, false, &mailbox, vec![mailbox.clone()], Extras::default())
                .expect("a message")
                .formatted();
            let mail = String::from_utf8(mail).expect("ASCII");
            assert!(mail.contains("\r\nMIME-Version: 1.0\r\n") && mail.contains(expected), "{mail}");
        }
    }
}
