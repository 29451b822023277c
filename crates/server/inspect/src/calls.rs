//! Calls for what only one member knows about the writes that it receives and its recent results.

use crate::samples::{Measurement, Place};
use crate::trends::Trend;
use member::calls::{Call, kind};
use pipeline::endpoint::EndpointRow;
use serde::{Deserialize, Serialize};
use status::Problem;
use std::collections::BTreeMap;

#[derive(Serialize, Deserialize)]
pub struct GetTrends(pub Vec<String>);

/// The latest results of a node: task id and node number. The member then keeps all results for a while.
#[derive(Serialize, Deserialize)]
pub struct GetRecent(pub String, pub usize);

/// The measurements that were written to the member.
#[derive(Serialize, Deserialize)]
pub struct GetArrivals;

/// The member's warnings about series, groups, busy shards, its disk, subscriptions, receivers and files, and its `Host::numbered_since`.
#[derive(Serialize, Deserialize)]
pub struct GetCardinality;

impl Call for GetCardinality {
    type Response = (Vec<Problem>, model::Time);
    const KIND: u32 = kind::CARDINALITY;
}

impl Call for GetTrends {
    type Response = BTreeMap<String, Trend>;
    const KIND: u32 = kind::TRENDS;
}

impl Call for GetRecent {
    type Response = Vec<EndpointRow>;
    const KIND: u32 = kind::RECENT;
}

impl Call for GetArrivals {
    type Response = Vec<(Place, Measurement)>;
    const KIND: u32 = kind::ARRIVALS;
}
