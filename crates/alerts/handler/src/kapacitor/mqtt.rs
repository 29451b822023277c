//! `mqtt`: the event's message to an MQTT broker.

use super::{HandlerKind, Method, Start, Target};
use crate::client::{AttemptFuture, BuildResult, Limits, ReceiverClient, Retry, disabled, unusable};
use crate::connections::mqtt::{Broker, FAILED};
use crate::options::{CheckedOptions, choice, text, truth};
use crate::settings::chosen;
use crate::template_data::{TemplateData, Text};
use crate::{BuildError, DeliveryError, Services};
use alert_types::Delivery;
use rumqttc::{PublishOptions, QoS, ValidatedTopic};
use std::sync::Arc;
use std::time::Duration;

/// Kapacitor knows the last one without its `c`.
const QOS: &[&str] = &["at-most-once", "at-least-once", "exactly-once|exactly-one"];

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "mqtt",
    config: "mqtt.HandlerConfig",
    about: "Publishes the event's message to an MQTT broker.",
    method: Some(Method {
        name: "mqtt",
        go: "MQTTHandler",
        failed: "failed to create MQTT handler",
        open: |a| Ok(vec![("topic", a.one::<String>()?.into())]),
        ..Method::PLAIN
    }),
    options: &[
        text("broker-name", &["brokerName"], "Name of an `[[mqtt]]` section; the default one if empty."),
        text("topic", &[], "Topic; a template.").template(),
        choice(
            "qos",
            QOS,
            &["qos"],
            "0 or `at-most-once`, 1 or `at-least-once`, 2 or `exactly-once`. With 0, delivery is not confirmed.",
        ),
        truth("retained", &["retained"], "The broker retains the message for later subscribers."),
    ],
    section: "mqtt",
    test: &[
        ("broker-name", Target::Option("broker-name"), Start::Setting("name")),
        ("topic", Target::Option("topic"), Start::Json("\"\"")),
        ("message", Target::Message, Start::Json("\"test MQTT message\"")),
        ("qos", Target::Option("qos"), Start::Json("\"at-most-once\"")),
        ("retained", Target::Option("retained"), Start::Json("false")),
    ],
    build,
};

fn build(options: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    let name = options.text("broker-name")?;
    let topic = Text::parse("topic", &options.text("topic")?)?;
    let qos = match options.choice("qos", QOS)? {
        0 => QoS::AtMostOnce,
        1 => QoS::AtLeastOnce,
        _ => QoS::ExactlyOnce,
    };
    let publish = PublishOptions::new(qos).retain(options.flag("retained")?);

    let Some(section) =
        chosen(&services.config.mqtt, &name, |section| (section.name.as_str(), section.default))
    else {
        return unusable(format!(
            "unknown MQTT broker {}: the configuration has no such [[mqtt]]",
            tick::quote(&name)
        ));
    };

    if !section.enabled {
        return disabled("mqtt");
    }

    match services.mqtt.get(section, &services.config) {
        Ok(broker) => Ok(Arc::new(Message { broker, topic, publish })),
        Err(why) => unusable(why),
    }
}

/// Fails if one of the brokers has settings that cannot be used.
pub(crate) fn check(services: &Services) -> Result<(), BuildError> {
    let mut enabled = services.config.mqtt.iter().filter(|section| section.enabled);
    enabled
        .try_for_each(|section| services.mqtt.get(section, &services.config).map(drop))
        .map_err(BuildError::Invalid)
}

struct Message {
    broker: Arc<Broker>,
    topic: Text,
    publish: PublishOptions,
}

impl ReceiverClient for Message {
    fn limits(&self) -> Limits {
        Limits { timeout: Duration::from_secs(30), concurrency_max: 16, attempts_max: None }
    }

    fn deliver<'a>(&'a self, delivery: &'a Delivery, _: &'a Retry) -> AttemptFuture<'a> {
        Box::pin(async move {
            let topic = self.topic.marked(&TemplateData::new(&delivery.event))?.to_mqtt_topic();
            if topic.is_empty() {
                return Err(DeliveryError::permanent(FAILED, "missing MQTT topic"));
            }

            if topic.contains(char::is_control) {
                let why = format!("the topic {topic:?} has a control character, which brokers reject");
                return Err(DeliveryError::permanent(FAILED, why));
            }

            let topic =
                ValidatedTopic::new(topic).map_err(|error| DeliveryError::permanent(FAILED, error))?;
            self.broker.publish(topic, &delivery.event.state.message, self.publish).await
        })
    }
}
