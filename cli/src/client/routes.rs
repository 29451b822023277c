//! The routes of the server that the commands use.

use std::collections::BTreeMap;
use std::time::Duration;

use api_types::{
    AcknowledgedAlerts, Acknowledgement, Alerts, Event, Events, Explanation, Handler, Handlers, History,
    LoadedFile, LoadedFiles, LogLevel, NewRoutingTree, NewUser, Recording, Refusals, Reloaded, Replay,
    Resolution, ServiceTest, ServiceTests, Silence, Silences, TableRows, Task, Template, TestResult, Topic,
    Topics, UserChange,
};
use reqwest::blocking::Response;
use reqwest::{Method, StatusCode};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::{BASE, Cause, Client, ClientError, decode, escape};
use crate::printable::{self, Lines};
use crate::shapes::DebugVars;

/// Below the base.
pub const FLUX_TASKS: &str = "/api/v2/tasks";

/// Flux tasks in one response.
pub const FLUX_PAGE: usize = 500;

impl Client {
    /// All tasks whose id matches the pattern (all for an empty one), with the fields named.
    pub fn tasks(&self, pattern: &str, fields: &[&str]) -> Result<Vec<Task>, ClientError> {
        typed(self.items("tasks", pattern, &field_query(fields))?)
    }

    /// As [`Client::tasks`], but includes every committed change. Kapacitor ignores the parameter.
    pub fn linearizable_tasks(&self, pattern: &str, fields: &[&str]) -> Result<Vec<Task>, ClientError> {
        let query = [&[("consistency", "linearizable")], &*field_query(fields)].concat();
        typed(self.items("tasks", pattern, &query)?)
    }

    /// The newest first.
    pub fn recordings(&self, pattern: &str, fields: &[&str]) -> Result<Vec<Recording>, ClientError> {
        typed(self.items("recordings", pattern, &field_query(fields))?)
    }

    /// The newest first.
    pub fn replays(&self, pattern: &str, fields: &[&str]) -> Result<Vec<Replay>, ClientError> {
        typed(self.items("replays", pattern, &field_query(fields))?)
    }

    /// As [`Client::tasks`].
    pub fn templates(&self, pattern: &str, fields: &[&str]) -> Result<Vec<Template>, ClientError> {
        typed(self.items("templates", pattern, &field_query(fields))?)
    }

    pub fn template(&self, id: &str) -> Result<Template, ClientError> {
        self.get(&template_path(id), &[("script-format", "formatted")])
    }

    pub fn create_template(&self, template: &Value) -> Result<(), ClientError> {
        self.send(Method::POST, &format!("{BASE}/templates"), template)
    }

    /// Returns the tasks that were reloaded. Kapacitor does not report them.
    pub fn update_template(
        &self,
        path: &str,
        change: &Value,
    ) -> Result<Vec<(String, Reloaded)>, ClientError> {
        let response = self.fetch(self.http.patch(self.url(path)).json(change))?;
        // The change has succeeded, so an unreadable body is not an error.
        Ok(printable::decode::<Template>(&response, Lines::One).unwrap_or_default().reloaded.0)
    }

    /// One task, in the context of a replay if one is named.
    pub fn task(&self, id: &str, more: &[(&str, &str)]) -> Result<Task, ClientError> {
        self.get(
            &task_path(id),
            &[&[("dot-view", "attributes"), ("script-format", "formatted")], more].concat(),
        )
    }

    /// Returns warnings.
    pub fn create_task(&self, task: &Value) -> Result<Vec<String>, ClientError> {
        self.change(Method::POST, &format!("{BASE}/tasks"), task)
    }

    /// Returns warnings.
    pub fn update_task(&self, path: &str, change: &Value) -> Result<Vec<String>, ClientError> {
        self.change(Method::PATCH, path, change)
    }

    /// Reloads a task with its current definition. Returns the nodes that lost their state.
    pub fn reload_task(&self, path: &str, reset: bool) -> Result<Vec<String>, ClientError> {
        let mut url = self.url(&format!("{path}/reload"));
        if reset {
            url.set_query(Some("reset=true"));
        }

        match self.fetch(self.http.post(url)) {
            Ok(response) => {
                let reloaded: Reloaded =
                    printable::decode(&response, Lines::One).map_err(ClientError::Decode)?;
                Ok(reloaded.new)
            }
            // Kapacitor has no reload route, so restart the task.
            Err(ClientError::Refused { status: StatusCode::NOT_FOUND, .. }) => {
                self.update_task(path, &json!({ "status": "disabled" }))?;
                self.update_task(path, &json!({ "status": "enabled" }))?;
                Ok(Vec::new())
            }
            Err(error) => Err(error),
        }
    }

    /// Returns the server's errors and warnings for these definitions. Kapacitor returns none.
    pub fn check(&self, definitions: &Value) -> Result<Refusals, ClientError> {
        match self.post(&format!("{BASE}/check"), definitions) {
            Ok(response) => decode(response),
            // There may be more definitions than one request can have.
            Err(ClientError::Refused {
                status: StatusCode::NOT_FOUND | StatusCode::PAYLOAD_TOO_LARGE,
                ..
            }) => Ok(Refusals::default()),
            Err(error) => Err(error),
        }
    }

    /// The definitions that come from the server's load directory. Kapacitor returns none.
    pub fn loaded_files(&self) -> Result<Vec<LoadedFile>, ClientError> {
        match self.get::<LoadedFiles>(&format!("{BASE}/load"), &[]) {
            Err(ClientError::Refused { status: StatusCode::NOT_FOUND, .. }) => Ok(Vec::new()),
            loaded => Ok(loaded?.files),
        }
    }

    pub fn delete(&self, path: &str) -> Result<(), ClientError> {
        self.fetch(self.http.request(Method::DELETE, self.url(path))).map(|_| ())
    }

    /// Replaces the routing tree, or only has it checked. Returns whether it differs from the current one.
    pub fn set_routes(
        &self,
        config: &Value,
        is_dry_run: bool,
    ) -> Result<api_types::AppliedRoutes, ClientError> {
        let mut config = config.clone();
        let secret_files = routing::secret_files::take(&mut config);
        let body = NewRoutingTree { config, secret_files, dry_run: is_dry_run };
        Ok(serde_json::from_value(self.request(Method::PUT, &routes_path(), &body)?).unwrap_or_default())
    }

    /// Merges rows into a table, or replaces its content.
    pub fn change_table(&self, name: &str, rows: &Value, replaces: bool) -> Result<(), ClientError> {
        let method = if replaces { Method::PUT } else { Method::PATCH };
        self.send(method, &table_path(name), &TableRows { rows: rows.clone() })
    }

    pub fn set_rule_file(&self, name: &str, mut file: Value, dry_run: bool) -> Result<(), ClientError> {
        file["dry-run"] = dry_run.into();
        self.send(Method::PUT, &rule_file_path(name), &file)
    }

    /// The topics whose id matches the pattern.
    pub fn topics(&self, pattern: &str) -> Result<Vec<Topic>, ClientError> {
        let query = [("pattern", pattern), ("min-level", "OK")];
        let topics: Topics = self.get(&format!("{BASE}/alerts/topics"), &query)?;
        Ok(topics.topics)
    }

    /// The tests of services whose name matches the pattern.
    pub fn service_tests(&self, pattern: &str) -> Result<Vec<ServiceTest>, ClientError> {
        let tests: ServiceTests = self.get(&format!("{BASE}/service-tests"), &[("pattern", pattern)])?;
        Ok(tests.services.unwrap_or_default())
    }

    /// Runs a test with its own options. `path` is its link.
    pub fn test_service(&self, path: &str) -> Result<TestResult, ClientError> {
        decode(self.post(path, &json!({}))?)
    }

    pub fn topic(&self, id: &str) -> Result<Topic, ClientError> {
        self.get(&topic_path(id), &[])
    }

    /// `path` is the topic's link to its events.
    pub fn topic_events(&self, path: &str) -> Result<Vec<Event>, ClientError> {
        let events: Events = self.get_lines(path, &[("min-level", "OK")])?;
        Ok(events.events.unwrap_or_default())
    }

    /// The handlers whose id matches the pattern. `path` is the topic's link to its handlers.
    pub fn topic_handlers(&self, path: &str, pattern: &str) -> Result<Vec<Handler>, ClientError> {
        let handlers: Handlers = self.get(path, &[("pattern", pattern)])?;
        Ok(handlers.handlers.unwrap_or_default())
    }

    pub fn topic_handler(&self, topic: &str, id: &str) -> Result<Handler, ClientError> {
        self.get(&topic_handler_path(topic, id), &[])
    }

    /// Puts a handler on a topic, in place of the one with its ID. Returns warnings.
    pub fn define_topic_handler(
        &self,
        topic: &str,
        id: &str,
        handler: &Value,
    ) -> Result<Vec<String>, ClientError> {
        match self.topic_handler(topic, id) {
            Ok(_) => self.change(Method::PUT, &topic_handler_path(topic, id), handler),
            Err(ClientError::Refused { status: StatusCode::NOT_FOUND, .. }) => {
                self.change(Method::POST, &topic_handlers_path(topic), handler)
            }
            Err(error) => Err(error),
        }
    }

    /// Defines a new handler. Returns the warnings.
    pub fn add_topic_handler(&self, topic: &str, handler: &Value) -> Result<Vec<String>, ClientError> {
        self.change(Method::POST, &topic_handlers_path(topic), handler)
    }

    /// The first [`FLUX_PAGE`] Flux tasks, the oldest first.
    pub fn flux_tasks(&self, query: &[(&str, &str)]) -> Result<Vec<Value>, ClientError> {
        let limit = FLUX_PAGE.to_string();
        self.array(&format!("{BASE}{FLUX_TASKS}"), "tasks", &[query, &[("limit", &limit)]].concat())
    }

    /// Defines a Flux task. Returns false if there is one with this name and script.
    pub fn add_flux_task(&self, name: &str, task: &Value) -> Result<bool, ClientError> {
        let tasks = self.flux_tasks(&[("name", name)])?;
        if tasks.iter().any(|known| known["flux"] == task["flux"]) {
            return Ok(false);
        }
        self.request(Method::POST, &format!("{BASE}{FLUX_TASKS}"), task).map(|_| true)
    }

    /// Changes the configuration of the server, at a path such as `smtp/`. Returns false if an element that it adds is
    /// there already.
    pub fn override_config(&self, path: &str, change: &Value) -> Result<bool, ClientError> {
        match self.send(Method::POST, &format!("{BASE}/config/{path}"), change) {
            Err(ClientError::Refused { cause: Cause::DuplicateElement, .. }) => Ok(false),
            changed => changed.map(|()| true),
        }
    }

    /// Gives a topic the states of events that it does not know. Returns how many there were.
    pub fn restore_events(&self, topic: &str, events: &[Value]) -> Result<u64, ClientError> {
        let path = format!("{}/events", topic_path(topic));
        let response = self.post(&path, &json!({ "events": events }))?;
        Ok(response["restored"].as_u64().unwrap_or_default())
    }

    pub fn alerts(&self, query: &[(&str, &str)]) -> Result<Alerts, ClientError> {
        self.get_lines(&format!("{BASE}/alerts"), query)
    }

    pub fn alert_history(&self, query: &[(&str, &str)]) -> Result<History, ClientError> {
        self.get_lines(&format!("{BASE}/alerts/history"), query)
    }

    pub fn explain_alert(&self, id: &str) -> Result<Explanation, ClientError> {
        self.get_lines(&format!("{BASE}/alerts/explain"), &[("id", id)])
    }

    /// Returns the alerts that were acknowledged.
    pub fn acknowledge(&self, request: &Acknowledgement) -> Result<AcknowledgedAlerts, ClientError> {
        decode(self.post(&format!("{BASE}/alerts/acknowledge"), request)?)
    }

    /// Returns the alerts that were ended.
    pub fn resolve(&self, request: &Resolution) -> Result<Alerts, ClientError> {
        decode(self.post(&format!("{BASE}/alerts/resolve"), request)?)
    }

    pub fn silences(&self) -> Result<Silences, ClientError> {
        self.get_lines(&format!("{BASE}/alerts/silences"), &[])
    }

    pub fn silence(&self, id: &str) -> Result<Silence, ClientError> {
        self.get_lines(&silence_path(id), &[])
    }

    /// Creates a silence, or replaces the one with its ID.
    pub fn put_silence(&self, silence: &impl Serialize) -> Result<Silence, ClientError> {
        decode(self.post(&format!("{BASE}/alerts/silences"), silence)?)
    }

    pub fn end_silence(&self, id: &str) -> Result<(), ClientError> {
        self.delete(&silence_path(id))
    }

    pub fn users(&self) -> Result<Vec<Value>, ClientError> {
        typed(self.items("users", "", &[])?)
    }

    pub fn create_user(&self, user: &NewUser) -> Result<(), ClientError> {
        self.send(Method::POST, &format!("{BASE}/users"), user)
    }

    pub fn update_user(&self, name: &str, change: &UserChange) -> Result<(), ClientError> {
        self.send(Method::PATCH, &user_path(name), change)
    }

    /// Fails if there is no such user, where the server itself would not.
    pub fn delete_user(&self, name: &str) -> Result<(), ClientError> {
        self.json(&user_path(name), &[])?;
        self.delete(&user_path(name))
    }

    /// Takes `DEBUG`, `INFO` and `ERROR`.
    pub fn set_log_level(&self, level: &str) -> Result<(), ClientError> {
        self.send(Method::POST, &format!("{BASE}/loglevel"), &LogLevel { level: level.to_owned() })
    }

    /// A backup of any length.
    pub fn backup(&self) -> Result<Response, ClientError> {
        self.execute(self.http.get(self.url(&format!("{BASE}/storage/backup"))).timeout(Duration::MAX))
    }

    pub fn debug_vars(&self) -> Result<DebugVars, ClientError> {
        self.get(&format!("{BASE}/debug/vars"), &[])
    }

    pub fn debug_vars_raw(&self) -> Result<Vec<u8>, ClientError> {
        self.fetch(self.http.get(self.url(&format!("{BASE}/debug/vars"))))
    }

    /// The lines of the server's log that have these tags, from now on until the server stops.
    pub fn logs(&self, tags: BTreeMap<&str, &str>) -> Result<Response, ClientError> {
        let mut url = self.url("/kapacitor/v1preview/logs");
        url.query_pairs_mut().extend_pairs(tags);
        self.execute(self.http.get(url).timeout(Duration::MAX))
    }
}

/// Items of a list, escaped.
fn typed<T: DeserializeOwned>(items: Vec<Value>) -> Result<Vec<T>, ClientError> {
    printable::escaped(Value::Array(items), Lines::Many).map_err(ClientError::Decode)
}

/// Asks for these fields of each item only.
fn field_query<'a>(fields: &[&'a str]) -> Vec<(&'static str, &'a str)> {
    fields.iter().map(|field| ("fields", *field)).collect()
}

pub fn task_path(id: &str) -> String {
    format!("{BASE}/tasks/{}", escape(id))
}

pub fn template_path(id: &str) -> String {
    format!("{BASE}/templates/{}", escape(id))
}

pub fn topic_path(id: &str) -> String {
    format!("{BASE}/alerts/topics/{}", escape(id))
}

pub fn topic_handlers_path(topic: &str) -> String {
    format!("{}/handlers", topic_path(topic))
}

pub fn topic_handler_path(topic: &str, id: &str) -> String {
    format!("{}/{}", topic_handlers_path(topic), escape(id))
}

fn user_path(name: &str) -> String {
    format!("{BASE}/users/{}", escape(name))
}

pub fn silence_path(id: &str) -> String {
    format!("{BASE}/alerts/silences/{}", escape(id))
}

pub fn routes_path() -> String {
    format!("{BASE}/alerts/routes")
}

pub fn rule_file_path(name: &str) -> String {
    format!("{BASE}/rules/{}", escape(name))
}

pub fn table_path(name: &str) -> String {
    format!("{BASE}/tables/{}", escape(name))
}
