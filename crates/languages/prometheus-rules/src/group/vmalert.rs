//! Reads the keys that vmalert adds to a group. Each is accepted with a value that asks for what Farad does anyway.

use super::or_default;
use serde::Deserializer;
use serde::de::{Error, IgnoredAny};
use std::collections::BTreeMap;

fn require<E: Error>(is_supported: bool, refusal: &str) -> Result<(), E> {
    if is_supported { Ok(()) } else { Err(E::custom(refusal)) }
}

pub fn query_language<'de, D: Deserializer<'de>>(input: D) -> Result<(), D::Error> {
    let name: String = or_default(input)?;
    require(
        name.is_empty() || name == "prometheus",
        "type must be prometheus: Farad uses only Prometheus' query API",
    )
}

pub fn eval_alignment<'de, D: Deserializer<'de>>(input: D) -> Result<(), D::Error> {
    let is_aligned: bool = or_default(input)?;
    require(
        !is_aligned,
        "eval_alignment must be false: Farad does not round the time of a query to the interval",
    )
}

pub fn eval_offset<'de, D: Deserializer<'de>>(input: D) -> Result<(), D::Error> {
    let offset: String = or_default(input)?;
    require(offset.is_empty(), "eval_offset is not supported: Farad spreads the groups over their interval")
}

pub fn params<'de, D: Deserializer<'de>>(input: D) -> Result<(), D::Error> {
    let params: BTreeMap<String, IgnoredAny> = or_default(input)?;
    require(params.is_empty(), "params is not supported: add them to the url of a [[prometheus]] section")
}

pub fn headers<'de, D: Deserializer<'de>>(input: D) -> Result<(), D::Error> {
    let headers: Vec<IgnoredAny> = or_default(input)?;
    require(headers.is_empty(), "headers is not supported: set them in a [[prometheus]] section")
}

pub fn notifier_headers<'de, D: Deserializer<'de>>(input: D) -> Result<(), D::Error> {
    let headers: Vec<IgnoredAny> = or_default(input)?;
    require(
        headers.is_empty(),
        "notifier_headers is not supported: alerts enter the routing tree without a request",
    )
}

pub fn tenant<'de, D: Deserializer<'de>>(input: D) -> Result<(), D::Error> {
    let tenant: String = or_default(input)?;
    require(tenant.is_empty(), "tenant is not supported: give each tenant a [[prometheus]] section")
}
