//! A compiled lambda.

use crate::columns::{Binding, Errors, Input, Runner, States, TruthSink, ValueSink};
use crate::compile::{CompiledLambda, FunctionSet, compile};
use crate::error::EvalError;
use crate::row::{Evaluation, Point};
use crate::scope::{Env, Lookup, MatchCall, Scope};
use crate::specialise::Goal;
use crate::state::State;
use model::{Column, Name, Time, Value};
use std::fmt;
use std::sync::Arc;
use tick::Diagnostic;
use tick::ast::Expr;

/// A compiled lambda expression, immutable and cheap to clone. The caller keeps what changes: the
/// [`State`] of each group and the [`Binding`] of a shard's series.
#[derive(Clone)]
pub struct Lambda {
    pub(crate) compiled: Arc<CompiledLambda>,
    set: FunctionSet,
    source: Arc<str>,
}

impl fmt::Debug for Lambda {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Lambda({})", self.source)
    }
}

/// The expression as a script writes it, without `lambda:`.
impl fmt::Display for Lambda {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.source)
    }
}

impl Lambda {
    /// Compiles an expression whose variables are already replaced by their values.
    ///
    /// # Errors
    /// Errors that do not depend on the points: an unknown function, operands that never go
    /// together, an invalid regular expression, or syntax that a lambda cannot contain.
    pub fn compile(expr: &Expr, set: FunctionSet) -> Result<Lambda, Diagnostic> {
        let compiled = Arc::new(compile(expr, set)?);
        Ok(Lambda { compiled, set, source: tick::format_expr(expr).into() })
    }

    /// The fields and tags that the expression reads, sorted and without duplicates. `time` is not
    /// among them.
    pub fn references(&self) -> &[Name] {
        &self.compiled.references
    }

    pub fn reads_time(&self) -> bool {
        self.compiled.reads_time
    }

    /// Returns true if the expression calls `sigma`, `count`, `spread` or `rand`. The caller then
    /// keeps a [`State`] for each group.
    pub fn is_stateful(&self) -> bool {
        !self.compiled.layout.is_empty()
    }

    /// The result depends only on fields and tags, not on the time, the clock or earlier points.
    pub(crate) fn is_timeless(&self) -> bool {
        !self.is_stateful() && !self.compiled.reads_time && !self.compiled.reads_now
    }

    /// Evaluates the expression for one point.
    ///
    /// # Errors
    /// The expression has no value for this point. Stateful functions that ran before the error
    /// keep what they saw.
    pub fn eval(&self, scope: &dyn Scope, state: &mut State, env: &Env) -> Result<Value, EvalError> {
        self.check(scope)?;
        let point = self.point(scope);
        let value = self.evaluation(&point, env).value(&self.compiled.root, state)?;
        let ty = value.ty();
        value.into_value().ok_or(EvalError::Unexpected(ty.name()))
    }

    /// Evaluates a condition for one point or, in a match expression, for one event.
    ///
    /// # Errors
    /// As [`Self::eval`], and when the value is not a boolean.
    pub fn eval_bool(&self, scope: &dyn Scope, state: &mut State, env: &Env) -> Result<bool, EvalError> {
        self.check(scope)?;
        let point = self.point(scope);
        self.evaluation(&point, env).truth(&self.compiled.root, self.set == FunctionSet::Task, state)
    }

    fn point<'a>(&'a self, scope: &'a dyn Scope) -> ScopePoint<'a> {
        ScopePoint { scope, references: &self.compiled.references }
    }

    fn evaluation<'a>(&'a self, point: &'a ScopePoint<'a>, env: &'a Env) -> Evaluation<'a> {
        Evaluation { point, env, names: &self.compiled.names, layout: &self.compiled.layout }
    }

    /// Kapacitor reports this error first, while it collects the names of an expression.
    fn check(&self, scope: &dyn Scope) -> Result<(), EvalError> {
        match self.references().iter().find(|name| matches!(scope.get(name), Lookup::Ambiguous)) {
            Some(name) => Err(EvalError::Ambiguous(name.clone())),
            None => Ok(()),
        }
    }

    /// Evaluates the expression for the active rows of a run. `out` becomes a column as long as the
    /// run, in which rows without a value are missing. Failed rows are added to `errors`, which is
    /// not cleared first so that the lambdas of one node can share it.
    pub fn eval_rows(
        &self,
        input: &Input<'_>,
        binding: &mut Binding,
        states: &mut dyn States,
        out: &mut Column,
        errors: &mut Errors,
    ) {
        let mut sink = ValueSink::new(out, input.rows.len());
        self.run(Goal::Value, input, binding, states, errors, &mut sink);
        sink.finish();
    }

    /// Evaluates a condition for the active rows of a run. `out` gets one flag per row, which is
    /// false if the row is inactive or failed. Failed rows are added to `errors`, which is not
    /// cleared first.
    pub fn predicate_rows(
        &self,
        input: &Input<'_>,
        binding: &mut Binding,
        states: &mut dyn States,
        out: &mut Vec<bool>,
        errors: &mut Errors,
    ) {
        let mut sink = TruthSink::new(out, input.rows.len());
        self.run(Goal::Truth, input, binding, states, errors, &mut sink);
    }

    fn run(
        &self,
        goal: Goal,
        input: &Input<'_>,
        binding: &mut Binding,
        states: &mut dyn States,
        errors: &mut Errors,
        sink: &mut dyn crate::columns::Sink,
    ) {
        Runner { lambda: &self.compiled, goal, input: *input, states, errors, sink }.run(binding);
    }
}

struct ScopePoint<'a> {
    scope: &'a dyn Scope,
    references: &'a [Name],
}

impl Point for ScopePoint<'_> {
    fn get(&self, slot: usize) -> Lookup<'_> {
        self.references.get(slot).map_or(Lookup::Missing, |name| self.scope.get(name))
    }

    fn time(&self) -> Time {
        self.scope.time()
    }

    fn call(&self, call: MatchCall) -> Lookup<'_> {
        self.scope.call(call)
    }
}
