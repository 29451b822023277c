//! The messages that members exchange about recordings and replays.

use crate::piece::{Piece, PieceRequest};
use crate::points::Points;
use crate::registry::Progress;
use crate::requests::{Comparison, NewReplay, Trial};
use member::calls::Call;
use member::task_stats::TaskStats;
use model::Name;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Debug, Serialize, Deserialize)]
pub enum Order {
    /// Points that another member received from its clients.
    Points {
        recording: Name,
        points: Points,
    },
    /// The recording is ending: flush its remaining points.
    EndTap {
        recording: Name,
    },
    DeleteRecording {
        recording: Name,
    },
    Replay(NewReplay),
    DeleteReplay {
        replay: Name,
    },
    Progress,
    /// Requests the task of a running replay.
    ReplayedTask {
        replay: Name,
    },
    /// Runs a changed script and the saved one over data that the member has.
    Try(Box<Trial>),
    /// Requests points that tasks have received from the leader of a shard.
    Past(PieceRequest),
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Reply {
    /// Points that could not be recorded.
    pub missed: u64,
    pub recordings: BTreeMap<Name, Progress>,
    pub replays: BTreeMap<Name, Progress>,
    pub replayed: Option<ReplayedTask>,
    pub compared: Comparison,
    pub past: Piece,
    /// The index of the resulting catalog change.
    pub index: u64,
}

/// The task of a running replay.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ReplayedTask {
    /// See [`shard::definition::Definition`].
    pub definition: Vec<u8>,
    pub figures: TaskStats,
}

impl Call for Order {
    type Response = Result<Reply, String>;
    const KIND: u32 = cluster::carrier::kind::RECORDING;
}
