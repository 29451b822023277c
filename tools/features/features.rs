//! Partial builds must enable the same features of dependencies as a build of all tests. If one does not, add the crate
//! that enables the missing feature to this package's dependencies.

use std::collections::BTreeSet;
use std::process::Command;

/// The third-party crates of a selection, each with its features.
fn dependencies(selection: &str) -> BTreeSet<String> {
    let output = Command::new(env!("CARGO"))
        .args(["tree", "--offline", "--prefix", "none", "--format", "{p} {f}"])
        .args(selection.split(' '))
        .output()
        .expect("cargo starts");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

    let text = String::from_utf8(output.stdout).expect("UTF-8");
    let third_party = text.lines().filter(|line| !line.starts_with("farad-"));
    third_party.map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

fn assert_shared(selection: &str) {
    let differing = &dependencies(selection) - &dependencies("--workspace");
    assert!(differing.is_empty(), "`{selection}` compiles these again: {differing:#?}");
}

#[test]
fn make_run_shares_its_dependencies_with_the_tests() {
    assert_shared("--workspace --no-default-features --edges no-dev");
}

#[test]
fn selected_tests_share_their_dependencies_with_all_tests() {
    // FEATURE_PACKAGES in tools/ci/testrun/build.py.
    assert_shared("-p farad-features -p farad-node -p farad-exporter");
}
