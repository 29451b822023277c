//! Decides which nodes get backfilled points. They count in windows and sums, but must neither bring back an old level nor
//! make a silent host look alive.

use crate::evidence::{self, Evidence};
use crate::graph::Graph;
use crate::node::{TimeOrder, Timeliness};

/// What a node gets of its input.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Admission {
    Points,
    /// A deadman with this interval learns of the groups, but counts only the points of its current interval.
    Recent(i64),
    Nothing,
}

/// The admission of each node of a task. It is empty for live points, which all nodes get.
#[derive(Default)]
pub(super) struct Admissions(Vec<Admission>);

impl Admissions {
    pub fn new(graph: &Graph, timeliness: Timeliness) -> Admissions {
        let mut admissions = match timeliness {
            Timeliness::Live => return Admissions::default(),
            Timeliness::Backfilled => vec![Admission::Points; graph.nodes.len()],
            Timeliness::Share => admit_share(graph),
            Timeliness::Overtaken => admit_overtaken(graph),
        };
        for (node, stats) in graph.deadmen() {
            admissions[node] = Admission::Recent(stats.interval());
        }
        Admissions(admissions)
    }

    pub fn of(&self, node: usize) -> Admission {
        self.0.get(node).copied().unwrap_or(Admission::Points)
    }
}

/// The first of several backfills closes windows that lack the points of the others.
fn admit_share(graph: &Graph) -> Vec<Admission> {
    let mut admissions = vec![Admission::Points; graph.nodes.len()];
    for (alert, evidence) in evidence::of_alerts(graph) {
        if evidence == Evidence::Count {
            admissions[alert] = Admission::Nothing;
        }
    }
    admissions
}

fn admit_overtaken(graph: &Graph) -> Vec<Admission> {
    let orders: Vec<TimeOrder> = graph.nodes.iter().map(|node| node.definition.time_order()).collect();

    // From the sinks upwards: the nodes whose input reaches one that requires order.
    let mut needs_order = vec![false; orders.len()];
    for (at, node) in graph.nodes.iter().enumerate().rev() {
        match orders[at] {
            TimeOrder::Required => needs_order[at] = true,
            TimeOrder::Restored => needs_order[at] = false,
            TimeOrder::Irrelevant | TimeOrder::Deferred => {}
        }
        for &parent in &node.parents {
            needs_order[parent] |= needs_order[at];
        }
    }

    // From the source downwards: old points stop at the first of those nodes that would keep something of them.
    let mut admissions = vec![Admission::Points; orders.len()];
    let mut emits_old = vec![false; orders.len()];
    for (at, node) in graph.nodes.iter().enumerate() {
        let gets_old = at == 0 || node.parents.iter().any(|&parent| emits_old[parent]);
        if !gets_old {
            continue;
        }

        if needs_order[at] && orders[at] != TimeOrder::Irrelevant {
            admissions[at] = Admission::Nothing;
        } else {
            emits_old[at] = orders[at] != TimeOrder::Restored;
        }
    }
    admissions
}

#[cfg(test)]
mod tests {
    use crate::Shard;
    use crate::fixture::task;
    use crate::node::Effects;
    use crate::node::Timeliness::{self, Backfilled, Live, Overtaken};
    use model::units::SECOND;
    use model::{Column, Entry, Identity, Origin, Series, SourceRun, TagSet};
    use std::sync::Arc;

    /// An alert whose messages are the values that reach it.
    const REPORT: &str = r#"|alert().crit(lambda: TRUE).message('{{ index .Fields "v" }}').topic('t')"#;

    /// Runs points of one series, each with its second and its value, ten seconds of the clock apart. Returns the messages.
    fn run(nodes: &str, points: &[(Timeliness, i64, f64)]) -> Vec<String> {
        let mut shard = Shard::new(0, 1, jiff::tz::TimeZone::UTC, None);
        let mut effects = Effects::default();
        shard.reload(
            (0, 0),
            task(&format!("stream{nodes}")),
            Vec::new().into(),
            Default::default(),
            &mut effects,
        );

        let origin = Arc::new(Origin { db: "db".into(), rp: "rp".into(), name: "m".into() });
        let new_series = vec![Series { origin: origin.clone(), tags: TagSet::new([("host", "a")]) }];
        shard.apply(0, Entry { new_series, ..Entry::default() }, &mut effects);
        shard.tick(1, 0, None, &mut effects);

        for (step, &(timeliness, second, value)) in (1..).zip(points) {
            let clock = step as i64 * 10 * SECOND;
            let run = SourceRun {
                origin: origin.clone(),
                times: vec![second * SECOND],
                series: vec![0],
                ordinals: vec![0],
                fields: vec![("v".into(), Column::from(vec![value]))],
            };
            let entry = Entry { clock, runs: vec![run], ..Entry::default() };
            let mut identity = Identity { shard: 0, index: step * 2, sequence: 0 };
            shard.apply_part(&mut identity, entry, timeliness, &mut effects);
            shard.tick(step * 2 + 1, clock, None, &mut effects);
        }
        effects.events.iter().map(|event| event.state.message.to_string()).collect()
    }

    #[test]
    fn a_backfilled_point_from_before_the_last_event_changes_no_level() {
        let alert = r#"|alert().id('{{ index .Tags "host" }}').message('{{ .Level }}').crit(lambda: "v" > 4).topic('t')"#;
        let (once, twice) = (["CRITICAL", "OK"], ["CRITICAL", "OK", "CRITICAL", "OK"]);
        let cases: [(&str, &str, Timeliness, i64, &[&str]); 4] = [
            ("a backfilled point", ".groupBy('host')", Backfilled, 10, &once),
            ("a live point", ".groupBy('host')", Live, 10, &twice),
            ("an event in the future", ".groupBy('host')", Backfilled, 3600, &twice),
            ("a group with several IDs", "", Backfilled, 10, &twice),
        ];

        for (what, grouping, timeliness, recovered_at, expected) in cases {
            let points = [(Live, 1, 5.0), (Live, recovered_at, 1.0), (timeliness, 5, 5.0), (Live, 11, 1.0)];
            assert_eq!(run(&format!("|from(){grouping}{alert}"), &points), expected, "{what}");
        }
    }

    #[test]
    fn overtaken_points_count_in_sums_but_change_no_state_that_follows_time() {
        let points = [(Live, 10, 5.0), (Overtaken, 5, 1.0), (Backfilled, 11, 7.0)];
        let cases: [(&str, &[&str]); 8] = [
            ("", &["5", "7"]),
            ("|eval(lambda: count()).as('v')", &["1", "3"]),
            ("|cumulativeSum('v').as('v')", &["5", "13"]),
            ("|stateCount(lambda: \"v\" > 2).as('v')", &["1", "2"]),
            ("|derivative('v')", &["2"]),
            ("|difference('v').as('v')", &["2"]),
            ("|max('v').as('v')", &["5"]),
            ("|window().periodCount(2).everyCount(1)|sum('v').as('v')", &["5", "12"]),
        ];
        for (nodes, expected) in cases {
            assert_eq!(run(&format!("|from(){nodes}{REPORT}"), &points), expected, "{nodes}");
        }
    }

    #[test]
    fn an_overtaken_point_counts_only_in_the_windows_that_cover_its_time() {
        let points = [
            (Live, 25, 1.0),
            (Overtaken, 5, 100.0),
            (Overtaken, 15, 20.0),
            (Overtaken, 21, 4.0),
            (Live, 30, 2.0),
            (Live, 40, 0.0),
        ];
        let cases = [
            (".period(10s)", ["5", "2"]),
            (".period(10s)|where(lambda: TRUE)", ["5", "2"]),
            (".period(20s)", ["25", "7"]),
        ];
        for (window, expected) in cases {
            let nodes = format!("|from()|window().every(10s).align(){window}|sum('v').as('v'){REPORT}");
            assert_eq!(run(&nodes, &points), expected, "{window}");
        }
    }

    #[test]
    fn a_window_that_an_overtaken_point_completes_reaches_its_alert() {
        let nodes = format!(
            "|from()|where(lambda: \"v\" > 0)|window().period(10s).every(10s)|sum('v').as('v'){REPORT}"
        );
        assert_eq!(run(&nodes, &[(Live, 0, 3.0), (Live, 20, 0.0), (Overtaken, 15, 1.0)]), ["3"]);
    }

    #[test]
    fn a_deadman_counts_the_backfilled_points_of_its_current_interval() {
        let deadman = "|from().groupBy('host')|deadman(0.0, 10s).message('{{ .Group }}').topic('t')";
        for timeliness in [Backfilled, Overtaken] {
            assert!(run(deadman, &[(Live, 1, 0.0), (timeliness, 10, 0.0)]).is_empty());
            assert_eq!(run(deadman, &[(Live, 1, 0.0), (timeliness, 9, 0.0)]), ["host=a"]);
        }
    }

    #[test]
    fn a_deadman_learns_of_backfilled_groups_but_counts_no_old_points() {
        let deadman = "|deadman(0.0, 10s).message('{{ .Group }}').topic('t')";
        let points = |timeliness| [(timeliness, 1, 0.0), (timeliness, 2, 0.0)];
        for (nodes, group) in [
            (format!("|from().groupBy('host'){deadman}"), "host=a"),
            (format!("{deadman}\nstream|from()|httpOut('all')"), "nil"),
        ] {
            assert!(run(&nodes, &points(Live)).is_empty());
            assert_eq!(run(&nodes, &points(Backfilled)), [group]);
            assert_eq!(run(&nodes, &points(Overtaken)), [group]);
        }
    }
}
