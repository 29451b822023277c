//! What a rule group knows of its rules and their alerts. It is the state of the source, and the API shows it.

use super::assessment::{Assessment, Hold, Remarks};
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
    /// Only builds of version 5 use it.
    pub ignored_until: Option<Time>,
    /// About its last result.
    pub remarks: Remarks<HoldOfAll>,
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

/// The only hold that cluster version 5 can store.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HoldOfAll {
    pub notice: String,
    /// The first of the consecutive results that have held alerts.
    pub since: Time,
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
            remarks: match &rule.remarks {
                Remarks::Version6(assessment) => Remarks::Version6(Box::new(assessment.without_alerts())),
                other => other.clone(),
            },
            alerts: BTreeMap::new(),
            ..*rule
        };
        GroupStatus { rules: self.rules.iter().map(|(key, rule)| (*key, health(rule))).collect(), ..*self }
    }
}

impl TrackedAlert {
    /// Whether the series has left the results, and the alert is neither pending nor firing any longer.
    pub fn has_ended(&self) -> bool {
        self.absent_since.is_some() && self.state == AlertState::Inactive
    }
}

impl RuleStatus {
    /// Records an evaluation, apart from its alerts.
    pub fn note(&mut self, time: Time, duration: i64, fault: Option<Fault>, remarks: Remarks<String>) {
        self.evaluated_at = time;
        self.duration = duration;

        match remarks {
            Remarks::None if fault.is_some() => {}
            Remarks::None => self.remarks = Remarks::None,
            Remarks::Version5(notice) => {
                let since = if let Remarks::Version5(earlier) = &self.remarks { earlier.since } else { time };
                self.remarks = Remarks::Version5(HoldOfAll { notice, since });
            }
            Remarks::Version6(assessment) => self.remarks = Remarks::Version6(assessment),
        }

        let since = self.failure.as_ref().map_or(time, |failure| failure.since.min(time));
        self.failure = fault.map(|fault| Failure { fault, since });
        if self.failure.is_none() {
            self.succeeded_at = Some(time);
        }
    }

    /// Those that are pending or firing.
    pub fn active_alerts(&self) -> impl Iterator<Item = &TrackedAlert> {
        self.alerts.values().filter(|alert| alert.state != AlertState::Inactive)
    }

    /// That of its most advanced alert.
    pub fn state(&self) -> AlertState {
        self.alerts.values().map(|alert| alert.state).max().unwrap_or(AlertState::Inactive)
    }

    pub fn assessment(&self) -> Option<&Assessment> {
        self.remarks.assessment()
    }

    /// What its last result has held, and why.
    pub fn notice(&self) -> Option<&str> {
        match &self.remarks {
            Remarks::None => None,
            Remarks::Version5(hold) => Some(&hold.notice),
            Remarks::Version6(assessment) => assessment.notice.as_deref(),
        }
    }

    /// The hold of an alert that its last result has left as it was.
    pub fn hold(&self, tags: &TagSet) -> Option<Hold> {
        let Remarks::Version5(HoldOfAll { since, .. }) = self.remarks else {
            return self.assessment()?.held.get(tags).copied();
        };
        Some(Hold { certain_at: since, waited: self.succeeded_at?.saturating_sub(since) })
    }

    /// Whether [`Self::alerts`] follows from its latest evaluation, without doubt.
    pub fn is_current(&self) -> bool {
        let doubt = self.assessment().and_then(|assessment| assessment.general_doubt(self.evaluated_at));
        self.failure.is_none() && self.notice().is_none() && doubt.is_none()
    }
}
