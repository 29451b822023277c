//! Opens an engine on a data directory.

use crate::builders::Builders;
use crate::ending::EndingTasks;
use crate::engine::Engine;
use crate::group_commit::GroupCommit;
use crate::inputs::Inputs;
use crate::retries::Retries;
use crate::script_queue::ScriptQueue;
use crate::stalls::Stalls;
use crate::unflushed::Unflushed;
use crate::unread::UnreadPoints;
use crate::{effect_requests, trial};
use inspect::Inspector;
use isolation::Isolator;
use member::error::Error;
use member::merge::MERGE_DELAY;
use member::open::MemberParts;
use member::options::Options;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::{Duration, Instant};
use store::DataDir;

impl Engine {
    /// Recovers every shard and starts working. Call this within a multi-threaded runtime, from a thread that may block.
    pub fn open(options: Options, data_dir: DataDir) -> Result<Arc<Engine>, Error> {
        let data_dir = Arc::new(data_dir);
        let unfinished = isolation::copy::left_over(&data_dir.isolation_dir());
        let MemberParts { host, membership, cluster, threads, requests, reports, is_witness } =
            member::open::open(options, &data_dir, unfinished)?;
        let inspector = Inspector::new(&host);
        let reports = notifier::start(&host, &membership, reports, is_witness);
        let isolator = Isolator::new(host.clone(), membership.clone(), cluster.clone(), data_dir.clone());
        member::open::begin(&host, &membership)?;
        inspector.start_sampling();

        let stalls = Arc::new(Stalls::default());

        // A write waits for half a window on average, so twice the delay at a shard's leader keeps the mean wait the same.
        let configured = host.options.commit_window;
        let merge_delay = if cluster.is_some() { MERGE_DELAY.min(configured / 4) } else { Duration::ZERO };
        let commit_window = configured - 2 * merge_delay;

        let engine = Arc::new_cyclic(|weak| Engine {
            weak: weak.clone(),
            scripts: ScriptQueue::new(host.options.memory),
            deliverer: host.replicated.deliverer.clone(),
            group_commit: GroupCommit::new(membership.clone(), stalls.clone(), commit_window),
            retries: Retries::start(host.clone(), membership.clone(), stalls.clone()),
            unflushed: Unflushed::start(host.clone(), membership.clone()),
            stalls,
            host,
            membership,
            cluster,
            builders: Builders::default(),
            changing: tokio::sync::Mutex::default(),
            defining: tokio::sync::Mutex::default(),
            backing_up: Arc::default(),
            ending: EndingTasks::default(),
            inputs: Inputs::default(),
            markers: Default::default(),
            refused: AtomicU64::new(0),
            resolved_disk_failures: AtomicU64::new(0),
            unread: UnreadPoints::default(),
            started: Instant::now(),
            inspector,
            isolator,
            reports,
            runtime: tokio::runtime::Handle::current(),
            threads: Mutex::new(threads),
            data_dir,
        });
        engine.host.spawn_on(&engine.runtime, effect_requests::serve(engine.weak.clone(), requests));
        engine.host.spawn_on(&engine.runtime, trial::begin_when_possible(engine.weak.clone()));
        engine.isolator.start(engine.weak.clone());
        Ok(engine)
    }
}
