//! Gathers the level changes of alerts.

use super::search::{Search, Subject};
use super::{Page, PageRequest};
use alert_types::Change;
use api::Server;
use api::merged_alerts::history_labels;
use api::reply::Reply;
use catalog::Catalog;
use console_pages::Place;
use console_pages::history::{History, LENGTH, STRIPS_MAX, Strip};
use model::units::MINUTE;
use model::{Level, Name, Time};
use std::ops::Range;
use std::sync::Arc;

pub async fn history(server: &Arc<Server>, request: &PageRequest) -> Result<Page, Reply> {
    let search = Search::of(&request.query);
    let matches = |catalog: &Catalog, change: &Change| {
        change.topics.iter().any(|topic: &Name| {
            search.matches(&Subject {
                labels: history_labels(catalog.alerting(), topic, change),
                message: &change.message,
            })
        })
    };

    // The strips move once a minute, so that an open page is not updated all the time.
    let now = (engine::clock::wall() / MINUTE + 1) * MINUTE;
    let start = api::fields::span(request.query.get("last"), "last")?.map(|last| now.saturating_sub(last));

    let permit = server.cpu.acquire().await;
    let history = permit.run(|| {
        let catalog = server.engine.catalog_in_turn();
        let is_wanted =
            |change: &Change| start.is_none_or(|start| change.time >= start) && matches(&catalog, change);
        let found: Vec<_> = catalog.history().iter().filter(|(_, change)| is_wanted(change)).collect();

        let earliest = found.iter().map(|(_, change)| change.time).min().unwrap_or(now);
        let period = start.unwrap_or(earliest).min(now - MINUTE)..now;
        let shown = found.iter().skip((request.page() - 1) * LENGTH).take(LENGTH);

        History {
            query: request.query.clone(),
            search: search.text.clone(),
            problems: search.errors.clone(),
            total: found.len(),
            strips: strips(&catalog, &found, &period),
            period,
            page: request.page(),
            shown: shown.map(|(number, change)| row(&catalog, *number, change)).collect(),
        }
    });
    Ok(Page::new(Place::History, "History", console_pages::history::history(&history)).live())
}

/// For the alerts that have changed last. `found` begins with the latest change.
fn strips(catalog: &Catalog, found: &[(u64, &Arc<Change>)], period: &Range<Time>) -> Vec<Strip> {
    let mut latest: Vec<&Change> = Vec::new();
    for (_, change) in found {
        if latest.len() < STRIPS_MAX && latest.iter().all(|other| !other.is_of_alert(change)) {
            latest.push(change);
        }
    }

    let strip = |alert: &Change| {
        let mut firing = Vec::new();
        let mut until = period.end;
        for (_, change) in
            catalog.history().of_alert(&alert.id).rev().filter(|(_, other)| other.is_of_alert(alert))
        {
            if change.level != Level::Ok && until >= period.start {
                firing.push((change.level, change.time..until));
            }
            until = change.time;
        }
        Strip { id: alert.id.to_string(), topic: alert.labels().topic.to_owned(), firing }
    };
    latest.into_iter().map(strip).collect()
}

pub fn row(catalog: &Catalog, number: u64, change: &Change) -> console_pages::history::Change {
    let lost = catalog.history().lost(number).iter();
    let name = |lost: &alert_types::LostDelivery| {
        insight::names::receiver(catalog.alerting(), &lost.topic, &lost.handler)
    };
    let lost = lost.map(|lost| format!("delivery to {} failed: {} {}", name(lost), lost.reason, lost.error));
    let silenced = (!change.silence.is_empty()).then(|| "silenced".to_owned());
    let inhibited = change.inhibited.then(|| "inhibited by another alert".to_owned());

    console_pages::history::Change {
        id: change.id.to_string(),
        topic: change.topics.last().map_or_default(ToString::to_string),
        time: change.time,
        from: change.previous_level,
        to: change.level,
        message: change.message.clone(),
        task: change.task.to_string(),
        lasted: change.duration,
        remarks: silenced.into_iter().chain(inhibited).chain(lost).collect(),
    }
}
