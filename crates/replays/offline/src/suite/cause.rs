//! Explains why a test failed, with the first finding along the points' path.

use super::align::Row;
use super::file::{Case, Subject};
use super::test::{List, Outcome, line_of, place};
use crate::fact::after;
use crate::notation::cut;
use crate::probe::{OutputSummary, Range};
use crate::run::nothing_read;
use crate::{Fact, Observation, PreparedTask, TaskOutput, points};
use model::{Event, Level, Name, Time, Value};
use parking_lot::Mutex;
use pipeline::Task;
use pipeline::nodes::alert::{Alert, DataGap};
use pipeline::nodes::eval::Eval;
use pipeline::nodes::from::From;
use pipeline::nodes::r#where::Where;
use pipeline::nodes::window::Window;
use pipeline::task::compile_lambda;
use std::any::Any;
use std::collections::BTreeSet;
use std::fmt::Write;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use tick::ast::{BinaryOp, Expr, ExprKind};

/// Maximum nodes that an explanation lists on the points' path.
const STEPS_MAX: usize = 10;

/// Nodes that change the points, beside those whose work is shown.
const CHANGING: [&str; 9] =
    ["join", "union", "combine", "flatten", "groupBy", "derivative", "sample", "shift", "sideload"];

struct Search<'a> {
    text: &'a str,
    prepared: &'a PreparedTask,
    task: &'a Task,
    start: Time,
    /// The measurements of the input. Empty for recordings.
    measurements: BTreeSet<&'a str>,
    events: Vec<&'a Event>,
}

pub(super) fn cause(
    text: &str,
    prepared: &PreparedTask,
    case: &Case,
    outcome: &Outcome,
    happened: &[Observation],
) -> Option<String> {
    let measurement =
        |(_, line): &'_ (Time, String)| -> usize { cut(cut(line, b' ', false).0, b',', false).0.len() };
    let events = happened.iter().filter_map(|observation| match &observation.what {
        TaskOutput::Event(event) => Some(&**event),
        _ => None,
    });

    let search = Search {
        text,
        prepared,
        task: &prepared.task,
        start: outcome.start,
        measurements: case.lines.iter().map(|line| &line.1[..measurement(line)]).collect(),
        events: events.collect(),
    };

    if let Some(why) = search.nothing_read() {
        return Some(why);
    }
    if let Some(note) = outcome.node_errors.first().or(outcome.warnings.first()) {
        return Some(note.clone());
    }

    let why = outcome.lists.iter().filter(|list| !list.matches()).find_map(|list| search.explain(list))?;
    // One source may lack points while another has them.
    let unread = (1..search.task.graph.nodes.len()).find_map(|node| search.unread(node));
    Some(match unread.filter(|unread| !why.contains(unread)) {
        Some(unread) => format!("{why}; {unread}"),
        None => why,
    })
}

/// Names the node that has had the most points.
pub fn busiest(text: &str, task: &Task) -> String {
    let nodes = &task.graph.nodes;
    let count = |node: &usize| {
        let stats = task.stats(*node);
        stats.collected.get().max(stats.emitted.get())
    };
    let Some(node) = (1..nodes.len()).max_by_key(count) else { return "it did nothing".to_owned() };

    // A deadman has inner nodes, which have no place in the script.
    let below = std::iter::successors(Some(node), |at| nodes[*at].children.first().copied());
    let named = below.into_iter().find(|at| line_of(text, task, *at).is_some()).unwrap_or(node);
    format!("{} had {} by then", place(text, task, named), points(count(&node)))
}

impl Search<'_> {
    fn place(&self, node: usize) -> String {
        place(self.text, self.task, node)
    }

    fn after(&self, time: Time) -> String {
        after(self.start, time)
    }

    fn definition(&self, node: usize) -> &dyn Any {
        &*self.task.graph.nodes[node].definition
    }

    /// The nodes above, without the source.
    fn parents(&self, node: usize) -> impl Iterator<Item = usize> {
        self.task.graph.nodes[node].parents.iter().copied().filter(|parent| *parent > 0)
    }

    fn summary(&self, node: usize) -> Option<&Arc<Mutex<OutputSummary>>> {
        self.prepared.summaries.get(&node)
    }

    fn collected(&self, node: usize) -> u64 {
        self.task.stats(node).collected.get()
    }

    fn is_silent(&self, node: usize) -> bool {
        let sent = self.task.stats(node).emitted.get();
        sent == 0 || self.summary(node).is_some_and(|summary| summary.lock().points == 0)
    }

    fn alerts(&self) -> impl Iterator<Item = (usize, &Alert)> {
        (0..self.task.graph.nodes.len())
            .filter_map(|node| Some((node, self.definition(node).downcast_ref()?)))
    }

    /// The script reads other measurements than the input has.
    fn nothing_read(&self) -> Option<String> {
        if self.measurements.is_empty() {
            return None;
        }
        Some(format!("{}, and the input has {}", nothing_read(self.task)?, self.input_measurements()))
    }

    fn input_measurements(&self) -> String {
        self.measurements.iter().copied().collect::<Vec<_>>().join(", ")
    }

    /// A `from` node asks for a measurement that the input does not have.
    fn unread(&self, node: usize) -> Option<String> {
        let from: &From = self.definition(node).downcast_ref()?;
        let name = from.source(node).ok()?.measurement?;
        let is_unread = !self.measurements.is_empty() && !self.measurements.contains(&*name);
        is_unread.then(|| {
            format!("{} reads {name}, and the input has {}", self.place(node), self.input_measurements())
        })
    }

    fn explain(&self, list: &List) -> Option<String> {
        let missing = |row: &&Row| row.actual.is_none();
        let missing: Vec<&Fact> =
            list.rows.iter().filter(missing).filter_map(|row| list.expected.get(row.expected?)).collect();
        let extra: Vec<&Fact> = list
            .rows
            .iter()
            .filter(|row| row.expected.is_none())
            .filter_map(|row| list.actual.get(row.actual?))
            .collect();

        match &list.subject {
            Subject::Results(name) => {
                let node = crate::script::find(&self.task.graph, name).ok()?;
                self.unlike_results(node, &missing, &extra)
            }
            Subject::Written(_) => {
                let writes = |node: &usize| {
                    matches!(self.task.graph.nodes[*node].kind.name, "influxDBOut" | "kapacitorLoopback")
                };
                let node = (1..self.task.graph.nodes.len()).find(writes)?;
                self.unlike_results(self.parents(node).next()?, &missing, &extra)
            }
            subject => {
                let delivery = (*subject == Subject::Deliveries)
                    .then(|| self.missing_delivery(&missing, &list.actual))
                    .flatten();
                delivery
                    .or_else(|| missing.iter().find_map(|fact| self.gap(fact)))
                    .or_else(|| missing.iter().find_map(|fact| self.missing_event(fact)))
                    .or_else(|| missing.iter().find_map(|fact| self.near_miss(fact, &extra)))
                    .or_else(|| extra.iter().find_map(|fact| self.unwanted(self.event(fact)?)))
                    .or_else(|| missing.iter().find_map(|fact| self.condition(fact)))
            }
        }
    }

    /// The event that a fact shows.
    fn event(&self, fact: &Fact) -> Option<&Event> {
        let text = |name: &str| match fact.values.get(name) {
            Some(Value::Str(text)) => text.to_string(),
            _ => String::new(),
        };

        let is_same = |event: &&&Event| {
            event.state.id == text("id")
                && event.state.level.name() == text("level")
                && Some(event.state.time) == fact.time
        };
        self.events.iter().find(is_same).copied()
    }

    /// The expected receiver got no notification.
    fn missing_delivery(&self, missing: &[&Fact], actual: &[Fact]) -> Option<String> {
        let wanted = missing.iter().find_map(|fact| fact.values.get("to"))?;
        if self.events.is_empty() || actual.iter().any(|fact| fact.values.get("to") == Some(wanted)) {
            return None;
        }

        let kinds: BTreeSet<&str> =
            self.task.alerts.iter().flat_map(|alert| &alert.handlers).map(|handler| handler.kind).collect();
        let kinds = if kinds.is_empty() {
            "none".to_owned()
        } else {
            kinds.into_iter().collect::<Vec<_>>().join(", ")
        };

        let Value::Str(wanted) = wanted else { return None };
        Some(format!("no notification is sent by {wanted}: the handlers of the script are {kinds}"))
    }

    /// A gap in the data has prevented or delayed the expected event.
    fn gap(&self, fact: &Fact) -> Option<String> {
        let is_cause = |gap: &DataGap| {
            let has_id = fact.values.get("id").is_none_or(|id| *id == Value::str(&gap.id));
            let has_level = level_of(fact).is_none_or(|level| level == gap.level);
            let is_due = fact.time.is_none_or(|time| gap.due <= time);
            // If the alert has fired in time anyway, the test fails for another reason.
            let in_time = gap.times.end..=fact.time.unwrap_or(Time::MAX);
            let has_fired = self.events.iter().any(|event| {
                event.state.id == gap.id
                    && event.state.level >= gap.level
                    && in_time.contains(&event.state.time)
            });
            has_id && has_level && is_due && !has_fired
        };

        self.alerts().find_map(|(node, alert)| {
            let gap = alert.delaying_gaps().into_iter().find(is_cause)?;
            let place = self.place(node);
            let from = self.after(gap.times.start);
            let to = self.after(gap.times.end);
            let pending = tick::duration::format_influx(alert.pending_period());
            Some(format!(
                "{place} got no point for {} between {from} and {to}: this gap restarted .for({pending})",
                gap.id
            ))
        })
    }

    /// An alert never reached the level that was expected, or any one if the test names none.
    fn missing_event(&self, fact: &Fact) -> Option<String> {
        if let Some((node, _)) = self.alerts().find(|(node, _)| self.collected(*node) == 0) {
            return self.silent(node, &mut BTreeSet::new());
        }

        let named = level_of(fact);
        let rules = self
            .alerts()
            .flat_map(|(node, alert)| alert.rules().map(move |(level, rule)| (level, node, rule)));
        let rules: Vec<_> = rules.filter(|(level, ..)| named.is_none_or(|named| named == *level)).collect();
        if rules.is_empty()
            && let Some(level @ (Level::Info | Level::Warning | Level::Critical)) = named
        {
            return Some(format!("{} has no condition for {level}", self.place(self.alerts().next()?.0)));
        }

        // The counters of the levels start at index 2.
        let is_new =
            |level: Level, node: usize| self.task.stats(node).counters[2 + level as usize].load(Relaxed) == 0;
        let never = rules.into_iter().filter(|(level, node, _)| is_new(*level, *node));
        let (level, node, rule) = never.max_by_key(|(level, ..)| *level)?;

        // A higher level hides whether this condition held.
        let higher = Level::ALL.into_iter().filter(|higher| *higher > level && !is_new(*higher, node));
        let higher: Vec<&str> = higher.map(Level::name).collect();
        let pending =
            self.alerts().find(|(at, _)| *at == node).map_or(0, |(_, alert)| alert.pending_period());

        let when = match higher.as_slice() {
            [] if pending > 0 => {
                format!("never true for {} without a break", tick::duration::format_influx(pending))
            }
            [] => "never true".to_owned(),
            higher => {
                format!("true at most for points that are {}, which hides {level}", higher.join(" or "))
            }
        };

        let why = self.values(rule, self.parents(node).next());
        let place = self.place(node);
        let rule = tick::format_expr(rule);
        Some(format!("{place} never became {level}: {rule} is {when}{why}{}", self.path(node)))
    }

    /// An actual event differs from the expected one only in its time or its ID.
    fn near_miss(&self, fact: &Fact, extra: &[&Fact]) -> Option<String> {
        let differing = |actual: &Fact| -> Vec<String> {
            let is_other = |(name, value): &(&String, &Value)| actual.values.get(*name) != Some(value);
            let time = (fact.time.is_some() && fact.time != actual.time).then(|| "time".to_owned());
            fact.values.iter().filter(is_other).map(|(name, _)| name.clone()).chain(time).collect()
        };

        extra.iter().find_map(|actual| {
            let differing = differing(actual);
            let event = self.event(actual)?;
            let node = self.node(event)?;
            let place = self.place(node);

            let at = self.after(event.state.time);
            match &differing[..] {
                [name] if name == "time" => {
                    let window = self.window(node)?;
                    Some(format!("{place} became {} at {at}, because of {window}", event.state.level))
                }
                [name] if name == "id" => {
                    let tags = self.groups(node).unwrap_or_else(|| "no tag".to_owned());
                    Some(format!("{place} made another id at {at}; its points are grouped by {tags}"))
                }
                _ => None,
            }
        })
    }

    /// The tags by which a node's output is grouped.
    fn groups(&self, node: usize) -> Option<String> {
        let by = &self.task.operators[node].as_ref()?.by_out;
        let tags = by.tags.iter().map(|tag| &**tag).collect::<Vec<_>>().join(", ");
        if by.all { Some("all tags".to_owned()) } else { Some(tags).filter(|tags| !tags.is_empty()) }
    }

    /// The window that decides when a node gets points.
    fn window(&self, node: usize) -> Option<String> {
        std::iter::successors(Some(node), |at| self.parents(*at).next())
            .find(|at| self.definition(*at).is::<Window>())
            .and_then(|at| self.step(at))
    }

    /// The nodes up to this one that choose or change the points, and what they do.
    fn path(&self, node: usize) -> String {
        let mut above = BTreeSet::new();
        let mut open = vec![node];
        while let Some(at) = open.pop() {
            if above.insert(at) {
                open.extend(self.parents(at));
            }
        }
        let steps: Vec<String> = above.into_iter().filter_map(|at| self.step(at)).take(STEPS_MAX).collect();
        if steps.is_empty() { String::new() } else { format!(". On the way: {}", steps.join("; ")) }
    }

    /// `window2 (line 5): 1m`. `None` for nodes that pass all points through.
    fn step(&self, node: usize) -> Option<String> {
        let definition = self.definition(node);
        let length = tick::duration::format_influx;
        let does = if let Some(from) = definition.downcast_ref::<From>() {
            let groups = self.groups(node).map(|tags| format!("by {tags}"));
            let filter = from.source(node).ok()?.filter.map(|filter| filter.to_string());
            let parts: Vec<String> = groups.into_iter().chain(filter).collect();
            if parts.is_empty() {
                return None;
            }
            parts.join(", ")
        } else if let Some(filter) = definition.downcast_ref::<Where>() {
            tick::format_expr(&filter.filter)
        } else if let Some(eval) = definition.downcast_ref::<Eval>() {
            let results = eval.results().map(|(name, expr)| format!("{name} = {}", tick::format_expr(expr)));
            results.collect::<Vec<_>>().join(", ")
        } else if let Some(window) = definition.downcast_ref::<Window>() {
            match (window.period, window.every) {
                (0, _) => points(window.period_count.unsigned_abs()),
                (period, every) if period == every => length(period),
                (period, every) => format!("{} each {}", length(period), length(every)),
            }
        } else {
            let kind = self.task.graph.nodes[node].kind.name;
            return CHANGING.contains(&kind).then(|| self.place(node));
        };
        Some(format!("{}: {does}", self.place(node)))
    }

    fn node(&self, event: &Event) -> Option<usize> {
        self.task.names.iter().position(|name| *name == event.node)
    }

    /// A node sent other points than expected.
    fn unlike_results(&self, node: usize, missing: &[&Fact], extra: &[&Fact]) -> Option<String> {
        if self.is_silent(node) && !missing.is_empty() {
            return self.silent(node, &mut BTreeSet::new());
        }
        let is_other = !missing.is_empty() || !extra.is_empty();
        is_other.then(|| format!("{} sent other points{}", self.place(node), self.path(node)))
    }

    /// The first upstream node that received points and emitted none. `known` has the visited nodes.
    fn silent(&self, node: usize, known: &mut BTreeSet<usize>) -> Option<String> {
        if !known.insert(node) {
            return None;
        }

        for parent in self.parents(node).filter(|parent| self.is_silent(*parent)).collect::<Vec<_>>() {
            if let Some(why) = self.silent(parent, known) {
                return Some(why);
            }
        }

        if let Some(why) = self.unread(node) {
            return Some(why);
        }

        if let Some(from) = self.definition(node).downcast_ref::<From>() {
            let filter = from.source(node).ok()?.filter?;
            return Some(format!("{} passes no point: {filter} is true for none", self.place(node)));
        }

        if self.collected(node) == 0 || !self.is_silent(node) {
            return None;
        }

        let parent = self.parents(node).next();
        let why = match (self.definition(node).downcast_ref::<Where>(), self.task.graph.nodes[node].kind.name)
        {
            (Some(filter), _) => {
                let values = self.values(&filter.filter, parent);
                format!(": {} is never true{values}", tick::format_expr(&filter.filter))
            }
            (None, "window") => format!(" on: {}", self.open_window(node)),
            (None, "join") => {
                let sent: Vec<String> = self.parents(node).map(|parent| self.sent(parent)).collect();
                format!(" on: no points of its parents had the same time and group; {}", sent.join(", "))
            }
            _ => format!(" on{}", self.path(node)),
        };
        Some(format!("{} got {} and passed none{why}", self.place(node), points(self.collected(node))))
    }

    /// `sum4 (line 8) sent 2 points from 1m to 2m`.
    fn sent(&self, node: usize) -> String {
        let place = self.place(node);
        let Some(summary) = self.summary(node) else { return place };
        let summary = summary.lock();
        let times = match summary.times {
            None => String::new(),
            Some((first, last)) if first == last => format!(" at {}", self.after(first)),
            Some((first, last)) => format!(" from {} to {}", self.after(first), self.after(last)),
        };
        format!("{place} sent {}{times}", points(summary.points))
    }

    fn open_window(&self, node: usize) -> String {
        let always = "a window closes when a point arrives that is later than its end".to_owned();
        let window = self.definition(node).downcast_ref::<Window>().filter(|window| window.every > 0);
        let times = self.parents(node).next().and_then(|parent| self.summary(parent)?.lock().times);
        match (window, times) {
            (Some(window), Some((first, last))) => {
                let due = self.after(window.first_emit(first));
                let last = self.after(last);
                format!("{always}, here {due}, and the last point came at {last}")
            }
            _ => always,
        }
    }

    /// The values that an expression has read: `; "usage" is between 10 (at 0s) and 85 (at 1m30s)`.
    fn values(&self, rule: &Expr, parent: Option<usize>) -> String {
        let mut text = String::new();
        let (Ok(lambda), Some(parent)) = (compile_lambda(rule, ""), parent) else { return text };
        let Some(summary) = self.summary(parent) else { return text };
        for name in lambda.references() {
            let summary = summary.lock();
            let range = summary.ranges.get(name).map(|range| self.range(range)).unwrap_or_else(|| {
                let names: Vec<&str> = summary.ranges.keys().map(|name| &**name).collect();
                format!("is on no point; there are {}", names.join(", "))
            });
            drop(summary);
            // Writing to a `String` cannot fail.
            let _ = write!(
                text,
                "; \"{name}\" {range}{}",
                self.integer_division(parent, name).unwrap_or_default()
            );
        }
        text
    }

    fn range(&self, range: &Range) -> String {
        let strings = range.strings.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
        match range.numbers {
            None => format!("is {strings}"),
            Some([low, high]) if low.0 == high.0 => format!("is always {}", low.0),
            Some([low, high]) => {
                let first = self.after(low.1);
                let last = self.after(high.1);
                format!("is between {} (at {first}) and {} (at {last})", low.0, high.0)
            }
        }
    }

    /// A hint if a field is a quotient of integers.
    fn integer_division(&self, node: usize, field: &str) -> Option<String> {
        let mut above = std::iter::successors(Some(node), |at| self.parents(*at).next());
        let (eval, expr) = above.find_map(|at| {
            let eval: &Eval = self.definition(at).downcast_ref()?;
            eval.results().find(|(name, _)| *name == field).map(|(_, expr)| (at, expr))
        })?;
        let summary = self.parents(eval).next().and_then(|parent| self.summary(parent))?.lock();
        let is_int = |name: &str| {
            summary.ranges.get(name).is_some_and(|range| range.numbers.is_some() && !range.has_floats)
        };
        let left = tick::format_expr(divided_integer(expr, &is_int)?);
        Some(format!(
            ", as {} divides integers, which drops the fraction: write float({left})",
            self.place(eval)
        ))
    }

    /// Explains an unexpected event.
    fn unwanted(&self, event: &Event) -> Option<String> {
        let level = event.state.level;
        let time = self.after(event.state.time);
        let node = self.node(event)?;
        let place = self.place(node);

        let (_, alert) = self.alerts().find(|(at, _)| *at == node)?;
        if event.previous_level == level && !alert.is_state_changes_only() {
            return Some(format!(
                "{place} notifies for every point that is {level}: .stateChangesOnly() notifies only of changes"
            ));
        }

        let mut names: Vec<Name> = Vec::new();
        let mut rules: Vec<String> = Vec::new();
        for (_, rule) in alert.rules().filter(|(rule_level, _)| level == Level::Ok || *rule_level == level) {
            let lambda = compile_lambda(rule, "").ok()?;
            names.extend(
                lambda.references().iter().filter(|name| !names.contains(name)).cloned().collect::<Vec<_>>(),
            );
            rules.push(lambda.to_string());
        }

        let value = |name: &Name| {
            let field = event.fields.iter().find(|(field, _)| field == name).map(|(_, value)| shown(value));
            let value = field.or_else(|| event.tags.get(name).map(|tag| format!("'{tag}'")))?;
            Some(format!("\"{name}\" was {value}"))
        };
        let values: Vec<String> = names.iter().filter_map(value).collect();
        let values = if values.is_empty() { "that is always so".to_owned() } else { values.join(", ") };
        let none = if level == Level::Ok { " not" } else { "" };
        let rules = rules.join(" or ");
        Some(format!("{place} is {level} if{none} {rules}, and at {time} {values}{}", self.path(node)))
    }

    /// The condition of a level that the alert has had at other times.
    fn condition(&self, fact: &Fact) -> Option<String> {
        let level = level_of(fact)?;
        self.alerts().find_map(|(node, alert)| {
            let (_, rule) = alert.rules().find(|(rule_level, _)| *rule_level == level)?;
            let values = self.values(rule, self.parents(node).next());
            let place = self.place(node);
            let rule = tick::format_expr(rule);
            Some(format!("{place} is {level} if {rule}{values}{}", self.path(node)))
        })
    }
}

fn level_of(fact: &Fact) -> Option<Level> {
    match fact.values.get("level") {
        Some(Value::Str(name)) => Level::parse(name),
        _ => None,
    }
}

/// The left side of a division of integers in an expression.
fn divided_integer<'e>(expr: &'e Expr, is_int: &dyn Fn(&str) -> bool) -> Option<&'e Expr> {
    match &expr.kind {
        ExprKind::Binary { op: BinaryOp::Div, left, right, .. }
            if is_integer(left, is_int) && is_integer(right, is_int) =>
        {
            Some(left)
        }
        ExprKind::Binary { left, right, .. } => {
            divided_integer(left, is_int).or_else(|| divided_integer(right, is_int))
        }
        ExprKind::Unary { operand, .. } => divided_integer(operand, is_int),
        ExprKind::Lambda(body) => divided_integer(body, is_int),
        ExprKind::Call(call) => call.args.iter().find_map(|arg| divided_integer(arg, is_int)),
        _ => None,
    }
}

fn is_integer(expr: &Expr, is_int: &dyn Fn(&str) -> bool) -> bool {
    match &expr.kind {
        ExprKind::Int { .. } => true,
        ExprKind::Reference(name) => is_int(name),
        ExprKind::Unary { operand, .. } => is_integer(operand, is_int),
        ExprKind::Binary { left, right, .. } => is_integer(left, is_int) && is_integer(right, is_int),
        _ => false,
    }
}

fn shown(value: &Value) -> String {
    match value {
        Value::Float(number) => number.to_string(),
        Value::Int(number) => number.to_string(),
        Value::Str(text) => format!("'{text}'"),
        other => format!("{other:?}"),
    }
}
