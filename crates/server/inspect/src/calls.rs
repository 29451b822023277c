//! Calls for what only one member knows about the writes that it receives and its recent results.

use crate::samples::{Measurement, Place};
use crate::trends::Trend;
use member::calls::{Call, Envelope, kind};
use member::gather_calls;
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
    const ENVELOPE: Envelope = Envelope::Own(kind::CARDINALITY);
}

gather_calls! {
    GetTrends => BTreeMap<String, Trend>, 10, 9;
    GetRecent => Vec<EndpointRow>, 11, 2;
    GetArrivals => Vec<(Place, Measurement)>, 12, 10;
}
