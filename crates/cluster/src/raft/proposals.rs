//! Passes proposals to openraft in order. Those of a burst are held until its end, and then share one write to the log, one
//! message to each follower and one round of the state machine.

use std::ops::Range;
use std::sync::Arc;

use futures::FutureExt;
use openraft::impls::ProgressResponder;
use openraft::raft::ClientWriteResult;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::error::ProposeError;
use super::ids::Proposal;
use super::types::{Raft, Types};

/// Proposals that wait for openraft to take them.
pub(crate) const QUEUE_MAX: u64 = 4096;

/// More bytes gain nothing from waiting.
const HELD_BYTES_MAX: usize = 256 << 10;

type Outcome = ClientWriteResult<Types>;

pub(crate) struct Proposals {
    raft: Raft,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The last two intervals in which a burst is expected. The next one is announced before the previous has ended.
    bursts: [Option<Range<Instant>>; 2],
    held: Vec<Queued>,
    held_bytes: usize,
}

struct Queued {
    term: Option<u64>,
    proposal: Proposal,
    responder: ProgressResponder<Types, Outcome>,
}

impl Proposals {
    pub(crate) fn new(raft: Raft) -> Arc<Proposals> {
        Arc::new(Proposals { raft, state: Mutex::default() })
    }

    pub(crate) fn expect_burst(&self, interval: Range<Instant>) {
        let bursts = &mut self.state.lock().bursts;
        bursts[0] = bursts[1].replace(interval);
    }

    /// Queues a proposal, which only counts while this member leads in `term`, if there is one.
    pub(crate) fn queue(
        self: &Arc<Self>,
        term: Option<u64>,
        proposal: Proposal,
    ) -> Result<oneshot::Receiver<Outcome>, ProposeError> {
        let (responder, outcome) = ProgressResponder::complete_only();
        let (mut state, now) = (self.state.lock(), Instant::now());
        state.held_bytes += proposal.bytes.len();
        let queued = Queued { term, proposal, responder };
        let burst = state.bursts.iter().flatten().find(|burst| burst.contains(&now));
        match burst.map(|burst| burst.end).filter(|_| state.held_bytes <= HELD_BYTES_MAX) {
            Some(end) => {
                if state.held.is_empty() {
                    let this = self.clone();
                    tokio::spawn(tokio::time::sleep_until(end).map(move |()| this.release()));
                }
                state.held.push(queued);
            }
            None => {
                self.send_held(&mut state);
                self.send(queued)?;
            }
        }
        Ok(outcome)
    }

    /// Passes on the proposals that are held.
    pub(crate) fn release(&self) {
        self.send_held(&mut self.state.lock());
    }

    fn send_held(&self, state: &mut State) {
        state.held_bytes = 0;
        for queued in state.held.drain(..) {
            // The proposer notices that its responder was dropped.
            let _ = self.send(queued);
        }
    }

    fn send(&self, Queued { term, proposal, responder }: Queued) -> Result<(), ProposeError> {
        let mut sending = self.raft.write(proposal.into()).responder(responder);
        if let Some(term) = term {
            sending = sending.with_leader(term);
        }
        // Polled once, and not subject to the task's budget: either the queue has room, or the proposal is
        // dropped with the future.
        match tokio::task::unconstrained(sending.into_future()).now_or_never() {
            Some(Ok(())) => Ok(()),
            Some(Err(_)) => Err(ProposeError::Stopped),
            None => Err(ProposeError::Retry(format!("{QUEUE_MAX} proposals are already queued"))),
        }
    }
}
