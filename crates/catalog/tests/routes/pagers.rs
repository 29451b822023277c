//! Acknowledgements that reach a paging service, and the incidents that follow them.

use super::{Story, tree};
use catalog::Command;
use model::Level::{self, Critical, Ok, Warning};
use serde_json::json;

fn story(send_acknowledged: bool) -> Story {
    let (mut story, mut tree) = (Story::with("route", json!({})), tree(json!({ "repeat_interval": "1d" })));
    tree["receivers"][0] =
        json!({ "name": "ops", "pagerduty_configs": [{ "send_acknowledged": send_acknowledged }] });
    story.apply(Command::SetRoutes { json: Some(tree.to_string()), now: 0 });
    story
}

impl Story {
    fn acknowledge(&mut self, host: &str, level: Level) -> &mut Story {
        let (alerts, now) = (vec![("cpu".into(), host.into(), level)], self.now);
        self.apply(Command::Acknowledge { alerts, author: String::new(), comment: String::new(), now })
    }
}

#[test]
fn a_group_is_acknowledged_once_all_of_its_alerts_are() {
    let mut story = story(true);
    story.level("a", Critical).level("b", Critical).until(40).acknowledge("a", Critical).until(100);
    story.acknowledge("b", Critical).until(300).level("a", Ok).level("b", Ok).until(400);
    assert_eq!(
        story.got,
        ["30 pagerduty0 +a +b", "110 pagerduty0 +a +b acknowledged", "350 pagerduty0 -a -b"]
    );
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
