//! Gathers the page of one host.

use super::firing::{FiringAlerts, distinct, refresh};
use super::{Page, PageRequest, history, rule, silences, why};
use alert_types::labels::Matcher;
use alert_types::{Silence, SilenceState};
use api::Server;
use api::operations::SILENCES;
use api::reply::Reply;
use console_pages::Place;
use console_pages::host::Host;
use engine::summaries::tag_of;
use http::Method;
use insight::current::ShownAlerts;
use model::TagSet;
use std::cmp::Reverse;

const ALERTS_MAX: usize = 100;
const CHANGES_MAX: usize = 20;

pub async fn host(server: &Server, request: &PageRequest) -> Result<Page, Reply> {
    let tag = Some(request.query.get("tag")).filter(|tag| !tag.is_empty()).unwrap_or("host");
    let name = request.query.get("name");
    if name.is_empty() {
        return Err(Reply::not_found());
    }

    let matchers = rule::matchers_of(&TagSet::new([(tag, name)]));
    let rules =
        insight::why_all(&server.engine, &matchers, None, why::RULES_MAX, insight::RuleScope::Active).await?;
    let mut host = Host {
        name: name.to_owned(),
        matcher: matchers.join(" "),
        alerts: Vec::new(),
        rules,
        silences: Vec::new(),
        changes: Vec::new(),
        may_silence: request.may(server, &Method::POST, SILENCES),
    };

    let shown = server.cpu.acquire().await.run(|| add_records(server, tag, &mut host));
    let current = shown.fetch(&server.engine).await;
    for row in &mut host.alerts {
        refresh(row, &current);
    }
    Ok(Page::new(Place::Alerts, name, console_pages::host::host(&host)))
}

/// Adds the alerts, the silences and the changes.
fn add_records(server: &Server, tag: &str, host: &mut Host) -> ShownAlerts {
    let catalog = server.engine.catalog_in_turn();
    let firing = FiringAlerts::new(server, &catalog);
    let name = host.name.as_str();

    let mut own: Vec<_> =
        distinct(firing.all().filter(|found| found.alert.tags.get(tag) == Some(name))).collect();
    own.sort_by_key(|found| Reverse(found.alert.level()));
    own.truncate(ALERTS_MAX);

    let mut shown = ShownAlerts::default();
    for found in &own {
        shown.add(found.alert);
        host.alerts.push(firing.row(found));
    }

    let names_host = |matcher: &Matcher| tag_of(matcher) == tag && matcher.matches_value(name);
    let concerns = |silence: &Silence| {
        silence.matchers().iter().any(names_host) || own.iter().any(|found| silence.matches(&found.labels()))
    };
    for silence in catalog.silences().iter() {
        if silence.spec.state(firing.now) != SilenceState::Expired && concerns(silence) {
            host.silences.push(silences::view(&silence.spec, firing.now));
        }
    }

    let changes = catalog.history().iter().filter(|(_, change)| change.tags.get(tag) == Some(name));
    host.changes =
        changes.take(CHANGES_MAX).map(|(number, change)| history::row(&catalog, number, change)).collect();
    shown
}
