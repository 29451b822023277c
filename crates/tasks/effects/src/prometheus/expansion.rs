//! Makes alerts of a rule's series by expanding its templates. A query in a template that fails becomes text.

use super::compute;
use super::context::Context;
use model::TagSet;
use pipeline::rule_state::evaluation::{Culprit, Fault, ResultAlert};
use prometheus_rules::results::{ALERTS_MAX, Instance};
use prometheus_rules::templates::{Tab, is_plain, link};
use prometheus_rules::{Rule, Sample, results};
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// The series that the queries of one rule's templates may return together.
const QUERY_SERIES_MAX: usize = 100_000;

/// How often the templates of a rule may need the results of further queries.
const QUERY_ROUNDS_MAX: usize = 16;

/// For how long the queries of one rule's templates may delay its alerts.
const QUERY_TIME_MAX: Duration = Duration::from_secs(10);

/// Making the alerts of more series takes milliseconds. A template can take seconds even for one.
const LARGE_RESULT: usize = 100;

/// This text does not quote the store, because a label that changes with each error would be a new alert each time.
const UNANSWERED: &str = "the store has not answered the query";

#[derive(Default)]
pub(super) struct Expanded {
    pub alerts: Vec<ResultAlert>,
    /// The store has failed to answer a query of the templates.
    pub is_incomplete: bool,
}

pub(super) async fn expand(
    context: &Context<'_>,
    rule: &Rule,
    samples: &[Sample],
) -> Result<Expanded, Fault> {
    if samples.is_empty() {
        return Ok(Expanded::default());
    }

    let mut queries =
        Queries { deadline: Instant::now() + QUERY_TIME_MAX, count: 0, series: 0, has_failed: false };
    let mut results_so_far = context.for_templates();
    let mut texts =
        rule.annotations.values().chain(rule.labels.values()).chain(context.group().labels.values());
    let is_long = samples.len() > LARGE_RESULT || texts.any(|text| !is_plain(text));

    let mut round = 0;
    let instances = loop {
        let instances = compute(is_long, || results::alerts(context.group(), rule, samples, &results_so_far));
        let missing = results_so_far.take_missing_queries();
        round += 1;
        if missing.is_empty() || round == QUERY_ROUNDS_MAX {
            break instances.map_err(Fault::of_rule)?;
        }

        for expr in missing {
            let result = queries.ask(context, &expr).await;
            results_so_far.add_query(expr, result);
        }
    };
    Ok(Expanded { alerts: complete(context, rule, instances)?, is_incomplete: queries.has_failed })
}

/// The queries of one rule's templates.
struct Queries {
    deadline: Instant,
    count: usize,
    series: usize,
    has_failed: bool,
}

impl Queries {
    async fn ask(&mut self, context: &Context<'_>, expr: &str) -> Result<Vec<Sample>, String> {
        self.count += 1;
        if self.count > ALERTS_MAX || self.series > QUERY_SERIES_MAX {
            return Err("the templates of this rule query too much".to_owned());
        }

        if Instant::now() < self.deadline {
            match timeout_at(self.deadline, context.store.query(expr, context.store_time())).await {
                Ok(Ok(samples)) => {
                    self.series += samples.len();
                    return Ok(samples);
                }
                Ok(Err(fault)) if fault.culprit == Culprit::Rule => return Err(fault.why),
                _ => {}
            }
        }
        self.has_failed = true;
        Err(UNANSWERED.to_owned())
    }
}

/// Adds what receivers get beside a rule's own labels and annotations.
fn complete(context: &Context<'_>, rule: &Rule, instances: Vec<Instance>) -> Result<Vec<ResultAlert>, Fault> {
    let store = context.store;
    let generator_url = format!("{}{}", store.external_url, link(rule.expr.trim(), Tab::Table));

    let mut alerts = Vec::new();
    let mut bytes = 0;
    for Instance { labels, annotations, value } in instances {
        let tags = TagSet::new(store.external_labels.iter().chain(labels.iter()));
        let level = (context.effects.home.level_of_severity)(tags.get("severity").unwrap_or_default());
        let annotations =
            TagSet::new([("generatorURL", &*generator_url)].into_iter().chain(annotations.iter()));

        let alert = ResultAlert { labels, tags, annotations, value, level };
        bytes += alert.bytes();
        results::check_bytes(bytes).map_err(Fault::of_rule)?;
        alerts.push(alert);
    }
    Ok(alerts)
}
