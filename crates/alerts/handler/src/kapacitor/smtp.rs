//! `smtp`: the event's message and details as an e-mail.

use super::{HandlerKind, Method, Start, Target};
use crate::client::{BuildResult, Retry, disabled};
use crate::fallback::summary;
use crate::links::LABEL;
use crate::mail::addresses::{split, split_rendered};
use crate::markup::text_to_html;
use crate::messages::email::{self, Mail};
use crate::options::{CheckedOptions, append, strings};
use crate::origins::has_no_task;
use crate::template_data::{TemplateData, Text};
use crate::{DeliveryError, Services};
use alert_types::Delivery;
use model::{Event, Value};

pub(super) static KIND: HandlerKind = HandlerKind {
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
        strings("to", &["to"], "Recipients; defaults to those in the configuration. Each string may list several, separated by `,` or `;`.").set_by(append),
        strings("to-field", &["toTemplates"], "Templates of additional recipients.").set_by(append).template(),
    ],
    section: "smtp",
    test: &[
        ("to", Target::Option("to"), Start::Setting("to")),
        ("subject", Target::Message, Start::Json("\"test subject\"")),
        ("body", Target::Details, Start::Json("\"test body\"")),
    ],
    build,
};

fn build(options: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    let section = services.config.smtp.clone();
    let to = options.strings("to")?;
    let templates = Text::parse_all("to", &options.strings("to-field")?)?;
    let default_templates = Text::parse_all("to", &section.to_templates)?;

    if !section.enabled {
        return disabled("smtp");
    }

    let pool = services.mailer.pool(&services.config, &services.clients)?;
    let links = services.links();
    let compose = move |delivery: &Delivery, retry: &Retry| {
        let mut recipients = addresses(&to, &templates, delivery)?;
        if recipients.is_empty() {
            recipients = addresses(&section.to, &default_templates, delivery)?;
        }
        let content = content(&delivery.event, retry.is_plain(), links.page(delivery));
        Ok(Mail { from: section.from.clone(), to: recipients, ..content })
    };
    email::handler(pool, services, Box::new(compose))
}

fn content(event: &Event, is_plain: bool, page: Option<String>) -> Mail {
    let subject = summary(&event.state, usize::MAX);
    if is_plain {
        let link = page.map_or_default(|url| format!("\n\n{LABEL}: {url}"));
        return Mail {
            subject,
            text: Some(with_labels(event, &event.state.message) + &link),
            ..Mail::default()
        };
    }

    Mail { subject, html: Some(html(event)), page, ..Mail::default() }
}

/// The details of an alert node are HTML. Those of an `aggregate` or a received alert are plain text.
fn html(event: &Event) -> String {
    let message = &event.state.message;
    let details = &event.state.details;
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
    let context = TemplateData::new(&delivery.event);
    let mut addresses: Vec<String> = to.iter().flat_map(|list| split(list)).collect();
    for template in templates {
        addresses.extend(split_rendered(&template.marked(&context)?));
    }
    Ok(addresses)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample;
    use lettre::message::Mailbox;
    use model::TagSet;
    use std::sync::Arc;

    #[test]
    fn the_headers_keep_domains_with_underscores() {
        let [from, ann, bob] = ["farad@mail_relay", "ann@mail_relay", "bob@example.com"]
            .map(|address| crate::mail::addresses::mailbox(address).expect("an address"));
        let mail =
            content(&sample::delivery().event, false, None).message("key", &from, vec![ann, bob], None);

        let text = String::from_utf8(mail.expect("a message").formatted()).expect("text");
        assert!(text.contains("From: farad@mail_relay\r\n"), "{text}");
        assert!(text.contains("To: ann@mail_relay, bob@example.com\r\n"), "{text}");
    }

    #[test]
    fn only_the_details_of_an_alert_node_are_html() {
        let mailbox: Mailbox = "a@b".parse().expect("an address");
        for (node, via, details, expected) in [
            ("alert2", vec![], "<b>a</b>\nb", "<b>a</b>\r\nb"),
            ("", vec!["cpu/group".into()], "<b>a</b>\nb", "&lt;b&gt;a&lt;/b&gt;<br>\r\nb"),
            ("", vec![], "<none>", "&lt;none&gt;<br>\r\n<br>\r\npod: &lt;p&gt;<br>\r\nrunbook: r"),
            ("", vec![], "", "\r\n\r\ntest message<br>\r\n<br>\r\npod: "),
        ] {
            let mut delivery = sample::delivery();
            let event = Arc::make_mut(&mut delivery.event);
            event.node = node.into();
            event.via = via;
            event.state.details = details.into();
            event.tags = TagSet::new([("pod", "<p>")]);
            event.fields = vec![("runbook".into(), Value::Str("r".into()))];

            let mail = content(&delivery.event, false, None)
                .message("key", &mailbox, vec![mailbox.clone()], None)
                .expect("a message")
                .formatted();
            let mail = String::from_utf8(mail).expect("ASCII");
            assert!(mail.contains("\r\nMIME-Version: 1.0\r\n") && mail.contains(expected), "{mail}");
        }
    }
}
