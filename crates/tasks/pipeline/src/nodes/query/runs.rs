//! The runs of a query. Each is started on schedule and gets one response, which is emitted as batches.

use super::progress::Progress;
use super::response::{End, Part, RECORDED, RecordedBatch, Series};
use super::schedule::{Schedule, Timing};
use crate::edge::{Batch, Flow, Message};
use crate::node::needs::PastRuns;
use crate::node::{Cx, Influx, Node, NodeResponse, Request};
use crate::observed::Gap;
use crate::reasons::NodeError;
use crate::state::States;
use jiff::tz::TimeZone;
use model::{Field, Origin, OriginColumn, Rows, TagColumn, Time};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::sync::Arc;

pub const COUNTERS: &[&str] = &["batches_queried", "points_queried"];

/// Indexes into [`COUNTERS`].
const BATCHES: usize = 0;
const POINTS: usize = 1;

/// Runs of one node that wait for their responses, or twice those of one tick if that is more. Further ones are missed.
const IN_FLIGHT_MAX: usize = 10;

/// The text of a query for a certain time.
pub trait QueryTemplate: Send + Sync + 'static {
    /// The query for the data up to `stop`.
    fn at(&self, stop: Time) -> Influx;

    /// Time of a batch from the run at `stop`, whose last point has the time `last`.
    fn batch_time(&self, stop: Time, last: Option<Time>) -> Time;
}

pub struct Runner<Q> {
    question: Q,
    cluster: String,
    schedule: Schedule,
    offset: i64,
    catch_up: bool,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Runs {
    /// Time of the next run. `None` before the first tick.
    next: Option<Time>,
    /// Those that wait for their responses, in order.
    asked: VecDeque<Run>,
    #[serde(default)]
    pub(crate) progress: Progress,
}

#[derive(Debug, Serialize, Deserialize)]
struct Run {
    /// Index and sequence of the call.
    call: (u64, u32),
    stop: Time,
    /// The parts of the response that have arrived.
    series: Vec<Series>,
}

impl<Q: QueryTemplate> Runner<Q> {
    pub fn new(question: Q, timing: &Timing, cluster: &str) -> Result<Runner<Q>, String> {
        Ok(Runner {
            question,
            cluster: cluster.to_owned(),
            schedule: timing.schedule()?,
            offset: timing.offset,
            catch_up: timing.catch_up,
        })
    }

    fn start_run(&self, cx: &mut Cx<'_>, run: Time) -> Run {
        let stop = run.saturating_sub(self.offset);
        let request = Request::Influx { cluster: self.cluster.clone(), what: self.question.at(stop) };
        Run { call: cx.call(request, true), stop, series: Vec::new() }
    }

    /// `time` returns the time of a batch from that of its last point.
    fn batches(
        &self,
        cx: &mut Cx<'_>,
        series: Vec<Series>,
        time: impl Fn(Option<Time>) -> Time,
    ) -> Vec<Flow> {
        let mut batches = Vec::with_capacity(series.len());
        for (ordinal, mut series) in series.into_iter().enumerate() {
            series.drop_empty_rows();
            cx.stats.count(BATCHES, 1);
            cx.stats.count(POINTS, series.times.len() as u64);
            if is_retired(cx, &series) {
                continue;
            }

            let origin = Arc::new(Origin { db: "".into(), rp: "".into(), name: series.name });
            let last = series.times.iter().max().copied();
            let fields = series.fields.into_iter();
            batches.push(Batch {
                group: cx.regroup(&series.tags, &origin),
                ordinal: ordinal as u32,
                time: time(last),
                rows: Rows {
                    origins: OriginColumn::One(origin.clone()),
                    ordinals: Arc::default(),
                    tags: TagColumn::Sets(Arc::new(vec![series.tags.clone(); series.times.len()])),
                    times: Arc::new(series.times),
                    fields: fields.map(|(name, column)| Field { name, column: Arc::new(column) }).collect(),
                },
                origin,
                tags: series.tags,
            });
        }

        let message = if batches.is_empty() { Message::None } else { Message::Batches(batches) };
        vec![message.into()]
    }
}

/// Whether a series belongs to a retired group, and has had no point since.
fn is_retired(cx: &Cx<'_>, series: &Series) -> bool {
    let Some(observation) = cx.observation else { return false };
    let first = series.times.iter().min().copied().unwrap_or(Time::MIN);
    let mut in_range = observation.retirements.iter().rev().take_while(|retirement| retirement.at >= first);
    in_range.any(|retirement| {
        retirement.selector.selects(cx.task, &series.tags) && !series.has_point_after(retirement.at)
    })
}

impl<Q: QueryTemplate> PastRuns for Runner<Q> {
    fn cluster(&self) -> &str {
        &self.cluster
    }

    fn after(&self, time: Time, zone: &TimeZone) -> Time {
        self.schedule.after(time, zone)
    }

    fn question(&self, run: Time) -> Influx {
        self.question.at(run.saturating_sub(self.offset))
    }

    fn batch_time(&self, run: Time, last: Option<Time>) -> Time {
        self.question.batch_time(run.saturating_sub(self.offset), last)
    }
}

impl<Q: QueryTemplate> Node for Runner<Q> {
    /// One state for all groups, because there is one schedule.
    type State = Runs;

    const BY_GROUP: bool = false;

    const TIMED: bool = true;

    const IS_EXTENSIBLE: bool = true;

    fn feed(&self, _cx: &mut Cx<'_>, _states: &mut States<Runs>, _inputs: &mut [Message]) -> Message {
        Message::None
    }

    fn tick(&self, cx: &mut Cx<'_>, states: &mut States<Runs>) -> Vec<Flow> {
        if !cx.is_home() {
            states.set_due(Time::MAX);
            return Vec::new();
        }

        let runs = states.get(0);
        let next = match runs.next {
            None => self.schedule.after(cx.now, &cx.env.zone),
            // Only a clock that was set back causes an early tick.
            Some(next) if next > cx.now => next.min(self.schedule.after(cx.now, &cx.env.zone)),
            Some(next) => {
                let mut due = self.schedule.due(next, cx.now, &cx.env.zone, self.catch_up);
                let capacity =
                    IN_FLIGHT_MAX.max(2 * self.schedule.runs_per_tick()).saturating_sub(runs.asked.len());
                due.missed += due.runs.len().saturating_sub(capacity) as u64;
                due.runs.truncate(capacity);

                for run in due.runs {
                    runs.asked.push_back(self.start_run(cx, run));
                }
                if cx.observation.is_some() {
                    runs.progress.note_run(cx.now, due.next);
                }

                if due.missed > 0 {
                    let why = "the server was down, or InfluxDB takes longer than 'every'";
                    cx.error(due.missed, NodeError::new("queries were not made", why));
                }
                due.next
            }
        };
        runs.next = Some(next);
        states.set_due(next);
        Vec::new()
    }

    fn skip_gap(&self, states: &mut States<Runs>, gap: Gap) {
        // Only one shard makes the queries.
        if states.count() == 0 {
            return;
        }

        states.get(0).progress.skip_gap(gap);
        if gap.step < 0 {
            states.wake_by(gap.now);
        }
    }

    fn on_response(&self, cx: &mut Cx<'_>, states: &mut States<Runs>, response: &NodeResponse) -> Vec<Flow> {
        if response.call == RECORDED {
            states.set_due(Time::MAX);
            let Ok(Some(RecordedBatch { time, series })) = postcard::from_bytes(&response.bytes) else {
                return Vec::new();
            };
            cx.expect_bytes(series.bytes());
            return self.batches(cx, vec![series], |_| time);
        }

        let runs = states.get(0);
        let Some(at) = runs.asked.iter().position(|run| run.call == response.call) else { return Vec::new() };
        let part = Part::decode(&response.bytes).unwrap_or_else(|error| Part {
            first: false,
            series: Vec::new(),
            end: End::Failed(format!("the response cannot be read: {error}")),
        });

        let run = &mut runs.asked[at];
        if part.first {
            run.series.clear();
        }

        for series in part.series {
            cx.expect_bytes(series.bytes());
            match run.series.last_mut() {
                Some(last) if series.continues => last.append(series),
                _ => run.series.push(series),
            }
        }

        let ended = match part.end {
            End::More => return Vec::new(),
            End::Done => {
                runs.progress.note_success(cx.now);
                runs.asked.remove(at)
            }
            End::Failed(why) => {
                if cx.observation.is_some() {
                    runs.progress.note_failure(cx.now);
                }
                runs.asked.remove(at);
                cx.error(1, NodeError::new("error executing query", why));
                None
            }
        };

        let Some(Run { stop, series, .. }) = ended else { return Vec::new() };
        self.batches(cx, series, |last| self.question.batch_time(stop, last))
    }
}
