//! Typed calls keep the bytes of the `GATHER` messages that release 08c927d9 sends and expects.

use engine::cluster_log::LogQuery;
use inspect::calls::{GetArrivals, GetRecent, GetTrends};
use inspect::samples;
use inspect::trends::Trend;
use listeners::Place;
use listeners::subscriptions::{OpenPorts, Subscribe};
use member::calls::{Call, Envelope, decode_request, decode_response, encode_request, encode_response};
use member::clustered::gather::{GetCrashes, GetStatus, SaveShards};
use member::host::queries::*;
use member::task_stats::{Ingress, TaskStats};
use member::wire;
use pipeline::endpoint::EndpointRow;
use serde::{Deserialize, Serialize};
use shard::crashes::Crash;
use status::ClusterStatus;
use std::assert_matches;
use std::collections::BTreeMap;
use test_support::golden;

#[derive(Clone, Debug, Serialize, Deserialize)]
enum GatherRequest {
    Figures { tasks: Vec<String> },
    Endpoint { task: String, node: usize },
    EndpointBytes { task: String, node: usize },
    Status,
    ReadSources,
    Functions,
    Crashes { shard: u32 },
    OpenPorts { influxdb: String, places: Vec<Place> },
    Subscribe,
    TryOverrides { overrides: String, section: String, element: String },
    Trends { tasks: Vec<String> },
    Recent { task: String, node: usize },
    Arrivals,
    Log(LogQuery),
    Save,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct GatherResponse {
    figures: BTreeMap<String, TaskStats>,
    ingress: Vec<Ingress>,
    shown: Vec<EndpointRow>,
    shown_bytes: usize,
    status: Option<ClusterStatus>,
    problem: Option<String>,
    functions: Vec<String>,
    crashes: Vec<Crash>,
    ports: Vec<String>,
    trends: BTreeMap<String, Trend>,
    arrivals: Vec<(samples::Place, samples::Measurement)>,
    log: Vec<String>,
    saved: Vec<(u32, u64)>,
}

#[test]
fn the_released_formats_are_unchanged() {
    golden::check("gather", |samples| {
        samples.generated("GATHER request", wire::encode::<GatherRequest>, wire::decode::<GatherRequest>);
        samples.generated("GATHER response", wire::encode::<GatherResponse>, wire::decode::<GatherResponse>);
    });
}

/// Passes the released request with this variant name, and a released response, through the typed call.
fn check<C: Call>(name: &str, fill: impl Fn(&mut GatherResponse, GatherResponse)) {
    let is_named = |request: &GatherRequest| format!("{request:?}").split([' ', '(']).next() == Some(name);
    let request =
        wire::encode(&golden::values::<GatherRequest>().into_iter().find(is_named).expect("a variant"));
    assert_matches!(C::ENVELOPE, Envelope::Gather { variant, .. } if variant == request[1], "{name}");
    assert_eq!(encode_request(&decode_request::<C>(&request).unwrap()), request, "{name}");

    let mut response = GatherResponse::default();
    fill(&mut response, golden::values().swap_remove(0));
    let released = wire::encode(&response);
    assert_ne!(released, wire::encode(&GatherResponse::default()), "{name}");
    let typed = encode_response::<C>(&decode_response::<C>(&released).unwrap());
    assert_eq!(wire::encode(&wire::decode::<GatherResponse>(&typed).unwrap()), released, "{name}");
}

#[test]
fn typed_calls_understand_a_released_member_and_are_understood_by_it() {
    check::<GetTaskStats>("Figures", |to, all| {
        to.figures = all.figures;
        to.ingress = all.ingress;
    });
    check::<GetEndpoint>("Endpoint", |to, all| to.shown = all.shown);
    check::<GetEndpointBytes>("EndpointBytes", |to, all| to.shown_bytes = all.shown_bytes);
    check::<GetStatus>("Status", |to, all| to.status = all.status);
    check::<ReloadSources>("ReadSources", |to, all| to.problem = all.problem);
    check::<GetFunctions>("Functions", |to, all| to.functions = all.functions);
    check::<GetCrashes>("Crashes", |to, all| to.crashes = all.crashes);
    check::<OpenPorts>("OpenPorts", |to, all| to.ports = all.ports);
    check::<Subscribe>("Subscribe", |to, all| to.problem = all.problem);
    check::<TryOverrides>("TryOverrides", |to, all| to.problem = all.problem);
    check::<GetTrends>("Trends", |to, all| to.trends = all.trends);
    check::<GetRecent>("Recent", |to, all| to.shown = all.shown);
    check::<GetArrivals>("Arrivals", |to, all| to.arrivals = all.arrivals);
    check::<LogQuery>("Log", |to, all| to.log = all.log);
    check::<SaveShards>("Save", |to, all| to.saved = all.saved);
}
