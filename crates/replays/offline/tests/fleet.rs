//! The library's sets for Telegraf and containers on a generated fleet: they page for eleven incidents, and for nothing else.
//!
//! `FARAD_WEEK=1` runs a week of 200 hosts instead of half a day of 12.

use line::Precision;
use model::Level;
use offline::library::SETS;
use offline::{Observation, PreparedTask, Run, Script, Setup, TaskOutput, WatchList};
use replay::LinePlayer;
use std::collections::BTreeMap;
use std::fmt::Write;
use test_support::chance::Chance;

/// In seconds.
const START: i64 = 1_767_225_600;

/// In minutes, like all times below.
const DAY: i64 = 1440;

/// The IDs of the alerts that must fire, each once. Host N has incident N.
const INCIDENTS: [&str; 11] = [
    "telegraf-cpu host=h0",
    "telegraf-memory host=h1",
    "telegraf-load host=h2",
    "telegraf-disk host=h3,path=/",
    "telegraf-inodes host=h4,path=/",
    "telegraf-disk-forecast host=h5,path=/data",
    "telegraf-silent host=h6",
    "container-oom container_name=app,engine_host=h7",
    "container-unhealthy container_name=app,engine_host=h8",
    "container-restarts container_name=app,engine_host=h9",
    "container-failed container_name=app,engine_host=h10",
];

struct Fleet {
    hosts: i64,
    minutes: i64,
    chance: Chance,
}

/// Lines by measurement.
type Lines = BTreeMap<&'static str, String>;

/// One host in one minute.
struct Moment<'a> {
    lines: &'a mut Lines,
    host: i64,
    minute: i64,
    /// Minutes since the start of the host's incident, if it has one and that has begun.
    incident: Option<i64>,
    /// Below 1.
    noise: f64,
}

impl Moment<'_> {
    fn write_at(&mut self, seconds: i64, measurement: &'static str, tags: &str, fields: &str) {
        let tag = if measurement.starts_with("docker") { "engine_host" } else { "host" };
        let host = self.host;
        let time = START + self.minute * 60 + seconds;
        let text = self.lines.entry(measurement).or_default();
        writeln!(text, "{measurement},{tag}=h{host},team=t{}{tags} {fields} {time}000000000", host % 3)
            .unwrap();
    }

    fn write(&mut self, measurement: &'static str, tags: &str, fields: &str) {
        self.write_at(0, measurement, tags, fields);
    }

    /// Whether this host has that incident now. It lasts an hour.
    fn has(&self, incident: i64) -> bool {
        self.host == incident && self.incident.is_some_and(|since| since < 60)
    }

    /// Minutes since the last time of day, which differs a little between hosts.
    fn since(&self, time_of_day: i64) -> i64 {
        (self.minute - time_of_day - self.host % 20).rem_euclid(DAY)
    }

    fn system(&mut self) {
        // A reboot, with a busy shutdown and start.
        let is_rebooting = self.since(100) < 8;

        // The input stalls for 20 minutes between two busy spells. Its points arrive an hour late, the newest first.
        let is_around_stall = self.since(200) < 36;
        let is_stalled = (8..28).contains(&self.since(200));
        let idle =
            if self.has(0) || is_rebooting || is_around_stall { 0.5 } else { 40.0 + 30.0 * self.noise };

        if self.since(100) != 4 && !is_stalled {
            // A backup waits for its disk. Some systems do not report that time.
            let fields = match self.since(300) {
                0..40 if self.host % 2 == 1 => "usage_idle=1,usage_iowait=94".to_owned(),
                _ => format!("usage_idle={idle}"),
            };
            self.write("cpu", ",cpu=cpu-total", &fields);
            self.write("cpu", ",cpu=cpu0", "usage_idle=0");
        }

        if self.since(290) == 0 {
            for age in 62..82 {
                self.write_at(-60 * age, "cpu", ",cpu=cpu-total", "usage_idle=0.5");
            }
        }

        if self.since(100) == 4 || self.has(6) {
            return;
        }

        let available = if self.has(1) || self.minute % 47 < 3 { 2.0 } else { 30.0 + 20.0 * self.noise };
        self.write("mem", "", &format!("available_percent={available}"));
        let load = if self.has(2) || is_rebooting { 20.0 } else { 4.0 * self.noise };
        self.write("system", "", &format!("load5={load},n_cpus=4i"));
        self.write("system", "", "uptime=1i");
    }

    fn disks(&mut self) {
        let disk = |moment: &mut Self, device: &str, path: &str, used: f64, inodes: i64| {
            let fields = format!("used_percent={used},inodes_total=1000i,inodes_used={inodes}i");
            moment.write("disk", &format!(",device={device},path={path}"), &fields);
        };

        // Logs that are rotated every 90 minutes, and one large file.
        let logs = (self.minute % 90) as f64 * 0.004 + if self.minute > 150 { 6.0 } else { 0.0 };
        let root = if self.has(3) { 96.0 } else { 65.0 + logs + 0.01 * self.noise };

        let inodes = if self.has(4) { 990 } else { 100 };
        for path in ["/etc/hosts", "/", "/var/lib/kubelet"] {
            disk(self, "sda1,fstype=ext4,mode=rw", path, root, inodes);
        }

        // A nightly backup grows for 40 minutes, and is deleted after three hours.
        let backup = if self.since(120) < 180 { self.since(120).min(40) as f64 * 0.3 } else { 0.0 };
        let leak = self.incident.filter(|_| self.host == 5).map_or(0.0, |since| since.min(180) as f64 / 20.0);
        disk(self, "sdb1,fstype=xfs,mode=rw", "/data", 62.0 + backup + leak, 100);
        disk(self, "loop0,fstype=squashfs,mode=ro", "/snap/core", 100.0, 1000);

        if self.host % 10 == 0 {
            disk(self, "dm-0,fstype=ext4,mode=ro", "/usr", 99.0, 1000);
        }
    }

    fn containers(&mut self) {
        let now = (START + self.minute * 60) * 1_000_000_000;
        let is_looping = self.has(9);
        let exit_code = if self.has(7) {
            Some(137)
        } else if self.has(10) {
            Some(1)
        } else {
            // It is stopped for maintenance every day.
            (self.since(400) < 15).then_some(143)
        };
        let status = if exit_code.is_some() { "exited" } else { "running" };
        let tags = format!(",container_name=app,container_status={status}");

        // It has restarted a few times in its life, and does so once a day.
        let age = if is_looping { 0 } else { self.since(30) };
        let started = now - age * 60_000_000_000;
        let code = exit_code.unwrap_or(0);
        let fields =
            format!("exitcode={code}i,oomkilled={},restart_count=5i,started_at={started}i", self.has(7));
        self.write("docker_container_status", &tags, &fields);

        let health = if self.has(8) || (age < 2 && !is_looping) { "unhealthy" } else { "healthy" };
        self.write("docker_container_health", &tags, &format!("health_status=\"{health}\""));

        // Jobs that use all of their memory, and end after seven minutes. Their names recur after an hour.
        if self.minute % 30 < 7 {
            let tags = format!(",container_name=job{},container_status=running", self.minute / 30 % 2);
            self.write("docker_container_mem", &tags, "usage_percent=99");
        }
    }
}

impl Fleet {
    fn minute(&self, minute: i64) -> Lines {
        let mut lines = Lines::new();
        // After the last day's backups, with four hours left.
        let since = minute - (self.minutes - 240);
        for host in 0..self.hosts {
            let incident = (since >= 0).then_some(since);
            let noise = self.chance.below(1000) as f64 / 1000.0;
            let mut moment = Moment { lines: &mut lines, host, minute, incident, noise };
            moment.system();
            moment.disks();
            moment.containers();
        }
        lines
    }
}

#[test]
fn the_sets_page_for_each_incident_once_and_for_nothing_else() {
    let (hosts, minutes) =
        if std::env::var_os("FARAD_WEEK").is_some() { (200, 7 * DAY) } else { (12, DAY / 2) };
    let fleet = Fleet { hosts, minutes, chance: Chance::new(47) };
    let tasks = SETS.iter().filter(|set| set.name != "node-exporter").flat_map(|set| set.tasks);
    let scripts =
        tasks.map(|(id, text)| Script::of_task(&format!("{id}.yaml"), text, |_| unreachable!()).unwrap());
    let prepared: Vec<_> =
        scripts.map(|script| (script.prepare(&WatchList::default()).unwrap(), script)).collect();

    let events = parking_lot::Mutex::new(Vec::new());
    let listen = |happened: Observation| {
        if let TaskOutput::Event(event) = happened.what {
            events.lock().push(event);
        }
        true
    };

    let run = |(task, script): &(_, Script)| {
        Run::new(task, &script.text, &Setup::default(), Box::new(listen)).unwrap()
    };
    let mut runs: Vec<Run<'_>> = prepared.iter().map(run).collect();
    let input = |(prepared, _): &(PreparedTask, _)| {
        LinePlayer::new(prepared.task.clone(), ("telegraf", "autogen"), Precision::Nano, 0, i64::MAX)
    };
    let mut inputs: Vec<LinePlayer> = prepared.iter().map(input).collect();

    for minute in 0..minutes {
        let lines = fleet.minute(minute);
        for (run, input) in runs.iter_mut().zip(&mut inputs) {
            let measurement = run.player().task().sources[0].measurement.clone().unwrap();
            input.feed(lines.get(&*measurement).map_or("", String::as_str).as_bytes(), run.player()).unwrap();
        }
    }

    for run in runs {
        run.finish().unwrap();
    }

    for (prepared, script) in &prepared {
        let failures = offline::failures(&prepared.task);
        assert!(
            failures.iter().all(|(.., why)| why.starts_with("late point")),
            "{:?}: {failures:?}",
            script.task
        );
    }

    let events = events.into_inner();
    let sorted_ids = |is_wanted: fn(&model::Event) -> bool| {
        let mut ids: Vec<&str> =
            events.iter().filter(|event| is_wanted(event)).map(|event| &*event.state.id).collect();
        ids.sort_unstable();
        ids
    };

    let mut expected = INCIDENTS;
    expected.sort_unstable();
    assert_eq!(sorted_ids(|event| event.previous_level == Level::Ok), expected, "pages");
    assert_eq!(sorted_ids(|event| event.state.level == Level::Ok), expected, "recoveries");

    for event in &events {
        assert!(event.tags.get("team").is_some(), "{} lacks the tags of its host", event.state.id);
        assert!(!event.state.message.contains("no value"), "{}", event.state.message);
    }
}
