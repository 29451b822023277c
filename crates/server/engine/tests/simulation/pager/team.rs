//! Hosts that change their levels, and operators who edit rules and hold alerts. Each step is repeated until it succeeds.

use super::judge::Judge;
use super::rules::{RULES, Rules};
use super::{HOSTS, TICK};
use crate::simulation::coverage::Fault;
use crate::simulation::log::Log;
use crate::simulation::member::Client;
use crate::simulation::points;
use crate::simulation::writers::{Clients, write_lines};
use alert_types::SilenceSpec;
use alerting::record::SelectedAlert;
use engine::{Engine, TaskChange, TaskError};
use parking_lot::Mutex;
use std::sync::Arc;
use test_engine::receivers::silence;
use test_support::chance::Chance;
use test_support::specification::AlertId;
use tokio::time::sleep;

pub struct Team {
    pub judge: Arc<Mutex<Judge>>,
    pub rules: Rules,
    pub clients: Clients,
    pub chance: Chance,
    pub log: Log,
    /// Each host writes to one member, because members can be isolated.
    pub has_homes: bool,
}

pub fn host_name(host: usize) -> String {
    format!("p{host}")
}

/// The engine that accepts silences and acknowledgements.
fn on_call(engine: Arc<Engine>) -> Arc<Engine> {
    engine.isolated_engine().unwrap_or(engine)
}

impl Team {
    fn member(&self, home: Option<u64>) -> Option<Client> {
        let mut clients = self.clients.lock().clone();
        clients.retain(|client| home.is_none_or(|home| client.home == home));
        clients.get(self.chance.below(clients.len() as u64) as usize).cloned()
    }

    pub fn any_host(&self) -> usize {
        self.chance.below(HOSTS as u64) as usize
    }

    fn any_rule(&self) -> usize {
        self.chance.below(RULES.len() as u64) as usize
    }

    pub async fn change_level(&self, host: usize) {
        let id = (self.any_rule(), host);
        let before = self.judge.lock().model().level(id);
        let others = Vec::from_iter([0, 0, 2, 3].into_iter().filter(|level| *level != before));
        let level = self.chance.pick(&others).expect("a level");
        self.log.note(format!("the alert {id:?} goes to level {level}"));
        self.judge.lock().set_level(id, level);
        self.report(host).await;
    }

    /// Writes the levels of a host.
    pub async fn report(&self, host: usize) {
        let time = self.judge.lock().timestamp();
        let name = host_name(host);
        let line = |(rule, (task, _))| {
            let value = 10 * self.judge.lock().model().level((rule, host));
            format!("{task},host={name},team=pager v={value} {time}\n")
        };
        let lines: String = RULES.into_iter().enumerate().map(line).collect();

        loop {
            if let Some(client) = self.member(self.has_homes.then_some(super::home(host)))
                && write_lines(&client, format!("pager {time}"), lines.clone()).await.is_ok()
            {
                return;
            }
            sleep(TICK).await;
        }
    }

    pub async fn operate(&self) {
        match self.chance.below(6) {
            0 => self.edit_task(self.any_rule()).await,
            1 => self.edit_handler().await,
            2 | 3 => self.edit_tree(self.chance.one_in(4)).await,
            4 => self.acknowledge((self.any_rule(), self.any_host())).await,
            _ => self.toggle_silence(self.any_host()).await,
        }
    }

    async fn request<F>(&self, what: &str, change: impl Fn(Arc<Engine>) -> F)
    where
        F: Future<Output = Result<(), TaskError>> + Send + 'static,
    {
        loop {
            if let Some(client) = self.member(None) {
                let result = client.ask(&change).await;
                self.log.note(format!("an operator {what} through m{}: {result:?}", client.id));
                if matches!(result, Some(Ok(()))) {
                    return;
                }
            }
            sleep(TICK).await;
        }
    }

    async fn edit_task(&self, rule: usize) {
        Fault::RuleEdit.count();
        let id = RULES[rule].0;
        let script = points::task(id, &self.rules.script(rule, &self.chance)).script;
        let edit = |engine: Arc<Engine>| {
            let change = TaskChange { script: Some(script.clone()), ..TaskChange::default() };
            async move {
                engine.update_task(id, change).await?;
                engine.reload_task(id, false).await.map(drop)
            }
        };
        self.request(&format!("edits {id}"), edit).await;
    }

    async fn edit_handler(&self) {
        Fault::HandlerEdit.count();
        let edit = |engine: Arc<Engine>| {
            let handler = self.rules.reminding_handler(&self.chance);
            async move { engine.replace_handler("pages", "reminded", handler).await }
        };
        self.request("edits a handler", edit).await;
    }

    pub async fn edit_tree(&self, is_muted: bool) {
        if is_muted { Fault::MuteInterval } else { Fault::TreeEdit }.count();
        let edit = |engine: Arc<Engine>| {
            let tree = self.rules.tree(is_muted, &self.chance);
            async move { engine.set_routes(tree, false).await.map(drop) }
        };
        self.judge.lock().is_muted |= is_muted;
        self.request(if is_muted { "mutes the route" } else { "edits the tree" }, edit).await;
        self.judge.lock().is_muted = is_muted;
    }

    async fn toggle_silence(&self, host: usize) {
        if self.judge.lock().model().silences.insert(host, i64::MAX).is_some() {
            return self.end_silence(host).await;
        }

        let put = |engine| async move {
            let hour = silence(&host_name(host));
            // It outlasts any skew.
            let end = hour.end + (hour.end - hour.start);
            on_call(engine).put_silence(SilenceSpec { end, until: end, ..hour }, None).await
        };
        self.request(&format!("silences host {host}"), put).await;
    }

    async fn end_silence(&self, host: usize) {
        let end = |engine| async move { on_call(engine).end_silence(&host_name(host), None).await };
        self.request(&format!("ends the silence of host {host}"), end).await;
        self.judge.lock().model().silences.remove(&host);
    }

    async fn acknowledge(&self, alert @ (rule, host): AlertId) {
        Fault::Acknowledgement.count();
        self.judge.lock().model().alerts.entry(alert).or_default().is_acknowledged = true;
        let acknowledge = |engine| async move {
            let engine = on_call(engine);
            let id = host_name(host);
            let task = RULES[rule].0;

            let mut alerts = Vec::new();
            for (name, topic) in engine.catalog().alerting().topics.iter() {
                let firing = topic
                    .firing()
                    .filter(|(alert_id, alert)| ***alert_id == *id && *alert.source.task == *task);
                alerts.extend(firing.map(|(id, alert)| SelectedAlert {
                    topic: name.clone(),
                    id: id.clone(),
                    task: Some(task.into()),
                    level: alert.level(),
                }));
            }

            engine.acknowledge(alerts, "operator".into(), String::new(), None).await
        };
        self.request(&format!("acknowledges {alert:?}"), acknowledge).await;
    }

    /// Ends the silence and the acknowledgements of a host.
    pub async fn release(&self, host: usize) {
        self.end_silence(host).await;
        let release = |engine: Arc<Engine>| async move {
            let select = |topic: &model::Name| SelectedAlert {
                topic: topic.clone(),
                id: host_name(host).into(),
                task: None,
                level: model::Level::Critical,
            };
            let alerts: Vec<_> = engine.catalog().topics().map(|(topic, _)| select(topic)).collect();
            engine.unacknowledge(&alerts, None).await
        };
        self.request(&format!("releases host {host}"), release).await;

        for rule in 0..RULES.len() {
            self.judge.lock().model().alerts.entry((rule, host)).or_default().is_acknowledged = false;
        }
    }
}
