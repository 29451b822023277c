//! `|alert()`: determines the alert level of points and batches, and makes events for the topics and their
//! handlers. Passes on only data that triggered an event.

mod conflict;
mod delays;
mod departed;
mod evaluation;
mod gaps;
pub mod handlers;
pub(crate) mod id_tags;
mod inhibiting;
mod levels;
mod marks;
mod operator;
mod scope;
pub(crate) mod state;
mod suppressed;
pub(crate) mod templates;
#[cfg(test)]
mod tests;
pub(crate) mod timeline;
pub(crate) mod warm_up;
mod watched;

pub use conflict::CONFLICT;
pub use gaps::DataGap;
pub(crate) use state::{Standing, continue_clocks, standing};
pub use watched::Thresholds;

use crate::args::{Args, ArgumentError, Duration};
use crate::node::needs::{AlertTopics, InlineHandler, Need};
use crate::node::{AnyNode, Build, Definition, Kind, TimeOrder};
use crate::properties;
use crate::rowwise::compile_lambda;
use crate::stats::NodeStats;
use delays::Delays;
use gaps::GapLog;
use handlers::{InlineKind, Receiver, ScriptHandler};
use inhibiting::InhibitingOperator;
use marks::Marks;
use model::{Event, Level, Name};
use prometheus_rules::RuleKey;
use state::Flapping;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use tick::ast::Expr;
use watched::WatchedValue;

/// The reason in a recovery of `.resolveOnExpiry()`.
pub const GROUP_EXPIRED: &str = "its group expired without new points";

pub static KIND: Kind = Kind {
    name: "alert",
    stem: "alert",
    go: "AlertNode",
    wants: None,
    provides: None,
    joins: false,
    grouped: true,
    create: |args| {
        args.exactly(0)?;
        Ok(Box::new(Alert::default()))
    },
    properties: properties!(Alert {
        "topic" => |node, args| node.topic = args.set()?,
        "category" => |node, args| node.category = args.set()?,
        "id" => |node, args| node.id = args.set()?,
        "message" => |node, args| node.message = args.set()?,
        "details" => |node, args| node.details = args.set()?,
        "info" => |node, args| *node.level(Level::Info) = Some(args.set()?),
        "warn" => |node, args| *node.level(Level::Warning) = Some(args.set()?),
        "crit" => |node, args| *node.level(Level::Critical) = Some(args.set()?),
        "infoReset" => |node, args| *node.reset(Level::Info) = Some(args.set()?),
        "warnReset" => |node, args| *node.reset(Level::Warning) = Some(args.set()?),
        "critReset" => |node, args| *node.reset(Level::Critical) = Some(args.set()?),
        "flapping" => |node, args| node.set_flapping(args)?,
        "history" => |node, args| node.history = args.set()?,
        "levelTag" => |node, args| node.marks.level_tag = args.set()?,
        "idTag" => |node, args| node.marks.id_tag = args.set()?,
        "levelField" => |node, args| node.marks.level_field = args.set()?,
        "idField" => |node, args| node.marks.id_field = args.set()?,
        "messageField" => |node, args| node.marks.message_field = args.set()?,
        "durationField" => |node, args| node.marks.duration_field = args.set()?,
        "all" => |node, args| { node.all = args.flag()?; node.receiver = Receiver::Data },
        "noRecoveries" => |node, args| { node.no_recoveries = args.flag()?; node.receiver = Receiver::Data },
        "stateChangesOnly" => |node, args| node.set_state_changes_only(args)?,
        "inhibit" => |node, args| node.add_inhibitor(args)?,
        "for" => |node, args| node.delays.pending = args.set::<Duration>()?.0,
        "keepFiringFor" => |node, args| node.delays.keep_firing = args.set::<Duration>()?.0,
        "resolveOnExpiry" => |node, args| node.resolve_on_expiry = args.flag()?,
        "runbook" => |node, args| node.annotations.insert(Event::RUNBOOK.to_owned(), args.set()?),
        "annotation" => |node, args| {
            args.exactly(2)?;
            node.annotations.insert(args.get(0)?, args.get(1)?)
        },
    }),
    counters: &[
        "alerts_triggered",
        "alerts_inhibited",
        "oks_triggered",
        "infos_triggered",
        "warns_triggered",
        "crits_triggered",
    ],
};

/// Moves an event from triggered to inhibited in the statistics. The node cannot know that another alert
/// inhibits it. This is found only when the event is applied to the catalog.
pub fn count_inhibited(stats: &NodeStats, level: Level) {
    use std::sync::atomic::Ordering::Relaxed;
    for counter in [operator::TRIGGERED, operator::OKS_TRIGGERED + level as usize] {
        let less = |count: u64| Some(count.saturating_sub(1));
        // `less` always returns a number, so this cannot fail.
        let _ = stats.counters[counter].try_update(Relaxed, Relaxed, less);
    }
    stats.count(operator::INHIBITED, 1);
}

/// Length of the history of a group unless the script overrides it.
const HISTORY: i64 = 21;
/// Longest history that a script can ask for, because each point of an unsteady group walks over all of it.
const HISTORY_MAX: i64 = 10_000;

#[derive(Clone, Debug)]
pub struct Alert {
    topic: String,
    category: String,
    pub(crate) id: String,
    message: String,
    details: String,
    /// Templates by name.
    annotations: BTreeMap<String, String>,
    delays: Delays,
    /// Expressions that enter INFO, WARNING and CRITICAL. Those in `resets` leave them.
    levels: [Option<Arc<Expr>>; 3],
    resets: [Option<Arc<Expr>>; 3],
    /// The low and the high threshold.
    flapping: Option<(f64, f64)>,
    history: i64,
    marks: Marks,
    all: bool,
    no_recoveries: bool,
    pub(crate) resolve_on_expiry: bool,
    /// If set, only changes of the level trigger events, or this many nanoseconds of silence; 0 is forever.
    state_changes_only: Option<i64>,
    inhibits: Vec<InhibitRule>,
    handlers: Vec<ScriptHandler>,
    /// The object that the next property of the script belongs to.
    receiver: Receiver,
    /// [`Definition::traced`], which every shard asks for.
    traced: OnceLock<Option<String>>,
    /// Set by [`Alert::record_gaps`].
    gaps: OnceLock<Arc<GapLog>>,
    /// Set if the node stands for an alerting rule of Prometheus.
    pub rule: Option<AlertRule>,
}

#[derive(Clone, Debug)]
pub struct AlertRule {
    pub key: RuleKey,
    /// The measurement of its alerts.
    pub name: Name,
}

impl Alert {
    /// The handlers that the script attaches to the node.
    pub fn inline_handlers(&self) -> impl Iterator<Item = InlineHandler> {
        self.handlers.iter().map(ScriptHandler::definition)
    }

    pub(crate) fn of_rule(rule: AlertRule) -> Alert {
        Alert { rule: Some(rule), ..Alert::default() }
    }

    /// The source of the ID template.
    pub fn id_template(&self) -> &str {
        &self.id
    }

    /// The fields to which the node writes an event's ID and message.
    pub fn text_fields(&self) -> [&str; 2] {
        [&self.marks.id_field, &self.marks.message_field]
    }

    /// The source of the message template.
    pub fn message_template(&self) -> &str {
        &self.message
    }

    /// The first word of plain text after the message has read a field. It is usually the field's unit.
    pub fn word_after(&self, field: &str) -> Option<&str> {
        let (_, rest) = self.message.split_once(&format!(".Fields \"{field}\""))?;
        let texts = rest.split("}}").skip(1).filter_map(|part| part.split("{{").next());
        let word = texts.flat_map(str::split_whitespace).next()?;
        Some(word.trim_end_matches(['.', ',', ';', ':', ')']))
    }

    /// `None` if no condition compares a number.
    pub fn thresholds(&self) -> Option<Thresholds> {
        WatchedValue::of(&self.levels).map(|watched| watched.thresholds())
    }

    /// The argument of `.for()`, in nanoseconds.
    pub fn pending_period(&self) -> i64 {
        self.delays.pending
    }

    pub fn detects_flapping(&self) -> bool {
        self.flapping.is_some()
    }

    /// Enables [`Self::delaying_gaps`]. Call it before the task is built, and only for a task with one shard.
    pub fn record_gaps(&self) {
        self.gaps.get_or_init(Arc::default);
    }

    /// The gaps in the data without which a pending period would have been completed.
    pub fn delaying_gaps(&self) -> Vec<DataGap> {
        self.gaps.get().map_or_default(|gaps| gaps.delaying())
    }
}

impl Default for Alert {
    fn default() -> Alert {
        Alert {
            topic: String::new(),
            category: String::new(),
            id: "{{ .Name }}:{{ .Group }}".into(),
            message: "{{ .ID }} is {{ .Level }}".into(),
            details: "{{ json . }}".into(),
            annotations: BTreeMap::new(),
            delays: Delays::default(),
            levels: Default::default(),
            resets: Default::default(),
            flapping: None,
            history: HISTORY,
            marks: Marks::default(),
            all: false,
            no_recoveries: false,
            resolve_on_expiry: false,
            state_changes_only: None,
            inhibits: Vec::new(),
            handlers: Vec::new(),
            receiver: Receiver::Node,
            traced: OnceLock::new(),
            gaps: OnceLock::new(),
            rule: None,
        }
    }
}

/// Alerts that are inhibited while a group of this one is not OK.
#[derive(Clone, Debug)]
struct InhibitRule {
    category: Name,
    /// Tags that must have the values of the group.
    tags: Vec<Name>,
}

impl Alert {
    fn level(&mut self, level: Level) -> &mut Option<Arc<Expr>> {
        &mut self.levels[level as usize - 1]
    }

    fn reset(&mut self, level: Level) -> &mut Option<Arc<Expr>> {
        &mut self.resets[level as usize - 1]
    }

    /// The expressions that enter a level, the mildest first.
    pub fn rules(&self) -> impl Iterator<Item = (Level, &Arc<Expr>)> {
        Level::ALL[1..].iter().zip(&self.levels).filter_map(|(level, rule)| Some((*level, rule.as_ref()?)))
    }

    /// Whether `.stateChangesOnly()` is set. Without it, every point that is not OK causes a notification.
    pub fn is_state_changes_only(&self) -> bool {
        self.state_changes_only.is_some()
    }

    fn set_flapping(&mut self, args: &Args<'_>) -> Result<(), ArgumentError> {
        args.exactly(2)?;
        self.flapping = Some((args.get(0)?, args.get(1)?));
        self.receiver = Receiver::Data;
        Ok(())
    }

    fn set_state_changes_only(&mut self, args: &Args<'_>) -> Result<(), ArgumentError> {
        let intervals: Vec<Duration> = args.rest(0)?;
        // As in Kapacitor, more than one interval counts as none. A call without one keeps that of an earlier call.
        self.state_changes_only = Some(match intervals[..] {
            [interval] => interval.0,
            _ => self.state_changes_only.unwrap_or(0),
        });
        self.receiver = Receiver::Data;
        Ok(())
    }

    fn add_inhibitor(&mut self, args: &Args<'_>) -> Result<(), ArgumentError> {
        let category: String = args.get(0)?;
        let tags = args.rest::<String>(1)?.into_iter().map(Name::from).collect();
        self.inhibits.push(InhibitRule { category: category.into(), tags });
        self.receiver = Receiver::Data;
        Ok(())
    }

    /// The topics that the node feeds.
    fn topics(&self, cx: &Build<'_>) -> AlertTopics {
        let Build { server, task, name: node, .. } = *cx;
        let anonymous = format!("{}:{task}:{node}", server.task_master);
        let mut handlers: Vec<InlineHandler> = self.inline_handlers().collect();

        // The routing tree alone decides who is notified of a rule's alerts.
        for &kind in server.global_handlers.kinds.iter().filter(|_| self.rule.is_none()) {
            if handlers.iter().all(|handler| handler.kind != kind) {
                handlers.push(InlineHandler { kind, options: serde_json::Map::new() });
            }
        }

        AlertTopics {
            node: node.to_owned(),
            anonymous: (!handlers.is_empty()).then_some(anonymous),
            named: (!self.topic.is_empty()).then(|| self.topic.clone()),
            handlers,
        }
    }

    fn flapping(&self) -> Result<Option<Flapping>, String> {
        let Some((low, high)) = self.flapping else { return Ok(None) };
        if low > 1.0 || high > 1.0 {
            return Err("alert flap thresholds are percentages and should be between 0 and 1".into());
        }
        if self.history > HISTORY_MAX {
            return Err(format!("alert history {} is too long: use at most {HISTORY_MAX}", self.history));
        }
        Ok(Some(Flapping { low, high, history: self.history.max(2) as usize }))
    }
}

impl Definition for Alert {
    fn stem(&self) -> Option<&str> {
        self.rule.is_some().then_some(prometheus_rules::NODE_STEM)
    }

    fn own_properties(&self, kinds: &[InlineKind]) -> Vec<String> {
        let open = if self.receiver == Receiver::Handler { self.handlers.last() } else { None };
        let methods = kinds.iter().map(|kind| kind.method.name);
        open.into_iter().flat_map(ScriptHandler::properties).chain(methods).map(str::to_owned).collect()
    }

    /// The properties of the open handler come first: `.opsGenie().teams('a')` does not open a `teams` handler.
    fn set_own(&mut self, kinds: &[InlineKind], args: &Args<'_>) -> Result<bool, ArgumentError> {
        if self.receiver == Receiver::Handler
            && let Some(open) = self.handlers.last_mut()
            && open.set(args)?
        {
            return Ok(true);
        }

        let Some(handler) = ScriptHandler::open(kinds, args)? else { return Ok(false) };
        self.handlers.push(handler);
        self.receiver = Receiver::Handler;
        Ok(true)
    }

    fn go(&self) -> Option<&'static str> {
        match self.receiver {
            Receiver::Node => None,
            Receiver::Data => Some("AlertNodeData"),
            Receiver::Handler => self.handlers.last().map(ScriptHandler::go),
        }
    }

    fn validate(&self, _parents: usize) -> Result<(), String> {
        if self.delays.pending.min(self.delays.keep_firing) < 0 {
            return Err("for and keepFiringFor must not be negative".into());
        }
        self.handlers.iter().try_for_each(ScriptHandler::validate)
    }

    fn time_order(&self) -> TimeOrder {
        TimeOrder::Required
    }

    fn is_stateful(&self) -> bool {
        true
    }

    fn changes_tags(&self) -> Vec<String> {
        self.marks.tags()
    }

    /// An alert keeps its levels when a threshold changes. Those in its topics may lack its latest events.
    fn shapes_state(&self, property: &str) -> bool {
        match evaluation::NAMES.iter().position(|name| *name == property) {
            Some(slot) => {
                let mut rule = self.levels.iter().chain(&self.resets).nth(slot).into_iter().flatten();
                rule.any(|rule| compile_lambda(rule, property).is_ok_and(|rule| rule.is_stateful()))
            }
            None => !matches!(
                property,
                "message"
                    | "details"
                    | "runbook"
                    | "annotation"
                    | "stateChangesOnly"
                    | "for"
                    | "keepFiringFor"
                    | "resolveOnExpiry"
            ),
        }
    }

    /// The catalog knows by the node's name which alerts its groups inhibit.
    fn is_known_by_name(&self) -> bool {
        !self.inhibits.is_empty()
    }

    fn condition(&self, level: Level) -> Option<String> {
        let at = (level as usize).checked_sub(1)?;
        self.levels[at].as_ref().map(|expr| tick::format_expr(expr))
    }

    fn traced(&self) -> Option<String> {
        self.traced.get_or_init(|| WatchedValue::of(&self.levels).map(|watched| watched.title())).clone()
    }

    fn need(&self, cx: &Build<'_>, _index: usize) -> Result<Option<Need>, String> {
        Ok(Some(Need::Topics(self.topics(cx))))
    }

    fn build(&self, cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        let operator = operator::Operator::new(self, cx)?;
        if self.inhibits.is_empty() {
            Ok(Box::new(operator))
        } else {
            Ok(Box::new(InhibitingOperator(operator)))
        }
    }
}
