//! A shard: the tasks, the series and the groups of one slice of the key space. It is a
//! deterministic state machine: entries go in, effects come out.

pub mod checkpoint;
mod lifetime;
mod walk;

use crate::budget::{Budget, Share};
use crate::edge::{Message, Run};
use crate::endpoint::Shown;
use crate::group::{GroupBy, GroupTable};
use crate::idle::Lifetimes;
use crate::memory::{Account, Allowance, Limit, TaskEnded};
use crate::merge::merge;
use crate::node::{AnyNode, Effects, Log, LogLevel};
use crate::pieces::Pieces;
use crate::seen::Seen;
use crate::state::AnyStates;
use crate::task::{Failure, PANICKED, Restored, Task};
use crate::view::{Arrived, Surroundings, View, groups_of};
use hashbrown::HashMap;
use jiff::tz::TimeZone;
use lambda::Env;
use model::{Entry, Identity, Name, Origin, SeriesTable, Time};
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use walk::Stage;

/// Reads a clock in nanoseconds, for the statistics. Nothing that the pipeline computes depends on it.
pub type Stopwatch = fn() -> u64;

/// Called with the task that is about to run. If the process dies, this tells which task it was.
pub type RunHook = Arc<dyn Fn(&Name) + Send + Sync>;

/// One entry in this many is timed.
const TIMED_EVERY: u64 = 16;

pub struct Shard {
    pub(crate) number: u32,
    pub(crate) shards: u32,
    pub(crate) series: SeriesTable,
    pub(crate) spaces: Vec<GroupTable>,
    /// Number of operators that use each space. 0 frees the slot.
    pub(crate) space_users: Vec<u32>,
    pub(crate) tasks: Vec<Running>,
    pub(crate) saved: checkpoint::Saved,
    views: Vec<View>,
    /// For each origin, the `(task, source)` pairs that read it. Forgotten when tasks change.
    routes: HashMap<Arc<Origin>, Arc<[(usize, usize)]>>,
    pub(crate) zone: TimeZone,
    pub(crate) stopwatch: Option<Stopwatch>,
    run_hook: Option<RunHook>,
    pub(crate) entries: u64,
    /// No node wants a tick before this time.
    pub(crate) due: Time,
    pub(crate) lifetimes: Lifetimes,
    /// Time of the next search for expired groups.
    pub(crate) sweep: Time,
    pub(crate) expired: u64,
    /// Limit of each task.
    pub(crate) memory: Option<Limit>,
    /// Memory that all tasks hold.
    pub(crate) share: Share,
}

/// A task in a shard.
pub(crate) struct Running {
    pub(crate) task: Arc<Task>,
    /// The caller builds the task again from this. The shard only keeps it.
    pub(crate) definition: Arc<[u8]>,
    pub(crate) restored: Restored,
    pub(crate) states: Vec<Option<Box<dyn AnyStates>>>,
    /// The spaces of each operator's first input and output.
    pub(crate) spaces: Vec<(usize, usize)>,
    /// The view of each source.
    views: Vec<usize>,
    /// The groups that have reached each operator since the task or the server was started.
    pub(crate) seen: Vec<Seen>,
    /// The operators that want ticks.
    pub(crate) timed: Vec<usize>,
    /// Set if the task took too much memory, an agent of it failed, or it panicked, which is a bug. It takes no more points
    /// until it is started again.
    pub(crate) failed: Option<Failure>,
    pub(crate) account: Account,
}

impl Running {
    /// Counts what has reached the source of the task: points of a stream, or batches and their points.
    pub(crate) fn count_arrived(
        &mut self,
        spaces: &mut [GroupTable],
        (messages, points): (u64, u64),
        entry: u64,
    ) {
        let task = self.task.clone();
        task.source_stats.collected.fetch_add(messages, Relaxed);
        task.source_stats.emitted.fetch_add(messages, Relaxed);
        for &tap in task.graph.nodes[0].taps.iter().filter(|_| points > 0) {
            let ungrouped = crate::group::Group { tags: model::TagSet::empty(), name: None };
            let group = spaces[self.spaces[tap].0].intern(ungrouped);
            if let Some(states) = &mut self.states[tap] {
                crate::nodes::stats::count_arrived(&mut **states, group, points, entry);
            }
        }
    }
}

impl Shard {
    pub fn new(number: u32, shards: u32, zone: TimeZone, stopwatch: Option<Stopwatch>) -> Shard {
        Shard {
            number,
            shards,
            series: SeriesTable::default(),
            spaces: Vec::new(),
            space_users: Vec::new(),
            tasks: Vec::new(),
            saved: checkpoint::Saved::default(),
            views: Vec::new(),
            routes: HashMap::new(),
            zone,
            stopwatch,
            run_hook: None,
            entries: 0,
            due: Time::MAX,
            lifetimes: Lifetimes::default(),
            sweep: Time::MAX,
            expired: 0,
            memory: None,
            share: Share::default(),
        }
    }

    /// Sets the lifetime of groups, unless a script sets another. Must be called before anything else.
    pub fn with_lifetimes(self, lifetimes: Lifetimes) -> Shard {
        Shard { lifetimes, ..self }
    }

    /// Limits the memory of each task that has no limit of its own.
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
    pub fn start(&mut self, task: Arc<Task>, definition: Arc<[u8]>, restored: Restored) {
        self.stop(&task.id);
        task.start(self.number);
        let ttl = task.group_ttl;
        let spaces = task.operators.iter().map(|operator| match operator {
            None => (0, 0),
            Some(operator) => (self.use_space(&operator.by_in, ttl), self.use_space(&operator.by_out, ttl)),
        });
        let spaces: Vec<(usize, usize)> = spaces.collect();
        let views = task.sources.iter().map(|s| self.use_view(&task, s.filter.as_ref())).collect();
        let states: Vec<Option<Box<dyn AnyStates>>> =
            task.operators.iter().map(|o| o.as_ref().map(|o| AnyNode::states(&*o.node))).collect();
        let due = |node: &usize| states[*node].as_ref().map_or(Time::MAX, |states| states.due());
        let timed: Vec<usize> = (0..states.len()).filter(|node| due(node) < Time::MAX).collect();
        self.due = timed.iter().map(due).fold(self.due, Time::min);
        let mut seen = Vec::new();
        seen.resize_with(task.operators.len(), Seen::default);
        let account = Account::default();
        let running =
            Running { definition, restored, states, spaces, views, seen, timed, failed: None, account, task };
        let at = self.tasks.partition_point(|other| other.task.id < running.task.id);
        self.saved.task_started(&running.task.id);
        self.tasks.insert(at, running);
        self.routes.clear();
    }

    /// Stops a task and forgets its state.
    pub fn stop(&mut self, id: &str) {
        let Some(at) = self.position(id) else { return };
        let running = self.tasks.remove(at);
        self.release(running);
        self.saved.task_stopped(id);
        self.routes.clear();
    }

    /// Frees the groups, the views and the memory of a task that was removed.
    pub(crate) fn release(&mut self, running: Running) {
        self.share.held -= running.account.held();
        for (operator, &(input, output)) in running.task.operators.iter().zip(&running.spaces) {
            if operator.is_some() {
                self.release_space(input);
                self.release_space(output);
            }
        }
        for view in running.views {
            self.views[view].users -= 1;
        }
    }

    /// Drops the state of a task, which takes no more points until it is started again.
    pub fn set_aside(&mut self, id: &str, failure: Failure) {
        if let Some(at) = self.position(id) {
            self.end_failed(at, failure);
        }
    }

    /// Sets the failure of a task. A failed task takes no more points.
    pub(crate) fn fail(&mut self, id: &str, failure: Option<Failure>) {
        let Some(at) = self.position(id) else { return };
        self.tasks[at].failed.clone_from(&failure);
        if let Some(failure) = failure {
            self.tasks[at].task.fail(self.number, failure);
        }
        self.routes.clear();
    }

    pub(crate) fn position(&self, id: &str) -> Option<usize> {
        self.tasks.binary_search_by(|running| (*running.task.id).cmp(id)).ok()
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
            self.spaces[at] = GroupTable::new(GroupBy::default());
            self.saved.space_freed(at);
        }
    }

    fn use_view(&mut self, task: &Task, filter: Option<&Arc<lambda::Lambda>>) -> usize {
        let same = self.views.iter().position(|v| v.users > 0 && v.is(&task.placement, filter, &task.zone));
        let at = same.unwrap_or_else(|| {
            let view = View::new(task.placement.clone(), filter.cloned(), task.zone.clone());
            match self.views.iter().position(|view| view.users == 0) {
                Some(free) => {
                    self.views[free] = view;
                    free
                }
                None => {
                    self.views.push(view);
                    self.views.len() - 1
                }
            }
        });
        self.views[at].users += 1;
        at
    }

    /// Applies an entry of the log. The identities of the events in `effects` have its `index`.
    pub fn apply(&mut self, index: u64, entry: Entry, effects: &mut Effects) {
        self.apply_part(&mut Identity { shard: self.number, index, sequence: 0 }, entry, effects);
    }

    /// Applies a part of an entry. `identity` is that of the next event.
    pub fn apply_part(&mut self, identity: &mut Identity, entry: Entry, effects: &mut Effects) {
        self.entries += 1;
        for series in entry.new_series {
            self.series.push(series);
        }
        let runs = entry.runs.into_iter().filter(|run| !run.times.is_empty());
        let mut arrived: Vec<Arrived> = runs.map(Arrived::new).collect();
        let wanted = self.wanted(&arrived);
        for space in &mut self.spaces {
            if let Some(idle) = &mut space.idle {
                idle.set_now(entry.clock);
            }
        }
        let mut from = 0;
        while from < wanted.len() {
            let task = wanted[from].0;
            let to = from + wanted[from..].iter().take_while(|w| w.0 == task).count();
            self.run_task(task, &wanted[from..to], &mut arrived, entry.clock, identity, effects);
            from = to;
        }
        self.keep_budget(entry.clock);
    }

    /// Ends tasks if all of them hold too much together.
    pub(crate) fn keep_budget(&mut self, now: Time) {
        if let Some(budget) = self.share.exceeded() {
            self.end_largest(&budget, now);
        }
    }

    /// The `(task, source, run)` triples of an entry, sorted.
    fn wanted(&mut self, arrived: &[Arrived]) -> Vec<(usize, usize, usize)> {
        let mut wanted = Vec::new();
        for (run, points) in arrived.iter().enumerate() {
            let routes = self.routes_of(points.rows.origins.get(0));
            wanted.extend(routes.iter().map(|&(task, source)| (task, source, run)));
        }
        if arrived.len() > 1 {
            wanted.sort_unstable();
        }
        wanted
    }

    fn routes_of(&mut self, origin: &Arc<Origin>) -> Arc<[(usize, usize)]> {
        if let Some(routes) = self.routes.get(origin) {
            return routes.clone();
        }
        let mut routes = Vec::new();
        for (at, running) in self.tasks.iter().enumerate() {
            if running.failed.is_none() && running.task.in_dbrps(origin) {
                let sources = running.task.sources.iter().enumerate();
                routes.extend(sources.filter(|(_, s)| s.matches(origin)).map(|(source, _)| (at, source)));
            }
        }
        let routes: Arc<[(usize, usize)]> = routes.into();
        self.routes.insert(origin.clone(), routes.clone());
        routes
    }

    fn run_task(
        &mut self,
        at: usize,
        wanted: &[(usize, usize, usize)],
        arrived: &mut [Arrived],
        now: Time,
        identity: &mut Identity,
        effects: &mut Effects,
    ) {
        let first = identity.sequence;
        self.guarded(at, now, effects, |shard, allowance, effects| {
            shard.feed_task(at, wanted, arrived, (now, allowance), identity, effects);
        });
        if self.tasks[at].failed.is_some() {
            // How far the task got depends on its memory. The identities of other tasks' events must not.
            identity.sequence = first;
        }
    }

    /// Runs something of one task. If the task exceeds its memory limit, or panics, which is a bug
    /// of Farad, it fails, and all others go on.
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
        let Running { task, account, states, .. } = &mut self.tasks[at];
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
                self.end_failed(at, Failure { why: why(&*panic), since: now });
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
        self.share.held -= std::mem::take(&mut running.account).held();
        self.saved.task_changed(&id);
        self.fail(&id, Some(failure));
    }

    /// Ends the tasks that hold the most memory, if the budget is still exceeded after all tasks
    /// were measured. Events that are gone count until then.
    #[cold]
    fn end_largest(&mut self, budget: &Budget, now: Time) {
        let Some(Limit { meter, .. }) = self.memory else { return };
        for Running { account, states, .. } in &mut self.tasks {
            account.measure(states.iter().flatten().map(|states| states.bytes(meter)).sum());
        }
        self.share.held = self.tasks.iter().map(|running| running.account.held()).sum();
        // Ends tasks until a little room is left. Otherwise everything would be measured again and again.
        while self.share.report(7.0 / 8.0).is_some() {
            let largest = (0..self.tasks.len()).max_by_key(|&at| self.tasks[at].account.held());
            let Some(at) = largest else { return };
            let why = "the server was short of memory, and this task held the most: keep fewer points in its windows, \
                       or give the server more memory";
            self.end_failed(at, Failure { why: why.into(), since: now });
            budget.release();
        }
    }

    fn feed_task(
        &mut self,
        at: usize,
        wanted: &[(usize, usize, usize)],
        arrived: &mut [Arrived],
        (now, allowance): (Time, Allowance),
        identity: &mut Identity,
        effects: &mut Effects,
    ) {
        let env = self.env(at, now);
        let mut pieces = self.select(at, wanted, arrived, (identity.index, &env, allowance), effects);
        let running = &mut self.tasks[at];
        let task = running.task.clone();
        let mut stage = Stage {
            series: &self.series,
            spaces: &mut self.spaces,
            shard: self.number,
            now,
            env: &env,
            identity,
            effects,
            stopwatch: self.stopwatch.filter(|_| self.entries.is_multiple_of(TIMED_EVERY)),
            touches: true,
            allowance,
            points: crate::memory::Points::default(),
        };
        let first = stage.effects.logs.len();
        while let Some(piece) = pieces.next() {
            let mut messages: Vec<Message> = Vec::with_capacity(task.operators.len());
            messages.resize_with(task.operators.len(), Message::default);
            let mut rows = 0;
            for (source, parts) in task.sources.iter().zip(piece) {
                let space = running.spaces[source.node].1;
                messages[source.node] = join_parts(parts, &mut stage.spaces[space], stage.series);
                rows += messages[source.node].count();
            }
            let before = stage.points.count();
            stage.run(running, &task, messages);
            pieces.made(rows as usize, stage.points.count() - before);
        }
        tell_once(&mut stage.effects.logs, first);
        for &(_, source, run) in wanted {
            let view = self.tasks[at].views[source];
            if self.views[view].users == 1 {
                arrived[run].forget(view);
            }
        }
    }

    /// The environment in which the lambdas of a task are evaluated.
    pub(crate) fn env(&self, at: usize, now: Time) -> Env {
        let task = &self.tasks[at].task;
        let seed = xxhash_rust::xxh3::xxh3_64(task.id.as_bytes());
        Env { now, zone: task.zone.as_ref().unwrap_or(&self.zone).clone(), seed }
    }

    /// Selects the points of an entry for the `from` nodes of a task.
    fn select(
        &mut self,
        at: usize,
        wanted: &[(usize, usize, usize)],
        arrived: &mut [Arrived],
        (index, env, allowance): (u64, &Env, Allowance),
        effects: &mut Effects,
    ) -> Pieces {
        let running = &mut self.tasks[at];
        let task = running.task.clone();
        let mut pieces = Pieces::new(task.sources.len(), task.multiplies);
        // Each run counts once for the source, however many of its `from` nodes want it.
        let (mut came, mut counted) = (0, vec![false; arrived.len()]);
        for of_source in wanted.chunk_by(|a, b| a.1 == b.1) {
            let number = of_source[0].1;
            let source = &task.sources[number];
            let around = Surroundings {
                series: &self.series,
                shard: self.number,
                shards: self.shards,
                env,
                allowance,
                node: &task.names[source.node],
            };
            let (mut dropped, mut passed, mut failed) = (0, 0, (0, None));
            let space = running.spaces[source.node].1;
            for &(_, _, run) in of_source {
                let selected = arrived[run].select(running.views[number], &mut self.views, &around);
                dropped += selected.arrived - selected.rows.len() as u64;
                passed += selected.rows.len() as u64;
                if !std::mem::replace(&mut counted[run], true) {
                    came += selected.arrived;
                }
                failed.0 += selected.failed.0;
                failed.1 = failed.1.or_else(|| selected.failed.1.clone());
                if !selected.rows.is_empty() {
                    pieces.add(number, selected.run(space, &mut self.spaces[space], &self.series));
                }
                // Each `from` with its own filter has a copy of the points that pass.
                allowance.expect(0, &task.names[source.node]);
            }
            let operator = task.operators[source.node].as_ref().expect("a from node is an operator");
            // Points that the view dropped count as collected, because they reached the node.
            operator.stats.collected.fetch_add(dropped, Relaxed);
            operator.stats.health.record(dropped + passed, failed.0, env.now);
            if failed.0 > 0 {
                let message = failed.1.unwrap_or_default();
                operator.stats.error(failed.0, &message, env.now);
                if !operator.quiet {
                    effects.logs.push(Log {
                        level: LogLevel::Error,
                        task: task.id.clone(),
                        node: task.names[source.node].clone(),
                        message,
                        pairs: String::new(),
                        points: failed.0,
                    });
                }
            }
        }
        running.count_arrived(&mut self.spaces, (came, came), index);
        pieces
    }

    /// Sets the content of a sideload node's source. For a task that was just started or reloaded.
    pub fn set_source(&mut self, task: &str, node: &str, content: Arc<crate::nodes::sideload::Content>) {
        let Some(at) = self.position(task) else { return };
        let running = &mut self.tasks[at];
        let named = running.task.names.iter().position(|name| **name == *node);
        if let Some(states) = named.and_then(|node| running.states[node].as_mut()) {
            // Another kind of node has no source.
            crate::nodes::sideload::begin(&mut **states, content);
        }
    }

    /// Replaces the resets of all tasks. Each takes effect with the next point of its group.
    pub fn set_resets(&mut self, mut by_task: BTreeMap<String, Restored>) {
        for running in &mut self.tasks {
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
    pub fn show(&self, task: &str, node: usize) -> Option<Vec<Shown>> {
        let running = &self.tasks[self.position(task)?];
        let operator = running.task.operators.get(node)?.as_ref()?;
        Some(operator.node.show(&**running.states[node].as_ref()?))
    }

    /// The tasks of this shard that have stopped working.
    pub fn failures(&self) -> impl Iterator<Item = (&Name, &Failure)> {
        self.tasks.iter().filter_map(|running| Some((&running.task.id, running.failed.as_ref()?)))
    }
}

/// Merges errors of the same node with the same reason, from `first` on, so that each is logged once per
/// entry, however many pieces the entry came in. Adds up the points and keeps the first example.
pub(crate) fn tell_once(logs: &mut Vec<Log>, first: usize) {
    if logs.len() - first < 2 {
        return;
    }
    let mut told: HashMap<(Name, String), usize> = HashMap::new();
    for log in logs.split_off(first) {
        // Lines of `log` nodes are all kept. There can be tens of thousands.
        if log.points == 0 {
            logs.push(log);
            continue;
        }
        let what = log.message.split_once(": ").map_or(&*log.message, |(what, _)| what);
        let at = *told.entry((log.node.clone(), what.to_owned())).or_insert(logs.len());
        match logs.get_mut(at) {
            Some(same) => same.points += log.points,
            None => logs.push(log),
        }
    }
}

/// The reason why a task was unwound.
fn why(panic: &(dyn std::any::Any + Send)) -> String {
    if let Some(TaskEnded(why)) = panic.downcast_ref() {
        return why.clone();
    }
    let text = panic.downcast_ref::<String>().map(String::as_str);
    let text = text.or_else(|| panic.downcast_ref::<&str>().copied());
    format!("{PANICKED}{}", text.unwrap_or("no message"))
}

fn join_parts(mut parts: Vec<Run>, space: &mut GroupTable, series: &SeriesTable) -> Message {
    match parts.len() {
        0 => Message::None,
        1 => Message::Stream(parts.remove(0)),
        _ => {
            let parts: Vec<model::Rows> = parts.into_iter().map(|part| part.rows).collect();
            let rows = merge(&parts, series);
            let (groups, groups_end) = groups_of(&rows, space, series);
            Message::Stream(Run { rows, groups, groups_end })
        }
    }
}
