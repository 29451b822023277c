//! Tasks that share an alert ID keep their own resets.

use super::*;
use alerting::record::SelectedAlert;

impl Story {
    fn report_of(&mut self, task: &str, level: Level) -> &mut Story {
        self.report("a", level, |event| {
            event.task = task.into();
            event.node = "alert2".into();
        })
    }

    fn reset_levels(&self, task: &str) -> Vec<Level> {
        let resets = alerting::resets::of_task(self.member.catalog.resets(), "cpu", task);
        resets.map(|(_, reset)| reset.level).collect()
    }
}

#[test]
fn resolving_an_alert_resets_its_node_although_another_task_reports_first() {
    let mut story = Story::routed(json!({}));
    story.report_of("first", Warning).report_of("second", Critical);

    let seen =
        SelectedAlert { topic: "cpu".into(), id: "a".into(), task: Some("first".into()), level: Warning };
    story.apply(Command::ResolveSelected {
        alerts: vec![seen],
        author: String::new(),
        comment: String::new(),
        now: 0,
        limits: OutboxLimits::default(),
    });
    assert_eq!(story.reset_levels("second"), []);

    assert_eq!(story.until(10).report_of("second", Warning).reset_levels("first"), [Ok]);
    assert_eq!(story.until(20).report_of("first", Critical).reset_levels("first"), []);
}

#[test]
fn each_task_continues_from_its_own_event_of_a_lost_entry() {
    let mut story = Story::routed(json!({}));
    story.report_of("first", Warning).report_of("second", Critical);

    story.apply(Command::BeginTerm { shard: 0, term: 2, last_index: 0, clock: 0 });
    assert_eq!(story.reset_levels("second"), [Critical]);
    assert_eq!(story.until(10).report_of("second", Ok).reset_levels("first"), [Warning]);
}
