//! Acknowledgements that reach a paging service, and the incidents that follow them.

use super::{Story, tree};
use crate::common::owner::Owner;
use catalog::Command;
use model::Level::{self, Critical, Ok, Warning};
use serde_json::json;

fn story(send_acknowledged: bool) -> Story {
    let mut story = Story::with("route", json!({}));
    let mut tree = tree(json!({ "repeat_interval": "1d" }));
    tree["receivers"][0] =
        json!({ "name": "ops", "pagerduty_configs": [{ "send_acknowledged": send_acknowledged }] });
    story.apply(Command::SetRoutes { json: Some(tree.to_string()), now: 0 });
    story
}

impl Story {
    pub(super) fn acknowledge(&mut self, host: &str, level: Level) -> &mut Story {
        let alerts = vec![("cpu".into(), host.into(), level)];
        let now = self.now;
        self.apply(Command::Acknowledge { alerts, author: String::new(), comment: String::new(), now })
    }

    fn contents(&self) -> Vec<&str> {
        self.got.iter().filter_map(|line| line.splitn(3, ' ').nth(2)).collect()
    }

    /// Sends what is due at that time, without recording it.
    fn crash_while_sending(&mut self, seconds: i64) -> &mut Story {
        // The first plan may wait for current values.
        for seconds in [seconds - 10, seconds] {
            self.now = seconds * super::SECOND;
            self.owner.plan(&mut self.member, self.now);
        }
        assert_eq!(self.owner.deliveries(&self.member).len(), 1);
        self.owner = Owner::default();
        self
    }
}

#[test]
fn a_group_is_acknowledged_once_all_of_its_alerts_are() {
    let mut story = story(true);
    story.level("a", Critical).level("b", Critical).until(40).acknowledge("a", Critical).until(100);
    story.acknowledge("b", Critical).until(300).level("a", Ok).level("b", Ok).until(400);
    assert_eq!(
        story.got,
        ["30 pagerduty0 +a +b", "120 pagerduty0 +a +b acknowledged", "360 pagerduty0 -a -b"]
    );
}

#[test]
fn an_alert_that_a_twin_rule_continues_is_neither_repeated_nor_resolved_and_can_be_acknowledged() {
    let [first, second] = ["Disk:dc=eu", "Disk:dc=eu#2"];
    let of_rule = |event: &mut model::Event| {
        event.node = "rule2".into();
        event.tags = model::TagSet::new([("alertname", "Disk"), ("dc", "eu")]);
    };

    let mut story = story(true);
    story.report(second, Critical, of_rule).until(40).report(first, Critical, of_rule).until(60);
    story.report(second, Ok, of_rule).until(200).owner = Owner::new(2);
    story.until(300).acknowledge(first, Critical).until(400).report(first, Ok, of_rule).until(500);
    assert_eq!(story.contents(), ["+Disk:dc=eu#2", "+Disk:dc=eu#2 acknowledged", "-Disk:dc=eu#2"]);
}

#[test]
fn twin_rules_with_shortened_ids_are_one_alert() {
    let path = "p".repeat(600);
    let [first, second] =
        ["", "#2"].map(|suffix| &*model::short_id(format!("Disk:path={path}{suffix}")).leak());
    let of_rule = |event: &mut model::Event| {
        event.node = "rule2".into();
        event.tags = model::TagSet::new([("alertname", "Disk"), ("path", &path)]);
    };

    let mut story = story(false);
    story.report(first, Critical, of_rule).until(40).report(second, Critical, of_rule).until(200);
    story.report(first, Ok, of_rule).until(400).report(second, Ok, of_rule).until(600);
    assert_eq!(story.contents(), [format!("+{first}"), format!("-{first}")]);
}

#[test]
fn without_the_setting_no_acknowledgement_is_sent() {
    let mut story = story(false);
    story.level("a", Critical).until(40).acknowledge("a", Critical).until(300);
    assert_eq!(story.got, ["30 pagerduty0 +a"]);
}

#[test]
fn a_new_or_worse_alert_opens_another_incident_and_so_does_an_undo() {
    let changes: [fn(&mut Story) -> &mut Story; 3] = [
        |story| story.level("b", Warning),
        |story| story.level("a", Critical),
        |story| story.apply(Command::Unacknowledge { alerts: vec![("cpu".into(), "a".into())] }),
    ];

    for change in changes {
        let mut story = story(true);
        change(story.level("a", Warning).until(40).acknowledge("a", Warning).until(100)).until(300);
        story.level("a", Ok).level("b", Ok).until(400).level("a", Warning).until(500);
        let endings: Vec<&str> = story.got.iter().filter_map(|line| line.rsplit(' ').next()).collect();
        assert_eq!(endings, ["+a", "acknowledged", "#1", "#1", "+a"], "{:?}", story.got);
    }
}

#[test]
fn an_alert_that_the_pager_never_got_does_not_delay_the_acknowledgement() {
    let mut story = story(true);
    story.level("gateway", Critical).level("a", Warning).until(40).acknowledge("gateway", Critical).until(60);
    story.level("gateway", Ok).until(200);
    assert_eq!(story.contents(), ["+gateway", "+gateway acknowledged", "+a -gateway #1"]);
}

#[test]
fn an_alert_pages_although_the_acknowledgement_before_it_was_not_recorded() {
    let mut story = story(true);
    story.level("a", Critical).until(40).acknowledge("a", Critical).crash_while_sending(50);
    story.level("b", Critical).until(200);
    assert_eq!(story.contents(), ["+a", "+a +b #1"]);
}

#[test]
fn a_further_incident_that_was_not_recorded_is_closed() {
    let mut story = story(true);
    story.level("a", Critical).until(40).acknowledge("a", Critical).until(60).level("b", Critical);
    story.crash_while_sending(120).level("a", Ok).level("b", Ok).until(300);
    assert!(story.got.last().is_some_and(|last| last.ends_with("-a -b #1")), "{:?}", story.got);
}

#[test]
fn an_incident_survives_a_new_name_and_a_new_route_in_one_edit() {
    let mut story = story(false);
    let mut tree = tree(json!({ "receiver": "new", "routes": [{ "matchers": ["host=a"] }] }));
    tree["receivers"][0] = json!({ "name": "new", "pagerduty_configs": [{ "send_acknowledged": true }] });
    let now = story.level("a", Critical).until(40).now;
    story.apply(Command::SetRoutes { json: Some(tree.to_string()), now }).until(100);
    story.acknowledge("a", Critical).until(150).level("a", Ok).until(300);
    let count = |ending: &str| story.got.iter().filter(|line| line.ends_with(ending)).count();
    assert_eq!(["+a", "acknowledged", "-a"].map(count), [2, 2, 2], "{:?}", story.got);
}
