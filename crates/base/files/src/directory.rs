//! Finds files in directories as they are in practice: with symbolic links, and with extensions in any letter case.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// The extension in lower case; empty if there is none.
pub fn extension(path: impl AsRef<Path>) -> String {
    path.as_ref().extension().unwrap_or_default().to_string_lossy().to_ascii_lowercase()
}

/// The wanted files below a directory, ordered by name. Links are followed, and each directory is searched once. Hidden
/// entries are skipped: Kubernetes keeps a second path to each file of a volume in `..data`.
pub fn find(root: &Path, is_wanted: impl Fn(&Path) -> bool) -> io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    let mut searched = BTreeSet::new();
    let mut pending = vec![root.to_owned()];
    while let Some(path) = pending.pop() {
        if !path.is_dir() {
            if is_wanted(&path) {
                found.push(path);
            }
        } else if searched.insert(path.canonicalize()?) {
            let named =
                |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", path.display()));
            let mut entries =
                fs::read_dir(&path).and_then(Iterator::collect::<io::Result<Vec<_>>>).map_err(named)?;
            entries.retain(|entry| !entry.file_name().as_encoded_bytes().starts_with(b"."));
            entries.sort_by_key(fs::DirEntry::file_name);
            pending.extend(entries.iter().rev().map(fs::DirEntry::path));
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;

    #[test]
    fn each_file_of_a_kubernetes_volume_is_found_once() {
        let root = tempfile::tempdir().expect("a directory");
        let path = |name: &str| root.path().join(name);
        fs::create_dir_all(path("..2026_01_01/tasks")).expect("created");
        for name in ["b.tick", "notes.txt", "tasks/A.TICK"] {
            fs::write(path("..2026_01_01").join(name), "").expect("written");
        }

        symlink("..2026_01_01", path("..data")).expect("linked");
        for name in ["b.tick", "notes.txt", "tasks"] {
            symlink(format!("..data/{name}"), path(name)).expect("linked");
        }

        symlink(".", path("cycle")).expect("linked");
        let found = find(root.path(), |path| extension(path) == "tick").expect("searched");
        assert_eq!(found, [path("b.tick"), path("tasks/A.TICK")]);
    }
}
