//! The latest result of each target that this member scrapes.

use crate::calls::{Call, Envelope, kind};
use model::Time;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Scrape {
    pub scraper: String,
    pub address: String,
    /// Those that the target's points get.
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
    const ENVELOPE: Envelope = Envelope::Own(kind::TARGETS);
}

#[derive(Default)]
pub struct Targets(Mutex<Vec<Weak<Slot>>>);

/// The latest result of one target. `None` while another member scrapes it.
pub type Slot = Mutex<Option<Scrape>>;

impl Targets {
    /// The target is listed until its slot is dropped.
    pub fn add(&self) -> Arc<Slot> {
        let slot = Arc::default();
        let mut all = self.0.lock();
        if all.len() == all.capacity() {
            all.retain(|slot| slot.strong_count() > 0);
        }
        all.push(Arc::downgrade(&slot));
        slot
    }

    pub fn all(&self) -> Vec<Scrape> {
        self.0.lock().iter().filter_map(|slot| slot.upgrade()?.lock().clone()).collect()
    }
}
