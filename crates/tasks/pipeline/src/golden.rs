//! Golden bytes of node states, of the other values of a checkpoint, and of the responses that nodes get through
//! the log.

use crate::checkpoint::{Outline, SavedTask, SeriesChunk, Sink};
use crate::compile::compile_with;
use crate::edge::EdgeKind;
use crate::group::Group;
use crate::node::{Call, Node, NodeResponse, Write};
use crate::nodes::udf::data::{Data, Functions, Info};
use crate::nodes::{self, autoscale, deadman, http_post, influxdb_out, query, sideload, udf};
use crate::partition::Placement;
use crate::shard::version_5::{ChunkCodec, LAYOUTS};
use crate::state::States;
use crate::task::RestoredLevels;
use crate::{Effects, Server, Shard, Task};
use model::{Column, Entry, Origin, Series, SourceRun, TagSet, Value};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::sync::Arc;
use test_support::golden::{self, Encoding, Hint, Samples};
use tick::Mode;

/// A script for each kind of node, and more for kinds that build different operators. A name begins with the kind.
/// `STREAM` and `BATCH` stand for an edge of that type.
const NODES: &[(&str, &str)] = &[
    ("alert", "STREAM|alert().crit(lambda: TRUE)"),
    ("alert that inhibits", "STREAM|alert().crit(lambda: TRUE).inhibit('c', 'host')"),
    ("barrier", "STREAM|barrier().idle(1s)"),
    ("changeDetect", "STREAM|changeDetect('v')"),
    ("combine", "STREAM|combine(lambda: TRUE, lambda: TRUE).as('a', 'b')"),
    ("copyTags", "var a = STREAM\na|copyTags(a)"),
    ("deadman", "STREAM|deadman(1.0, 1s)"),
    ("default", "STREAM|default().field('v', 1)"),
    ("delete", "STREAM|delete().field('v')"),
    ("derivative", "STREAM|derivative('v')"),
    ("ec2Autoscale", "STREAM|ec2Autoscale().groupName('g').replicas(lambda: 1)"),
    ("eval", "STREAM|eval(lambda: count()).as('n')"),
    ("flatten", "STREAM|flatten().on('host')"),
    ("flatten of batches", "BATCH|flatten().on('host')"),
    ("from", "STREAM"),
    ("groupBy", "STREAM|groupBy('host')"),
    ("groupBy of batches", "BATCH|groupBy('host')"),
    ("histogramQuantile", "BATCH|histogramQuantile('v', 0.5)"),
    ("httpOut", "STREAM|httpOut('out')"),
    ("httpPost", "STREAM|httpPost('http://localhost/')"),
    ("httpPost with a code field", "STREAM|httpPost('http://localhost/').codeField('code')"),
    ("increase", "STREAM|increase('v')"),
    ("influxDBOut", "STREAM|influxDBOut().database('out')"),
    ("join", "var a = STREAM\nSTREAM|join(a).as('a', 'b')"),
    ("join of batches", "var a = BATCH\nBATCH|join(a).as('a', 'b')"),
    ("k8sAutoscale", "STREAM|k8sAutoscale().resourceName('r').replicas(lambda: 1)"),
    ("kapacitorLoopback", "STREAM|kapacitorLoopback().database('out').retentionPolicy('rp')"),
    ("linearRegression", "BATCH|linearRegression('v')"),
    ("log", "STREAM|log()"),
    ("markDuplicates", "STREAM|markDuplicates('device', 'path', 'v')"),
    ("noop", "STREAM|stats(1s)"),
    ("query", "batch|query('SELECT v FROM db.rp.m').period(1s).every(1s)"),
    ("queryFlux", "batch|queryFlux('from(bucket: \"b\")').every(1s)"),
    ("ruleGroup", r#"batch|ruleGroup('{"file":"f","store":"","shadow":false,"group":{"name":"g"}}')"#),
    ("sample by count", "STREAM|sample(2)"),
    ("sample by time", "STREAM|sample(2s)"),
    ("shift", "STREAM|shift(1s)"),
    ("sideload", "STREAM|sideload().source('file:///limits').order('all.yml').field('limit', 1.0)"),
    ("stateCount", "STREAM|stateCount(lambda: TRUE)"),
    ("stateDuration", "STREAM|stateDuration(lambda: TRUE)"),
    ("stats", "STREAM|stats(1s)"),
    ("sumSeries", "STREAM|sumSeries('v')"),
    ("swarmAutoscale", "STREAM|swarmAutoscale().serviceName('s').replicas(lambda: 1)"),
    ("trickle", "BATCH|trickle()"),
    ("udf", "STREAM@function()"),
    ("union", "var a = STREAM\nSTREAM|union(a)"),
    ("union of batches", "var a = BATCH\nBATCH|union(a)"),
    ("where", "STREAM|where(lambda: TRUE)"),
    ("window by time", "BATCH"),
    ("window by count", "STREAM|window().periodCount(2).everyCount(1)"),
    ("window with lateness", "BATCH.lateness(1s)"),
    ("window fused with a function", "BATCH|sum('v')"),
    ("count", "STREAM|count('v')"),
    ("count fused with a window", "BATCH|count('v')"),
    ("distinct", "STREAM|distinct('v')"),
    ("mean", "STREAM|mean('v')"),
    ("mean fused with a window", "BATCH|mean('v')"),
    ("median", "STREAM|median('v')"),
    ("mode", "STREAM|mode('v')"),
    ("spread", "STREAM|spread('v')"),
    ("sum", "STREAM|sum('v')"),
    ("sum fused with a window", "BATCH|sum('v')"),
    ("first", "STREAM|first('v')"),
    ("last", "STREAM|last('v')"),
    ("min", "STREAM|min('v')"),
    ("max", "STREAM|max('v')"),
    ("percentile", "STREAM|percentile('v', 50.0)"),
    ("top", "STREAM|top(1, 'v')"),
    ("bottom", "STREAM|bottom(1, 'v')"),
    ("stddev", "STREAM|stddev('v')"),
    ("elapsed", "STREAM|elapsed('v', 1s)"),
    ("difference", "STREAM|difference('v')"),
    ("movingAverage", "STREAM|movingAverage('v', 2)"),
    ("cumulativeSum", "STREAM|cumulativeSum('v')"),
    ("holtWinters", "BATCH|holtWinters('v', 2, 0, 1s)"),
    ("holtWintersWithFit", "BATCH|holtWintersWithFit('v', 2, 0, 1s)"),
];

#[test]
fn formats_are_unchanged() {
    golden::check("pipeline", |samples| {
        // Indexes into lists of one value.
        for field in ["Buffer.tags", "Points.groups", "Plain.origin_of", "Plain.tags"] {
            samples.hint(field, Hint::Number(0));
        }

        // A dense column of one row. The model has samples of the other kinds of column.
        samples.hint("Plain.fields", Hint::Number(1));
        samples.hint("Plain.fields", Hint::FirstVariant);
        node_states(samples);
        checkpoint(samples);
        responses(samples);
        shared_types(samples);

        // `RowQueue` is stored as `Plain`.
        samples.require_types("pipeline", &["pipeline::merge::queue::RowQueue"]);
        samples.require_types("lambda", &[]);
    });
}

fn node_states(samples: &mut Samples) {
    let kind_of = |name: &'static str| name.split(' ').next().unwrap();
    for kind in nodes::all().filter(|kind| NODES.iter().all(|(name, _)| kind_of(name) != kind.name)) {
        samples.undeclared(&format!("|{}() is a node", kind.name));
    }

    let mut operators = Vec::new();
    for (name, script) in NODES {
        let task = build(script).unwrap_or_else(|error| panic!("the script of {name}: {error}"));
        // A deadman expands to several nodes, of which the last is an alert.
        let kind = if kind_of(name) == "deadman" { "alert" } else { kind_of(name) };
        let at = task.graph.nodes.iter().rposition(|node| node.kind.name == kind);
        let operator = at.and_then(|at| task.operators[at].as_ref());
        let operator = operator.unwrap_or_else(|| panic!("the script of {name} has no such node"));
        operators.push(operator.node.declare_state(samples, &format!("state of {name}")));
    }

    samples.require_implementors("pipeline", "Node", &operators);
}

pub(crate) fn declare_state<N: Node>(samples: &mut Samples, format: &str) {
    let has_codec = ChunkCodec::of(&States::<N::State>::default()).is_some();
    assert_eq!(has_codec, N::IS_EXTENSIBLE, "only an extensible {format} needs a codec for version 5");
    if N::IS_EXTENSIBLE {
        versioned::<N::State>(samples, format, stored::encode_compact);
    } else {
        samples.postcard::<N::State>(format);
    }
}

/// `format` is also the name of the layout.
fn versioned<T: Serialize + DeserializeOwned>(
    samples: &mut Samples,
    format: &str,
    current: fn(&T) -> Vec<u8>,
) {
    let encode = |value: &T, encoding| match LAYOUTS.encode(format, value) {
        Some(released) if encoding == Encoding::Version5 => released,
        _ => current(value),
    };
    samples.versioned(format, encode, |mut bytes| match Encoding::of(bytes) {
        Encoding::Version5 => LAYOUTS.take(format, &mut bytes),
        Encoding::Current => stored::decode(bytes),
    });
}

fn trailer<T: Serialize + DeserializeOwned>(samples: &mut Samples, format: &str) {
    let encode = |value: &T| LAYOUTS.encode(format, value).expect("the value has its layout");
    samples.released(format, encode, |mut bytes| LAYOUTS.take(format, &mut bytes));
}

fn build(script: &str) -> Result<Task, String> {
    let script =
        script.replace("BATCH", "STREAM|window().period(1s).every(1s)").replace("STREAM", "stream|from()");
    let text = |diagnostic: tick::Diagnostic| diagnostic.message;
    let program = tick::parse(&script).map_err(text)?;
    let task_type = tick::task_type(&program).map_err(text)?;
    let info = Info { wants: EdgeKind::Stream, provides: EdgeKind::Stream, options: BTreeMap::new() };
    let functions = Functions::from([("function".to_owned(), Ok(info))]);
    let deadman = deadman::Settings::default();
    let compiled = compile_with(&program, task_type, &BTreeMap::new(), Mode::Task, &deadman, &[], &functions);
    let dbrps = vec![("db".into(), "rp".into())];
    Task::build("task".into(), dbrps, compiled.map_err(text)?.graph, &Server::default(), 1)
}

/// Declares each value of a checkpoint under its key.
struct SampleSink<'a>(&'a mut Samples);

impl Sink for SampleSink<'_> {
    fn put(&mut self, key: Vec<u8>, value: Vec<u8>) {
        self.0.bytes(&format!("checkpoint key {}", key.escape_ascii()), &value);
    }

    fn delete_prefix(&mut self, _: Vec<u8>) {}
}

fn checkpoint(samples: &mut Samples) {
    versioned::<Outline>(samples, "checkpoint outline", stored::encode);
    samples.postcard::<SeriesChunk>("checkpoint series");
    samples.postcard::<Vec<Option<Group>>>("checkpoint groups");
    versioned::<SavedTask>(samples, "checkpoint task", stored::encode);
    samples.postcard::<crate::observation::Observation>("checkpoint observation");
    samples.postcard::<nodes::stats::Census>("response to a census");
    trailer::<query::progress::Progress>(samples, "trailer of query states");
    trailer::<Vec<Vec<String>>>(samples, "trailer of autoscale states");
    trailer::<Vec<nodes::alert::timeline::Timeline>>(samples, "trailer of alert states");
    trailer::<Vec<(u32, nodes::alert::warm_up::WarmUp)>>(samples, "warm-ups in the trailer of alert states");
    trailer::<Vec<Vec<nodes::alert::timeline::SeriesTiming>>>(
        samples,
        "series in the trailer of alert states",
    );
    samples.postcard::<crate::trace::Trace>("checkpoint trace");
    samples.postcard::<crate::traces::AlertTrace>("trace of an alert");
    samples.postcard::<crate::summary::Activity>("checkpoint activity");
    samples.postcard::<crate::summary::Readings>("checkpoint readings");

    // A real checkpoint shows the keys, the numbering of nodes, and the chunks around the states.
    let task = build("STREAM.groupBy('host').groupTTL(1h)|derivative('v')|barrier().idle(1m)").unwrap();
    let mut shard = Shard::new(0, 1, jiff::tz::TimeZone::UTC, None);
    shard.start(Arc::new(task), Arc::from(&b"definition"[..]), RestoredLevels::default());
    let origin = Arc::new(Origin { db: "db".into(), rp: "rp".into(), name: "cpu".into() });
    let mut column = Column::default();
    for value in [1.5, 2.5] {
        column.push(Value::Float(value));
    }
    let fields = vec![("v".into(), column)];
    let new_series = vec![Series { origin: origin.clone(), tags: TagSet::new([("host", "a")]) }];
    let run = SourceRun { origin, times: vec![1000, 2000], series: vec![0, 0], ordinals: vec![0, 1], fields };
    shard.apply(
        1,
        Entry { clock: 3000, first_series: 0, new_series, runs: vec![run], named: Vec::new() },
        &mut Effects::default(),
    );
    shard.save_changes(&mut SampleSink(samples), Encoding::Version5, true);

    // The state of a group is in the shard that its points hash to.
    let tags = TagSet::new([("dc", "eu"), ("host", "a")]);
    for (name, placement) in [
        ("task", Placement::Whole("task".into())),
        ("some tags", Placement::Tags(vec!["host".into()])),
        ("all tags", Placement::AllBut(Vec::new())),
        ("other tags", Placement::AllBut(vec!["host".into()])),
        ("a preferred tag", Placement::AllBut(Vec::new()).preferring(&"host".into())),
    ] {
        let shards = [2, 6, 16, 251].map(|shards| placement.shard(&tags, shards) as u8);
        samples.bytes(&format!("shard of 2, 6, 16 and 251 by {name}"), &shards);
    }
}

/// The bytes within a [`NodeResponse`].
fn responses(samples: &mut Samples) {
    use postcard::from_bytes;

    samples.generated("autoscale response", autoscale::encode_response, from_bytes);
    samples.generated("influxDBOut response", influxdb_out::encode_response, from_bytes);
    let posted = |(status, body): &(u16, Vec<u8>)| http_post::encode_response(*status, body);
    samples.generated("httpPost response", posted, from_bytes);
    samples.generated("query response", query::response::Part::encode, query::response::Part::decode);
    let recorded = |batch: &Option<query::response::RecordedBatch>| {
        query::response::RecordedBatch::response(batch.as_ref(), &"task".into(), &"node".into()).bytes
    };
    samples.generated("recorded batch", recorded, from_bytes);
    samples.generated(
        "rule results",
        crate::rule_state::evaluation::Part::encode,
        crate::rule_state::evaluation::Part::decode,
    );
    samples.generated("sideload response", sideload::Content::encode, sideload::Content::decode);
    samples.generated("UDF response", udf::response::Part::encode, udf::response::Part::decode);
    let encoded = |data: &Data| {
        let mut bytes = Vec::new();
        data.encode(&mut bytes);
        bytes
    };
    samples.generated("UDF data", encoded, |bytes| Data::decode_all(bytes).map(|mut all| all.remove(0)));
}

/// Types that the shard and the engine store or send.
fn shared_types(samples: &mut Samples) {
    samples.postcard::<Call>("call");
    samples.postcard::<NodeResponse>("response");
    samples.postcard::<Write>("loopback write");
    samples.postcard::<Functions>("UDF options");
    samples.postcard::<deadman::Settings>("deadman settings");
    samples.postcard::<crate::shard::GroupSelector>("group selector");
    samples.postcard::<crate::node::ExpiringAlert>("expiring alert");
    samples.postcard::<crate::node::LiveSearch>("live search");
    samples.postcard::<Placement>("placement");
    samples.postcard::<crate::endpoint::EndpointRow>("endpoint rows");
    samples.postcard::<crate::reasons::Reasons>("error reasons");
}
