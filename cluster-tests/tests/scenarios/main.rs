//! Scenarios: a cluster under load, its faults, and what must hold all the same. Each reads as a timeline.
//! Run one with `cargo test -p farad-cluster-tests --test scenarios -- NAME`.

mod agents;
mod burst;
mod clocks;
mod disks;
mod holding;
mod isolated;
mod kill;
mod looped;
mod managing;
mod membership;
mod memory;
mod network;
mod overrides;
mod pause;
mod queries;
mod quorum;
mod receivers;
mod retries;
mod routing;
mod silence;
mod soak;
mod standalone;
mod stop;

use cluster_tests::runner::{self, Scenario};
use std::process::ExitCode;

/// In the order in which they are run.
const SCENARIOS: [Scenario; 44] = [
    Scenario::new("alone_killed_and_stopped", standalone::killed_and_stopped),
    Scenario::new("alone_with_a_full_disk", standalone::with_a_full_disk),
    Scenario::new("alone_with_clock_jumps", clocks::jumps_alone),
    Scenario::new("alone_short_of_memory", memory::short),
    Scenario::new("rules_of_the_network", network::rules),
    Scenario::new("steady", kill::steady),
    Scenario::new("kill_control_leader", kill::control_leader),
    Scenario::new("kill_shard_leader", kill::shard_leader),
    Scenario::new("kill_topic_owner", kill::topic_owner),
    Scenario::new("kill_follower", kill::follower),
    Scenario::new("kill_twice_in_a_row", kill::twice_in_a_row),
    Scenario::new("sent_again_after_a_lost_quorum", retries::after_a_lost_quorum),
    Scenario::new("kill_all_at_once", kill::all_simultaneously),
    Scenario::new("burst_of_alerts_and_a_kill", burst::of_alerts_and_a_kill),
    Scenario::new("holding_back_across_a_kill", holding::back_across_a_kill),
    Scenario::new("managing_across_kills", managing::across_kills),
    Scenario::new("routing_across_kills", routing::across_kills),
    Scenario::new("overrides_across_a_kill", overrides::across_a_kill),
    Scenario::new("looped_across_a_kill", looped::across_a_kill),
    Scenario::new("silence_across_a_kill", silence::across_a_kill),
    Scenario::new("queries_across_kills", queries::across_kills),
    Scenario::new("agents_across_kills", agents::across_kills),
    Scenario::new("stop_gracefully", stop::gracefully),
    Scenario::new("rolling_restart", stop::rolling_restart),
    Scenario::new("pause_leader", pause::leader),
    Scenario::new("quorum_lost_by_leader", quorum::lost_by_leader),
    Scenario::new("quorum_lost_by_follower", quorum::lost_by_follower),
    Scenario::new("apart_two_of_three_die", isolated::two_of_three_die),
    Scenario::new("apart_either_of_a_pair_dies", isolated::either_of_a_pair_dies),
    Scenario::new("witness", isolated::one_of_two_with_a_witness_dies),
    Scenario::new("recovered", isolated::recovered),
    Scenario::new("apart_data_on_both_sides", isolated::data_on_both_sides),
    Scenario::new("partition_leader", network::leader),
    Scenario::new("partition_two_of_three", network::two_of_three),
    Scenario::new("partition_followers", network::followers),
    Scenario::new("partition_one_way", network::one_way),
    Scenario::new("clock_jumps", clocks::jumps),
    Scenario::new("disk_full", disks::full),
    Scenario::new("wipe", membership::wipe),
    Scenario::new("replaced_when_ready", membership::replaced_when_ready),
    Scenario::new("replaced_when_healthy", membership::replaced_when_healthy),
    Scenario::new("grow_and_shrink", membership::grow_and_shrink),
    Scenario::new("removed_while_it_copies", membership::removed_while_it_copies),
    Scenario { deadline: soak::deadline, on_request: true, ..Scenario::new("soak", soak::soak) },
];

fn main() -> ExitCode {
    runner::main(&SCENARIOS)
}
