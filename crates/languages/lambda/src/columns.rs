//! Evaluation over the rows of a run. This file holds the types that callers pass in.

mod arithmetic;
mod bind;
mod buffer;
mod calls;
mod compare;
mod errors;
mod exec;
mod run;
mod select;
mod shape;
mod sink;

pub use bind::Binding;
pub use errors::Errors;

pub(crate) use run::Runner;
pub(crate) use sink::{Sink, TruthSink, ValueSink};

use crate::scope::Env;
use crate::state::State;
use model::{Field, Mask, Rows, SeriesTable};

#[derive(Clone, Copy, Debug)]
pub struct Input<'a> {
    pub rows: &'a Rows,
    /// Resolves the series numbers in `rows.tags`.
    pub table: &'a SeriesTable,
    /// Results of earlier lambdas of the same node, each as long as `rows`. A reference that is
    /// neither a field nor a tag of a row is looked up here.
    pub results: &'a [Field],
    /// The rows to evaluate, or `None` for all. Other rows get no result and do not change the
    /// state.
    pub active: Option<&'a Mask>,
    pub env: &'a Env,
}

impl<'a> Input<'a> {
    pub fn new(rows: &'a Rows, table: &'a SeriesTable, env: &'a Env) -> Input<'a> {
        Input { rows, table, results: &[], active: None, env }
    }
}

/// Finds the state of a row's group. Only stateful lambdas ask for it.
pub trait States {
    fn state(&mut self, row: usize) -> &mut State;

    /// Called before strings allocate this many more bytes. May unwind if that exceeds a limit.
    fn expect_bytes(&self, _bytes: usize) {}
}

/// For lambdas without state, and for filters that start with a new state for each run.
#[derive(Clone, Debug, Default)]
pub struct NoStates(State);

impl States for NoStates {
    fn state(&mut self, _: usize) -> &mut State {
        &mut self.0
    }
}

/// For runs in which all rows belong to one group.
impl States for State {
    fn state(&mut self, _: usize) -> &mut State {
        self
    }
}

#[derive(Debug)]
pub struct ByGroup<'a> {
    /// Indexed by the numbers in `groups`.
    pub states: &'a mut [State],
    /// The group number of each row.
    pub groups: &'a [u32],
}

impl States for ByGroup<'_> {
    #[inline]
    fn state(&mut self, row: usize) -> &mut State {
        &mut self.states[self.groups[row] as usize]
    }
}
