//! Writes the result of a script as `to()` does, for an InfluxDB before 1.9, which has none.

use effects::influx::parts::compress;
use influx::{Cluster, Series, Write};
use limits::{Failure, permanent};
use model::{Name, TagSet, Value};

const FIELD: &str = "_field";
const VALUE: &str = "_value";

/// Approximate size of one write.
const WRITE_BYTES: usize = 1 << 20;

/// The first version with `to()`.
const FIRST_VERSION_WITH_TO: (u32, u32) = (1, 9);

/// True if the InfluxDB lacks `to()`.
pub async fn is_needed(cluster: &Cluster) -> Result<bool, influx::Error> {
    let version = cluster.ping().await?.0;
    let mut numbers = version.trim_start_matches('v').split('.').map_while(|part| part.parse::<u32>().ok());
    Ok(numbers.next().zip(numbers.next()).is_some_and(|version| version < FIRST_VERSION_WITH_TO))
}

/// Writes to `DATABASE/POLICY`.
pub async fn write(cluster: &Cluster, bucket: &str, series: &Series) -> Result<(), influx::Error> {
    let (database, retention_policy) = bucket.split_once('/').unwrap_or((bucket, ""));
    let failed = |why| influx::Error::Query(format!("the result cannot be written to {bucket}: {why}"));
    let to = Write { database, retention_policy, precision: "ns", ..Write::default() };
    let mut row = 0;
    while row < series.times.len() {
        let lines = lines(series, &mut row).map_err(failed)?;
        cluster.write(to, compress(&lines).into()).await?;
    }
    Ok(())
}

/// Encodes the rows from `begin` on, and advances `begin` past them. All string columns become tags, except the measurement,
/// the field and its value.
fn lines(series: &Series, begin: &mut usize) -> Result<Vec<u8>, Failure> {
    let column = |name: &str| series.fields.iter().find(|(field, _)| field == name).map(|(_, column)| column);
    let values = column(VALUE).ok_or_else(|| permanent!("it has no column _value"))?;
    let mut lines = Vec::new();
    for (row, time) in series.times.iter().enumerate().skip(*begin) {
        if lines.len() >= WRITE_BYTES {
            break;
        }

        *begin = row + 1;
        let Some(value) = values.get(row) else { continue };
        let strings = series.fields.iter().filter(|(name, _)| name != VALUE);
        let strings = strings.filter_map(|(name, column)| match column.get(row)? {
            Value::Str(text) => Some((name.clone(), text.to_string())),
            _ => None,
        });

        let of_series = series.tags.iter().map(|(name, value)| (name.to_owned(), value.to_owned()));
        let (field, tags): (Vec<_>, Vec<_>) = of_series.chain(strings).partition(|(name, _)| name == FIELD);
        let (_, field) = field.first().ok_or_else(|| permanent!("it has no column _field"))?;

        let field = Name::from(field.as_str());
        let fields = [(&field, value)].into_iter();
        pipeline::lines::put(&mut lines, &series.name, &TagSet::new(tags), fields, *time)
            .map_err(Failure::permanent)?;
    }
    Ok(lines)
}
