//! Why gossip cannot start.

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(
        "a cluster needs a secret: set [cluster] shared-secret (KAPACITOR_CLUSTER_SHARED_SECRET) to the same \
         value on all members"
    )]
    NoSecret,
    #[error("[cluster] {option}: {given:?} is not an address: {why}")]
    Address { option: &'static str, given: String, why: &'static str },
    #[error("cannot listen for gossip on {address} (UDP), change [cluster] bind-address: {source}")]
    Bind { address: String, source: std::io::Error },
    #[error(
        "this member's metadata does not fit into a gossip packet: use shorter host names in [cluster] and \
         [rpc] advertise-address and [http] bind-address"
    )]
    AboutTooLong,
    #[error("a cluster id has at most {max} bytes, and this one has {length}")]
    ClusterIdTooLong { length: usize, max: usize },
    #[error("gossip timing: {0}")]
    Timing(&'static str),
    #[error("cannot start the gossip thread: {0}")]
    Thread(std::io::Error),
}
