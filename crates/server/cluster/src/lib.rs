//! Members of a cluster find each other by [`gossip`], talk to each other over authenticated
//! connections ([`rpc`]) and replicate logs ([`raft`], the only module that uses openraft).
//! [`relay`] works around a broken link. [`placement`] decides which members keep which shards.

pub mod carrier;
pub mod gossip;
mod listen;
pub mod network;
pub mod placement;
pub mod raft;
pub mod relay;
pub mod rpc;

pub use carrier::{Carrier, CarryError, Frames, MemberId, Receiver, Topic};
pub use listen::listen;
pub use network::Network;
