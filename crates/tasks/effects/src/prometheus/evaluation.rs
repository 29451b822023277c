//! One evaluation of a rule group. Its rules run in order and for the same time, so each sees what the earlier ones have written.

use super::Store;
use super::alerting::AlertingRule;
use super::context::{Context, TEXT_BYTES_MAX};
use super::doubt::Slot;
use super::recording::Recorder;
use super::result_log::ResultLog;
use crate::Effects;
use model::{TagSet, Time};
use pipeline::node::Call;
use pipeline::rule_state::assessment::{Assessment, Remarks};
use pipeline::rule_state::evaluation::{Fault, ResultAlert, RuleResult};
use pipeline::rule_state::status::GroupStatus;
use prometheus_rules::{RuleKey, Rules};
use std::borrow::Cow;
use std::sync::Arc;
use tokio::time::Instant;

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
        let results = ResultLog::new(self.effects, self.call);
        results.collect(Box::pin(self.evaluate(&results))).await;
    }

    /// Also returns the lead of the slot's time over the store's clock.
    async fn store(&self) -> Result<(&Arc<Store>, i64), Fault> {
        let store = self.effects.stores.find(&self.rules.task.store);
        let store = store.map_err(|why| Fault::of_store(why.to_string()))?;
        Ok((store, store.clock.lead_of(self.time, &self.effects.home.clock, &store.routes).await?))
    }

    async fn evaluate(&self, results: &ResultLog<'_>) {
        let (store, clock_lead) = match self.store().await {
            Ok(found) => found,
            Err(fault) => {
                for (key, _) in self.rules.iter() {
                    results.add(self.result(key, Instant::now(), Err(fault.clone()), None)).await;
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
            results.add(self.result(RuleKey::ALERTS, started, written.map(|()| Vec::new()), None)).await;
        };
        let run_rules = self.run_rules(&context, &recorder, results);

        if rules.iter().any(|rule| rule.expr.contains("ALERTS")) {
            record_alerts.await;
            run_rules.await;
        } else {
            tokio::join!(record_alerts, run_rules);
        }

        self.effects.retire_series(&self.call.task, self.time, |key| self.rules.name(key).is_some());
    }

    async fn run_rules(&self, context: &Context<'_>, recorder: &Recorder<'_>, results: &ResultLog<'_>) {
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

            if !results.add(result).await {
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
}
