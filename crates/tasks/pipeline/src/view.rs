//! A view selects the points of an entry for `from` nodes. Tasks whose `from` nodes ask for the same share a
//! view and its groups, so that a hundred tasks over one stream select its points once.

use crate::edge::Run;
use crate::group::GroupTable;
use crate::memory::Allowance;
use crate::node::needs::Source;
use crate::partition::Placement;
use crate::reasons::NodeError;
use hashbrown::HashMap;
use jiff::tz::TimeZone;
use lambda::{Binding, Env, Errors, Input, Lambda, RequiredTags, State, States};
use model::{Field, Name, OriginColumn, Rows, SeriesTable, SourceRun, TagColumn};
use slab::Slab;
use std::sync::Arc;

/// The beginning of the error messages of a `from`'s filter.
pub const FILTER_FAILED: &str = "failed to evaluate WHERE expression";

/// The views of a shard, by number.
#[derive(Default)]
pub struct Views {
    views: Slab<View>,
    numbers: HashMap<Arc<Conditions>, usize>,
}

/// Views with equal conditions select the same points.
#[derive(PartialEq, Eq, Hash)]
struct Conditions {
    /// The placement of the tasks that use the view. Points that are in this shard only for the
    /// sake of other tasks are not in the view.
    placement: Placement,
    /// The filter in canonical form, and the zone in which it reads times.
    filter: Option<String>,
    /// The view gets [`Candidates`] instead of all rows.
    is_indexed: bool,
}

/// The conditions of a view, and their cached results for each series.
struct View {
    conditions: Arc<Conditions>,
    /// The `where` of the `from`, when it has no state.
    filter: Option<Arc<Lambda>>,
    /// `filter` only requires values of tags.
    is_tags_only: bool,
    /// Number of `from` nodes that use it.
    users: u32,
    /// By series: does the placement put it in this shard?
    here: Vec<Verdict>,
    /// By series: the result of `filter`, if the tags alone decide.
    passes: Vec<Verdict>,
    /// The same for an indexed view, which may be one of very many that each see few series.
    passes_few: HashMap<u32, Verdict>,
    /// The cache of `filter` about the series.
    binding: Binding,
}

/// The rows of a run that belong to this shard and may pass a filter, according to the task index.
pub struct Candidates {
    /// In ascending order.
    pub rows: Vec<u32>,
    /// The number of points that belong to this shard, including those that cannot pass.
    pub arrived: u64,
    /// All rows have the tags that the filter requires.
    pub has_tags: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Verdict {
    #[default]
    Unknown,
    Yes,
    No,
    /// The fields decide.
    Depends,
}

/// The points of one run that a view selects.
pub struct Selection {
    pub rows: Rows,
    /// Number of points that reached the source, including those that the filter dropped.
    pub arrived: u64,
    /// Number of points on which the filter failed, and the first error.
    pub failed: (u64, Option<NodeError>),
    /// For each space that was asked for: the groups of the points, and one past the highest.
    groups: Vec<(usize, Arc<Vec<u32>>, u32)>,
}

/// A run of an entry as rows, with the selections of the views so far.
pub struct IncomingRun {
    pub rows: Rows,
    pub series: Arc<Vec<u32>>,
    /// By the number of the view.
    selected: HashMap<usize, Selection>,
}

/// Facts about the shard that views need.
pub struct ViewContext<'a> {
    pub series: &'a SeriesTable,
    pub shard: u32,
    pub shards: u32,
    /// The entry's clock, and the zone of time functions.
    pub env: &'a Env,
    /// The memory of the requesting task, and its `from` node.
    pub allowance: Allowance,
    pub node: &'a Name,
}

/// Filters of views have no state, but may take memory.
struct FilterStates<'a>(&'a ViewContext<'a>, State);

impl States for FilterStates<'_> {
    fn state(&mut self, _: usize) -> &mut State {
        &mut self.1
    }

    fn expect_bytes(&self, bytes: usize) {
        self.0.allowance.expect(bytes, self.0.node);
    }
}

impl Views {
    /// The number of the view with these conditions, which has one more user now. `required` is set for an indexed task.
    pub fn add(
        &mut self,
        placement: &Placement,
        source: &Source,
        zone: &Option<TimeZone>,
        required: Option<&RequiredTags>,
    ) -> usize {
        let conditions = Arc::new(Conditions {
            placement: placement.clone(),
            filter: source.filter_key.as_ref().map(|key| format!("{key} in {zone:?}")),
            is_indexed: required.is_some(),
        });

        let number = *self.numbers.entry(conditions.clone()).or_insert_with(|| {
            self.views.insert(View {
                conditions,
                filter: source.filter.clone(),
                is_tags_only: required.is_some_and(|required| required.is_complete),
                users: 0,
                here: Vec::new(),
                passes: Vec::new(),
                passes_few: HashMap::new(),
                binding: Binding::default(),
            })
        });
        self.views[number].users += 1;
        number
    }

    /// Frees the view with its last user.
    pub fn release(&mut self, number: usize) {
        self.views[number].users -= 1;
        if self.views[number].users == 0 {
            self.numbers.remove(&self.views.remove(number).conditions);
        }
    }

    /// Clears the results that are cached by series number.
    pub fn forget_series(&mut self) {
        for (_, view) in &mut self.views {
            (view.here, view.passes, view.passes_few, view.binding) = Default::default();
        }
    }

    pub fn is_shared(&self, number: usize) -> bool {
        self.views[number].users > 1
    }
}

impl View {
    fn is_here(&mut self, series: u32, at: &ViewContext<'_>) -> bool {
        let verdict = slot(&mut self.here, series);
        if *verdict == Verdict::Unknown {
            let tags = &at.series.get(series).tags;
            let here = self.conditions.placement.shard(tags, at.shards) == at.shard;
            *verdict = if here { Verdict::Yes } else { Verdict::No };
        }
        *verdict == Verdict::Yes
    }

    fn passes(&mut self, series: u32, at: &ViewContext<'_>) -> Verdict {
        let Some(filter) = &self.filter else { return Verdict::Yes };
        let verdict = if self.conditions.is_indexed {
            self.passes_few.entry(series).or_default()
        } else {
            slot(&mut self.passes, series)
        };

        if *verdict == Verdict::Unknown {
            *verdict = match filter.fold_tags(&|_| false, &at.series.get(series).tags) {
                Some(true) => Verdict::Yes,
                Some(false) => Verdict::No,
                None => Verdict::Depends,
            };
        }
        *verdict
    }

    fn select(&mut self, run: &IncomingRun, at: &ViewContext<'_>) -> Selection {
        // Usually the placement assigns all points to this shard. Any others were routed here for other tasks.
        let has_foreign_points = at.shards > 1 && !run.series.iter().all(|series| self.is_here(*series, at));
        let here: Option<Vec<u32>> = has_foreign_points.then(|| {
            (0..run.rows.len() as u32).filter(|&row| self.is_here(run.series[row as usize], at)).collect()
        });
        let rows = here.map_or_else(|| run.rows.clone(), |here| run.rows.gather(&here));

        let arrived = rows.len();
        let (rows, failed) = self.filter_rows(rows, at);
        Selection { rows, arrived: arrived as u64, failed, groups: Vec::new() }
    }

    fn select_among(
        &mut self,
        run: &IncomingRun,
        candidates: &Candidates,
        at: &ViewContext<'_>,
    ) -> Selection {
        let rows = run.gather(candidates);
        let is_decided = self.is_tags_only && candidates.has_tags;
        let (rows, failed) = if is_decided { (rows, (0, None)) } else { self.filter_rows(rows, at) };
        Selection { rows, arrived: candidates.arrived, failed, groups: Vec::new() }
    }

    fn filter_rows(&mut self, rows: Rows, at: &ViewContext<'_>) -> (Rows, (u64, Option<NodeError>)) {
        let Some(filter) = self.filter.clone() else { return (rows, (0, None)) };
        let TagColumn::Series(series) = &rows.tags else { unreachable!("a source run has series") };

        // A field with the name of a tag makes the reference ambiguous. Then the filter runs on each row.
        let shadowed = filter.references().iter().any(|name| rows.column(name).is_some());
        let mut keep = Vec::new();
        let mut depends = shadowed;
        if !shadowed {
            for row in 0..rows.len() {
                match self.passes(series[row], at) {
                    Verdict::Yes => keep.push(row as u32),
                    Verdict::No => {}
                    _ => {
                        depends = true;
                        break;
                    }
                }
            }
        }

        let mut failed = (0, None);
        if depends {
            (keep, failed) = filter_by_row(&filter, &rows, at, &mut self.binding);
        }

        let kept = if keep.len() == rows.len() { rows } else { rows.gather(&keep) };
        (kept, failed)
    }
}

fn slot(verdicts: &mut Vec<Verdict>, series: u32) -> &mut Verdict {
    let at = series as usize;
    if at >= verdicts.len() {
        verdicts.resize((at + 1).next_power_of_two(), Verdict::Unknown);
    }
    &mut verdicts[at]
}

fn filter_by_row(
    filter: &Lambda,
    rows: &Rows,
    at: &ViewContext<'_>,
    binding: &mut Binding,
) -> (Vec<u32>, (u64, Option<NodeError>)) {
    let mut passed = Vec::new();
    let mut errors = Errors::new();
    let input = Input::new(rows, at.series, at.env);
    filter.predicate_rows(&input, binding, &mut FilterStates(at, State::default()), &mut passed, &mut errors);
    let keep = (0..rows.len() as u32).filter(|&row| passed[row as usize]).collect();
    let first = errors.kept().first();
    (keep, (errors.count() as u64, first.map(|(_, e)| NodeError::new(FILTER_FAILED, e))))
}

impl IncomingRun {
    pub fn new(run: SourceRun) -> IncomingRun {
        let mut fields: Vec<Field> =
            run.fields.into_iter().map(|(name, column)| Field { name, column: Arc::new(column) }).collect();
        fields.sort_by(|a, b| a.name.cmp(&b.name));

        let series = Arc::new(run.series);
        IncomingRun {
            rows: Rows {
                origins: OriginColumn::One(run.origin),
                times: Arc::new(run.times),
                ordinals: Arc::new(run.ordinals),
                tags: TagColumn::Series(series.clone()),
                fields,
            },
            series,
            selected: HashMap::new(),
        }
    }

    pub fn gather(&self, candidates: &Candidates) -> Rows {
        let is_all = candidates.rows.len() == self.rows.len();
        if is_all { self.rows.clone() } else { self.rows.gather(&candidates.rows) }
    }

    /// The selection of view `number`, which is computed once.
    pub fn select(
        &mut self,
        number: usize,
        views: &mut Views,
        candidates: Option<&Candidates>,
        at: &ViewContext<'_>,
    ) -> &mut Selection {
        if !self.selected.contains_key(&number) {
            let view = &mut views.views[number];
            let selected = match candidates {
                Some(candidates) => view.select_among(self, candidates, at),
                None => view.select(self, at),
            };
            self.selected.insert(number, selected);
        }
        self.selected.get_mut(&number).expect("it was selected")
    }

    /// Frees the selection of a view.
    pub fn forget(&mut self, number: usize) {
        self.selected.remove(&number);
    }
}

impl Selection {
    /// The points with their groups in `space`, which are computed once.
    pub fn run(&mut self, space: usize, table: &mut GroupTable, series: &SeriesTable) -> Run {
        let found = self.groups.iter().position(|(s, ..)| *s == space);
        let found = found.unwrap_or_else(|| {
            let (groups, end) = groups_of(&self.rows, table, series);
            self.groups.push((space, groups, end));
            self.groups.len() - 1
        });
        let (_, groups, groups_end) = &self.groups[found];
        Run { rows: self.rows.clone(), groups: groups.clone(), groups_end: *groups_end }
    }
}

/// The group of each row, and one past the highest.
pub fn groups_of(rows: &Rows, table: &mut GroupTable, series: &SeriesTable) -> (Arc<Vec<u32>>, u32) {
    let groups: Vec<u32> = match &rows.tags {
        // The measurement is part of the series, so a series is in one group even by measurement.
        TagColumn::Series(ids) => ids.iter().map(|&id| table.of_series(id, series)).collect(),
        TagColumn::Sets(sets) => {
            sets.iter().enumerate().map(|(row, tags)| table.of_tags(tags, rows.origins.get(row))).collect()
        }
    };
    let end = groups.iter().max().map_or(0, |max| max + 1);
    (Arc::new(groups), end)
}
