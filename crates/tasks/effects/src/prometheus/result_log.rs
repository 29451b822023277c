//! Logs the results of one evaluation in its shard. They form one entry, unless they are large or a rule is slow.

use crate::Effects;
use pipeline::node::Call;
use pipeline::rule_state::evaluation::{Part, ResultAlert, RuleResult};
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::sleep;

/// The results so far are logged once they have this size.
const PART_BYTES: usize = 4 << 20;

/// The longest time that a result waits for those of slower rules.
const PART_AGE: Duration = Duration::from_secs(1);

pub(super) struct ResultLog<'a> {
    effects: &'a Effects,
    call: &'a Call,
    /// The lock is held while a part is logged, which keeps the parts in order.
    unlogged: Mutex<Unlogged>,
}

#[derive(Default)]
struct Unlogged {
    part: Part,
    bytes: usize,
    /// Another member has taken over the shard, so an earlier part is missing and no further one may be logged.
    is_abandoned: bool,
}

impl<'a> ResultLog<'a> {
    pub fn new(effects: &'a Effects, call: &'a Call) -> ResultLog<'a> {
        ResultLog { effects, call, unlogged: Mutex::default() }
    }

    /// Runs an evaluation that adds results, and logs them all.
    pub async fn collect(&self, evaluation: impl Future<Output = ()>) {
        let to_the_end = async {
            evaluation.await;
            self.log(&mut *self.unlogged.lock().await, true).await;
        };

        tokio::select! {
            () = to_the_end => {}
            never = self.log_regularly() => never,
        }
    }

    /// Returns false if another member has taken over the shard.
    pub async fn add(&self, result: RuleResult) -> bool {
        let mut unlogged = self.unlogged.lock().await;
        unlogged.bytes += result.alerts.iter().flatten().map(ResultAlert::bytes).sum::<usize>();
        unlogged.part.0.push(result);
        if unlogged.bytes >= PART_BYTES {
            self.log(&mut unlogged, false).await;
        }
        !unlogged.is_abandoned
    }

    async fn log_regularly(&self) -> ! {
        loop {
            sleep(PART_AGE).await;
            let mut unlogged = self.unlogged.lock().await;
            if !unlogged.part.0.is_empty() {
                self.log(&mut unlogged, false).await;
            }
        }
    }

    async fn log(&self, unlogged: &mut Unlogged, is_last: bool) {
        let part = std::mem::take(&mut unlogged.part);
        unlogged.bytes = 0;
        if !unlogged.is_abandoned {
            unlogged.is_abandoned = !self.effects.respond(self.call, is_last, part.encode()).await;
        }
    }
}
