//! The files of a load directory (`[load]`). The command line applies and exports the same layout.

use files::Document;
use std::fs;
use std::io::ErrorKind;
use std::path::Path;

/// Far above the longest script.
const FILE_BYTES_MAX: u64 = 16 << 20;

const FILES_MAX: usize = 10_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    Template,
    Task,
    Handler,
    /// A Flux task, in the `tasks` directory.
    Flux,
    /// The routing tree.
    Routes,
    /// A table that `sideload` nodes read.
    Table,
    /// A recurring silence.
    Silence,
    /// A Prometheus rule file.
    Rules,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    Tick,
    Flux,
    /// Includes JSON, which is a subset of YAML.
    Yaml,
    /// Also with tabs or semicolons.
    Csv,
}

/// The subdirectories in the order in which they are loaded, with the formats of their files.
const SUBDIRECTORIES: [(&str, Kind, &[Format]); 7] = [
    ("tables", Kind::Table, &[Format::Yaml, Format::Csv]),
    ("silences", Kind::Silence, &[Format::Yaml]),
    ("routes", Kind::Routes, &[Format::Yaml]),
    ("templates", Kind::Template, &[Format::Tick]),
    ("tasks", Kind::Task, &[Format::Tick, Format::Yaml, Format::Flux]),
    ("handlers", Kind::Handler, &[Format::Yaml]),
    (RULES, Kind::Rules, &[Format::Yaml]),
];

/// The subdirectory of Prometheus rule files. Without a store it is not read, because it may belong to another program.
pub const RULES: &str = "rules";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct File {
    /// Relative to the load directory, such as `tasks/cpu.tick`.
    pub path: String,
    pub kind: Kind,
    pub format: Format,
    /// Its name without the extension.
    pub stem: String,
    pub text: String,
}

impl File {
    /// `None` if the path is hidden, or has a subdirectory or extension that is not loaded.
    pub fn new(path: &str, text: String) -> Option<File> {
        let (directory, name) = path.split_once('/')?;
        let (_, kind, formats) = SUBDIRECTORIES.iter().find(|(known, ..)| *known == directory)?;
        let (stem, extension) = name.rsplit_once('.')?;
        let format = match extension.to_ascii_lowercase().as_str() {
            "tick" => Format::Tick,
            "flux" => Format::Flux,
            "yaml" | "yml" | "json" => Format::Yaml,
            "csv" | "tsv" => Format::Csv,
            _ => return None,
        };
        let is_loadable = !name.starts_with('.') && !name.contains('/') && formats.contains(&format);

        let kind = if format == Format::Flux { Kind::Flux } else { *kind };
        let path = path.to_owned();
        let stem = stem.to_owned();
        is_loadable.then_some(File { path, kind, format, stem, text })
    }

    /// True for the tests of a script, which may be stored next to it. A task or handler may be called `load_test` too: an error
    /// in its file must be reported, whereas skipping the file would delete it.
    pub fn is_rule_test(&self) -> bool {
        if self.kind == Kind::Rules {
            // promtool's tests may have any name.
            return self.text.lines().any(|line| line.starts_with("rule_files:"));
        }

        let has_tests = || match Document::from_yaml(&self.text) {
            Ok(file) => file.values.contains_key("tests"),
            Err(_) => self.text.lines().any(|line| line.starts_with("tests:")),
        };
        self.format == Format::Yaml && self.stem.to_ascii_lowercase().ends_with("_test") && has_tests()
    }
}

#[derive(Default)]
pub struct Contents {
    pub files: Vec<File>,
    /// Files and directories that cannot be read, with the reason.
    pub unreadable: Vec<(String, String)>,
    /// Files and directories that look like definitions but are not loaded, with the reason.
    pub ignored: Vec<(String, String)>,
}

impl Contents {
    /// True if the file was deleted. It may still exist if it or its directory cannot be read.
    pub fn is_gone(&self, path: &str) -> bool {
        let directory = path.split('/').next().unwrap_or_default();
        self.files.iter().all(|file| file.path != path)
            && self.unreadable.iter().all(|(unreadable, _)| unreadable != path && unreadable != directory)
            && self.ignored.iter().all(|(ignored, _)| ignored != directory)
    }
}

/// Reads all files except hidden ones, rule tests and those with other extensions. A directory without any of the
/// known subdirectories is an error: a volume that is not mounted must not delete all tasks.
pub fn read(root: &Path, has_store: bool) -> Result<Contents, String> {
    let mut contents = Contents::default();
    let mut missing = 0;
    for (directory, ..) in SUBDIRECTORIES {
        if directory == RULES && !has_store {
            missing += 1;
            if root.join(RULES).is_dir() {
                let why = "it is not loaded: Prometheus rule files need a [[prometheus]] section in the server's configuration";
                contents.ignored.push((RULES.to_owned(), why.to_owned()));
            }
            continue;
        }

        match fs::read_dir(root.join(directory)).and_then(Iterator::collect::<Result<Vec<_>, _>>) {
            Ok(entries) => {
                let mut names: Vec<_> = entries.iter().map(fs::DirEntry::file_name).collect();
                names.sort();
                for name in names {
                    let Some(name) = name.to_str() else {
                        let path = format!("{directory}/{}", name.display());
                        contents.unreadable.push((path, "its name is not UTF-8".to_owned()));
                        continue;
                    };
                    contents.add(root, &format!("{directory}/{name}"));
                }
            }
            Err(error) if error.kind() == ErrorKind::NotFound => missing += 1,
            Err(error) => contents.unreadable.push((directory.to_owned(), error.to_string())),
        }
    }

    if missing == SUBDIRECTORIES.len() {
        let only_rules =
            contents.ignored.pop().map(|(directory, why)| format!("it has only {directory}, and {why}"));
        return Err(only_rules
            .unwrap_or_else(|| "it has none of the folders templates, tasks and handlers".to_owned()));
    }
    if contents.files.len() > FILES_MAX {
        return Err(format!("it has more than {FILES_MAX} files"));
    }
    Ok(contents)
}

impl Contents {
    fn add(&mut self, root: &Path, path: &str) {
        let Some(file) = File::new(path, String::new()) else {
            if let Some(reason) = why_ignored(root, path) {
                self.ignored.push((path.to_owned(), reason.to_owned()));
            }
            return;
        };

        match text(&root.join(path)) {
            Ok(Some(text)) => {
                let file = File { text, ..file };
                if !file.is_rule_test() {
                    self.files.push(file);
                }
            }
            Ok(None) => {}
            Err(error) => self.unreadable.push((path.to_owned(), error)),
        }
    }
}

/// Why an entry is not loaded, if its author probably expects that it is.
fn why_ignored(root: &Path, path: &str) -> Option<&'static str> {
    let (directory, name) = path.split_once('/').filter(|(_, name)| !name.starts_with('.'))?;
    let is_script = |path: &Path| matches!(files::extension(path).as_str(), "tick" | "flux");
    if let Ok(entries) = fs::read_dir(root.join(path)) {
        let mut names = entries.flatten().map(|entry| entry.path());
        let is_handler = |path: &Path| {
            directory == "handlers" && matches!(files::extension(path).as_str(), "yaml" | "yml")
        };
        return names
            .any(|path| is_script(&path) || is_handler(&path))
            .then_some("subdirectories are not loaded: move its files up one level");
    }

    match path.rsplit_once('.')? {
        (before, "txt") if File::new(before, String::new()).is_some() => {
            Some("it is not loaded: remove .txt from its name")
        }
        _ if is_script(Path::new(name)) => Some("it is not loaded from this directory: move it to tasks"),
        _ => None,
    }
}

/// Reads a file, following symbolic links. `None` if it is not a regular file.
pub fn text(path: &Path) -> Result<Option<String>, String> {
    let metadata = fs::metadata(path).map_err(|error| error.to_string())?;
    if !metadata.is_file() {
        return Ok(None);
    }
    if metadata.len() > FILE_BYTES_MAX {
        return Err(format!("it has {} bytes, at most {FILE_BYTES_MAX} can be loaded", metadata.len()));
    }
    files::read_text(path, FILE_BYTES_MAX).map(Some).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_volume_of_kubernetes_with_rule_tests_and_files_from_windows() {
        let dir = tempfile::tempdir().expect("a directory");
        let data = dir.path().join("..2026_01_01/tasks");
        fs::create_dir_all(&data).expect("created");
        for (name, text) in [
            ("CPU.TICK", "\u{feff}stream\r\n"),
            ("cpu_test.yaml", "script: CPU.TICK\ntests: []\n"),
            ("disk.tick.txt", "stream"),
            ("load_test.yaml", "template-id: load\n"),
        ] {
            fs::write(data.join(name), text).expect("written");
        }

        std::os::unix::fs::symlink("..2026_01_01", dir.path().join("..data")).expect("linked");
        std::os::unix::fs::symlink("..data/tasks", dir.path().join("tasks")).expect("linked");
        let contents = read(dir.path(), false).expect("it is read");
        let files: Vec<_> = contents.files.iter().map(|file| (&*file.stem, &*file.text)).collect();
        assert_eq!(files, [("CPU", "stream\n"), ("load_test", "template-id: load\n")]);

        let why = "it is not loaded: remove .txt from its name";
        assert_eq!(contents.ignored, [("tasks/disk.tick.txt".to_owned(), why.to_owned())]);
    }

    #[test]
    fn a_damaged_definition_is_not_taken_for_a_rule_test() {
        for (text, is_test) in [
            ("", false),
            ("template_id: load\n", false),
            ("template-id: [\n", false),
            ("{script: a.tick, tests: []}", true),
            ("tests: [\n", true),
        ] {
            let file = File::new("tasks/load_test.yaml", text.to_owned()).expect("a file");
            assert_eq!(file.is_rule_test(), is_test, "{text}");
        }
    }

    #[test]
    fn only_regular_files_with_a_known_extension_are_loaded() {
        let dir = tempfile::tempdir().expect("a directory");
        let write = |path: &str, text: &[u8]| {
            let path = dir.path().join(path);
            fs::create_dir_all(path.parent().expect("a directory")).expect("made");
            fs::write(path, text).expect("written");
        };

        let error = read(dir.path(), false).err().expect("an empty directory is refused");
        assert_eq!(error, "it has none of the folders templates, tasks and handlers");

        for path in [
            "tasks/b.tick",
            "tasks/a.yml",
            "tasks/.hidden.tick",
            "tasks/notes.txt",
            "tasks/below/c.tick",
            "tasks/d.flux",
            "templates/d.flux",
            "tasks/directory.tick/x",
            "templates/t.tick",
            "templates/t.yaml",
            "handlers/h.json",
            "handlers/h.tick",
        ] {
            write(path, b"x");
        }

        write("tasks/latin.tick", b"\xff");
        std::os::unix::fs::symlink("b.tick", dir.path().join("tasks/link.tick")).expect("linked");
        std::os::unix::fs::symlink("nowhere", dir.path().join("tasks/broken.tick")).expect("linked");

        let contents = read(dir.path(), false).expect("it is read");
        let paths: Vec<&str> = contents.files.iter().map(|file| file.path.as_str()).collect();
        assert_eq!(
            paths,
            [
                "templates/t.tick",
                "tasks/a.yml",
                "tasks/b.tick",
                "tasks/d.flux",
                "tasks/link.tick",
                "handlers/h.json"
            ]
        );

        assert_eq!(contents.files[3].kind, Kind::Flux);
        let unreadable: Vec<&str> = contents.unreadable.iter().map(|(path, _)| path.as_str()).collect();
        assert_eq!(unreadable, ["tasks/broken.tick", "tasks/latin.tick"]);

        let ignored: Vec<&str> = contents.ignored.iter().map(|(path, _)| path.as_str()).collect();
        assert_eq!(ignored, ["templates/d.flux", "tasks/below", "handlers/h.tick"]);

        for (path, gone) in [("tasks/b.tick", false), ("tasks/latin.tick", false), ("tasks/c.tick", true)] {
            assert_eq!(contents.is_gone(path), gone, "{path}");
        }

        let contents =
            Contents { unreadable: vec![("tasks".to_owned(), String::new())], ..Contents::default() };
        assert!(!contents.is_gone("tasks/c.tick") && contents.is_gone("handlers/h.json"));
    }
}
