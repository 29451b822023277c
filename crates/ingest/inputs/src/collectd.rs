//! collectd's binary protocol: the packets of its network plugin, also signed and encrypted.

mod secure;
mod types;

use crate::error::shown;
use crate::{Error, Lines, NANOS_PER_SECOND, Series, Value};
pub use secure::{Security, Users};
pub use types::Types;

/// Numbers of the parts of a packet.
mod part {
    pub const HOST: u16 = 0;
    pub const TIME: u16 = 1;
    pub const PLUGIN: u16 = 2;
    pub const PLUGIN_INSTANCE: u16 = 3;
    pub const TYPE: u16 = 4;
    pub const TYPE_INSTANCE: u16 = 5;
    pub const VALUES: u16 = 6;
    pub const TIME_HIGH_RESOLUTION: u16 = 8;
    pub const SIGNATURE: u16 = 0x200;
    pub const ENCRYPTION: u16 = 0x210;
}

/// How packets are read.
#[derive(Debug, Default)]
pub struct Reader {
    pub types: Types,
    pub users: Users,
    /// The minimum protection that a packet must have.
    pub security: Security,
    /// Writes the values of a list as fields of one point, instead of a point for each.
    pub join: bool,
}

impl Reader {
    /// Reads a packet. Points are those of InfluxDB 1.8: measurement `PLUGIN_SOURCE` with the field `value`, or, joined,
    /// measurement `PLUGIN` with a field for each source. Returns a reason if some values were dropped.
    pub fn packet(&self, packet: &[u8], lines: &mut Lines<'_>) -> Result<Option<String>, Error> {
        self.read(packet, Security::None, lines)
    }

    fn read(
        &self,
        mut packet: &[u8],
        security: Security,
        lines: &mut Lines<'_>,
    ) -> Result<Option<String>, Error> {
        let mut list = List::default();
        let mut dropped = None;
        while !packet.is_empty() {
            let (kind, part, rest) = split(packet).ok_or_else(|| invalid("a part has a wrong length"))?;
            packet = rest;
            match kind {
                part::HOST => list.host = text(part)?,
                part::PLUGIN => list.plugin = text(part)?,
                part::PLUGIN_INSTANCE => list.plugin_instance = text(part)?,
                part::TYPE => list.kind = text(part)?,
                part::TYPE_INSTANCE => list.type_instance = text(part)?,
                part::TIME => list.time = Some(number(part)?.cast_signed().saturating_mul(NANOS_PER_SECOND)),
                part::TIME_HIGH_RESOLUTION => list.time = Some(high_resolution(number(part)?)),
                part::VALUES if security < self.security => return Err(self.security.missing()),
                part::VALUES => dropped = self.values(&list, part, lines)?.or(dropped),
                // Only the outermost one counts. The signed parts follow.
                part::SIGNATURE if security == Security::None && self.is_signed(part, packet)? => {
                    return self.read(packet, Security::Sign, lines);
                }
                part::ENCRYPTION if security == Security::None => {
                    dropped = self.read(&self.users.decrypt(part)?, Security::Encrypt, lines)?.or(dropped);
                }
                // Intervals, notifications, and what later versions may add.
                _ => {}
            }
        }
        Ok(dropped)
    }

    /// Checks a signature. If none is required, one from an unknown user is ignored.
    fn is_signed(&self, signature: &[u8], signed: &[u8]) -> Result<bool, Error> {
        match self.users.verify(signature, signed) {
            Err(secure::Refusal::UnknownUser(_)) if self.security == Security::None => Ok(false),
            other => other.map(|()| true).map_err(Error::from),
        }
    }

    fn values(&self, list: &List<'_>, part: &[u8], lines: &mut Lines<'_>) -> Result<Option<String>, Error> {
        let values = values(part).ok_or_else(|| invalid("a list of values has a wrong length or type"))?;
        let sources = self.types.sources(list.kind).filter(|sources| sources.len() == values.len());
        let Some(sources) = sources else {
            lines.drop_values(values.len() as u64);
            let count = values.len();
            let kind = shown(list.kind);
            return Ok(Some(format!("types.db has no type {kind} with {count} values")));
        };

        let tags = [
            ("host", list.host),
            ("instance", list.plugin_instance),
            ("type", list.kind),
            ("type_instance", list.type_instance),
        ];

        let mut series = Series::new(list.plugin);
        for (key, value) in tags {
            series.tag(key, value)?;
        }

        if self.join {
            let fields = sources.iter().zip(values).map(|(source, value)| (&**source, Value::Float(value)));
            lines.point(&mut series, &fields.collect::<Vec<_>>(), list.time)?;
        } else {
            for (source, value) in sources.iter().zip(values) {
                series.measurement = format!("{}_{source}", list.plugin).into();
                lines.point(&mut series, &[("value", Value::Float(value))], list.time)?;
            }
        }
        Ok(None)
    }
}

/// The metadata of a list of values, from the preceding parts. A part applies until the next one of its kind.
#[derive(Default)]
struct List<'a> {
    host: &'a str,
    plugin: &'a str,
    plugin_instance: &'a str,
    kind: &'a str,
    type_instance: &'a str,
    time: Option<i64>,
}

fn invalid(what: &str) -> Error {
    Error::new(format!("invalid collectd packet: {what}"))
}

/// The first part: its kind, its content and what follows.
fn split(packet: &[u8]) -> Option<(u16, &[u8], &[u8])> {
    let (kind, rest) = packet.split_first_chunk()?;
    let (length, _) = rest.split_first_chunk()?;
    let (part, rest) = packet.split_at_checked(u16::from_be_bytes(*length).into())?;
    Some((u16::from_be_bytes(*kind), part.get(4..)?, rest))
}

fn text(part: &[u8]) -> Result<&str, Error> {
    let text = part.strip_suffix(&[0]).and_then(|text| std::str::from_utf8(text).ok());
    text.ok_or_else(|| invalid("a string does not end with 0 or is not UTF-8"))
}

fn number(part: &[u8]) -> Result<u64, Error> {
    part.try_into().map(u64::from_be_bytes).map_err(|_| invalid("a number does not have 8 bytes"))
}

/// A time in units of 2^-30 seconds, in nanoseconds.
fn high_resolution(time: u64) -> i64 {
    let nanos = (u128::from(time) * NANOS_PER_SECOND as u128 + (1 << 29)) >> 30;
    i64::try_from(nanos).unwrap_or(i64::MAX)
}

/// The values of a list: their number, the type of each, then the values.
fn values(part: &[u8]) -> Option<Vec<f64>> {
    let (count, rest) = part.split_first_chunk()?;
    let (types, rest) = rest.split_at_checked(u16::from_be_bytes(*count).into())?;
    let (values, rest) = rest.as_chunks::<8>();
    if values.len() != types.len() || !rest.is_empty() {
        return None;
    }

    let value = |(kind, bytes): (&u8, &[u8; 8])| match kind {
        // Gauges are little-endian. Counters, derives and absolutes are big-endian.
        1 => Some(f64::from_le_bytes(*bytes)),
        2 => Some(i64::from_be_bytes(*bytes) as f64),
        0 | 3 => Some(u64::from_be_bytes(*bytes) as f64),
        _ => None,
    };
    types.iter().zip(values).map(value).collect()
}
