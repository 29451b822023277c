//! What members ask of the one that has the file of a recording.

use crate::piece::{Piece, PieceRequest};
use crate::points::Points;
use crate::registry::Progress;
use crate::requests::NewReplay;
use crate::requests::{Comparison, Trial};
use member::calls::{Call, Envelope};
use member::task_stats::TaskStats;
use model::Name;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Debug, Serialize, Deserialize)]
pub enum Order {
    /// Points that another member was sent by its clients.
    Points {
        recording: Name,
        points: Points,
    },
    /// The recording ends: its points must be sent now.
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
    /// Asks for the task of a replay that runs.
    ReplayedTask {
        replay: Name,
    },
    /// Runs a changed script and the saved one over data that the member has.
    Try(Box<Trial>),
    /// Asks the leader of a shard for points that tasks have received.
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
    /// Index of the change of the catalog that the order has led to.
    pub index: u64,
}

/// A task in a replay that runs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ReplayedTask {
    /// See [`shard::definition::Definition`].
    pub definition: Vec<u8>,
    pub figures: TaskStats,
}

impl Call for Order {
    type Response = Result<Reply, String>;
    const ENVELOPE: Envelope = Envelope::Own(cluster::carrier::kind::RECORDING);
}
