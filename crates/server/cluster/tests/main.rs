//! The integration tests of this package, in one binary.

mod gossip;
mod raft_group;
mod raft_sim;
mod rpc;
