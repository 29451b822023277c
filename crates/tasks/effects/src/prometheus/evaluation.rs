//! One evaluation of a rule group. Its rules run in order and for the same time, so each sees what the earlier ones have written.

use super::Store;
use super::alerting::AlertingRule;
use super::context::{Context, TEXT_BYTES_MAX};
use super::doubt::Slot;
use super::recording::Recorder;
use crate::Effects;
use model::{TagSet, Time};
use pipeline::node::Call;
use pipeline::rule_state::assessment::{Assessment, Remarks};
use pipeline::rule_state::evaluation::{Fault, Part, ResultAlert, RuleResult};
use pipeline::rule_state::status::GroupStatus;
use prometheus_rules::{RuleKey, Rules};
use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc::{self, Receiver, Sender};
use tokio::time::{Instant, timeout_at};

/// The results so far are logged once they have this size, or have waited this long for a slow rule.
const PART_BYTES: usize = 4 << 20;
const PART_AGE: Duration = Duration::from_secs(1);

pub(super) struct Evaluation<'a> {
    pub effects: &'a Effects,
    pub call: &'a Call,
    pub rules: &'a Rules,
    pub time: Time,
    pub previous: &'a GroupStatus,
    /// The series of `ALERTS` and `ALERTS_FOR_STATE`.
    pub alert_series: &'a [(TagSet, f64)],
}

impl Evaluation<'_> {
    pub async fn run(self) {
        let (results, received) = mpsc::channel(1);
        tokio::join!(self.evaluate(results), self.log_results(received));
    }

    /// Also returns the lead of the slot's time over the store's clock.
    async fn store(&self) -> Result<(&Arc<Store>, i64), Fault> {
        let store = self.effects.stores.find(&self.rules.task.store);
        let store = store.map_err(|why| Fault::of_store(why.to_string()))?;
        Ok((store, store.clock.lead_of(self.time, &self.effects.home.clock, &store.routes).await?))
    }

    async fn evaluate(&self, results: Sender<RuleResult>) {
        let (store, clock_lead) = match self.store().await {
            Ok(found) => found,
            Err(fault) => {
                for (key, _) in self.rules.iter() {
                    drop(results.send(self.result(key, Instant::now(), Err(fault.clone()), None)).await);
                }
                return;
            }
        };

        let rules = &self.rules.task.group.rules;
        let context = Context {
            effects: self.effects,
            call: self.call,
            rules: self.rules,
            store,
            slot: Slot {
                time: self.time,
                interval: self.rules.interval(),
                duration: self.previous.duration(),
            },
            clock_lead,
            recorded: rules.iter().filter(|rule| !rule.is_alerting()).map(|rule| &*rule.record).collect(),
        };
        let recorder = Recorder::new(&context);

        let record_alerts = async {
            let started = Instant::now();
            let written = recorder.record_alerts(self.alert_series).await;
            drop(
                results.send(self.result(RuleKey::ALERTS, started, written.map(|()| Vec::new()), None)).await,
            );
        };
        let run_rules = self.run_rules(&context, &recorder, &results);

        if rules.iter().any(|rule| rule.expr.contains("ALERTS")) {
            record_alerts.await;
            run_rules.await;
        } else {
            tokio::join!(record_alerts, run_rules);
        }

        self.effects.retire_series(&self.call.task, self.time, |key| self.rules.name(key).is_some());
    }

    async fn run_rules(&self, context: &Context<'_>, recorder: &Recorder<'_>, results: &Sender<RuleResult>) {
        // Later rules must know how the recording rules have fared in this evaluation.
        let mut group = Cow::Borrowed(self.previous);
        if !context.recorded.is_empty() {
            group = Cow::Owned(self.previous.without_alerts());
        }

        for (key, rule) in self.rules.iter() {
            let started = Instant::now();
            let previous = self.previous.rules.get(&key);
            let result = if rule.is_alerting() {
                let alerting = AlertingRule { context, rule, previous, group: &group };
                match alerting.evaluate().await {
                    Ok((alerts, assessment)) => self.result(key, started, Ok(alerts), Some(assessment)),
                    Err(fault) => self.result(key, started, Err(fault), None),
                }
            } else {
                let (written, assessment) = recorder.record(key, rule, previous, &group).await;
                let result = self.result(key, started, written.map(|()| Vec::new()), Some(assessment));
                let status = group.to_mut().rules.entry(key).or_default();
                status.note(self.time, result.duration, result.alerts.clone().err(), result.remarks.clone());
                result
            };

            if results.send(result).await.is_err() {
                return;
            }
        }
    }

    fn result(
        &self,
        key: RuleKey,
        started: Instant,
        mut alerts: Result<Vec<ResultAlert>, Fault>,
        assessment: Option<Assessment>,
    ) -> RuleResult {
        let clip = |text: &mut String| text.truncate(alert_types::clip(text, TEXT_BYTES_MAX).len());
        if let Err(fault) = &mut alerts {
            clip(&mut fault.why);
        }

        let remarks = assessment.map_or(Remarks::None, |mut assessment| {
            assessment.notice.iter_mut().for_each(clip);
            if (self.effects.home.has_version_6)() {
                return Remarks::Version6(Box::new(assessment));
            }
            assessment.notice.map_or(Remarks::None, Remarks::Version5)
        });

        let duration = i64::try_from(started.elapsed().as_nanos()).unwrap_or(i64::MAX);
        RuleResult { key, duration, alerts, remarks }
    }

    /// Logs the results in parts. Returns early if another member has taken over the shard.
    async fn log_results(&self, mut results: Receiver<RuleResult>) {
        loop {
            let (part, is_last) = next_part(&mut results).await;
            if !self.effects.respond(self.call, is_last, part.encode()).await || is_last {
                return;
            }
        }
    }
}

/// Also returns whether it is the last one.
async fn next_part(results: &mut Receiver<RuleResult>) -> (Part, bool) {
    let mut part = Part::default();
    let mut bytes = 0;
    let mut next = results.recv().await;
    let deadline = Instant::now() + PART_AGE;

    while let Some(result) = next {
        bytes += result.alerts.iter().flatten().map(ResultAlert::bytes).sum::<usize>();
        part.0.push(result);
        if bytes >= PART_BYTES {
            return (part, false);
        }

        let Ok(received) = timeout_at(deadline, results.recv()).await else { return (part, false) };
        next = received;
    }
    (part, true)
}
