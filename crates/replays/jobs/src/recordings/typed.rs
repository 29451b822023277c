//! Queries whose results have the types that the fields were written with, so that they can stand in for a stream.

use effects::clusters::NamedCluster;
use limits::Failure;
use model::{Column, Name, Value};
use pipeline::nodes::query::response::Series;
use replay::past;
use std::collections::BTreeMap;

/// Runs a query that reads one database and retention policy. Rows without a value are left out.
pub async fn query(
    influx: &NamedCluster,
    text: &str,
    (db, rp): (&Name, &Name),
) -> Result<Vec<Series>, Failure> {
    let select = influxql::parse(text).map_err(Failure::permanent)?;
    let send =
        || async { influx.cluster.query_exact(text, "").await.map(|response| influx.limited(response)) };
    let mut all = past::fetch_series(send).await.map_err(Failure::Transient)?;
    let mut integer_fields = BTreeMap::new();
    for series in &mut all {
        if !integer_fields.contains_key(&series.name) {
            let fields = influx.cluster.integer_fields(db, rp, &series.name).await.unwrap_or_else(|error| {
                let measurement = &*series.name;
                tracing::warn!(measurement, %error, "cannot read the field types; integers are recorded as floats");
                Default::default()
            });
            integer_fields.insert(series.name.clone(), fields);
        }

        for (name, column) in &mut series.fields {
            // A single float, such as one from `fill(0.5)`, makes the whole column float.
            let has_float = (0..column.len()).any(|row| column.kind_at(row) == Some(model::Kind::Float));
            if has_float || !select.is_integer(name, &integer_fields[&series.name]) {
                *column = integers_to_floats(column);
            }
        }
    }
    Ok(all)
}

fn integers_to_floats(column: &Column) -> Column {
    let mut converted = Column::default();
    for row in 0..column.len() {
        match column.get(row) {
            Some(Value::Int(integer)) => converted.push_float(integer as f64),
            Some(value) => converted.push(value),
            None => converted.push_missing(),
        }
    }
    converted
}
