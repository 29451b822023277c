//! Figures of this process from the operating system. A figure that the system does not report is `None`.

use std::cell::Cell;
use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

/// Figures of the process.
#[derive(Clone, Copy, Debug, Default)]
pub struct Process {
    /// Memory in use, in bytes.
    pub resident_bytes: Option<u64>,
    /// Memory that is mapped, in bytes.
    pub virtual_bytes: Option<u64>,
    /// Threads.
    pub threads: Option<u64>,
    /// Time on a processor, in seconds.
    pub cpu_seconds: Option<f64>,
    /// Files and sockets that are open.
    pub open_files: Option<u64>,
}

/// Memory that must be left on small machines, unless it is more than half.
const LEFT_MIN: u64 = 512 << 20;

/// Time in which memory does not become short, or enough.
const MEMORY_CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// Ticks a second of the times in `/proc`: the same on all Linux machines.
const TICKS: f64 = 100.0;

impl Process {
    /// As it is now.
    pub fn read() -> Process {
        let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
        let stat = fs::read_to_string("/proc/self/stat").unwrap_or_default();
        Process {
            resident_bytes: kilobytes(&status, "VmRSS:"),
            virtual_bytes: kilobytes(&status, "VmSize:"),
            threads: number(&status, "Threads:"),
            cpu_seconds: cpu(&stat),
            open_files: fs::read_dir("/proc/self/fd").ok().map(|files| files.count() as u64),
        }
    }
}

/// Memory that this process can have: the machine's, or less where its control groups say so.
pub fn memory_bytes() -> Option<u64> {
    let machine = kilobytes(&fs::read_to_string("/proc/meminfo").unwrap_or_default(), "MemTotal:");
    let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let limit = |path: String| fs::read_to_string(path).ok()?.trim().parse::<u64>().ok();
    let limits = limit_files(&groups).into_iter().filter_map(limit);
    limits.chain(machine).min()
}

/// Files and sockets that this process can have open.
pub fn open_files_max() -> Option<u64> {
    number(&fs::read_to_string("/proc/self/limits").unwrap_or_default(), "Max open files")
}

/// Little of the memory that the process can have is left: a quarter, or what a burst of writes can take before tasks
/// are stopped. It looks at most once in [`MEMORY_CHECK_INTERVAL`] for each thread.
pub fn is_memory_short() -> bool {
    thread_local!(static LAST: Cell<Option<(Instant, bool)>> = const { Cell::new(None) });
    if let Some((at, short)) = LAST.get()
        && at.elapsed() < MEMORY_CHECK_INTERVAL
    {
        return short;
    }
    let short = look_for_memory();
    LAST.set(Some((Instant::now(), short)));
    short
}

fn look_for_memory() -> bool {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let short = |(all, used): (u64, u64)| all.saturating_sub(used) < (all / 4).max(LEFT_MIN.min(all / 2));
    memory_bytes().zip(kilobytes(&status, "VmRSS:")).is_none_or(short)
}

/// Processes that the kernel has ended for lack of memory since the machine started.
pub fn out_of_memory_kills() -> Option<u64> {
    number(&fs::read_to_string("/proc/vmstat").unwrap_or_default(), "oom_kill ")
}

/// The files with the memory limits of control groups, given `/proc/self/cgroup`. A group is bound by those
/// above it, too.
fn limit_files(groups: &str) -> Vec<String> {
    let own = |mark| groups.lines().find_map(|line| line.split_once(mark)).map_or("/", |(_, group)| group);
    let all = |folder: &'static str, own, file: &'static str| {
        let text = |group: &Path| group.display().to_string().trim_end_matches('/').to_owned();
        Path::new(own).ancestors().map(move |group| format!("{folder}{}/{file}", text(group)))
    };
    let first = all("/sys/fs/cgroup/memory", own(":memory:"), "memory.limit_in_bytes");
    first.chain(all("/sys/fs/cgroup", own("0::"), "memory.max")).collect()
}

fn number(status: &str, key: &str) -> Option<u64> {
    let line = status.lines().find_map(|line| line.strip_prefix(key))?;
    line.split_whitespace().next()?.parse().ok()
}

fn kilobytes(status: &str, key: &str) -> Option<u64> {
    number(status, key).map(|kilobytes| kilobytes.saturating_mul(1024))
}

/// User and system time. The name of the process, in parentheses, may hold anything.
fn cpu(stat: &str) -> Option<f64> {
    let (_, after) = stat.rsplit_once(')')?;
    let mut fields = after.split_whitespace().skip(11);
    let user: f64 = fields.next()?.parse().ok()?;
    let system: f64 = fields.next()?.parse().ok()?;
    Some((user + system) / TICKS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_is_bounded_by_all_groups_above() {
        let files = limit_files("9:memory:/a\n1:name=systemd:/x\n0::/system.slice/kapacitor.service\n");
        let first = ["/a", ""].map(|group| format!("/sys/fs/cgroup/memory{group}/memory.limit_in_bytes"));
        assert_eq!(files[..2], first);
        let expected = ["/system.slice/kapacitor.service", "/system.slice", ""];
        assert_eq!(files[2..], expected.map(|group| format!("/sys/fs/cgroup{group}/memory.max")));
        assert_eq!(limit_files("")[1..], ["/sys/fs/cgroup/memory.max"]);
        assert!(memory_bytes().is_some_and(|bytes| bytes > 1 << 20), "the machine says what it has");
    }

    #[test]
    fn reads_what_linux_writes() {
        assert_eq!(kilobytes("VmSize:\t  10 kB\nVmRSS:\t  7 kB\n", "VmRSS:"), Some(7168));
        assert!(
            open_files_max().is_some_and(|files| files > 10),
            "the system says how many files may be open"
        );
        assert_eq!(number("oom_kill_x 1\noom_kill 2\n", "oom_kill "), Some(2));
        assert_eq!(cpu("1 (a) b) S 1 1 1 0 -1 4194560 1 0 0 0 150 50 0 0 20"), Some(2.0));
        assert_eq!(cpu(""), None);
    }
}
