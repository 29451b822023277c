//! Connects the engine to the crate `isolation`, which nests a second engine in it while the member has no quorum.

use crate::engine::Engine;
use crate::error::TaskError;
use catalog::{Command, User};
use isolation::Isolator;
use member::error::Error;
use member::options::Options;
use status::ClusterError;
use std::sync::Arc;
use std::time::Duration;
use store::DataDir;

impl isolation::Engine for Engine {
    fn open(options: Options, data_dir: DataDir) -> Result<Arc<Engine>, Error> {
        Engine::open(options, data_dir)
    }

    fn isolator(&self) -> &Isolator<Engine> {
        &self.isolator
    }

    async fn settle(&self) {
        Engine::settle(self).await;
    }

    async fn reports_committed(&self) {
        self.reports.committed().await;
    }

    async fn stop(&self, limit: Duration) {
        Engine::stop(self, limit).await;
    }
}

impl Engine {
    /// The nested engine that runs while this member is isolated. It holds the state that only this member has.
    pub fn isolated_engine(&self) -> Option<Arc<Engine>> {
        self.isolator.nested()
    }

    /// True while this member continues without quorum.
    pub fn is_isolated(&self) -> bool {
        self.isolator.is_isolated()
    }

    /// See [`Isolator::has_partial_view`].
    pub fn has_partial_view(&self) -> bool {
        self.isolator.has_partial_view()
    }

    /// See [`Isolator::ready_for_on_call`].
    pub async fn ready_for_on_call(&self, is_proxied: bool) -> Result<(), ClusterError> {
        self.isolator.ready_for_on_call(is_proxied).await
    }

    /// See [`Isolator::note_proxied_request`].
    pub fn note_proxied_request(&self) {
        self.isolator.note_proxied_request();
    }

    /// See [`Isolator::recover`].
    pub async fn recover(&self) -> Result<(), ClusterError> {
        self.isolator.recover().await
    }

    pub(crate) async fn propose_on_call(
        &self,
        command: Command,
        user: Option<&User>,
    ) -> Result<(), TaskError> {
        self.isolator.propose_on_call(command, user, |command| self.propose(command)).await
    }
}
