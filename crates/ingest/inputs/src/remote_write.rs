//! Prometheus remote write, versions 1 and 2: protobuf, which is sent in snappy.

use crate::protobuf::{Message, Wire, text, varints};
use crate::{Error, Lines, NANOS_PER_MILLI, Series, Staleness, Value};
use model::ended::Measurements;
use std::borrow::Cow;

/// Measurement of series without a name.
const NAMELESS: &str = "prom_metric_not_specified";

const NAME: &str = "__name__";

/// Most symbols in a request of version 2.
const SYMBOLS_MAX: usize = 1_000_000;

/// The NaN with which Prometheus marks a series as stale.
const STALE: u64 = 0x7ff0_0000_0000_0002;

/// The outcome of a request.
#[derive(Debug, Default)]
pub struct Received {
    /// With those that are rejected.
    pub samples: u64,
    pub staleness: Staleness,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Version {
    V1,
    V2,
}

/// Reads an unpacked request of version 1 (`prometheus.WriteRequest`). Points are those of InfluxDB 1.8's
/// `/api/v1/prom/write`: the metric's name is the measurement, all labels are tags (`__name__` too), the field is `value`.
/// Native histograms and infinite samples are dropped, and so are stale markers outside the `watched` measurements.
pub fn v1(body: &[u8], watched: &Measurements, lines: &mut Lines<'_>) -> Result<Received, Error> {
    let mut request = Request { version: Version::V1, watched, received: Received::default() };
    for field in Message(body) {
        if let (1, Wire::Bytes(timeseries)) = field? {
            request.samples(timeseries, series(timeseries), lines)?;
        }
    }
    Ok(request.received)
}

fn series(timeseries: &[u8]) -> Result<Series<'_>, Error> {
    let mut series = Series::new(NAMELESS);
    for field in Message(timeseries) {
        if let (1, Wire::Bytes(message)) = field? {
            let (name, value) = pair(message)?;
            label(&mut series, name, value)?;
        }
    }
    Ok(series)
}

/// Reads an unpacked request of version 2 (`io.prometheus.write.v2.Request`). Points are those of version 1, but native
/// histograms and infinite samples are rejected and count as samples: this version forbids dropping data silently.
pub fn v2(body: &[u8], watched: &Measurements, lines: &mut Lines<'_>) -> Result<Received, Error> {
    let mut symbols = Vec::new();
    for field in Message(body) {
        if let (4, Wire::Bytes(symbol)) = field? {
            // Many series may name one long symbol, so it is read once.
            symbols.push(text(symbol));
            if symbols.len() > SYMBOLS_MAX {
                return Err(Error::new(format!(
                    "the request has more than {SYMBOLS_MAX} symbols: send smaller batches"
                )));
            }
        }
    }

    let mut request = Request { version: Version::V2, watched, received: Received::default() };
    for field in Message(body) {
        if let (5, Wire::Bytes(timeseries)) = field? {
            request.samples(timeseries, Labels::series(timeseries, &symbols), lines)?;
        }
    }
    Ok(request.received)
}

/// Collects the labels of a series, which are numbers of symbols: name, value, name, value.
struct Labels<'a> {
    symbols: &'a [Cow<'a, str>],
    series: Series<'a>,
    /// The name whose value follows.
    name: Option<Cow<'a, str>>,
}

impl<'a> Labels<'a> {
    fn series(timeseries: &[u8], symbols: &'a [Cow<'a, str>]) -> Result<Series<'a>, Error> {
        let mut labels = Labels { symbols, series: Series::new(NAMELESS), name: None };
        for field in Message(timeseries) {
            match field? {
                (1, Wire::Bytes(packed)) => {
                    for number in varints(packed) {
                        labels.push(number?)?;
                    }
                }
                (1, Wire::Varint(number)) => labels.push(number)?,
                _ => {}
            }
        }
        Ok(labels.series)
    }

    fn push(&mut self, number: u64) -> Result<(), Error> {
        let symbol = usize::try_from(number).ok().and_then(|number| self.symbols.get(number));
        let symbol = symbol.ok_or_else(|| Error::new(format!("there is no symbol {number}")))?;
        let symbol = Cow::Borrowed(&**symbol);
        match self.name.take() {
            Some(name) => label(&mut self.series, name, symbol)?,
            None => self.name = Some(symbol),
        }
        Ok(())
    }
}

fn label<'a>(series: &mut Series<'a>, name: Cow<'a, str>, value: Cow<'a, str>) -> Result<(), Error> {
    if name == NAME {
        series.measurement = value.clone();
    }
    series.tag(name, value)
}

fn pair(message: &[u8]) -> Result<(Cow<'_, str>, Cow<'_, str>), Error> {
    let mut pair = (Cow::default(), Cow::default());
    for field in Message(message) {
        match field? {
            (1, Wire::Bytes(name)) => pair.0 = text(name),
            (2, Wire::Bytes(value)) => pair.1 = text(value),
            _ => {}
        }
    }
    Ok(pair)
}

struct Request<'w> {
    version: Version,
    watched: &'w Measurements,
    received: Received,
}

impl Request<'_> {
    /// Writes the samples of a series. A rejected series loses only its own samples.
    fn samples(
        &mut self,
        timeseries: &[u8],
        mut series: Result<Series<'_>, Error>,
        lines: &mut Lines<'_>,
    ) -> Result<(), Error> {
        for field in Message(timeseries) {
            match field? {
                (2, Wire::Bytes(message)) => {
                    let (value, time) = sample(message)?;
                    self.received.samples += 1;
                    let written = match &mut series {
                        Ok(series) => self.write(series, value, time, lines),
                        Err(error) => Err(error.clone()),
                    };
                    lines.or_reject(written)?;
                }
                (4, _) if self.version == Version::V1 => lines.drop_values(1),
                (3, _) if self.version == Version::V2 => {
                    self.received.samples += 1;
                    lines
                        .or_reject(Err(Error::Rejected("native histograms are not supported".to_owned())))?;
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn write(
        &mut self,
        series: &mut Series<'_>,
        value: f64,
        time: i64,
        lines: &mut Lines<'_>,
    ) -> Result<(), Error> {
        let staleness = &mut self.received.staleness;
        if value.to_bits() == STALE && self.watched.contains(&series.measurement) {
            staleness.note_marker(series, time, lines)?;
        }

        // A stale marker, or a quantile without observations. There is no value to lose.
        if value.is_nan() {
            return Ok(());
        }
        if value.is_infinite() && self.version == Version::V1 {
            lines.drop_infinite();
            return Ok(());
        }

        staleness.note_sample(&series.measurement, value == 0.0, time);
        lines.point(series, &[("value", Value::Float(value))], Some(time))
    }
}

/// The value of a sample, and its time in nanoseconds.
fn sample(message: &[u8]) -> Result<(f64, i64), Error> {
    let mut value = 0.0;
    let mut time = 0;
    for field in Message(message) {
        match field? {
            (1, Wire::Fixed64(bits)) => value = f64::from_bits(bits),
            (2, Wire::Varint(milliseconds)) => time = milliseconds.cast_signed(),
            _ => {}
        }
    }
    Ok((value, time.saturating_mul(NANOS_PER_MILLI)))
}
