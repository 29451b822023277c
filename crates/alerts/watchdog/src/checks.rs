//! Turns what the status, the task views and the counters report into findings.

use crate::counters::{Counters, Key, MemberCounts};
use crate::finding::{Finding, FindingKind, REPORTER_TAG};
use crate::transitions::FiringAlerts;
use catalog::Catalog;
use engine::Engine;
use engine::status::problems::format::list;
use engine::status::{Problem, Severity, Subject};
use engine::unread::Reason;
use model::Level;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// Members that are down or have a full disk or failing replicas, and one finding for all shards that accept no writes.
pub fn cluster(problems: &[Problem]) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut shards = Vec::new();
    for problem @ Problem { severity, what, advice, subject, .. } in problems {
        let level = if *severity == Severity::Critical { Level::Critical } else { Level::Warning };
        match subject {
            Some(Subject::MemberDown(name)) => {
                findings.push(Finding::new(
                    FindingKind::MemberDown,
                    &[("member", name)],
                    level,
                    what,
                    advice,
                ));
            }
            Some(Subject::DiskFailure(name)) => {
                findings.push(Finding::new(
                    FindingKind::DiskFull,
                    &[("member", name)],
                    Level::Critical,
                    what,
                    advice,
                ));
            }
            Some(Subject::ReplicasFailing(name)) => {
                findings.push(Finding::new(
                    FindingKind::ReplicaFailing,
                    &[("member", name)],
                    level,
                    what,
                    advice,
                ));
            }
            Some(Subject::ShardsUnavailable) => shards.push(problem),
            None => {}
        }
    }

    if !shards.is_empty() {
        let (what, advice): (Vec<&str>, Vec<&str>) =
            shards.iter().map(|problem| (&*problem.what, &*problem.advice)).unzip();
        let what = what.join("; ");
        let advice = advice.join("; ");
        findings.push(Finding::new(FindingKind::ShardsUnavailable, &[], Level::Critical, &what, &advice));
    }
    findings
}

/// Enabled tasks that show an error.
pub async fn tasks(engine: &Engine) -> Vec<Finding> {
    let views = engine.task_views().await;
    let enabled = views.iter().filter(|view| view.task.status == catalog::Status::Enabled);
    let failing = enabled.filter_map(|view| {
        let id = &*view.task.id;
        let error = Some(view.error()).filter(|error| !error.is_empty())?;
        let message = format!("task {id} is failing: {error}");
        let advice = format!("kapacitor show {id}");
        Some(Finding::new(FindingKind::TaskFailing, &[("task", id)], Level::Critical, &message, &advice))
    });
    failing.collect()
}

/// Handlers whose deliveries are being retried, or were dropped within `window`.
pub fn receivers(catalog: &Catalog, dropped: &mut Counters, window: Duration, now: Instant) -> Vec<Finding> {
    let mut all = catalog.alerting().health(engine::clock::wall());
    all.retain(|(topic, handler), _| catalog.alerting().handler(topic, handler).is_some());
    dropped.update(
        all.iter().map(|(&(topic, handler), health)| ((topic.clone(), handler.clone()), health.lost)),
        now,
    );

    let failures = all.into_iter().filter_map(|((topic, handler), health)| {
        let has_dropped = dropped.is_active(&(topic.clone(), handler.clone()), window, now) == Some(true);
        let loss = if has_dropped {
            health.loss.map(|why| format!("notifications were dropped: {why}"))
        } else {
            None
        };
        let why = health.retrying.map(str::to_owned).or(loss)?;
        Some((&**topic, &**handler, why))
    });

    let finding = |(topic, handler, why): (&str, &str, String)| {
        let message = format!("handler {handler} of topic {topic} is failing: {why}");
        let advice =
            "check the receiver and the handler's settings; kapacitor alerts lists what was not delivered";
        // In silences, `topic` is the topic of the alert itself.
        let subject = [("source_topic", topic), ("handler", handler)];
        Finding::new(FindingKind::ReceiverFailing, &subject, Level::Critical, &message, advice)
    };
    failures.map(finding).collect()
}

/// Receivers to which other members deliver, because this one cannot connect.
pub fn egress(engine: &Engine, me: &str) -> Vec<Finding> {
    let finding = |(address, handlers): (String, Vec<_>)| {
        let Problem { what, advice, .. } =
            engine::status::problems::services::unreachable(me, &address, &handlers);
        let finding = Finding::new(
            FindingKind::ReceiverUnreachable,
            &[("member", me), ("address", &address)],
            Level::Warning,
            &what,
            &advice,
        );
        Finding { tags: finding.tags.with(REPORTER_TAG, me), ..finding }
    };
    engine.deliverer.unreachable().into_iter().map(finding).collect()
}

/// The databases that stream tasks read, each with the InfluxDBs that are configured to forward it.
fn subscribed(engine: &Engine) -> BTreeMap<Key, Vec<String>> {
    let tasks = engine.host.router.tasks();
    let influxdbs = engine.host.effects.influx.load();
    let streams = tasks.iter().filter(|task| task.queries.is_empty());
    let mut read: BTreeSet<Key> = streams.flat_map(|task| task.dbrps.iter().cloned()).collect();
    for target in tasks.iter().flat_map(|task| &task.loopbacks) {
        read.remove(&(target.db.clone(), target.rp.clone()));
    }

    let mut sources: BTreeMap<Key, Vec<String>> = BTreeMap::new();
    for (name, named) in influxdbs.iter() {
        let Some(settings) = &named.subscriptions else { continue };
        let is_selected =
            |(db, rp): &&Key| influx::is_selected(&settings.included, &settings.excluded, db, rp);
        for key in read.iter().filter(is_selected) {
            sources.entry(key.clone()).or_default().push(name.clone());
        }
    }
    sources
}

/// Subscribed databases of which no member has received a point within `window`.
pub async fn subscriptions(
    engine: &Engine,
    (by_member, received): &mut (MemberCounts, Counters),
    firing: &FiringAlerts,
    window: Duration,
    now: Instant,
) -> Vec<Finding> {
    let sources = subscribed(engine);
    if !sources.is_empty() {
        for (member, ingress) in engine.ingress_by_member().await {
            by_member.report(
                member,
                ingress.into_iter().map(|input| ((input.db.into(), input.rp.into()), input.points)),
            );
        }
    }

    received.update(sources.keys().map(|key| (key.clone(), by_member.sum(key))), now);
    let silent = sources.iter().filter_map(|(key @ (db, rp), influxdbs)| {
        let finding = Finding::new(
            FindingKind::SubscriptionSilent,
            &[("database", db), ("retention_policy", rp)],
            Level::Warning,
            &format!("the subscription to InfluxDB {} delivers no points of {db}.{rp}", list(influxdbs, "and")),
            "check that points are written to InfluxDB, and that it reaches the destinations in SHOW SUBSCRIPTIONS; \
             if this database does not come from InfluxDB, list it in [influxdb.excluded-subscriptions]",
        );

        // After a restart or a failover, only a point resolves the alert.
        let is_active = received.is_active(key, window, now).unwrap_or(!firing.contains_key(&finding.id));
        (!is_active).then_some(finding)
    });
    silent.collect()
}

/// Databases of which this member has refused new series within `window`.
pub fn series(
    engine: &Engine,
    me: &str,
    refused: &mut Counters,
    window: Duration,
    now: Instant,
) -> Vec<Finding> {
    let unread = engine.stats().unread.into_iter().filter(|(_, reason, _)| *reason == Reason::TooManySeries);
    let points: Vec<(Key, u64)> = unread.map(|(db, _, points)| ((db, "".into()), points)).collect();
    refused.update(points.clone(), now);

    let active = points.iter().filter(|(key, _)| refused.is_active(key, window, now) == Some(true));
    let finding = |((db, _), _): &(Key, u64)| {
        let finding = Finding::new(
            FindingKind::SeriesRefused,
            &[("database", db)],
            Level::Critical,
            &engine::describe_series_refusal(me, db),
            engine::SERIES_LIMIT_ADVICE,
        );
        Finding { tags: finding.tags.with(REPORTER_TAG, me), ..finding }
    };
    active.map(finding).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use engine::status::{ClusterStatus, GroupView, MemberStatus, MemberView, ShardView, State};

    #[test]
    fn missing_members_and_leaderless_shards_are_found() {
        let member = |(id, status): (&str, MemberStatus)| MemberView {
            id: id.to_owned(),
            name: format!("k-{id}"),
            status,
            ..MemberView::default()
        };

        let members = [("a", MemberStatus::Alive), ("b", MemberStatus::Down), ("c", MemberStatus::Left)];
        let group = GroupView { voters: ["a", "b", "c"].map(str::to_owned).into(), ..GroupView::default() };
        let mut status = ClusterStatus {
            state: State::Initialized,
            members: members.map(member).into(),
            shards: (0..3)
                .map(|shard| ShardView { shard, group: group.clone(), ..ShardView::default() })
                .collect(),
            ..ClusterStatus::default()
        };
        status.details.lost_shards.insert(2);

        let findings = cluster(&status.concluded().problems);
        let found: Vec<(&str, Level)> =
            findings.iter().map(|finding| (&*finding.id, finding.level)).collect();
        let expected = [
            ("member-down:member=k-b", Level::Critical),
            ("member-down:member=k-c", Level::Warning),
            ("shards-unavailable", Level::Critical),
        ];
        assert_eq!(found, expected);

        let message = &findings[2].message;
        assert!(
            message.contains("shard 2 is lost") && message.contains("shards 0 and 1 without a leader"),
            "{message}"
        );
    }
}
