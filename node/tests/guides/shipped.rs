//! The commands in the manual of each release still print what it says. `tools/upgrade/shipped.py` records the manuals.

use super::manual::{MANUAL_DIR, blocks_up_to, follow_blocks, pages_in};
use super::script::Block;
use crate::surface::source;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Output that a later release changed on purpose.
struct Change {
    release: &'static str,
    old: &'static str,
    new: &'static str,
}

const CHANGES: &[Change] = &[
    // The heading of a report for people was reworded.
    Change { release: "08c927d9", old: "events  expected  came", new: "events  expected  actual" },
    // A silence does not withhold the recovery of a failure that was sent.
    Change { release: "08c927d9", old: "switched off (silence 11638c02)", new: "switched off" },
    // A new cluster has one shard for each member.
    Change { release: "08c927d9", old: "grep -c ',.*,'\n6\n", new: "grep -c ',.*,'\n3\n" },
    Change { release: "9233c7a7", old: "grep -c ',.*,'\n16\n", new: "grep -c ',.*,'\n3\n" },
    // The library has more templates. The lines of the released ones are unchanged.
    Change {
        release: "9233c7a7",
        old: "$ kapacitor library list\n",
        new: "$ kapacitor library list | grep -E '^(burn_rate|disk_full_soon|error_ratio|silent_host|threshold|week_over_week) '\n",
    },
    Change {
        release: "bd428ea9",
        old: "$ kapacitor library list\n",
        new: "$ kapacitor library list | grep -Ev '^(cpu_usage|field_ratio|histogram_quantile|node_cpu|percentile) '\n",
    },
    // A file without `default_urgency` gets a notice, on standard error.
    Change {
        release: "9233c7a7",
        old: "$ kapacitor routes apply",
        new: "$ 2> notices kapacitor routes apply",
    },
    Change {
        release: "bd428ea9",
        old: "$ kapacitor routes apply",
        new: "$ 2> notices kapacitor routes apply",
    },
    // A report for people has another step, with the latest value and the threshold.
    Change {
        release: "bd428ea9",
        old: "  STOP  condition  It is pending",
        new: "  ok    condition  The latest value …\n  STOP  condition  It is pending",
    },
];

#[test]
fn the_manuals_of_the_releases_still_hold() {
    // `manual.rs` follows the current pages, and most released ones have the same steps.
    let current = pages_with_commands(Path::new(MANUAL_DIR));
    let mut followed: BTreeSet<String> = current.iter().map(|page| steps(&blocks_up_to(page))).collect();
    let mut pages = 0;
    for [release] in source::captures(r"(?m)^(\w+) \d+$", &source::read("tools/upgrade/releases.txt")) {
        let files = unpack(&release);
        for page in pages_with_commands(&files.path().join("docs/manual")) {
            pages += 1;
            let blocks = released_blocks(&release, &page);
            if followed.insert(steps(&blocks)) {
                follow_blocks(&blocks);
            }
        }
    }

    assert!(pages > 0, "no release has a page with commands");
}

fn unpack(release: &str) -> tempfile::TempDir {
    let directory = tempfile::tempdir().expect("a directory");
    let archive = source::path(&format!("tools/upgrade/shipped/{release}.tar.gz"));
    let status = Command::new("tar").arg("-xf").arg(&archive).arg("-C").arg(directory.path()).status();
    assert!(status.expect("tar starts").success(), "cannot unpack {}", archive.display());
    directory
}

fn pages_with_commands(manual: &Path) -> BTreeSet<PathBuf> {
    let has_commands =
        |page: &Path| std::fs::read_to_string(page).expect("a page").contains("\n```console\n");
    pages_in(manual).into_iter().filter(|path| has_commands(path)).collect()
}

fn released_blocks(release: &str, page: &Path) -> Vec<Block> {
    let mut blocks = blocks_up_to(page);
    if blocks.iter().any(needs_promtool)
        && !test_support::has_program("prometheus", "promtool", &["--version"])
    {
        blocks.retain(|block| !needs_promtool(block));
    }

    for block in &mut blocks {
        block.place = format!("{release} {}", block.place);
        for change in CHANGES.iter().filter(|change| change.release == release) {
            block.text = block.text.replace(change.old, change.new);
        }
    }
    blocks
}

fn needs_promtool(block: &Block) -> bool {
    block.text.contains("$ promtool ")
}

/// A page without its prose.
fn steps(blocks: &[Block]) -> String {
    blocks.iter().flat_map(|block| [block.words.join(" "), block.text.clone()]).collect()
}
