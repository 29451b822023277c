//! A problem that exists now, with the stable identity of its alert.

use model::{Level, TagSet};

/// The tag with the kind of an alert, as in Prometheus.
const KIND_TAG: &str = "alertname";

/// The tag that names the member which raised an alert that other members cannot check.
pub const REPORTER_TAG: &str = "reporter";

/// Keeps a batch of events far below the size limit of a proposal.
const MESSAGE_BYTES_MAX: usize = 2000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FindingKind {
    MemberDown,
    DiskFull,
    DiskSlow,
    ShardsUnavailable,
    TaskFailing,
    ReceiverFailing,
    SubscriptionSilent,
    SeriesRefused,
    ReceiverUnreachable,
    ReplicaFailing,
    MemberStalled,
    GroupStopped,
    RedundancyReduced,
    ServiceUnusable,
    AlertsUnlisted,
    StoreFailing,
    RulesFailing,
    RulesHolding,
}

impl FindingKind {
    const ALL: [FindingKind; 18] = [
        FindingKind::ReceiverUnreachable,
        FindingKind::ReplicaFailing,
        FindingKind::MemberDown,
        FindingKind::DiskFull,
        FindingKind::DiskSlow,
        FindingKind::ShardsUnavailable,
        FindingKind::TaskFailing,
        FindingKind::ReceiverFailing,
        FindingKind::SubscriptionSilent,
        FindingKind::SeriesRefused,
        FindingKind::MemberStalled,
        FindingKind::GroupStopped,
        FindingKind::RedundancyReduced,
        FindingKind::ServiceUnusable,
        FindingKind::AlertsUnlisted,
        FindingKind::StoreFailing,
        FindingKind::RulesFailing,
        FindingKind::RulesHolding,
    ];

    fn name(self) -> &'static str {
        match self {
            FindingKind::MemberDown => "member-down",
            FindingKind::DiskFull => "disk-full",
            FindingKind::DiskSlow => "disk-slow",
            FindingKind::ShardsUnavailable => "shards-unavailable",
            FindingKind::TaskFailing => "task-failing",
            FindingKind::ReceiverFailing => "receiver-failing",
            FindingKind::SubscriptionSilent => "subscription-silent",
            FindingKind::SeriesRefused => "series-refused",
            FindingKind::ReceiverUnreachable => "receiver-unreachable",
            FindingKind::ReplicaFailing => "replica-failing",
            FindingKind::MemberStalled => "member-stalled",
            FindingKind::GroupStopped => "group-stopped",
            FindingKind::RedundancyReduced => "redundancy-reduced",
            FindingKind::ServiceUnusable => "service-unusable",
            FindingKind::AlertsUnlisted => "alerts-unlisted",
            FindingKind::StoreFailing => "store-failing",
            FindingKind::RulesFailing => "rules-failing",
            FindingKind::RulesHolding => "rules-holding",
        }
    }

    /// `None` for the alerts that others publish to the topic, such as tasks and isolated members.
    pub fn of(id: &str, tags: &TagSet) -> Option<FindingKind> {
        let name = tags.get(KIND_TAG).filter(|name| id.split(':').next() == Some(name))?;
        FindingKind::ALL.into_iter().find(|kind| kind.name() == name)
    }
}

#[derive(Clone, Debug)]
pub struct Finding {
    /// `KIND:TAG=VALUE,TAG=VALUE`
    pub id: String,
    pub tags: TagSet,
    pub level: Level,
    pub message: String,
    pub advice: String,
}

impl Finding {
    /// The tags in `subject` distinguish it from other findings of its kind.
    pub fn new(
        kind: FindingKind,
        subject: &[(&str, &str)],
        level: Level,
        message: &str,
        advice: &str,
    ) -> Finding {
        let pairs: Vec<String> = subject.iter().map(|(key, value)| format!("{key}={value}")).collect();
        let separator = if pairs.is_empty() { "" } else { ":" };
        Finding {
            id: format!("{}{separator}{}", kind.name(), pairs.join(",")),
            tags: TagSet::new(subject.iter().copied().chain([(KIND_TAG, kind.name())])),
            level,
            message: format!("Farad: {}", alert_types::clip(message, MESSAGE_BYTES_MAX)),
            advice: advice.to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_own_alerts_are_recognized() {
        for kind in FindingKind::ALL {
            for subject in [&[][..], &[("task", "a:b"), ("handler", "h")]] {
                let finding = Finding::new(kind, subject, Level::Critical, "", "");
                assert_eq!(FindingKind::of(&finding.id, &finding.tags), Some(kind));
                assert_eq!(FindingKind::of(&finding.id, &TagSet::empty()), None);
                assert_eq!(FindingKind::of("cpu:nil", &finding.tags), None);
            }
        }
        assert_eq!(FindingKind::of("isolated:member=a", &TagSet::new([(KIND_TAG, "isolated")])), None);
    }
}
