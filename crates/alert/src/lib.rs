//! Alert topics: the states of their events, the handlers that an event goes to, and the JSON that
//! handlers send. Pure: no clock, no I/O, the same answer on every member.

pub mod ack;
pub mod aggregate;
mod decide;
pub mod delivery;
pub mod error;
pub mod history;
pub mod inhibitors;
pub mod json;
pub mod labels;
mod log;
pub mod matching;
pub mod names;
mod pattern;
pub mod payload;
mod reconcile;
pub mod role;
pub mod silence;
pub mod spec;
mod summary;
pub mod topic;
pub mod topics;
mod unsettled;

pub use ack::Ack;
pub use aggregate::{NO_SHARD, aggregate};
pub use decide::{
    Corrected, Decision, INHIBITOR_GRACE, Order, Reason, TopicDecision, Verdict, decide, decide_in,
};
pub use delivery::{Delivery, DeliveryId, DropReason, clip, event_bytes, proposable, without_data};
pub use error::Error;
pub use history::{Cause, Change, History, Lost};
pub use inhibitors::{Inhibitors, Source};
pub use labels::Labels;
pub use log::{NotificationLog, Sent};
pub use matching::Matcher;
pub use names::{check_handler_id, check_new_name, check_task_id, check_topic_name};
pub use payload::{event_json, row_json};
pub use reconcile::{Hold, Offer, is_silent, reconcile};
pub use role::{
    AGGREGATE, Aggregate, ESCALATE, Escalate, PUBLISH, RECEIVER, RECEIVER_PREFIX, REPEAT_INTERVAL, ROUTE,
    Role, repeat_interval, waits,
};
pub use silence::{Silence, SilenceSpec, SilenceState, Silences};
pub use spec::HandlerSpec;
pub use topic::{Handler, Matching, Remembered, Topic};
pub use topics::Topics;
pub use unsettled::{AlertKey, Known, Unsettled, UnsettledAlerts, Wake};
