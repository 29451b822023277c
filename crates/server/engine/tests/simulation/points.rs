//! The points that are written and the tasks that read them. Every seed writes the same points, so that one
//! reference serves all.

use engine::NewTask;
use std::collections::BTreeMap;
use std::fmt::Write;
use test_engine::receivers::TOPIC;
use test_support::chance::Chance;

/// Concurrent writers. They share no hosts, so the order within a group is deterministic.
pub const WRITERS: u64 = 3;

/// Hosts of a writer.
pub const HOSTS: u64 = 3;

/// Each has hosts of several writers.
pub const DATA_CENTERS: u64 = 4;

/// Hosts that a body names and no other one does. Later checkpoints do not have their state again, so it is missing in
/// the end if one that had it was lost.
pub const VISITORS: u64 = 4;

/// Bodies of a writer.
pub const BODIES: u64 = 80;

/// Unix seconds of body 0.
const START: u64 = 1_700_000_040;

/// Seconds that a host stays on one level.
const CALM: u64 = 25;

/// Tasks and their endpoints.
pub const ENDPOINTS: [(&str, &str); 3] = [("levels", "count"), ("windows", "sum"), ("visits", "visits")];

/// The handler of each alert node that posts to the sink.
pub const SINK_HANDLER: &str = "post0";

const LEVELS: &str = r#"
var data = stream
    |from()
        .measurement('cpu')
        .groupBy('host')
data
    |alert()
        .id('{{ .TaskName }}/{{ index .Tags "host" }}')
        .message('{{ .ID }} is {{ .Level }}')
        .details('')
        .warn(lambda: "value" > 70)
        .crit(lambda: "value" > 90)
        .stateChangesOnly()
        .topic('TOPIC')
        .post('URL')
        .post('RECEIVER')
data
    |eval(lambda: count())
        .as('count')
    |httpOut('count')
"#;

const WINDOWS: &str = r#"
var sums = stream
    |from()
        .measurement('cpu')
        .groupBy('host')
    |window()
        .period(20s)
        .every(10s)
    |sum('number')
        .as('sum')
sums
    |alert()
        .id('{{ .TaskName }}/{{ index .Tags "host" }}')
        .message('{{ .ID }} at {{ .Time }}')
        .details('')
        .crit(lambda: TRUE)
        .post('URL')
sums
    |httpOut('sum')
"#;

const VISITS: &str = r#"
stream
    |from()
        .measurement('visits')
        .groupBy('host')
    |eval(lambda: count())
        .as('count')
    |httpOut('visits')
"#;

/// The ids and scripts of the tasks. All alerts are posted to `sink`, the changes of level also to `receiver`.
pub fn scripts(sink: &str, receiver: &str) -> [(&'static str, String); 3] {
    let fill =
        |script: &str| script.replace("URL", sink).replace("RECEIVER", receiver).replace("TOPIC", TOPIC);
    [("levels", fill(LEVELS)), ("windows", fill(WINDOWS)), ("visits", fill(VISITS))]
}

/// An enabled task.
pub fn task(id: &str, script: &str) -> NewTask {
    let script = format!("dbrp \"db\".\"rp\"\n{script}");
    NewTask { id: id.to_owned(), script, status: catalog::Status::Enabled, ..NewTask::default() }
}

/// Points for all shards that are counted, but reach no alert. Unlike a [`body`], they can arrive at any time without changing a level.
pub fn probe() -> String {
    (0..16).map(|host| format!("visits,host=probe{host} value=1i {START}")).collect::<Vec<_>>().join("\n")
}

pub fn hosts(writer: u64) -> std::ops::Range<u64> {
    writer * HOSTS..(writer + 1) * HOSTS
}

/// The time of a body, as events show it.
pub fn time(number: u64) -> String {
    jiff::Timestamp::from_second((START + number) as i64).expect("a time").to_string()
}

/// Gives each host the time of the body that is chosen for its writer.
pub fn times_by_host(body_of: impl Fn(u64) -> Option<u64>) -> BTreeMap<String, String> {
    let mut times = BTreeMap::new();
    for writer in 0..WRITERS {
        let Some(body) = body_of(writer) else { continue };
        times.extend(hosts(writer).map(|host| (format!("h{host}"), time(body))));
    }
    times
}

/// Line protocol with a point of each host of the writer and of some visitors, times in seconds.
pub fn body(writer: u64, number: u64) -> String {
    let mut lines = String::new();
    let time = START + number;
    for host in hosts(writer) {
        let level = Chance::new((host << 32) | ((number + host * 7) / CALM)).below(3);
        let value = [40, 75, 92][level as usize] + number % 5;
        let dc = host % DATA_CENTERS;
        writeln!(lines, "cpu,dc=d{dc},host=h{host} value={value}i,number={number}i {time}")
            .expect("strings take all");
    }

    for visitor in 0..VISITORS {
        writeln!(lines, "visits,host=v{writer}-{number}-{visitor} value=1i {time}")
            .expect("strings take all");
    }
    lines
}
