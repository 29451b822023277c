//! Checks the five properties of notifications with the model of [`test_support::specification`].
//!
//! False pages and false recoveries count at any time, once every member with quorum has the alert's level. Deadlines and duplicates
//! count once the cluster has recovered: first for what the faults have left, and then for further steps.

mod judge;
mod pending;
mod rules;
mod team;

use super::log::Log;
use super::rejoins::Rejoins;
use super::story::Story;
use alerting::log::ListedAlert;
use catalog::Catalog;
use engine::Engine;
use futures::future::join_all;
use judge::{Judge, View};
use parking_lot::Mutex;
use pending::Pending;
use rules::{DELAY, RULES, Rules};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;
use team::{Team, host_name};
use test_support::LIMIT;
use test_support::chance::Chance;
use test_support::http::Server;
use test_support::specification::{AlertId, RETRY};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

/// The model's unit of time.
const TICK: Duration = Duration::from_millis(100);

const HOSTS: usize = 2;
const ROUTED_ENDPOINTS: usize = 2;

/// Steps after the faults.
const CALM_STEPS: usize = 4;

pub struct Pager {
    team: Arc<Team>,
    is_stopping: Arc<AtomicBool>,
    actors: JoinSet<()>,
    observer: JoinSet<()>,
    _receiver: Server,
}

impl Pager {
    pub async fn define(story: &Story) -> Result<Pager, String> {
        let judge = Arc::new(Mutex::new(Judge::new(story.log.clone())));
        let chance = Chance::new(story.chance.next_u64());
        let receiving = judge.clone();
        let members = story.clients.clone();
        let receiver = Server::start(move |request| {
            let members = members.lock().clone();
            let if_full = |engine: &Engine| has_full_view(engine).then_some(engine.host.replicated.me);
            let full_views: Vec<u64> = members.iter().filter_map(|member| member.peek(if_full)?).collect();

            let mut judge = receiving.lock();
            judge.full_views.extend(full_views);
            judge.receive(request)
        });
        let rules = Rules::draw(receiver.url(), story.receivers.tree(), &chance);
        judge.lock().model().endpoints = rules.endpoints();

        for (topic, handler) in rules.handlers(&chance) {
            story.define_handler(topic, handler).await?;
        }

        story.define_tree(rules.tree(false, &chance)).await?;
        for (rule, (task, _)) in RULES.into_iter().enumerate() {
            story.define_task(task, &rules.script(rule, &chance)).await?;
        }

        let clients = story.clients.clone();
        let log = story.log.clone();
        let has_homes = story.cluster.isolate_after.is_some();
        let team = Arc::new(Team { judge, rules, clients, chance, log, has_homes });

        Ok(Pager {
            team,
            is_stopping: Arc::default(),
            actors: JoinSet::new(),
            observer: JoinSet::new(),
            _receiver: receiver,
        })
    }

    /// Starts the hosts and an operator.
    pub fn start(&mut self) {
        self.observer.spawn(observe(self.team.clone()));
        for host in (0..HOSTS).map(Some).chain([None]) {
            let team = self.team.clone();
            let is_stopping = self.is_stopping.clone();
            self.actors.spawn(async move {
                while !is_stopping.load(Relaxed) {
                    match host {
                        Some(host) => team.change_level(host).await,
                        None => team.operate().await,
                    }
                    sleep(Duration::from_millis(team.chance.below(800))).await;
                }
            });
        }
    }

    pub fn set_status(&self, status: u16) {
        self.team.judge.lock().status = status;
    }

    pub fn rejoins(&self) -> Rejoins {
        self.team.judge.lock().rejoins.clone()
    }

    /// Completes the current steps, and ends all holds but inhibition.
    pub async fn stop(&mut self) -> Result<(), String> {
        self.is_stopping.store(true, Relaxed);
        let stopped = async {
            std::mem::take(&mut self.actors).join_all().await;
            for host in 0..HOSTS {
                self.team.release(host).await;
            }
            if self.team.judge.lock().is_muted {
                self.team.edit_tree(false).await;
            }
        };
        timeout(LIMIT, stopped).await.map_err(|_| "a host or an operator gets no response".to_owned())
    }

    /// Call this when the cluster has recovered. Returns all violations of the run.
    pub async fn finish(&self) -> Vec<String> {
        let team = &self.team;
        let deadline = TICK * (DELAY + 2 * RETRY + 2) as u32;
        team.log.note("the cluster has recovered".to_owned());
        team.judge.lock().is_calm = true;

        let steps = async {
            self.replicated().await;
            sleep(deadline).await;
            for _ in 0..CALM_STEPS {
                if team.chance.one_in(2) {
                    team.operate().await;
                }
                team.change_level(team.any_host()).await;
                self.replicated().await;
            }
            sleep(deadline).await;
        };
        let is_stuck = timeout(LIMIT, steps).await.is_err();

        let judge = team.judge.lock();
        let stuck = is_stuck
            .then(|| format!("a step does not end; alerts with wrong levels: {:?}", judge.replicating()));
        judge.wrong.first().cloned().into_iter().chain(stuck).collect()
    }

    async fn replicated(&self) {
        while !self.team.judge.lock().replicating().is_empty() {
            sleep(TICK / 2).await;
        }
    }
}

/// The member that a host writes to, where members can be isolated.
fn home(host: usize) -> u64 {
    host as u64 + 1
}

/// Checks the deadlines at each tick, and finds the levels that have reached all members.
async fn observe(team: Arc<Team>) {
    loop {
        sleep(TICK).await;
        team.judge.lock().model();
        let clients = team.clients.lock().clone();
        let asked = clients.iter().map(|client| {
            let log = team.log.clone();
            client.ask(async move |engine| view(&engine, &log))
        });
        let views = join_all(asked).await;
        team.judge.lock().observe(views.into_iter().flatten().collect());
    }
}

fn has_full_view(engine: &Engine) -> bool {
    engine
        .isolated_engine()
        .is_some_and(|isolated| isolated.catalog().alerting().local.partial_view.is_none())
}

fn alert_ids() -> impl Iterator<Item = AlertId> {
    (0..RULES.len()).flat_map(|rule| (0..HOSTS).map(move |host| (rule, host)))
}

/// What the log has of an alert, for all routed endpoints.
fn listings(catalog: &Catalog, (rule, host): AlertId) -> impl Iterator<Item = &ListedAlert> {
    let listed = catalog.alerting().log.entries().values().flat_map(|entry| entry.listed());
    listed
        .map(|(_, listed)| listed)
        .filter(move |listed| *listed.key.task == *RULES[rule].0 && *listed.key.id == *host_name(host))
}

fn view(engine: &Engine, log: &Log) -> View {
    let state = |id @ (rule, host): (usize, usize)| {
        let (task, topic) = RULES[rule];
        let catalog = engine.catalog();
        let topics = &catalog.alerting().topics;

        // A recovered alert gives way to a later one with its ID.
        let latest = topics.latest(topic, &host_name(host)).map_or(0, |alert| alert.state.time);
        (
            id,
            topics
                .alert(topic, &host_name(host), task)
                .map_or((0, latest), |alert| (alert.level() as u8, alert.state.time)),
        )
    };

    let is_logged = |id: &AlertId| listings(&engine.catalog(), *id).count() >= ROUTED_ENDPOINTS;

    let replicated = &engine.host.replicated;
    View {
        member: replicated.me,
        has_full_view: has_full_view(engine),
        is_isolated: engine.is_isolated(),
        is_delivering: replicated.is_delivering(),
        logged: alert_ids().filter(is_logged).collect(),
        alerts: alert_ids().map(state).collect(),
        pending: Pending::of(engine),
        rejoin: Rejoins::of(engine, log),
    }
}
