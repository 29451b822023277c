//! Paces the events that only refresh the values of firing alerts, as a rule without `stateChangesOnly` makes for each point.

use super::queue::Queue;
use crate::host::Host;
use effects::outlet::{EVENTS_MAX, Events, PublisherMessage};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout_at};

const DELAY_MAX: Duration = Duration::from_secs(1);

/// Waiting events count in the write queue.
const BYTES_MAX: u64 = 1 << 20;

/// This many refreshes are not delayed, so that a user who tries a rule sees each one immediately.
const BURST: u32 = 20;

/// After a pause of this length, a new burst begins.
const PAUSE: Duration = Duration::from_secs(30);

#[derive(Default)]
pub struct Refreshes {
    count: u32,
    last: Option<Instant>,
}

impl Refreshes {
    /// Fills an empty queue. Returns as soon as it has anything but refreshes. `None` if all senders are dropped.
    pub async fn receive(
        &mut self,
        host: &Host,
        messages: &mut mpsc::Receiver<PublisherMessage>,
        queue: &mut Queue,
    ) -> Option<()> {
        let mut next = Some(messages.recv().await?);
        let deadline = Instant::now() + DELAY_MAX;
        let mut bytes = 0;
        while let Some(message) = next.take() {
            match message {
                PublisherMessage::Events(more) if may_wait(host, &more) && self.exceeds_burst() => {
                    bytes +=
                        more.events.iter().map(|(event, _)| alert_types::event_bytes(event)).sum::<u64>();
                    queue.push_refreshes(more);
                    if queue.event_count() < EVENTS_MAX && bytes < BYTES_MAX {
                        next = timeout_at(deadline, messages.recv()).await.ok().flatten();
                    }
                }
                urgent => queue.push(urgent),
            }
        }
        Some(())
    }

    fn exceeds_burst(&mut self) -> bool {
        let continues = self.last.replace(Instant::now()).is_some_and(|last| last.elapsed() < PAUSE);
        self.count = if continues { self.count.saturating_add(1) } else { 1 };
        self.count > BURST
    }
}

fn may_wait(host: &Host, more: &Events) -> bool {
    let catalog = host.catalog();
    let now = host.recovery.clock.wall();
    let alerting = catalog.alerting();
    // A replayed event has been counted.
    let is_new_refresh = |event| alerting.is_refresh(event, now) && !alerting.marks.is_taken(event);
    more.events.iter().all(|(event, _)| is_new_refresh(event))
}
