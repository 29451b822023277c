//! Shows the changes of alert levels.

use super::alerts::{limit, long_list, show_lost, show_tags};
use crate::call::{Call, number};
use crate::fields::{moment, span};
use crate::json::{pretty_list, rfc3339, strings};
use crate::merged_alerts::{history_labels, matchers};
use crate::query;
use crate::reply::Reply;
use alert_types::labels::Matcher;
use alert_types::{Change, Labels, LostDelivery};
use alerting::Alerting;
use model::{Name, Time};
use serde_json::json;
use std::sync::Arc;

/// A change, and its deliveries that were dropped.
type ChangeView = (Arc<Change>, Vec<LostDelivery>);

/// The parameters that select changes.
pub(super) struct Selection {
    matchers: Vec<Matcher>,
    pub start: Option<Time>,
    pub stop: Option<Time>,
}

impl Selection {
    pub fn of(call: &Call) -> Result<Selection, Reply> {
        let expressions: Vec<String> =
            query::all(call.query(), "match").map(|text| text.into_owned()).collect();
        let matchers = matchers(&expressions)?;
        let last = span(&call.param("last"), "last")?;
        let since = last.map(|last| engine::clock::wall().saturating_sub(last));
        let start = moment(&call.param("start"), "start")?.or(since);
        Ok(Selection { matchers, start, stop: moment(&call.param("stop"), "stop")? })
    }

    pub fn has_matchers(&self) -> bool {
        !self.matchers.is_empty()
    }

    pub fn matches_labels(&self, labels: &Labels<'_>) -> bool {
        self.matchers.iter().all(|matcher| matcher.matches(labels))
    }

    /// Compares only the labels, not the time.
    fn matches(&self, alerting: &Alerting, change: &Change) -> bool {
        change.topics.iter().any(|topic: &Name| self.matches_labels(&history_labels(alerting, topic, change)))
    }
}

/// GET /alerts/history
pub async fn list(call: Call) -> Result<Reply, Reply> {
    let write = |(total, changes): (usize, Vec<ChangeView>)| {
        let changes = changes.into_iter().map(|(change, lost)| show(&change, &lost));
        pretty_list(&json!({ "total": total }), "changes", changes)
    };
    long_list(call, found, write).await
}

/// Returns the size of the requested page in bytes, the total number of matching changes, and the page.
fn found(call: &Call) -> Result<(usize, (usize, Vec<ChangeView>)), Reply> {
    let selection = Selection::of(call)?;
    let period = selection.start.unwrap_or(Time::MIN)..selection.stop.unwrap_or(Time::MAX);
    let offset = usize::try_from(number(call, "offset", 0)?).unwrap_or(0);
    let limit = limit(call)?;

    let catalog = call.server.engine.catalog_in_turn();
    let matches =
        |change: &Change| period.contains(&change.time) && selection.matches(catalog.alerting(), change);
    let history = catalog.history();
    let found: Vec<(u64, &Arc<Change>)> = history.iter().filter(|(_, change)| matches(change)).collect();
    let total = found.len();

    let shown = found.into_iter().skip(offset).take(limit);
    let shown = shown.map(|(number, change)| (Arc::clone(change), history.lost(number).to_vec()));
    let shown: Vec<ChangeView> = shown.collect();
    let bytes = shown.iter().map(|(change, lost)| size_of::<Change>() + change.bytes() + lost.len() * 500);
    Ok((bytes.sum(), (total, shown)))
}

fn show(change: &Change, lost: &[LostDelivery]) -> api_types::Change {
    api_types::Change {
        id: change.id.to_string(),
        time: rfc3339(change.time),
        previous_level: change.previous_level.name().into(),
        level: change.level.name().into(),
        duration: gofmt::duration(change.duration),
        message: change.message.clone(),
        topics: strings(&change.topics),
        task: change.task.to_string(),
        tags: show_tags(&change.tags),
        silence: change.silence.to_string(),
        inhibited: change.inhibited,
        suppressed: lost.iter().map(show_lost).collect(),
    }
}
