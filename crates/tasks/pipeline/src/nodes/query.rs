//! `|query()`: queries InfluxDB on a schedule, and sends each series of the response on as a batch.
//!
//! The query is a call of the shard, and the rows come back as entries of its log. So each run is made once, also when
//! the server restarts or another member takes over meanwhile.

pub(crate) mod progress;
pub mod response;
pub mod runs;
pub mod schedule;

use crate::args::{Args, ArgumentError, Duration};
use crate::cadence::Cadence;
use crate::edge::EdgeKind;
use crate::group::GroupBy;
use crate::node::needs::Need;
use crate::node::{AnyNode, Build, Definition, Influx, Kind};
use crate::properties;
use influxql::ast::Expr;
use influxql::{Fill, PreparedQuery, Select, TimeGrouping};
use model::{Name, Time};
use runs::{QueryTemplate, Runner};
use schedule::Timing;
use tick::Value;

pub static KIND: Kind = Kind {
    name: "query",
    stem: "query",
    go: "QueryNode",
    wants: Some(EdgeKind::Batch),
    provides: Some(EdgeKind::Batch),
    joins: false,
    grouped: false,
    create: |args| Ok(Box::new(Query { text: args.one()?, ..Query::default() })),
    properties: properties!(Query {
        "period" => |node, args| node.period = args.set::<Duration>()?.0,
        "every" => |node, args| node.timing.every = args.set::<Duration>()?.0,
        "align" => |node, args| node.timing.align = args.flag()?,
        "cron" => |node, args| node.timing.cron = args.set()?,
        "offset" => |node, args| node.timing.offset = args.set::<Duration>()?.0,
        "catchUp" => |node, args| node.timing.catch_up = args.flag()?,
        "alignGroup" => |node, args| node.align_group = args.flag()?,
        "groupBy" => |node, args| node.grouping = grouping(args)?,
        "groupByMeasurement" => |node, args| node.by_name = args.flag()?,
        "fill" => |node, args| node.fill = Some(fill(args)?),
        "cluster" => |node, args| node.cluster = args.set()?,
    }),
    counters: runs::COUNTERS,
};

#[derive(Debug, Default)]
pub struct Query {
    text: String,
    pub(crate) period: i64,
    timing: Timing,
    align_group: bool,
    grouping: Grouping,
    by_name: bool,
    /// An unknown option is an error of [`Definition::validate`], because it may be a template's placeholder.
    fill: Option<Result<Fill, String>>,
    cluster: String,
}

#[derive(Debug, Default)]
struct Grouping {
    tags: Vec<Expr>,
    /// Interval and offset, not yet validated.
    time: Option<(i64, i64)>,
}

fn grouping(args: &Args<'_>) -> Result<Grouping, ArgumentError> {
    let mut by = Grouping::default();
    for value in args.values {
        let time = match value {
            Value::String(name) => {
                by.tags.push(Expr::Column { name: name.clone(), cast: None });
                continue;
            }
            Value::Star => {
                by.tags.push(Expr::Wildcard { cast: None });
                continue;
            }
            Value::Duration(every) => (*every, 0),
            Value::TimeDimension { every, offset } => (*every, *offset),
            other => {
                let got = other.go_type();
                let why = format!("invalid dimension type:{got}, must be string or time.Duration");
                return Err(ArgumentError::Script(why));
            }
        };

        if by.time.replace(time).is_some() {
            return Err(ArgumentError::Script("groupBy cannot have more than one time dimension".into()));
        }
    }
    Ok(by)
}

fn fill(args: &Args<'_>) -> Result<Result<Fill, String>, ArgumentError> {
    args.exactly(1)?;
    Ok(match &args.values[0] {
        Value::Int(number) => Ok(Fill::Number(*number as f64)),
        Value::Float(number) => Ok(Fill::Number(*number)),
        _ => match args.get::<String>(0)?.as_str() {
            "null" => Ok(Fill::Null),
            "none" => Ok(Fill::None),
            "previous" => Ok(Fill::Previous),
            "linear" => Ok(Fill::Linear),
            other => Err(format!("unexpected fill option {other}")),
        },
    })
}

impl Query {
    /// The statement with the node's grouping in place of its own.
    fn select(&self) -> Result<Select, String> {
        let mut select = influxql::parse(&self.text)
            .map_err(|error| format!("failed to parse InfluxQL query: {error}"))?;
        let time = self.grouping.time.map(|(every, offset)| TimeGrouping::new(every, offset)).transpose()?;
        select.group_by = influxql::GroupBy { time, tags: self.grouping.tags.clone() };
        select.fill = self.fill.clone().unwrap_or(Ok(select.fill))?;
        Ok(select)
    }

    fn runner(&self) -> Result<Runner<Influxql>, String> {
        let select = self.select()?;
        let question = Influxql {
            by_time: select.group_by.time.is_some(),
            query: select.prepare(self.align_group),
            period: self.period,
        };
        Runner::new(question, &self.timing, &self.cluster)
    }

    /// The databases and retention policies that the query reads.
    pub fn dbrps(&self) -> Result<Vec<(Name, Name)>, String> {
        let name = |part: &Option<String>| Name::from(part.as_deref().unwrap_or_default());
        let select = self.select()?;
        let sources = select.measurements().into_iter();
        Ok(sources.map(|source| (name(&source.database), name(&source.retention_policy))).collect())
    }
}

/// Checks that the task may read what the query reads.
fn check_sources(read: &[(Name, Name)], allowed: &[(Name, Name)]) -> Result<(), String> {
    for source @ (db, rp) in read {
        if !allowed.contains(source) {
            return Err(format!(
                "batch query is not allowed to request data from {}.{}: name the database and the retention policy in \
                 the query, and give them to the task",
                tick::quote(db),
                tick::quote(rp)
            ));
        }
    }
    Ok(())
}

impl Definition for Query {
    fn cadence(&self, _parents: &[Cadence], _edge: EdgeKind) -> Cadence {
        self.timing.cadence()
    }

    fn has_own_rhythm(&self) -> bool {
        self.timing.every > 0 && !self.timing.align
    }

    fn influxdb(&self) -> Option<&str> {
        Some(&self.cluster)
    }

    fn validate(&self, _parents: usize) -> Result<(), String> {
        self.select()?;
        self.timing.validate()
    }

    fn group_by(&self, _parents: &[GroupBy]) -> GroupBy {
        let mut by = GroupBy { by_name: self.by_name, ..GroupBy::default() };
        for tag in &self.grouping.tags {
            match tag {
                Expr::Column { name, .. } => by.tags.push(name.as_str().into()),
                _ => by.all = true,
            }
        }

        if by.all {
            by.tags.clear();
        }

        by.tags.sort();
        by.tags.dedup();
        by
    }

    fn is_stateful(&self) -> bool {
        true
    }

    /// One shard makes all queries of a task.
    fn spans_groups(&self, _edge: EdgeKind) -> bool {
        true
    }

    /// Responses are addressed to the node by name.
    fn is_known_by_name(&self) -> bool {
        true
    }

    fn need(&self, _cx: &Build<'_>, _index: usize) -> Result<Option<Need>, String> {
        Ok(Some(Need::Query(Box::new(self.runner()?))))
    }

    fn build(&self, cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        let runner = self.runner()?;
        check_sources(&self.dbrps()?, cx.dbrps)?;
        Ok(Box::new(runner))
    }
}

struct Influxql {
    query: PreparedQuery,
    /// The query groups by time.
    by_time: bool,
    period: i64,
}

impl QueryTemplate for Influxql {
    fn at(&self, stop: Time) -> Influx {
        Influx::Select { query: self.query.text(stop.saturating_sub(self.period), stop) }
    }

    fn batch_time(&self, stop: Time, last: Option<Time>) -> Time {
        if self.by_time { last.unwrap_or(stop) } else { stop }
    }
}
