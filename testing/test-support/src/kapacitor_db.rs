//! Writes databases as Kapacitor does, for tests.

use serde_json::json;

pub const PAGE_BYTES: usize = 4096;

pub enum Item {
    Value(Vec<u8>),
    Bucket(Vec<(String, Item)>),
}

pub type Items = Vec<(String, Item)>;

pub fn value(bytes: impl Into<Vec<u8>>) -> Item {
    Item::Value(bytes.into())
}

/// The pages of a database. Leaves have at most `leaf_max` entries, so that few are enough for a tree.
struct Pages {
    bytes: Vec<u8>,
    leaf_max: usize,
}

/// A database with these buckets.
pub fn database(buckets: Items, leaf_max: usize) -> Vec<u8> {
    let mut pages = Pages { bytes: vec![0; 2 * PAGE_BYTES], leaf_max };
    let root = pages.tree(buckets);
    for transaction in [0_u64, 1] {
        let start = transaction as usize * PAGE_BYTES;
        let mut meta = Vec::new();
        for number in [0xED0C_DAED_u32, 2, PAGE_BYTES as u32, 0] {
            meta.extend(number.to_le_bytes());
        }
        for number in [root, 0, 2, (pages.bytes.len() / PAGE_BYTES) as u64, transaction] {
            meta.extend(number.to_le_bytes());
        }

        let checksum = meta.iter().fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
            (hash ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3)
        });
        meta.extend(checksum.to_le_bytes());
        pages.bytes[start + 16..start + 16 + meta.len()].copy_from_slice(&meta);
    }
    pages.bytes
}

impl Pages {
    /// Returns the number of the root page.
    fn tree(&mut self, mut items: Items) -> u64 {
        items.sort_by(|left, right| left.0.cmp(&right.0));
        let mut leaves = Vec::new();
        while !items.is_empty() {
            let rest = items.split_off(self.leaf_max.min(items.len()));
            let first = items[0].0.clone();
            let entries: Vec<_> = items.into_iter().map(|(key, item)| self.entry(key, item)).collect();
            leaves.push((first, self.put(2, &entries)));
            items = rest;
        }

        match leaves.as_slice() {
            [(_, only)] => *only,
            leaves => {
                let entries: Vec<_> =
                    leaves.iter().map(|(key, page)| (*page, key.clone().into_bytes(), Vec::new())).collect();
                self.put(1, &entries)
            }
        }
    }

    /// Flags, key and value.
    fn entry(&mut self, key: String, item: Item) -> (u64, Vec<u8>, Vec<u8>) {
        let (flags, value) = match item {
            Item::Value(value) => (0, value),
            // A small bucket is in its value.
            Item::Bucket(items) if items.len() < self.leaf_max => {
                let entries: Vec<_> = items.into_iter().map(|(key, item)| self.entry(key, item)).collect();
                (1, [vec![0; 16], page(0, 2, &entries)].concat())
            }
            Item::Bucket(items) => {
                let root = self.tree(items);
                (1, [root.to_le_bytes(), [0; 8]].concat())
            }
        };
        (flags, key.into_bytes(), value)
    }

    fn put(&mut self, kind: u16, entries: &[(u64, Vec<u8>, Vec<u8>)]) -> u64 {
        let number = (self.bytes.len() / PAGE_BYTES) as u64;
        let mut page = page(number, kind, entries);
        page.resize(page.len().next_multiple_of(PAGE_BYTES), 0);
        let more = (page.len() / PAGE_BYTES - 1) as u32;
        page[12..16].copy_from_slice(&more.to_le_bytes());
        self.bytes.extend(page);
        number
    }
}

/// A branch (1), whose entries have the number of a page first, or a leaf (2), whose entries have flags first.
fn page(number: u64, kind: u16, entries: &[(u64, Vec<u8>, Vec<u8>)]) -> Vec<u8> {
    let mut head =
        [&number.to_le_bytes()[..], &kind.to_le_bytes(), &(entries.len() as u16).to_le_bytes(), &[0; 4]]
            .concat();
    let mut data: Vec<u8> = Vec::new();
    for (at, (first, key, value)) in entries.iter().enumerate() {
        let position = ((entries.len() - at) * 16 + data.len()) as u32;
        let numbers = match kind {
            1 => [position, key.len() as u32, *first as u32, (*first >> 32) as u32],
            _ => [*first as u32, position, key.len() as u32, value.len() as u32],
        };

        for number in numbers.iter() {
            head.extend(number.to_le_bytes());
        }

        data.extend(key);
        data.extend(value);
    }
    [head, data].concat()
}

/// Go's gob format.
mod gob {
    pub fn uint(number: u64) -> Vec<u8> {
        if number < 128 {
            return vec![number as u8];
        }
        let digits: Vec<u8> = number.to_be_bytes().into_iter().skip_while(|digit| *digit == 0).collect();
        [vec![(digits.len() as u8).wrapping_neg()], digits].concat()
    }

    pub fn int(number: i64) -> Vec<u8> {
        uint(if number < 0 { (!number as u64) << 1 | 1 } else { (number as u64) << 1 })
    }

    pub fn text(text: &str) -> Vec<u8> {
        [uint(text.len() as u64), text.into()].concat()
    }

    /// Fields by their numbers, which begin with 1.
    pub fn fields(fields: &[(u64, Vec<u8>)]) -> Vec<u8> {
        let mut out = Vec::new();
        let mut before = 0;
        for (number, value) in fields {
            out.extend(uint(number - before));
            out.extend(value);
            before = *number;
        }
        out.push(0);
        out
    }

    pub fn list(items: Vec<Vec<u8>>) -> Vec<u8> {
        [uint(items.len() as u64), items.concat()].concat()
    }

    pub fn message(id: i64, content: Vec<u8>) -> Vec<u8> {
        let message = [int(id), content].concat();
        [uint(message.len() as u64), message].concat()
    }

    fn named(name: &str, id: i64) -> Vec<u8> {
        fields(&[(1, text(name)), (2, int(id))])
    }

    /// The definition of a type: its place in the list of kinds, and its own fields after its name.
    fn define(kind: u64, id: i64, name: &str, own: &[(u64, Vec<u8>)]) -> Vec<u8> {
        let own = [&[(1, named(name, id))][..], own].concat();
        message(-id, fields(&[(kind, fields(&own))]))
    }

    pub fn of_struct(id: i64, name: &str, members: &[(&str, i64)]) -> Vec<u8> {
        let members = members.iter().map(|(name, id)| named(name, *id)).collect();
        define(3, id, name, &[(2, list(members))])
    }

    pub fn of_list(id: i64, item: i64) -> Vec<u8> {
        define(2, id, "", &[(2, int(item))])
    }

    pub fn of_map(id: i64, key: i64, item: i64) -> Vec<u8> {
        define(4, id, "", &[(2, int(key)), (3, int(item))])
    }

    pub fn of_time(id: i64) -> Vec<u8> {
        define(5, id, "Time", &[])
    }
}

const INT: i64 = 2;
const TEXT: i64 = 6;

pub fn template(id: &str, script: &str) -> Vec<u8> {
    let members = [("ID", TEXT), ("Type", INT), ("TICKscript", TEXT), ("Created", 66)];
    let time = [gob::uint(15), vec![1; 15]].concat();
    let template = gob::fields(&[(1, gob::text(id)), (3, gob::text(script)), (4, time)]);
    [gob::of_struct(65, "Template", &members), gob::of_time(66), gob::message(65, template)].concat()
}

pub struct Task<'t> {
    pub id: &'t str,
    pub script: &'t str,
    pub template: &'t str,
    pub enabled: bool,
    /// Name, the number of the type, and the value as text; of a list the only item.
    pub vars: &'t [(&'t str, i64, &'t str)],
}

pub fn task(task: &Task<'_>) -> Vec<u8> {
    let members = [
        ("ID", TEXT),
        ("Type", INT),
        ("DBRPs", 66),
        ("TICKscript", TEXT),
        ("TemplateID", TEXT),
        ("Vars", 68),
        ("Error", TEXT),
        ("Status", INT),
    ];

    let var = [
        ("BoolValue", 1),
        ("IntValue", INT),
        ("FloatValue", 4),
        ("StringValue", TEXT),
        ("RegexValue", TEXT),
        ("DurationValue", INT),
        ("LambdaValue", TEXT),
        ("ListValue", 70),
        ("Type", INT),
        ("Description", TEXT),
    ];

    let types = [
        gob::of_struct(65, "rawTask", &members),
        gob::of_list(66, 67),
        gob::of_struct(67, "DBRP", &[("Database", TEXT), ("RetentionPolicy", TEXT)]),
        gob::of_map(68, TEXT, 69),
        gob::of_struct(69, "Var", &var),
        gob::of_list(70, 69),
    ];

    let vars = task.vars.iter().map(|(name, kind, value)| {
        let value = match kind {
            6 => vec![(6, gob::int(value.parse().expect("nanoseconds")))],
            8 => vec![(8, gob::list(vec![gob::fields(&[(4, gob::text(value)), (9, gob::int(4))])]))],
            9 => Vec::new(),
            kind => vec![(*kind as u64, gob::text(value))],
        };
        [gob::text(name), gob::fields(&[value, vec![(9, gob::int(*kind))]].concat())].concat()
    });

    let dbrp = gob::fields(&[(1, gob::text("d")), (2, gob::text("r"))]);
    let mut fields = vec![(1, gob::text(task.id)), (3, gob::list(vec![dbrp])), (4, gob::text(task.script))];
    if !task.template.is_empty() {
        fields.push((5, gob::text(task.template)));
    }

    fields.push((6, gob::list(vars.collect())));
    if task.enabled {
        fields.push((8, gob::int(1)));
    }
    [types.concat(), gob::message(65, gob::fields(&fields))].concat()
}

pub fn versioned(version: u32, value: &serde_json::Value) -> Item {
    self::value(json!({"version": version, "value": value}).to_string())
}

pub const FLUX: &str = "option task = {name: \"hourly\", every: 1h}";

pub const CRITICAL: &str = r#"{"message":"m is CRITICAL","details":"","time":"2026-01-02T15:04:05Z","duration":60000000000,"level":"CRITICAL"}"#;

/// The database of a Kapacitor with one of everything, of version 1.5 or of version 1.8. Its handler writes to `log`.
pub fn example(new: bool, leaf_max: usize, log: &str) -> Vec<u8> {
    let script = "var crit = lambda: \"v\" > 10\nvar tags = ['x']\nvar every = 1s\nstream|from().measurement('m').groupBy(tags)|alert().id('{{ .Group }}').crit(crit).stateChangesOnly().topic('cpu')";
    let vars = [("crit", 7, "\"v\" > 7"), ("tags", 8, "host"), ("every", 6, "60000000000"), ("any", 9, "")];
    let plain = "stream|from().measurement('m').groupBy('host')|alert().id('{{ .Group }}').crit(lambda: \"v\" > 10).stateChangesOnly().topic('cpu')";
    let with_dbrp = "dbrp \"d\".\"r\"\nstream|from().measurement('m')|httpOut('x')";
    let task = |id, script, template, enabled, vars| {
        let task = Task { id, script, template, enabled, vars };
        (format!("/tasks/data/{id}"), value(self::task(&task)))
    };

    let tasks = vec![
        task("from-template", script, "generic", false, &vars[..2]),
        task("named", with_dbrp, "", false, &vars[2..]),
        task("plain", plain, "", true, &[]),
        ("/tasks/data/spoilt".to_owned(), value("spoilt")),
        ("/tasks/indexes/id/plain".to_owned(), value("plain")),
        ("/templates/data/generic".to_owned(), value(template("generic", script))),
    ];

    let handler = json!({"id": "log", "topic": "cpu", "kind": "log", "options": {"path": log}, "match": ""});
    let mut alerts = vec![("/handlers/data/cpu/log".to_owned(), versioned(2, &handler))];
    let critical: serde_json::Value = serde_json::from_str(CRITICAL).expect("JSON");

    let mut buckets = Vec::new();
    if new {
        let events = vec![("host=a".to_owned(), value(CRITICAL))];
        let topics = vec![("cpu".to_owned(), Item::Bucket(events))];
        buckets.push(("topic_states_store".to_owned(), Item::Bucket(topics)));
    } else {
        let topic = json!({"topic": "cpu", "event-states": {"host=a": critical}});
        alerts.push(("/topics/data/cpu".to_owned(), versioned(1, &topic)));
    }

    let setting =
        json!({"id": "smtp/", "options": {"host": "mail.example", "password": "secret"}, "create": false});
    let flux =
        json!({"id": "0796a2e4b3fd8000", "name": "hourly", "status": "active", "flux": FLUX, "every": "1h"});

    buckets.extend([
        (
            "fluxtasks".to_owned(),
            Item::Bucket(vec![("tasksv1/0796a2e4b3fd8000".to_owned(), value(flux.to_string()))]),
        ),
        ("alert_store".to_owned(), Item::Bucket(alerts)),
        ("task_store".to_owned(), Item::Bucket(tasks)),
        (
            "config_overrides".to_owned(),
            Item::Bucket(vec![("/overrides/data/smtp/".to_owned(), versioned(1, &setting))]),
        ),
    ]);
    database(buckets, leaf_max)
}
