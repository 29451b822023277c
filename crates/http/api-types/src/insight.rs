//! What happened to an alert, why one did not fire, and which rules are noisy.

use crate::values::*;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

objects! {
    "kebab-case"
    /// The way of one group through a task.
    Why {
        task: String,
        at: String as "Time",
        /// How far back the server can see.
        since: String as "Time",
        /// The tags of the group that came closest to notifying. Empty if there is none, or if the alert has no grouping.
        group: BTreeMap<String, String>,
        /// The ID of its alert, if it has fired.
        alert: String,
        /// The first `stop` of the steps. Null if nothing has stopped it.
        stop: Option<String> as "Option<Stop>",
        steps: Vec<Step>,
        /// Limits of the answer, and hints.
        notes: Vec<String>,
    }
    /// The ways of one host through all rules that watch it.
    WhyAll { rules: Vec<Why>, notes: Vec<String>, }
    Step {
        stage: String as "Stage",
        stop: Option<String> as "Option<Stop>",
        text: String,
        /// The time that the text names, written as it is there.
        time: Option<String> as "Option<Time>",
    }

    /// The occurrences of the alerts with one ID.
    Timeline {
        id: String,
        /// How far back the server can see.
        since: String as "Time",
        total: usize as "u64",
        /// The latest first.
        occurrences: Vec<Occurrence>,
    }
    /// An alert from when it leaves OK until it is resolved.
    Occurrence {
        /// Empty if no task raised the alert.
        task: String,
        start: String as "Time",
        /// Null if no recovery is recorded.
        end: Option<String> as "Option<Time>",
        /// The earliest first.
        entries: Vec<TimelineEntry>,
    }
    TimelineEntry {
        time: String as "Time",
        kind: String as "EntryKind",
        text: String,
        /// The alert's new level.
        level: Option<String> as "Option<Level>",
        /// The name of the handler, the integration or the routed receiver.
        receiver: Option<String>,
        /// More than 1 for reminders and repeated events.
        count: u32,
        /// The time of the last of those.
        last: Option<String> as "Option<Time>",
    }

    NoiseReport {
        /// The start of an hour or, more than two days ago, of a day. Later than requested if the counts do not reach back so far.
        start: String as "Time",
        stop: String as "Time",
        rules: Vec<Noise>,
        alerts: Vec<Noise>,
        /// Limits of the counts.
        notes: Vec<String>,
    }
    /// The counts of a rule, or of one of its alerts.
    Noise {
        /// The task, or else the label `alertname`, or else the topic.
        rule: String,
        /// The alert's ID. Empty for a rule.
        id: String,
        /// The notifications that receivers got, including reminders. One that lists several alerts of a rule counts once for it.
        notifications: u64,
        /// How often an alert began to fire.
        firings: u64,
        /// The firings that began within 30 minutes of a recovery.
        flapping: u64,
        /// The firings that ended within 10 minutes, unacknowledged.
        brief: u64,
        savings: Vec<Saving>,
    }
    /// The notifications that a longer pending period would have saved.
    Saving { longer_by: String, notifications: u64, }
}

impl Step {
    /// The text before its time, the time, and the text after it.
    pub fn split(&self) -> Option<(&str, &str, &str)> {
        let time = self.time.as_deref()?;
        let (before, after) = self.text.split_once(time)?;
        Some((before, time, after))
    }
}

impl Noise {
    /// The ID of an alert, after its rule unless it names that. Default IDs are the same in all tasks.
    pub fn title(&self) -> String {
        let names_rule = self.id.strip_prefix(&self.rule).is_some_and(|rest| rest.starts_with([' ', '/']));
        if names_rule { self.id.clone() } else { format!("{} {}", self.rule, self.id).trim_end().to_owned() }
    }

    /// `brief` in percent of the firings.
    pub fn brief_percent(&self) -> u64 {
        self.brief * 100 / self.firings.max(1)
    }
}
