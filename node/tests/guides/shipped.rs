//! The commands in the manual of the last release still print what it says. `tools/upgrade/shipped.py` records that manual.

use super::manual::{MANUAL_DIR, blocks_up_to, follow_blocks, pages_in};
use super::script::Block;
use crate::surface::source;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

#[test]
fn the_manual_of_the_last_release_still_holds() {
    let files = unpack();
    let released = pages_with_commands(&files.path().join("docs/manual"));
    assert!(!released.is_empty(), "the release has no page with commands");

    // `manual.rs` follows the current pages, and most released ones have the same steps.
    let current = pages_with_commands(Path::new(MANUAL_DIR));
    let mut followed: BTreeSet<String> = current.iter().map(|page| steps(&blocks_up_to(page))).collect();
    for page in released {
        let blocks = blocks_up_to(&page);
        if followed.insert(steps(&blocks)) {
            follow_blocks(&blocks);
        }
    }
}

fn unpack() -> tempfile::TempDir {
    let directory = tempfile::tempdir().expect("a directory");
    let archive = source::path("tools/upgrade/shipped.tar.gz");
    let status = Command::new("tar").arg("-xf").arg(&archive).arg("-C").arg(directory.path()).status();
    assert!(status.expect("tar starts").success(), "cannot unpack {}", archive.display());
    directory
}

fn pages_with_commands(manual: &Path) -> BTreeSet<PathBuf> {
    let has_commands =
        |page: &Path| std::fs::read_to_string(page).expect("a page").contains("\n```console\n");
    pages_in(manual).into_iter().filter(|path| has_commands(path)).collect()
}

/// A page without its prose.
fn steps(blocks: &[Block]) -> String {
    blocks.iter().flat_map(|block| [block.words.join(" "), block.text.clone()]).collect()
}
