//! The plain values of [`pipeline::nodes::udf::data`] as messages of the protocol, and back.

use model::{Kind, Name, TagSet, Value};
use pipeline::edge::EdgeKind;
use pipeline::nodes::udf::data::{Begin, Data, End, Info, Init, Point};
use proto::udf::option_value::Value as Argument;
use proto::udf::request::Message;
use proto::udf::{BeginBatch, EdgeType, EndBatch, InfoResponse, InitRequest, OptionValue, ValueType};
use std::collections::BTreeMap;

/// The request that carries data to an agent.
pub fn to_message(data: &Data) -> Message {
    match data {
        Data::Begin(begin) => Message::Begin(BeginBatch {
            name: begin.name.to_string(),
            group: begin.group.to_string(),
            tags: owned(&begin.tags),
            size: begin.size,
            by_name: begin.by_name,
        }),
        Data::Point(point) => Message::Point(to_point(point)),
        Data::End(end) => Message::End(EndBatch {
            name: end.name.to_string(),
            group: end.group.to_string(),
            tmax: end.time,
            tags: owned(&end.tags),
            by_name: end.by_name,
        }),
    }
}

fn to_point(point: &Point) -> proto::udf::Point {
    let mut message = proto::udf::Point {
        time: point.time,
        name: point.name.to_string(),
        database: point.database.to_string(),
        retention_policy: point.retention_policy.to_string(),
        group: point.group.to_string(),
        dimensions: point.dimensions.iter().map(|name| name.to_string()).collect(),
        by_name: point.by_name,
        tags: owned(&point.tags),
        ..Default::default()
    };

    for (name, value) in &point.fields {
        let name = name.to_string();
        match value {
            Value::Float(value) => drop(message.fields_double.insert(name, *value)),
            // The protocol knows neither times nor durations in fields, nor empty ones.
            Value::Int(value) | Value::Time(value) | Value::Duration(value) => {
                message.fields_int.insert(name, *value);
            }
            Value::Bool(value) => drop(message.fields_bool.insert(name, *value)),
            Value::Str(value) => drop(message.fields_string.insert(name, value.to_string())),
            Value::Null => {}
        }
    }
    message
}

pub fn of_begin(begin: BeginBatch) -> Data {
    Data::Begin(Begin {
        name: begin.name.into(),
        group: begin.group.into(),
        tags: TagSet::new(begin.tags),
        size: begin.size,
        by_name: begin.by_name,
    })
}

pub fn of_point(point: proto::udf::Point) -> Data {
    // A name that occurs in several maps keeps its last value, as in Kapacitor.
    let strings = point.fields_string.into_iter().map(|(name, value)| (name, Value::Str(value.into())));
    let ints = point.fields_int.into_iter().map(|(name, value)| (name, Value::Int(value)));
    let floats = point.fields_double.into_iter().map(|(name, value)| (name, Value::Float(value)));
    let bools = point.fields_bool.into_iter().map(|(name, value)| (name, Value::Bool(value)));
    let fields = strings.chain(ints).chain(floats).chain(bools);

    Data::Point(Point {
        time: point.time,
        name: point.name.into(),
        database: point.database.into(),
        retention_policy: point.retention_policy.into(),
        group: point.group.into(),
        dimensions: point.dimensions.into_iter().map(Name::from).collect(),
        by_name: point.by_name,
        tags: TagSet::new(point.tags),
        fields: fields.map(|(name, value)| (name.into(), value)).collect(),
    })
}

pub fn of_end(end: EndBatch) -> Data {
    Data::End(End {
        name: end.name.into(),
        group: end.group.into(),
        time: end.tmax,
        tags: TagSet::new(end.tags),
        by_name: end.by_name,
    })
}

pub fn of_info(info: InfoResponse) -> Info {
    let types = |option: proto::udf::OptionInfo| option.value_types().map(kind).collect();
    Info {
        wants: edge(info.wants()),
        provides: edge(info.provides()),
        options: info.options.into_iter().map(|(name, option)| (name, types(option))).collect(),
    }
}

pub fn to_init(init: &Init) -> InitRequest {
    let option = |(name, arguments): &(String, Vec<Value>)| proto::udf::Option {
        name: name.clone(),
        values: arguments.iter().filter_map(argument).collect(),
    };
    InitRequest {
        options: init.options.iter().map(option).collect(),
        task_id: init.task.clone(),
        node_id: init.node.clone(),
    }
}

fn owned(tags: &TagSet) -> BTreeMap<String, String> {
    tags.iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

fn edge(edge: EdgeType) -> EdgeKind {
    match edge {
        EdgeType::Stream => EdgeKind::Stream,
        EdgeType::Batch => EdgeKind::Batch,
    }
}

fn kind(argument: ValueType) -> Kind {
    match argument {
        ValueType::Bool => Kind::Bool,
        ValueType::Int => Kind::Int,
        ValueType::Double => Kind::Float,
        ValueType::String => Kind::Str,
        ValueType::Duration => Kind::Duration,
    }
}

/// `None` for values that scripts cannot write.
fn argument(value: &Value) -> Option<OptionValue> {
    let (kind, value) = match value {
        Value::Bool(value) => (ValueType::Bool, Argument::BoolValue(*value)),
        Value::Int(value) => (ValueType::Int, Argument::IntValue(*value)),
        Value::Float(value) => (ValueType::Double, Argument::DoubleValue(*value)),
        Value::Str(value) => (ValueType::String, Argument::StringValue(value.to_string())),
        Value::Duration(value) => (ValueType::Duration, Argument::DurationValue(*value)),
        Value::Null | Value::Time(_) => return None,
    };
    Some(OptionValue { r#type: kind.into(), value: Some(value) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::{btree_map, vec};
    use proptest::prelude::*;

    fn name() -> impl Strategy<Value = Name> {
        ".{0,8}".prop_map(Name::from)
    }

    fn value() -> impl Strategy<Value = Value> {
        prop_oneof![
            any::<i64>().prop_map(Value::Int),
            (-1e300..1e300).prop_map(Value::Float),
            any::<bool>().prop_map(Value::Bool),
            ".{0,8}".prop_map(|text| Value::str(&text)),
        ]
    }

    proptest! {
        #[test]
        fn a_point_survives_the_protocol(
            (time, by_name) in any::<(i64, bool)>(),
            (name, database, retention_policy, group) in (name(), name(), name(), name()),
            dimensions in vec(name(), 0..3),
            tags in vec((".{0,8}", ".{0,8}"), 0..4),
            fields in btree_map(name(), value(), 0..6),
        ) {
            let tags = TagSet::new(tags);
            let point =
                Point { time, name, database, retention_policy, group, dimensions, by_name, tags, fields };
            prop_assert_eq!(of_point(to_point(&point)), Data::Point(point));
        }
    }

    #[test]
    fn values_that_the_protocol_does_not_know() {
        let fields = [("d", Value::Duration(7)), ("n", Value::Null), ("t", Value::Time(-1))];
        let point = Point {
            time: 0,
            name: "".into(),
            database: "".into(),
            retention_policy: "".into(),
            group: "".into(),
            dimensions: vec![],
            by_name: false,
            tags: TagSet::empty(),
            fields: fields.map(|(name, value)| (name.into(), value)).into(),
        };
        let Data::Point(sent) = of_point(to_point(&point)) else { panic!("it is a point") };
        assert_eq!(sent.fields, [("d".into(), Value::Int(7)), ("t".into(), Value::Int(-1))].into());
    }
}
