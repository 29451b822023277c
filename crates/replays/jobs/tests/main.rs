//! The integration tests of this package, in one binary.

mod flux;
mod recordings;
mod recordings_cluster;
mod recordings_influxd;
mod recordings_past;
mod replays_agents;
