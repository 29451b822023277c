//! What is in doubt about a rule's result. Doubt holds a recovery, and never a page.
//!
//! The evaluation derives each assessment from the one before, and the source only stores and applies it.

use model::{TagSet, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The limit on a doubt whose cause Farad cannot watch, and on any wait of a page, in nanoseconds.
pub const DOUBT_MAX: i64 = 5 * 60_000_000_000;

/// For how long a store's warning about missing data causes doubt, in nanoseconds.
pub const WARNING_DOUBT_MAX: i64 = 15 * 60_000_000_000;

/// The assessment of a result, in the form of a cluster version.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub enum Remarks<V5> {
    #[default]
    None,
    /// Holds all alerts that the result lacks.
    Version5(V5),
    Version6(Box<Assessment>),
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Assessment {
    /// A hash of what the rule asks, and of which store. After an edit, the store's past says nothing about earlier results.
    pub question: u64,
    pub catch_up: Option<CatchUp>,
    pub warning: Option<Warning>,
    /// The alerts that stay as they are, by their tags: those that the result lacks, and new ones that wait. A recording
    /// rule has the series that it does not mark as stale.
    pub held: BTreeMap<TagSet, Hold>,
    /// Tells users what is held, and why.
    pub notice: Option<String>,
    /// The corrected starts of pending periods that have missed results, by the tags of their alerts.
    pub pending_since: BTreeMap<TagSet, Time>,
    /// Labels of the series that a recording rule has not written. One entry may stand for many series.
    pub unwritten: Vec<TagSet>,
}

/// A period in which series may look absent, because scrapes and recording rules have not caught up.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct CatchUp {
    pub after: Disruption,
    pub until: Time,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Disruption {
    Outage,
    ClockStep,
}

/// The store's report that it lacks some data.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Warning {
    pub text: String,
    /// The first of the consecutive results with a warning.
    pub since: Time,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Hold {
    /// The time of the last result that has counted for the alert.
    pub certain_at: Time,
    /// The nanoseconds that count toward the limit of the hold.
    pub waited: i64,
}

impl<V5> Remarks<V5> {
    pub fn assessment(&self) -> Option<&Assessment> {
        if let Remarks::Version6(assessment) = self { Some(assessment) } else { None }
    }
}

impl Assessment {
    /// Why the result at `time` may lack any series.
    pub fn general_doubt(&self, time: Time) -> Option<String> {
        let catch_up = self.catch_up.map(|catch_up| catch_up.after.reason().to_owned());
        let warning = self.warning.as_ref().filter(|warning| warning.age(time) < WARNING_DOUBT_MAX);
        catch_up.or(warning.map(Warning::reason))
    }

    /// A copy whose size does not depend on the number of alerts.
    pub(super) fn without_alerts(&self) -> Assessment {
        Assessment {
            warning: self.warning.clone(),
            held: BTreeMap::new(),
            notice: self.notice.clone(),
            pending_since: BTreeMap::new(),
            unwritten: self.unwritten.clone(),
            ..*self
        }
    }
}

impl Disruption {
    pub fn reason(self) -> &'static str {
        match self {
            Disruption::Outage => "the store may still be catching up after an outage",
            Disruption::ClockStep => "the clock was set back",
        }
    }
}

impl Warning {
    pub fn age(&self, time: Time) -> i64 {
        time.saturating_sub(self.since)
    }

    pub fn reason(&self) -> String {
        format!("the store reports missing data: {}", self.text)
    }
}
