//! Evaluates lambdas over rows for nodes, with the state of each row's group.

use crate::canonical::canonical;
use crate::memory::Allowance;
use crate::node::Cx;
use crate::pool::Pool;
use crate::reasons::NodeError;
use crate::state::{GroupState, States};
use lambda::{Errors, Input, Lambda, State};
use model::{Column, Field, Mask, Name, Rows};
use std::sync::Arc;

/// Compiles a lambda of a script. An error begins with `what`, as in Kapacitor.
pub fn compile_lambda(expr: &tick::ast::Expr, what: &str) -> Result<Arc<Lambda>, String> {
    static POOL: Pool<Lambda> = Pool::new();

    // Only the formatted source shows nested lambdas, which have their own state. Messages quote it too.
    let source = (canonical(expr), tick::format_expr(expr));
    let compile = || Lambda::compile(expr, lambda::FunctionSet::Task);
    POOL.share(source, compile).map_err(|error| format!("{what}: {error}"))
}

/// A lambda with a boolean result.
pub struct Predicate {
    lambda: Arc<Lambda>,
    /// The beginning of its error messages.
    what_failed: &'static str,
    ignores_tags: bool,
}

/// The result of a predicate for each row.
pub struct Verdicts {
    truth: Vec<bool>,
    errors: Errors,
}

/// The lambda states of rows, found through the groups.
struct GroupedStates<'a, S, G, P> {
    states: &'a mut States<S>,
    group: G,
    part: P,
    allowance: Allowance,
    node: &'a Name,
}

impl<S, G, P> lambda::States for GroupedStates<'_, S, G, P>
where
    S: GroupState,
    G: Fn(usize) -> u32,
    P: Fn(&mut S) -> &mut State,
{
    #[inline]
    fn state(&mut self, row: usize) -> &mut State {
        (self.part)(self.states.get((self.group)(row)))
    }

    fn expect_bytes(&self, bytes: usize) {
        self.allowance.expect(bytes, self.node);
    }
}

impl Predicate {
    pub fn new(lambda: Arc<Lambda>) -> Predicate {
        Predicate { lambda, what_failed: "error while evaluating expression", ignores_tags: false }
    }

    /// If set, references mean only fields, so that no tag can collide with one.
    pub fn ignoring_tags(self, ignores_tags: bool) -> Predicate {
        Predicate { ignores_tags, ..self }
    }

    /// Sets the beginning of the error messages.
    pub fn with_errors(self, what_failed: &'static str) -> Predicate {
        Predicate { what_failed, ..self }
    }

    pub fn is_stateful(&self) -> bool {
        self.lambda.is_stateful()
    }

    /// Evaluates the predicate for each row. Rows on which it fails count as errors of the node.
    /// `slot` numbers the lambdas of a node, and `part` finds the lambda's state in the node's.
    pub fn verdicts<S: GroupState>(
        &self,
        cx: &mut Cx<'_>,
        rows: &Rows,
        group: impl Fn(usize) -> u32,
        states: &mut States<S>,
        slot: usize,
        part: impl Fn(&mut S) -> &mut State,
    ) -> Verdicts {
        let verdicts = self.judge(cx, rows, group, states, slot, part);
        if let Some((_, first)) = verdicts.errors.kept().first() {
            cx.error(verdicts.errors.count() as u64, NodeError::new(self.what_failed, first));
        }
        verdicts
    }

    /// Like [`Self::verdicts`], without counting or logging the rows on which it fails.
    pub fn judge<S: GroupState>(
        &self,
        cx: &Cx<'_>,
        rows: &Rows,
        group: impl Fn(usize) -> u32,
        states: &mut States<S>,
        slot: usize,
        part: impl Fn(&mut S) -> &mut State,
    ) -> Verdicts {
        let mut verdicts = Verdicts { truth: Vec::new(), errors: Errors::new() };
        let mut binding = states.take_binding(slot);
        let mut grouped = GroupedStates { states, group, part, allowance: cx.allowance, node: cx.name };
        let untagged = self.ignores_tags.then(|| Rows {
            tags: model::TagColumn::Sets(Arc::new(vec![model::TagSet::empty(); rows.len()])),
            ..rows.clone()
        });
        let input = Input::new(untagged.as_ref().unwrap_or(rows), cx.series, cx.env);

        self.lambda.predicate_rows(
            &input,
            &mut binding,
            &mut grouped,
            &mut verdicts.truth,
            &mut verdicts.errors,
        );

        states.put_binding(slot, binding);
        verdicts
    }

    /// The rows for which the predicate is true. For nodes whose state is that of the lambda.
    pub fn rows(
        &self,
        cx: &mut Cx<'_>,
        rows: &Rows,
        group: impl Fn(usize) -> u32,
        states: &mut States<State>,
    ) -> Vec<u32> {
        let verdicts = self.verdicts(cx, rows, group, states, 0, |state| state);
        (0..rows.len() as u32).filter(|&row| verdicts.passed(row)).collect()
    }
}

impl Verdicts {
    pub fn passed(&self, row: u32) -> bool {
        self.truth[row as usize]
    }

    pub fn failed(&self, row: u32) -> bool {
        self.errors.failed(row as usize)
    }

    pub fn any_failed(&self) -> bool {
        !self.errors.is_empty()
    }

    /// True if no row has passed.
    pub fn none(&self) -> bool {
        !self.truth.contains(&true)
    }

    /// The rows on which the predicate did not fail.
    pub fn decided(&self) -> Vec<u32> {
        (0..self.truth.len() as u32).filter(|&row| !self.errors.failed(row as usize)).collect()
    }
}

/// A lambda that gives a value.
pub struct Expression(Arc<Lambda>);

impl Expression {
    pub fn new(lambda: Arc<Lambda>) -> Expression {
        Expression(lambda)
    }

    pub fn is_stateful(&self) -> bool {
        self.0.is_stateful()
    }

    /// True if the lambda reads a field or tag of that name.
    pub fn references(&self, name: &str) -> bool {
        self.0.references().iter().any(|reference| **reference == *name)
    }

    /// The values for the active rows. Rows on which the lambda fails become inactive, and their
    /// number and the first error are returned.
    #[allow(clippy::too_many_arguments)] // One call of a lambda needs all of this, at one place.
    pub fn column<S: GroupState>(
        &self,
        cx: &Cx<'_>,
        rows: &Rows,
        results: &[Field],
        active: &mut Mask,
        group: impl Fn(usize) -> u32,
        states: &mut States<S>,
        slot: usize,
        part: impl Fn(&mut S) -> &mut State,
    ) -> (Column, Option<(u64, String)>) {
        let mut errors = Errors::new();
        let mut column = Column::default();
        let mut binding = states.take_binding(slot);
        let mut grouped = GroupedStates { states, group, part, allowance: cx.allowance, node: cx.name };
        let some = (!active.is_full()).then_some(&*active);
        let input = Input { rows, table: cx.series, results, active: some, env: cx.env };
        self.0.eval_rows(&input, &mut binding, &mut grouped, &mut column, &mut errors);
        states.put_binding(slot, binding);

        if !errors.is_empty() {
            for row in (0..rows.len()).filter(|&row| errors.failed(row)) {
                active.set(row, false);
            }
        }

        let first = errors.kept().first();
        (column, first.map(|(_, first)| (errors.count() as u64, first.to_string())))
    }
}
