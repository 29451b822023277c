//! Warnings about scripts that are valid but do not do what they look like. A warning must be certain from the script
//! alone: a false alarm costs more trust than a missing one. To add one: a function in `vet/`, a line in [`RULES`], a
//! case in `cases/vet.md` and a line in `docs/reference/diagnostics.md`.

mod alerts;
mod fields;
mod groups;
mod names;
mod rhythm;

use crate::flow::{self, Shape};
use crate::recorder::{Call, Step};
use crate::script::Script;
use pipeline::group::GroupBy;
use tick::ast::Span;

pub struct Rule {
    /// The meaning of a released code never changes.
    pub code: &'static str,
    pub about: &'static str,
    check: fn(&Flow<'_>, &mut Findings),
}

pub static RULES: &[Rule] = &[
    Rule {
        code: "V001",
        about: "a reference to a field that no point has at that node",
        check: fields::missing,
    },
    Rule { code: "V002", about: "mismatched types", check: fields::types },
    Rule { code: "V003", about: "an integer division that truncates its result", check: fields::fractions },
    Rule {
        code: "V004",
        about: "an alert template that refers to a missing field or tag",
        check: fields::templates,
    },
    Rule { code: "V005", about: "groups that share the id of an alert", check: alerts::shared_id },
    Rule { code: "V006", about: "alerts that share topic and id", check: alerts::same_id },
    Rule { code: "V007", about: "a join whose groups never match", check: groups::mismatched_join },
    Rule { code: "V008", about: "groups by a tag named `*`", check: groups::star },
    Rule { code: "V009", about: "gaps between windows", check: rhythm::gaps },
    Rule {
        code: "V010",
        about: "a window whose groups are deleted before it closes",
        check: rhythm::ended_windows,
    },
    Rule { code: "V011", about: "a deadman that never alerts", check: rhythm::silent_deadman },
    Rule {
        code: "V012",
        about: "a deadman that alerts although points arrive",
        check: rhythm::false_deadman,
    },
    Rule { code: "V013", about: "an alert without a handler", check: alerts::no_handler },
    Rule { code: "V014", about: "an alert without a level", check: alerts::no_level },
    Rule { code: "V015", about: "a level that a higher one hides", check: alerts::hidden_level },
    Rule { code: "V016", about: "a notification for every point", check: alerts::repeated },
    Rule { code: "V017", about: "an unused variable", check: names::unused },
    Rule { code: "V018", about: "a database that the task does not receive", check: names::foreign_database },
    Rule {
        code: "V019",
        about: "a template in a handler option that is not rendered",
        check: alerts::unrendered,
    },
    Rule {
        code: "V020",
        about: "a join of scraped metrics that differ in `__name__`",
        check: groups::metric_names,
    },
    Rule {
        code: "V021",
        about: "an alert on a percentile that has the tags of one sample",
        check: alerts::sample_tags,
    },
    Rule {
        code: "V022",
        about: "counts or sums of intervals that the query's range cuts",
        check: rhythm::partial_intervals,
    },
];

/// A script with what is known of the points between its nodes.
pub(crate) struct Flow<'a> {
    script: &'a Script<'a>,
    /// The points that go into each step.
    inputs: Vec<Shape>,
}

impl Flow<'_> {
    /// The steps with their indexes.
    fn steps(&self) -> impl Iterator<Item = (usize, &Step)> {
        self.script.steps.iter().enumerate()
    }

    /// The grouping of a step's first input.
    fn input_groups(&self, at: usize) -> Option<&GroupBy> {
        self.script.groups[*self.script.steps[at].parents.first()?].as_ref()
    }

    /// The nearest step above whose output lacks something that its input may have.
    fn dropped_by(&self, mut at: usize, is_missing: impl Fn(&Shape) -> bool) -> Option<&Step> {
        loop {
            at = *self.script.steps[at].parents.first()?;
            if !is_missing(&self.inputs[at]) {
                return self.script.steps.get(at);
            }
        }
    }

    /// The steps above, nearest first, up to one with several inputs or that generates points.
    fn above(&self, at: usize) -> impl Iterator<Item = &Step> {
        let parent = |at: usize| match self.script.steps[at].parents[..] {
            [parent] => Some(parent),
            _ => None,
        };
        let counts = |at: usize| matches!(self.script.steps[at].kind, "stats" | "deadman");
        let next = move |at: &usize| if counts(*at) { None } else { parent(*at) };
        std::iter::successors(parent(at), next).map(|at| &self.script.steps[at])
    }

    /// True for a name in the script where a value stands after evaluation.
    fn is_variable(&self, span: Span) -> bool {
        let text = self.script.text.get(span.start as usize..span.end as usize).unwrap_or_default();
        text.starts_with(char::is_alphabetic) && !matches!(text, "TRUE" | "FALSE")
    }
}

#[derive(Debug, PartialEq)]
pub struct Warning {
    pub code: &'static str,
    pub span: Span,
    /// The consequence at run time.
    pub message: String,
    /// How to fix it.
    pub help: String,
}

/// The warnings of one rule.
pub(crate) struct Findings {
    code: &'static str,
    warnings: Vec<Warning>,
}

impl Findings {
    fn add(&mut self, span: Span, message: impl Into<String>, help: impl Into<String>) {
        self.warnings.push(Warning { code: self.code, span, message: message.into(), help: help.into() });
    }

    fn at(&mut self, call: &Call, message: impl Into<String>, help: impl Into<String>) {
        self.add(call.name.span, message, help);
    }
}

/// Larger scripts are made by programs. Nobody reads warnings about them, and they would take much memory.
const STEPS_MAX: usize = 5_000;

pub(crate) fn check(script: &Script<'_>) -> Vec<Warning> {
    if script.steps.len() > STEPS_MAX {
        return Vec::new();
    }

    let flow = Flow { script, inputs: flow::inputs(script) };
    let of_rule = |rule: &Rule| {
        let mut found = Findings { code: rule.code, warnings: Vec::new() };
        (rule.check)(&flow, &mut found);
        found.warnings
    };
    RULES.iter().flat_map(of_rule).collect()
}
