//! The client of InfluxDB 1.x, 2.x and 3.x: queries, writes, subscriptions.
//!
//! A [`Cluster`] represents one `[[influxdb]]` section of the configuration. Queries and writes use the endpoints of 1.x,
//! `/query` and `/write`, which all versions serve: 2.x and 3.x map a database and its retention policy to a bucket or
//! database, and need no organisation for that. Only Flux has a separate endpoint.

mod bucket;
mod cluster;
mod credentials;
mod destination;
mod error;
mod field_types;
mod flux;
mod meta;
mod query;
mod quote;
mod records;
mod results;
mod rows;
mod series;
mod statement;
mod subscriptions;
mod table;
mod version;
mod write;

pub use bucket::Bucket;
pub use cluster::{Cluster, Reachability, Settings};
pub use credentials::Credentials;
pub use destination::{Responder, address_of};
pub use error::{Error, RefusalKind};
pub use flux::Flux;
pub use http_client::Tls;
pub use meta::{MetaNode, MetaUser};
pub use quote::{name as quote_name, text as quote_text};
pub use series::{MemoryAllowance, QueryResponse, Series};
pub use subscriptions::{
    Changes, DestinationStats, Destinations, Inventory, PREFIX as SUBSCRIPTION_PREFIX, Subscription,
    SubscriptionSpec, changes, is_selected,
};
pub use version::Version;
pub use write::Write;
