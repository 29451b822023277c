//! What each route does, takes and answers. A route whose pattern ends in a slash may have several operations.

use crate::routes::cluster::{Cluster, Members, Shards};
use api_types::*;
use engine::status::{MemberView, ShardRecovery, StopCheck};
use http::Method;
use schemars::generate::SchemaGenerator;
use schemars::{JsonSchema, Schema};
use serde_json::{Map, Value};

pub enum Content {
    Nothing,
    Json(fn(&mut SchemaGenerator) -> Schema),
    /// A content type.
    Other(&'static str),
}

pub struct Operation {
    pub method: Method,
    /// Parts in braces are parameters.
    pub path: &'static str,
    pub summary: &'static str,
    /// The names of its parameters in [`Parameters`], with spaces between them.
    pub query: &'static str,
    pub request: Content,
    /// By status.
    pub answers: Vec<(u16, Content)>,
    pub error: Content,
}

fn operation(method: Method, path: &'static str, summary: &'static str) -> Operation {
    let (request, error) = (Content::Nothing, json::<Error>());
    Operation { method, path, summary, query: "", request, answers: Vec::new(), error }
}

fn get(path: &'static str, summary: &'static str) -> Operation {
    operation(Method::GET, path, summary)
}

fn post(path: &'static str, summary: &'static str) -> Operation {
    operation(Method::POST, path, summary)
}

fn patch(path: &'static str, summary: &'static str) -> Operation {
    operation(Method::PATCH, path, summary)
}

fn delete(path: &'static str, summary: &'static str) -> Operation {
    operation(Method::DELETE, path, summary).done()
}

fn json<T: JsonSchema>() -> Content {
    Content::Json(SchemaGenerator::subschema_for::<T>)
}

impl Operation {
    fn query(self, query: &'static str) -> Operation {
        Operation { query, ..self }
    }

    fn takes<T: JsonSchema>(self) -> Operation {
        Operation { request: json::<T>(), ..self }
    }

    fn takes_other(self, kind: &'static str) -> Operation {
        Operation { request: Content::Other(kind), ..self }
    }

    fn answer(mut self, status: u16, content: Content) -> Operation {
        self.answers.push((status, content));
        self
    }

    /// 200 with JSON.
    fn gives<T: JsonSchema>(self) -> Operation {
        self.answer(200, json::<T>())
    }

    /// 200 with something else.
    fn gives_other(self, kind: &'static str) -> Operation {
        self.answer(200, Content::Other(kind))
    }

    /// 204
    fn done(self) -> Operation {
        self.answer(204, Content::Nothing)
    }

    fn errors(self, error: Content) -> Operation {
        Operation { error, ..self }
    }
}

const TEXT: &str = "text/plain";
const PROTOBUF: &str = "application/x-protobuf";

/// A JSON object of any kind.
type Object = Map<String, Value>;

#[rustfmt::skip]
pub fn all() -> Vec<Operation> {
    vec![
        post("/kapacitor/v1/write", "Write points as line protocol").query("db rp precision").takes_other(TEXT).done().errors(Content::Nothing),
        post("/write", "Write points as line protocol, with InfluxDB's error format").query("db rp precision").takes_other(TEXT).done(),
        get("/ping", "Check that the server responds, for InfluxDB clients").done(),
        operation(Method::HEAD, "/ping", "Check that the server responds, for InfluxDB clients").done(),
        get("/query", "Accept CREATE DATABASE queries, for InfluxDB clients").query("q").gives::<Object>().errors(json::<Object>()),
        post("/query", "Accept CREATE DATABASE queries, for InfluxDB clients").query("q").gives::<Object>().errors(json::<Object>()),

        get("/kapacitor/v1/ping", "Check that the server responds").done(),
        operation(Method::HEAD, "/kapacitor/v1/ping", "Check that the server responds").done(),
        get("/kapacitor/v1/:routes", "List the routes").gives::<Object>(),
        get("/kapacitor/v1/openapi.json", "Show this description").gives::<Object>(),
        post("/kapacitor/v1/loglevel", "Set the server's log level").takes::<LogLevel>().done(),
        get("/kapacitor/v1/logs", "Stream the server's log").query("task node service lvl").gives_other("application/logfmt"),
        get("/kapacitor/v1/debug/vars", "Show statistics").gives::<Object>(),
        get("/kapacitor/v1/debug/pprof/", "List the profiles").gives_other(TEXT),
        get("/kapacitor/v1/debug/pprof/cmdline", "Show the server's command line").gives_other(TEXT),
        get("/kapacitor/v1/debug/pprof/profile", "Record a CPU profile").query("seconds").gives_other("application/octet-stream"),
        get("/kapacitor/v1/debug/pprof/symbol", "Resolve addresses to function names").gives_other(TEXT),

        get("/kapacitor/v1/tasks", "List tasks").query("pattern fields dot-view script-format offset limit").gives::<Tasks>(),
        post("/kapacitor/v1/tasks", "Define a task").takes::<NewTask>().gives::<Task>(),
        get("/kapacitor/v1/tasks/{id}", "Show a task").query("dot-view script-format replay-id diagnose").gives::<Task>(),
        patch("/kapacitor/v1/tasks/{id}", "Update a task").takes::<NewTask>().gives::<Task>(),
        delete("/kapacitor/v1/tasks/{id}", "Delete a task"),
        post("/kapacitor/v1/tasks/{id}/reload", "Reload a task with its current definition").query("reset").gives::<Reloaded>(),
        get("/kapacitor/v1/tasks/{id}/{endpoint}", "Show the cached data of an httpOut node").gives::<Rows>(),

        get("/kapacitor/v1/templates", "List templates").query("pattern fields script-format offset limit").gives::<Templates>(),
        post("/kapacitor/v1/templates", "Define a template").takes::<NewTemplate>().gives::<Template>(),
        get("/kapacitor/v1/templates/{id}", "Show a template").query("script-format").gives::<Template>(),
        patch("/kapacitor/v1/templates/{id}", "Update a template and all its tasks").takes::<NewTemplate>().gives::<Template>(),
        delete("/kapacitor/v1/templates/{id}", "Delete a template"),

        post("/kapacitor/v1/check", "Validate templates, tasks and handlers without defining them").takes::<NewDefinitions>().gives::<Refusals>(),

        get("/kapacitor/v1/recordings", "List recordings").query("pattern fields offset limit").gives::<Recordings>(),
        post("/kapacitor/v1/recordings/stream", "Record the input of a stream task").takes::<StreamRecording>().answer(201, json::<Recording>()),
        post("/kapacitor/v1/recordings/batch", "Record what the queries of a batch task return").takes::<BatchRecording>().answer(201, json::<Recording>()),
        post("/kapacitor/v1/recordings/query", "Record what a query returns").takes::<QueryRecording>().answer(201, json::<Recording>()),
        get("/kapacitor/v1/recordings/{id}", "Show a recording; 202 while it is in progress").gives::<Recording>().answer(202, json::<Recording>()),
        delete("/kapacitor/v1/recordings/{id}", "Delete a recording"),
        get("/kapacitor/v1/replays", "List replays").query("pattern fields offset limit").gives::<Replays>(),
        post("/kapacitor/v1/replays", "Run a task over a recording").takes::<NewReplay>().answer(201, json::<Replay>()),
        post("/kapacitor/v1/replays/batch", "Run a batch task over historical data").takes::<BatchReplay>().answer(201, json::<Replay>()),
        post("/kapacitor/v1/replays/query", "Run a task over what a query returns").takes::<QueryReplay>().answer(201, json::<Replay>()),
        get("/kapacitor/v1/replays/{id}", "Show a replay; 202 while it is running").gives::<Replay>().answer(202, json::<Replay>()),
        delete("/kapacitor/v1/replays/{id}", "Delete a replay"),

        get("/kapacitor/v1/alerts", "List the alerts of all topics").query("match min-level offset limit").gives::<Alerts>(),
        post("/kapacitor/v1/alerts/acknowledge", "Acknowledge alerts").takes::<Acknowledgement>().gives::<Selected>(),
        post("/kapacitor/v1/alerts/resolve", "Resolve alerts manually").takes::<Resolution>().gives::<Selected>(),
        get("/kapacitor/v1/alerts/explain", "Show what each receiver of an alert last got, and why").query("id").gives::<Explanation>(),
        get("/kapacitor/v1/alerts/history", "List the alert history").query("match last start stop offset limit").gives::<History>(),
        get("/kapacitor/v1/tables", "List the tables that sideload nodes can read").gives::<Tables>(),
        operation(Method::PUT, "/kapacitor/v1/tables/{name}", "Create or replace a table").takes::<TableRows>().done(),
        patch("/kapacitor/v1/tables/{name}", "Change rows of a table; null deletes a row or value").takes::<TableRows>().done(),
        get("/kapacitor/v1/tables/{name}", "Show a table").gives::<Table>(),
        delete("/kapacitor/v1/tables/{name}", "Delete a table"),
        get("/kapacitor/v1/alerts/pending", "List the alerts in their pending periods").query("limit").gives::<PendingAlerts>(),
        get("/kapacitor/v1/alerts/routes", "Show the routing tree without its secrets").gives::<RoutingTree>(),
        operation(Method::PUT, "/kapacitor/v1/alerts/routes", "Replace the routing tree").takes::<NewRoutingTree>().gives::<AppliedRoutes>(),
        delete("/kapacitor/v1/alerts/routes", "Delete the routing tree"),
        get("/kapacitor/v1/alerts/silences", "List silences").gives::<Silences>(),
        post("/kapacitor/v1/alerts/silences", "Silence alerts").takes::<NewSilence>().gives::<Silence>(),
        get("/kapacitor/v1/alerts/silences/{id}", "Show a silence").gives::<Silence>(),
        delete("/kapacitor/v1/alerts/silences/{id}", "End a silence"),
        get("/kapacitor/v1/alerts/topics", "List topics").query("pattern min-level").gives::<Topics>(),
        get("/kapacitor/v1/alerts/topics/{topic}", "Show a topic").gives::<Topic>(),
        delete("/kapacitor/v1/alerts/topics/{topic}", "Delete a topic"),
        get("/kapacitor/v1/alerts/topics/{topic}/events", "List the events of a topic").query("min-level offset limit").gives::<Events>(),
        post("/kapacitor/v1/alerts/topics/{topic}/events", "Import the events of another server into a topic").takes::<NewEvents>().gives::<Restored>(),
        get("/kapacitor/v1/alerts/topics/{topic}/events/{id}", "Show an event").gives::<Event>(),
        get("/kapacitor/v1/alerts/topics/{topic}/handlers", "List the handlers of a topic").query("pattern").gives::<Handlers>(),
        post("/kapacitor/v1/alerts/topics/{topic}/handlers", "Define a handler").takes::<NewHandler>().gives::<Handler>(),
        get("/kapacitor/v1/alerts/topics/{topic}/handlers/{id}", "Show a handler").gives::<Handler>(),
        operation(Method::PUT, "/kapacitor/v1/alerts/topics/{topic}/handlers/{id}", "Replace a handler").takes::<NewHandler>().gives::<Handler>(),
        patch("/kapacitor/v1/alerts/topics/{topic}/handlers/{id}", "Update a handler with a JSON patch").takes::<Vec<PatchStep>>().gives::<Handler>(),
        delete("/kapacitor/v1/alerts/topics/{topic}/handlers/{id}", "Delete a handler"),

        get("/kapacitor/v1/users", "List users").query("pattern fields offset limit").gives::<Users>(),
        post("/kapacitor/v1/users", "Create a user").takes::<NewUser>().gives::<User>(),
        get("/kapacitor/v1/users/{name}", "Show a user").gives::<User>(),
        patch("/kapacitor/v1/users/{name}", "Update a user").takes::<UserChange>().gives::<User>(),
        delete("/kapacitor/v1/users/{name}", "Delete a user"),

        get("/kapacitor/v1/config", "Show the configuration that can be changed").gives::<ConfigSections>(),
        get("/kapacitor/v1/config/{section}", "Show a section of the configuration").gives::<ConfigSection>(),
        post("/kapacitor/v1/config/{section}", "Update a section, or add and remove its elements").takes::<ConfigChange>().done(),
        get("/kapacitor/v1/config/{section}/{element}", "Show an element of a section").gives::<ConfigElement>(),
        post("/kapacitor/v1/config/{section}/{element}", "Update an element of a section").takes::<ConfigChange>().done(),

        get("/kapacitor/v1/service-tests", "List the services that can be tested").query("pattern").gives::<ServiceTests>(),
        get("/kapacitor/v1/service-tests/{service}", "Show the options of a service's test").gives::<ServiceTest>(),
        post("/kapacitor/v1/service-tests/{service}", "Send a test alert").takes::<Object>().gives::<TestResult>(),
        get("/kapacitor/v1/storage/backup", "Create a backup").gives_other("application/octet-stream"),
        get("/kapacitor/v1/storage/stores", "List the stores of Kapacitor's database").gives::<Stores>(),
        post("/kapacitor/v1/storage/stores/{name}", "Rebuild the indexes of a store (no-op: stores have no indexes)").takes::<StoreAction>().done(),
        post("/kapacitor/v1/sideload/reload", "Reload the sources of sideload nodes").done(),
        post("/kapacitor/v1/load/reload", "Reload the load directory").gives::<Loaded>(),
        post("/kapacitor/v1/subscriptions", "Update the InfluxDB subscriptions").done(),
        delete("/kapacitor/v1/subscriptions", "Drop the InfluxDB subscriptions until they are updated or a member restarts"),
        get("/kapacitor/v1/trial", "Show the trial, and the side effects that it has withheld").gives::<Trial>(),
        get("/kapacitor/v1/trial/tasks", "List what a comparison must know of the running tasks").gives::<ComparedTasks>(),
        post("/kapacitor/v1/trial/end", "End the trial, given the alerts of the other server").takes::<ForeignTopics>().gives::<Cutover>(),

        get("/kapacitor/v1/api/v2/tasks", "List Flux tasks").query("after user status name limit").gives::<FluxTasks>().errors(json::<PlatformError>()),
        post("/kapacitor/v1/api/v2/tasks", "Define a Flux task").takes::<NewFluxTask>().answer(201, json::<FluxTask>()).errors(json::<PlatformError>()),
        get("/kapacitor/v1/api/v2/tasks/{id}", "Show a Flux task").gives::<FluxTask>().errors(json::<PlatformError>()),
        patch("/kapacitor/v1/api/v2/tasks/{id}", "Update a Flux task").takes::<FluxTaskChange>().gives::<FluxTask>().errors(json::<PlatformError>()),
        delete("/kapacitor/v1/api/v2/tasks/{id}", "Delete a Flux task").errors(json::<PlatformError>()),
        get("/kapacitor/v1/api/v2/tasks/{id}/logs", "Show the logs of the latest runs").gives::<FluxLogs>().errors(json::<PlatformError>()),
        get("/kapacitor/v1/api/v2/tasks/{id}/runs", "List runs, most recent first").query("after afterTime beforeTime limit").gives::<FluxRuns>().errors(json::<PlatformError>()),
        post("/kapacitor/v1/api/v2/tasks/{id}/runs", "Run a Flux task now").takes::<NewFluxRun>().answer(201, json::<FluxRun>()).errors(json::<PlatformError>()),
        get("/kapacitor/v1/api/v2/tasks/{id}/runs/{run}", "Show a run").gives::<FluxRun>().errors(json::<PlatformError>()),
        delete("/kapacitor/v1/api/v2/tasks/{id}/runs/{run}", "Cancel a run").errors(json::<PlatformError>()),
        get("/kapacitor/v1/api/v2/tasks/{id}/runs/{run}/logs", "Show the log of a run").gives::<FluxLogs>().errors(json::<PlatformError>()),
        post("/kapacitor/v1/api/v2/tasks/{id}/runs/{run}/retry", "Retry a run of a Flux task").gives::<FluxRun>().errors(json::<PlatformError>()),

        get("/kapacitor/v1/cluster", "Show the cluster").gives::<Cluster>(),
        get("/kapacitor/v1/cluster/members", "List the members").gives::<Members>(),
        post("/kapacitor/v1/cluster/members", "Add a member").takes::<NewMember>().answer(201, json::<MemberView>()),
        delete("/kapacitor/v1/cluster/members/{id}", "Remove a member"),
        get("/kapacitor/v1/cluster/members/{id}/can-stop", "Check whether a member can be stopped").gives::<StopCheck>(),
        get("/kapacitor/v1/cluster/shards", "List the shards").gives::<Shards>(),
        post("/kapacitor/v1/cluster/shards/recover", "Plan or carry out the recovery of a lost shard").takes::<LostShard>().gives::<ShardRecovery>(),
        post("/kapacitor/v1/cluster/leader", "Transfer leadership").takes::<Transfer>().done(),
        post("/kapacitor/v1/cluster/recover", "Bootstrap a new cluster from this member").done(),

        get("/-/healthy", "Check that the process is running, as in Alertmanager").gives::<String>(),
        get("/-/ready", "Check the server's health, as in Alertmanager").gives::<Health>().answer(503, json::<Health>()),
        operation(Method::HEAD, "/-/healthy", "Check that the process is running, as in Alertmanager").answer(200, Content::Nothing),
        operation(Method::HEAD, "/-/ready", "Check the server's health, as in Alertmanager").answer(200, Content::Nothing).answer(503, Content::Nothing),
        post("/-/reload", "Reload the load directory, as Alertmanager reloads its file").gives::<Loaded>().answer(500, json::<Object>()),
        get("/api/v2/status", "Show the status as Alertmanager does").gives::<Object>().errors(json::<String>()),
        get("/api/v2/receivers", "List the topics as Alertmanager's receivers").gives::<Vec<Object>>().errors(json::<String>()),
        get("/api/v2/alerts", "List alerts as Alertmanager does").query("filter receiver active silenced inhibited").gives::<Vec<Object>>().errors(json::<String>()),
        post("/api/v2/alerts", "Receive alerts from Prometheus").takes::<Vec<PrometheusAlert>>().answer(200, Content::Nothing).errors(json::<String>()),
        get("/api/v2/alerts/groups", "List alerts by topic, as Alertmanager does").query("filter receiver active silenced inhibited").gives::<Vec<Object>>().errors(json::<String>()),
        get("/api/v2/silences", "List silences as Alertmanager does").query("filter active pending expired").gives::<Vec<Object>>().errors(json::<String>()),
        post("/api/v2/silences", "Silence alerts as in Alertmanager").takes::<AlertmanagerSilence>().gives::<SilenceId>().errors(json::<String>()),
        get("/api/v2/silence/{id}", "Show a silence as Alertmanager does").gives::<Object>().errors(json::<String>()),
        delete("/api/v2/silence/{id}", "End a silence as in Alertmanager").answer(200, Content::Nothing).errors(json::<String>()),

        post("/api/v2/write", "Write points with the InfluxDB 2 API").query("bucket precision").takes_other(TEXT).done(),
        post("/api/v3/write_lp", "Write points with the InfluxDB 3 API").query("db precision accept_partial no_sync").takes_other(TEXT).done(),
        post("/api/v1/prom/write", "Receive points by Prometheus remote write").query("db rp").takes_other(PROTOBUF).done(),
        post("/v1/metrics", "Receive OpenTelemetry metrics").query("db rp").takes::<Object>().gives::<Object>(),
        get("/ready", "Check that the member has its replicas and has caught up").gives::<Health>().answer(503, json::<Health>()),
        get("/health", "Check the server's health").gives::<Health>().answer(503, json::<Health>()),
        get("/metrics", "Show metrics in the Prometheus format").gives_other(TEXT),
    ]
}
