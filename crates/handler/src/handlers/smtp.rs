//! `smtp`: the event's message and details as an e-mail.

use super::{Attempt, Built, Handler, Kind, Limits, Method, Services};
use crate::options::{Options, append, texts};
use crate::service_test::{Start, Target};
use crate::template_data::{TemplateData, Text};
use crate::web::{FAILED, disabled};
use crate::{DeliveryError, mail};
use alert::Delivery;
use config::tables::Smtp;
use lettre::message::header::{ContentType, MIME_VERSION_1_0};
use lettre::message::{Mailbox, Message};
use model::Event;
use std::sync::Arc;
use std::time::Duration;

pub(super) static KIND: Kind = Kind {
    name: "smtp",
    config: "smtp.HandlerConfig",
    about: "Sends an e-mail: the message is its subject, the details are its HTML body.",
    method: Some(Method {
        name: "email",
        go: "EmailHandler",
        open: |a| Ok(vec![("to", a.rest::<String>(0)?.into())]),
        ..Method::PLAIN
    }),
    options: &[
        texts("to", &["to"], "Recipients; defaults to those in the configuration.").set_by(append),
        texts("to-field", &["toTemplates"], "Templates of additional recipients.").set_by(append),
    ],
    table: "smtp",
    test: &[
        ("to", Target::Option("to"), Start::Setting("to")),
        ("subject", Target::Message, Start::Json("\"test subject\"")),
        ("body", Target::Details, Start::Json("\"test body\"")),
    ],
    build,
};

fn build(options: &Options<'_>, services: &Services) -> Built {
    let table = services.config.smtp.clone();
    let to = options.texts("to")?;
    let templates = Text::parse_all("to", &options.texts("to-field")?)?;
    let default_templates = Text::parse_all("to", &table.to_templates)?;
    if !table.enabled {
        return disabled("smtp");
    }
    Ok(Arc::new(Email { table, to, templates, default_templates, mailer: services.mailer.clone() }))
}

struct Email {
    table: Smtp,
    to: Vec<String>,
    templates: Vec<Text>,
    /// Those of the configuration.
    default_templates: Vec<Text>,
    mailer: mail::Mailer,
}

impl Handler for Email {
    fn limits(&self) -> Limits {
        Limits { timeout: Duration::from_secs(60), concurrency_max: 4, attempts_max: None }
    }

    fn deliver<'a>(&'a self, delivery: &'a Delivery) -> Attempt<'a> {
        Box::pin(async move {
            let message = self.message(delivery)?;
            let transport = self.mailer.transport(&self.table);
            let transport = transport.map_err(|why| DeliveryError::retryable(FAILED, why))?;
            let sent = mail::send(transport, &message).await;
            sent.map_err(|error| {
                let failed = DeliveryError::retryable(FAILED, crate::http::chain(&error));
                let address = format!("{}:{}", self.table.host, self.table.port);
                DeliveryError { retryable: !error.is_permanent(), ..failed.with("address", address) }
            })
        })
    }
}

impl Email {
    fn message(&self, delivery: &Delivery) -> Result<Message, DeliveryError> {
        let state = &delivery.event.state;
        let failed = |why: String| DeliveryError::lasting(FAILED, why);
        let from: Mailbox = self
            .table
            .from
            .parse::<Mailbox>()
            .map_err(|error| failed(format!("the sender in [smtp]: {error}")))?;
        // `:` may not stand in an id. Mail servers recognise a repeated message by it.
        let id = format!("<{}@{}>", delivery.key().replace(':', "="), from.email.domain());
        let mut message = Message::builder()
            .from(from)
            .subject(state.message.split_whitespace().collect::<Vec<_>>().join(" "))
            .message_id(Some(id))
            .header(MIME_VERSION_1_0)
            .header(ContentType::TEXT_HTML);
        for receiver in self.receivers(delivery)? {
            message = message.to(receiver);
        }
        message.body(body(&delivery.event)).map_err(|error| failed(error.to_string()))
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

/// The details are HTML, but those of an `aggregate` are lines of text.
fn body(event: &Event) -> String {
    let details = &event.state.details;
    if event.via.is_empty() {
        return details.clone();
    }
    let escaped = details.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    escaped.replace('\n', "<br>\n")
}

fn addresses(to: &[String], templates: &[Text], delivery: &Delivery) -> Result<Vec<String>, DeliveryError> {
    let about = TemplateData::new(&delivery.event);
    let mut addresses = to.to_vec();
    for template in templates {
        addresses.push(template.render(&about)?);
    }
    addresses.retain(|address| !address.trim().is_empty());
    Ok(addresses)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::service_test;
    use serde_json::json;

    #[test]
    fn grouped_alerts_are_lines_of_text() {
        let smtp = Smtp { from: "a@b".into(), to: vec!["c@d".into()], ..Smtp::default() };
        let config = config::Config { smtp: smtp.clone(), ..config::Config::default() };
        let email = Email {
            table: smtp,
            to: vec![],
            templates: vec![],
            default_templates: vec![],
            mailer: Default::default(),
        };
        let options = json!({"body": "<b>a</b>\nb"}).as_object().expect("an object").clone();
        let mut delivery =
            service_test::delivery(&config, "smtp", &options, 0).expect("a test").expect("valid");
        for (via, expected) in
            [(vec![], "<b>a</b>\r\nb"), (vec!["cpu/group".into()], "&lt;b&gt;a&lt;/b&gt;<br>\r\nb")]
        {
            Arc::make_mut(&mut delivery.event).via = via;
            let mail = email.message(&delivery).expect("a message").formatted();
            let mail = String::from_utf8(mail).expect("ASCII");
            assert!(mail.contains("\r\nMIME-Version: 1.0\r\n") && mail.contains(expected), "{mail}");
        }
    }
}
