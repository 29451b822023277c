//! The data for the message template of an `aggregate`.

use crate::clip;
use model::{EventState, Level, TagSet};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use template::{Object, Slot, Value};

/// Alerts that a summary names; the others are only counted.
const NAMED_MAX: usize = 5;

/// Bytes of an id in a summary.
const ID_BYTES_MAX: usize = 60;

/// The fields of the message template.
pub struct Summary<'a> {
    /// In nanoseconds.
    pub interval: i64,
    /// Such as `dc=eu`.
    pub group: &'a str,
    /// The event that is made, still without its message.
    pub event: &'a EventState,
    tags: Vec<(&'a str, &'a str)>,
    events: usize,
    /// The ids of the firing alerts, the worst first.
    firing: Vec<&'a str>,
    recovered: Vec<&'a str>,
}

impl<'a> Summary<'a> {
    /// `states` may have several states of an alert. The last one counts.
    pub fn new(
        (interval, group): (i64, &'a str),
        event: &'a EventState,
        tags: &'a TagSet,
        states: &'a [EventState],
    ) -> Summary<'a> {
        let latest: BTreeMap<&str, Level> =
            states.iter().map(|state| (state.id.as_str(), state.level)).collect();
        let mut alerts: Vec<(Reverse<Level>, &str)> =
            latest.into_iter().map(|(id, level)| (Reverse(level), id)).collect();
        alerts.sort_unstable();

        let (firing, recovered) = alerts.split_at(alerts.partition_point(|(level, _)| level.0 != Level::Ok));
        let ids = |alerts: &[(Reverse<Level>, &'a str)]| alerts.iter().map(|(_, id)| *id).collect();
        let firing = ids(firing);
        let recovered = ids(recovered);
        let tags = tags.iter().collect();
        Summary { interval, group, event, tags, events: states.len(), firing, recovered }
    }

    /// Such as `2 firing (cpu db1, cpu db2), 1 recovered (cpu db3)`.
    fn text(&self) -> String {
        let part = |ids: &[&str], what: &str| {
            (!ids.is_empty()).then(|| format!("{} {what} ({})", ids.len(), names(ids)))
        };
        let parts = [part(&self.firing, "firing"), part(&self.recovered, "recovered")];
        parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
    }
}

fn names(ids: &[&str]) -> String {
    let mut names: Vec<&str> = ids.iter().take(NAMED_MAX).map(|id| clip(id, ID_BYTES_MAX)).collect();
    if ids.len() > NAMED_MAX {
        names.push("…");
    }
    names.join(", ")
}

impl Object for Summary<'_> {
    fn type_name(&self) -> &str {
        "alert.aggregateMessageData"
    }

    fn field(&self, name: &str) -> Option<Value<'_>> {
        let count = |count: usize| Value::Int(i64::try_from(count).unwrap_or(i64::MAX));
        Some(match name {
            "Count" => count(self.events),
            "Firing" => count(self.firing.len()),
            "Recovered" => count(self.recovered.len()),
            "Summary" => Value::Str(self.text().into()),
            "Interval" => Value::Duration(self.interval),
            "Group" => Value::from(self.group),
            "Tags" => Value::Map(&self.tags),
            "ID" => Value::from(self.event.id.as_str()),
            "Level" => Value::from(self.event.level.name()),
            "Details" => Value::from(self.event.details.as_str()),
            "Time" => Value::time(self.event.time),
            "Duration" => Value::Duration(self.event.duration),
            _ => return None,
        })
    }

    fn shape(&self) -> &'static [Slot] {
        &[Slot::Field("Count"), Slot::Field("Interval")]
    }
}
