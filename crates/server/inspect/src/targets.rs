//! The latest result of each target that this member scrapes, and the failed scrapes that Prometheus has reported to it.

use member::calls::{Call, kind};
use model::Time;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Weak};

/// The number of failed scrapes that are remembered.
const FAILED_SCRAPES_MAX: usize = 100_000;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Scrape {
    pub scraper: String,
    pub address: String,
    /// The tags that the target's points get.
    pub tags: BTreeMap<String, String>,
    /// The name of the member.
    pub member: String,
    pub time: Time,
    pub nanos: i64,
    /// Empty if the target is up.
    pub error: String,
}

#[derive(Serialize, Deserialize)]
pub struct GetTargets;

impl Call for GetTargets {
    type Response = Vec<Scrape>;
    const KIND: u32 = kind::TARGETS;
}

/// Which of these times a sample of `up` with the value 0 had.
#[derive(Serialize, Deserialize)]
pub struct GetFailedScrapes(pub Vec<Time>);

impl Call for GetFailedScrapes {
    type Response = Vec<Time>;
    const KIND: u32 = kind::FAILED_SCRAPES;
}

#[derive(Default)]
pub struct Targets {
    slots: Mutex<Vec<Weak<Slot>>>,
    /// The times of failed scrapes, in the order of arrival.
    failed_scrapes: Mutex<VecDeque<Time>>,
}

/// The latest result of one target. `None` while another member scrapes it.
pub type Slot = Mutex<Option<Scrape>>;

impl Targets {
    /// The target is listed until its slot is dropped.
    pub fn add(&self) -> Arc<Slot> {
        let slot = Arc::default();
        let mut all = self.slots.lock();
        if all.len() == all.capacity() {
            all.retain(|slot| slot.strong_count() > 0);
        }
        all.push(Arc::downgrade(&slot));
        slot
    }

    pub fn all(&self) -> Vec<Scrape> {
        self.slots.lock().iter().filter_map(|slot| slot.upgrade()?.lock().clone()).collect()
    }

    pub fn note_failed_scrapes(&self, times: BTreeSet<Time>) {
        let mut failed = self.failed_scrapes.lock();
        for time in times {
            if failed.len() == FAILED_SCRAPES_MAX {
                failed.pop_front();
            }
            failed.push_back(time);
        }
    }

    /// Selects the sorted `times` at which a scrape has failed.
    pub fn failed_scrapes(&self, times: &[Time]) -> Vec<Time> {
        self.failed_scrapes.lock().iter().copied().filter(|time| times.binary_search(time).is_ok()).collect()
    }
}
