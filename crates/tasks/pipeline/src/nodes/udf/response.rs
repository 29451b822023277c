//! Responses of agents, as they come back to the node through the log of its shard.

use serde::{Deserialize, Serialize};

/// A piece of a response. A large response comes in several entries of the log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Part {
    /// Further output of the agent: [`super::data::Data`], one after another.
    #[serde(with = "serde_bytes")]
    pub output: Vec<u8>,
    /// More of the agent's state.
    #[serde(with = "serde_bytes")]
    pub snapshot: Vec<u8>,
    pub end: End,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum End {
    /// Another part follows.
    More,
    /// The output and the snapshot are complete for so many further points and ends of batches of the input.
    Taken(u64),
    /// There is no agent any more, because the shard has moved or the server was started.
    Gone,
    Failed(Failure, String),
}

/// The reaction to the failure of an agent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Failure {
    /// Nothing listens on the agent's socket yet.
    Away,
    /// Restarting the agent may help.
    Temporary,
    Final,
}

impl Part {
    /// An end without output.
    pub fn only(end: End) -> Part {
        Part { output: Vec::new(), snapshot: Vec::new(), end }
    }

    pub fn encode(&self) -> Vec<u8> {
        postcard::to_vec(self).expect("plain values always encode")
    }

    pub fn decode(bytes: &[u8]) -> Result<Part, String> {
        postcard::from_bytes(bytes).map_err(|error| error.to_string())
    }
}
