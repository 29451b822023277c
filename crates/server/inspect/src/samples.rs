//! Data samples for users: a node's latest results, and the tags and fields of incoming points.

use line::{Builder, Limits, MORE_NONE, Parser, Precision, SeriesIndex, Slot};
use model::{Name, Origin, SourceRun, TagSet, Value};
use parking_lot::Mutex;
use pipeline::stats::NodeStats;
use serde::{Deserialize, Serialize};
use shard::clock::wall;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// Maximum nodes that are watched concurrently.
const NODES_MAX: usize = 64;

/// How long a node stays watched after a request.
const WATCH_NANOS: i64 = 60_000_000_000;

const MEASUREMENTS_MAX: usize = 1000;
const FIELDS_MAX: usize = 100;
const TAGS_MAX: usize = 30;
const NAME_BYTES_MAX: usize = 200;

/// Bytes sampled from each write.
const SAMPLE_BYTES_MAX: usize = 64 << 10;

/// The watched nodes, most recent last.
#[derive(Default)]
pub struct WatchedNodes(Mutex<VecDeque<Arc<NodeStats>>>);

impl WatchedNodes {
    pub fn watch(&self, stats: &Arc<NodeStats>) {
        let mut watched = self.0.lock();
        watched.retain(|other| !Arc::ptr_eq(other, stats));
        watched.push_back(stats.clone());
        if watched.len() > NODES_MAX
            && let Some(oldest) = watched.pop_front()
        {
            oldest.recent.unwatch();
        }
        stats.recent.watch(wall().saturating_add(WATCH_NANOS));
    }
}

/// The tags and fields of a measurement, with their latest values.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Measurement {
    pub tags: BTreeMap<Name, Name>,
    pub fields: BTreeMap<Name, Value>,
}

/// Database, retention policy and measurement.
pub type Place = (Name, Name, Name);

/// The measurements that were written to this member.
#[derive(Default)]
pub struct Arrivals(Mutex<BTreeMap<Place, Measurement>>);

impl Arrivals {
    /// Samples the beginning of a chunk of a write.
    pub fn learn(&self, db: &Name, rp: &Name, text: &[u8]) {
        let cut = &text[..text.len().min(SAMPLE_BYTES_MAX)];
        let end = cut.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
        self.learn_lines(db, rp, &cut[..end]);
        // The unterminated last line may continue in the next chunk. In that case it usually fails to parse.
        if cut.len() == text.len() {
            self.learn_lines(db, rp, &cut[end..]);
        }
    }

    fn learn_lines(&self, db: &Name, rp: &Name, lines: &[u8]) {
        let mut index = SeriesIndex::default();
        let mut router = SingleLane::default();
        let mut parser = Parser::new(Precision::parse("n"), 0, Limits::default());
        let mut builder = Builder::new();
        parser.feed(lines, &mut index, &mut router, &mut builder);

        if parser.finish(&mut index, &mut router, &mut builder).is_err() {
            return;
        }

        let mut known = self.0.lock();
        for mut run in builder.take().flat_map(|(_, runs)| runs) {
            run.fields.retain(|(name, _)| **name != *model::ended::FIELD);
            let place = (db.clone(), rp.clone(), run.origin.name.clone());
            let has_capacity = known.len() < MEASUREMENTS_MAX || known.contains_key(&place);
            if has_capacity && place.2.len() <= NAME_BYTES_MAX {
                known.entry(place).or_default().learn(&run, &router.tags);
            }
        }
    }

    pub fn all(&self) -> Vec<(Place, Measurement)> {
        self.0.lock().iter().map(|(place, known)| (place.clone(), known.clone())).collect()
    }
}

impl Measurement {
    fn learn(&mut self, run: &SourceRun, tags: &[TagSet]) {
        let of_last = run.series.last().and_then(|series| tags.get(*series as usize));
        for (key, value) in of_last.into_iter().flat_map(TagSet::iter) {
            put(&mut self.tags, TAGS_MAX, key.into(), value.len(), || value.into());
        }
        for (name, column) in &run.fields {
            let Some(value) = (0..run.times.len()).rev().find_map(|row| column.get(row)) else { continue };
            let bytes = if let Value::Str(text) = &value { text.len() } else { 0 };
            put(&mut self.fields, FIELDS_MAX, name.clone(), bytes, || value);
        }
    }
}

/// Inserts a value if the limits allow.
fn put<V>(known: &mut BTreeMap<Name, V>, max: usize, name: Name, bytes: usize, value: impl FnOnce() -> V) {
    let has_capacity = known.len() < max || known.contains_key(&name);
    if has_capacity && name.len() <= NAME_BYTES_MAX && bytes <= NAME_BYTES_MAX {
        known.insert(name, value());
    }
}

/// A router that sends all points to one lane.
#[derive(Default)]
struct SingleLane {
    origins: Vec<Arc<Origin>>,
    /// By series.
    tags: Vec<TagSet>,
}

impl line::Router for SingleLane {
    fn resolve(&mut self, measurement: &str, tags: &TagSet) -> Slot {
        let known = self.origins.iter().position(|origin| *origin.name == *measurement);
        let origin = known.unwrap_or_else(|| {
            let origin = Origin { db: "".into(), rp: "".into(), name: measurement.into() };
            self.origins.push(Arc::new(origin));
            self.origins.len() - 1
        }) as u32;
        self.tags.push(tags.clone());
        Slot { origin, plan: origin, lane: 0, series: self.tags.len() as u32 - 1, more: MORE_NONE }
    }

    fn more(&self, _list: u32) -> &[(u32, u32)] {
        &[]
    }

    fn origin(&self, origin: u32) -> &Arc<Origin> {
        &self.origins[origin as usize]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn learned(text: &str) -> Vec<(Place, Measurement)> {
        let arrivals = Arrivals::default();
        arrivals.learn(&"db".into(), &"rp".into(), text.as_bytes());
        arrivals.all()
    }

    #[test]
    fn fields_and_tags_of_the_last_points() {
        let known = learned("cpu,host=a idle=1,user=2i\ncpu,host=b idle=3\nm s=\"x\",b=true 5\nhalf,a=b f");
        let names: Vec<&str> = known.iter().map(|((_, _, name), _)| &**name).collect();
        assert_eq!(names, ["cpu", "m"]);

        let cpu = &known[0].1;
        let m = &known[1].1;
        assert_eq!(cpu.tags, BTreeMap::from([("host".into(), "b".into())]));
        assert_eq!(
            cpu.fields,
            BTreeMap::from([("idle".into(), Value::Float(3.0)), ("user".into(), Value::Int(2))])
        );
        assert_eq!(m.fields["s"], Value::str("x"));
        assert_eq!(learned("one v=1").len(), 1, "without a newline");
        assert!(learned("not line protocol\n").is_empty());
    }

    #[test]
    fn samples_are_bounded() {
        let lines: String = (0..MEASUREMENTS_MAX + 5).map(|n| format!("m{n} v=1\n")).collect();
        assert_eq!(learned(&lines).len(), MEASUREMENTS_MAX);
        let fields: Vec<String> = (0..FIELDS_MAX + 5).map(|n| format!("f{n}=1")).collect();
        let long = "x".repeat(NAME_BYTES_MAX + 1);
        let known = learned(&format!("m,a={long} {},s=\"{long}\"\n{long} v=1", fields.join(",")));
        assert_eq!((known.len(), known[0].1.fields.len(), known[0].1.tags.len()), (1, FIELDS_MAX, 0));
    }
}
