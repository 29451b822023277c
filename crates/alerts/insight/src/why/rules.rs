//! Explains the rules of a Prometheus rule group. A healthy series is in no result, so the store is asked for its value.

use super::delivery::Records;
use super::{Case, step, timed_step};
use crate::duration;
use alert_types::labels::Matcher;
use api_types::{Stage, Step, Stop};
use engine::prometheus::Store;
use engine::{Engine, GetRuleGroups};
use model::{TagSet, Time};
use pipeline::rule_state::evaluation::Fault;
use pipeline::rule_state::status::{AlertState, RuleStatus};
use prometheus_rules::results::selector;
use prometheus_rules::{Rule, Rules, Sample};
use promql::Comparison;

/// The rules that one explanation has. Each needs a few queries.
const RULES_MAX: usize = 30;

/// The selectors of one expression that are looked up.
const SELECTORS_MAX: usize = 5;

/// Which rules of a group are explained.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum RuleScope {
    All,
    /// The rules for which the store has series that match.
    Watching,
    /// The rules with an alert that matches. The store is not asked.
    Active,
}

/// The findings about the rules of a group.
#[derive(Default)]
pub(super) struct Findings {
    pub steps: Vec<Step>,
    /// The ID of the first alert that has fired.
    pub alert: String,
    pub notes: Vec<String>,
}

/// One rule, and the series in question.
struct Question<'a> {
    rule: &'a Rule,
    status: Option<&'a RuleStatus>,
    /// The matchers that apply to the store's series, because the rule does not set their labels.
    matchers: Vec<&'a (String, Matcher)>,
    store: &'a Store,
    /// The time of the data that the rule has seen.
    time: Time,
}

/// The steps for one rule, and whether the store has a series that matches.
struct Verdict {
    steps: Vec<Step>,
    has_series: bool,
}

pub(super) async fn explain(
    engine: &Engine,
    case: &mut Case<'_>,
    rules: &Rules,
    scope: RuleScope,
    now: Time,
) -> Findings {
    let mut findings = Findings::default();
    let store = match engine.stores().find(&rules.task.store) {
        Ok(store) => store,
        Err(why) => {
            return Findings {
                steps: vec![step(Stage::Task, Some(Stop::Failed), why.to_string())],
                ..findings
            };
        }
    };

    if rules.task.shadow {
        findings.notes.push("Its file is in shadow mode, so its alerts notify nobody.".to_owned());
    }

    let group = &rules.task.group;
    let request = GetRuleGroups { task: Some(case.task.id.clone()), with_alerts: true };
    let status = engine.rule_groups(request).await.pop().and_then(|view| view.status).unwrap_or_default();
    let time = case.at.saturating_sub(store.offset_of(group));

    let given = case.matchers.clone();
    let mut explained = 0;
    for (key, rule) in rules.iter().filter(|(_, rule)| rule.is_alerting()) {
        let mut own = group.labels_of(rule);
        own.retain(|_, value| !value.contains("{{"));
        own.insert("alertname", &rule.alert);
        if !given
            .iter()
            .all(|(name, matcher)| own.get(name.as_str()).is_none_or(|value| matcher.matches_value(value)))
        {
            continue;
        }

        if explained == RULES_MAX {
            findings
                .notes
                .push(format!("These are the first {RULES_MAX} rules. Select one with alertname=NAME."));
            break;
        }

        // The records of the other rules must not count.
        let exact = own.iter().filter_map(|(name, value)| Some(((*name).to_owned(), equal_to(name, value)?)));
        case.matchers = given.iter().cloned().chain(exact).collect();

        let is_added = |(name, matcher): &(String, Matcher)| {
            let is_external =
                store.external_labels.get(name).is_some_and(|value| matcher.matches_value(value));
            is_external || own.contains_key(name.as_str())
        };
        let matchers = given.iter().filter(|matcher| !is_added(matcher)).collect();
        let question = Question { rule, status: status.rules.get(&key), matchers, store, time };
        let steps = match question.recorded(engine, case, now, &mut findings.alert) {
            Some(steps) => steps,
            None if scope == RuleScope::Active => continue,
            None => match question.ask_store().await {
                verdict if verdict.has_series || scope == RuleScope::All => verdict.steps,
                _ => continue,
            },
        };

        let expr: Vec<&str> = rule.expr.split_whitespace().collect();
        findings.steps.push(step(Stage::Task, None, format!("The rule {}: {}", rule.alert, expr.join(" "))));
        findings.steps.extend(steps);
        explained += 1;
    }

    if explained == 0 && scope == RuleScope::All {
        findings.steps.push(step(
            Stage::Task,
            Some(Stop::Filtered),
            "The group has no alerting rule with these labels.",
        ));
    }
    findings
}

fn equal_to(name: &str, value: &str) -> Option<Matcher> {
    Matcher::parse(&alert_types::labels::write(&format!("tag:{name}"), value, false, false)).ok()
}

impl Question<'_> {
    fn matches(&self, labels: &TagSet) -> bool {
        self.matchers
            .iter()
            .all(|(name, matcher)| matcher.matches_value(labels.get(name).unwrap_or_default()))
    }

    /// The steps for an alert that was firing or is pending. It sets `alert_id`, unless that has a value.
    fn recorded(
        &self,
        engine: &Engine,
        case: &Case<'_>,
        now: Time,
        alert_id: &mut String,
    ) -> Option<Vec<Step>> {
        let active = self.status.into_iter().flat_map(RuleStatus::active_alerts);
        let active = active.filter(|alert| case.is_now && self.matches(&alert.latest.tags));
        let worst = active.max_by_key(|alert| (alert.state, -alert.active_at));

        let mut steps = Vec::from_iter(self.failure().filter(|_| case.is_now));
        steps.extend(worst.map(|alert| {
            let text = format!(
                "The latest value of {} is {}.",
                series_name(&alert.latest.labels),
                number(alert.latest.value)
            );
            step(Stage::Condition, None, text)
        }));

        let catalog = engine.catalog_in_turn();
        let records = Records::find(case, catalog.alerting(), now);
        if let Some(firing) = records.firing() {
            if alert_id.is_empty() {
                firing.id().clone_into(alert_id);
            }
            return Some([steps, records.steps(&firing)].concat());
        }

        let pending = worst.filter(|alert| alert.state == AlertState::Pending)?;
        let period = duration(self.rule.pending_period());
        let text = |time: &str| format!("It is pending since {time}, and fires after {period}.");
        steps.push(timed_step(Stage::Condition, Some(Stop::Pending), pending.active_at, text));
        Some(steps)
    }

    /// Why the rule's latest result was not applied, or not in full.
    fn failure(&self) -> Option<Step> {
        let status = self.status?;
        if let Some(failure) = &status.failure {
            let text = |time: &str| {
                format!("It fails since {time}, so its alerts do not change: {}", failure.fault.why)
            };
            return Some(timed_step(Stage::Input, Some(Stop::Error), failure.since, text));
        }

        let notice = status.notice()?;
        Some(timed_step(Stage::Input, None, status.evaluated_at, |time: &str| {
            format!("As of {time}, {notice}.")
        }))
    }

    async fn ask_store(&self) -> Verdict {
        let mut verdict = self.find_cause().await.unwrap_or_else(|fault| {
            let text = format!("The store cannot be asked: {}", fault.why);
            Verdict { steps: vec![step(Stage::Input, Some(Stop::Unknown), text)], has_series: false }
        });

        let is_failing_then = self
            .status
            .and_then(|status| status.failure.as_ref())
            .is_none_or(|failure| failure.since <= self.time);
        verdict.steps.splice(..0, self.failure().filter(|_| is_failing_then));
        verdict
    }

    async fn find_cause(&self) -> Result<Verdict, Fault> {
        let found = |step: Step| Verdict { steps: vec![step], has_series: true };

        let comparison = promql::comparison(&self.rule.expr);
        let compared = match &comparison {
            Some(comparison) => self.closest(comparison).await?.map(|sample| (comparison, sample)),
            None => None,
        };
        if let Some((comparison, sample)) = &compared
            && !comparison.holds(sample.value)
        {
            let text =
                format!("{}, so the condition {} does not hold.", value_of(sample), condition(comparison));
            return Ok(found(step(Stage::Condition, Some(Stop::BelowThreshold), text)));
        }

        if let Some(sample) = self.query(&self.rule.expr).await?.first() {
            return Ok(found(self.not_yet_firing(sample)));
        }

        if let Some((comparison, sample)) = &compared {
            let text = format!(
                "{}, which is {}, but the rest of the expression excludes it.",
                value_of(sample),
                condition(comparison)
            );
            return Ok(found(step(Stage::Condition, Some(Stop::Filtered), text)));
        }
        self.find_missing_series().await
    }

    async fn query(&self, expr: &str) -> Result<Vec<Sample>, Fault> {
        let mut samples = self.store.query(expr, self.time).await?;
        samples.retain(|sample| self.matches(&sample.labels));
        Ok(samples)
    }

    /// The matching series that comes closest to the condition.
    async fn closest(&self, comparison: &Comparison) -> Result<Option<Sample>, Fault> {
        let samples = self.query(&comparison.value).await?.into_iter();
        Ok(samples.max_by(|a, b| comparison.severity(a.value).total_cmp(&comparison.severity(b.value))))
    }

    fn not_yet_firing(&self, sample: &Sample) -> Step {
        let value = value_of(sample);
        match self.rule.pending_period() {
            0 => step(
                Stage::Condition,
                Some(Stop::Waiting),
                format!("{value}, but no evaluation had returned it yet."),
            ),
            period => {
                let text =
                    format!("{value}, but the expression had not returned it for {} yet.", duration(period));
                step(Stage::Condition, Some(Stop::Pending), text)
            }
        }
    }

    /// Looks for the series that the expression reads.
    async fn find_missing_series(&self) -> Result<Verdict, Fault> {
        let is_plain = |name: &str| name.chars().all(|char| char.is_ascii_alphanumeric() || char == '_');
        let label = |name: &str| if is_plain(name) { name.to_owned() } else { tick::quote(name) };
        let labels: Vec<String> = self.matchers.iter().map(|(name, _)| label(name)).collect();

        let mut missing = Vec::new();
        let mut has_series = false;
        for selector in promql::selectors(&self.rule.expr).into_iter().take(SELECTORS_MAX) {
            if self.query(&format!("count by ({}) ({selector})", labels.join(", "))).await?.is_empty() {
                missing.push(selector);
            } else {
                has_series = true;
            }
        }

        let with_labels = if self.matchers.is_empty() { "" } else { " with these labels" };
        let step = if missing.is_empty() {
            step(
                Stage::Condition,
                Some(Stop::BelowThreshold),
                format!("The expression returns no series{with_labels}."),
            )
        } else {
            let text = format!("The store has no current series of {}{with_labels}.", missing.join(" or "));
            step(Stage::Input, Some(Stop::NoPoints), text)
        };
        Ok(Verdict { steps: vec![step], has_series })
    }
}

fn value_of(sample: &Sample) -> String {
    format!("The value of {} is {}", series_name(&sample.labels), number(sample.value))
}

fn series_name(labels: &TagSet) -> String {
    let labels = labels.without("alertname");
    if labels.is_empty() { "the expression".to_owned() } else { selector(&labels) }
}

fn condition(comparison: &Comparison) -> String {
    format!("{} {}", comparison.operator.symbol(), number(comparison.threshold))
}

/// With at most six significant digits.
fn number(value: f64) -> String {
    format!("{value:.5e}").parse().unwrap_or(value).to_string()
}
