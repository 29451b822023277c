//! Background jobs: recordings, replays, trials of changed scripts, and Flux tasks.

mod dispatch;
mod flux;
#[cfg(test)]
mod golden;
mod local;
mod lost;
mod messages;
mod piece;
mod points;
mod recordings;
mod registry;
mod replays;
mod requests;
mod taps;

pub use flux::{FluxChange, FluxError, FluxFilter, FluxView, NewFluxTask, flux_options};
pub use recordings::RecordingView;
pub use replays::{Effect, Outcome, ReplayView, Report};
pub use requests::{Comparison, NewReplay, ReplayData, TrialData};

use engine::Engine;
use local::Local;
use messages::Order;
use std::sync::{Arc, Weak};
use std::time::Duration;

const READY_TIMEOUT: Duration = Duration::from_secs(5);

pub struct Jobs {
    weak: Weak<Jobs>,
    pub engine: Arc<Engine>,
    local: Arc<Local>,
}

impl Jobs {
    /// Starts the background tasks, which end with the engine, and registers the recordings on this member's disk.
    pub async fn start(engine: &Arc<Engine>) -> Arc<Jobs> {
        let host = &engine.host;
        let options = engine.options();
        let local = Local::new(options.recordings_dir.clone(), options.recordings_bytes_max);
        let jobs = Jobs::new(engine.clone(), local.clone());
        host.calls.serve(&jobs, |jobs, order: Order| async move {
            jobs.execute(order).await.map_err(|error| error.to_string())
        });
        host.spawn(taps::forward(host.clone(), jobs.weak.clone()));
        host.spawn_on(&engine.runtime, flux::runner::run(host.clone(), engine.membership.clone()));
        tokio::spawn(lost::end_lost_jobs(jobs.weak.clone()));

        let mut stopping = host.stopping.subscribe();
        tokio::spawn(async move {
            drop(stopping.wait_for(|stopping| *stopping).await);
            local.stop();
        });

        if engine.membership.ready(Duration::ZERO).await.is_ok() {
            jobs.find_recordings().await;
        } else {
            tokio::spawn(find_recordings_when_ready(jobs.weak.clone()));
        }
        jobs
    }

    /// A handle to the same jobs that reads another engine's catalog. An isolated member serves reads from such a view.
    pub fn seen_from(&self, engine: Arc<Engine>) -> Arc<Jobs> {
        Jobs::new(engine, self.local.clone())
    }

    fn new(engine: Arc<Engine>, local: Arc<Local>) -> Arc<Jobs> {
        Arc::new_cyclic(|weak| Jobs { weak: weak.clone(), engine, local })
    }
}

async fn find_recordings_when_ready(jobs: Weak<Jobs>) {
    while let Some(jobs) = jobs.upgrade() {
        if jobs.engine.membership.ready(READY_TIMEOUT).await.is_ok() {
            return jobs.find_recordings().await;
        }
    }
}
