//! Turns what the status, the task views and the counters report into findings.

use crate::counters::{Counters, Key, MemberCounts};
use crate::finding::{Finding, FindingKind, REPORTER_TAG};
use crate::transitions::FiringAlerts;
use catalog::Catalog;
use catalog::capacity::Account;
use engine::Engine;
use engine::status::problems::format::list;
use engine::status::{Problem, Severity, Subject};
use engine::unread::Reason;
use model::Level;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// The findings for the problems in the status. Problems with the same alert share one finding.
pub fn cluster(problems: &[Problem]) -> Vec<Finding> {
    let mut causes: Vec<(StatusAlert<'_>, Vec<&Problem>)> = Vec::new();
    for problem in problems {
        for alert in alerts_for(problem) {
            match causes.iter_mut().find(|(known, _)| *known == alert) {
                Some((_, problems)) => problems.push(problem),
                None => causes.push((alert, vec![problem])),
            }
        }
    }

    // A member that fails also reduces the redundancy, which needs no second alert.
    if causes.iter().any(|(alert, _)| matches!(alert.tag, Some(("member", _)))) {
        causes.retain(|(alert, _)| alert.kind != FindingKind::RedundancyReduced);
    }

    let findings = causes.into_iter().map(|(alert, problems)| {
        let what: Vec<&str> = problems.iter().map(|problem| &*problem.what).collect();
        let mut advice: Vec<&str> = problems.iter().map(|problem| &*problem.advice).collect();
        advice.dedup();
        Finding::new(alert.kind, alert.tag.as_slice(), alert.level, &what.join("; "), &advice.join("; "))
    });
    findings.collect()
}

/// The built-in alert that reports a problem of the status.
#[derive(PartialEq)]
struct StatusAlert<'p> {
    kind: FindingKind,
    tag: Option<(&'static str, &'p str)>,
    level: Level,
}

fn alerts_for(problem: &Problem) -> Vec<StatusAlert<'_>> {
    let Some(subject) = &problem.subject else { return Vec::new() };
    let level = if problem.severity == Severity::Critical { Level::Critical } else { Level::Warning };
    let of_cluster = |kind, level| StatusAlert { kind, tag: None, level };
    let of_member = |kind, name, level| StatusAlert { kind, tag: Some(("member", name)), level };

    match subject {
        Subject::MemberDown(name) => vec![of_member(FindingKind::MemberDown, name, level)],
        Subject::DiskFailure(name) => vec![of_member(FindingKind::DiskFull, name, Level::Critical)],
        Subject::ReplicasFailing(name) => vec![of_member(FindingKind::ReplicaFailing, name, level)],
        Subject::MembersStalled(names) => {
            names.iter().map(|name| of_member(FindingKind::MemberStalled, name, Level::Critical)).collect()
        }
        Subject::ShardsUnavailable => vec![of_cluster(FindingKind::ShardsUnavailable, level)],
        Subject::GroupStopped => vec![of_cluster(FindingKind::GroupStopped, level)],
        // Replicas that are being copied must not page anybody.
        Subject::RedundancyReduced => vec![of_cluster(FindingKind::RedundancyReduced, Level::Warning)],
        Subject::ServiceUnusable(name) => {
            vec![StatusAlert { kind: FindingKind::ServiceUnusable, tag: Some(("service", name)), level }]
        }
        // `receivers` reports the first. Nothing can be published without quorum: the member raises `isolated` itself, or
        // else its heartbeat stops.
        Subject::ReceiverFailing | Subject::NoQuorum => Vec::new(),
        // `rule_groups` reports these, and keeps them while a member does not respond.
        Subject::StoreFailing(_) | Subject::RulesFailing | Subject::RulesHolding => Vec::new(),
    }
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

/// Sources that exceed their share of the memory for alerts.
pub fn floods(catalog: &Catalog) -> Vec<Finding> {
    catalog.alerting().floods().map(|account| flood(catalog, account)).collect()
}

fn flood(catalog: &Catalog, account: &Account) -> Finding {
    let subject = match account {
        Account::Task(task) => ("task", &**task),
        Account::Topic(topic) => ("source_topic", &**topic),
    };

    let mut message = format!(
        "{account} has too many firing alerts: new ones reach handlers, but are not listed or routed"
    );
    if *account == Account::Topic(catalog::received::RECEIVED.into())
        && let Some(rule) = catalog.alerting().largest_rule()
    {
        message = format!("{message}; its largest rule is {rule}");
    }

    let advice = "remove tags with many values from the rule's alerts, resolve those that cannot recover, or add memory";
    Finding::new(FindingKind::AlertsUnlisted, &[subject], Level::Critical, &message, advice)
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

/// This member's disk, if its flushes are slow.
pub fn slow_disk(engine: &Engine, me: &str) -> Option<Finding> {
    let Problem { what, advice, .. } = engine.slow_disk(me)?;
    let finding = Finding::new(FindingKind::DiskSlow, &[("member", me)], Level::Warning, &what, &advice);
    Some(Finding { tags: finding.tags.with(REPORTER_TAG, me), ..finding })
}

/// The databases that stream tasks read, each with the InfluxDBs that are expected to forward it.
fn subscribed(engine: &Engine) -> BTreeMap<Key, Vec<String>> {
    let tasks = engine.running_tasks();
    let influxdbs = engine.influxdbs();
    let streams = tasks.iter().filter(|task| task.queries.is_empty());
    let mut read: BTreeSet<Key> = streams.flat_map(|task| task.dbrps.iter().cloned()).collect();
    for target in tasks.iter().flat_map(|task| &task.loopbacks) {
        read.remove(&(target.db.clone(), target.rp.clone()));
    }

    let mut sources: BTreeMap<Key, Vec<String>> = BTreeMap::new();
    for (name, named) in influxdbs.iter().filter(|(_, named)| engine.expects_influxdb(named)) {
        let Some(settings) = &named.subscriptions else { continue };
        for key in read.iter().filter(|(db, rp)| settings.selects(db, rp)) {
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

    // Points without a retention policy reach the tasks that read `autogen`.
    let points = |key: &Key| {
        let (db, rp) = key;
        let without_policy =
            if **rp == *model::AUTOGEN { by_member.sum(&(db.clone(), "".into())) } else { 0 };
        by_member.sum(key) + without_policy
    };
    received.update(sources.keys().map(|key| (key.clone(), points(key))), now);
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
    use engine::status::{ClusterStatus, GroupView, MemberStatus, MemberView, ServiceView, ShardView, State};
    use test_engine::{Member, until, with_influxdb};

    /// The alerts and their levels after `change` to a healthy cluster of the members a, b and c.
    fn alerts_after(change: impl FnOnce(&mut ClusterStatus)) -> Vec<String> {
        let voters: Vec<String> = ["a", "b", "c"].map(str::to_owned).into();
        let member =
            |id: &String| MemberView { id: id.clone(), status: MemberStatus::Alive, ..MemberView::default() };
        let members = voters.iter().map(member).collect();
        let group = GroupView { leader: Some("a".to_owned()), voters, ..GroupView::default() };
        let mut status = ClusterStatus {
            state: State::Initialized,
            members,
            control: group.clone(),
            shards: vec![ShardView { group, ..ShardView::default() }],
            replication_factor: 3,
            ..ClusterStatus::default()
        };

        change(&mut status);
        let findings = cluster(&status.concluded().problems);
        findings.iter().map(|finding| format!("{} {:?}", finding.id, finding.level)).collect()
    }

    #[test]
    fn each_critical_cause_raises_one_alert() {
        let stalled = ["member-stalled:member=b Critical"];
        assert_eq!(alerts_after(|status| status.members[1].silent = true), stalled);
        assert_eq!(alerts_after(|status| status.details.stalled = ["b".to_owned()].into()), stalled);

        for (error, expected) in
            [(engine::status::FLUSHES_HANG, stalled), ("no space", ["disk-full:member=b Critical"])]
        {
            let alerts = alerts_after(|status| {
                status.details.stalled.insert("b".to_owned());
                status.details.disk_failures.insert("b".to_owned(), error.to_owned());
            });
            assert_eq!(alerts, expected);
        }

        let alerts = alerts_after(|status| status.control.fatal = Some("b: I/O error".to_owned()));
        assert_eq!(alerts, ["group-stopped Critical"]);

        let slack = ServiceView { name: "slack".to_owned(), ..ServiceView::default() };
        let alerts = alerts_after(|status| status.members[1].unusable_services.push(slack));
        assert_eq!(alerts, ["service-unusable:service=slack Critical"]);
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_single_server_finds_its_slow_and_full_disk() {
        let dir = tempfile::tempdir().expect("a directory");
        let member = Member::open_with(dir.path(), |options| options.log_segment_bytes = 64 << 10).await;
        member.define("t", "stream|from()|httpOut('last')").await;
        let log = member.engine.disk().0;

        log.slow_down(Duration::from_millis(500));
        let slow = test_support::until_async("a slow disk", async || {
            member.write("m v=1 1").await;
            slow_disk(&member.engine, "a")
        });
        assert_eq!(slow.await.id, "disk-slow:member=a");

        log.slow_down(Duration::ZERO);
        log.set_disk_full(true);
        let line = format!("m text=\"{}\" 1", "x".repeat(3000));
        test_support::until_async("a refusal", async || member.try_write(&line).await.is_err()).await;
        let full = cluster(&member.engine.cluster_status().await.problems).remove(0);
        assert_eq!(
            (FindingKind::of(&full.id, &full.tags), full.level),
            (Some(FindingKind::DiskFull), Level::Critical)
        );
        log.set_disk_full(false);
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn an_absent_influxdb_is_a_source_only_if_it_is_configured() {
        for (is_assumed, sources) in [(true, 0), (false, 1)] {
            let settings = engine::Subscriptions {
                included: BTreeMap::new(),
                excluded: BTreeMap::new(),
                protocol: "http".to_owned(),
                udp: engine::UdpSettings::default(),
                address: "127.0.0.1:1".to_owned(),
                with_tokens: false,
                path: String::new(),
                of_each_member: false,
                interval: Duration::from_mins(1),
                is_assumed,
            };
            let dir = tempfile::tempdir().expect("a directory");
            let url = format!("http://127.0.0.1:{}", test_support::free_port());
            let member = Member::open_with(dir.path(), with_influxdb(&url, Some(settings))).await;
            member.define("t", "stream|from()|httpOut('last')").await;

            until("a failed request", || member.engine.influx_views()[0].answers == Some(false)).await;
            assert_eq!(subscribed(&member.engine).len(), sources);
            member.stop().await;
        }
    }

    #[test]
    fn a_flood_is_named_until_it_has_capacity() {
        let report = |id: u32| {
            let state = model::EventState {
                id: id.to_string(),
                message: String::new(),
                details: String::new(),
                time: 0,
                duration: 0,
                level: Level::Critical,
            };
            let tags = model::TagSet::new([("alertname", if id == 0 { "Quiet" } else { "Flood" })]);
            let event = catalog::received::event(state, Level::Ok, tags, Vec::new());
            (std::sync::Arc::new(event), i64::MAX)
        };
        let alerts = (0..300).map(report).collect();
        let flood = catalog::Command::ReceiveAlerts { alerts, now: 0, limits: Default::default() };
        let limit = |bytes_max| catalog::Command::LimitAlerts { member: 1, bytes_max };

        let mut catalog = Catalog::new();
        catalog.apply(1, &limit(100_000)).unwrap();
        catalog.apply(2, &flood).unwrap();
        assert_eq!(floods(&catalog)[0].id, "alerts-unlisted:source_topic=alertmanager");
        assert!(floods(&catalog)[0].message.ends_with("its largest rule is Flood"));

        catalog.apply(3, &limit(200_000)).unwrap();
        assert!(floods(&catalog).is_empty());
    }

    #[test]
    fn planned_stops_and_rebalancing_are_warnings() {
        let stopped = alerts_after(|status| status.members[1].status = MemberStatus::Left);
        assert_eq!(stopped, ["member-down:member=b Warning"]);

        let copying = alerts_after(|status| status.shards[0].group.voters.truncate(1));
        assert_eq!(copying, ["redundancy-reduced Warning"]);
    }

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
            ("shards-unavailable", Level::Critical),
            ("member-down:member=k-b", Level::Critical),
            ("member-down:member=k-c", Level::Warning),
        ];
        assert_eq!(found, expected);

        let message = &findings[0].message;
        assert!(
            message.contains("shard 2 is lost") && message.contains("shards 0 and 1 without a leader"),
            "{message}"
        );
    }
}
