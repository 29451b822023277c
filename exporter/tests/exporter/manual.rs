//! The examples of docs/manual/inputs/docker-stats-exporter.md, so that tests run them verbatim.

use std::path::Path;

/// The indented block that contains a string, without its indentation.
pub fn example(containing: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/manual/inputs/docker-stats-exporter.md");
    let text = std::fs::read_to_string(path).expect("the manual");
    let mut blocks = vec![String::new()];
    for line in text.lines() {
        match line.strip_prefix("    ") {
            Some(code) => blocks.last_mut().expect("a block").extend([code, "\n"]),
            // An empty line may be part of a script.
            None if line.is_empty() => blocks.last_mut().expect("a block").push('\n'),
            None => blocks.push(String::new()),
        }
    }

    let block = blocks.into_iter().find(|block| block.contains(containing));
    block.unwrap_or_else(|| panic!("the manual has no example with {containing:?}"))
}
