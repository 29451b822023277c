//! `[[file-discovery]]`: targets in JSON or YAML files, as Prometheus reads them.

use super::metadata::{Meta, Supplied};
use super::{Discoverer, Target, Wanted};
use config::tables::FileDiscovery;
use files::certificates::{Stamp, stamps};
use parking_lot::Mutex;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Error, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How often the files are checked for changes.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Longest file.
const FILE_BYTES_MAX: u64 = 8 << 20;

/// Memory limit for the targets of all files of a section.
const TARGETS_BYTES_MAX: usize = 32 << 20;

/// The targets of each file.
type TargetsByFile = BTreeMap<PathBuf, Vec<Target>>;

struct Files {
    section: FileDiscovery,
    wanted: Wanted,
    last: Mutex<Option<Reading>>,
}

/// The result of reading all files once.
struct Reading {
    time: Instant,
    stamps: Vec<Option<Stamp>>,
    targets: TargetsByFile,
}

/// Targets with the same labels.
#[derive(Deserialize)]
struct Group {
    #[serde(default)]
    targets: Vec<String>,
    #[serde(default)]
    labels: BTreeMap<String, String>,
}

pub fn discoverer(section: &FileDiscovery, wanted: Wanted) -> Discoverer {
    let files = Files { section: section.clone(), wanted, last: Mutex::default() };
    Discoverer::new(POLL_INTERVAL, files, find).supplying(Supplied::any())
}

/// Waits until the files have changed, or the refresh interval has passed.
async fn find(files: Arc<Files>) -> Result<Vec<Target>, String> {
    loop {
        let files = files.clone();
        let found = tokio::task::spawn_blocking(move || files.read_if_due()).await;
        if let Some(targets) = found.map_err(|error| error.to_string())? {
            return Ok(targets);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

impl Files {
    fn read_if_due(&self) -> Option<Vec<Target>> {
        let FileDiscovery { files: patterns, refresh_interval, .. } = &self.section;
        let present: Vec<PathBuf> =
            patterns.iter().flat_map(|pattern| paths(Path::new(pattern))).flatten().collect();
        let stamps = stamps(&present);

        let mut last = self.last.lock();
        if last.as_ref().is_some_and(|last| last.stamps == stamps && last.time.elapsed() < *refresh_interval)
        {
            return None;
        }

        let known = last.take().map_or_default(|last| last.targets);
        let reading =
            last.insert(Reading { time: Instant::now(), stamps, targets: read_all(patterns, &known) });

        let mut found = Vec::new();
        for (path, targets) in &reading.targets {
            let meta = Meta::new(&self.wanted, "").label("filepath", &path.to_string_lossy());
            found.extend(
                targets
                    .iter()
                    .map(|target| meta.clone().including(Some(&target.labels)).at(target.address.clone())),
            );
        }
        Some(found)
    }
}

/// Reads all files. One that cannot be read may be half written: it keeps the targets that it had.
fn read_all(patterns: &[String], known: &TargetsByFile) -> TargetsByFile {
    let mut found = TargetsByFile::new();
    let mut bytes_left = TARGETS_BYTES_MAX;
    for pattern in patterns {
        let paths = paths(Path::new(pattern)).unwrap_or_else(|error| {
            tracing::warn!(pattern, %error, "cannot look for files with targets");
            let directory = Path::new(pattern).parent();
            known.keys().filter(|path| path.parent() == directory).cloned().collect()
        });

        for path in paths {
            let targets = read(&path, &mut bytes_left).unwrap_or_else(|error| {
                tracing::warn!(path = %path.display(), %error, "cannot read a file with targets");
                let kept = if error.kind() == ErrorKind::NotFound { None } else { known.get(&path) };
                kept.cloned().unwrap_or_default()
            });
            found.insert(path, targets);
        }
    }
    found
}

/// Reads the targets of a file, and subtracts their memory from `bytes_left`.
fn read(path: &Path, bytes_left: &mut usize) -> io::Result<Vec<Target>> {
    let text = files::read_text(path, FILE_BYTES_MAX)?;
    let groups = parse(path, &text).map_err(Error::other)?;
    let bytes = groups.iter().map(Group::bytes).fold(0, usize::saturating_add);
    *bytes_left = bytes_left.checked_sub(bytes).ok_or_else(|| {
        Error::other(format!("the targets of all files take more than {TARGETS_BYTES_MAX} bytes"))
    })?;

    let targets = groups.into_iter().flat_map(|Group { targets, labels }| {
        targets.into_iter().map(move |address| Target { address, labels: labels.clone() })
    });
    Ok(targets.collect())
}

fn parse(path: &Path, text: &str) -> Result<Vec<Group>, String> {
    if path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("json")) {
        files::json::parse(text).map_err(|error| error.to_string())
    } else {
        files::yaml::parse(text).map_err(|error| error.to_string())
    }
}

impl Group {
    /// Memory of its targets, each of which gets the labels.
    fn bytes(&self) -> usize {
        let labels: usize = self.labels.iter().map(|(name, value)| name.len() + value.len()).sum();
        let addresses: usize = self.targets.iter().map(String::len).sum();
        self.targets.len().saturating_mul(size_of::<Target>() + labels).saturating_add(addresses)
    }
}

/// The files that a path stands for. Its last part may have one `*`.
fn paths(pattern: &Path) -> io::Result<Vec<PathBuf>> {
    let name = pattern.file_name().unwrap_or_default().to_string_lossy();
    let Some((start, end)) = name.split_once('*') else { return Ok(vec![pattern.to_owned()]) };
    let directory =
        pattern.parent().filter(|directory| !directory.as_os_str().is_empty()).unwrap_or(Path::new("."));

    let mut found = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.len() >= start.len() + end.len() && name.starts_with(start) && name.ends_with(end) {
            found.push(entry.path());
        }
    }

    found.sort();
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;
    use std::process::Command;

    #[test]
    fn files_from_windows_are_read() {
        let directory = tempfile::tempdir().expect("a directory");
        for (name, text) in [
            ("a.JSON", "\u{feff}[{\"targets\": [\"web\"],\r\n\"labels\": {\"rack\": \"007\"}}]\r\n"),
            ("a.YML", "\u{feff}- targets: [web]\r\n  labels: {rack: 007}\r\n"),
        ] {
            for bytes in [text.as_bytes().to_vec(), text.encode_utf16().flat_map(u16::to_le_bytes).collect()]
            {
                let path = directory.path().join(name);
                let mut bytes_left = TARGETS_BYTES_MAX;
                fs::write(&path, bytes).expect("written");
                let targets = read(&path, &mut bytes_left).expect(name);
                assert_eq!((&*targets[0].address, &*targets[0].labels["rack"]), ("web", "007"), "{name}");
            }
        }
    }

    #[test]
    fn a_changed_file_is_read_before_the_refresh_interval_ends() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("a.yml");
        let patterns = vec![directory.path().join("*.yml").display().to_string()];
        let section = FileDiscovery { files: patterns, ..FileDiscovery::default() };
        let files = Files { section, wanted: Wanted::all(), last: Mutex::default() };
        assert_eq!(files.read_if_due(), Some(Vec::new()));
        assert_eq!(files.read_if_due(), None);

        for address in ["web", "database"] {
            fs::write(&path, format!("- targets: [{address}]")).expect("written");
            let labels = [("__meta_filepath".to_owned(), path.display().to_string())].into();
            assert_eq!(files.read_if_due(), Some(vec![Target { address: address.into(), labels }]));
            assert_eq!(files.read_if_due(), None);
        }
    }

    #[tokio::test]
    async fn files_that_cannot_be_read_hide_no_others() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = |name: &str| directory.path().join(name);
        let write = |name: &str, text: &str| fs::write(path(name), text).expect("written");
        write("a1.json", r#"[{"targets": ["web01:9100", "web02:9100"], "labels": {"zone": "a"}}]"#);
        write("a2.yml", "- targets: ['db01:9100']\n  labels: {zone: b}\n- targets: [db02]\n");
        symlink("/dev/zero", path("device.json")).expect("a link");
        assert!(Command::new("mkfifo").arg(path("pipe.json")).status().is_ok_and(|status| status.success()));

        write("long.json", &" ".repeat(FILE_BYTES_MAX as usize + 1));
        let label = "x".repeat(1 << 20);
        let many = vec!["a"; 100];
        write("many.json", &serde_json::json!([{"targets": many, "labels": {"l": label}}]).to_string());

        let patterns = ["none/*.json", "none.json", "*.json", "*.yml"];
        let files = patterns.map(|name| path(name).display().to_string()).into();
        let section = FileDiscovery { files, refresh_interval: Duration::ZERO, ..FileDiscovery::default() };
        let discoverer = discoverer(&section, Wanted::default());

        let found = async || {
            let found = tokio::time::timeout(Duration::from_secs(30), (discoverer.find)()).await;
            let found = found.expect("nothing blocks").expect("targets").into_iter();
            let shown: Vec<String> =
                found.map(|target| format!("{}{:?}", target.address, target.labels)).collect();
            shown.join(" ")
        };

        let [web, db] =
            [r#"web01:9100{"zone": "a"} web02:9100{"zone": "a"}"#, r#"db01:9100{"zone": "b"} db02{}"#];
        assert_eq!(found().await, format!("{web} {db}"));

        // A file that is half written keeps its targets, one that is gone does not.
        write("a1.json", r#"[{"targets": ["web0"#);
        write("b.json", r#"[{"targets": ["new"]}]"#);
        fs::remove_file(path("a2.yml")).expect("removed");
        assert_eq!(found().await, format!("{web} new{{}}"));
    }
}
