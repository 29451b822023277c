//! The agents of user-defined functions. Each node has its own agent, driven by a [`session`].

mod session;

use limits::Failure;
use model::Name;
use parking_lot::Mutex;
use pipeline::node::Call;
use pipeline::nodes::udf::data::Functions;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{mpsc, oneshot};
use udf::{Agent, Function, Init};

/// Minimum interval between info requests to an agent while scripts that use it are being defined.
const INFO_REFRESH_INTERVAL: Duration = Duration::from_secs(1);

/// Interval at which a stopping server checks whether all agents have ended.
const END_POLL_INTERVAL: Duration = Duration::from_millis(10);

pub struct Agents {
    /// The functions of the configuration, by name.
    configured: BTreeMap<String, Function>,
    /// Options and edges that the agents report.
    known: Mutex<Functions>,
    /// When each agent's info was last requested.
    requested_at: Mutex<BTreeMap<String, Instant>>,
    /// By task and node.
    running: Mutex<BTreeMap<(Name, Name), SessionHandle>>,
    /// Each session holds a clone, including those of replays.
    sessions: Arc<()>,
}

struct SessionHandle {
    shard: u32,
    calls: mpsc::UnboundedSender<Arc<Call>>,
    /// The session ends when this is dropped.
    _stop: oneshot::Sender<()>,
}

impl Agents {
    pub fn new(configured: BTreeMap<String, Function>) -> Agents {
        let unknown = |name: &String| (name.clone(), Err("it was not asked yet".to_owned()));
        let known = Mutex::new(configured.keys().map(unknown).collect());
        let requested_at = Mutex::default();
        let running = Mutex::default();
        Agents { configured, known, requested_at, running, sessions: Arc::default() }
    }

    pub fn function(&self, name: &str) -> Option<&Function> {
        self.configured.get(name)
    }

    /// Counts a session until it is dropped.
    pub fn alive(&self) -> Arc<()> {
        self.sessions.clone()
    }

    /// The functions that scripts can use here.
    pub fn known(&self) -> Functions {
        self.known.lock().clone()
    }

    /// Like [`Self::known`], but first refreshes the agents that the script uses: their programs may have changed.
    pub async fn known_for(&self, script: &str) -> Functions {
        let is_fresh = |name: &str| {
            let is_known = self.known.lock().get(name).is_some_and(Result::is_ok);
            is_known
                && self.requested_at.lock().get(name).is_some_and(|at| at.elapsed() < INFO_REFRESH_INTERVAL)
        };
        let used = self.configured.iter().filter(|(name, _)| script.contains(&format!("@{name}")));
        self.refresh_info(used.filter(|(name, _)| !is_fresh(name))).await;
        self.known()
    }

    /// Requests the info of all agents. Those that do not respond are retried when a task needs them.
    pub async fn refresh_all(&self) {
        self.refresh_info(self.configured.iter()).await;
        for (function, info) in &self.known() {
            let Err(why) = info else { continue };
            tracing::warn!(
                function,
                why,
                "cannot ask the agent of a user-defined function; it is asked again when a task needs it"
            );
        }
    }

    /// Has an agent validate the options of a node.
    pub async fn check(&self, function: &str, init: &Init) -> Result<(), Failure> {
        let Some(function) = self.configured.get(function) else { return Ok(()) };
        match Agent::start(function, init, None).await {
            Ok((agent, _)) => drop(tokio::spawn(agent.stop())),
            // The node retries until the agent is available.
            Err(error) if error.is_retryable() => {}
            Err(error) => return Err(Failure::permanent(error)),
        }
        Ok(())
    }

    async fn refresh_info(&self, functions: impl Iterator<Item = (&String, &Function)>) {
        let requests = functions.map(|(name, function)| async move {
            let note = || self.requested_at.lock().insert(name.clone(), Instant::now());
            // Keeps concurrent task definitions from sending the same request.
            note();
            let info = udf::info(function).await.map_err(|error| error.to_string());
            note();

            let mut known = self.known.lock();
            // Keep the last known info while an agent is unavailable.
            if info.is_ok() || known.get(name).is_none_or(Result::is_err) {
                known.insert(name.clone(), info);
            }
        });
        futures::future::join_all(requests).await;
    }

    /// Stops the agents of a shard that this member no longer leads.
    pub fn forget(&self, shard: u32) {
        self.running.lock().retain(|_, running| running.shard != shard);
    }

    /// Stops all agents. Returns the number still running after `limit`.
    pub async fn end(&self, limit: Duration) -> usize {
        let started = Instant::now();
        self.running.lock().clear();
        let left = || Arc::strong_count(&self.sessions) - 1;
        while left() > 0 && started.elapsed() < limit {
            tokio::time::sleep(END_POLL_INTERVAL).await;
        }
        left()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn agent_info_is_cached_between_refreshes() {
        let dir = tempfile::tempdir().expect("a directory");
        let program = dir.path().join("agent.sh");
        let starts = dir.path().join("starts");
        let text = format!(r"printf '\2\12\0'; echo >> {}; exec cat > /dev/null", starts.display());
        std::fs::write(&program, text).expect("written");

        let prog = "sh".to_owned();
        let args = vec![program.display().to_string()];
        let function = Function { prog, args, timeout: Duration::from_secs(20), ..Function::default() };
        let agents = Agents::new([("f".to_owned(), function)].into());
        for _ in 0..50 {
            assert!(agents.known_for("stream|from()@f()").await["f"].is_ok());
        }

        let starts = || std::fs::read(&starts).expect("it was started").len();
        assert!((1..10).contains(&starts()), "{}", starts());

        agents.refresh_all().await;
        // The last known info is kept while the agent cannot be started.
        std::fs::remove_file(&program).expect("it is there");
        agents.refresh_all().await;
        assert!(agents.known()["f"].is_ok());
    }
}
