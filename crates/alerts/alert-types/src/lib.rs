//! The vocabulary of alerting: handlers, matchers, silences, deliveries and their JSON. The crate `alerting` has the state and
//! the decisions. Pure: no clock and no I/O.

pub mod ack;
pub mod aggregate;
pub mod delivery;
pub mod error;
mod handler;
pub mod history;
pub mod incident;
pub mod inhibitors;
pub mod json;
pub mod labels;
pub mod matching;
pub mod names;
pub mod notes;
pub mod notification;
mod pattern;
pub mod payload;
mod receiver;
pub mod role;
pub mod silence;
pub mod spec;
mod summary;
mod table;
pub mod tally;

pub use ack::Ack;
pub use aggregate::NO_SHARD;
pub use delivery::{Delivery, DeliveryId, DropReason, event_bytes, is_silent, proposable, without_data};
pub use error::DefinitionError;
pub use handler::{Handler, Matching};
pub use history::{Cause, Change, History, LostDelivery};
pub use inhibitors::{InhibitorSource, Inhibitors};
pub use labels::Labels;
pub use matching::MatchExpression;
pub use names::{check_handler_id, check_new_name, check_task_id, check_topic_name};
pub use payload::{event_json, row_json};
pub use receiver::{RECEIVER_PREFIX, ReceiverKind, receiver_topic};
pub use role::{
    AGGREGATE, Aggregate, CATCH_UP, ESCALATE, Escalate, NO_TREE_WARNING, PUBLISH, RECEIVER, REPEAT_INTERVAL,
    ROUTE, Role, catches_up, repeat_interval, waits,
};
pub use silence::{Silence, SilenceSpec, SilenceState, Silences};
pub use spec::HandlerSpec;
pub use table::{Table, TrackedValue};

/// Topic and alert ID: all that Kapacitor's handlers see of an alert's identity. `alerting::AlertKey` also has the task.
pub type EventKey = (model::Name, model::Name);

/// The beginning of a string, at most `bytes_max` bytes.
pub fn clip(text: &str, bytes_max: usize) -> &str {
    &text[..text.floor_char_boundary(bytes_max)]
}
