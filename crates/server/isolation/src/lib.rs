//! A member that loses quorum continues in isolation, on a nested engine whose logs need no consensus. That engine starts
//! from a [`copy`] of the committed state and sends notifications. When quorum returns, its points are backfilled to the
//! cluster's shards (`rejoin`) and its other state is dropped (`docs/internals/consensus.md`). An operator can instead
//! bootstrap a new cluster from it (`recover`).

mod adoption;
pub mod backfill_notice;
pub mod copy;
pub mod coverage;
pub mod on_call;
mod recover;
mod rejoin;
pub mod shares;
mod transitions;
mod view;

use limits::Failure;
use member::catalog_lock::CatalogGuard;
use member::clustered::Member;
use member::error::Error;
use member::host::Host;
use member::membership::{Membership, WriteTarget};
use member::options::Options;
use parking_lot::Mutex;
use shares::OwnShare;
use status::ClusterError;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use store::DataDir;
use tokio::sync::watch;

/// The engine of a member, and the one that is nested in it during an isolation.
pub trait Engine: Send + Sync + Sized + 'static {
    /// May block.
    fn open(options: Options, data_dir: DataDir) -> Result<Arc<Self>, Error>;

    fn isolator(&self) -> &Isolator<Self>;

    /// Waits until all entries logged so far are processed, and their events are in the topics.
    fn settle(&self) -> impl Future<Output = ()> + Send;

    /// Waits until all delivery reports so far are committed.
    fn reports_committed(&self) -> impl Future<Output = ()> + Send;

    fn stop(&self, limit: Duration) -> impl Future<Output = ()> + Send;
}

/// Takes a member into isolation and back. Every engine has one, but only that of a cluster's member makes transitions.
pub struct Isolator<E> {
    host: Arc<Host>,
    membership: Arc<dyn Membership>,
    /// `None` on a single server.
    cluster: Option<Arc<Member>>,
    data_dir: Arc<DataDir>,
    started: Instant,
    own_share: Arc<OwnShare>,
    /// The engine that runs while this member is isolated.
    nested: watch::Sender<Option<Arc<E>>>,
    /// In a nested engine, this orders silences and acknowledgements. It has the cluster once they are merged, because later
    /// ones must go there too.
    on_call: tokio::sync::Mutex<Option<Arc<dyn Membership>>>,
    /// The arrival of the last request through a proxy.
    last_proxied: Mutex<Instant>,
    /// Set when an operator forces this member to continue without the others.
    force_standalone: watch::Sender<bool>,
}

impl<E: Engine> Isolator<E> {
    /// Also begins to serve the calls of other members' backfills.
    pub fn new(
        host: Arc<Host>,
        membership: Arc<dyn Membership>,
        cluster: Option<Arc<Member>>,
        data_dir: Arc<DataDir>,
    ) -> Isolator<E> {
        backfill_notice::serve(&host);
        Isolator {
            own_share: OwnShare::serve(host.clone()),
            host,
            membership,
            cluster,
            data_dir,
            started: Instant::now(),
            nested: watch::Sender::default(),
            on_call: tokio::sync::Mutex::default(),
            last_proxied: Mutex::new(Instant::now()),
            force_standalone: watch::Sender::default(),
        }
    }

    /// Begins to follow the quorum, if the options allow an isolation. `engine` is the one that has this isolator.
    pub fn start(&self, engine: Weak<E>) {
        let Some(settings) = self.host.options.isolation.clone() else { return };
        if copy::exists(&self.data_dir.isolation_dir()) {
            // The points that were accepted in isolation before the restart must be backfilled before new ones.
            self.membership.set_write_target(WriteTarget::Paused);
        }
        tokio::spawn(transitions::supervise(engine, settings));
    }

    /// The engine that runs while this member is isolated. It holds the state that only this member has.
    pub fn nested(&self) -> Option<Arc<E>> {
        self.nested.borrow().clone()
    }

    /// True while this member continues without quorum.
    pub fn is_isolated(&self) -> bool {
        self.nested.borrow().is_some()
    }

    /// Waits until this member is isolated, and returns the nested engine.
    pub async fn wait_isolated(&self) -> Arc<E> {
        let mut nested = self.nested.subscribe();
        // The sender lives as long as `self`.
        let found = nested.wait_for(Option::is_some).await.ok().and_then(|nested| nested.clone());
        found.unwrap_or_else(|| unreachable!("the value was there"))
    }

    /// Whether this member is isolated, and not known to get all points of the series that write to it.
    pub fn has_partial_view(&self) -> bool {
        self.nested()
            .is_some_and(|nested| nested.isolator().catalog().alerting().local.partial_view.is_some())
    }

    fn catalog(&self) -> CatalogGuard<'_> {
        self.host.catalog()
    }

    fn cluster(&self) -> Result<&Member, Failure> {
        self.cluster.as_deref().ok_or_else(|| Failure::permanent(ClusterError::NotClustered))
    }

    fn now(&self) -> model::Time {
        self.host.options.clock.wall()
    }
}
