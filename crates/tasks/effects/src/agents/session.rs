//! The session with the agent of one node.
//!
//! It runs in rounds: the agent receives the queued input and is then asked for a snapshot. Its output up to that point is
//! logged together with the snapshot, in one entry, so output that a restarted agent would repeat is never visible.

use super::SessionHandle;
use crate::Effects;
use pipeline::node::{Call, Request, ToAgent};
use pipeline::nodes::udf::data::Data;
use pipeline::nodes::udf::response::{End, Failure, Part};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::time::{Instant, sleep, sleep_until};
use udf::{Agent, Error, Function, Input, Output};

/// Bytes of output, or of a snapshot, in one entry of the log.
const PART_BYTES: usize = 1 << 20;

/// A round accepts no further input after this many bytes.
const ROUND_BYTES: usize = 128 << 10;

/// Limits the average rate at which snapshots are logged. Large snapshots make rounds less frequent.
const SNAPSHOT_BYTES_PER_SECOND: f64 = 2e6;

/// Longest pause between two rounds.
const PAUSE_MAX: Duration = Duration::from_secs(10);

/// Interval at which a session checks whether its task still runs.
const TASK_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Delay before a failed log append is retried.
const LOG_RETRY_DELAY: Duration = Duration::from_secs(1);

pub struct Session {
    pub effects: Weak<Effects>,
    /// See [`Effects::term`].
    pub term: u64,
    /// The call that started the session. All responses refer to it.
    pub start: Arc<Call>,
    pub calls: mpsc::UnboundedReceiver<Arc<Call>>,
    pub _alive: Arc<()>,
}

/// Progress of an agent since the last snapshot that was logged.
#[derive(Default)]
struct Round {
    /// Points and batch ends that the agent has consumed.
    taken: u64,
    /// Output that is not logged yet.
    output: Vec<u8>,
    /// The agent has begun a batch and not ended it.
    is_in_batch: bool,
    snapshot: bytes::Bytes,
}

/// The engine has stopped, or logging a response failed. The response may still have been logged.
struct LogError;

impl Session {
    /// Drives an agent until it fails, its task ends, or the sender of `stopped` is dropped.
    pub async fn run(mut self, function: Option<Function>, stopped: oneshot::Receiver<()>) {
        let outcome = match function {
            Some(function) => self.drive(&function, stopped).await,
            None => Err(Error::Protocol(format!(
                "this member has no user-defined function of that name: every member that runs the task \
                 needs the section [udf.functions.{}]",
                self.function()
            ))),
        };

        let end = match outcome {
            Ok(()) => End::Gone,
            Err(error) => {
                let failure = match error {
                    Error::Connect { .. } => Failure::Away,
                    _ if error.is_retryable() => Failure::Temporary,
                    _ => Failure::Final,
                };
                End::Failed(failure, error.to_string())
            }
        };
        report(&self.effects, self.term, &self.start, end).await;
    }

    fn function(&self) -> &str {
        match &self.start.request {
            Request::Agent { function, .. } => function,
            _ => "",
        }
    }

    async fn drive(&mut self, function: &Function, stopped: oneshot::Receiver<()>) -> Result<(), Error> {
        let start = self.start.clone();
        let Request::Agent { what: ToAgent::Start { restores, .. }, .. } = &start.request else {
            return Ok(());
        };

        let mut snapshot = None;
        if *restores {
            let Some(call) = self.calls.recv().await else { return Ok(()) };
            if let Request::Agent { what: ToAgent::Restore(saved), .. } = &call.request {
                snapshot = Some(bytes::Bytes::copy_from_slice(saved));
            }
        }

        tokio::pin!(stopped);
        let (mut agent, mut input) = tokio::select! {
            started = udf::start(function, &start, snapshot) => started?,
            _ = &mut stopped => return Ok(()),
        };
        let task_ended = task_ended(self.effects.clone(), start.clone());

        let rounds = async {
            let snapshots = match self.round(&mut agent, &input, true, None).await {
                Err(Error::Reported(why)) if !restores => {
                    tracing::warn!(
                        task = &*start.task,
                        node = &*start.node,
                        why,
                        "an agent does not support snapshots: its state is reset whenever it restarts"
                    );
                    (agent, input) = udf::start(function, &start, None).await?;
                    false
                }
                Err(error) => return Err(error),
                Ok(Err(LogError)) => return Ok(()),
                Ok(Ok(_)) => true,
            };

            let mut next = Instant::now();
            while let Ok(pause) = self.round(&mut agent, &input, snapshots, Some(next)).await? {
                next = Instant::now() + pause;
            }
            Ok(())
        };

        tokio::select! {
            ended = rounds => return ended,
            () = task_ended => {}
            _ = &mut stopped => {}
        }

        drop(input);
        if let Err(error) = agent.stop().await {
            tracing::warn!(task = &*start.task, node = &*start.node, %error, "an agent did not exit cleanly");
        }
        Ok(())
    }

    /// Sends the queued input to the agent and logs the result. Waits for input or output, and at least until `next`; if that
    /// is `None`, only requests a snapshot. Returns the delay before the next round.
    ///
    /// An agent restored from a snapshot taken during a batch would resume mid-batch, so the round continues with further
    /// input until the batch has ended.
    async fn round(
        &mut self,
        agent: &mut Agent,
        input: &Input,
        snapshots: bool,
        mut next: Option<Instant>,
    ) -> Result<Result<Duration, LogError>, Error> {
        let log = Log { effects: &self.effects, start: &self.start };
        let mut round = Round::default();
        loop {
            if exchange(&mut self.calls, (agent, input), snapshots, next, &log, &mut round).await?.is_err() {
                return Ok(Err(LogError));
            }
            let pause = Duration::from_secs_f64(round.snapshot.len() as f64 / SNAPSHOT_BYTES_PER_SECOND);
            let pause = pause.min(PAUSE_MAX);
            if !round.is_in_batch {
                return Ok(log.round(round).await.map(|()| pause));
            }
            next = Some(Instant::now() + pause);
        }
    }
}

/// Sends input to the agent and collects its output up to the next snapshot.
async fn exchange(
    calls: &mut mpsc::UnboundedReceiver<Arc<Call>>,
    (agent, input): (&mut Agent, &Input),
    snapshots: bool,
    next: Option<Instant>,
    log: &Log<'_>,
    round: &mut Round,
) -> Result<Result<(), LogError>, Error> {
    let has_output = Notify::new();
    let feed = async {
        let taken = match next {
            Some(next) => feed(calls, input, next, &has_output).await?,
            None => 0,
        };

        if snapshots {
            input.request_snapshot().await?
        } else {
            input.mark().await?
        }
        Ok::<u64, udf::Closed>(taken)
    };

    let mut fed = None;
    let collected = {
        let collect = collect(agent, log, &has_output, round);
        tokio::pin!(feed);
        tokio::pin!(collect);
        loop {
            tokio::select! {
                collected = &mut collect => break collected?,
                // If the agent stops accepting input, its output ends with the reason.
                taken = &mut feed, if fed.is_none() => fed = Some(taken.unwrap_or_default()),
            }
        }
    };

    if collected.is_ok() {
        let unrequested = || Error::Protocol("it sent a snapshot that nobody has requested".into());
        round.taken += fed.ok_or_else(unrequested)?;
    }
    Ok(collected)
}

/// Sends the input that arrives until `next`, then whatever is still queued. Returns the number of items sent.
async fn feed(
    calls: &mut mpsc::UnboundedReceiver<Arc<Call>>,
    input: &Input,
    next: Instant,
    has_output: &Notify,
) -> Result<u64, udf::Closed> {
    let mut taken = 0;
    let mut bytes = 0;
    let mut saw_output = false;
    loop {
        let has_some = taken > 0 || saw_output;
        let is_full = bytes >= ROUND_BYTES || calls.is_empty();
        if has_some && is_full && Instant::now() >= next {
            return Ok(taken);
        }

        tokio::select! {
            Some(call) = calls.recv() => {
                let Request::Agent { what: ToAgent::Input(data), .. } = &call.request else { continue };
                bytes += data.len();
                for data in Data::decode_all(data).unwrap_or_default() {
                    input.send(&data).await?;
                    taken += 1;
                }
            }
            () = has_output.notified(), if !saw_output => saw_output = true,
            () = sleep_until(next), if has_some && Instant::now() < next => {}
        }
    }
}

/// Collects an agent's output until its snapshot arrives. Large output is logged in parts.
async fn collect(
    agent: &mut Agent,
    log: &Log<'_>,
    has_output: &Notify,
    round: &mut Round,
) -> Result<Result<(), LogError>, Error> {
    loop {
        let data = match agent.next().await? {
            Some(Output::Data(data)) => data,
            Some(Output::Snapshot(snapshot)) => {
                round.snapshot = snapshot;
                return Ok(Ok(()));
            }
            Some(Output::Mark) => return Ok(Ok(())),
            None => return Err(Error::Ended("its input is closed".into())),
        };

        round.is_in_batch =
            matches!(data, Data::Begin(_)) || (round.is_in_batch && matches!(data, Data::Point(_)));
        data.encode(&mut round.output);
        has_output.notify_one();

        if round.output.len() >= PART_BYTES {
            let output = std::mem::take(&mut round.output);
            if log.part(Part { output, ..Part::only(End::More) }).await.is_err() {
                return Ok(Err(LogError));
            }
        }
    }
}

/// Logs the responses of an agent.
struct Log<'s> {
    effects: &'s Weak<Effects>,
    start: &'s Call,
}

impl Log<'_> {
    async fn part(&self, part: Part) -> Result<(), LogError> {
        let effects = self.effects.upgrade().ok_or(LogError)?;
        if effects.respond(self.start, false, part.encode()).await { Ok(()) } else { Err(LogError) }
    }

    /// Logs the end of a round, in as many parts as its snapshot needs.
    async fn round(&self, round: Round) -> Result<(), LogError> {
        let Round { taken, mut output, snapshot, .. } = round;
        let mut rest = &snapshot[..];
        while rest.len() > PART_BYTES {
            let (snapshot, later) = rest.split_at(PART_BYTES);
            rest = later;
            self.part(Part {
                output: std::mem::take(&mut output),
                snapshot: snapshot.to_vec(),
                end: End::More,
            })
            .await?;
        }

        self.part(Part { output, snapshot: rest.to_vec(), end: End::Taken(taken) }).await
    }
}

/// Waits until a task has ended or failed, or does not have the node any more.
async fn task_ended(effects: Weak<Effects>, start: Arc<Call>) {
    loop {
        sleep(TASK_POLL_INTERVAL).await;
        let Some(effects) = effects.upgrade() else { return };
        let Some(home) = effects.home() else { return };
        let runs = (home.find_task)(&start.task)
            .is_some_and(|task| task.failure().is_none() && task.names.contains(&start.node));
        if !runs {
            return;
        }
    }
}

/// Notifies the node that its agent has ended, unless the shard has moved or the server is stopping. In that case the shard's
/// next leader detects it.
async fn report(effects: &Weak<Effects>, term: u64, start: &Call, end: End) {
    let response = Part::only(end).encode();
    while let Some(effects) = effects.upgrade() {
        let is_obsolete = effects.term(start.identity.shard) != term
            || effects.home().is_none_or(|home| home.is_stopping());
        if is_obsolete || effects.respond(start, true, response.clone()).await {
            return;
        }
        drop(effects);
        sleep(LOG_RETRY_DELAY).await;
    }
}

impl Effects {
    pub(crate) fn call_agent(&self, call: Arc<Call>) {
        let Request::Agent { function, what } = &call.request else { return };
        let key = (call.task.clone(), call.node.clone());
        let mut running = self.agents.running.lock();
        match what {
            ToAgent::Start { .. } => {
                let (calls, received) = mpsc::unbounded_channel();
                let (stop, stopped) = oneshot::channel();
                running.retain(|_, running| !running.calls.is_closed());
                running.insert(key, SessionHandle { shard: call.identity.shard, calls, _stop: stop });

                let function = self.agents.configured.get(function).cloned();
                let session = Session {
                    effects: self.weak.clone(),
                    term: self.term(call.identity.shard),
                    start: call.clone(),
                    calls: received,
                    _alive: self.agents.sessions.clone(),
                };
                self.runtime.spawn(session.run(function, stopped));
            }
            ToAgent::Stop => drop(running.remove(&key)),
            // A session that has ended notifies the node, which then resends everything.
            _ => {
                if let Some(session) = running.get(&key) {
                    let _ = session.calls.send(call.clone());
                }
            }
        }
    }

    /// Notifies a node that its agent from an earlier process or leadership term is gone.
    pub(crate) fn lose_agent(&self, start: Arc<Call>) {
        let effects = self.weak.clone();
        let term = self.term(start.identity.shard);
        self.runtime.spawn(async move { report(&effects, term, &start, End::Gone).await });
    }
}
