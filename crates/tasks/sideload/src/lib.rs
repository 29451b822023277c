//! Reads the sources of `sideload` nodes. In a directory, each YAML or JSON file is one place. Errors are worded for the
//! user who enables the task, requests a reload or runs a rule test.

mod yaml;

use files::Document;
use pipeline::nodes::sideload::{Content, Sideload, of_object};
use serde_json::Value;
use std::io::Read as _;
use std::path::{Path, PathBuf};

/// Bytes of a source.
pub const BYTES_MAX: u64 = 64 << 20;

/// Files and directories of a source.
const FILES_MAX: usize = 100_000;

/// Maximum nesting of directories.
const DEPTH_MAX: usize = 64;

/// Reads a directory. Only the values that the node uses are kept.
pub fn directory(root: &Path, node: &Sideload) -> Result<Content, String> {
    let failed = |why: String| {
        format!("failed to update sideload cache for source file {:?}: {why}", root.display().to_string())
    };
    let metadata =
        std::fs::metadata(root).map_err(|error| failed(format!("lstat {}", named(root, &error))))?;

    if !metadata.is_dir() {
        return Err(failed("the source must be a directory".to_owned()));
    }

    let content = Content::default();
    let ancestors = Vec::new();
    let mut walk = Walk { root, node, content, ancestors, bytes_left: BYTES_MAX, files_left: FILES_MAX };
    walk.directory(root).map_err(failed)?;
    Ok(walk.content)
}

/// Reads the response of an HTTP source.
pub fn response(body: &[u8], node: &Sideload) -> Result<Content, String> {
    Content::of_places(files::to_utf8(body).map_err(|error| error.to_string())?.as_bytes(), &node.keys)
}

/// Reads a table of the catalog, whose rows are the places.
pub fn table(rows: &serde_json::Map<String, Value>, node: &Sideload) -> Content {
    let mut content = Content::default();
    for (place, values) in rows.iter().filter_map(|(place, row)| Some((place, row.as_object()?))) {
        content.add(place, of_object(values), &node.keys);
    }
    content
}

/// Reads a mapping of file names to their values. `spelling` is the corresponding part of [`Document::spelling`].
pub fn inline(places: &Value, spelling: &Value, node: &Sideload) -> Result<Content, String> {
    let mut places = places.clone();
    for (place, values) in places.as_object_mut().into_iter().flatten() {
        for key in &node.string_keys {
            if let Some(value) = values.get_mut(key) {
                files::respell(value, &spelling[place][key]);
            }
        }
    }
    Content::of_places(places.to_string().as_bytes(), &node.keys)
}

/// Warns about the unquoted values that stay as written here, while Kapacitor turns them into another string.
fn ambiguous_values(file: &Document, node: &Sideload) -> Vec<String> {
    let warning = |key: &String| {
        let converted = match file.values.get(key)? {
            Value::Bool(truth) => truth.to_string(),
            Value::Number(number) => number.as_f64()?.to_string(),
            _ => return None,
        };
        let written = file.spelling[key].as_str().filter(|written| *written != converted)?;
        Some(format!(
            "{key} is read as '{written}', but as '{converted}' by Kapacitor: write the one you mean in quotes"
        ))
    };
    node.string_keys.iter().filter_map(warning).collect()
}

fn named(path: &Path, error: &std::io::Error) -> String {
    let text = error.to_string();
    // As Go words it: without the number.
    let text = text.split(" (os error").next().unwrap_or_default();
    let (first, rest) = text.split_at(text.chars().next().map_or(0, char::len_utf8));
    format!("{}: {}{rest}", path.display(), first.to_lowercase())
}

/// Reads the files below a directory in the order of their names, and follows links.
struct Walk<'w> {
    root: &'w Path,
    node: &'w Sideload,
    content: Content,
    /// The canonical paths of the directories that are being read, to detect cycles.
    ancestors: Vec<PathBuf>,
    bytes_left: u64,
    files_left: usize,
}

impl Walk<'_> {
    fn directory(&mut self, path: &Path) -> Result<(), String> {
        let canonical = path.canonicalize().map_err(|error| named(path, &error))?;
        if self.ancestors.contains(&canonical) {
            return Ok(());
        }
        if self.ancestors.len() >= DEPTH_MAX {
            return Err(format!("{}: directories are nested more than {DEPTH_MAX} deep", path.display()));
        }

        let entries = std::fs::read_dir(path).and_then(Iterator::collect::<Result<Vec<_>, _>>);
        let mut entries = entries.map_err(|error| named(path, &error))?;

        // Such as `.git`, and the `..data` of a Kubernetes volume.
        let hidden: &[u8] = if self.ancestors.is_empty() { b"." } else { b".." };
        entries.retain(|entry| !entry.file_name().as_encoded_bytes().starts_with(hidden));
        entries.sort_by_key(std::fs::DirEntry::file_name);
        self.ancestors.push(canonical);

        for path in entries.iter().map(std::fs::DirEntry::path) {
            let left = self.files_left.checked_sub(1);
            self.files_left = left.ok_or_else(|| format!("there are more than {FILES_MAX} files"))?;
            if path.is_dir() {
                self.directory(&path)?;
            } else {
                self.file(&path)?;
            }
        }

        self.ancestors.pop();
        Ok(())
    }

    fn file(&mut self, path: &Path) -> Result<(), String> {
        let mut file = self.read(path)?;
        file.warnings.extend(ambiguous_values(&file, self.node));
        file.respell(|key| self.node.string_keys.iter().any(|string_key| string_key == key));
        for warning in &file.warnings {
            tracing::warn!(file = %path.display(), warning, "part of a sideload file may be misread");
        }
        let place = path.strip_prefix(self.root).unwrap_or(path).to_string_lossy();
        self.content.add(&place, of_object(&file.values), &self.node.keys);
        Ok(())
    }

    fn read(&mut self, path: &Path) -> Result<Document, String> {
        let shown = path.display().to_string();
        let failed = |what: &str, why: String| format!("failed to {what} {shown:?}: {why}");
        let (parse, parsing): (fn(&str) -> _, _) = match files::extension(path).as_str() {
            "json" => (Document::from_json, "unmarshal json values"),
            "yaml" | "yml" => (yaml::parse, "unmarshal yaml values"),
            // It is a place without values, as in Kapacitor.
            _ => return Ok(Document::default()),
        };

        let file = files::open(path).map_err(|why| failed("open values file", why.to_string()))?;
        let mut bytes = Vec::new();
        let got = file.take(self.bytes_left + 1).read_to_end(&mut bytes);
        got.map_err(|error| failed("read values file", error.to_string()))?;

        let too_large = || format!("the files of the source have more than {} MB together", BYTES_MAX >> 20);
        self.bytes_left = self.bytes_left.checked_sub(bytes.len() as u64).ok_or_else(too_large)?;
        let text = files::decode(&bytes).map_err(|error| failed("read values file", error.to_string()))?;
        parse(&text).map_err(|error| failed(parsing, error.to_string()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pipeline::nodes::sideload::{Datum, Source};
    use std::os::unix::fs::symlink;

    fn node(keys: &[&str], string_keys: &[&str]) -> Sideload {
        let owned = |keys: &[&str]| keys.iter().map(|key| (*key).to_owned()).collect();
        let source = Source::Directory(String::new());
        Sideload { node: "sideload2".into(), source, keys: owned(keys), string_keys: owned(string_keys) }
    }

    fn at(dir: &Path, name: &str, text: &str) {
        let path = dir.join(name);
        std::fs::create_dir_all(path.parent().expect("a directory")).expect("it is made");
        std::fs::write(path, text).expect("it is written");
    }

    #[test]
    fn directories_are_read_recursively() {
        let dir = tempfile::tempdir().expect("a directory");
        at(dir.path(), "host/a.yml", "v: 1\nother: 2\n");
        at(dir.path(), "host/b.json", r#"{"v":"x","w":[1]}"#);
        at(dir.path(), "all.yaml", "");
        at(dir.path(), "readme.txt", "v: 1");

        let content = directory(dir.path(), &node(&["v", "w"], &[])).expect("it reads");
        let places: Vec<&str> = content.places().into_iter().collect();
        assert_eq!(places, ["all.yaml", "host/a.yml", "host/b.json", "readme.txt"]);

        let of = |place: &str, key: &str| content.lookup(&[place.to_owned()], key).cloned();
        assert_eq!(of("host/a.yml", "v"), Some(Datum::Number(1.0)));
        assert_eq!(of("host/a.yml", "other"), None);
        assert_eq!(of("host/b.json", "v"), Some(Datum::Text("x".into())));
        assert_eq!(of("host/b.json", "w"), Some(Datum::List));
        assert_eq!(of("readme.txt", "v"), None);
    }

    #[test]
    fn errors_name_their_file() {
        for (name, text, expected) in [
            ("a.yml", "v: 1\nv: 2", "appears twice"),
            ("a.json", "{", "failed to unmarshal json values"),
            ("a.yml", "v: [", "failed to unmarshal yaml values"),
            ("a.yml", "- 1", "failed to unmarshal yaml values"),
        ] {
            let dir = tempfile::tempdir().expect("a directory");
            at(dir.path(), name, text);
            let error = directory(dir.path(), &node(&[], &[])).expect_err(name);
            assert!(error.contains(expected) && error.contains(name), "{error}");
        }

        let dir = tempfile::tempdir().expect("a directory");
        assert!(directory(&dir.path().join("none"), &node(&[], &[])).is_err());

        at(dir.path(), "a.yml", "v: 1");
        assert!(
            directory(&dir.path().join("a.yml"), &node(&[], &[]))
                .expect_err("not a directory")
                .contains("must be a directory")
        );
    }

    #[test]
    fn pipes_and_devices_do_not_hold_up_a_task() {
        let dir = tempfile::tempdir().expect("a directory");
        let pipe = |name: &str| {
            let made = std::process::Command::new("mkfifo").arg(dir.path().join(name)).status();
            assert!(made.expect("mkfifo").success());
        };

        // A file with an unknown extension is not opened.
        pipe("pipe");
        assert!(directory(dir.path(), &node(&[], &[])).is_ok());

        pipe("a.yml");
        let error = directory(dir.path(), &node(&[], &[])).expect_err("a pipe");
        assert!(error.contains("a.yml") && error.contains("not a regular file"), "{error}");

        std::fs::remove_file(dir.path().join("a.yml")).expect("it was there");
        symlink("/dev/zero", dir.path().join("b.json")).expect("a link");
        let error = directory(dir.path(), &node(&[], &[])).expect_err("a device");
        assert!(error.contains("b.json") && error.contains("not a regular file"), "{error}");
    }

    #[test]
    fn sources_without_bounds_are_refused() {
        let dir = tempfile::tempdir().expect("a directory");
        let file = std::fs::File::create(dir.path().join("a.yml")).expect("a file");
        file.set_len(BYTES_MAX + 1).expect("it grows");
        assert!(
            directory(dir.path(), &node(&[], &[])).expect_err("it is too large").contains("more than 64 MB")
        );
    }

    #[test]
    fn values_are_read_by_the_type_of_their_target() {
        let text = |text: &str| Datum::Text(text.to_owned());
        for (written, typed, string) in [
            ("NO", Datum::Bool(false), text("NO")),
            ("yes", Datum::Bool(true), text("yes")),
            ("007", Datum::Number(7.0), text("007")),
            ("017", Datum::Number(15.0), text("017")),
            ("1.10", Datum::Number(1.1), text("1.10")),
            ("1_000 # many", Datum::Number(1000.0), text("1_000")),
            ("0x1f", Datum::Number(31.0), text("0x1f")),
            ("1e3", Datum::Number(1000.0), text("1e3")),
            ("1234e567", text(".inf"), text("1234e567")),
            ("89014103211118510720", Datum::Number(8.901_410_321_111_851e19), text("89014103211118510720")),
            ("&anchor -3", Datum::Number(-3.0), text("-3")),
            ("'it''s'", text("it's"), text("it's")),
            ("2020-01-02", text("2020-01-02"), text("2020-01-02")),
            (">-\n  one\n  two", text("one two"), text("one two")),
            ("{a: 1}", Datum::Map, Datum::Map),
        ] {
            let dir = tempfile::tempdir().expect("a directory");
            at(dir.path(), "a.yml", &format!("v: {written}\n"));
            for (string_keys, expected) in [(&[][..], typed), (&["v"], string)] {
                let content = directory(dir.path(), &node(&["v"], string_keys)).expect(written);
                assert_eq!(content.lookup(&["a.yml".to_owned()], "v"), Some(&expected), "{written}");
            }
        }
    }

    #[test]
    fn strings_that_kapacitor_reads_differently_get_a_warning() {
        let file = yaml::parse("a: yes\nb: 90.0\nc: true\nd: 90\ne: '90.0'\ntyped: yes\n").expect("YAML");
        let keys = ["a", "b", "c", "d", "e", "missing", "typed"];
        let expected = [
            "a is read as 'yes', but as 'true' by Kapacitor: write the one you mean in quotes",
            "b is read as '90.0', but as '90' by Kapacitor: write the one you mean in quotes",
        ];
        assert_eq!(ambiguous_values(&file, &node(&keys, &keys[..6])), expected);
    }

    #[test]
    fn a_volume_of_kubernetes_with_files_from_windows() {
        let dir = tempfile::tempdir().expect("a directory");
        at(dir.path(), "..2026_01_01/host/a.JSON", "\u{feff}{\"v\": 1}\r\n");
        at(dir.path(), ".DS_Store", "");
        symlink("..2026_01_01", dir.path().join("..data")).expect("a link");
        symlink("..data/host", dir.path().join("host")).expect("a link");
        symlink(".", dir.path().join("cycle")).expect("a link");

        for (root, place) in [("", "host/a.JSON"), ("host", "a.JSON")] {
            let content = directory(&dir.path().join(root), &node(&["v"], &[])).expect("it is read");
            assert_eq!(Vec::from_iter(content.places()), [place]);
            assert_eq!(content.lookup(&[place.to_owned()], "v"), Some(&Datum::Number(1.0)));
        }
    }
}
