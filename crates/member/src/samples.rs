//! Samples of the data for people: the latest results of a node, and the fields that arrive.

use line::{Builder, Limits, MORE_NONE, Parser, Precision, SeriesIndex, Slot};
use model::{Name, Origin, SourceRun, TagSet, Value};
use parking_lot::Mutex;
use pipeline::stats::NodeStats;
use serde::{Deserialize, Serialize};
use shard::clock::wall;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Nodes whose results are all kept at the same time.
const NODES_MAX: usize = 64;

/// Time for which a look at a node counts, in nanoseconds.
const WATCH_NANOS: i64 = 60_000_000_000;

/// Measurements whose fields are known.
const MEASUREMENTS_MAX: usize = 1000;
const FIELDS_MAX: usize = 100;
const TAGS_MAX: usize = 30;
const NAME_BYTES_MAX: usize = 200;

/// Bytes of a write that are looked at.
const SAMPLE_BYTES_MAX: usize = 64 << 10;

/// Interval between two looks at the writes to a database.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(200);

/// Looks that may follow each other at once.
const SAMPLE_BURST: u32 = 5;

/// The nodes that somebody looks at, the latest last.
#[derive(Default)]
pub struct Watched(Mutex<VecDeque<Arc<NodeStats>>>);

impl Watched {
    pub fn look(&self, stats: &Arc<NodeStats>) {
        let mut watched = self.0.lock();
        watched.retain(|other| !Arc::ptr_eq(other, stats));
        watched.push_back(stats.clone());
        let unwatched = if watched.len() > NODES_MAX { watched.pop_front() } else { None };
        unwatched.iter().for_each(|stats| stats.recent.unwatch());
        stats.recent.watch(wall().saturating_add(WATCH_NANOS));
    }
}

/// A measurement with its tags and fields, and the values that they had last.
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

/// Says when the writes to a database are looked at.
#[derive(Default)]
pub struct Sampling(Option<Instant>);

impl Sampling {
    pub fn is_due(&mut self) -> bool {
        let now = Instant::now();
        let is_due = self.0.is_none_or(|next| next <= now);
        if is_due {
            let earliest = now.checked_sub(SAMPLE_INTERVAL * (SAMPLE_BURST - 1)).unwrap_or(now);
            self.0 = Some(self.0.map_or(earliest, |next| next.max(earliest)) + SAMPLE_INTERVAL);
        }
        is_due
    }
}

impl Arrivals {
    /// Learns from the beginning of a write.
    pub fn learn(&self, db: &Name, rp: &Name, text: &[u8]) {
        let cut = &text[..text.len().min(SAMPLE_BYTES_MAX)];
        let end = cut.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
        self.learn_lines(db, rp, &cut[..end]);
        // The last line has no end, and may go on in the next chunk. Then it is no line, as a rule.
        if cut.len() == text.len() {
            self.learn_lines(db, rp, &cut[end..]);
        }
    }

    fn learn_lines(&self, db: &Name, rp: &Name, lines: &[u8]) {
        let (mut index, mut everything) = (SeriesIndex::default(), Everything::default());
        let (mut parser, mut builder) =
            (Parser::new(Precision::parse("n"), 0, Limits::default()), Builder::new());
        parser.feed(lines, &mut index, &mut everything, &mut builder);
        if parser.finish(&mut index, &mut everything, &mut builder).is_err() {
            return;
        }
        let mut known = self.0.lock();
        for run in builder.take().flat_map(|(_, runs)| runs) {
            let place = (db.clone(), rp.clone(), run.origin.name.clone());
            let has_room = known.len() < MEASUREMENTS_MAX || known.contains_key(&place);
            if has_room && place.2.len() <= NAME_BYTES_MAX {
                known.entry(place).or_default().learn(&run, &everything.tags);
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

/// Puts a value if there is room for it.
fn put<V>(known: &mut BTreeMap<Name, V>, max: usize, name: Name, bytes: usize, value: impl FnOnce() -> V) {
    let has_room = known.len() < max || known.contains_key(&name);
    if has_room && name.len() <= NAME_BYTES_MAX && bytes <= NAME_BYTES_MAX {
        known.insert(name, value());
    }
}

/// A router that wants all points in one place.
#[derive(Default)]
struct Everything {
    origins: Vec<Arc<Origin>>,
    /// By series.
    tags: Vec<TagSet>,
}

impl line::Router for Everything {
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
        let (cpu, m) = (&known[0].1, &known[1].1);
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
    fn what_is_known_is_bounded() {
        let lines: String = (0..MEASUREMENTS_MAX + 5).map(|n| format!("m{n} v=1\n")).collect();
        assert_eq!(learned(&lines).len(), MEASUREMENTS_MAX);
        let fields: Vec<String> = (0..FIELDS_MAX + 5).map(|n| format!("f{n}=1")).collect();
        let long = "x".repeat(NAME_BYTES_MAX + 1);
        let known = learned(&format!("m,a={long} {},s=\"{long}\"\n{long} v=1", fields.join(",")));
        assert_eq!((known.len(), known[0].1.fields.len(), known[0].1.tags.len()), (1, FIELDS_MAX, 0));
    }

    #[test]
    fn few_writes_are_looked_at() {
        let mut sampling = Sampling::default();
        let due = (0..1000).filter(|_| sampling.is_due()).count();
        assert!((1..=SAMPLE_BURST as usize + 2).contains(&due), "{due}");
    }
}
