//! The routes: one list. A path belongs to the longest pattern of its method; a pattern that ends
//! in a slash matches everything below it.

mod admin;
mod alertmanager;
mod alerts;
mod backup;
mod check;
mod cluster;
mod config;
mod consistency;
mod explain;
mod flux;
mod history;
mod influxdb;
mod inputs;
mod insight;
mod load;
mod logs;
mod metrics;
mod openapi;
mod pending;
mod pprof;
mod prometheus;
mod recordings;
mod replays;
mod routing;
mod rule_files;
mod service_tests;
mod sideload;
mod silences;
mod storage;
mod subscriptions;
mod tables;
mod tasks;
mod templates;
mod topics;
mod trial;
mod users;
mod vars;
mod write;

use crate::call::Call;
use crate::guard::guard;
use crate::pages;
use crate::query::unescape;
use crate::reply::Reply;
use crate::route::{Route, api};
use crate::state::Server;
use api_types::BASE;
use axum::Router;
use axum::extract::{Request, State};
use axum::middleware;
use axum::routing::{MethodFilter, on};
use futures::FutureExt;
use http::{Method, StatusCode};
use serde_json::{Map, Value, json};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, LazyLock};

/// Requests below this base go to the routes of [`BASE`].
const PREVIEW: &str = "/kapacitor/v1preview";

/// Methods that Kapacitor routes, in the order in which `/:routes` names them.
const METHODS: [&str; 7] = ["GET", "POST", "PATCH", "PUT", "DELETE", "HEAD", "OPTIONS"];

const TEXT: &str = "text/plain";
const PROTOBUF: &str = "application/x-protobuf";

/// A JSON object of any kind.
type Object = Map<String, Value>;

static ROUTES: LazyLock<Vec<Route>> = LazyLock::new(api_routes);

#[rustfmt::skip]
fn api_routes() -> Vec<Route> {
    use api_types::*;
    use cluster::{Cluster, Members, Shards};
    use engine::status::{MemberView, ShardRecovery, StopCheck};

    vec![
        api(Method::POST, "/kapacitor/v1/write", write::write, "Write points as line protocol").query("db rp precision").takes_other(TEXT).done().plain_errors(),
        api(Method::POST, "/write", write::write, "Write points as line protocol, with InfluxDB's error format").query("db rp precision").takes_other(TEXT).done(),
        api(Method::GET, "/ping", influxdb::ping, "Check that the server responds, for InfluxDB clients").done(),
        api(Method::HEAD, "/ping", influxdb::ping, "Check that the server responds, for InfluxDB clients").done(),
        api(Method::GET, "/query", influxdb::query, "Accept CREATE DATABASE queries, for InfluxDB clients").query("q").gives::<Object>().errors::<Object>(),
        api(Method::POST, "/query", influxdb::query, "Accept CREATE DATABASE queries, for InfluxDB clients").query("q").gives::<Object>().errors::<Object>(),
        api(Method::GET, "/kapacitor/v1/ping", admin::ping, "Check that the server responds").done(),
        api(Method::HEAD, "/kapacitor/v1/ping", admin::ping, "Check that the server responds").done(),
        api(Method::GET, "/kapacitor/v1/:routes", admin::routes, "List the routes").gives::<Object>(),
        api(Method::POST, "/kapacitor/v1/loglevel", admin::log_level, "Set the server's log level").takes::<LogLevel>().done(),
        api(Method::GET, "/kapacitor/v1/logs", logs::follow, "Stream the server's log").query("task node service lvl").gives_other("application/logfmt"),
        api(Method::GET, "/kapacitor/v1/debug/vars", vars::show, "Show statistics").gives::<Object>(),
        api(Method::GET, "/kapacitor/v1/debug/pprof/", pprof::index, "List the profiles").gives_other(TEXT),
        api(Method::GET, "/kapacitor/v1/debug/pprof/cmdline", pprof::command_line, "Show the server's command line").gives_other(TEXT),
        api(Method::GET, "/kapacitor/v1/debug/pprof/profile", pprof::profile, "Record a CPU profile").query("seconds").gives_other("application/octet-stream"),
        api(Method::GET, "/kapacitor/v1/debug/pprof/symbol", pprof::symbol, "Resolve addresses to function names").gives_other(TEXT),
        api(Method::GET, "/kapacitor/v1/openapi.json", openapi::show, "Show this description").gives::<Object>(),

        api(Method::GET, "/kapacitor/v1/tasks", tasks::list, "List tasks").query("pattern fields dot-view script-format offset limit").gives::<Tasks>(),
        api(Method::POST, "/kapacitor/v1/tasks", tasks::create, "Define a task").takes::<NewTask>().gives::<Task>(),
        api(Method::GET, "/kapacitor/v1/tasks/{id}", tasks::show, "Show a task").query("dot-view script-format replay-id diagnose").gives::<Task>()
            .also("/kapacitor/v1/tasks/{id}/{endpoint}", "Show the cached data of an httpOut node").gives::<Rows>(),
        api(Method::POST, "/kapacitor/v1/tasks/{id}/reload", tasks::reload, "Reload a task with its current definition").query("reset").gives::<Reloaded>(),
        api(Method::PATCH, "/kapacitor/v1/tasks/{id}", tasks::update, "Update a task").takes::<NewTask>().gives::<Task>(),
        api(Method::DELETE, "/kapacitor/v1/tasks/{id}", tasks::delete, "Delete a task").done(),

        api(Method::GET, "/kapacitor/v1/templates", templates::list, "List templates").query("pattern fields script-format offset limit").gives::<Templates>(),
        api(Method::POST, "/kapacitor/v1/templates", templates::create, "Define a template").takes::<NewTemplate>().gives::<Template>(),
        api(Method::GET, "/kapacitor/v1/templates/{id}", templates::show, "Show a template").query("script-format").gives::<Template>(),
        api(Method::PATCH, "/kapacitor/v1/templates/{id}", templates::update, "Update a template and all its tasks").takes::<NewTemplate>().gives::<Template>(),
        api(Method::DELETE, "/kapacitor/v1/templates/{id}", templates::delete, "Delete a template").done(),
        api(Method::POST, "/kapacitor/v1/check", check::check, "Validate templates, tasks and handlers without defining them").takes::<NewDefinitions>().gives::<Refusals>(),

        api(Method::GET, "/kapacitor/v1/recordings", recordings::list, "List recordings").query("pattern fields offset limit").gives::<Recordings>(),
        api(Method::POST, "/kapacitor/v1/recordings/stream", recordings::stream, "Record the input of a stream task").takes::<StreamRecording>().status::<Recording>(201),
        api(Method::POST, "/kapacitor/v1/recordings/batch", recordings::batch, "Record what the queries of a batch task return").takes::<BatchRecording>().status::<Recording>(201),
        api(Method::POST, "/kapacitor/v1/recordings/query", recordings::query, "Record what a query returns").takes::<QueryRecording>().status::<Recording>(201),
        api(Method::GET, "/kapacitor/v1/recordings/{id}", recordings::show, "Show a recording; 202 while it is in progress").gives::<Recording>().status::<Recording>(202),
        api(Method::DELETE, "/kapacitor/v1/recordings/{id}", recordings::delete, "Delete a recording").done(),
        api(Method::GET, "/kapacitor/v1/replays", replays::list, "List replays").query("pattern fields offset limit").gives::<Replays>(),
        api(Method::POST, "/kapacitor/v1/replays", replays::create, "Run a task over a recording").takes::<NewReplay>().status::<Replay>(201),
        api(Method::POST, "/kapacitor/v1/replays/batch", replays::batch, "Run a batch task over historical data").takes::<BatchReplay>().status::<Replay>(201),
        api(Method::POST, "/kapacitor/v1/replays/query", replays::query, "Run a task over what a query returns").takes::<QueryReplay>().status::<Replay>(201),
        api(Method::GET, "/kapacitor/v1/replays/{id}", replays::show, "Show a replay; 202 while it is running").gives::<Replay>().status::<Replay>(202),
        api(Method::DELETE, "/kapacitor/v1/replays/{id}", replays::delete, "Delete a replay").done(),

        api(Method::GET, "/kapacitor/v1/alerts", alerts::list, "List the alerts of all topics").query("match min-level offset limit current").gives::<Alerts>(),
        api(Method::POST, "/kapacitor/v1/alerts/acknowledge", alerts::acknowledge, "Acknowledge alerts").takes::<Acknowledgement>().gives::<AcknowledgedAlerts>(),
        api(Method::POST, "/kapacitor/v1/alerts/resolve", alerts::resolve, "Resolve alerts manually").takes::<Resolution>().gives::<Selected>(),
        api(Method::GET, "/kapacitor/v1/alerts/explain", explain::show, "Show what each receiver of an alert last got, and why").query("id").gives::<Explanation>(),
        api(Method::GET, "/kapacitor/v1/alerts/history", history::list, "List the alert history").query("match last start stop offset limit").gives::<History>(),
        api(Method::GET, "/kapacitor/v1/alerts/pending", pending::list, "List the alerts in their pending periods").query("limit").gives::<PendingAlerts>(),
        api(Method::GET, "/kapacitor/v1/alerts/why", insight::why, "Follow one group through a task, to where it stopped").query("task match at").gives::<Why>(),
        api(Method::GET, "/kapacitor/v1/alerts/why/all", insight::why_all, "Follow one host through all rules that watch it").query("match at").gives::<WhyAll>(),
        api(Method::GET, "/kapacitor/v1/alerts/timeline", insight::timeline, "Show what happened in each occurrence of an alert").query("id task limit").gives::<Timeline>(),
        api(Method::GET, "/kapacitor/v1/alerts/noisy", insight::noisy, "Rank rules and alerts by their noise").query("match last start stop by limit").gives::<NoiseReport>(),
        api(Method::GET, "/kapacitor/v1/alerts/routes", routing::show, "Show the routing tree without its secrets").gives::<RoutingTree>(),
        api(Method::PUT, "/kapacitor/v1/alerts/routes", routing::replace, "Replace the routing tree").takes::<NewRoutingTree>().gives::<AppliedRoutes>(),
        api(Method::DELETE, "/kapacitor/v1/alerts/routes", routing::delete, "Delete the routing tree").done(),
        api(Method::GET, "/kapacitor/v1/alerts/silences", silences::list, "List silences").gives::<Silences>(),
        api(Method::POST, "/kapacitor/v1/alerts/silences", silences::create, "Silence alerts").takes::<NewSilence>().gives::<Silence>(),
        api(Method::GET, "/kapacitor/v1/alerts/silences/{id}", silences::show, "Show a silence").gives::<Silence>(),
        api(Method::DELETE, "/kapacitor/v1/alerts/silences/{id}", silences::delete, "End a silence").done(),

        api(Method::GET, "/kapacitor/v1/alerts/topics", topics::list, "List topics").query("pattern min-level").gives::<Topics>(),
        api(Method::GET, "/kapacitor/v1/alerts/topics/{topic}", topics::show, "Show a topic").gives::<Topic>()
            .also("/kapacitor/v1/alerts/topics/{topic}/events", "List the events of a topic").query("min-level offset limit").gives::<Events>()
            .also("/kapacitor/v1/alerts/topics/{topic}/events/{id}", "Show an event").gives::<Event>()
            .also("/kapacitor/v1/alerts/topics/{topic}/handlers", "List the handlers of a topic").query("pattern").gives::<Handlers>()
            .also("/kapacitor/v1/alerts/topics/{topic}/handlers/{id}", "Show a handler").gives::<Handler>(),
        api(Method::POST, "/kapacitor/v1/alerts/topics/{topic}/events", topics::create, "Import the events of another server into a topic").takes::<NewEvents>().gives::<Restored>()
            .also("/kapacitor/v1/alerts/topics/{topic}/handlers", "Define a handler").takes::<NewHandler>().gives::<Handler>(),
        api(Method::PATCH, "/kapacitor/v1/alerts/topics/{topic}/handlers/{id}", topics::handlers::patch, "Update a handler with a JSON patch").takes::<Vec<PatchStep>>().gives::<Handler>(),
        api(Method::PUT, "/kapacitor/v1/alerts/topics/{topic}/handlers/{id}", topics::handlers::replace, "Replace a handler").takes::<NewHandler>().gives::<Handler>(),
        api(Method::DELETE, "/kapacitor/v1/alerts/topics/{topic}", topics::delete, "Delete a topic").done()
            .also("/kapacitor/v1/alerts/topics/{topic}/handlers/{id}", "Delete a handler").done(),
        api(Method::GET, "/kapacitor/v1/rules", rule_files::list, "List the Prometheus rule files and the stores").gives::<RuleFiles>(),
        api(Method::GET, "/kapacitor/v1/rules/{name}", rule_files::show, "Show a Prometheus rule file").gives::<Object>(),
        api(Method::PUT, "/kapacitor/v1/rules/{name}", rule_files::replace, "Create or replace a Prometheus rule file").takes::<NewRuleFile>().done(),
        api(Method::DELETE, "/kapacitor/v1/rules/{name}", rule_files::delete, "Delete the groups of a Prometheus rule file").done(),

        api(Method::GET, "/kapacitor/v1/tables", tables::list, "List the tables that sideload nodes can read").gives::<Tables>(),
        api(Method::GET, "/kapacitor/v1/tables/{name}", tables::show, "Show a table").gives::<Table>(),
        api(Method::PUT, "/kapacitor/v1/tables/{name}", tables::replace, "Create or replace a table").takes::<TableRows>().done(),
        api(Method::PATCH, "/kapacitor/v1/tables/{name}", tables::update, "Change rows of a table; null deletes a row or value").takes::<TableRows>().done(),
        api(Method::DELETE, "/kapacitor/v1/tables/{name}", tables::delete, "Delete a table").done(),

        api(Method::GET, "/kapacitor/v1/users", users::list, "List users").query("pattern fields offset limit").gives::<Users>(),
        api(Method::POST, "/kapacitor/v1/users", users::create, "Create a user").takes::<NewUser>().gives::<User>(),
        api(Method::GET, "/kapacitor/v1/users/{name}", users::show, "Show a user").gives::<User>(),
        api(Method::PATCH, "/kapacitor/v1/users/{name}", users::update, "Update a user").takes::<UserChange>().gives::<User>(),
        api(Method::DELETE, "/kapacitor/v1/users/{name}", users::delete, "Delete a user").done(),

        api(Method::GET, "/kapacitor/v1/config", config::list, "Show the configuration that can be changed").gives::<ConfigSections>(),
        api(Method::GET, "/kapacitor/v1/config/{section}", config::show, "Show a section of the configuration").gives::<ConfigSection>()
            .also("/kapacitor/v1/config/{section}/{element}", "Show an element of a section").gives::<ConfigElement>(),
        api(Method::POST, "/kapacitor/v1/config/{section}", config::change, "Update a section, or add and remove its elements").takes::<ConfigChange>().done()
            .also("/kapacitor/v1/config/{section}/{element}", "Update an element of a section").takes::<ConfigChange>().done(),
        api(Method::GET, "/kapacitor/v1/service-tests", service_tests::list, "List the services that can be tested").query("pattern").gives::<ServiceTests>(),
        api(Method::GET, "/kapacitor/v1/service-tests/{service}", service_tests::show, "Show the options of a service's test").gives::<ServiceTest>(),
        api(Method::POST, "/kapacitor/v1/service-tests/{service}", service_tests::run, "Send a test alert").takes::<Object>().gives::<TestResult>(),
        api(Method::GET, "/kapacitor/v1/storage/backup", backup::show, "Create a backup").gives_other("application/octet-stream"),
        api(Method::GET, "/kapacitor/v1/storage/stores", storage::list, "List the stores of Kapacitor's database").gives::<Stores>(),
        api(Method::POST, "/kapacitor/v1/storage/stores/{name}", storage::act, "Rebuild the indexes of a store (no-op: stores have no indexes)").takes::<StoreAction>().done(),
        api(Method::POST, "/kapacitor/v1/sideload/reload", sideload::reload, "Reload the sources of sideload nodes").done(),
        api(Method::GET, "/kapacitor/v1/load", load::list, "List the definitions that come from a load directory").gives::<LoadedFiles>(),
        api(Method::POST, "/kapacitor/v1/load/reload", load::reload, "Reload the load directory").gives::<Loaded>(),
        api(Method::POST, "/kapacitor/v1/subscriptions", subscriptions::renew, "Update the InfluxDB subscriptions").done(),
        api(Method::DELETE, "/kapacitor/v1/subscriptions", subscriptions::delete, "Drop the InfluxDB subscriptions until they are updated or a member restarts").done(),
        api(Method::GET, "/kapacitor/v1/trial", trial::show, "Show the trial, and the side effects that it has withheld").gives::<Trial>(),
        api(Method::GET, "/kapacitor/v1/trial/tasks", trial::tasks, "List what a comparison must know of the running tasks").gives::<ComparedTasks>(),
        api(Method::POST, "/kapacitor/v1/trial/end", trial::end, "End the trial, given the alerts of the other server").takes::<ForeignTopics>().gives::<Cutover>(),

        api(Method::GET, "/kapacitor/v1/api/v2/tasks", flux::list, "List Flux tasks").query("after user status name limit").gives::<FluxTasks>().errors::<PlatformError>(),
        api(Method::POST, "/kapacitor/v1/api/v2/tasks", flux::create, "Define a Flux task").takes::<NewFluxTask>().status::<FluxTask>(201).errors::<PlatformError>(),
        api(Method::GET, "/kapacitor/v1/api/v2/tasks/{id}", flux::show, "Show a Flux task").gives::<FluxTask>().errors::<PlatformError>()
            .also("/kapacitor/v1/api/v2/tasks/{id}/logs", "Show the logs of the latest runs").gives::<FluxLogs>().errors::<PlatformError>()
            .also("/kapacitor/v1/api/v2/tasks/{id}/runs", "List runs, most recent first").query("after afterTime beforeTime limit").gives::<FluxRuns>().errors::<PlatformError>()
            .also("/kapacitor/v1/api/v2/tasks/{id}/runs/{run}", "Show a run").gives::<FluxRun>().errors::<PlatformError>()
            .also("/kapacitor/v1/api/v2/tasks/{id}/runs/{run}/logs", "Show the log of a run").gives::<FluxLogs>().errors::<PlatformError>(),
        api(Method::POST, "/kapacitor/v1/api/v2/tasks/{id}/runs", flux::run, "Run a Flux task now").takes::<NewFluxRun>().status::<FluxRun>(201).errors::<PlatformError>()
            .also("/kapacitor/v1/api/v2/tasks/{id}/runs/{run}/retry", "Retry a run of a Flux task").gives::<FluxRun>().errors::<PlatformError>(),
        api(Method::PATCH, "/kapacitor/v1/api/v2/tasks/{id}", flux::update, "Update a Flux task").takes::<FluxTaskChange>().gives::<FluxTask>().errors::<PlatformError>(),
        api(Method::DELETE, "/kapacitor/v1/api/v2/tasks/{id}", flux::delete, "Delete a Flux task").done().errors::<PlatformError>()
            .also("/kapacitor/v1/api/v2/tasks/{id}/runs/{run}", "Cancel a run").done().errors::<PlatformError>(),

        api(Method::GET, "/kapacitor/v1/cluster", cluster::show, "Show the cluster").gives::<Cluster>(),
        api(Method::GET, "/kapacitor/v1/cluster/members", cluster::members, "List the members").gives::<Members>(),
        api(Method::POST, "/kapacitor/v1/cluster/members", cluster::add, "Add a member").takes::<NewMember>().status::<MemberView>(201),
        api(Method::DELETE, "/kapacitor/v1/cluster/members/{id}", cluster::remove, "Remove a member").done(),
        api(Method::GET, "/kapacitor/v1/cluster/members/{id}/can-stop", cluster::can_stop, "Check whether a member can be stopped").gives::<StopCheck>(),
        api(Method::GET, "/kapacitor/v1/cluster/shards", cluster::shards, "List the shards").gives::<Shards>(),
        api(Method::POST, "/kapacitor/v1/cluster/shards/recover", cluster::recover_shard, "Plan or carry out the recovery of a lost shard").takes::<LostShard>().gives::<ShardRecovery>(),
        api(Method::POST, "/kapacitor/v1/cluster/leader", cluster::leader, "Transfer leadership").takes::<Transfer>().done(),
        api(Method::POST, "/kapacitor/v1/cluster/recover", cluster::recover, "Bootstrap a new cluster from this member").done(),
        api(Method::GET, "/-/healthy", alertmanager::healthy, "Check that the process is running, as in Alertmanager").gives::<String>(),
        api(Method::HEAD, "/-/healthy", alertmanager::healthy, "Check that the process is running, as in Alertmanager").empty(200),
        api(Method::GET, "/-/ready", admin::health, "Check the server's health, as in Alertmanager").gives::<Health>().status::<Health>(503),
        api(Method::HEAD, "/-/ready", admin::health, "Check the server's health, as in Alertmanager").empty(200).empty(503),
        api(Method::POST, "/-/reload", alertmanager::reload, "Reload the load directory, as Alertmanager reloads its file").gives::<Loaded>().status::<Object>(500),
        api(Method::GET, "/api/v1/rules", prometheus::rules, "List the rule groups as Prometheus does").query("type rule_name[] rule_group[] file[] match[] exclude_alerts group_limit group_next_token").gives::<Object>().errors::<Object>(),
        api(Method::GET, "/api/v1/alerts", prometheus::alerts, "List the alerts of the rule groups as Prometheus does").gives::<Object>().errors::<Object>(),
        api(Method::GET, "/api/v1/query", prometheus::query, "Compute arithmetic on numbers, for Grafana's test of a data source").query("query time").gives::<Object>().errors::<Object>(),
        api(Method::POST, "/api/v1/query", prometheus::query, "Compute arithmetic on numbers, for Grafana's test of a data source").query("query time").gives::<Object>().errors::<Object>(),
        api(Method::GET, "/api/v1/status/buildinfo", prometheus::build_info, "Show the version as Prometheus does").gives::<Object>(),
        api(Method::GET, "/api/v2/status", alertmanager::status, "Show the status as Alertmanager does").gives::<Object>().errors::<String>(),
        api(Method::GET, "/api/v2/receivers", alertmanager::receivers, "List the topics as Alertmanager's receivers").gives::<Vec<Object>>().errors::<String>(),
        api(Method::GET, "/api/v2/alerts", alertmanager::alerts, "List alerts as Alertmanager does").query("filter receiver active silenced inhibited").gives::<Vec<Object>>().errors::<String>(),
        api(Method::POST, "/api/v2/alerts", alertmanager::posted::receive, "Receive alerts from Prometheus").takes::<Vec<PrometheusAlert>>().empty(200).errors::<String>(),
        api(Method::GET, "/api/v2/alerts/groups", alertmanager::groups, "List alerts by topic, as Alertmanager does").query("filter receiver active silenced inhibited").gives::<Vec<Object>>().errors::<String>(),
        api(Method::GET, "/api/v2/silences", alertmanager::silences::all, "List silences as Alertmanager does").query("filter active pending expired").gives::<Vec<Object>>().errors::<String>(),
        api(Method::POST, "/api/v2/silences", alertmanager::silences::create, "Silence alerts as in Alertmanager").takes::<AlertmanagerSilence>().gives::<SilenceId>().errors::<String>(),
        api(Method::GET, "/api/v2/silence/{id}", alertmanager::silences::show, "Show a silence as Alertmanager does").gives::<Object>().errors::<String>(),
        api(Method::DELETE, "/api/v2/silence/{id}", alertmanager::silences::expire, "End a silence as in Alertmanager").done().empty(200).errors::<String>(),
        api(Method::POST, "/api/v2/write", write::v2::write, "Write points with the InfluxDB 2 API").query("bucket precision").takes_other(TEXT).done(),
        api(Method::POST, "/api/v3/write_lp", write::v3::write, "Write points with the InfluxDB 3 API").query("db precision accept_partial no_sync").takes_other(TEXT).done(),
        api(Method::POST, "/api/v1/prom/write", inputs::prometheus, "Receive points by Prometheus remote write").query("db rp").takes_other(PROTOBUF).done(),
        api(Method::POST, "/v1/metrics", inputs::otlp, "Receive OpenTelemetry metrics").query("db rp").takes::<Object>().gives::<Object>(),
        api(Method::GET, "/health", admin::health, "Check the server's health").gives::<Health>().status::<Health>(503),
        api(Method::GET, "/ready", admin::ready, "Check that the member has its replicas and has caught up").query("quorum").gives::<Health>().status::<Health>(503),
        api(Method::GET, "/metrics", metrics::show, "Show metrics in the Prometheus format").gives_other(TEXT),
    ]
}

/// `pages` are the routes of the console. Lists and descriptions of the API leave them out.
pub fn router(server: Arc<Server>, pages: Vec<Route>) -> Router {
    let router = router_of(ROUTES.iter().cloned().chain(pages), server.clone());
    let auth = &server.settings.auth;
    if auth.required {
        return router.layer(middleware::from_fn_with_state(server, guard));
    }
    if auth.is_resetting_password() {
        return router.layer(middleware::from_fn_with_state(server, crate::guard::during_password_reset));
    }
    router
}

/// For the port of `[opentsdb]`. A client that may write there must not reach the API.
pub fn opentsdb_router(server: Arc<Server>) -> Router {
    router_of([Route::new(Method::POST, "/api/put", inputs::opentsdb)], server)
}

/// For the port of `[opentelemetry]`.
pub fn grpc_router(server: Arc<Server>) -> Router {
    let export = Route::new(
        Method::POST,
        "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export",
        inputs::grpc::export,
    );
    router_of([export], server)
}

/// Kapacitor returns 404, not 405, when a path does not have the method.
fn router_of(routes: impl IntoIterator<Item = Route>, server: Arc<Server>) -> Router {
    let mut router = Router::new().without_v07_checks();
    for route in routes.into_iter().map(Arc::new) {
        let own = route.clone();
        let handle = move |State(server): State<Arc<Server>>, request: Request| run(own, server, request);
        let methods = on(filter(&route.method), handle);
        router = router.route(route.pattern, methods.clone());
        if route.pattern.ends_with('/') && route.pattern != "/" {
            router = router.route(&format!("{}{{*below}}", route.pattern), methods);
        }
    }

    let not_found = || async { Reply::not_found() };
    router.fallback(not_found).method_not_allowed_fallback(not_found).with_state(server)
}

fn filter(method: &Method) -> MethodFilter {
    MethodFilter::try_from(method.clone()).expect("the list has methods that axum knows")
}

/// Whether a route has this path, with any method.
pub fn is_route(path: &str) -> bool {
    let has = |pattern: &str| path == pattern || (pattern.ends_with('/') && path.starts_with(pattern));
    path.starts_with(PREVIEW) || pages::is_page(path) || ROUTES.iter().any(|route| has(route.pattern))
}

/// The path of the route for a preview path; `None` for other paths.
pub fn rewritten(path: &str) -> Option<String> {
    let below = path.strip_prefix(PREVIEW).filter(|below| below.starts_with('/'))?;
    Some(format!("{BASE}{below}"))
}

/// Runs a route. A panic in it is a bug, and ends this request only.
async fn run(route: Arc<Route>, server: Arc<Server>, request: Request) -> Reply {
    // axum lets GET routes serve HEAD; Kapacitor does not.
    if *request.method() != route.method {
        return Reply::not_found();
    }

    let (parts, body) = request.into_parts();
    let Some(path) = unescape(parts.uri.path(), false).map(Cow::into_owned) else {
        return Reply::not_found();
    };

    let memory = server.body_memory.reserve();
    let reads = route.method == Method::GET && consistency::is_of_alerts(&path);
    let engine = server.engine.clone();
    let server = if reads { server.for_reading() } else { server };
    let mut call = Call { server, parts, path, body, memory };

    let handled = async {
        if route.method != Method::GET && consistency::is_on_call(&call.path) {
            call.prepare_on_call().await?;
        } else if consistency::linearizable(&call)? {
            consistency::reached(&engine).await?;
        }
        Ok::<_, Reply>((route.handler)(call).await)
    };

    match AssertUnwindSafe(handled).catch_unwind().await {
        Ok(Ok(reply) | Err(reply)) => reply,
        Err(_) => {
            tracing::error!("a request failed because of a bug in Farad; please report it with this log");
            let text = "internal error: the server's log has the details";
            Reply::error(StatusCode::INTERNAL_SERVER_ERROR, text).closing()
        }
    }
}

/// All patterns with their methods, as `/:routes` shows them.
fn listing() -> Value {
    let mut patterns: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for route in ROUTES.iter() {
        patterns.entry(route.pattern).or_default().push(route.method.as_str());
    }
    for pattern in ["/", "/kapacitor/v1preview/"] {
        patterns.insert(pattern, METHODS.to_vec());
    }
    json!(patterns)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn preview_paths_are_those_of_the_base() {
        for (path, expected) in [
            ("/kapacitor/v1preview/ping", Some("/kapacitor/v1/ping")),
            ("/kapacitor/v1previewping", None),
            ("/kapacitor/v1/ping", None),
        ] {
            assert_eq!(rewritten(path).as_deref(), expected, "{path}");
        }
    }
}
