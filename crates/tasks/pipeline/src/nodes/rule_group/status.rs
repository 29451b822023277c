//! What a rule group knows of its rules and their alerts. It is the state of the source, and the API shows it.

use super::evaluation::{Fault, ResultAlert};
use model::{TagSet, Time};
use prometheus_rules::RuleKey;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct GroupStatus {
    /// The time of the evaluation that awaits its response.
    pub running_since: Option<Time>,
    /// The time of the last complete evaluation.
    pub evaluated_at: Option<Time>,
    /// Only those that have had a result. It may also have [`RuleKey::ALERTS`].
    pub rules: BTreeMap<RuleKey, RuleStatus>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RuleStatus {
    pub evaluated_at: Time,
    /// Of that evaluation, in nanoseconds.
    pub duration: i64,
    pub failure: Option<Failure>,
    pub succeeded_at: Option<Time>,
    /// After an outage, results are ignored until this time.
    pub ignored_until: Option<Time>,
    /// While it is set, results resolve no alert.
    pub unwritten_input: Option<UnwrittenInput>,
    /// By their tags.
    pub alerts: BTreeMap<TagSet, TrackedAlert>,
}

/// The latest of a rule's consecutive failures.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Failure {
    pub fault: Fault,
    /// The time of the first one.
    pub since: Time,
}

/// A recorded metric that a rule reads, and whose series may be missing because they could not be written.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct UnwrittenInput {
    pub metric: String,
    /// The latest evaluation that has found it so.
    pub latest: Time,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TrackedAlert {
    /// As of the last result that had it.
    pub latest: ResultAlert,
    /// What its alert node has made of it.
    pub state: AlertState,
    /// The start of its pending period.
    pub active_at: Time,
    /// The time of the first result that has lacked it.
    pub absent_since: Option<Time>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum AlertState {
    Inactive,
    Pending,
    Firing,
}

impl AlertState {
    pub fn name(self) -> &'static str {
        match self {
            AlertState::Inactive => "inactive",
            AlertState::Pending => "pending",
            AlertState::Firing => "firing",
        }
    }
}

impl GroupStatus {
    /// Of the latest evaluation of each rule, in nanoseconds.
    pub fn duration(&self) -> i64 {
        self.rules.values().map(|rule| rule.duration).sum()
    }

    pub fn without_alerts(&self) -> GroupStatus {
        let health = |rule: &RuleStatus| RuleStatus {
            failure: rule.failure.clone(),
            unwritten_input: rule.unwritten_input.clone(),
            alerts: BTreeMap::new(),
            ..*rule
        };
        GroupStatus { rules: self.rules.iter().map(|(key, rule)| (*key, health(rule))).collect(), ..*self }
    }
}

impl RuleStatus {
    /// Those that are pending or firing.
    pub fn active_alerts(&self) -> impl Iterator<Item = &TrackedAlert> {
        self.alerts.values().filter(|alert| alert.state != AlertState::Inactive)
    }

    /// That of its most advanced alert.
    pub fn state(&self) -> AlertState {
        self.alerts.values().map(|alert| alert.state).max().unwrap_or(AlertState::Inactive)
    }

    /// Whether [`Self::alerts`] follows from its latest evaluation.
    pub fn is_current(&self) -> bool {
        self.failure.is_none() && self.ignored_until.is_none() && self.unwritten_input.is_none()
    }
}
