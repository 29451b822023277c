//! Timers below a query run only while it gives results.

use crate::checkpoint::SavedTask;
use crate::compile::compile;
use crate::fixture::Store;
use crate::node::NodeResponse;
use crate::nodes::query::response::{End, Part, Series};
use crate::observation::GroupSelector;
use crate::observed::Gap;
use crate::task::RestoredLevels;
use crate::{Effects, Lifetimes, Server, Shard, Task};
use model::units::SECOND;
use model::{Column, TagSet, Time};
use std::collections::BTreeMap;
use std::sync::Arc;
use tick::{Mode, TaskType};

const DEADMAN: &str = "deadman(0.0, 4s)";
const NOTHING: [&str; 0] = [];

#[derive(Clone, Copy)]
enum Database<'a> {
    /// Returns a point for each of these hosts, which is three seconds old.
    Has(&'a [&'a str]),
    Fails,
    Hangs,
}

struct Fixture {
    shard: Shard,
    task: Arc<Task>,
    store: Store,
    now: Time,
    index: u64,
}

fn empty(lifetimes: Lifetimes) -> Shard {
    Shard::new(0, 1, jiff::tz::TimeZone::UTC, None).with_lifetimes(lifetimes)
}

impl Fixture {
    fn new(alert: &str, ttl: i64) -> Fixture {
        let query = "batch|query('SELECT v FROM db.rp.m').period(3s).every(1s).groupBy('host')";
        let id = r#"[{{ index .Tags "host" }}]"#;
        let script = format!("{query}|{alert}.id('{id}').stateChangesOnly().topic('t')");
        let program = tick::parse(&script).expect("a script");
        let compiled = compile(&program, TaskType::Batch, &BTreeMap::new(), Mode::Task).expect("it compiles");
        let dbrps = vec![("db".into(), "rp".into())];
        let task = Task::build("t".into(), dbrps, compiled.graph, &Server::default(), 1);
        let task = Arc::new(task.expect("it builds"));

        let now = 1_700_000_000 * SECOND;
        let mut shard = empty(Lifetimes { ttl, ranked: false });
        shard.skip_gap(Gap { now, step: 0, unobserved: 0 });
        shard.start(task.clone(), Arc::default(), RestoredLevels::default());
        Fixture { shard, task, store: Store(BTreeMap::new()), now, index: 0 }
    }

    /// Returns the events of that time. The shard is loaded from its checkpoint every second.
    fn run(&mut self, seconds: u32, database: Database<'_>) -> Vec<String> {
        let mut effects = Effects::default();
        for _ in 0..seconds {
            self.now += SECOND;
            self.index += 1;
            self.shard.tick(self.index, self.now, None, &mut effects);
            self.assert_cached_ticks_are_current();
            self.respond(database, &mut effects);
            self.assert_cached_ticks_are_current();

            self.shard.save(&mut self.store);
            self.shard = empty(self.shard.lifetimes);
            let task = &self.task;
            self.shard.load(&self.store, &mut |_: &SavedTask| Some(task.clone())).expect("it loads");
        }

        assert_eq!(self.shard.failures().next(), None);
        effects.events.iter().map(|event| format!("{} {:?}", event.state.id, event.state.level)).collect()
    }

    /// This also fills the cache, so that the next change must clear it.
    fn assert_cached_ticks_are_current(&self) {
        for slot in self.shard.tasks.timed() {
            assert_eq!(self.shard.tasks.due(slot), self.shard.tasks[slot].due());
        }
    }

    fn respond(&mut self, database: Database<'_>, effects: &mut Effects) {
        let calls = std::mem::take(&mut effects.calls);
        let series = |host: &&str| Series {
            continues: false,
            name: "m".into(),
            tags: TagSet::new([("host", *host)]),
            times: vec![self.now - 3 * SECOND],
            fields: vec![("v".into(), Column::from(vec![1.0]))],
        };
        let part = match database {
            Database::Has(hosts) => {
                Part { first: true, series: hosts.iter().map(series).collect(), end: End::Done }
            }
            Database::Fails => Part { first: true, series: Vec::new(), end: End::Failed("refused".into()) },
            Database::Hangs => return,
        };

        for call in calls {
            let id = (call.identity.index, call.identity.sequence);
            let response =
                NodeResponse { task: call.task, node: call.node, call: id, last: true, bytes: part.encode() };
            self.index += 1;
            self.shard.apply_response(self.index, self.now + 1, &response, effects);
        }
    }
}

#[test]
fn failing_queries_fire_a_deadman_for_the_task_and_blame_no_host() {
    for outage in [Database::Fails, Database::Hangs] {
        for phase in 0..4 {
            let mut fixture = Fixture::new(DEADMAN, 0);
            assert_eq!(fixture.run(12 + phase, Database::Has(&["a", "b"])), NOTHING);
            assert_eq!(fixture.run(9, outage), ["[] Critical"]);
            assert_eq!(fixture.run(16, Database::Has(&["a"])), ["[] Ok", "[b] Critical"]);
        }
    }
}

#[test]
fn frequent_failures_neither_lower_a_rate_nor_blind_a_deadman() {
    let mut fixture = Fixture::new("deadman(3.0, 4s)", 0);
    let mut events = fixture.run(12, Database::Has(&["a", "b"]));
    for _ in 0..12 {
        events.extend(fixture.run(1, Database::Fails));
        events.extend(fixture.run(1, Database::Has(&["a"])));
    }
    assert_eq!(events, ["[b] Critical"]);
}

#[test]
fn a_group_expires_only_while_queries_succeed_without_it() {
    let mut fixture = Fixture::new("alert().crit(lambda: TRUE).resolveOnExpiry()", 8 * SECOND);
    assert_eq!(fixture.run(20, Database::Has(&["a"])), ["[a] Critical"]);
    assert_eq!(fixture.run(20, Database::Fails), NOTHING);
    assert_eq!(fixture.run(5, Database::Has(&[])), NOTHING);
    assert_eq!(fixture.run(7, Database::Has(&[])), ["[a] Ok"]);
}

#[test]
fn only_a_long_outage_of_queries_restarts_the_pending_period_of_a_new_series() {
    let pending = || {
        let mut fixture = Fixture::new("alert().crit(lambda: TRUE).for(1m)", 0);
        fixture.run(3, Database::Has(&[]));
        assert_eq!(fixture.run(1, Database::Has(&["a"])), NOTHING);
        fixture
    };

    let mut interrupted = pending();
    interrupted.run(400, Database::Fails);
    assert_eq!(interrupted.run(50, Database::Has(&["a"])), NOTHING);
    assert_eq!(interrupted.run(20, Database::Has(&["a"])), ["[a] Critical"]);

    let mut slow = pending();
    slow.run(10, Database::Fails);
    slow.run(390, Database::Has(&[]));
    assert_eq!(slow.run(1, Database::Has(&["a"])), ["[a] Critical"]);
}

#[test]
fn an_idle_barrier_waits_while_queries_fail() {
    let mut fixture = Fixture::new("barrier().idle(5s).delete(TRUE)|deadman(0.0, 1h)", 0);
    fixture.run(3, Database::Has(&["a"]));
    let groups = fixture.shard.groups();
    fixture.run(20, Database::Fails);
    assert_eq!(fixture.shard.groups(), groups);

    fixture.run(7, Database::Has(&[]));
    assert_eq!(fixture.shard.groups(), groups - 1);
}

#[test]
fn queries_and_their_deadman_continue_after_a_step_of_the_clock() {
    for step in [7201 * SECOND, -7201 * SECOND] {
        let mut fixture = Fixture::new(DEADMAN, 0);
        fixture.run(12, Database::Has(&["a", "b"]));
        fixture.now += step;
        fixture.shard.skip_gap(Gap { now: fixture.now, step, unobserved: 0 });
        assert_eq!(fixture.run(12, Database::Has(&["a"])), ["[b] Critical"]);
    }
}

#[test]
fn a_retired_host_returns_only_with_a_newer_point() {
    let mut fixture = Fixture::new(DEADMAN, 0);
    fixture.run(12, Database::Has(&["a", "b"]));
    let selector = GroupSelector { having: TagSet::new([("host", "b")]), ..GroupSelector::default() };
    fixture.shard.forget_groups(&selector, fixture.now);
    fixture.run(3, Database::Has(&["a", "b"]));
    assert_eq!(fixture.run(12, Database::Has(&["a"])), NOTHING);

    fixture.run(1, Database::Has(&["a", "b"]));
    assert_eq!(fixture.run(12, Database::Has(&["a"])), ["[b] Critical"]);
}
