//! Evaluates the expressions of an alert for the points of one run or batch. Stateless expressions are
//! evaluated for all points together. Errors are counted point by point, because an expression cannot fail for
//! a point whose level does not need it.

use super::levels::{SLOTS, enters};
use super::scope::RowScope;
use super::state::AlertState;
use crate::node::Cx;
use crate::reasons::NodeError;
use crate::rowwise::{Predicate, Verdicts, compile_lambda};
use crate::state::States;
use lambda::Lambda;
use model::{Level, Rows};
use std::sync::Arc;
use tick::ast::Expr;

/// The expressions of an alert, by slot.
pub(super) struct Rules {
    rules: [Option<Rule>; SLOTS],
    /// An expression that enters a level is stateful, so it must be evaluated for every point.
    has_stateful_condition: bool,
}

struct Rule {
    lambda: Arc<Lambda>,
    predicate: Predicate,
}

/// Names of the expressions in scripts.
pub(super) const NAMES: [&str; SLOTS] = ["info", "warn", "crit", "infoReset", "warnReset", "critReset"];

impl Rules {
    /// Compiles the expressions. One that leaves a level counts only if another one enters it.
    pub fn compile(enter: &[Option<Arc<Expr>>; 3], leave: &[Option<Arc<Expr>>; 3]) -> Result<Rules, String> {
        let mut rules: [Option<Rule>; SLOTS] = Default::default();
        for at in 0..enter.len() {
            let Some(entering) = &enter[at] else { continue };
            rules[at] = Some(Rule::compile(entering, at)?);
            if let Some(leaving) = &leave[at] {
                rules[at + 3] = Some(Rule::compile(leaving, at + 3)?);
            }
        }

        let has_stateful_condition = rules[..3].iter().flatten().any(|rule| rule.lambda.is_stateful());
        Ok(Rules { rules, has_stateful_condition })
    }

    /// See [`Predicate::ignoring_tags`].
    pub fn ignoring_tags(self, ignores_tags: bool) -> Rules {
        let convert = |rule: Rule| Rule { predicate: rule.predicate.ignoring_tags(ignores_tags), ..rule };
        Rules { rules: self.rules.map(|rule| rule.map(convert)), ..self }
    }

    pub fn is_stateful(&self) -> bool {
        self.rules.iter().flatten().any(|rule| rule.lambda.is_stateful())
    }

    /// Whether an expression refers to a tag or field.
    pub fn reads(&self, name: &str) -> bool {
        self.rules
            .iter()
            .flatten()
            .any(|rule| rule.lambda.references().iter().any(|reference| **reference == *name))
    }
}

impl Rule {
    fn compile(expr: &Expr, slot: usize) -> Result<Rule, String> {
        let lambda =
            compile_lambda(expr, &format!("Failed to compile stateful expression for {}", NAMES[slot]))?;
        Ok(Rule { predicate: Predicate::new(lambda.clone()), lambda })
    }

    fn judge(&self, cx: &Cx<'_>, states: &mut States<AlertState>, rows: &Rows, slot: usize) -> Verdicts {
        self.predicate.judge(cx, rows, |_| 0, states, slot, |state| state.lambda(slot))
    }
}

/// The errors of one expression.
#[derive(Default)]
struct Failures {
    count: u64,
    first: String,
}

/// Results of the expressions for the points of one run or batch.
pub(super) struct Evaluation<'a> {
    rules: &'a Rules,
    rows: &'a Rows,
    columns: [Option<Verdicts>; SLOTS],
    failures: [Failures; SLOTS],
    /// No expression that enters a level is true or fails anywhere.
    silent: bool,
}

impl<'a> Evaluation<'a> {
    /// Evaluates the stateless expressions that enter a level.
    pub fn new(
        rules: &'a Rules,
        rows: &'a Rows,
        cx: &mut Cx<'_>,
        states: &mut States<AlertState>,
    ) -> Evaluation<'a> {
        let mut evaluation = Evaluation {
            rules,
            rows,
            columns: Default::default(),
            failures: Default::default(),
            silent: true,
        };

        for slot in Level::ALL.into_iter().filter_map(enters) {
            let Some(rule) = &rules.rules[slot] else { continue };
            if rule.lambda.is_stateful() {
                evaluation.silent = false;
                continue;
            }
            let column = rule.judge(cx, states, rows, slot);
            evaluation.silent &= column.none() && !column.any_failed();
            evaluation.columns[slot] = Some(column);
        }
        evaluation
    }

    /// True if all points of groups that are OK stay OK, and no state changes.
    pub fn is_silent(&self) -> bool {
        self.silent
    }

    /// True if this point stays OK in a group that is OK, and no state changes.
    #[inline]
    pub fn is_calm(&self, row: usize) -> bool {
        let passes_or_fails = |column: &Verdicts| column.passed(row as u32) || column.failed(row as u32);
        self.silent
            || (!self.rules.has_stateful_condition && !self.columns.iter().flatten().any(passes_or_fails))
    }

    /// Evaluates the expression at `slot` for a point of `group`. Returns `None` if there is none, or if it
    /// fails.
    pub fn result(
        &mut self,
        cx: &mut Cx<'_>,
        states: &mut States<AlertState>,
        group: u32,
        slot: usize,
        row: usize,
    ) -> Option<bool> {
        let rules = self.rules;
        let rule = rules.rules[slot].as_ref()?;
        let scope = RowScope { rows: self.rows, row, series: cx.series };
        if rule.lambda.is_stateful() {
            let state = states.get(group).lambda(slot);
            return match rule.lambda.eval_bool(&scope, state, cx.env) {
                Ok(result) => Some(result),
                Err(error) => {
                    self.failures[slot].note(|| error.to_string());
                    None
                }
            };
        }

        let rows = self.rows;
        let column = self.columns[slot].get_or_insert_with(|| rule.judge(cx, states, rows, slot));
        if !column.failed(row as u32) {
            return Some(column.passed(row as u32));
        }

        self.failures[slot].note(|| {
            let truth = rule.lambda.eval_bool(&scope, &mut lambda::State::default(), cx.env);
            truth.err().map_or_default(|error| error.to_string())
        });
        None
    }

    /// Counts and logs the errors, the worst level first.
    pub fn report(self, cx: &mut Cx<'_>) {
        // A point may fail in several conditions, but counts only once towards the node's health.
        let most_failed = (0..self.failures.len()).max_by_key(|&slot| self.failures[slot].count);
        for (slot, failures) in self.failures.into_iter().enumerate().rev() {
            if failures.count > 0 {
                let level = Level::ALL[slot % 3 + 1];
                let pairs = || format!(" level={level}");
                let error = describe(slot, &failures.first);
                if Some(slot) == most_failed {
                    cx.error_with(failures.count, error, pairs);
                } else {
                    cx.error_of((cx.stats, cx.name), failures.count, error, pairs);
                }
            }
        }
    }
}

fn describe(slot: usize, error: &str) -> NodeError {
    let what = if slot < 3 {
        "error evaluating expression for level"
    } else {
        "error evaluating reset expression for current level"
    };
    NodeError::new(what, error)
}

impl Failures {
    fn note(&mut self, error: impl FnOnce() -> String) {
        self.count += 1;
        if self.count == 1 {
            self.first = error();
        }
    }
}
