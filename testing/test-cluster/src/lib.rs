//! Helpers for tests of clusters in one process: a simulated network, and the options of members on real sockets.

pub mod options;

pub use test_network as net;
