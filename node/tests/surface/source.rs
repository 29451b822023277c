//! Reads the repository's files, for what the binaries do not reveal.

use regex::Regex;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// The absolute form of a path in the repository.
pub fn path(relative: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(relative)
}

pub fn read(relative: &str) -> String {
    fs::read_to_string(path(relative)).unwrap_or_else(|error| panic!("cannot read {relative}: {error}"))
}

/// The sorted files below a directory that end in `suffix`, except tests and hidden files.
pub fn files(directory: &str, suffix: &str) -> Vec<String> {
    let entries = fs::read_dir(path(directory)).unwrap_or_else(|error| panic!("{directory}: {error}"));
    let mut found = Vec::new();
    for entry in entries.map(|entry| entry.expect("a directory entry")) {
        let name = entry.file_name().to_string_lossy().into_owned();
        let is_test = ["test", "bench", "golden"].iter().any(|start| name.starts_with(start));
        if is_test || name.ends_with("_tests.rs") || name.starts_with('.') {
            continue;
        }

        if entry.path().is_dir() {
            found.extend(files(&format!("{directory}/{name}"), suffix));
        } else if name.ends_with(suffix) {
            found.push(format!("{directory}/{name}"));
        }
    }

    found.sort();
    found
}

/// A Rust file without comment lines and without the unit tests at its end.
pub fn code(relative: &str) -> String {
    let text = read(relative);
    let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    code.split_inclusive('\n').filter(|line| !line.trim_start().starts_with("//")).collect()
}

/// The `N` groups of every match.
pub fn captures<const N: usize>(pattern: &str, text: &str) -> Vec<[String; N]> {
    let regex = Regex::new(pattern).expect("a valid pattern");
    let groups = |found: regex::Captures<'_>| {
        std::array::from_fn(|at| found.get(at + 1).map_or("", |group| group.as_str()).to_owned())
    };
    regex.captures_iter(text).map(groups).collect()
}

/// The environment variables that are not derived from configuration keys, as `READER NAME`.
pub fn environment_variables() -> BTreeSet<String> {
    // A name is recognized by the call that reads it, or by its prefix.
    let pattern = concat!(
        r#"(?:var|var_os|variable|environment)\("([A-Z][A-Z0-9_]+)"\)|"#,
        r#"(env!\()?"((?:KAPACITOR|FARAD|AWS|GCE|GOOGLE|KUBERNETES|DOCKER)_[A-Z0-9_]*[A-Z0-9])""#
    );
    let regex = Regex::new(pattern).expect("a valid pattern");
    let mut variables = BTreeSet::new();
    let programs =
        [("server", "crates"), ("server", "node/src"), ("cli", "cli/src"), ("exporter", "exporter/src")];

    for (reader, directory) in programs {
        // That file lists the variables that the configuration ignores.
        let is_reader =
            |file: &String| file.contains("/src/") && file != "crates/base/config/src/environment.rs";
        for file in files(directory, ".rs").into_iter().filter(is_reader) {
            let code = code(&file);
            let at_run_time = regex.captures_iter(&code).filter(|found| found.get(2).is_none());
            let names = at_run_time.filter_map(|found| found.get(1).or(found.get(3)));
            variables.extend(names.map(|name| format!("{reader} {}", name.as_str())));
        }
    }

    for (reader, file) in [
        ("image", "deploy/docker/entrypoint.sh"),
        ("image", "deploy/docker/healthcheck.sh"),
        ("compose", "docker-compose.yml"),
        ("systemd", "deploy/systemd/kapacitor.service"),
    ] {
        let names = captures(r"\$\{?((?:KAPACITOR|FARAD)_[A-Z0-9_]+)", &read(file));
        variables.extend(names.iter().map(|[name]| format!("{reader} {name}")));
    }
    variables
}
