//! The annotations of received alerts. Like Alertmanager, every member keeps them in memory. Each renewal refreshes them
//! through the catalog's log. The alert history, which is durable, has an abridged copy for the time until then.

use catalog::Catalog;
use catalog::received::RECEIVED;
use model::{Event, Level, Time, Value};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Memory for the annotations of all alerts.
const BYTES_MAX: usize = 32 << 20;

/// Approximate memory of an entry, excluding its strings.
const ENTRY_BYTES: usize = 150;

#[derive(Default)]
pub struct Annotations(Mutex<Entries>);

#[derive(Default)]
struct Entries {
    /// A JSON object and the time at which the alert expires, by alert ID.
    by_id: BTreeMap<String, (Arc<str>, Time)>,
    bytes: usize,
}

fn entry_bytes(id: &str, json: &str) -> usize {
    ENTRY_BYTES + id.len() + json.len()
}

impl Annotations {
    /// Records alerts that were accepted, each with the time at which it expires.
    pub fn update(&self, alerts: &[(Arc<Event>, Time)], now: Time) {
        let Entries { by_id, bytes } = &mut *self.0.lock();
        if *bytes > BYTES_MAX / 2 {
            by_id.retain(|_, (_, expires)| *expires > now);
            *bytes = by_id.iter().map(|(id, (json, _))| entry_bytes(id, json)).sum();
        }
        for (event, expires) in alerts {
            let id = &event.state.id;
            *bytes -= by_id.remove(id).map_or(0, |(json, _)| entry_bytes(id, &json));
            let json = to_json(event);
            if event.state.level != Level::Ok && *bytes + entry_bytes(id, &json) <= BYTES_MAX {
                *bytes += entry_bytes(id, &json);
                by_id.insert(id.clone(), (json.into(), *expires));
            }
        }
    }

    pub fn get(&self, catalog: &Catalog, id: &str, now: Time) -> Option<Arc<str>> {
        catalog.deadline(id)?;
        self.unexpired(id, now).or_else(|| {
            let history = catalog.history();
            Some(history.cause(history.last(id, RECEIVED, Time::MAX)?)?.fields.as_str().into())
        })
    }

    fn unexpired(&self, id: &str, now: Time) -> Option<Arc<str>> {
        self.0.lock().by_id.get(id).filter(|(_, expires)| *expires > now).map(|(json, _)| json.clone())
    }
}

fn to_json(event: &Event) -> String {
    let strings = event.fields.iter().filter_map(|(name, value)| match value {
        Value::Str(text) => Some((name.to_string(), serde_json::Value::from(&**text))),
        _ => None,
    });
    serde_json::Value::Object(strings.collect()).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{EventState, TagSet};

    fn alert(id: &str, level: Level, expires: Time) -> (Arc<Event>, Time) {
        let state = EventState {
            id: id.into(),
            message: String::new(),
            details: String::new(),
            time: 0,
            duration: 0,
            level,
        };
        let fields = vec![("a".into(), Value::Str("x".repeat(BYTES_MAX / 3).into()))];
        (Arc::new(catalog::received::event(state, Level::Ok, TagSet::empty(), fields)), expires)
    }

    #[test]
    fn memory_is_bounded_and_freed_by_resolved_and_expired_alerts() {
        let annotations = Annotations::default();
        let kept = || annotations.0.lock().by_id.keys().cloned().collect::<String>();
        annotations
            .update(&[("a", 10), ("b", 20), ("c", 20)].map(|(id, end)| alert(id, Level::Critical, end)), 0);
        assert_eq!(kept(), "ab");
        annotations.update(&[alert("c", Level::Critical, 20)], 10);
        assert_eq!(kept(), "bc");
        annotations.update(&[alert("b", Level::Ok, 10), alert("d", Level::Critical, 20)], 10);
        assert_eq!(kept(), "cd");
    }
}
