//! Checks of the repository itself: the rules of ARCHITECTURE.md that no compiler knows. Each test
//! collects all violations, so that one run shows them all.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use test_support::checkout::{package_directory, root};

/// The packages in the order of the data flow. Each may use only those before it.
const DATA_FLOW: &str = "stored test-support simulator gofmt limits model line inputs tick lambda influxql template prometheus-rules promql pipeline flux alert-types routing alerting timeline catalog convert files http-client influx aws scaler config chart handler ide store raft-log recording replay sideload proto udf offline cluster test-network shard migrate status effects member inspect notifier isolation test-cluster engine jobs listeners test-engine scraper watchdog api-types insight console-pages auth api console-routes pipeline-cases kapacitor-db node cli";

/// Third-party crates that one package alone may name: replacing them must stay a matter of one crate.
const OWNED: [(&str, &str); 11] = [
    ("promql-parser", "promql"),
    ("plotters", "chart"),
    ("lettre", "handler"),
    ("rskafka", "handler"),
    ("rumqttc-v4-next", "handler"),
    ("rocksdb", "store"),
    ("axum", "api"),
    ("hyper", "api"),
    ("openraft", "cluster"),
    ("foca", "cluster"),
    ("rmp-serde", "stored"),
];

/// Dependencies that the order above would allow, but that would make an edit rebuild far more.
const FORBIDDEN: [(&str, &str); 2] = [("cluster", "farad-catalog"), ("shard", "farad-cluster")];

/// Crates whose results depend only on their input.
const PURE: &str = "stored gofmt status model line inputs tick lambda influxql template prometheus-rules promql pipeline flux alert-types routing alerting timeline catalog convert ide console-pages";

/// Names that a pure crate must not use, in code without white space. Callers pass the current time and the
/// time zone of the system.
const IMPURE: &str = "std::fs std::net std::thread std::env std::process Instant SystemTime rand:: tokio Timestamp::now ZonedDateTime::now TimeZone::system";

/// Blank lines are not counted, so that the limit does not reward dense code.
const LINES_MAX: usize = 700;

/// Larger files do not belong in the repository.
const BYTES_MAX: usize = 500_000;

pub(crate) fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("cannot read {}: {error}", path.display()))
}

/// Every file below `dir` with that ending, except in build and hidden directories.
fn files(dir: &Path, ending: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let entries = fs::read_dir(dir).unwrap_or_else(|error| panic!("cannot list {}: {error}", dir.display()));
    for path in entries.map(|entry| entry.expect("a readable directory").path()) {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if path.is_dir() && name != "target" && !name.starts_with('.') {
            found.extend(files(&path, ending));
        } else if name.ends_with(ending) {
            found.push(path);
        }
    }

    found.sort();
    found
}

pub(crate) fn none(wrong: &[String]) {
    assert!(wrong.is_empty(), "\n{}\n", wrong.join("\n"));
}

/// The dependencies that a manifest names, each with its table.
fn dependencies(manifest: &str) -> Vec<(String, String)> {
    let mut table = String::new();
    let mut found = Vec::new();
    for line in manifest.lines().map(str::trim) {
        if let Some(header) = line.strip_prefix('[') {
            table = header.trim_end_matches(']').to_owned();
        } else if table.ends_with("dependencies") && !line.starts_with('#') {
            let name = line.split(['.', '=', ' ']).next().unwrap_or_default();
            found.push((table.clone(), name.to_owned()));
        }
    }
    found
}

#[test]
fn every_package_uses_only_what_stands_upstream() {
    let mut wrong = Vec::new();
    let packages: Vec<&str> = DATA_FLOW.split(' ').collect();
    for (at, package) in packages.iter().enumerate() {
        for (table, name) in dependencies(&read(&package_directory(package).join("Cargo.toml"))) {
            let own = name.strip_prefix("farad-").map(|own| packages.iter().position(|other| *other == own));
            // Any test may use the kits for cases and for clusters. The simulation of `engine` also calls the crates built on it.
            let is_backend =
                *package == "engine" && ["farad-insight", "farad-jobs", "farad-listeners"].contains(&&*name);

            // The tests of `alerting` apply commands to a catalog.
            let is_catalog = *package == "alerting" && name == "farad-catalog";

            // Some tests of `api` compare a page of the console with the API.
            let is_console = *package == "api" && name == "farad-console-routes";
            let for_tests = table == "dev-dependencies"
                && ([
                    "farad-pipeline-cases",
                    "farad-test-cluster",
                    "farad-test-engine",
                    "farad-test-network",
                ]
                .contains(&&*name)
                    || is_backend
                    || is_catalog
                    || is_console);

            if own.is_some_and(|place| place.is_none_or(|place| place >= at)) && !for_tests {
                wrong.push(format!("{package} must not use {name}: it is not upstream of it"));
            }
            if FORBIDDEN.contains(&(package, &name)) {
                wrong.push(format!("{package} must not use {name}: edits would rebuild too much"));
            }
            if OWNED.iter().any(|(owned, owner)| *owned == name && owner != package) {
                wrong.push(format!("{package} must not use {name}: another package keeps it to itself"));
            }
        }
    }

    // Besides the crates: proto, cli and node.
    let present = ["crates", "testing"].map(|dir| files(&root().join(dir), "Cargo.toml")).concat().len() + 3;
    assert_eq!(packages.len(), present, "a package is missing in DATA_FLOW");
    none(&wrong);
}

#[test]
fn the_build_settings_disable_no_test_and_no_assertion() {
    let workspace = read(&root().join("Cargo.toml"));
    let mut wrong = Vec::new();

    for package in DATA_FLOW.split(' ') {
        let manifest: toml::Table =
            read(&package_directory(package).join("Cargo.toml")).parse().expect("a manifest");
        let source: String =
            files(&package_directory(package).join("src"), ".rs").iter().map(|path| read(path)).collect();

        let runs_unit_tests = manifest.get("lib").and_then(|lib| lib.get("test")?.as_bool()).unwrap_or(true);
        if !runs_unit_tests && (source.contains("#[test]") || source.contains("#[tokio::test")) {
            wrong.push(format!("{package} has unit tests: remove `test = false` from its manifest"));
        }

        let setting = format!("farad-{package}.debug-assertions = true");
        if source.contains("debug_assert") && !workspace.contains(&setting) {
            wrong.push(format!("{package} has debug assertions: add `{setting}` to [profile.dev.package]"));
        }
    }
    none(&wrong);
}

/// The code of a file as the binary has it: without comments, tests and white space.
fn code(text: &str) -> String {
    let mut code = String::new();
    let mut lines = text.lines();
    while let Some(line) = lines.next() {
        if line.trim() == "#[cfg(test)]" {
            skip_item(line, &mut lines);
        } else if !line.trim_start().starts_with("//") {
            code.extend(line.chars().filter(|c| !c.is_whitespace()));
        }
    }
    code
}

/// Skips the item that an attribute belongs to, up to the closing bracket that is indented like the attribute,
/// as rustfmt does it.
pub(crate) fn skip_item<'a>(attribute: &str, lines: &mut impl Iterator<Item = &'a str>) {
    let depth = attribute.len() - attribute.trim_start().len();
    for line in lines {
        let ends = line.len() - line.trim_start().len() == depth && line.ends_with(['}', ';']);
        if ends && !line.trim_start().starts_with("#[") {
            return;
        }
    }
}

/// The names of [`IMPURE`] in the code, also from within `use std::{..}`.
fn impurities(code: &str) -> Vec<&'static str> {
    let grouped: Vec<&str> =
        code.split("usestd::{").skip(1).filter_map(|rest| rest.split(';').next()).collect();
    let in_group = |word: &str| {
        let module = word.strip_prefix("std::");
        module.is_some_and(|module| {
            grouped.iter().any(|g| g.split(['{', '}', ',', ':']).any(|part| part == module))
        })
    };

    let starts_word = |at: usize| !code[..at].ends_with(|c: char| c.is_alphanumeric() || c == '_');
    let named = |word: &str| code.match_indices(word).any(|(at, _)| starts_word(at));
    IMPURE.split(' ').filter(|word| named(word) || in_group(word)).collect()
}

#[test]
fn pure_crates_look_at_nothing_but_their_input() {
    let mut wrong = Vec::new();
    for package in PURE.split(' ') {
        for path in files(&package_directory(package).join("src"), ".rs") {
            let stem = path.file_stem().unwrap_or_default().to_string_lossy();
            if stem != "tests" && !stem.ends_with("_tests") && !path.iter().any(|part| part == "tests") {
                let found = impurities(&code(&read(&path)));
                wrong.extend(found.iter().map(|word| format!("{} names {word}", path.display())));
            }
        }
    }
    none(&wrong);
}

#[test]
fn the_check_of_purity_sees_what_it_should() {
    let impure = "use std::{collections::BTreeMap,\n    fs};\nfn f() {\n    std::thread :: sleep(x);\n}\n";
    assert_eq!(impurities(&code(impure)), ["std::fs", "std::thread"]);
    assert_eq!(impurities(&code("use std::time::{Duration, Instant};\n")), ["Instant"]);
    let pure =
        "// std::fs\nfn operand::<T>() {}\n#[cfg(test)]\nmod tests {\n    use std::fs;\n}\nfn g() {}\n";
    assert_eq!((impurities(&code(pure)), code(pure).ends_with("fng(){}")), (vec![], true));
}

#[test]
fn every_source_file_says_what_it_is_and_is_short() {
    let mut wrong = Vec::new();
    for path in files(&root(), ".rs") {
        let text = read(&path);
        let lines = text.lines().filter(|line| !line.is_empty()).count();
        if !text.starts_with("//!") {
            wrong.push(format!("{} must begin with //! and what it is", path.display()));
        }
        if lines > LINES_MAX {
            wrong.push(format!("{} has {lines} lines, {LINES_MAX} are allowed: split it", path.display()));
        }
    }
    none(&wrong);
}

#[test]
fn every_node_has_a_case_file() {
    let cases: Vec<(String, String)> = files(&root().join("crates/tasks/pipeline/cases"), ".md")
        .into_iter()
        .map(|path| {
            (path.file_stem().unwrap_or_default().to_string_lossy().replace(['-', '_'], ""), read(&path))
        })
        .collect();

    // A page may cover a family, as state.md and influxql-*.md do, and a node may have several pages, such as
    // alert-levels.md.
    let covers = |stem: &str, name: &str| {
        name.starts_with(stem) || stem.starts_with(name) || stem.starts_with("influxql")
    };

    let missing = pipeline::nodes::all().filter(|kind| {
        let name = kind.name.to_lowercase();
        let call = format!("|{}(", kind.name);
        !cases.iter().any(|(stem, text)| covers(stem, &name) && text.contains(&call))
    });

    let missing: Vec<String> = missing
        .map(|kind| format!("|{}() has no case file in crates/tasks/pipeline/cases", kind.name))
        .collect();
    none(&missing);
}

/// The manual's screenshots. `node/tests/console.rs` takes them.
const PICTURES: &str = "docs/manual/pictures/";

/// Data directories that released builds wrote.
const STORED: &str = "tools/upgrade/stored/";

/// The reason why a file does not belong in the repository.
fn unfit(name: &str, contents: &[u8]) -> Option<&'static str> {
    let is_picture = name.starts_with(PICTURES) && contents.starts_with(b"\x89PNG\r\n");
    let is_archive = name.starts_with(STORED) && contents.starts_with(b"\xfd7zXZ");
    match contents {
        _ if contents.contains(&0) && !is_picture && !is_archive => Some("is binary"),
        _ if contents.len() > BYTES_MAX => Some("is too large"),
        _ => None,
    }
}

#[test]
fn the_repository_has_no_binary_and_no_large_files() {
    for (name, contents, expected) in [
        ("a", &b"SQLite format 3\0"[..], Some("is binary")),
        ("a", b"text\n", None),
        ("a.png", b"\x89PNG\r\n\0", Some("is binary")),
        ("docs/manual/pictures/a.png", b"\x89PNG\r\n\0", None),
        ("docs/manual/pictures/a.png", b"SQLite format 3\0", Some("is binary")),
        ("a", &vec![b' '; BYTES_MAX + 1], Some("is too large")),
    ] {
        assert_eq!(unfit(name, contents), expected, "{name}");
    }

    // A copy without its history tracks nothing.
    if !root().join(".git").exists() {
        return;
    }

    // The repository may belong to another user, as in a container or with sudo.
    let arguments = ["-c", "safe.directory=*", "ls-files", "-z"];
    let listed = Command::new("git").args(arguments).current_dir(root()).output();
    let listed = listed.expect("git lists the tracked files");
    assert!(listed.status.success(), "git ls-files: {}", String::from_utf8_lossy(&listed.stderr));

    let names = String::from_utf8(listed.stdout).expect("names are UTF-8");
    let mut wrong = Vec::new();
    for name in names.split_terminator('\0') {
        // A file that is being removed is still listed.
        let Ok(contents) = fs::read(root().join(name)) else { continue };
        wrong.extend(unfit(name, &contents).map(|why| format!("{name} {why}: git rm --cached {name}")));
    }
    none(&wrong);
}

#[test]
fn the_code_of_each_protocol_is_made_from_its_present_schema() {
    for path in files(&root().join("proto/proto"), ".proto") {
        let name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        let schema = read(&path);
        let code = read(&root().join(format!("proto/src/{name}.rs")));
        let of_code = code.lines().skip_while(|line| !line.starts_with("// "));
        let of_code = of_code.take_while(|line| line.starts_with("//"));
        let same = schema.lines().map(|line| format!("// {line}").trim_end().to_owned()).eq(of_code);
        assert!(
            same && !schema.is_empty(),
            "proto/src/{name}.rs was made from another {name}.proto: make proto"
        );
    }
}
