//! Reads what a container uses from its control groups (v1, v2, or both side by side) and from `/proc`. Files may hold
//! anything, and may be gone at any time: what cannot be understood is left out.

use crate::api_usage::NETWORK;
use crate::metrics as m;
use crate::usage::Usage;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};

/// Hierarchies of cgroup v1, under the names of their directories.
const V1: [&str; 5] = ["cpu", "cpuacct", "memory", "blkio", "pids"];

const FILES_MAX: usize = 500;
const FILE_BYTES_MAX: u64 = 256 << 10;

const RECEIVED: [&str; 8] = ["bytes", "packets", "errs", "drop", "fifo", "frame", "compressed", "multicast"];
const SENT: [&str; 8] = ["bytes", "packets", "errs", "drop", "fifo", "colls", "carrier", "compressed"];

/// The directories that hold the host's control groups and its `/proc`.
#[derive(Debug)]
pub struct PseudoFiles {
    pub cgroup: PathBuf,
    pub proc: PathBuf,
}

/// The contents of the files of one control group, by name.
type Files = BTreeMap<String, String>;

impl PseudoFiles {
    /// Reads the usage of the container whose first process is `pid`. The second value describes what could not be read.
    pub fn read(&self, id: &str, pid: u64, own_network: bool) -> (Usage, Option<String>) {
        let mut usage = Usage::default();
        let mut problem = None;
        let process = self.proc.join(pid.to_string());
        if own_network {
            match read(&process.join("net/dev")) {
                Some(text) => networks(&mut usage, &text),
                None => {
                    problem = Some(format!(
                        "there is no process {pid} in {}: PROC_DIRECTORY must be the host's /proc",
                        self.proc.display()
                    ))
                }
            }
        }

        let paths = read(&process.join("cgroup")).unwrap_or_default();
        let mut found = false;
        for (group, root) in self.hierarchies() {
            let Some(files) = find_directory(&root, &paths, group, id).map(|directory| files(&directory))
            else {
                continue;
            };
            found = true;
            for (name, text) in &files {
                values(&mut usage, group, name, text);
            }
            devices_v1(&mut usage, &files);
            devices_v2(&mut usage, files.get("io.stat").map_or("", String::as_str));
        }

        if !found {
            problem = Some(format!(
                "it has no control group in {}: CGROUP_DIRECTORY must be the host's /sys/fs/cgroup; in a container, --cgroupns=host helps to find groups in unusual places",
                self.cgroup.display()
            ));
        }

        usage.complete(self.machine_memory());
        (usage, problem)
    }

    /// The roots of the hierarchies that are mounted here. That of cgroup v2 has no name.
    fn hierarchies(&self) -> Vec<(&'static str, PathBuf)> {
        let v1 = V1.map(|group| (group, self.cgroup.join(group)));
        let v2 = [self.cgroup.clone(), self.cgroup.join("unified")].map(|root| ("", root));
        let is_there = |(group, root): &(&str, PathBuf)| match *group {
            "" => root.join("cgroup.controllers").is_file(),
            // Where cpuacct is mounted together with cpu, its files have been read.
            "cpuacct" => root.is_dir() && !self.cgroup.join("cpu/cpuacct.usage").exists(),
            _ => root.is_dir(),
        };
        v1.into_iter().chain(v2).filter(is_there).collect()
    }

    fn machine_memory(&self) -> Option<u64> {
        let text = read(&self.proc.join("meminfo"))?;
        let kilobytes: u64 = text.strip_prefix("MemTotal:")?.split_whitespace().next()?.parse().ok()?;
        kilobytes.checked_mul(1024)
    }
}

/// The directory of a container in a hierarchy. `paths` is the content of `/proc/PID/cgroup`.
fn find_directory(root: &Path, paths: &str, group: &str, id: &str) -> Option<PathBuf> {
    let reported = paths.lines().find_map(|line| {
        let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
        controllers.split(',').any(|controller| controller == group).then_some(path)
    });

    // In a private cgroup namespace, the exporter sees paths that begin with `..`.
    let reported = reported.filter(|path| path.len() > 1 && !path.split('/').any(|part| part == ".."));
    let usual = [
        format!("docker/{id}"),
        format!("system.slice/docker-{id}.scope"),
        format!("machine.slice/libpod-{id}.scope"),
    ];
    let candidates = reported.into_iter().chain(usual.iter().map(String::as_str));
    candidates.map(|path| root.join(path.trim_start_matches('/'))).find(|directory| directory.is_dir())
}

fn files(directory: &Path) -> Files {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten().take(FILES_MAX);
    entries.filter_map(|entry| Some((entry.file_name().into_string().ok()?, read(&entry.path())?))).collect()
}

/// The beginning of a file. `None` if it cannot be read, as some files of control groups.
fn read(path: &Path) -> Option<String> {
    // Opening a pipe would wait for a writer.
    if !fs::metadata(path).ok()?.is_file() {
        return None;
    }
    let mut bytes = Vec::new();
    File::open(path).ok()?.take(FILE_BYTES_MAX).read_to_end(&mut bytes).ok()?;
    Some(String::from_utf8_lossy_owned(bytes))
}

/// Names the values of a file as the original does: after the hierarchy, the file and the key.
fn values(usage: &mut Usage, group: &str, file: &str, text: &str) {
    let bookkeeping = file.starts_with("cgroup.") || matches!(file, "tasks" | "notify_on_release");
    // The original read neither cgroup v2 nor the hierarchy of pids.
    if bookkeeping && matches!(group, "" | "pids") {
        return;
    }

    let name = if file.contains(group) { file.to_owned() } else { format!("{group}_{file}") };
    let lines: Vec<Vec<&str>> = text.lines().map(|line| line.split_whitespace().collect()).collect();
    match file {
        // Process ids are only counted: they are useless as metrics, and there may be thousands.
        "tasks" | "cgroup.procs" => return usage.set(&name, None, lines.len() as u64),
        _ if file.starts_with("cpuacct.usage_percpu") => {
            for (cpu, value) in lines.iter().flatten().enumerate() {
                if let Ok(value) = value.parse() {
                    usage.set(&name, Some(("cpu", cpu.to_string())), value);
                }
            }
            return;
        }
        _ => {}
    }

    // A number is not used as a key, because the metric's name would keep changing.
    let is_key = |key: &str| key.parse::<u64>().is_err();
    for (number, words) in lines.iter().enumerate() {
        let Some(value) = words.last().and_then(|value| value.parse().ok()) else { continue };
        match words[..] {
            [_] if lines.len() == 1 => usage.set(&name, None, value),
            [_] => usage.set(&format!("{name}_{number}"), None, value),
            [key, _] if is_key(key) => usage.set(&format!("{name}_{key}"), None, value),
            // `8:0 Read 4096`. The last line has the total of all devices.
            [device, operation, _] if device.contains(':') && is_key(operation) && operation != "Total" => {
                usage.add(&format!("{name}_{operation}"), value);
            }
            _ => {}
        }
    }
}

/// `8:0 Read 4096`
fn devices_v1(usage: &mut Usage, files: &Files) {
    for (name, reads, writes) in [
        ("blkio.throttle.io_service_bytes", &m::READ_BYTES, &m::WRITTEN_BYTES),
        ("blkio.throttle.io_serviced", &m::READS, &m::WRITES),
    ] {
        // With the groups inside this one, where the kernel has them.
        let text = files.get(&format!("{name}_recursive")).or_else(|| files.get(name));
        for line in text.into_iter().flat_map(|text| text.lines()) {
            let words: Vec<&str> = line.split_whitespace().collect();
            let [device, operation, value] = words[..] else { continue };
            match (operation, value.parse()) {
                ("Read", Ok(value)) => usage.sample(reads, device, value),
                ("Write", Ok(value)) => usage.sample(writes, device, value),
                _ => {}
            }
        }
    }
}

/// `8:0 rbytes=4096 wbytes=0 rios=1 wios=0 dbytes=0 dios=0`
fn devices_v2(usage: &mut Usage, text: &str) {
    for line in text.lines() {
        let Some((device, counters)) = line.split_once(' ') else { continue };
        for (key, value) in counters.split_whitespace().filter_map(|counter| counter.split_once('=')) {
            let Ok(value) = value.parse() else { continue };
            let (family, file, operation) = match key {
                "rbytes" => (&m::READ_BYTES, "io_service_bytes", "read"),
                "wbytes" => (&m::WRITTEN_BYTES, "io_service_bytes", "write"),
                "rios" => (&m::READS, "io_serviced", "read"),
                "wios" => (&m::WRITES, "io_serviced", "write"),
                _ => continue,
            };
            usage.sample(family, device, value);
            usage.add(&format!("blkio_throttle_{file}_{operation}"), value);
            usage.add(&format!("blkio_throttle_{file}_total"), value);
        }
    }
}

/// Two lines of headings, then `eth0: 1112 12 0 …`: eight numbers for what was received, and eight for what was sent.
fn networks(usage: &mut Usage, text: &str) {
    for line in text.lines().skip(2) {
        let Some((interface, counters)) = line.rsplit_once(':') else { continue };
        let interface = interface.trim();
        let counters: Vec<Option<u64>> =
            counters.split_whitespace().map(|value| value.parse().ok()).collect();

        for (direction, columns, first) in [("receive", RECEIVED, 0), ("transmit", SENT, 8)] {
            for (at, column) in columns.iter().enumerate() {
                let Some(Some(value)) = counters.get(first + at).copied() else { continue };
                usage.set(&format!("net_{direction}_{interface}_{column}"), None, value);
                usage.set(
                    &format!("net_{direction}_{column}"),
                    Some(("interface", interface.to_owned())),
                    value,
                );

                // Docker counts neither the loopback interface nor what follows the first four columns.
                if interface != "lo" && at < 4 {
                    usage.sample(NETWORK[first / 2 + at].1, interface, value);
                }
            }
        }
    }
}
