//! What can reach an alert node: an alert that an earlier definition raised, or the points of a series. In doubt, they can.

use crate::graph::GraphNode;
use crate::group::{Group, GroupBy};
use crate::nodes::alert::Alert;
use crate::nodes::alert::id_tags::words;
use crate::nodes::alert::templates::{Subject, Templates};
use crate::nodes::{barrier::Barrier, from, influxql, r#where::Where};
use crate::task::{AlertTopics, compile_lambda};
use crate::{Server, Task};
use lambda::{Env, Lambda, TagScope};
use model::{Origin, TagSet};
use std::sync::Arc;

/// Kinds of nodes that keep the measurement, form groups only by their declared grouping, and declare the tags that they change.
const PLAIN: &[&str] = &[
    "alert",
    "barrier",
    "changeDetect",
    "copyTags",
    "default",
    "delete",
    "derivative",
    "eval",
    "from",
    "groupBy",
    "histogramQuantile",
    "httpOut",
    "increase",
    "linearRegression",
    "log",
    "markDuplicates",
    "sample",
    "shift",
    "sideload",
    "stateCount",
    "stateDuration",
    "sumSeries",
    "where",
    "window",
];

/// Further kinds whose output has the tag values of some input.
const KEEPING_TAGS: &[&str] = &["join", "stats", "union"];

/// An alert as a topic has it.
#[derive(Clone, Copy)]
pub struct RecordedAlert<'a> {
    pub id: &'a str,
    pub measurement: &'a str,
    pub group: &'a str,
    pub tags: &'a TagSet,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mismatch {
    /// The alert's points get another ID.
    Id,
    /// No point with the alert's ID passes the filters.
    Filter,
}

/// The alerts that one node can report.
pub struct Reach<'a> {
    task: &'a Task,
    topics: &'a AlertTopics,
    node: usize,
    template: &'a str,
    templates: Templates,
    by: &'a GroupBy,
    /// The tags in which all points with one ID agree.
    id_tags: GroupBy,
    /// The nodes that lead to it, each with its filter, if that depends only on what it references. Parents come first.
    above: Vec<(usize, Option<Arc<Lambda>>)>,
    /// The tags that those nodes write or delete.
    rewritten: Vec<String>,
    /// The measurement and the group of its points follow from the script.
    is_plain: bool,
}

impl<'a> Reach<'a> {
    /// One for each alert node of a task.
    pub fn of_nodes(task: &'a Task) -> Option<Vec<Reach<'a>>> {
        task.alerts.iter().map(|topics| Reach::new(task, topics)).collect()
    }

    /// `None` unless the node is an alert node.
    pub(crate) fn of_node(task: &'a Task, node: usize) -> Option<Reach<'a>> {
        Reach::new(task, task.alerts.iter().find(|topics| *topics.node == *task.names[node])?)
    }

    fn new(task: &'a Task, topics: &'a AlertTopics) -> Option<Reach<'a>> {
        let nodes = &task.graph.nodes;
        let node = task.names.iter().position(|name| **name == *topics.node)?;
        let alert = nodes[node].downcast::<Alert>()?;
        let by = &task.operators[node].as_ref()?.by_in;
        let above = task.graph.above(node);
        let rewritten: Vec<String> =
            above.iter().flat_map(|at| nodes[*at].definition.changes_tags()).collect();

        Some(Reach {
            template: &alert.id,
            templates: Templates::parse(&alert.id, "", "", &Server::default()).ok()?,
            id_tags: alert.id_tags(&task.id, by),
            is_plain: rewritten.is_empty() && above.iter().all(|at| is_plain(&nodes[*at])),
            above: above.into_iter().map(|at| (at, filter(&nodes[at]))).collect(),
            rewritten,
            task,
            topics,
            node,
            by,
        })
    }

    pub fn topics(&self) -> impl Iterator<Item = &str> {
        self.topics.anonymous.iter().chain(&self.topics.named).map(String::as_str)
    }

    /// Whether the node's alerts end with their groups, and the absence of a group shows that its series is silent. A barrier
    /// deletes the groups of series that are only pausing.
    pub fn resolves_on_expiry(&self) -> bool {
        let nodes = &self.task.graph.nodes;
        let deletes = |at: usize| nodes[at].downcast::<Barrier>().is_some_and(|barrier| barrier.delete);
        nodes[self.node]
            .downcast::<Alert>()
            .is_some_and(|alert| alert.resolve_on_expiry || alert.rule.is_some())
            && !self.id_depends_on_member()
            && !self.above.iter().any(|(at, _)| deletes(*at))
    }

    /// False below nodes that emit without new points, which would raise a resolved alert again.
    pub(crate) fn ends_with_its_series(&self) -> bool {
        !self.nodes_above().any(|node| matches!(node.kind.name, "barrier" | "stats"))
    }

    pub(crate) fn reads(&self, origin: &Origin) -> bool {
        let is_above = |node: usize| self.above.iter().any(|(at, _)| *at == node);
        let is_selected =
            self.task.sources.iter().any(|source| source.matches(origin) && is_above(source.node));
        is_selected && self.task.in_dbrps(origin)
    }

    /// The tags that all series of a group certainly have.
    pub(crate) fn source_tags(&self, group: &TagSet) -> TagSet {
        let are_kept =
            self.nodes_above().all(|node| is_plain(node) || KEEPING_TAGS.contains(&node.kind.name));
        TagSet::new(
            group.iter().filter(|(name, _)| are_kept && !self.rewritten.iter().any(|tag| tag == name)),
        )
    }

    fn nodes_above(&self) -> impl Iterator<Item = &GraphNode> {
        self.above.iter().map(|(at, _)| &self.task.graph.nodes[*at])
    }

    fn id_depends_on_member(&self) -> bool {
        self.template.contains("ServerInfo")
    }

    /// Why the node certainly cannot report the alert.
    pub fn mismatch(&self, alert: RecordedAlert<'_>) -> Option<Mismatch> {
        if self.id_depends_on_member() {
            return None;
        }
        if self.may_have_id(alert) {
            let tags = self.id_tags.project(&self.by.project(alert.tags));
            return self.is_filtered(&tags).then_some(Mismatch::Filter);
        }

        let knows_all_tags = words(self.template).iter().all(|tag| self.is_known(alert.tags, tag));
        knows_all_tags.then_some(Mismatch::Id)
    }

    fn is_known(&self, tags: &TagSet, tag: &str) -> bool {
        tags.get(tag).is_some_and(|value| !value.is_empty()) && !self.rewritten.iter().any(|name| name == tag)
    }

    fn may_have_id(&self, alert: RecordedAlert<'_>) -> bool {
        let first = if self.is_plain { self.above.first().map(|(at, _)| *at) } else { None };
        let source = self.task.sources.iter().find(|source| Some(source.node) == first);
        let name = source.and_then(|source| source.measurement.as_deref()).unwrap_or(alert.measurement);

        let yields = |group: &str| {
            let subject = Subject { name, task: &self.task.id, group, tags: alert.tags };
            self.templates.id(subject, &mut String::new()).ok().is_none_or(|id| id == alert.id)
        };
        let group = Group { tags: self.by.project(alert.tags), name: self.by.by_name.then(|| name.into()) };
        yields(&group.id()) || (!self.is_plain && yields(alert.group))
    }

    /// Whether every path to the node drops the points with these tags.
    pub(crate) fn is_filtered(&self, tags: &TagSet) -> bool {
        let rejects = |filter: &Lambda| {
            let result =
                || filter.eval_bool(&TagScope { tags, time: 0 }, &mut Default::default(), &Env::utc(0));
            filter.references().iter().all(|tag| self.is_known(tags, tag)) && matches!(result(), Ok(false))
        };

        let nodes = &self.task.graph.nodes;
        let mut is_dropped = vec![false; self.node];
        for (at, filter) in &self.above {
            let node = &nodes[*at];
            // Without any input, `stats` emits a point without tags.
            let keeps_tags = is_plain(node)
                || (KEEPING_TAGS.contains(&node.kind.name)
                    && tags.iter().any(|(_, value)| !value.is_empty()));
            is_dropped[*at] = (keeps_tags && node.parents.iter().all(|parent| is_dropped[*parent]))
                || filter.as_deref().is_some_and(rejects);
        }

        nodes[self.node].parents.iter().all(|parent| is_dropped[*parent])
    }
}

fn is_plain(node: &GraphNode) -> bool {
    let name = node.kind.name;
    PLAIN.contains(&name)
        || (!matches!(name, "top" | "bottom") && influxql::all().any(|kind| kind.name == name))
}

fn filter(node: &GraphNode) -> Option<Arc<Lambda>> {
    let expr = match node.downcast::<Where>() {
        Some(node) => &node.filter,
        None => node.downcast::<from::From>()?.filter.as_ref()?,
    };
    let filter = compile_lambda(expr, "where").ok()?;
    let varies = filter.is_stateful() || filter.reads_time() || tick::format_expr(expr).contains("now(");
    (!varies).then_some(filter)
}

#[cfg(test)]
mod tests {
    use super::Mismatch::{Filter, Id};
    use super::*;

    #[test]
    fn only_certain_evidence_is_a_mismatch() {
        let tags = TagSet::new([("cpu", "0"), ("host", "a")]);
        let alert = RecordedAlert { id: "m:host=a", measurement: "m", group: "host=a", tags: &tags };
        for (rest, expected) in [
            ("|alert()", None),
            (r#".where(lambda: "host" != 'b')|alert()"#, None),
            (r#".where(lambda: "host" != 'a')|alert()"#, Some(Filter)),
            (
                r#"|where(lambda: "host" != 'a')|window().period(1m).every(1m)|mean('v')|alert()"#,
                Some(Filter),
            ),
            (r#".where(lambda: "host" != 'a')|deadman(0.0, 1m).id('m:{{ .Group }}')"#, Some(Filter)),
            // Other points of the group, or other groups with the ID, still pass.
            (r#".where(lambda: "cpu" != '0')|alert()"#, None),
            (r#".where(lambda: "host" != 'a')|alert().id('m:host=a')"#, None),
            (r#".where(lambda: "host" != 'a' OR isPresent("v"))|alert()"#, None),
            (r#".where(lambda: "host" != 'a' OR hour("time") > 8)|alert()"#, None),
            (r#".where(lambda: "host" != 'a' OR hour(now()) > 8)|alert()"#, None),
            (r#".where(lambda: "host" == 'A')|eval(lambda: 'a').as('host').tags('host')|alert()"#, None),
            ("|alert().id('cpu {{ .Group }}')", Some(Id)),
            (".measurement('n')|alert()", Some(Id)),
            ("|groupBy('host', 'dc')|alert()", Some(Id)),
            ("|alert().id('m:host={{ .Tags.name }}')", None),
            ("|alert().id('{{ .ServerInfo.Hostname }}:{{ .Group }}')", None),
        ] {
            let task = crate::fixture::task(&format!("stream|from().groupBy('host'){rest}"));
            assert_eq!(Reach::of_nodes(&task).expect("alert nodes")[0].mismatch(alert), expected, "{rest}");
        }
    }
}
