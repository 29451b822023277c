//! Defines tasks and handlers, and waits until a cluster is ready for faults. Leaders may change meanwhile, so every step is repeated
//! until it succeeds.

use super::member::name;
use super::points;
use super::story::Story;
use super::writers::write;
use alert_types::HandlerSpec;
use engine::{Engine, NewTask, TaskError};
use std::sync::Arc;
use std::time::{Duration, Instant};
use test_support::LIMIT;

const RETRY_INTERVAL: Duration = Duration::from_millis(20);

const BASELINE_BODIES: u64 = 4;
const BASELINE_INTERVAL: Duration = Duration::from_millis(400);

/// Returns the last error if `attempt` does not succeed within [`LIMIT`].
async fn retry<F: Future<Output = Result<(), String>>>(attempt: impl Fn() -> F) -> Result<(), String> {
    let begun = Instant::now();
    loop {
        let result = tokio::time::timeout(LIMIT, attempt()).await.map_err(|_| "no response".to_owned());
        match result.flatten() {
            Err(_) if begun.elapsed() < LIMIT => tokio::time::sleep(RETRY_INTERVAL).await,
            result => return result,
        }
    }
}

impl Story {
    /// Makes a change through the first member. A failed attempt may have taken effect, so `change` must be idempotent.
    pub async fn change<F>(&self, change: impl Fn(Arc<Engine>) -> F) -> Result<(), String>
    where
        F: Future<Output = Result<(), TaskError>> + Send + 'static,
    {
        let client = self.members[0].client().ok_or("the first member does not run")?;
        let version = self.cluster.version;
        let attempt = || {
            client.ask(|engine| {
                let changed = change(engine.clone());
                async move {
                    engine.ready().await.map_err(|error| error.to_string())?;
                    engine.linearizable().await.map_err(|error| error.to_string())?;
                    if engine.catalog().version() != version {
                        return Err("the cluster version is not raised".to_owned());
                    }
                    changed.await.map_err(|error| error.to_string())
                }
            })
        };
        retry(|| async { attempt().await.ok_or("the first member has ended")? }).await
    }

    /// Defines and enables a task.
    pub async fn define_task(&self, id: &'static str, script: &str) -> Result<(), String> {
        let define = |engine: Arc<Engine>| {
            let task = points::task(id, script);
            async move { create(&engine, task).await }
        };
        self.change(define).await.map_err(|why| format!("cannot define the task {id}: {why}"))
    }

    pub async fn define_handler(&self, topic: &'static str, spec: HandlerSpec) -> Result<(), String> {
        let define = |engine: Arc<Engine>| {
            let spec = spec.clone();
            async move {
                let exists =
                    engine.catalog().topic(topic).is_some_and(|topic| topic.handler(&spec.id).is_some());
                if exists { Ok(()) } else { engine.define_handler(topic, spec).await }
            }
        };
        self.change(define).await.map_err(|why| format!("cannot define the handler {}: {why}", spec.id))
    }

    /// Defines the handlers that lead to each kind of receiver.
    pub async fn define_routes(&self) -> Result<(), String> {
        for (topic, spec) in self.receivers.routes() {
            self.define_handler(topic, spec).await?;
        }
        self.define_tree(self.receivers.tree()).await
    }

    pub async fn define_tree(&self, tree: serde_json::Value) -> Result<(), String> {
        let define = |engine: Arc<Engine>| {
            let tree = tree.clone();
            async move { engine.set_routes(tree, false).await.map(drop) }
        };
        self.change(define).await.map_err(|why| format!("cannot define the routing tree: {why}"))
    }

    /// Defines the tasks that read the writers' points, and their handlers.
    pub async fn define_tasks(&self) -> Result<(), String> {
        self.define_routes().await?;
        let sink = self.sink.url();
        let receiver = self.receivers.url("script");
        for (id, script) in points::scripts(&sink, &receiver) {
            self.define_task(id, &script).await?;
        }
        Ok(())
    }

    /// Waits until every member could continue in isolation. It needs all definitions and copies of all shards: an isolated
    /// member does not store points for a task that it does not know.
    pub async fn prepare(&mut self) -> Result<(), String> {
        if !self.catch_up().await {
            return Err("the shards do not come to their places".to_owned());
        }

        let version = self.cluster.version;
        let clients = self.clients.lock().clone();
        for client in &clients {
            let is_current = || async {
                let request = client.ask(|engine| async move {
                    engine.linearizable().await.map_err(|error| error.to_string())?;
                    let tasks: Vec<String> =
                        engine.catalog().tasks().map(|task| task.id.to_string()).collect();
                    let is_running = tasks.iter().all(|id| engine.running_task(id).is_some());
                    let is_current =
                        is_running && engine.catalog().version() == version && !engine.is_isolated();
                    is_current.then_some(()).ok_or_else(|| "it is isolated or behind".to_owned())
                });
                request.await.ok_or("it has ended")?
            };
            retry(is_current).await.map_err(|why| format!("{} is not ready: {why}", name(client.id)))?;
        }
        Ok(())
    }

    /// Writes the first bodies at a regular pace. Without such a baseline, an isolated member always has a full view.
    pub async fn write_baseline(&self) -> Result<(), String> {
        let client = self.client().ok_or("no member runs")?;
        for number in 0..BASELINE_BODIES {
            for writer in 0..points::WRITERS {
                retry(|| write(&client, writer, number)).await?;
                self.log.note_written(writer, number);
            }
            tokio::time::sleep(BASELINE_INTERVAL).await;
        }
        Ok(())
    }

    /// Cuts all links of a member.
    pub fn cut_off(&self, id: u64) {
        self.log.note(format!("{} is isolated", name(id)));
        self.cluster.senders.interrupt_attempts();
        for other in self.members.iter().filter(|other| other.id != id) {
            self.cluster.net.cut(id, other.id, true);
            self.cluster.net.cut(other.id, id, true);
        }
    }

    /// Cuts a member off, and waits until it continues in isolation.
    pub async fn isolate(&self, id: u64) {
        self.cut_off(id);
        let client = self.clients.lock().iter().find(|client| client.id == id).cloned();
        client.expect("it runs").until_isolated().await;
    }
}

async fn create(engine: &Engine, task: NewTask) -> Result<(), TaskError> {
    if engine.catalog().task(&task.id).is_some() {
        // An earlier attempt has stored it, and may not have waited for its start.
        engine.reconcile().await;
        return Ok(());
    }
    engine.create_task(task).await.map(drop)
}
