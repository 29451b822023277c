//! Tests of a rule group on a shard, with given results.

use super::evaluation::{Fault, Part, ResultAlert, RuleResult};
use super::status::GroupStatus;
use crate::compile::compile_with;
use crate::fixture::Store;
use crate::node::{Call, ExpiringAlert, LiveSearch, NodeResponse, Request, RulesRequest};
use crate::nodes::deadman;
use crate::task::RestoredLevels;
use crate::{Effects, Server, Shard, Task};
use model::{Level, Purpose, TagSet, Time};
use prometheus_rules::RuleFile;
use prometheus_rules::results::selector;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;

const MINUTE: i64 = 60_000_000_000;

/// A shard with one group that runs every minute.
struct Ruler {
    shard: Shard,
    task: Arc<Task>,
    index: u64,
    now: Time,
    /// What the latest evaluation was to write.
    alert_series: Vec<String>,
}

fn build(rules: &Value) -> Arc<Task> {
    let file: RuleFile = serde_json::from_value(json!({"groups": [{"name": "g", "rules": rules}]})).unwrap();
    let program = tick::parse(&file.into_tasks("f")[0].script()).unwrap();
    let global = deadman::Settings { global: true, ..Default::default() };
    let (vars, functions) = Default::default();
    let compiled =
        compile_with(&program, tick::TaskType::Batch, &vars, tick::Mode::Task, &global, &[], &functions);
    Arc::new(Task::build("f.g".into(), Vec::new(), compiled.unwrap().graph, &Server::default(), 1).unwrap())
}

fn new_shard() -> Shard {
    Shard::new(0, 1, jiff::tz::TimeZone::UTC, None)
}

impl Ruler {
    fn new(rules: Value) -> Ruler {
        let mut ruler =
            Ruler { shard: new_shard(), task: build(&rules), index: 0, now: 0, alert_series: Vec::new() };
        ruler.shard.start(ruler.task.clone(), Arc::default(), RestoredLevels::default());
        ruler.tick(1000 * MINUTE);
        ruler
    }

    fn tick(&mut self, now: Time) -> Vec<Call> {
        let mut effects = Effects::default();
        self.index += 1;
        self.now = now;
        self.shard.tick(self.index, now, None, &mut effects);
        effects.calls
    }

    fn edit(&mut self, rules: Value) {
        self.task = build(&rules);
        self.index += 1;
        let mut effects = Effects::default();
        self.shard.reload(
            (self.index, self.now),
            self.task.clone(),
            Arc::default(),
            Default::default(),
            &mut effects,
        );
        assert!(effects.calls.is_empty() && effects.events.is_empty());
    }

    fn restart(&mut self) {
        let mut store = Store(BTreeMap::new());
        self.shard.save(&mut store);
        self.shard = new_shard();
        self.shard.load(&store, &mut |_| Some(self.task.clone())).unwrap();
    }

    /// The next evaluation. Each rule's result is the hosts of a string, one letter each, or a failure for `!`. With capitals
    /// or `?`, the rule has an unwritten input. Returns the events, as `ID LEVEL`.
    fn evaluate(&mut self, results: &[&str]) -> Vec<String> {
        let call =
            (0..3).find_map(|_| self.tick(self.shard.due().max(self.now)).pop()).expect("an evaluation");
        self.respond(&call, results)
    }

    fn respond(&mut self, call: &Call, results: &[&str]) -> Vec<String> {
        let Request::Rules(RulesRequest::Evaluate { alert_series, .. }) = &call.request else {
            panic!("{call:?}")
        };
        self.alert_series = alert_series.iter().map(|(labels, _)| selector(labels)).collect();

        let rules = self.task.rule_group().unwrap().iter().zip(results);
        let results = rules.map(|((key, rule), hosts)| {
            let alert = |host: char| {
                let labels = TagSet::new([("alertname", rule.name()), ("host", &host.to_string())]);
                let annotations = TagSet::new([("summary", format!("about {host}"))]);
                ResultAlert {
                    tags: labels.clone(),
                    labels,
                    annotations,
                    value: f64::NAN,
                    level: Level::Warning,
                }
            };
            let alerts = if *hosts == "!" {
                Err(Fault::of_store("down"))
            } else {
                Ok(hosts.to_lowercase().chars().filter(|host| *host != '?').map(alert).collect())
            };
            let is_unwritten = hosts.contains(|host: char| host == '?' || host.is_uppercase());
            RuleResult { key, duration: 0, alerts, unwritten_input: is_unwritten.then(|| "load".into()) }
        });

        let response = NodeResponse {
            task: call.task.clone(),
            node: call.node.clone(),
            call: (call.identity.index, call.identity.sequence),
            last: true,
            bytes: Part(results.collect()).encode(),
        };
        let mut effects = Effects::default();
        self.index += 1;
        self.shard.apply_response(self.index, self.now, &response, &mut effects);

        let events = effects.events.iter().filter(|event| event.purpose == Purpose::Alert);
        events
            .inspect(|event| assert!(event.state.message.starts_with("about ")))
            .map(|event| format!("{} {}", event.state.id, event.state.level.name()))
            .collect()
    }

    /// Evaluates the only rule once for each result. Returns a letter for each: `F` if it has fired, `R` if it has resolved.
    fn story(&mut self, results: &str) -> String {
        let letter = |events: Vec<String>| match events.first() {
            None => '.',
            Some(event) if event.ends_with(" OK") => 'R',
            Some(_) => 'F',
        };
        results.chars().map(|result| letter(self.evaluate(&[result.to_string().trim_matches('.')]))).collect()
    }

    fn status(&self) -> &GroupStatus {
        self.shard.rule_groups().next().unwrap().1
    }

    fn is_live(&self, rule: &str, id: &str) -> bool {
        let alert = ExpiringAlert { measurement: rule.into(), group: "".into() };
        let alerts = [("f.g".into(), [(id.to_owned(), alert)].into())].into();
        self.shard.live(&alerts, LiveSearch::Nodes)["f.g"].contains(id)
    }
}

fn rule(name: &str, pending: &str) -> Value {
    json!({"alert": name, "expr": "up", "for": pending})
}

#[test]
fn alerts_follow_the_results_and_not_the_failures() {
    for (pending, keep_firing, results, expected) in [
        ("0s", "0s", ".aa..a.", ".F.R.FR"),
        ("2m", "0s", "aa.aaaa.", ".....F.R"),
        ("0s", "2m", "a.a....a", "F....R.F"),
        // The first results after an outage are ignored. The time of a long one does not count.
        ("0s", "0s", "a!.a.", "F...R"),
        ("0s", "0s", "a!!!a!..", "F......R"),
        ("3m", "0s", "a!!aaa", ".....F"),
        ("0s", "0s", "a!!!!!!..a.", "F.........R"),
        ("0s", "0s", ".!!!!!!aa..", "..........."),
        ("0s", "0s", "!!!!!!aa..", ".........."),
        ("2m", "0s", "a!!!!!!aaaaa", "...........F"),
        // With an unwritten input, alerts fire and pending periods end. Recoveries wait until the input has caught up.
        ("2m", "0s", "AAA", "..F"),
        ("2m", "0s", "AA?AAA", ".....F"),
        ("0s", "0s", "a?..", "F..R"),
        ("0s", "0s", "a?.a.", "F...R"),
        ("0s", "0s", "a??????..", "F.......R"),
        ("0s", "0s", "a???.?..", "F......R"),
        ("0s", "2m", "a.????a", "F......"),
    ] {
        let mut ruler =
            Ruler::new(json!([{"alert": "A", "expr": "up", "for": pending, "keep_firing_for": keep_firing}]));
        assert_eq!(ruler.story(results), expected, "for {pending}, keep_firing_for {keep_firing}: {results}");
    }
}

#[test]
fn an_ended_alert_leaves_no_state() {
    let mut ruler = Ruler::new(json!([rule("A", "1m")]));
    ruler.evaluate(&["ab"]);
    ruler.evaluate(&["a"]);
    assert_eq!(ruler.story("..."), "R..");

    assert_eq!(ruler.shard.groups(), 0);
    assert!(ruler.status().rules.values().all(|rule| rule.alerts.is_empty()));
}

#[test]
fn pending_and_firing_alerts_survive_a_restart_and_an_edit() {
    let mut ruler = Ruler::new(json!([rule("A", "2m"), rule("B", "0s")]));
    assert_eq!(ruler.evaluate(&["a", "b"]), ["B:host=b WARNING"]);

    ruler.restart();
    assert!(ruler.evaluate(&["a", "b"]).is_empty());

    let edited = json!({"alert": "A", "expr": "up > 1", "for": "2m", "annotations": {"summary": "new"}});
    ruler.edit(json!([rule("New", "0s"), rule("B", "0s"), edited]));
    assert_eq!(ruler.evaluate(&["", "b", "a"]), ["A:host=a WARNING"]);
    assert_eq!(ruler.evaluate(&["", "", "a"]), ["B:host=b OK"]);
}

#[test]
fn rules_with_equal_alerts_do_not_resolve_each_other() {
    let mut ruler = Ruler::new(json!([rule("A", "0s"), rule("A", "0s")]));
    assert_eq!(ruler.evaluate(&["a", "a"]), ["A:host=a WARNING", "A:host=a#2 WARNING"]);
    assert_eq!(ruler.evaluate(&["", "a"]), ["A:host=a OK"]);
    assert!(ruler.evaluate(&["", "a"]).is_empty() && ruler.evaluate(&["", "a"]).is_empty());
    assert_eq!(ruler.evaluate(&["", ""]), ["A:host=a#2 OK"]);
}

#[test]
fn an_evaluation_writes_the_states_of_the_one_before() {
    let mut ruler = Ruler::new(json!([rule("A", "1m")]));
    let mut written = Vec::new();
    for hosts in ["a", "a", "", ""] {
        ruler.evaluate(&[hosts]);
        written.push(ruler.alert_series.join(" "));
    }

    let series = |state| {
        format!(
            r#"ALERTS{{alertname="A", alertstate="{state}", host="a"}} ALERTS_FOR_STATE{{alertname="A", host="a"}}"#
        )
    };
    assert_eq!(written, [String::new(), series("pending"), series("firing"), String::new()]);
}

#[test]
fn a_slow_evaluation_makes_the_next_ones_missed() {
    let mut ruler = Ruler::new(json!([rule("A", "0s")]));
    let slow = ruler.tick(ruler.shard.due()).remove(0);
    assert!(ruler.tick(ruler.now + 3 * MINUTE).is_empty());

    assert_eq!(ruler.respond(&slow, &["a"]), ["A:host=a WARNING"]);
    assert_eq!(ruler.story("."), "R");
    let counters: Vec<u64> = ruler
        .task
        .stats(1)
        .counters
        .iter()
        .map(|count| count.load(std::sync::atomic::Ordering::Relaxed))
        .collect();
    assert_eq!(counters, [2, 3]);
}

#[test]
fn a_group_that_is_always_slow_still_fires() {
    let mut ruler = Ruler::new(json!([rule("A", "0s")]));
    let mut events = Vec::new();
    for hosts in ["", "a", "a"] {
        let slow = ruler.tick(ruler.shard.due()).remove(0);
        ruler.tick(ruler.now + 6 * MINUTE);
        events.extend(ruler.respond(&slow, &[hosts]));
    }
    assert_eq!(events, ["A:host=a WARNING"]);
}

#[test]
fn only_a_result_or_a_removed_rule_shows_that_an_unknown_alert_has_ended() {
    let mut ruler = Ruler::new(json!([rule("A", "0s")]));
    assert!(ruler.is_live("A", "A:host=x") && !ruler.is_live("Removed", "Removed:host=x"));

    ruler.evaluate(&["!"]);
    assert!(ruler.is_live("A", "A:host=x"));

    ruler.evaluate(&["a"]);
    assert!(ruler.is_live("A", "A:host=a") && !ruler.is_live("A", "A:host=x"));
}
