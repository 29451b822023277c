//! The integration tests of this package, in one binary.

mod adopt;
mod agents;
mod annotations;
mod autoscale;
mod cluster_log;
mod data_dir;
mod deadman;
mod events;
mod group_commit;
mod influxdb;
mod orphans;
mod overrides;
mod pressure;
mod receivers;
mod reload;
mod restart;
mod retries;
mod series;
mod side_effects;
mod slow_disk;
mod strangers;
mod tasks;
mod templates;
mod topics;
mod users;
