//! Alerts that end with their series.

use crate::checkpoint::SavedTask;
use crate::fixture::{Store, task};
use crate::task::RestoredLevels;
use crate::{Effects, Shard};
use model::ended::{CONFIRMED, FIELD, SUSPECTED};
use model::units::SECOND;
use model::{Column, Entry, Origin, Series, SourceRun, TagSet, Time, Value};
use std::collections::BTreeMap;
use std::sync::Arc;

const ALERT: &str = r#"|alert().id('{{ .Group }}').crit(lambda: "v" > 0).stateChangesOnly().topic('t')"#;

struct Fixture {
    shard: Shard,
    script: String,
    series: Vec<String>,
    store: Store,
    now: Time,
    /// The database of the next points.
    db: &'static str,
}

impl Fixture {
    fn new(nodes: &str, properties: &str) -> Fixture {
        let script = format!("stream|from().groupBy('host').groupTTL(1h){nodes}{ALERT}{properties}");
        let mut shard = Shard::new(0, 1, jiff::tz::TimeZone::UTC, None);
        shard.start(task(&script), Arc::from(script.as_bytes()), RestoredLevels::default());
        Fixture {
            shard,
            script,
            series: Vec::new(),
            store: Store(BTreeMap::new()),
            now: 1_700_000_000 * SECOND,
            db: "db",
        }
    }

    /// Applies one entry after a reload, and returns its events. `a1` is a point of host `a` and disk `1`. The suffix `?`
    /// makes it a suspicion, and `!` a confirmation.
    fn write(&mut self, lines: &str) -> String {
        self.reload();
        let origin = Arc::new(Origin { db: self.db.into(), rp: "rp".into(), name: "m".into() });
        let mut entry = Entry { clock: self.now, first_series: self.series.len() as u32, ..Entry::default() };
        let mut numbers = Vec::new();
        let mut values = Column::default();
        let mut markers = Column::default();

        for line in lines.split(' ') {
            let (name, suffix) = line.split_at(2);
            if !self.series.iter().any(|known| known == name) {
                self.series.push(name.to_owned());
                let tags = TagSet::new([("disk", &name[1..]), ("host", &name[..1])]);
                entry.new_series.push(Series { origin: origin.clone(), tags });
            }
            numbers.extend(self.series.iter().position(|known| known == name).map(|number| number as u32));

            let marker = [("?", SUSPECTED), ("!", CONFIRMED)].into_iter().find(|(sign, _)| *sign == suffix);
            markers.push_option(marker.map(|(_, value)| Value::Int(value)));
            values.push_option(marker.is_none().then_some(Value::Float(1.0)));
        }

        let mut fields = vec![("v".into(), values)];
        fields.extend(lines.contains(['?', '!']).then(|| (FIELD.into(), markers)));
        let times = vec![self.now; numbers.len()];
        let ordinals = (0..numbers.len() as u32).collect();
        entry.runs.push(SourceRun { origin, times, series: numbers, ordinals, fields });

        let mut effects = Effects::default();
        self.shard.apply((self.now / SECOND) as u64, entry, &mut effects);
        self.now += SECOND;
        assert_eq!(effects.logs.len(), 0, "no task gets a marker");
        let events = effects.events.iter().map(|event| format!("{} {:?}", event.state.id, event.state.level));
        events.collect::<Vec<_>>().join(", ")
    }

    fn reload(&mut self) {
        self.shard.save(&mut self.store);
        self.shard = Shard::new(0, 1, jiff::tz::TimeZone::UTC, None);
        self.shard.load(&self.store, &mut |_: &SavedTask| Some(task(&self.script))).expect("it loads");
    }
}

#[test]
fn an_alert_ends_with_the_last_of_its_series() {
    let mut fixture = Fixture::new("", ".resolveOnExpiry()");
    assert_eq!(fixture.write("a1 a2 b1"), "host=a Critical, host=b Critical");
    assert_eq!(fixture.write("a1? a1!"), "");
    assert_eq!(fixture.write("a2? b1"), "");
    assert_eq!(fixture.write("a2!"), "host=a Ok");
    assert_eq!(fixture.write("a2!"), "");

    assert_eq!(fixture.write("a1"), "host=a Critical");
    assert_eq!(fixture.write("a1? a1!"), "host=a Ok");
}

#[test]
fn a_point_cancels_the_end() {
    let mut fixture = Fixture::new("", ".resolveOnExpiry()");
    assert_eq!(fixture.write("a1 a1? a1"), "host=a Critical");
    assert_eq!(fixture.write("a1!"), "");
    assert_eq!([fixture.write("a1?"), fixture.write("a1"), fixture.write("a1!")], ["", "", ""]);
    assert_eq!(fixture.write("a1? a1! a1"), "");
}

#[test]
fn only_series_that_can_reach_the_alert_count() {
    for (nodes, properties, expected) in [
        (r#"|where(lambda: "disk" == '1')"#, ".resolveOnExpiry()", "host=a Ok"),
        ("|groupBy('host', 'disk')", ".resolveOnExpiry()", "disk=1,host=a Ok"),
        ("|groupBy('disk')", ".resolveOnExpiry()", ""),
        (r#"|where(lambda: "disk" == '1')"#, "", ""),
        (r#"|where(lambda: "disk" == '1')|barrier().period(1h)"#, ".resolveOnExpiry()", ""),
        (
            r#"|where(lambda: "disk" == '1')|eval(lambda: 'a').as('host').tags('host').keep()"#,
            ".resolveOnExpiry()",
            "",
        ),
    ] {
        let mut fixture = Fixture::new(nodes, properties);
        assert!(fixture.write("a1 a2 b1").contains("Critical"), "{nodes}");
        assert_eq!(fixture.write("a1? a1!"), expected, "{nodes}{properties}");
    }
}

#[test]
fn a_window_keeps_its_points() {
    let nodes = "|window().periodCount(3).everyCount(1)|count('v').as('v')|where(lambda: \"v\" == 3)";
    let mut fixture = Fixture::new(nodes, ".resolveOnExpiry()");
    assert_eq!(fixture.write("a1 a1 a1"), "host=a Critical");
    assert_eq!(fixture.write("a1? a1!"), "host=a Ok");
    assert_eq!(fixture.write("a1"), "host=a Critical");
}

#[test]
fn series_that_were_freed_get_time_to_return() {
    let mut fixture = Fixture::new("", ".resolveOnExpiry()");
    fixture.write("a1 a2 b1 b1? b1!");
    fixture.shard.free_series();
    fixture.series.clear();
    assert_eq!(fixture.write("a1? a1!"), "");

    fixture.write("a2");
    fixture.now += 300 * SECOND;
    assert_eq!(fixture.write("a2? a2!"), "host=a Ok");
}

#[test]
fn a_series_of_another_database_keeps_no_alert_firing() {
    let mut fixture = Fixture::new("", ".resolveOnExpiry()");
    assert_eq!(fixture.write("a1"), "host=a Critical");

    fixture.db = "other";
    assert_eq!(fixture.write("a2"), "");

    fixture.db = "db";
    assert_eq!(fixture.write("a1? a1!"), "host=a Ok");
}
