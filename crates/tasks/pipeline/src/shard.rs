//! A shard: the tasks, the series and the groups of one slice of the key space. It is a
//! deterministic state machine: entries go in, effects come out.

mod backfill;
pub mod checkpoint;
mod ended;
mod feed;
mod forget;
mod latest;
mod lifetime;
mod moving;
mod observed;
mod prefetch;
mod queries;
mod records;
mod rule_groups;
mod scaled;
mod series;
mod summaries;
mod tasks;
mod traces;
pub(crate) mod version_5;
mod walk;
mod watched;

pub use crate::observation::GroupSelector;
pub use latest::{AlertIds, ExpiringAlerts};
pub use series::SeriesUse;
pub(crate) use tasks::RunningTask;

use crate::budget::{Budget, Share};
use crate::endpoint::EndpointRow;
use crate::group::{GroupBy, GroupTable};
use crate::idle::Lifetimes;
use crate::memory::{Account, Allowance, Limit, TaskEnded};
use crate::node::{AnyNode, Effects, Log, Timeliness};
use crate::observation::Observation;
use crate::summary::{Activity, Records};
use crate::task::{Failure, RestoredLevels, Task};
use crate::view::Views;
use hashbrown::HashMap;
use jiff::tz::TimeZone;
use lambda::Env;
use model::{Name, SeriesTable, Time};
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use tasks::Tasks;

/// Reads a clock in nanoseconds, for the statistics. Nothing that the pipeline computes depends on it.
pub type Stopwatch = fn() -> u64;

/// Called with the task that is about to run. If the process dies, this identifies the task that was running.
pub type RunHook = Arc<dyn Fn(&Name) + Send + Sync>;

pub struct Shard {
    pub(crate) number: u32,
    pub(crate) shards: u32,
    pub(crate) series: SeriesTable,
    /// By series. `None` if the shard keeps no summaries.
    arrivals: Option<Records<Activity>>,
    ended: ended::EndedSeries,
    pub(crate) spaces: Vec<GroupTable>,
    /// Number of operators that use each space. 0 frees the slot.
    pub(crate) space_users: Vec<u32>,
    pub(crate) tasks: Tasks,
    pub(crate) saved: checkpoint::SaveTracker,
    views: Views,
    pub(crate) zone: TimeZone,
    pub(crate) stopwatch: Option<Stopwatch>,
    run_hook: Option<RunHook>,
    pub(crate) entries: u64,
    /// That of the points which are being applied.
    timeliness: Timeliness,
    /// No node wants a tick before this time.
    pub(crate) due: Time,
    pub(crate) lifetimes: Lifetimes,
    /// Time of the next search for expired groups.
    pub(crate) sweep: Time,
    pub(crate) expired: u64,
    /// See [`SeriesUse::orphaned`].
    orphaned: u64,
    /// Limit of each task.
    pub(crate) memory: Option<Limit>,
    /// Memory that all tasks hold.
    pub(crate) share: Share,
    observation: Option<Observation>,
}

impl Shard {
    pub fn new(number: u32, shards: u32, zone: TimeZone, stopwatch: Option<Stopwatch>) -> Shard {
        Shard {
            number,
            shards,
            series: SeriesTable::default(),
            arrivals: None,
            ended: ended::EndedSeries::default(),
            spaces: Vec::new(),
            space_users: Vec::new(),
            tasks: Tasks::new(number, shards),
            saved: checkpoint::SaveTracker::default(),
            views: Views::default(),
            zone,
            stopwatch,
            run_hook: None,
            entries: 0,
            timeliness: Timeliness::Live,
            due: Time::MAX,
            lifetimes: Lifetimes::default(),
            sweep: Time::MAX,
            expired: 0,
            orphaned: 0,
            memory: None,
            share: Share::default(),
            observation: None,
        }
    }

    /// Sets the lifetime of groups, unless a script sets another. Must be called before anything else.
    pub fn with_lifetimes(self, lifetimes: Lifetimes) -> Shard {
        Shard { lifetimes, ..self }
    }

    /// Limits the memory of each task that does not override the limit.
    pub fn with_memory(self, memory: Option<Limit>) -> Shard {
        Shard { memory, ..self }
    }

    /// Limits the memory of the tasks of all shards together.
    pub fn with_budget(self, budget: Arc<Budget>) -> Shard {
        Shard { share: Share::new(budget), ..self }
    }

    /// Must be called before a task runs.
    pub fn with_run_hook(self, run_hook: RunHook) -> Shard {
        Shard { run_hook: Some(run_hook), ..self }
    }

    pub fn series(&self) -> &SeriesTable {
        &self.series
    }

    /// Starts a task with empty state. A task that runs under the same id is stopped first. A
    /// checkpoint keeps `definition`, so that the task can be built again.
    pub fn start(&mut self, task: Arc<Task>, definition: Arc<[u8]>, restored: RestoredLevels) {
        self.stop(&task.id);
        task.start(self.number);
        let ttl = task.group_ttl;
        let spaces = task.operators.iter().map(|operator| match operator {
            None => (0, 0),
            Some(operator) => (self.use_space(&operator.by_in, ttl), self.use_space(&operator.by_out, ttl)),
        });
        let spaces: Vec<(usize, usize)> = spaces.collect();

        let views = task.sources.iter().enumerate().map(|(at, source)| {
            let required = task.required_tags.as_ref().map(|required| &required[at]);
            self.views.add(&task.placement, source, &task.zone, required)
        });
        let views = views.collect();

        let due = |node: &usize| {
            task.operators[*node]
                .as_ref()
                .map_or(Time::MAX, |operator| AnyNode::states(&*operator.node).due())
        };
        let mut timed: Vec<usize> = (0..task.operators.len()).filter(|node| due(node) < Time::MAX).collect();

        // Without ticks, a rule group takes neither time nor memory in the shards that do not evaluate it.
        if task.rules.is_some() && crate::node::home_shard(&task.id, self.shards) != self.number {
            timed.clear();
        }
        self.due = timed.iter().map(due).fold(self.due, Time::min);

        let (states, seen, traces, summaries) = Default::default();
        let account = Account::default();
        let arrivals = Vec::new();
        self.saved.task_started(&task.id);

        self.tasks.insert(RunningTask {
            definition,
            restored,
            states,
            spaces,
            views,
            seen,
            traces,
            summaries,
            has_summaries: self.arrivals.is_some(),
            budget: self.share.budget().cloned(),
            timed,
            failed: None,
            account,
            arrivals,
            task,
        });
    }

    /// Stops a task and forgets its state.
    pub fn stop(&mut self, id: &str) {
        let Some(at) = self.position(id) else { return };
        let running = self.tasks.remove(at);
        self.release(running);
        self.saved.task_stopped(id);
    }

    /// Frees the groups, the views and the memory of a task that was removed.
    pub(crate) fn release(&mut self, running: RunningTask) {
        self.share.held -= running.account.held();
        for (operator, &(input, output)) in running.task.operators.iter().zip(&running.spaces) {
            if operator.is_some() {
                self.release_space(input);
                self.release_space(output);
            }
        }

        for view in running.views {
            self.views.release(view);
        }
    }

    /// Drops the state of a task, which takes no more points until it is started again.
    pub fn set_aside(&mut self, id: &str, failure: Failure) {
        if let Some(at) = self.position(id) {
            self.end_failed(at, failure);
        }
    }

    /// The slot of a task in `tasks`.
    pub(crate) fn position(&self, id: &str) -> Option<usize> {
        self.tasks.slot_of(id)
    }

    fn use_space(&mut self, by: &GroupBy, ttl: Option<i64>) -> usize {
        let same = |at: &usize| {
            self.space_users[*at] > 0 && self.spaces[*at].by == *by && self.spaces[*at].ttl == ttl
        };
        let at = (0..self.spaces.len()).find(same).unwrap_or_else(|| {
            let fresh = self.space(by.clone(), ttl);
            match self.space_users.iter().position(|users| *users == 0) {
                Some(free) => {
                    self.spaces[free] = fresh;
                    free
                }
                None => {
                    self.spaces.push(fresh);
                    self.space_users.push(0);
                    self.spaces.len() - 1
                }
            }
        });
        self.space_users[at] += 1;
        at
    }

    pub(crate) fn space(&mut self, by: GroupBy, ttl: Option<i64>) -> GroupTable {
        let mut table = GroupTable::new(by);
        table.ttl = ttl;
        table.idle = self.lifetimes.idle(ttl);
        if table.idle.as_ref().is_some_and(|idle| idle.ttl > 0) {
            // The next tick searches for expired groups, and sets the time of the search after that.
            self.sweep = Time::MIN;
            self.due = Time::MIN;
        }
        table
    }

    pub(crate) fn release_space(&mut self, at: usize) {
        self.space_users[at] -= 1;
        if self.space_users[at] == 0 {
            let ended = std::mem::replace(&mut self.spaces[at], GroupTable::new(GroupBy::default()));
            self.orphaned += ended.len() as u64;
            self.saved.space_freed(at);
        }
    }

    /// Ends tasks if all of them hold too much together.
    pub(crate) fn keep_budget(&mut self, now: Time) {
        if let Some(budget) = self.share.exceeded() {
            self.end_largest(&budget, now);
        }
    }

    /// Runs a step of one task. If the task exceeds its memory limit, or panics, which is a bug
    /// of Farad, it fails, and all others continue.
    pub(crate) fn guarded(
        &mut self,
        at: usize,
        now: Time,
        effects: &mut Effects,
        run: impl FnOnce(&mut Shard, Allowance, &mut Effects),
    ) {
        let before = effects.counts();
        if let Some(run_hook) = &self.run_hook {
            run_hook(&self.tasks[at].task.id);
        }

        let RunningTask { task, account, states, .. } = self.tasks[at].allocate();
        let limit = task.memory(self.memory);
        let measure = |meter| states.iter().flatten().map(|states| states.bytes(meter)).sum();

        self.share.held -= account.held();
        let allowance = account.open(limit, measure);
        let opened = account.held();
        self.share.held += opened;

        match catch_unwind(AssertUnwindSafe(|| run(self, allowance, effects))) {
            Ok(()) => {
                let account = &mut self.tasks[at].account;
                account.close(allowance);
                self.share.held += account.held() - opened;
            }
            Err(panic) => {
                // The effects of half an entry are of no use.
                effects.truncate(before);
                self.end_failed(at, unwind_failure(&*panic, now));
            }
        }

        let due = self.tasks[at].due();
        self.due = self.due.min(due);
    }

    /// Marks a task as failed and drops its state, which half an entry has changed.
    fn end_failed(&mut self, at: usize, failure: Failure) {
        let running = &mut self.tasks[at];
        let id = running.task.id.clone();
        for (operator, states) in running.task.operators.iter().zip(&mut running.states) {
            *states = operator.as_ref().map(|operator| AnyNode::states(&*operator.node));
        }

        running.traces.fill_with(|| None);
        running.summaries.clear();
        self.share.held -= std::mem::take(&mut running.account).held();
        self.saved.task_changed(&id);
        self.tasks.fail(at, failure);
    }

    /// Ends the tasks that hold the most memory, if the budget is still exceeded after all tasks
    /// were measured. Events that are gone count until then.
    #[cold]
    fn end_largest(&mut self, budget: &Budget, now: Time) {
        let Some(Limit { meter, .. }) = self.memory else { return };
        for RunningTask { account, states, .. } in self.tasks.iter_mut() {
            account.measure(states.iter().flatten().map(|states| states.bytes(meter)).sum());
        }

        self.share.held = self.tasks.iter().map(|running| running.account.held()).sum();
        while let Some(at) = self.tasks.slots().max_by_key(|&at| self.tasks[at].account.held())
            && self.share.try_reclaim(self.tasks[at].account.held())
        {
            let why = "the server was short of memory, and this task held the most: keep fewer points in its windows, \
                       or give the server more memory";
            self.end_failed(at, Failure::stopped(why.into(), now));
            budget.release();
        }
    }

    /// The environment in which the lambdas of a task are evaluated.
    pub(crate) fn env(&self, at: usize, now: Time) -> Env {
        let task = &self.tasks[at].task;
        let seed = xxhash_rust::xxh3::xxh3_64(task.id.as_bytes());
        Env { now, zone: task.zone.as_ref().unwrap_or(&self.zone).clone(), seed }
    }

    /// Sets the content of a sideload node's source. For a task that was just started or reloaded.
    pub fn set_source(&mut self, task: &str, node: &str, content: Arc<crate::nodes::sideload::Content>) {
        let Some(at) = self.position(task) else { return };
        let running = self.tasks[at].allocate();
        let named = running.task.names.iter().position(|name| **name == *node);
        if let Some(states) = named.and_then(|node| running.states[node].as_mut()) {
            // Another kind of node has no source.
            crate::nodes::sideload::begin(&mut **states, content);
        }
    }

    /// Replaces the resets of all tasks. Each takes effect with the next point of its group.
    pub fn set_resets(&mut self, mut by_task: BTreeMap<String, RestoredLevels>) {
        for running in self.tasks.iter_mut() {
            let id = &running.task.id;
            if running.restored.replace_resets(by_task.remove(&**id).unwrap_or_default()) {
                self.saved.task_started(id);
            }
        }
    }

    /// The tasks that run, in order of their ids.
    pub fn tasks(&self) -> impl Iterator<Item = &Arc<Task>> {
        self.tasks.iter().map(|running| &running.task)
    }

    /// The definitions that the tasks were started with, in order of their ids.
    pub fn definitions(&self) -> impl Iterator<Item = (&Name, &Arc<[u8]>)> {
        self.tasks.iter().map(|running| (&running.task.id, &running.definition))
    }

    pub fn definition(&self, task: &str) -> Option<&[u8]> {
        Some(&self.tasks[self.position(task)?].definition)
    }

    /// The rows of a task's endpoint in this shard. `None` if the task does not run here.
    pub fn show(&self, task: &str, node: usize) -> Option<Vec<EndpointRow>> {
        let running = &self.tasks[self.position(task)?];
        let operator = running.task.operators.get(node)?.as_ref()?;
        let states = running.states.get(node).and_then(Option::as_deref);
        Some(states.map_or_default(|states| operator.node.show(states, self.number)))
    }

    /// The tasks of this shard that have stopped working.
    pub fn failures(&self) -> impl Iterator<Item = (&Name, &Failure)> {
        self.tasks.failed().filter_map(|running| Some((&running.task.id, running.failed.as_ref()?)))
    }

    /// True if a small entry is little work for all tasks.
    pub fn is_light(&self) -> bool {
        self.tasks.is_light()
    }
}

/// Merges errors of the same node with the same reason, from `first` on, so that each is logged once per
/// entry, however many pieces the entry came in. Adds up the points and keeps the first example.
pub(crate) fn merge_repeated_errors(logs: &mut Vec<Log>, first: usize) {
    if logs.len() - first < 2 {
        return;
    }

    let mut positions: HashMap<(Name, String), usize> = HashMap::new();
    for log in logs.split_off(first) {
        // Lines of `log` nodes are all kept. There can be tens of thousands.
        if log.points == 0 {
            logs.push(log);
            continue;
        }

        let at = *positions.entry((log.node.clone(), log.message.clone())).or_insert(logs.len());
        match logs.get_mut(at) {
            Some(same) => same.points += log.points,
            None => logs.push(log),
        }
    }
}

/// The reason why a task was unwound.
fn unwind_failure(panic: &(dyn std::any::Any + Send), since: Time) -> Failure {
    if let Some(TaskEnded(why)) = panic.downcast_ref() {
        return Failure::stopped(why.clone(), since);
    }
    let text = panic.downcast_ref::<String>().map(String::as_str);
    let text = text.or_else(|| panic.downcast_ref::<&str>().copied());
    Failure::panicked(text.unwrap_or("no message"), since)
}
