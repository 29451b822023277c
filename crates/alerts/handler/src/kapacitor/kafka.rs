//! `kafka`: a message in a Kafka topic, with the event's id as its key.

mod partition;

use super::{HandlerKind, Method, Start, Target};
use crate::client::{AttemptFuture, BuildResult, Limits, ReceiverClient, Retry, disabled, unusable};
use crate::connections::kafka::Cluster;
use crate::options::{CheckedOptions, switch, text};
use crate::settings::chosen;
use crate::view::EventView;
use crate::{BuildError, DeliveryError, Services};
use alert_types::Delivery;
use partition::Algorithm;
use rskafka::chrono::DateTime;
use rskafka::record::Record;
use std::sync::Arc;
use std::time::Duration;
use template::Template;

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "kafka",
    config: "kafka.HandlerConfig",
    about: "Writes the event to a Kafka topic, with its id as the key. The header `idempotency-key` is the same for each attempt. While a broker throttles Farad for a quota, it may store a record repeatedly.",
    method: Some(Method {
        name: "kafka",
        go: "KafkaHandler",
        failed: "failed to create kafka handler",
        ..Method::PLAIN
    }),
    options: &[
        text("cluster", &["cluster"], "ID of a `[[kafka]]` section. Not needed if there is only one."),
        text("topic", &["kafkaTopic"], "Topic."),
        text(
            "template",
            &["template"],
            "Template of the message: `.ID .Message .Details .Time .Duration .Level .Data .PreviousLevel .Recoverable`. Without it, the event's JSON.",
        ).template(),
        switch(
            "disablePartitionById",
            &["disablePartitionById"],
            "Spread the events of each id over all partitions. They may be read out of order.",
        ),
        text(
            "partitionAlgorithm",
            &["partitionHashAlgorithm"],
            "Hash that maps the id to a partition: `crc32` like librdkafka (the default), `murmur2` like the Java client, `murmur3`, or `fnv-1a` like Sarama.",
        ),
    ],
    section: "kafka",
    test: &[
        ("cluster", Target::Option("cluster"), Start::Json("\"example\"")),
        ("topic", Target::Option("topic"), Start::Json("\"test\"")),
        ("key", Target::Id, Start::Json("\"key\"")),
        ("message", Target::Option("template"), Start::Json("\"test kafka message\"")),
    ],
    build,
};

fn build(options: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    let id = options.text("cluster")?;
    let template = match options.text("template")?.as_str() {
        "" => None,
        source => Some(parse(source)?),
    };
    let algorithm = options.text("partitionAlgorithm")?;
    let algorithm = Algorithm::parse(&algorithm).ok_or_else(|| {
        BuildError::Invalid(format!("invalid partition algorithm: {}", tick::quote(&algorithm)))
    })?;

    let Some(section) = chosen(&services.config.kafka, &id, |section| (section.id.as_str(), false)) else {
        let why = format!("unknown cluster {}: the configuration has no such [[kafka]]", tick::quote(&id));
        return Err(BuildError::Invalid(why));
    };

    if !section.enabled {
        return disabled("kafka");
    }

    let topic = options.needed_text("topic")?;
    let cluster = match services.kafka.get(section, &services.clients) {
        Ok(cluster) => cluster,
        Err(why) => return unusable(why),
    };
    let by_id = !options.flag("disablePartitionById")?;
    Ok(Arc::new(Messages { cluster, topic, template, algorithm: by_id.then_some(algorithm) }))
}

/// Fails if one of the clusters has settings that cannot be used.
pub(crate) fn check(services: &Services) -> Result<(), BuildError> {
    let mut enabled = services.config.kafka.iter().filter(|section| section.enabled);
    enabled
        .try_for_each(|section| services.kafka.get(section, &services.clients).map(drop))
        .map_err(BuildError::Invalid)
}

fn parse(source: &str) -> Result<Template, BuildError> {
    Template::text(source, "kafka alert template")
        .map_err(|error| BuildError::Invalid(format!("failed to parse template: {error}")))
}

struct Messages {
    cluster: Arc<Cluster>,
    topic: String,
    template: Option<Template>,
    /// `None` if events go to any partition.
    algorithm: Option<Algorithm>,
}

impl ReceiverClient for Messages {
    fn limits(&self) -> Limits {
        // Longer than the cluster's own timeout, which must fire first to reset the connection.
        let timeout = self.cluster.timeout + Duration::from_secs(5);
        Limits { timeout, concurrency_max: self.cluster.messages_max, attempts_max: None }
    }

    fn deliver<'a>(&'a self, delivery: &'a Delivery, _: &'a Retry) -> AttemptFuture<'a> {
        Box::pin(async move {
            let id = delivery.event.state.id.as_bytes();
            let key = delivery.key();
            let record = Record {
                key: Some(id.to_vec()),
                value: Some(self.body(delivery)?),
                headers: [("idempotency-key".to_owned(), key.into_bytes())].into(),
                timestamp: DateTime::from_timestamp_nanos(crate::clock::wall_clock()),
            };

            let partition = |count| match self.algorithm {
                Some(algorithm) => algorithm.partition(id, count),
                // Retries go to the same partition.
                None => Algorithm::Crc32.partition(&delivery.id.0.to_be_bytes(), count),
            };
            self.cluster.send(&self.topic, partition, record).await
        })
    }
}

impl Messages {
    fn body(&self, delivery: &Delivery) -> Result<Vec<u8>, DeliveryError> {
        let Some(template) = &self.template else {
            let mut body = delivery.payload();
            body.push(b'\n');
            return Ok(body);
        };

        let view = EventView::new(&delivery.event, delivery.previous_level);
        let mut body = String::new();
        template
            .render(&view, &mut body)
            .map_err(|error| DeliveryError::permanent("failed to execute alert template", error))?;
        Ok(body.into_bytes())
    }
}
