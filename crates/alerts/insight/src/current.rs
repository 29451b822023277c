//! The messages of firing alerts with their latest values. With `.stateChangesOnly()`, a record has those of the last change.

use alerting::Alert;
use alerting::plan::LatestValues;
use engine::Engine;

/// Alerts that one request asks the shards about.
const ASKED_MAX: usize = 1000;

/// Collects the alerts that a response shows.
#[derive(Default)]
pub struct ShownAlerts(Vec<Alert>);

pub struct CurrentMessages(LatestValues);

impl ShownAlerts {
    pub fn add(&mut self, alert: &Alert) {
        if alert.is_firing() && !alert.source.task.is_empty() && self.0.len() < ASKED_MAX {
            self.0.push(alert.clone());
        }
    }

    pub async fn fetch(self, engine: &Engine) -> CurrentMessages {
        if self.0.is_empty() {
            return CurrentMessages(LatestValues::new());
        }
        CurrentMessages(engine.latest_values(self.0).await)
    }
}

impl CurrentMessages {
    /// `None` if the record's message is the latest, or the alert's shard has not responded.
    pub fn get(&self, task: &str, id: &str) -> Option<&str> {
        self.0.get(&(task.into(), id.into())).map(|event| event.state.message.as_str())
    }
}
