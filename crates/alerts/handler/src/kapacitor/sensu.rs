//! `sensu`: a check result for the socket of a Sensu client, or for the API of a Sensu Go agent.

use super::{HandlerKind, Method, Start, Target};
use crate::client::{AttemptFuture, BuildResult, Limits, ReceiverClient, Retry, disabled};
use crate::error::{FAILED, os_text};
use crate::links::{FIELD, Links};
use crate::options::{CheckedOptions, strings, text, values};
use crate::template_data::{TemplateData, Text};
use crate::web::{Request, Web, below, by_status, without_empty};
use crate::{DeliveryError, FailureCause, Services};
use alert_types::Delivery;
use http_client::Tls;
use http_client::reachability::connect_tcp;
use model::Level;
use serde_json::{Map, Value, json};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "sensu",
    config: "sensu.HandlerConfig",
    about: "Sends a check result to the socket of a Sensu client. Sensu Go has deprecated the socket: set `addr` to the \
            agent's API, such as `http://localhost:3031`.",
    method: Some(Method { name: "sensu", go: "SensuHandler", ..Method::PLAIN }),
    options: &[
        text("source", &["source"], "Source of the result; a template.").template(),
        strings("handlers", &["handlers"], "Handlers in Sensu."),
        values("metadata", &["metadata"], "Additional fields of the result."),
    ],
    section: "sensu",
    test: &[
        ("name", Target::Id, Start::Json("\"testName\"")),
        ("source", Target::Option("source"), Start::Json("\"Kapacitor\"")),
        ("output", Target::Message, Start::Json("\"testOutput\"")),
        ("handlers", Target::Option("handlers"), Start::Json("[]")),
        ("metadata", Target::Option("metadata"), Start::Json("{}")),
        ("level", Target::Level, Start::Json("\"CRITICAL\"")),
    ],
    build,
};

const RESPONSE_BYTES_MAX: u64 = 1024;

fn build(options: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    let section = &services.config.sensu;
    let source = Text::parse("source", &options.text_or("source", &section.source)?)?;
    let handlers = options.strings_or("handlers", &section.handlers)?;
    let metadata = options.values("metadata")?;

    if !section.enabled {
        return disabled("sensu");
    }

    let sensu = Sensu { address: section.addr.clone(), source, handlers, metadata, links: services.links() };
    if !sensu.address.contains("://") {
        return Ok(Arc::new(sensu));
    }

    Web {
        section: "sensu",
        enabled: true,
        tls: Tls::default(),
        secrets: Vec::new(),
        request: Box::new(move |delivery, _| {
            let url = below(sensu.address.trim_end_matches("/events"), &["events"])?;
            Ok(Some(Request::json(url, &sensu.event(delivery)?)))
        }),
        refusal: by_status,
    }
    .build(services)
}

struct Sensu {
    address: String,
    source: Text,
    handlers: Vec<String>,
    metadata: Map<String, Value>,
    links: Links,
}

impl ReceiverClient for Sensu {
    fn limits(&self) -> Limits {
        Limits { timeout: Duration::from_secs(10), concurrency_max: 4, attempts_max: None }
    }

    fn deliver<'a>(&'a self, delivery: &'a Delivery, _: &'a Retry) -> AttemptFuture<'a> {
        Box::pin(async move {
            let result = self.result(delivery)?.to_string() + "\n";
            let response = self.exchange(result.as_bytes()).await.map_err(|error| {
                DeliveryError::retryable(FAILED, os_text(&error)).with("address", &self.address)
            })?;

            match response.trim() {
                "ok" => Ok(()),
                // The result may have been accepted, so neither a retry nor the fallback follows.
                "" => Err(DeliveryError::permanent(FAILED, "sensu socket error: closed without a response")),
                response => Err(DeliveryError::permanent(FAILED, format!("sensu socket error: {response}"))
                    .caused_by(FailureCause::Content)),
            }
        })
    }
}

impl Sensu {
    fn metadata(&self, delivery: &Delivery) -> Map<String, Value> {
        let mut metadata = self.metadata.clone();
        if let Some(url) = self.links.page(delivery) {
            metadata.entry(FIELD).or_insert(url.into());
        }
        metadata
    }

    fn result(&self, delivery: &Delivery) -> Result<Value, DeliveryError> {
        let state = &delivery.event.state;
        let status = match state.level {
            Level::Ok | Level::Info => 0,
            Level::Warning => 1,
            Level::Critical => 2,
        };

        let mut result = json!({
            "name": name(&state.id),
            "source": self.source.render(&TemplateData::new(&delivery.event))?,
            "output": state.message,
            "status": status,
            "handlers": self.handlers,
        });

        for (name, value) in &self.metadata(delivery) {
            if result.get(name).is_none() {
                result[name] = value.clone();
            }
        }
        Ok(result)
    }

    /// The result as an event of Sensu Go, whose annotations are strings.
    fn event(&self, delivery: &Delivery) -> Result<Value, DeliveryError> {
        let result = self.result(delivery)?;
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let annotations: Map<String, Value> =
            self.metadata(delivery).iter().map(|(name, value)| (name.clone(), text(value).into())).collect();

        let check = json!({
            "metadata": { "name": result["name"], "annotations": annotations },
            "proxy_entity_name": name(&text(&result["source"])),
            "output": result["output"],
            "status": result["status"],
            "handlers": result["handlers"],
        });
        Ok(json!({ "check": without_empty(check) }))
    }

    /// Sends the result and returns the response. After `ok`, the client may leave the connection open.
    async fn exchange(&self, result: &[u8]) -> std::io::Result<String> {
        let mut stream = connect_tcp(&self.address).await?;
        stream.write_all(result).await?;
        let mut response = Vec::new();
        let mut stream = stream.take(RESPONSE_BYTES_MAX);
        while response != b"ok" && stream.read_buf(&mut response).await? > 0 {}
        Ok(String::from_utf8_lossy_owned(response))
    }
}

/// Sensu refuses names with other characters.
fn name(id: &str) -> String {
    id.chars().map(|c| if c.is_ascii_alphanumeric() || "._-".contains(c) { c } else { '_' }).collect()
}
