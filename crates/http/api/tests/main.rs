//! The API over sockets, with a real engine in a temporary directory.

mod alertmanager;
mod alerts;
mod cases;
mod check;
mod clients;
mod cluster;
mod enterprise;
mod explain;
mod fixture;
mod flux;
mod handlers;
mod host_access;
mod influxdb;
mod inputs;
mod limits;
mod load;
mod load_dir;
mod logs;
#[cfg(feature = "profiler")]
mod pprof;
mod prometheus;
mod recordings;
mod responses;
mod routed;
mod silences;
mod sources;
mod stats;
mod stop;
mod tls;
mod users;
mod warnings;
mod write;
