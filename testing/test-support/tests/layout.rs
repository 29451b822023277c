//! Every Rust file in a `tests/` directory is compiled. With `autotests = false`, Cargo silently ignores a file
//! that no `mod` line names.

use std::fs;
use std::path::{Path, PathBuf};
use test_support::checkout::{entries, package_directories, root};

fn rust_files(dir: &Path) -> Vec<PathBuf> {
    let below = |path: PathBuf| if path.is_dir() { rust_files(&path) } else { vec![path] };
    entries(dir)
        .into_iter()
        .flat_map(below)
        .filter(|path| path.extension().is_some_and(|e| e == "rs"))
        .collect()
}

/// The files in the package's `tests/` that are neither the root of a test binary nor reachable from one.
fn unused_files(package: &Path) -> Vec<PathBuf> {
    let Ok(manifest) = fs::read_to_string(package.join("Cargo.toml")) else { return Vec::new() };
    let tests = package.join("tests");
    let mut unused = rust_files(&tests);
    let declared = manifest.lines().filter_map(|line| line.strip_prefix("path = \"")?.strip_suffix('"'));
    let mut roots: Vec<PathBuf> = declared.map(|path| package.join(path)).collect();
    if !manifest.contains("autotests = false") {
        roots.extend(entries(&tests).into_iter().map(|p| if p.is_dir() { p.join("main.rs") } else { p }));
    }

    // Each file comes with the directory of its submodules.
    let mut pending: Vec<_> = roots.into_iter().map(|root| (root.with_file_name(""), root)).collect();
    while let Some((dir, file)) = pending.pop() {
        let Some(index) = unused.iter().position(|path| *path == file) else { continue };
        unused.remove(index);
        for line in fs::read_to_string(&file).expect("a readable file").lines() {
            let line = line.trim_start_matches("pub(crate) ").trim_start_matches("pub ");
            if let Some(name) = line.strip_prefix("mod ").and_then(|rest| rest.strip_suffix(';')) {
                pending.push((dir.join(name), dir.join(format!("{name}.rs"))));
                pending.push((dir.join(name), dir.join(name).join("mod.rs")));
            }
        }
    }
    unused
}

#[test]
fn every_test_file_is_compiled() {
    let packages = package_directories();
    assert!(packages.contains(&root().join("crates/server/engine")));
    let unused: Vec<PathBuf> = packages.iter().flat_map(|package| unused_files(package)).collect();
    assert!(unused.is_empty(), "these files never run; add `mod` lines to tests/main.rs: {unused:#?}");
}

#[test]
fn a_file_without_a_mod_line_is_reported() {
    let package = tempfile::tempdir().expect("a directory");
    for (path, text) in [
        ("Cargo.toml", "autotests = false\n[[test]]\npath = \"tests/main.rs\"\n"),
        ("tests/main.rs", "mod a;\nmod b;\n// mod forgotten;\n"),
        ("tests/a.rs", "pub mod inner;\n"),
        ("tests/a/inner.rs", ""),
        ("tests/b/mod.rs", ""),
        ("tests/forgotten.rs", ""),
    ] {
        let path = package.path().join(path);
        fs::create_dir_all(path.parent().expect("a parent")).expect("a directory");
        fs::write(path, text).expect("a file");
    }

    assert_eq!(unused_files(package.path()), [package.path().join("tests/forgotten.rs")]);
}
