//! Process statistics from the operating system. A value that the system does not report is `None`.

use std::cell::Cell;
use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

#[derive(Clone, Copy, Debug, Default)]
pub struct Process {
    /// Memory in use, in bytes.
    pub resident_bytes: Option<u64>,
    /// Memory that is mapped, in bytes.
    pub virtual_bytes: Option<u64>,
    pub threads: Option<u64>,
    /// CPU time.
    pub cpu_seconds: Option<f64>,
    /// Open file descriptors, including sockets.
    pub open_files: Option<u64>,
}

/// Memory that must stay free on small machines, capped at half of the total.
const LEFT_MIN: u64 = 512 << 20;

/// How long the result of a memory check is cached.
const MEMORY_CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// The unit of the times in `/proc`, which is the same on all Linux machines.
const TICKS_PER_SECOND: f64 = 100.0;

impl Process {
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

/// Memory available to this process: the machine's, or the lowest limit of its control groups.
pub fn memory_bytes() -> Option<u64> {
    let machine = kilobytes(&fs::read_to_string("/proc/meminfo").unwrap_or_default(), "MemTotal:");
    let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let limit = |path: String| fs::read_to_string(path).ok()?.trim().parse::<u64>().ok();
    let limits = limit_files(&groups).into_iter().filter_map(limit);
    limits.chain(machine).min()
}

/// The limit on open file descriptors.
pub fn open_files_max() -> Option<u64> {
    number(&fs::read_to_string("/proc/self/limits").unwrap_or_default(), "Max open files")
}

/// True if less than a quarter of the available memory is free, or less than a burst of writes can use before tasks are
/// stopped. Each thread caches the result for [`MEMORY_CHECK_INTERVAL`].
pub fn is_memory_short() -> bool {
    thread_local!(static LAST: Cell<Option<(Instant, bool)>> = const { Cell::new(None) });
    if let Some((at, short)) = LAST.get()
        && at.elapsed() < MEMORY_CHECK_INTERVAL
    {
        return short;
    }
    let short = check_memory_short();
    LAST.set(Some((Instant::now(), short)));
    short
}

fn check_memory_short() -> bool {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let short = |(all, used): (u64, u64)| all.saturating_sub(used) < (all / 4).max(LEFT_MIN.min(all / 2));
    memory_bytes().zip(kilobytes(&status, "VmRSS:")).is_none_or(short)
}

/// The number of processes that the kernel's OOM killer has killed since boot.
pub fn out_of_memory_kills() -> Option<u64> {
    number(&fs::read_to_string("/proc/vmstat").unwrap_or_default(), "oom_kill ")
}

/// The files with the cgroup memory limits, given `/proc/self/cgroup`. The limits of a group's ancestors apply too.
fn limit_files(groups: &str) -> Vec<String> {
    let own = |mark| groups.lines().find_map(|line| line.split_once(mark)).map_or("/", |(_, group)| group);
    let all = |dir: &'static str, own, file: &'static str| {
        let text = |group: &Path| group.display().to_string().trim_end_matches('/').to_owned();
        Path::new(own).ancestors().map(move |group| format!("{dir}{}/{file}", text(group)))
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

/// User plus system time. The process name, in parentheses, may contain any character.
fn cpu(stat: &str) -> Option<f64> {
    let (_, after) = stat.rsplit_once(')')?;
    let mut fields = after.split_whitespace().skip(11);
    let user: f64 = fields.next()?.parse().ok()?;
    let system: f64 = fields.next()?.parse().ok()?;
    Some((user + system) / TICKS_PER_SECOND)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_is_bounded_by_ancestor_cgroups() {
        let files = limit_files("9:memory:/a\n1:name=systemd:/x\n0::/system.slice/kapacitor.service\n");
        let first = ["/a", ""].map(|group| format!("/sys/fs/cgroup/memory{group}/memory.limit_in_bytes"));
        assert_eq!(files[..2], first);
        let expected = ["/system.slice/kapacitor.service", "/system.slice", ""];
        assert_eq!(files[2..], expected.map(|group| format!("/sys/fs/cgroup{group}/memory.max")));
        assert_eq!(limit_files("")[1..], ["/sys/fs/cgroup/memory.max"]);
        assert!(memory_bytes().is_some_and(|bytes| bytes > 1 << 20), "the system reports its memory");
    }

    #[test]
    fn parses_proc_files() {
        assert_eq!(kilobytes("VmSize:\t  10 kB\nVmRSS:\t  7 kB\n", "VmRSS:"), Some(7168));
        assert!(open_files_max().is_some_and(|files| files > 10), "the system reports the open file limit");
        assert_eq!(number("oom_kill_x 1\noom_kill 2\n", "oom_kill "), Some(2));
        assert_eq!(cpu("1 (a) b) S 1 1 1 0 -1 4194560 1 0 0 0 150 50 0 0 20"), Some(2.0));
        assert_eq!(cpu(""), None);
    }
}
