//! Tasks, handlers and the routing tree change while alerts fire.

use super::*;

impl Story {
    fn define(&mut self, handler: HandlerSpec) -> &mut Story {
        self.apply(Command::DefineHandler { topic: "cpu".into(), handler })
    }

    fn set_webhooks(&mut self, urls: &[&str]) -> &mut Story {
        let mut tree = tree(json!({}));
        tree["receivers"][0]["webhook_configs"] = urls.iter().map(|url| json!({ "url": url })).collect();
        self.apply(Command::SetRoutes { json: Some(tree.to_string()), now: self.now })
    }
}

#[test]
fn a_late_handler_reminds_until_the_task_stops() {
    let mut story = Story::routed(json!({}));
    story
        .level("a", Critical)
        .until(40)
        .define(spec("late", "post", json!({ "repeat-interval": "1m" })))
        .until(130);
    story.apply(Command::StopTask { id: "a".into() }).until(1000);
    assert_eq!(story.got, ["30 webhook0 +a", "60 late +a", "120 late +a"]);
}

#[test]
fn a_recovery_follows_the_deletion_of_the_route_handler() {
    for is_recreated in [false, true] {
        let mut story = Story::routed(json!({}));
        let limits = OutboxLimits::default();
        story.level("a", Critical).until(40);
        story
            .apply(Command::DeleteHandler { topic: "cpu".into(), id: "h".into(), now: story.now, limits })
            .until(100);

        if is_recreated {
            story.define(spec("h", "route", json!({})));
        }

        story.until(200).level("a", Ok).until(1000);
        assert_eq!(story.got, ["30 webhook0 +a", "210 webhook0 -a"]);
    }
}

#[test]
fn in_the_topic_of_the_rules_only_a_script_needs_a_route_handler() {
    const TOPIC: &str = "prometheus:rules";
    let of_script = |event: &mut Event| event.topics = vec![TOPIC.into()];
    let of_rule = |event: &mut Event| {
        of_script(event);
        event.node = "rule2".into();
    };

    let mut story = Story::routed(json!({"group_by": ["host"], "repeat_interval": "5m"}));
    story.apply(Command::DefineHandler { topic: TOPIC.into(), handler: spec("h", "route", json!({})) });
    story.report("script", Critical, of_script).until(10).report("rule", Critical, of_rule).until(50);

    let limits = OutboxLimits::default();
    story.apply(Command::DeleteHandler { topic: TOPIC.into(), id: "h".into(), now: story.now, limits });
    story.until(500);
    assert_eq!(story.got, ["30 webhook0 +script", "40 webhook0 +rule", "340 webhook0 +rule"]);
}

#[test]
fn a_pending_recovery_follows_its_endpoint() {
    for (urls, expected) in [
        (&["inserted", "one", "two"][..], &["100 webhook1 -a", "100 webhook2 -a"][..]),
        (&["two"], &["100 webhook0 -a"]),
        (&["one", "edited"], &["100 webhook0 -a", "100 webhook1 -a"]),
    ] {
        let mut story = Story::with("route", json!({}));
        story.set_webhooks(&["one", "two"]).level("a", Critical).until(40).level("a", Ok).got.clear();
        story.now = 90 * SECOND;
        story.owner.plan(&mut story.member, story.now);
        story.set_webhooks(urls).until(500).got.sort();
        assert_eq!(story.got, expected);
    }
}

#[test]
fn a_changed_matcher_opens_another_group_and_both_are_resolved() {
    let mut story = Story::routed(json!({ "routes": [{ "matchers": ["dc=eu"] }] }));
    story
        .level("a", Critical)
        .until(40)
        .set_route(json!({ "routes": [{ "matchers": ["dc=eu", "env!=test"] }] }));
    story.until(120).level("a", Ok).until(1000);
    assert_eq!(story.got, ["30 webhook0 +a", "50 webhook0 +a", "150 webhook0 -a", "170 webhook0 -a"]);
}

#[test]
fn a_receiver_with_a_new_name_and_a_new_key_is_notified_again_and_closes_the_old_incidents() {
    let install = |story: &mut Story, name: &str, key: &str| {
        let mut tree = tree(json!({ "receiver": name, "group_by": ["host"] }));
        tree["receivers"][0] = json!({ "name": name, "pagerduty_configs": [{ "routing_key": key }] });
        story.apply(Command::SetRoutes { json: Some(tree.to_string()), now: story.now });
    };

    let mut story = Story::with("route", json!({}));
    install(&mut story, "ops", "old");
    story.level("ended", Critical).level("firing", Critical).level("held", Critical).until(40);
    story.level("ended", Ok).silence("host=held", 1000).got.clear();
    install(&mut story, "platform", "rotated");
    story.until(100).level("held", Ok).until(200).got.sort();
    assert_eq!(story.got, ["160 pagerduty0 -held", "50 pagerduty0 +firing", "50 pagerduty0 -ended"]);
}

#[test]
fn an_alertmanager_that_missed_a_recovery_gets_the_next_failure_with_the_same_tags() {
    for (recovery, expected) in [("refused", "first"), ("queued", "first"), ("delivered", "second")] {
        let mut story = Story::with("alertmanager", json!({}));
        let pod = |pod: &'static str| move |event: &mut Event| event.tags = event.tags.with("pod", pod);
        story.report("a", Critical, pod("first")).until(10).report("a", Ok, pod("changed"));
        if recovery == "refused" {
            let id = story.member.catalog.deliveries().next().unwrap().id;
            story.apply(Command::GiveUp {
                id,
                reason: alert_types::DropReason::Refused,
                error: "401".into(),
            });
        } else if recovery == "delivered" {
            story.until(20);
        }

        story.report("a", Critical, pod("second")).report("a", Ok, pod("second"));
        let pods: Vec<_> = story
            .member
            .catalog
            .deliveries()
            .map(|delivery| delivery.event.tags.get("pod").unwrap().to_owned())
            .collect();
        assert_eq!(pods, vec![expected; if recovery == "queued" { 3 } else { 2 }]);
    }
}

#[test]
fn a_team_that_takes_one_route_of_a_receiver_gets_nothing_of_the_others() {
    let install = |story: &mut Story, [eu, us]: [&str; 2]| {
        let routes =
            json!([{ "matchers": ["dc=us"], "receiver": us }, { "matchers": ["dc=eu"], "receiver": eu }]);
        let mut tree = tree(json!({ "receiver": "nobody", "routes": routes }));
        let receiver = |name| json!({ "name": name, "pagerduty_configs": [{ "routing_key": name }] });
        let teams = std::collections::BTreeSet::from([eu, us]).into_iter().map(receiver);
        tree["receivers"] = teams.chain([json!({ "name": "nobody" })]).collect();
        story.apply(Command::SetRoutes { json: Some(tree.to_string()), now: story.now });
    };

    let mut story = Story::with("route", json!({}));
    install(&mut story, ["ops", "ops"]);
    story.level("a", Critical).level("b", Critical).until(40).got.clear();
    install(&mut story, ["paris", "boston"]);
    assert_eq!(
        story.until(100).level("a", Ok).until(200).got,
        ["50 pagerduty0 +a +b", "110 pagerduty0 -a +b"]
    );
}
