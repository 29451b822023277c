//! Ends the series of targets that are no longer scraped. A target's history outlasts its task, so a scraper or a server
//! that restarts with new settings ends only the targets that it has lost.

use crate::history::History;
use crate::relabel::Labels;
use config::tables::Scraper;
use engine::Engine;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long a target must stay away. A tool may rewrite a file of targets in two steps.
const DELAY: Duration = Duration::from_secs(5);

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// What decides the series of a target, together with its response.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Destination {
    pub db: String,
    pub rp: String,
    pub tags: Labels,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TargetId {
    pub destination: Destination,
    pub scraper: String,
    pub url: String,
}

impl TargetId {
    pub fn new(scraper: &Scraper, tags: &Labels, url: String) -> TargetId {
        // Targets that set their own labels may all have the same series, as replicas of a federation do.
        let tags = if scraper.honor_labels { Labels::new() } else { tags.clone() };
        let destination = Destination { db: scraper.db.clone(), rp: scraper.rp.clone(), tags };
        TargetId { destination, scraper: scraper.name.clone(), url }
    }
}

/// The histories of the targets of all scrapers.
#[derive(Default)]
pub struct Histories {
    targets: Mutex<BTreeMap<TargetId, Entry>>,
    /// The scrapers that have yet to find their targets.
    discovering: Mutex<BTreeMap<String, Weak<()>>>,
}

#[derive(Default)]
struct Entry {
    /// Shared with the task that scrapes the target.
    history: Arc<Mutex<History>>,
    unused_since: Option<Instant>,
}

impl Entry {
    fn is_used(&self) -> bool {
        Arc::strong_count(&self.history) > 1
    }
}

impl Histories {
    /// Reads the result of [`Self::take_encoded`]. Without it, alerts of removed targets end with the TTL of their groups.
    pub fn decode(bytes: &[u8]) -> Histories {
        let saved: Vec<(TargetId, History)> = postcard::from_bytes(bytes).unwrap_or_default();
        let entry = |history| Entry { history: Arc::new(Mutex::new(history)), unused_since: None };
        let targets = saved.into_iter().map(|(target, history)| (target, entry(history))).collect();
        Histories { targets: Mutex::new(targets), ..Histories::default() }
    }

    /// `None` if there is nothing to remember.
    pub fn take_encoded(&self) -> Option<Vec<u8>> {
        let targets = std::mem::take(&mut *self.targets.lock());
        let histories =
            targets.into_iter().map(|(target, entry)| (target, std::mem::take(&mut *entry.history.lock())));
        let saved: Vec<(TargetId, History)> = histories.filter(|(_, history)| !history.is_empty()).collect();
        postcard::to_vec(&saved).ok().filter(|_| !saved.is_empty())
    }

    /// The target counts as removed once the result is dropped.
    pub fn of(&self, target: TargetId) -> Arc<Mutex<History>> {
        self.targets.lock().entry(target).or_default().history.clone()
    }

    /// No target of the scraper counts as removed until the result is dropped.
    pub fn discovering(&self, scraper: &str) -> Arc<()> {
        let guard = Arc::new(());
        self.discovering.lock().insert(scraper.to_owned(), Arc::downgrade(&guard));
        guard
    }

    /// Forgets the targets that have been away long enough. Returns those whose series no other target can continue.
    fn take_removed(&self, now: Instant) -> Vec<(Destination, History)> {
        let mut discovering = self.discovering.lock();
        discovering.retain(|_, guard| guard.strong_count() > 0);

        let mut targets = self.targets.lock();
        let is_removed = |target: &TargetId, entry: &mut Entry| {
            let is_away = !entry.is_used() && !discovering.contains_key(&target.scraper);
            entry.unused_since = is_away.then(|| entry.unused_since.unwrap_or(now));
            entry.unused_since.is_some_and(|since| now - since >= DELAY)
        };
        let removed: Vec<(TargetId, Entry)> = targets.extract_if(.., is_removed).collect();
        if removed.is_empty() {
            return Vec::new();
        }

        let continued: BTreeSet<&Destination> = targets
            .iter()
            .filter(|(_, entry)| entry.is_used())
            .map(|(target, _)| &target.destination)
            .collect();
        let ended = removed.into_iter().filter(|(target, _)| !continued.contains(&target.destination));
        ended
            .map(|(target, entry)| (target.destination, std::mem::take(&mut *entry.history.lock())))
            .collect()
    }
}

/// Runs until the engine is gone.
pub async fn end_removed(histories: Arc<Histories>, engine: Weak<Engine>) {
    loop {
        sleep(CHECK_INTERVAL).await;
        let Some(engine) = engine.upgrade() else { return };

        let mut markers: BTreeMap<(String, String), Vec<u8>> = BTreeMap::new();
        for (Destination { db, rp, .. }, history) in histories.take_removed(Instant::now()) {
            markers.entry((db, rp)).or_default().extend(history.end(engine::clock::wall()));
        }
        for ((db, rp), lines) in markers {
            engine.write_markers((&db, &rp), &lines).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn target(instance: &str, url: &str) -> TargetId {
        let tags = [("instance".to_owned(), instance.to_owned())].into();
        let destination = Destination { db: "db".into(), rp: "rp".into(), tags };
        TargetId { destination, scraper: "s".into(), url: url.into() }
    }

    #[test]
    fn only_targets_that_stay_away_are_ended() {
        let histories = Histories::default();
        let mut now = Instant::now();
        let mut removed = || {
            now += DELAY;
            let removed = histories.take_removed(now).into_iter();
            removed.map(|(destination, _)| destination.tags["instance"].clone()).collect::<Vec<_>>().join(" ")
        };

        for instance in ["back", "gone", "moved"] {
            histories.of(target(instance, "old"));
        }
        let discovering = histories.discovering("s");
        assert_eq!([removed(), removed()], ["", ""], "the restarted scraper does not know its targets yet");

        drop(discovering);
        assert_eq!(removed(), "");
        let _scraped = [histories.of(target("back", "old")), histories.of(target("moved", "new"))];
        assert_eq!([removed(), removed()], ["gone", ""]);
    }

    #[test]
    fn with_honor_labels_another_target_may_continue_the_series() {
        for (honor_labels, ended) in [(false, 1), (true, 0)] {
            let scraper = Scraper { honor_labels, ..Scraper::default() };
            let histories = Histories::default();
            let scrape = |instance: &str| {
                let tags = [("instance".to_owned(), instance.to_owned())].into();
                histories.of(TargetId::new(&scraper, &tags, format!("http://{instance}/federate")))
            };
            scrape("removed");
            let _replica = scrape("replica");

            let now = Instant::now();
            histories.take_removed(now);
            assert_eq!(histories.take_removed(now + DELAY).len(), ended);
        }
    }

    #[test]
    fn golden_formats_are_unchanged() {
        test_support::golden::check("scraper", |samples| {
            samples.postcard::<Vec<(TargetId, History)>>("file of scraped series");
        });
    }
}
