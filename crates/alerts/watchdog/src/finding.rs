//! A problem that exists now, with the stable identity of its alert.

use model::{Level, TagSet};

/// The tag with the kind of an alert, as in Prometheus.
const KIND_TAG: &str = "alertname";

/// The tag that names the member which raised an alert that other members cannot check.
pub const REPORTER_TAG: &str = "reporter";

/// Keeps a batch of events far below the size limit of a proposal.
const MESSAGE_BYTES_MAX: usize = 2000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    MemberDown,
    DiskFull,
    ShardsUnavailable,
    TaskFailing,
    ReceiverFailing,
    SubscriptionSilent,
    SeriesRefused,
    ReceiverUnreachable,
    ReplicaFailing,
}

impl Kind {
    const ALL: [Kind; 9] = [
        Kind::ReceiverUnreachable,
        Kind::ReplicaFailing,
        Kind::MemberDown,
        Kind::DiskFull,
        Kind::ShardsUnavailable,
        Kind::TaskFailing,
        Kind::ReceiverFailing,
        Kind::SubscriptionSilent,
        Kind::SeriesRefused,
    ];

    fn name(self) -> &'static str {
        match self {
            Kind::MemberDown => "member-down",
            Kind::DiskFull => "disk-full",
            Kind::ShardsUnavailable => "shards-unavailable",
            Kind::TaskFailing => "task-failing",
            Kind::ReceiverFailing => "receiver-failing",
            Kind::SubscriptionSilent => "subscription-silent",
            Kind::SeriesRefused => "series-refused",
            Kind::ReceiverUnreachable => "receiver-unreachable",
            Kind::ReplicaFailing => "replica-failing",
        }
    }

    /// `None` for the alerts that others publish to the topic, such as tasks and isolated members.
    pub fn of(id: &str, tags: &TagSet) -> Option<Kind> {
        let name = tags.get(KIND_TAG).filter(|name| id.split(':').next() == Some(name))?;
        Kind::ALL.into_iter().find(|kind| kind.name() == name)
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
    pub fn new(kind: Kind, subject: &[(&str, &str)], level: Level, message: &str, advice: &str) -> Finding {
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
        for kind in Kind::ALL {
            for subject in [&[][..], &[("task", "a:b"), ("handler", "h")]] {
                let finding = Finding::new(kind, subject, Level::Critical, "", "");
                assert_eq!(Kind::of(&finding.id, &finding.tags), Some(kind));
                assert_eq!(Kind::of(&finding.id, &TagSet::empty()), None);
                assert_eq!(Kind::of("cpu:nil", &finding.tags), None);
            }
        }
        assert_eq!(Kind::of("isolated:member=a", &TagSet::new([(KIND_TAG, "isolated")])), None);
    }
}
