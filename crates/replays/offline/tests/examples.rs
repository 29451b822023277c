//! The rule tests of the manual's scripts, of the library and of Kapacitor's guides, pass.

use offline::suite::{Coverage, Suite, find};
use std::path::{Path, PathBuf};

fn directory() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs/examples")
}

#[test]
fn scripts_of_the_manual_do_what_it_says() {
    let mut failed = String::new();
    for path in
        find(&[directory(), Path::new(env!("CARGO_MANIFEST_DIR")).join("library")]).expect("the examples")
    {
        let suite = Suite::read(&path).unwrap_or_else(|error| panic!("{error}"));
        for case in &suite.cases {
            let outcome = suite.run(case, &mut Coverage::default()).unwrap_or_else(|error| panic!("{error}"));
            if !outcome.passed() {
                failed += &format!("{}: {}\n{}", path.display(), case.name, outcome.explain());
            }
        }
    }

    assert!(failed.is_empty(), "\n{failed}");
}
