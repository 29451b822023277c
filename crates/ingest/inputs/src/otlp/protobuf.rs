//! `ExportMetricsServiceRequest` in protobuf.

use super::{DataPoint, InheritedTags, Kind, Output, Reader, any, check_parts};
use crate::lines::Tags;
use crate::protobuf::{Message, Wire, fixed64, text};
use crate::{Error, Value};
use std::borrow::Cow;

/// Reads a request.
pub fn request(body: &[u8], reader: Reader<'_>, output: &mut Output<'_, '_>) -> Result<(), Error> {
    for resource_metrics in messages(body, 1) {
        let resource_metrics = resource_metrics?;
        let resource = resource_tags(resource_metrics);
        for scope_metrics in messages(resource_metrics, 2) {
            let scope_metrics = scope_metrics?;
            let inherited = resource.clone().and_then(|tags| with_scope(tags, scope_metrics, reader));
            for metric in messages(scope_metrics, 2) {
                write_metric(metric?, &inherited, output)?;
            }
        }
    }
    Ok(())
}

/// The messages in the fields of one number.
fn messages(message: &[u8], wanted: u64) -> impl Iterator<Item = Result<&[u8], Error>> {
    Message(message).filter_map(move |field| match field {
        Ok((number, Wire::Bytes(bytes))) if number == wanted => Some(Ok(bytes)),
        Ok(_) => None,
        Err(error) => Some(Err(error)),
    })
}

fn resource_tags(resource_metrics: &[u8]) -> InheritedTags<'_> {
    let mut tags = Tags::default();
    for resource in messages(resource_metrics, 1) {
        for attribute in messages(resource?, 1) {
            add_attribute(attribute?, &mut tags)?;
        }
    }
    Ok(tags)
}

fn with_scope<'a>(mut tags: Tags<'a>, scope_metrics: &'a [u8], reader: Reader<'_>) -> InheritedTags<'a> {
    for scope in messages(scope_metrics, 1) {
        for field in Message(scope?) {
            match field? {
                (1, Wire::Bytes(name)) => tags.push("otel.library.name".into(), text(name))?,
                (2, Wire::Bytes(version)) => tags.push("otel.library.version".into(), text(version))?,
                (3, Wire::Bytes(attribute)) if reader.scope_attributes => {
                    add_attribute(attribute, &mut tags)?
                }
                _ => {}
            }
        }
    }
    Ok(tags)
}

fn add_attribute<'a>(message: &'a [u8], tags: &mut Tags<'a>) -> Result<(), Error> {
    let (key, value) = any::key_and_value(message)?;
    tags.push(key, any::from_protobuf(value)?)
}

fn write_metric(
    metric: &[u8],
    inherited: &InheritedTags<'_>,
    output: &mut Output<'_, '_>,
) -> Result<(), Error> {
    let mut name = Cow::default();
    for field in messages(metric, 1) {
        name = text(field?);
    }

    for field in Message(metric) {
        let (number, Wire::Bytes(data)) = field? else { continue };
        let kind = match number {
            5 => Kind::Gauge,
            7 => kind_of_sum(data)?,
            9 | 10 => Kind::Histogram,
            11 => Kind::Summary,
            _ => continue,
        };

        let is_exponential = number == 10;
        for point in messages(data, 1) {
            let point = data_point(point?, kind, is_exponential);
            let written = point.and_then(|point| point.write(kind, &name, inherited, output));
            output.lines.or_reject(written)?;
        }
    }
    Ok(())
}

fn kind_of_sum(sum: &[u8]) -> Result<Kind, Error> {
    let mut aggregation = 0;
    let mut is_monotonic = false;
    for field in Message(sum) {
        match field? {
            (2, Wire::Varint(number)) => aggregation = number,
            (3, Wire::Varint(flag)) => is_monotonic = flag != 0,
            _ => {}
        }
    }

    Ok(Kind::of_sum(aggregation, is_monotonic))
}

/// Reads a data point. The numbers of its fields depend on the kind.
fn data_point(message: &[u8], kind: Kind, is_exponential: bool) -> Result<DataPoint<'_>, Error> {
    let mut point = DataPoint::default();
    let attributes = match kind {
        Kind::Histogram if is_exponential => 1,
        Kind::Histogram => 9,
        Kind::Gauge | Kind::Counter | Kind::Summary => 7,
    };

    for field in Message(message) {
        let float = |bits| Some(f64::from_bits(bits));
        match (kind, field?) {
            (_, (number, Wire::Bytes(attribute))) if number == attributes => {
                add_attribute(attribute, &mut point.attributes)?;
            }
            (_, (2, Wire::Fixed64(start))) => point.start = start,
            (_, (3, Wire::Fixed64(time))) => point.time = time,
            // The number depends on the kind, but no other field has it with this type.
            (_, (8 | 10, Wire::Varint(flags))) => point.flags = flags,
            (Kind::Gauge | Kind::Counter, (4, Wire::Fixed64(bits))) => {
                point.value = float(bits).map(Value::Float)
            }
            (Kind::Gauge | Kind::Counter, (6, Wire::Fixed64(bits))) => {
                point.value = Some(Value::Int(bits.cast_signed()));
            }
            (_, (4, Wire::Fixed64(count))) => point.count = count,
            (_, (5, Wire::Fixed64(bits))) => point.sum = float(bits),
            (Kind::Summary, (6, Wire::Bytes(quantile))) => {
                point.quantiles.push(quantile_of(quantile)?);
                check_parts(point.quantiles.len())?;
            }
            (Kind::Histogram, (12, Wire::Fixed64(bits))) if is_exponential => point.min = float(bits),
            (Kind::Histogram, (13, Wire::Fixed64(bits))) if is_exponential => point.max = float(bits),
            (Kind::Histogram, _) if is_exponential => {}
            (Kind::Histogram, (6, Wire::Bytes(counts))) => {
                check_parts(point.bucket_counts.len() + counts.len() / 8)?;
                point.bucket_counts.extend(fixed64(counts));
            }
            (Kind::Histogram, (7, Wire::Bytes(bounds))) => {
                check_parts(point.bounds.len() + bounds.len() / 8)?;
                point.bounds.extend(fixed64(bounds).map(f64::from_bits));
            }
            (Kind::Histogram, (11, Wire::Fixed64(bits))) => point.min = float(bits),
            (Kind::Histogram, (12, Wire::Fixed64(bits))) => point.max = float(bits),
            _ => {}
        }
    }
    Ok(point)
}

fn quantile_of(message: &[u8]) -> Result<(f64, f64), Error> {
    let mut pair = (0.0, 0.0);
    for field in Message(message) {
        match field? {
            (1, Wire::Fixed64(bits)) => pair.0 = f64::from_bits(bits),
            (2, Wire::Fixed64(bits)) => pair.1 = f64::from_bits(bits),
            _ => {}
        }
    }
    Ok(pair)
}
