//! Cuts an entry into pieces if the nodes of a task could otherwise produce too much data in one step. This happens
//! below a window, which may send each point on thousands of times, and where points with so many
//! different fields are merged that their columns would be nearly empty.
//!
//! A piece has the points of all `from` nodes up to an ordinal. Nodes give the same result however
//! their input is cut. The cuts depend only on the entry and the task's state, so that a replay
//! makes the same events.

use crate::edge::Run;
use std::collections::BTreeSet;

/// Rows of the first piece of an entry for a task that multiplies points.
pub const ROWS_FIRST: usize = 16;

/// A piece may have at most this many times the rows of the one before.
const GROWTH: usize = 16;

/// Number of points that the nodes of a task should make of one piece, on all edges together.
const POINTS_GOAL: u64 = 1 << 16;

/// Maximum number of cells in a merged run, unless the runs themselves have an eighth of its cells.
pub const CELLS_MAX: usize = 1 << 20;

/// Controls how much the nodes of a task get at a time.
#[derive(Debug)]
pub struct Pace(usize);

impl Pace {
    /// Begins with `first`. A task that does not multiply its points gets the whole entry.
    pub fn new(task_multiplies: bool, first: usize) -> Pace {
        Pace(if task_multiplies { first } else { usize::MAX })
    }

    /// Size of the next piece.
    pub fn next(&self) -> usize {
        self.0
    }

    /// Reports that the nodes have made `points` points of the last piece, which had the size `size`.
    pub fn record_output(&mut self, size: usize, points: u64) {
        if self.0 < usize::MAX {
            let fitting = (size as u64 * POINTS_GOAL / points.max(1)) as usize;
            self.0 = fitting.clamp(1, size.max(1) * GROWTH);
        }
    }
}

/// The points that an entry brings to the `from` nodes of a task.
#[derive(Debug)]
pub struct Pieces {
    /// By source of the task.
    sources: Vec<Vec<Part>>,
    /// In rows.
    pace: Pace,
}

/// A run whose first `taken` rows were taken.
#[derive(Debug)]
struct Part {
    run: Run,
    taken: usize,
}

impl Part {
    fn ordinals(&self) -> &[u32] {
        &self.run.rows.ordinals[self.taken..]
    }

    /// Takes the rows before an ordinal.
    fn take(&mut self, upto: u32) -> Option<Run> {
        let rows = self.ordinals().partition_point(|&ordinal| ordinal < upto);
        let from = self.taken;
        self.taken += rows;
        (rows > 0).then(|| self.run.slice(from, self.taken))
    }
}

impl Pieces {
    /// `multiplies` is true if the task's nodes may make many points of one.
    pub fn new(sources: usize, multiplies: bool) -> Pieces {
        let mut pieces = Pieces { sources: Vec::new(), pace: Pace::new(multiplies, ROWS_FIRST) };
        pieces.sources.resize_with(sources, Vec::new);
        pieces
    }

    pub fn add(&mut self, source: usize, run: Run) {
        self.sources[source].push(Part { run, taken: 0 });
    }

    /// Takes the next piece, which has the runs of each source. `None` if nothing is left.
    pub fn next(&mut self) -> Option<Vec<Vec<Run>>> {
        let parts = self.sources.iter().map(Vec::len).sum::<usize>();
        if parts == 0 {
            return None;
        }

        let rows = self.pace.next().div_ceil(parts);
        let paced = self.sources.iter().flatten().filter_map(|part| part.ordinals().get(rows)).min();
        let narrow = self.sources.iter().filter_map(|parts| widened_at(parts)).min();
        let makes_progress =
            |upto: &u32| self.sources.iter().flatten().any(|part| part.ordinals()[0] < *upto);

        let Some(upto) = paced.copied().into_iter().chain(narrow).min().filter(makes_progress) else {
            let whole = |part: Part| match part.taken {
                0 => part.run,
                taken => part.run.slice(taken, part.run.rows.len()),
            };
            let sources = self.sources.iter_mut();
            return Some(sources.map(|parts| parts.drain(..).map(whole).collect()).collect());
        };

        let mut piece = Vec::with_capacity(self.sources.len());
        for parts in &mut self.sources {
            piece.push(parts.iter_mut().filter_map(|part| part.take(upto)).collect());
            parts.retain(|part| !part.ordinals().is_empty());
        }
        Some(piece)
    }

    /// Reports that the nodes have made `points` points of the last piece, which had `rows` rows.
    pub fn record_output(&mut self, rows: usize, points: u64) {
        self.pace.record_output(rows, points);
    }
}

/// The ordinal at which merging another run would make too many empty cells.
fn widened_at(parts: &[Part]) -> Option<u32> {
    let rows: usize = parts.iter().map(|part| part.ordinals().len()).sum();
    let columns: usize = parts.iter().map(|part| part.run.rows.fields.len()).sum();
    if parts.len() < 2 || rows * columns <= CELLS_MAX {
        return None;
    }

    let mut in_order: Vec<&Part> = parts.iter().collect();
    in_order.sort_by_key(|part| part.ordinals().first());
    let mut names = BTreeSet::new();
    let mut rows = 0;
    let mut own = 0;
    for (at, part) in in_order.into_iter().enumerate() {
        names.extend(part.run.rows.fields.iter().map(|field| &field.name));
        rows += part.ordinals().len();
        own += part.ordinals().len() * part.run.rows.fields.len();
        if at > 0 && names.len() * rows > CELLS_MAX.max(own * 8) {
            return part.ordinals().first().copied();
        }
    }
    None
}

#[cfg(test)]
mod tests;
