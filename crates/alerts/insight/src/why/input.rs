//! Finds the node above an alert at which the points of a group stopped.

use super::{Case, step, timed_step};
use api_types::{Stage, Step, Stop};
use engine::summaries::{is_silent, last_point, period};
use pipeline::graph::GraphNode;
use pipeline::node::needs::Source;
use pipeline::nodes::alert::Alert;
use pipeline::nodes::eval::Eval;
use pipeline::reasons::ReasonKind;
use pipeline::summary::Activity;
use tick::ast::Span;

struct Walk<'a> {
    case: &'a Case<'a>,
    /// By node, whether it was emitting points of the group.
    emits: Vec<bool>,
}

/// Why no points reach an alert node.
pub(super) fn stop(case: &Case<'_>, alert: usize) -> Step {
    let walk = Walk::new(case);
    walk.stop_at_or_above(walk.node(alert).parents[0])
}

/// For a group that other series keep alive: the stop if the matching series pass no `from` node.
pub(super) fn before_shared_group(case: &Case<'_>, alert: usize) -> Option<Step> {
    let walk = Walk::new(case);
    let above = case.task.graph.above(alert);
    let sources = || case.task.sources.iter().filter(|source| above.contains(&source.node));
    let is_stopped = sources().all(|source| !walk.emits[source.node]);
    if !is_stopped {
        return None;
    }

    sources().next().map(|source| walk.stop_at_or_above(source.node))
}

impl<'a> Walk<'a> {
    fn new(case: &'a Case<'a>) -> Walk<'a> {
        let mut walk = Walk { case, emits: vec![true] };
        let latency = case.task.alert_lookback().1;
        for node in 1..case.task.names.len() {
            let emits = match case.summary.passed.get(&node) {
                // An alert node has a record of its input, and emits only events.
                _ if walk.node(node).downcast::<Alert>().is_some() => false,
                Some(activity) if is_silent(activity, case.at, latency) => false,
                // A window may still emit its remaining points.
                Some(_) if walk.is_by_matched_tag(node) => true,
                _ => walk.has_input(node),
            };
            walk.emits.push(emits);
        }
        walk
    }

    fn node(&self, node: usize) -> &'a GraphNode {
        &self.case.task.graph.nodes[node]
    }

    fn source(&self, node: usize) -> Option<&'a Source> {
        self.case.task.sources.iter().find(|source| source.node == node)
    }

    fn arrived(&self, node: usize) -> Activity {
        self.case.summary.arrived.get(&node).copied().unwrap_or_default()
    }

    /// Otherwise the node's records include other series.
    fn is_by_matched_tag(&self, node: usize) -> bool {
        let Some(by) = self.case.task.operators[node].as_ref().map(|operator| &operator.by_out) else {
            return false;
        };
        let has = |tags: &[model::Name], tag: &str| tags.iter().any(|name| **name == *tag);
        let mut tags = self.case.matchers.iter().map(|(tag, _)| tag);
        self.case.matchers.is_empty()
            || tags.any(|tag| has(&by.tags, tag) || (by.all && !has(&by.exclude, tag)))
    }

    fn has_input(&self, node: usize) -> bool {
        if self.source(node).is_some() {
            let arrived = self.arrived(node);
            let at = self.case.at;
            // The task has not seen the points from before its start.
            let has_arrived =
                !is_silent(&arrived, at, 0) && last_point(&arrived, at) >= Some(self.case.since);
            // The other side of a join need not have the tags.
            let is_other_side = !self.is_by_matched_tag(node)
                && self.case.task.sources.iter().any(|other| self.is_by_matched_tag(other.node));
            return has_arrived || is_other_side;
        }

        let mut parents = self.node(node).parents.iter().map(|parent| self.emits[*parent]);
        if self.node(node).kind.name == "union" {
            parents.any(|emits| emits)
        } else {
            parents.all(|emits| emits)
        }
    }

    /// `node` emits nothing.
    fn stop_at_or_above(&self, mut node: usize) -> Step {
        while !self.has_input(node) {
            if let Some(source) = self.source(node) {
                return self.no_points(source);
            }
            let Some(silent) = self.node(node).parents.iter().find(|parent| !self.emits[**parent]) else {
                break;
            };
            node = *silent;
        }

        // Other series hide a stop in the nodes directly above.
        let hidden = |node: &usize| match self.node(*node).parents[..] {
            [parent] if parent > 0 && !self.is_by_matched_tag(parent) => Some(parent),
            _ => None,
        };
        let suspects: Vec<usize> = std::iter::successors(Some(node), hidden).collect();
        let failing = suspects.iter().find_map(|node| self.error(*node));
        let filtering = || suspects.iter().find_map(|suspect| self.filtered(*suspect, node));
        failing.or_else(filtering).unwrap_or_else(|| self.no_output(node))
    }

    fn no_points(&self, source: &Source) -> Step {
        let what = source
            .measurement
            .as_ref()
            .map_or_else(|| "such points".to_owned(), |name| format!("such points of {name}"));
        let case = self.case;

        let stop = Some(Stop::NoPoints);
        let has_deadman = case.task.graph.nodes.iter().any(|node| node.kind.name == "stats");
        let advice =
            if has_deadman { "A deadman reports only the hosts that it has seen. Check" } else { "Check" };
        match last_point(&self.arrived(source.node), case.at) {
            Some(last) => {
                timed_step(Stage::Input, stop, last, |time| format!("No {what} have arrived since {time}."))
            }
            None if case.at < case.arrivals_since => {
                timed_step(Stage::Input, Some(Stop::Unknown), case.arrivals_since, |time| {
                    format!("No points reached the alert. The records of their arrival begin at {time}.")
                })
            }
            None => timed_step(Stage::Input, stop, case.arrivals_since, |time| {
                format!(
                    "No {what} have arrived since the records began at {time}. {advice} the tags, the agent and its database."
                )
            }),
        }
    }

    /// As a script calls it.
    fn name(&self, node: usize) -> String {
        format!("|{}()", self.node(node).kind.name)
    }

    /// The statistics have only the latest errors, and not their series.
    fn error(&self, node: usize) -> Option<Step> {
        let reasons = self.case.view.stats(self.case.task, node).reasons();
        let recent = reasons.iter().filter(|reason| reason.at >= period(self.case.at).start);
        let reason = recent.max_by_key(|reason| reason.at)?;
        let why = reason.detail();
        let stop = match reason.kind() {
            ReasonKind::MissingValue => Stop::MissingField,
            ReasonKind::Other => Stop::Error,
        };
        if let (Stop::MissingField, Some(eval)) = (stop, self.node(node).downcast::<Eval>()) {
            let expressions =
                Vec::from_iter(eval.results().map(|(_, expr)| tick::format_expr(expr))).join(", ");
            let text = format!("Its points stop at |eval(), because a field is missing in: {expressions}");
            return Some(step(Stage::Input, Some(stop), text));
        }

        let filter = self.node(node).definition.filter().map(|filter| format!(" Its filter is {filter}."));
        let text = format!(
            "Its points stop at {}, which fails: {why}.{}",
            self.name(node),
            filter.unwrap_or_default()
        );
        Some(step(Stage::Input, Some(stop), text))
    }

    /// `silent` is the first node whose output is known to have ended.
    fn filtered(&self, node: usize, silent: usize) -> Option<Step> {
        let filter = self.node(node).definition.filter().filter(|filter| filter != "TRUE")?;
        Some(self.since(silent, Stop::Filtered, &format!("The filter {filter} drops its points")))
    }

    fn no_output(&self, node: usize) -> Step {
        let name = self.name(node);
        let graph_node = self.node(node);
        match graph_node.kind.name {
            "query" | "queryFlux" => self.since(node, Stop::NoPoints, "The query returns no rows for it"),
            "join" => {
                let text =
                    "|join() needs equal timestamps, or a .tolerance(), and finds no match for its points";
                self.since(node, Stop::Waiting, text)
            }
            // These are the nodes of a deadman.
            "stats" | "derivative" if graph_node.span == Span::default() => {
                self.since(node, Stop::Waiting, "The deadman has not watched it for a whole interval")
            }
            _ if graph_node.definition.is_stateful() => {
                let latency = self.case.task.alert_lookback().1;
                let wait = if latency > 0 {
                    format!(" for up to {}", crate::duration(latency))
                } else {
                    String::new()
                };
                self.since(
                    node,
                    Stop::Waiting,
                    &format!("{name} waits for more points{wait}, and emits nothing"),
                )
            }
            _ => {
                let causes = "a field is missing, or none has arrived since the task started or the group was forgotten";
                step(Stage::Input, Some(Stop::Unknown), format!("No point has passed {name}: {causes}."))
            }
        }
    }

    /// Adds when the node last emitted a point. One without a record is the parent of the alert.
    fn since(&self, node: usize, stop: Stop, what: &str) -> Step {
        let passed = &self.case.summary.passed;
        let activity = passed.get(&node).or_else(|| passed.get(self.node(node).children.first()?));
        match activity.and_then(|activity| last_point(activity, self.case.at)) {
            Some(last) => timed_step(Stage::Input, Some(stop), last, |time| format!("{what}, since {time}.")),
            None => step(Stage::Input, Some(stop), format!("{what}.")),
        }
    }
}
