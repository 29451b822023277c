//! `snmptrap`: an SNMP trap, version 2c.

mod ber;

use super::{HandlerKind, Method, Start, Target};
use crate::client::{AttemptFuture, BuildResult, Limits, ReceiverClient, Retry, disabled};
use crate::error::{FAILED, os_text};
use crate::options::{CheckedOptions, objects, push, text};
use crate::template_data::{TemplateData, Text};
use crate::{BuildError, DeliveryError, Services};
use alert_types::Delivery;
use ber::{Oid, Value};
use pipeline::args::{Args, ArgumentError};
use serde_json::{Map, Value as Json, json};
use std::sync::Arc;
use std::time::Duration;
use tokio::net::UdpSocket;

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "snmptrap",
    config: "snmptrap.HandlerConfig",
    about: "Sends an SNMP trap, version 2c. Traps are not acknowledged, so a lost trap is not retried.",
    method: Some(Method {
        name: "snmpTrap",
        go: "SNMPTrapHandler",
        failed: "failed to create SNMP handler",
        open: |a| Ok(vec![("trap-oid", a.one::<String>()?.into())]),
        validate,
        ..Method::PLAIN
    }),
    options: &[
        text("trap-oid", &[], "OID of the trap."),
        objects(
            "data-list",
            &["oid", "type", "value"],
            &["data"],
            add_data,
            "Data: OID, type and value, which is a template. Types: `c` counter, `i` integer, `n` null, `s` string, `t` time ticks.",
        ).template(),
    ],
    section: "snmptrap",
    test: &[
        ("trap-oid", Target::Option("trap-oid"), Start::Json("\"1.1.1.1\"")),
        (
            "data-list",
            Target::Option("data-list"),
            Start::Json(r#"[{"oid":"1.1.1.1.2","type":"s","value":"test snmptrap message"}]"#),
        ),
    ],
    build,
};

fn add_data(list: &mut Json, a: &Args<'_>) -> Result<(), ArgumentError> {
    a.exactly(3)?;
    let oid = a.get::<String>(0)?;
    let kind = a.get::<String>(1)?;
    let value = a.get::<String>(2)?;
    push(list, [json!({ "oid": oid, "type": kind, "value": value })]);
    Ok(())
}

fn validate(options: &Map<String, Json>) -> Result<(), String> {
    let text =
        |value: &Json, name: &str| value.get(name).and_then(Json::as_str).unwrap_or_default().to_owned();
    let trap = options.get("trap-oid").and_then(Json::as_str).unwrap_or_default();
    let invalid = |why: String| Err(format!("invalid SNMP trap {}: {why}", tick::quote(trap)));
    if trap.is_empty() {
        return invalid("you must supply a trap Oid".into());
    }

    for data in options.get("data-list").and_then(Json::as_array).into_iter().flatten() {
        let oid = text(data, "oid");
        let kind = text(data, "type");
        if !["c", "i", "n", "s", "t"].contains(&kind.as_str()) {
            let kind = tick::quote(&kind);
            let oid = tick::quote(&oid);
            return invalid(format!("unsupported data type {kind} for data entry {oid}"));
        }
    }
    Ok(())
}

fn build(options: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    let section = &services.config.snmptrap;
    if !section.enabled {
        return disabled("snmptrap");
    }

    let oid = |text: &str| {
        Oid::parse(text).ok_or_else(|| BuildError::Invalid(format!("invalid Oid {}", tick::quote(text))))
    };
    let trap = oid(&options.needed_text("trap-oid")?)?;
    let data = options.objects("data-list", ["oid", "type", "value"])?;
    let data =
        data.iter().map(|[name, kind, value]| Ok((oid(name)?, kind.clone(), Text::parse("data", value)?)));
    let data = data.collect::<Result<_, BuildError>>()?;
    Ok(Arc::new(Trap { address: section.addr.clone(), community: section.community.clone(), trap, data }))
}

struct Trap {
    address: String,
    community: String,
    trap: Oid,
    /// Name, type and value.
    data: Vec<(Oid, String, Text)>,
}

impl ReceiverClient for Trap {
    fn limits(&self) -> Limits {
        Limits { timeout: Duration::from_secs(10), concurrency_max: 4, attempts_max: None }
    }

    fn deliver<'a>(&'a self, delivery: &'a Delivery, _: &'a Retry) -> AttemptFuture<'a> {
        Box::pin(async move {
            let message = self.message(delivery)?;
            self.send(&message).await.map_err(|error| {
                DeliveryError::retryable(FAILED, os_text(&error)).with("address", &self.address)
            })
        })
    }
}

impl Trap {
    fn message(&self, delivery: &Delivery) -> Result<Vec<u8>, DeliveryError> {
        let context = TemplateData::new(&delivery.event);
        let mut values = Vec::new();
        for (oid, kind, value) in &self.data {
            let text = value.render(&context)?;
            let value = Value::parse(kind, &text).ok_or_else(|| {
                DeliveryError::permanent(FAILED, format!("{text:?} is not a value of the SNMP type {kind:?}"))
            })?;
            values.push((oid, value));
        }

        // The request ID derives from the idempotency key, so a retry has the same one.
        let request = i64::from(xxhash_rust::xxh3::xxh3_64(delivery.key().as_bytes()) as i32 & i32::MAX);
        Ok(ber::trap(&self.community, request, &self.trap, &values))
    }

    async fn send(&self, message: &[u8]) -> std::io::Result<()> {
        let mut error = None;
        for address in http_client::resolve_receiver(&self.address).await? {
            let any = if address.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" };
            let socket = UdpSocket::bind(any).await?;
            match socket.send_to(message, address).await {
                Ok(_) => return Ok(()),
                Err(failed) => error = Some(failed),
            }
        }

        Err(error.unwrap_or_else(|| std::io::ErrorKind::AddrNotAvailable.into()))
    }
}
