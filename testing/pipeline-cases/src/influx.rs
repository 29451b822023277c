//! InfluxDB as the cases write it: requests as lines, responses as JSON.

use flate2::read::GzDecoder;
use model::{Column, Name, TagSet, Value};
use pipeline::node::Influx;
use pipeline::nodes::influxdb_out::{self, RejectedPoints};
use pipeline::nodes::query::response::{End, Part, Series};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::io::Read;

/// A response to a query, in the form of InfluxDB's but with one result.
#[derive(Deserialize)]
struct ResponseBody {
    #[serde(default)]
    series: Vec<Table>,
    error: Option<String>,
    /// Another response continues the last series.
    #[serde(default)]
    partial: bool,
    /// It continues the last series of the response before.
    #[serde(default)]
    continues: bool,
}

#[derive(Deserialize)]
struct Table {
    name: Name,
    #[serde(default)]
    tags: BTreeMap<String, String>,
    columns: Vec<String>,
    values: Vec<Vec<serde_json::Value>>,
}

/// One line for a query, or one for each point of a write.
pub fn lines(cluster: &str, what: &Influx) -> Vec<String> {
    let to = if cluster.is_empty() { "influxdb" } else { cluster };
    match what {
        Influx::Select { query } => vec![format!("{to} {query}")],
        Influx::Flux { query, org, org_id, now } => vec![format!("{to} flux {org}{org_id} {now} {query}")],
        Influx::CreateDatabase { db, rp } => vec![format!("{to} create {db}.{rp}")],
        Influx::Dropped { points } => vec![format!("{to} dropped {points}")],
        Influx::Write { db, rp, consistency, precision, lines, .. } => {
            let mut text = String::new();
            GzDecoder::new(&lines[..]).read_to_string(&mut text).expect("the node has compressed it");
            let options = [consistency, precision].map(|option| format!("{option} ").trim_start().to_owned());
            text.lines().map(|line| format!("{to} write {db}.{rp} {}{line}", options.concat())).collect()
        }
    }
}

/// The response that a case gives, and whether it is the last part.
pub fn encode_response(what: &Influx, status: u16, body: &[u8]) -> Result<(bool, Vec<u8>), String> {
    match what {
        Influx::Select { .. } | Influx::Flux { .. } => {
            let response: ResponseBody = serde_json::from_slice(body).map_err(|error| error.to_string())?;
            let part = part(response);
            Ok((part.end != End::More, part.encode()))
        }
        Influx::Write { .. } | Influx::CreateDatabase { .. } | Influx::Dropped { .. } => {
            let refused = || RejectedPoints::all(String::from_utf8_lossy(body).into_owned());
            Ok((true, influxdb_out::encode_response(&if status < 300 { Ok(()) } else { Err(refused()) })))
        }
    }
}

fn part(response: ResponseBody) -> Part {
    let mut series: Vec<Series> = response.series.into_iter().map(of_table).collect();
    if let Some(first) = series.first_mut() {
        first.continues = response.continues;
    }

    let end = match response.error {
        Some(why) => End::Failed(why),
        None if response.partial => End::More,
        None => End::Done,
    };
    Part { first: !response.continues, series, end }
}

fn of_table(table: Table) -> Series {
    let mut fields = Vec::new();
    let mut times = Vec::new();
    for (at, name) in table.columns.iter().enumerate() {
        let cells = table.values.iter().map(|row| &row[at]);
        if name == "time" {
            times = cells.map(|cell| cell.as_i64().unwrap_or_default()).collect();
            continue;
        }

        let mut column = Column::default();
        for cell in cells {
            column.push_option(value(cell));
        }
        fields.push((Name::from(name.as_str()), column));
    }

    fields.sort_by(|(a, _), (b, _)| a.cmp(b));
    Series { continues: false, name: table.name, tags: TagSet::new(table.tags), times, fields }
}

fn value(cell: &serde_json::Value) -> Option<Value> {
    match cell {
        serde_json::Value::Number(number) => number.as_f64().map(Value::Float),
        serde_json::Value::Bool(truth) => Some(Value::Bool(*truth)),
        serde_json::Value::String(text) => Some(Value::str(text)),
        _ => None,
    }
}
