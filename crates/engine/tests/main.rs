//! The integration tests of this package, in one binary.

mod adopt;
mod agents;
mod autoscale;
mod cluster_log;
mod data_dir;
mod events;
mod flux;
mod influxdb;
mod outside;
mod overrides;
mod pressure;
mod receivers;
mod recordings;
mod recordings_cluster;
mod recordings_influxd;
mod recordings_past;
mod reload;
mod replays_agents;
mod restart;
mod simulation;
mod strangers;
mod support;
mod tasks;
mod templates;
mod topics;
mod users;
