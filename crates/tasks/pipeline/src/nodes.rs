//! The list of nodes. To add one: write `nodes/NAME.rs` with its `KIND`, and put it here in
//! alphabetical order. Script checking, statistics and the manual come from this list. Its state
//! needs a script in `golden.rs`. It declares what it needs from the server in `Definition::need`.

use crate::node::Kind;

pub mod alert;
pub mod autoscale;
pub mod barrier;
pub mod batch;
pub mod change_detect;
pub mod combine;
pub mod copy_tags;
pub mod deadman;
pub mod default;
pub mod delete;
pub mod derivative;
pub mod ec2_autoscale;
pub mod eval;
pub mod flatten;
pub mod from;
pub mod group_by;
pub mod histogram_quantile;
pub mod http_out;
pub mod http_post;
pub mod increase;
pub mod influxdb_out;
pub mod influxql;
pub mod join;
pub mod k8s_autoscale;
pub mod kapacitor_loopback;
pub mod linear_regression;
pub mod log;
pub mod mark_duplicates;
pub mod noop;
pub mod query;
pub mod query_flux;
pub mod rule_group;
pub mod sample;
pub mod shift;
pub mod sideload;
pub mod state_count;
pub mod state_duration;
pub mod stats;
pub mod stream;
pub mod sum_series;
pub mod swarm_autoscale;
pub mod trickle;
pub mod udf;
pub mod union;
pub mod r#where;
pub mod window;
pub mod window_fused;

/// Every kind of node, by its chain method. The 21 InfluxQL methods have a separate list.
pub fn all() -> impl Iterator<Item = &'static Kind> {
    static NODES: &[&Kind] = &[
        &alert::KIND,
        &barrier::KIND,
        &change_detect::KIND,
        &combine::KIND,
        &copy_tags::KIND,
        &deadman::KIND,
        &default::KIND,
        &delete::KIND,
        &derivative::KIND,
        &ec2_autoscale::KIND,
        &eval::KIND,
        &flatten::KIND,
        &from::KIND,
        &group_by::KIND,
        &histogram_quantile::KIND,
        &http_out::KIND,
        &http_post::KIND,
        &increase::KIND,
        &influxdb_out::KIND,
        &join::KIND,
        &k8s_autoscale::KIND,
        &kapacitor_loopback::KIND,
        &linear_regression::KIND,
        &log::KIND,
        &mark_duplicates::KIND,
        &query::KIND,
        &query_flux::KIND,
        &rule_group::KIND,
        &sample::KIND,
        &shift::KIND,
        &sideload::KIND,
        &state_count::KIND,
        &state_duration::KIND,
        &stats::KIND,
        &sum_series::KIND,
        &swarm_autoscale::KIND,
        &trickle::KIND,
        &union::KIND,
        &r#where::KIND,
        &window::KIND,
    ];

    NODES.iter().copied().chain(influxql::all())
}
