//! A container at one moment: its identity, state and resource usage.

use crate::metrics as m;
use crate::usage::Usage;
use jiff::Timestamp;
use serde_json::Value;

#[derive(Debug)]
pub struct Container {
    pub id: String,
    pub name: String,
    pub image: String,
    /// Those of its labels that are to be shown.
    pub labels: Vec<(String, String)>,
    /// `running`, `paused`, `exited` and others.
    pub status: String,
    pub running: bool,
    /// `healthy`, `unhealthy` or `starting`, if it has a health check.
    pub health: Option<String>,
    pub usage: Usage,
}

impl Container {
    /// Reads Docker's response to `GET /containers/ID/json`.
    pub fn new(id: String, facts: &Value, labels: &[String], usage: Usage) -> Container {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let state = &facts["State"];
        let label =
            |name: &String| Some((name.clone(), facts["Config"]["Labels"][name].as_str()?.to_owned()));
        let health = state["Health"]["Status"].as_str().filter(|health| !matches!(*health, "" | "none"));

        let mut container = Container {
            id,
            name: text(&facts["Name"]).trim_start_matches('/').to_owned(),
            image: text(&facts["Config"]["Image"]),
            labels: labels.iter().filter_map(label).collect(),
            status: text(&state["Status"]),
            running: is_running(facts),
            health: health.map(str::to_owned),
            usage,
        };
        container.add_state(facts);
        container
    }

    fn add_state(&mut self, facts: &Value) {
        let state = &facts["State"];
        let healthy = self.health.as_ref().map(|health| health != "unhealthy");
        let usage = &mut self.usage;
        if self.running {
            usage.set("last_seen", None, 1);
        }

        usage.set("is_up", None, self.running.into());
        usage.set("healthy", None, healthy.unwrap_or(self.running).into());
        usage.sample(&m::RUNNING, "", self.running.into());
        usage.sample(&m::OOM_KILLED, "", (state["OOMKilled"] == true).into());

        let started = state["StartedAt"].as_str().and_then(|time| time.parse::<Timestamp>().ok());
        let started = started.and_then(|time| u64::try_from(time.as_nanosecond()).ok());
        for (family, value) in [
            (&m::STARTED, started),
            (&m::RESTARTS, facts["RestartCount"].as_u64()),
            (&m::EXIT_CODE, state["ExitCode"].as_u64().filter(|_| !self.running)),
            (&m::HEALTHY, healthy.map(u64::from)),
            (&m::FAILING, state["Health"]["FailingStreak"].as_u64().filter(|_| healthy.is_some())),
        ] {
            if let Some(value) = value {
                usage.sample(family, "", value);
            }
        }
    }
}

/// A container that Docker is about to restart has no process.
pub fn is_running(facts: &Value) -> bool {
    facts["State"]["Running"] == true && facts["State"]["Restarting"] != true
}
