//! The routes: one list. A path belongs to the longest pattern of its method; a pattern that ends
//! in a slash takes everything below it.

mod admin;
mod alertmanager;
mod alerts;
mod backup;
mod check;
mod cluster;
mod config;
mod consistency;
mod console;
mod explain;
mod flux;
mod history;
mod influxdb;
mod inputs;
mod load;
mod logs;
mod metrics;
mod openapi;
mod pending;
mod pprof;
mod recordings;
mod replays;
mod resolve;
mod routing;
mod service_tests;
mod sideload;
pub(crate) mod silences;
mod sso;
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
use crate::path::BASE;
use crate::query::unescape;
use crate::reply::Reply;
use crate::state::Server;
use axum::Router;
use axum::extract::{Request, State};
use axum::middleware;
use axum::routing::{MethodFilter, on};
use futures::FutureExt;
use http::{Method, StatusCode};
use serde_json::{Value, json};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::pin::Pin;
use std::sync::Arc;

type Handler = fn(Call) -> Pin<Box<dyn Future<Output = Reply> + Send>>;

struct Route {
    method: Method,
    pattern: &'static str,
    handler: Handler,
}

/// Requests below this base go to the routes of [`BASE`].
const PREVIEW: &str = "/kapacitor/v1preview";

/// Methods that Kapacitor routes, in the order in which `/:routes` names them.
const METHODS: [&str; 7] = ["GET", "POST", "PATCH", "PUT", "DELETE", "HEAD", "OPTIONS"];

/// A handler returns `Reply` or `Result<Reply, Reply>`.
macro_rules! route {
    ($method:ident $pattern:literal $handler:path) => {
        Route {
            method: Method::$method,
            pattern: $pattern,
            handler: |call| Box::pin($handler(call).map(Reply::from)),
        }
    };
}

static ROUTES: &[Route] = &[
    route!(POST "/kapacitor/v1/write" write::write),
    route!(POST "/write" write::write),
    route!(GET "/ping" influxdb::ping),
    route!(HEAD "/ping" influxdb::ping),
    route!(GET "/query" influxdb::query),
    route!(POST "/query" influxdb::query),
    route!(GET "/kapacitor/v1/ping" admin::ping),
    route!(HEAD "/kapacitor/v1/ping" admin::ping),
    route!(GET "/kapacitor/v1/:routes" admin::routes),
    route!(POST "/kapacitor/v1/loglevel" admin::log_level),
    route!(GET "/kapacitor/v1/logs" logs::follow),
    route!(GET "/kapacitor/v1/debug/vars" vars::show),
    route!(GET "/kapacitor/v1/debug/pprof/" pprof::index),
    route!(GET "/kapacitor/v1/debug/pprof/cmdline" pprof::command_line),
    route!(GET "/kapacitor/v1/debug/pprof/profile" pprof::profile),
    route!(GET "/kapacitor/v1/debug/pprof/symbol" pprof::symbol),
    route!(GET "/kapacitor/v1/openapi.json" openapi::show),
    route!(GET "/kapacitor/v1/tasks" tasks::list),
    route!(POST "/kapacitor/v1/tasks" tasks::create),
    route!(GET "/kapacitor/v1/tasks/" tasks::show),
    route!(POST "/kapacitor/v1/tasks/" tasks::reload),
    route!(PATCH "/kapacitor/v1/tasks/" tasks::update),
    route!(DELETE "/kapacitor/v1/tasks/" tasks::delete),
    route!(GET "/kapacitor/v1/templates" templates::list),
    route!(POST "/kapacitor/v1/templates" templates::create),
    route!(GET "/kapacitor/v1/templates/" templates::show),
    route!(PATCH "/kapacitor/v1/templates/" templates::update),
    route!(DELETE "/kapacitor/v1/templates/" templates::delete),
    route!(POST "/kapacitor/v1/check" check::check),
    route!(GET "/kapacitor/v1/recordings" recordings::list),
    route!(POST "/kapacitor/v1/recordings/stream" recordings::stream),
    route!(POST "/kapacitor/v1/recordings/batch" recordings::batch),
    route!(POST "/kapacitor/v1/recordings/query" recordings::query),
    route!(GET "/kapacitor/v1/recordings/" recordings::show),
    route!(DELETE "/kapacitor/v1/recordings/" recordings::delete),
    route!(GET "/kapacitor/v1/replays" replays::list),
    route!(POST "/kapacitor/v1/replays" replays::create),
    route!(POST "/kapacitor/v1/replays/batch" replays::batch),
    route!(POST "/kapacitor/v1/replays/query" replays::query),
    route!(GET "/kapacitor/v1/replays/" replays::show),
    route!(DELETE "/kapacitor/v1/replays/" replays::delete),
    route!(GET "/kapacitor/v1/alerts" alerts::list),
    route!(POST "/kapacitor/v1/alerts/acknowledge" alerts::acknowledge),
    route!(POST "/kapacitor/v1/alerts/resolve" resolve::resolve),
    route!(GET "/kapacitor/v1/alerts/explain" explain::show),
    route!(GET "/kapacitor/v1/alerts/history" history::list),
    route!(GET "/kapacitor/v1/alerts/pending" pending::list),
    route!(GET "/kapacitor/v1/alerts/routes" routing::show),
    route!(PUT "/kapacitor/v1/alerts/routes" routing::replace),
    route!(DELETE "/kapacitor/v1/alerts/routes" routing::delete),
    route!(GET "/kapacitor/v1/alerts/silences" silences::list),
    route!(POST "/kapacitor/v1/alerts/silences" silences::create),
    route!(GET "/kapacitor/v1/alerts/silences/" silences::show),
    route!(DELETE "/kapacitor/v1/alerts/silences/" silences::delete),
    route!(GET "/kapacitor/v1/alerts/topics" topics::list),
    route!(GET "/kapacitor/v1/alerts/topics/" topics::show),
    route!(POST "/kapacitor/v1/alerts/topics/" topics::create),
    route!(PATCH "/kapacitor/v1/alerts/topics/" topics::handlers::patch),
    route!(PUT "/kapacitor/v1/alerts/topics/" topics::handlers::replace),
    route!(DELETE "/kapacitor/v1/alerts/topics/" topics::delete),
    route!(GET "/kapacitor/v1/tables" tables::list),
    route!(GET "/kapacitor/v1/tables/" tables::show),
    route!(PUT "/kapacitor/v1/tables/" tables::replace),
    route!(PATCH "/kapacitor/v1/tables/" tables::update),
    route!(DELETE "/kapacitor/v1/tables/" tables::delete),
    route!(GET "/kapacitor/v1/users" users::list),
    route!(POST "/kapacitor/v1/users" users::create),
    route!(GET "/kapacitor/v1/users/" users::show),
    route!(PATCH "/kapacitor/v1/users/" users::update),
    route!(DELETE "/kapacitor/v1/users/" users::delete),
    route!(GET "/kapacitor/v1/config" config::list),
    route!(GET "/kapacitor/v1/config/" config::show),
    route!(POST "/kapacitor/v1/config/" config::change),
    route!(GET "/kapacitor/v1/service-tests" service_tests::list),
    route!(GET "/kapacitor/v1/service-tests/" service_tests::show),
    route!(POST "/kapacitor/v1/service-tests/" service_tests::run),
    route!(GET "/kapacitor/v1/storage/backup" backup::show),
    route!(GET "/kapacitor/v1/storage/stores" storage::list),
    route!(POST "/kapacitor/v1/storage/stores/" storage::act),
    route!(POST "/kapacitor/v1/sideload/reload" sideload::reload),
    route!(POST "/kapacitor/v1/load/reload" load::reload),
    route!(POST "/kapacitor/v1/subscriptions" subscriptions::renew),
    route!(DELETE "/kapacitor/v1/subscriptions" subscriptions::delete),
    route!(GET "/kapacitor/v1/trial" trial::show),
    route!(GET "/kapacitor/v1/trial/tasks" trial::tasks),
    route!(POST "/kapacitor/v1/trial/end" trial::end),
    route!(GET "/kapacitor/v1/api/v2/tasks" flux::list),
    route!(POST "/kapacitor/v1/api/v2/tasks" flux::create),
    route!(GET "/kapacitor/v1/api/v2/tasks/" flux::show),
    route!(POST "/kapacitor/v1/api/v2/tasks/" flux::run),
    route!(PATCH "/kapacitor/v1/api/v2/tasks/" flux::update),
    route!(DELETE "/kapacitor/v1/api/v2/tasks/" flux::delete),
    route!(GET "/kapacitor/v1/cluster" cluster::show),
    route!(GET "/kapacitor/v1/cluster/members" cluster::members),
    route!(POST "/kapacitor/v1/cluster/members" cluster::add),
    route!(DELETE "/kapacitor/v1/cluster/members/" cluster::remove),
    route!(GET "/kapacitor/v1/cluster/members/" cluster::can_stop),
    route!(GET "/kapacitor/v1/cluster/shards" cluster::shards),
    route!(POST "/kapacitor/v1/cluster/shards/recover" cluster::recover_shard),
    route!(POST "/kapacitor/v1/cluster/leader" cluster::leader),
    route!(POST "/kapacitor/v1/cluster/recover" cluster::recover),
    route!(GET "/-/healthy" alertmanager::healthy),
    route!(HEAD "/-/healthy" alertmanager::healthy),
    route!(GET "/-/ready" admin::health),
    route!(HEAD "/-/ready" admin::health),
    route!(POST "/-/reload" alertmanager::reload),
    route!(GET "/api/v2/status" alertmanager::status),
    route!(GET "/api/v2/receivers" alertmanager::receivers),
    route!(GET "/api/v2/alerts" alertmanager::alerts),
    route!(POST "/api/v2/alerts" alertmanager::posted::take),
    route!(GET "/api/v2/alerts/groups" alertmanager::groups),
    route!(GET "/api/v2/silences" alertmanager::silences::all),
    route!(POST "/api/v2/silences" alertmanager::silences::create),
    route!(GET "/api/v2/silence/" alertmanager::silences::show),
    route!(DELETE "/api/v2/silence/" alertmanager::silences::expire),
    route!(POST "/api/v2/write" write::v2::write),
    route!(POST "/api/v3/write_lp" write::v3::write),
    route!(POST "/api/v1/prom/write" inputs::prometheus),
    route!(POST "/v1/metrics" inputs::otlp),
    route!(GET "/health" admin::health),
    route!(GET "/ready" admin::ready),
    route!(GET "/metrics" metrics::show),
];

/// The pages of the console. Programs use the API, so lists and descriptions of it do not have them.
static CONSOLE_ROUTES: &[Route] = &[
    route!(GET "/" console::root),
    route!(GET "/console" console::show),
    route!(GET "/console/" console::show),
    route!(POST "/console/" console::act),
    route!(GET "/console/login/sso" sso::start),
    route!(GET "/console/login/callback" sso::finish),
];

/// The routes of the port of `[opentsdb]`. Whoever may write there must not reach the API.
static OPENTSDB_ROUTES: &[Route] = &[route!(POST "/api/put" inputs::opentsdb)];

/// The routes of the port of `[opentelemetry]`.
static GRPC_ROUTES: &[Route] =
    &[route!(POST "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export" inputs::grpc::export)];

pub fn router(server: Arc<Server>) -> Router {
    let router = router_of(ROUTES.iter().chain(CONSOLE_ROUTES), server.clone());
    if !server.settings.auth.required {
        return router;
    }
    router.layer(middleware::from_fn_with_state(server, guard))
}

pub fn opentsdb_router(server: Arc<Server>) -> Router {
    router_of(OPENTSDB_ROUTES.iter(), server)
}

pub fn grpc_router(server: Arc<Server>) -> Router {
    router_of(GRPC_ROUTES.iter(), server)
}

/// Kapacitor answers 404, not 405, when a path does not have the method.
fn router_of(routes: impl Iterator<Item = &'static Route>, server: Arc<Server>) -> Router {
    let mut router = Router::new().without_v07_checks();
    for route in routes {
        let handle = move |State(server): State<Arc<Server>>, request: Request| run(route, server, request);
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
    let has = |pattern: &str| {
        path == pattern || pattern != "/" && pattern.ends_with('/') && path.starts_with(pattern)
    };
    path.starts_with(PREVIEW) || ROUTES.iter().chain(CONSOLE_ROUTES).any(|route| has(route.pattern))
}

/// The path of the route for a preview path; `None` for other paths.
pub fn rewritten(path: &str) -> Option<String> {
    let below = path.strip_prefix(PREVIEW).filter(|below| below.starts_with('/'))?;
    Some(format!("{BASE}{below}"))
}

/// Runs a route. A panic in it is a bug, and ends this request only.
async fn run(route: &'static Route, server: Arc<Server>, request: Request) -> Reply {
    // axum lets GET routes answer HEAD; Kapacitor does not.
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
    let answered = async {
        if route.method != Method::GET && consistency::is_on_call(&call.path) {
            call.server = call.server.clone().for_on_call().await?;
        } else if consistency::linearizable(&call)? {
            consistency::reached(&engine).await?;
        }
        Ok((route.handler)(call).await)
    };
    match AssertUnwindSafe(answered).catch_unwind().await {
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
    for route in ROUTES {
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
