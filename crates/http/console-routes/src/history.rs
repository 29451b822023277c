//! Gathers the level changes of alerts.

use super::search::{Search, Subject};
use super::{Page, PageRequest};
use alert_types::Change;
use api::Server;
use api::merged_alerts::history_labels;
use api::reply::Reply;
use catalog::Catalog;
use console_pages::Place;
use console_pages::history::{History, LENGTH};
use model::Name;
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

    let permit = server.cpu.acquire().await;
    let history = permit.run(|| {
        let catalog = server.engine.catalog_in_turn();
        let found: Vec<_> =
            catalog.history().iter().filter(|(_, change)| matches(&catalog, change)).collect();
        let shown = found.iter().skip((request.page() - 1) * LENGTH).take(LENGTH);

        History {
            query: request.query.clone(),
            search: search.text.clone(),
            problems: search.errors.clone(),
            total: found.len(),
            page: request.page(),
            shown: shown.map(|(number, change)| row(&catalog, *number, change)).collect(),
        }
    });
    Ok(Page::new(Place::History, "History", console_pages::history::history(&history)).live())
}

fn row(catalog: &Catalog, number: u64, change: &Change) -> console_pages::history::Change {
    let lost = catalog.history().lost(number).iter();
    let name = |lost: &alert_types::LostDelivery| {
        insight::names::receiver(catalog.alerting(), &lost.topic, &lost.handler)
    };
    let lost = lost.map(|lost| format!("delivery to {} failed: {} {}", name(lost), lost.reason, lost.error));
    let silenced = (!change.silence.is_empty()).then(|| "silenced".to_owned());
    let inhibited = change.inhibited.then(|| "inhibited by another alert".to_owned());

    console_pages::history::Change {
        id: change.id.to_string(),
        topic: change.topics.last().map(ToString::to_string).unwrap_or_default(),
        time: change.time,
        from: change.previous_level,
        to: change.level,
        message: change.message.clone(),
        task: change.task.to_string(),
        lasted: change.duration,
        remarks: silenced.into_iter().chain(inhibited).chain(lost).collect(),
    }
}
