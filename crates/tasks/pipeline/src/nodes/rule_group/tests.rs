//! Tests of a rule group on a shard, with given results.

use crate::compile::compile_with;
use crate::fixture::Store;
use crate::node::{Call, ExpiringAlert, LiveSearch, NodeResponse, Request, RulesRequest};
use crate::nodes::deadman;
use crate::observed::Gap;
use crate::rule_state::assessment::{Assessment, Hold, Remarks};
use crate::rule_state::evaluation::{Fault, Part, ResultAlert, RuleResult};
use crate::rule_state::status::GroupStatus;
use crate::task::RestoredLevels;
use crate::{Effects, Server, Shard, Task};
use model::units::MINUTE;
use model::{Level, Purpose, TagSet, Time};
use prometheus_rules::RuleFile;
use prometheus_rules::results::selector;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use test_support::chance::Chance;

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

    fn next_call(&mut self) -> Call {
        (0..3).find_map(|_| self.tick(self.shard.due().max(self.now)).pop()).expect("an evaluation")
    }

    /// The next evaluation. Each rule's result is the hosts of a string, one letter each, or a failure for `!`. A result with `?`
    /// holds the alert of host `a`, and one with `5` holds all as cluster version 5 does. Returns the events, as `ID LEVEL`.
    fn evaluate(&mut self, results: &[&str]) -> Vec<String> {
        let call = self.next_call();
        self.respond(&call, results)
    }

    fn respond(&mut self, call: &Call, results: &[&str]) -> Vec<String> {
        let rules = self.task.rule_group().unwrap().iter().zip(results);
        let results = rules.map(|((key, rule), hosts)| {
            let labels = |host: char| TagSet::new([("alertname", rule.name()), ("host", &host.to_string())]);
            let alerts = hosts.chars().filter(char::is_ascii_lowercase).map(labels).map(alert).collect();
            let alerts = if *hosts == "!" { Err(Fault::of_store("down")) } else { Ok(alerts) };

            let mut remarks = Remarks::None;
            if hosts.contains('?') {
                let held = [(labels('a'), Hold { certain_at: 0, waited: 0 })].into();
                remarks = Remarks::Version6(Box::new(Assessment { held, ..Assessment::default() }));
            } else if hosts.contains('5') {
                remarks = Remarks::Version5("held".into());
            }
            RuleResult { key, duration: 0, alerts, remarks }
        });
        self.apply(call, results.collect())
    }

    fn apply(&mut self, call: &Call, results: Vec<RuleResult>) -> Vec<String> {
        let Request::Rules(RulesRequest::Evaluate { alert_series, .. }) = &call.request else {
            panic!("{call:?}")
        };
        self.alert_series = alert_series.iter().map(|(labels, _)| selector(labels)).collect();

        let response = NodeResponse {
            task: call.task.clone(),
            node: call.node.clone(),
            call: (call.identity.index, call.identity.sequence),
            last: true,
            bytes: Part(results).encode(),
        };
        let mut effects = Effects::default();
        self.index += 1;
        self.shard.apply_response(self.index, self.now, &response, &mut effects);

        let events = effects.events.iter().filter(|event| event.purpose == Purpose::Alert);
        events
            .inspect(|event| assert_eq!(event.state.message, "about it"))
            .map(|event| format!("{} {}", event.state.id, event.state.level.name()))
            .collect()
    }

    /// The next evaluation of the only rule.
    fn evaluate_to(&mut self, alerts: Vec<ResultAlert>, assessment: Assessment) -> Vec<String> {
        let call = self.next_call();
        let (key, _) = self.task.rule_group().unwrap().iter().next().unwrap();
        let remarks = Remarks::Version6(Box::new(assessment));
        self.apply(&call, vec![RuleResult { key, duration: 0, alerts: Ok(alerts), remarks }])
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

fn alert(labels: TagSet) -> ResultAlert {
    let annotations = TagSet::new([("summary", "about it")]);
    ResultAlert { tags: labels.clone(), labels, annotations, value: f64::NAN, level: Level::Warning }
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
        ("0s", "0s", "!a!!a!.", ".F....R"),
        // A held alert stays as it is.
        ("0s", "0s", "a???a?.", "F.....R"),
        ("0s", "0s", "a555a5.", "F.....R"),
        ("0s", "2m", "a???...", "F.....R"),
        ("0s", "2m", "a.???.", "F....R"),
        ("2m", "0s", "aa???a", ".....F"),
    ] {
        let mut ruler =
            Ruler::new(json!([{"alert": "A", "expr": "up", "for": pending, "keep_firing_for": keep_firing}]));
        assert_eq!(ruler.story(results), expected, "for {pending}, keep_firing_for {keep_firing}: {results}");
    }
}

#[test]
fn a_hold_covers_only_its_own_alert() {
    let mut ruler = Ruler::new(json!([rule("A", "0s")]));
    ruler.evaluate(&["ab"]);
    assert_eq!(ruler.evaluate(&["?c"]), ["A:host=b OK", "A:host=c WARNING"]);

    ruler.restart();
    assert!(ruler.is_live("A", "A:host=a"));
    assert_eq!(ruler.evaluate(&["c"]), ["A:host=a OK"]);
}

#[test]
fn a_pending_period_has_the_start_that_the_evaluation_finds() {
    // The longer gap would restart the period of an ordinary alert node.
    for (gap, minutes_counted, expected) in [("!!!", 1, "..F"), ("!!!!!!!!", 3, "F..")] {
        let mut ruler = Ruler::new(json!([rule("A", "4m")]));
        ruler.story(&format!("aa{gap}"));

        let tags = TagSet::new([("alertname", "A"), ("host", "a")]);
        let start = ruler.shard.due() - minutes_counted * MINUTE;
        let assessment =
            Assessment { pending_since: [(tags.clone(), start)].into(), ..Assessment::default() };
        assert!(ruler.evaluate_to(vec![alert(tags)], assessment).is_empty());
        assert_eq!(ruler.story("aaa"), expected, "{gap}");
    }
}

#[test]
fn a_result_is_not_late_after_the_clock_was_set_back() {
    let mut ruler = Ruler::new(json!([rule("A", "2m")]));
    ruler.story("aa");

    let step = -MINUTE - 1;
    ruler.now += step;
    ruler.shard.skip_gap(Gap { now: ruler.now, step, unobserved: 0 });

    let tags = TagSet::new([("alertname", "A"), ("host", "a")]);
    let pending_since = [(tags.clone(), ruler.now - 2 * MINUTE)].into();
    let assessment = Assessment { pending_since, ..Assessment::default() };
    assert_eq!(ruler.evaluate_to(vec![alert(tags)], assessment), ["A:host=a WARNING"]);
}

#[test]
fn a_call_from_a_checkpoint_gets_the_status_again() {
    let mut ruler = Ruler::new(json!([rule("A", "0s")]));
    ruler.evaluate(&["a"]);
    let mut call: Call = postcard::from_bytes(&postcard::to_vec(&ruler.next_call()).unwrap()).unwrap();

    ruler.restart();
    ruler.shard.complete_call(&mut call);
    let Request::Rules(RulesRequest::Evaluate { previous, .. }) = call.request else { panic!("{call:?}") };
    assert_eq!(previous.rules.values().map(|rule| rule.alerts.len()).sum::<usize>(), 1);
}

#[test]
fn no_label_is_special() {
    const WORDS: [&str; 22] = [
        "level",
        "rule",
        "value",
        "pending_since",
        "time",
        "id",
        "name",
        "message",
        "duration",
        "host",
        "annotation:summary",
        "OK",
        "CRITICAL",
        "nil",
        "a,b=c",
        "a",
        "b=c",
        "\\",
        "\"'",
        "{{ .ID }}",
        "größe \n",
        "#2",
    ];
    for seed in 0..200 {
        let chance = Chance::new(seed);
        let word = || WORDS[chance.below(WORDS.len() as u64) as usize];
        let labels =
            || TagSet::new((0..chance.below(4)).map(|_| (word(), word())).chain([("alertname", "A")]));
        let series: BTreeSet<TagSet> = (0..5).map(|_| labels()).collect();

        let mut ruler = Ruler::new(json!([rule("A", "1m")]));
        let mut evaluate = |series: &BTreeSet<TagSet>| {
            let events =
                ruler.evaluate_to(series.iter().cloned().map(alert).collect(), Assessment::default());
            assert!(ruler.status().rules.values().all(|rule| rule.failure.is_none()), "{series:?}");
            events.into_iter().collect::<BTreeSet<String>>()
        };

        assert!(evaluate(&series).is_empty(), "{series:?}");
        let pages = evaluate(&series);
        assert_eq!(pages.len(), series.len(), "{series:?}");
        let recoveries =
            pages.iter().map(|page| format!("{} OK", page.strip_suffix(" WARNING").unwrap())).collect();
        assert_eq!(evaluate(&[].into()), recoveries, "{series:?}");
    }
}

#[test]
fn a_series_that_raises_no_alert_fails_its_rule() {
    let mut ruler = Ruler::new(json!([rule("A", "0s")]));
    let unraised = ResultAlert { level: Level::Ok, ..alert(TagSet::new([("alertname", "A")])) };
    for _ in 0..2 {
        ruler.evaluate_to(vec![unraised.clone()], Assessment::default());
    }

    let rule = ruler.status().rules.values().next().unwrap();
    let failure = rule.failure.as_ref().unwrap();
    assert!(failure.fault.why.contains("was not raised") && failure.since < rule.evaluated_at, "{failure:?}");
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
fn a_tracked_alert_is_live_while_its_rule_fails() {
    let mut ruler = Ruler::new(json!([rule("A", "0s")]));
    ruler.story("a!");
    assert!(ruler.is_live("A", "A:host=a") && !ruler.is_live("A", "A:host=x"));
}
