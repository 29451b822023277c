//! Alerts that do not arrive, arrive too often, or are taken for each other.

use super::rhythm;
use super::{Findings, Flow};
use crate::recorder::Step;
use std::collections::BTreeSet;
use tick::Value;
use tick::ast::{BinaryOp, Expr, ExprKind};

const LEVELS: [&str; 3] = ["info", "warn", "crit"];

/// Handlers that write to people and do not recognise a repeated alert.
const MESSAGES: [&str; 12] = [
    "email",
    "slack",
    "telegram",
    "teams",
    "discord",
    "hipChat",
    "talk",
    "pushover",
    "googleChat",
    "webex",
    "ntfy",
    "sns",
];

/// With batches that are so far apart, an alert for each may be meant as a reminder.
const REMINDER: i64 = 600_000_000_000;

fn alerts<'a>(flow: &'a Flow<'_>) -> impl Iterator<Item = (usize, &'a Step)> {
    flow.steps().filter(|(_, step)| matches!(step.kind, "alert" | "deadman"))
}

pub fn shared_id(flow: &Flow<'_>, found: &mut Findings) {
    for (at, step) in alerts(flow) {
        let (Some(id), Some(by)) = (step.text("id"), flow.input_groups(at)) else { continue };
        let distinguishes_groups =
            ["Group", "Tags", "Fields", "Time", "{{ . }}", "{{.}}"].iter().any(|part| id.contains(part));
        let fixed = fixed_tags(flow, at);
        let tags: Vec<&str> = by.tags.iter().map(|tag| &**tag).filter(|tag| !fixed.contains(*tag)).collect();

        let (call, groups) = if by.all {
            (step.property("id"), "tags".to_owned())
        } else {
            let call = if tags.is_empty() { None } else { step.property("id") };
            (call, tags.join(", "))
        };

        if let Some(call) = call
            && !distinguishes_groups
        {
            found.at(
                call,
                format!("All groups by {groups} share this id, so the topic treats them as one alert: it resolves when any of them recovers."),
                "Put the group into the id: '{{ .Name }}:{{ .Group }}', or a tag: '{{ index .Tags \"host\" }}'.",
            );
        }
    }
}

/// Tags that an upstream condition restricts to a single value.
fn fixed_tags(flow: &Flow<'_>, at: usize) -> BTreeSet<String> {
    let mut fixed = BTreeSet::new();
    let calls = flow.above(at).flat_map(Step::calls).filter(|call| call.is("where"));
    for arg in calls.flat_map(|call| &call.args) {
        if let Value::Lambda(expr) = &arg.value {
            equalities(expr, &mut fixed);
        }
    }
    fixed
}

fn equalities(expr: &Expr, fixed: &mut BTreeSet<String>) {
    match &expr.kind {
        ExprKind::Binary { op: BinaryOp::And, left, right, .. } => {
            equalities(left, fixed);
            equalities(right, fixed);
        }
        ExprKind::Binary { op: BinaryOp::Eq, left, right, .. } => {
            if let (ExprKind::Reference(name), ExprKind::String { .. })
            | (ExprKind::String { .. }, ExprKind::Reference(name)) = (&left.kind, &right.kind)
            {
                fixed.insert(name.clone());
            }
        }
        ExprKind::Lambda(body) => equalities(body, fixed),
        _ => {}
    }
}

pub fn sample_tags(flow: &Flow<'_>, found: &mut Findings) {
    for (at, step) in alerts(flow) {
        let Some(by) = flow.input_groups(at) else { continue };
        let is_by_host = by.all || by.tags.iter().any(|tag| matches!(&**tag, "host" | "instance"));
        if is_by_host || by.tags.is_empty() || step.text("topic").is_none() {
            continue;
        }

        let percentile = flow.above(at).next().filter(|above| above.kind == "percentile");
        if let Some(percentile) = percentile
            && flow.inputs[at].tags.may_have("host")
        {
            found.at(
                &percentile.call,
                "The percentile keeps all tags of the sample that it selects, so a silence or a route for one host can match the alert of the whole group.".to_owned(),
                "Remove such tags before the alert: |delete().tag('host').",
            );
        }
    }
}

pub fn same_id(flow: &Flow<'_>, found: &mut Findings) {
    let with_topic: Vec<(&str, &Step)> =
        alerts(flow).filter_map(|(_, step)| Some((step.text("topic")?, step))).collect();
    for (at, (topic, step)) in with_topic.iter().enumerate() {
        let twin = with_topic[..at].iter().any(|(other_topic, other)| {
            let id = step.text("id");
            // An id with a template may differ between points from different nodes.
            let same_points = step.parents == other.parents && step.kind == "alert" && other.kind == "alert";
            topic == other_topic
                && id == other.text("id")
                && (same_points || id.is_some_and(|id| !id.contains("{{")))
        });

        if twin {
            found.at(
                step.property("topic").unwrap_or(&step.call),
                format!("Another alert has the same topic and id: each of them changes the level of the other in {topic}."),
                "Give each alert an id of its own, or put all levels into one alert.",
            );
        }
    }
}

pub fn no_handler(flow: &Flow<'_>, found: &mut Findings) {
    for (_, step) in alerts(flow).filter(|(_, step)| !step.is_read && step.text("topic").is_none()) {
        let opens = |method: &str| step.property(method).is_some();
        // A topic may be a variable without a value.
        let has_receiver = step.property("topic").is_some()
            || handler::KINDS.iter().filter_map(|kind| kind.method.as_ref()).any(|method| opens(method.name));

        if !has_receiver {
            found.at(
                &step.call,
                "This alert sends no notifications, unless the configuration has a global handler.",
                "Add a handler, such as .slack(), or a .topic() that has handlers.",
            );
        }
    }
}

pub fn unrendered(flow: &Flow<'_>, found: &mut Findings) {
    for (_, step) in alerts(flow) {
        let mut options: &[handler::OptionDef] = &[];
        for call in &step.properties {
            let mut kinds = handler::KINDS.iter();
            let opened = kinds.find(|kind| kind.method.as_ref().is_some_and(|method| call.is(method.name)));
            let is_literal = match opened {
                Some(kind) => {
                    options = kind.options;
                    // The arguments may set any of its options.
                    options.iter().all(handler::definition::is_literal)
                }
                None => options.iter().any(|option| {
                    handler::definition::is_literal(option)
                        && option.properties.iter().any(|name| call.is(name))
                }),
            };

            if is_literal && call.strings().any(handler::definition::looks_like_template) {
                found.at(
                    call,
                    format!(
                        ".{}() does not render templates: {{{{ … }}}} is used as it is written.",
                        call.name.name
                    ),
                    "Write a fixed value, or move the template to .message() or .details().",
                );
            }
        }
    }
}

pub fn no_level(flow: &Flow<'_>, found: &mut Findings) {
    for (_, step) in flow.steps().filter(|(_, step)| step.kind == "alert") {
        if LEVELS.iter().all(|level| step.property(level).is_none()) {
            found.at(
                &step.call,
                "This alert has no level, so it is always OK and never sends a notification.",
                "Add a condition: .crit(lambda: \"usage\" > 90.0).",
            );
        }
    }
}

pub fn hidden_level(flow: &Flow<'_>, found: &mut Findings) {
    for (_, step) in flow.steps().filter(|(_, step)| step.kind == "alert") {
        // Levels with a reset depend on the points before.
        if LEVELS.iter().any(|level| step.property(&format!("{level}Reset")).is_some()) {
            continue;
        }

        let levels: Vec<_> =
            LEVELS.iter().filter_map(|level| Some((*level, step.property(level)?))).collect();
        for [(low, low_call), (high, high_call)] in levels.array_windows() {
            let threshold = |call: &crate::recorder::Call| match &call.args.first()?.value {
                Value::Lambda(expr) => Threshold::of(flow, expr),
                _ => None,
            };

            if let (Some(low_threshold), Some(high_threshold)) = (threshold(low_call), threshold(high_call))
                && low_threshold.is_within(&high_threshold)
            {
                found.at(
                    low_call,
                    format!("Whenever {low} is true, {high} is too, so the alert never has the level {low}."),
                    format!("Make the threshold of {high} the more extreme one."),
                );
            }
        }
    }
}

/// A comparison of something with a number.
struct Threshold {
    operand: String,
    number: f64,
    is_upper: bool,
    /// The number itself is beyond the threshold.
    includes: bool,
}

impl Threshold {
    fn of(flow: &Flow<'_>, expr: &Expr) -> Option<Threshold> {
        let ExprKind::Binary { op, left, right, .. } = &expr.kind else { return None };
        let (operand, number, is_flipped) = match (number(flow, left), number(flow, right)) {
            (None, Some(number)) => (left, number, false),
            (Some(number), None) => (right, number, true),
            _ => return None,
        };

        let (is_upper, includes) = match op {
            BinaryOp::Gt => (true, false),
            BinaryOp::Ge => (true, true),
            BinaryOp::Lt => (false, false),
            BinaryOp::Le => (false, true),
            _ => return None,
        };
        Some(Threshold {
            operand: tick::format_expr(operand),
            number,
            is_upper: is_upper != is_flipped,
            includes,
        })
    }

    /// True if every value beyond this threshold is beyond the other, too.
    fn is_within(&self, other: &Threshold) -> bool {
        let further = if self.is_upper { self.number > other.number } else { self.number < other.number };
        let same = self.number == other.number && (other.includes || !self.includes);
        self.operand == other.operand && self.is_upper == other.is_upper && (further || same)
    }
}

fn number(flow: &Flow<'_>, expr: &Expr) -> Option<f64> {
    let number = match &expr.kind {
        ExprKind::Int { value, .. } => *value as f64,
        ExprKind::Float(value) => *value,
        ExprKind::Unary { op: tick::ast::UnaryOp::Neg, operand } => -number(flow, operand)?,
        _ => return None,
    };
    // A template's variable without a value is 0 here.
    (number != 0.0 || !flow.is_variable(expr.span)).then_some(number)
}

pub fn repeated(flow: &Flow<'_>, found: &mut Findings) {
    for (at, step) in alerts(flow).filter(|(_, step)| step.property("stateChangesOnly").is_none()) {
        let is_reminder = flow.above(at).find_map(rhythm::every).is_some_and(|every| every >= REMINDER);
        let changes_only = flow.above(at).any(|step| step.kind == "changeDetect");
        let handler = step.properties.iter().find(|call| MESSAGES.iter().any(|name| call.is(name)));
        if let Some(call) = handler
            && !is_reminder
            && !changes_only
        {
            found.at(
                call,
                "While the alert is firing, this sends a notification for every point.",
                "Add .stateChangesOnly(), or .stateChangesOnly(1h) for a reminder each hour.",
            );
        }
    }
}
