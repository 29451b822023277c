//! Simulated Raft groups of several members in one process, on the real log and state. The network delays,
//! cuts and breaks connections, while members crash and come back. Invariants are checked all the time: all
//! members apply the same entries, nothing acknowledged is lost, a term has one leader, a proposer's order is
//! kept, and reads see what was acknowledged.
//!
//! `FARAD_SEEDS=300` tries more seeds than usual, `FARAD_SEED=17` just that one.

mod member;
mod oracle;
mod recorder;
mod story;
mod voters;

use futures::StreamExt;

use self::story::Story;

/// Number of seeds without `FARAD_SEEDS`.
fn default_seeds() -> u64 {
    if test_support::is_full_run() { 30 } else { 12 }
}

/// Clusters that run concurrently. They spend most of the time waiting.
const CONCURRENT_CLUSTERS: usize = 6;

fn variable(name: &str) -> Option<u64> {
    std::env::var(name).ok()?.parse().ok()
}

/// Returns the seed, the number of acknowledged proposals, the number of members that got a snapshot, and the
/// violations.
async fn play(seed: u64) -> (u64, usize, usize, Vec<String>) {
    let mut story = Story::begin(seed).await;
    story.unfold(40).await;
    story.end().await;
    let installed = story.members.iter().filter(|member| member.disk.was_installed()).count();
    (seed, story.oracle.acknowledged_count(), installed, story.oracle.violations())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn whatever_happens_the_members_agree_and_nothing_acknowledged_is_lost() {
    let seeds = match variable("FARAD_SEED") {
        Some(seed) => seed..seed + 1,
        None => 0..variable("FARAD_SEEDS").unwrap_or_else(default_seeds),
    };
    let is_single_seed = seeds.end - seeds.start == 1;
    let played = futures::stream::iter(seeds)
        .map(|seed| tokio::spawn(play(seed)))
        .buffer_unordered(CONCURRENT_CLUSTERS);
    let played: Vec<_> = played.map(|played| played.expect("a seed panicked")).collect().await;
    let wrong: Vec<_> = played.iter().filter(|(.., violations)| !violations.is_empty()).collect();
    assert!(wrong.is_empty(), "{wrong:#?}");

    if !is_single_seed {
        // Runs in which nothing happens would pass, too.
        let acknowledged: usize = played.iter().map(|(_, acknowledged, ..)| acknowledged).sum();
        let installed: usize = played.iter().map(|(_, _, installed, _)| installed).sum();
        assert!(acknowledged > played.len() * 50, "only {acknowledged} proposals were acknowledged");
        assert!(installed > 0, "nobody ever got a snapshot");
    }
}
