//! Forwards the points that this member receives for a stream recording to the member that writes the file.

use crate::Jobs;
use crate::messages::Order;
use crate::points::of_write;
use member::host::Host;
use member::tap::{Item, Tap};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::mpsc;

const SEND_TIMEOUT: Duration = Duration::from_secs(10);

/// Starts a sender for each new tap of the router.
pub async fn forward(host: Arc<Host>, jobs: Weak<Jobs>) {
    let mut taps = host.router.taps.subscribe();
    loop {
        for tap in taps.borrow_and_update().iter() {
            if let Some(writes) = tap.unclaimed.lock().take() {
                host.spawn(send(Arc::downgrade(tap), writes, jobs.clone()));
            }
        }
        if taps.changed().await.is_err() {
            return;
        }
    }
}

async fn send(tap: Weak<Tap>, mut waiting: mpsc::Receiver<Item>, jobs: Weak<Jobs>) {
    while let Some(item) = waiting.recv().await {
        let runs = match item {
            Item::Write(runs) => runs,
            Item::Flush(done) => {
                // The receiver may have been dropped.
                let _ = done.send(());
                continue;
            }
        };

        let Some(tap) = tap.upgrade() else { continue };
        let Some(jobs) = jobs.upgrade() else { return };
        let (parts, mut missed) = of_write(&runs, tap.series.lock().table());
        for points in parts {
            let count = points.len();
            let order = Order::Points { recording: tap.recording.id.clone(), points };
            if let Err(why) = jobs.order(tap.recording.member, order, SEND_TIMEOUT).await {
                missed += count;
                let recording = &*tap.recording.id;
                tracing::debug!(recording, %why, "points are missing in a recording");
            }
        }

        tap.missed.fetch_add(missed, Relaxed);
    }
}
