//! Agents of user-defined functions as the cases write them: requests as lines, responses as JSON.

use model::{Kind, Name, TagSet, Time, Value};
use pipeline::edge::EdgeKind;
use pipeline::node::ToAgent;
use pipeline::nodes::udf::data::{self, Data, Functions, Info};
use pipeline::nodes::udf::response::{End, Failure, Part};
use serde::Deserialize;
use std::collections::BTreeMap;

/// The functions that scripts of cases can use.
pub fn functions() -> Functions {
    let function = |wants, provides, options: &[(&str, &[Kind])]| {
        let options = options.iter().map(|(name, types)| ((*name).to_owned(), types.to_vec()));
        Ok(Info { wants, provides, options: options.collect() })
    };
    let stream = EdgeKind::Stream;
    let batch = EdgeKind::Batch;
    let every: &[Kind] = &[Kind::Int, Kind::Duration];

    Functions::from([
        ("count".into(), function(batch, batch, &[])),
        ("halves".into(), function(stream, batch, &[("size", &[Kind::Float]), ("flag", &[])])),
        ("mirror".into(), function(stream, stream, &[("field", &[Kind::Str]), ("every", every)])),
        ("sleeps".into(), Err("the agent did not respond within 10s".into())),
    ])
}

/// A response of an agent.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ResponseBody {
    /// Points and ends of batches that the agent has taken since the last response.
    #[serde(default)]
    taken: u64,
    #[serde(default)]
    points: Vec<Point>,
    #[serde(default)]
    batches: Vec<Batch>,
    #[serde(default)]
    snapshot: String,
    /// Another response follows.
    #[serde(default)]
    partial: bool,
    /// There is no agent any more.
    #[serde(default)]
    gone: bool,
    failed: Option<String>,
    /// The failure is temporary, so the agent is restarted.
    #[serde(default)]
    again: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Point {
    #[serde(default)]
    name: Name,
    time: Time,
    #[serde(default)]
    tags: BTreeMap<String, String>,
    /// The tags by which it is grouped.
    #[serde(default)]
    by: Vec<Name>,
    #[serde(default)]
    by_name: bool,
    fields: BTreeMap<Name, serde_json::Value>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Batch {
    name: Name,
    #[serde(default)]
    tags: BTreeMap<String, String>,
    time: Time,
    points: Vec<Point>,
}

/// One line for each point, each end of a batch, and each other request.
pub fn lines(function: &str, what: &ToAgent) -> Vec<String> {
    match what {
        ToAgent::Start { options, .. } => {
            let option = |(name, values): &(String, Vec<Value>)| format!(" {name}{values:?}");
            vec![format!("start {function}{}", options.iter().map(option).collect::<String>())]
        }
        ToAgent::Restore(snapshot) => vec![format!("restore {}", String::from_utf8_lossy(snapshot))],
        ToAgent::Input(data) => {
            Data::decode_all(data).expect("the node has encoded it").iter().map(line).collect()
        }
        ToAgent::Stop => vec!["stop".into()],
    }
}

fn line(data: &Data) -> String {
    let tags = |tags: &TagSet| tags.iter().map(|(key, value)| format!(" {key}={value}")).collect::<String>();
    match data {
        Data::Begin(begin) => {
            let name = &begin.name;
            let group = &begin.group;
            let size = begin.size;
            format!("begin {name} group {group:?} size {size}{}", tags(&begin.tags))
        }
        Data::Point(point) => {
            let data::Point { name, database, retention_policy, group, .. } = point;
            let by: String = point.dimensions.iter().map(|name| format!(" by {name}")).collect();
            let by_name = if point.by_name { " by name" } else { "" };
            let fields: String =
                point.fields.iter().map(|(name, value)| format!(" {name}={value:?}")).collect();

            format!(
                "point {database}.{retention_policy}.{name} group {group:?}{by}{by_name}{}{fields} {}",
                tags(&point.tags),
                point.time
            )
        }
        Data::End(end) => format!("end {} group {:?}{} {}", end.name, end.group, tags(&end.tags), end.time),
    }
}

/// The response that a case gives, and whether it is the last one.
pub fn encode_response(body: &[u8]) -> Result<(bool, Vec<u8>), String> {
    let response: ResponseBody = serde_json::from_slice(body).map_err(|error| error.to_string())?;
    let mut output = Vec::new();
    for point in response.points {
        Data::Point(of_point(point)).encode(&mut output);
    }

    for Batch { name, tags, time, points } in response.batches {
        let group = Name::default();
        let tags = TagSet::new(tags);
        let by_name = false;
        let begin =
            data::Begin { name: name.clone(), group: group.clone(), tags: tags.clone(), size: 0, by_name };
        Data::Begin(begin).encode(&mut output);

        for point in points {
            Data::Point(of_point(point)).encode(&mut output);
        }
        Data::End(data::End { name, group, time, tags, by_name }).encode(&mut output);
    }

    let end = match response.failed {
        Some(why) if response.again => End::Failed(Failure::Temporary, why),
        Some(why) => End::Failed(Failure::Final, why),
        None if response.gone => End::Gone,
        None if response.partial => End::More,
        None => End::Taken(response.taken),
    };
    let last = matches!(end, End::Gone | End::Failed(..));
    Ok((last, Part { output, snapshot: response.snapshot.into_bytes(), end }.encode()))
}

fn of_point(point: Point) -> data::Point {
    let value = |value: serde_json::Value| match value {
        serde_json::Value::Bool(value) => Value::Bool(value),
        serde_json::Value::String(text) => Value::str(&text),
        other => other.as_i64().map_or_else(|| Value::Float(other.as_f64().unwrap_or_default()), Value::Int),
    };

    data::Point {
        time: point.time,
        name: point.name,
        database: "db".into(),
        retention_policy: "rp".into(),
        group: Name::default(),
        dimensions: point.by,
        by_name: point.by_name,
        tags: TagSet::new(point.tags),
        fields: point.fields.into_iter().map(|(name, json)| (name, value(json))).collect(),
    }
}
