//! The two kinds of receivers.
//!
//! Queues and logs are stored by topic and handler ID. A receiver of the routing tree has no topic, so its prefixed name takes
//! the topic's place.

use model::Name;

/// Users cannot name a topic with a space.
pub const RECEIVER_PREFIX: &str = "receiver ";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReceiverKind<'a> {
    /// A handler of a topic.
    Handler,
    /// An integration of the routing tree's receiver with this name.
    Routed(&'a str),
}

impl<'a> ReceiverKind<'a> {
    /// Decodes the topic of a delivery, a queue or a log.
    pub fn of(topic: &'a str) -> ReceiverKind<'a> {
        topic.strip_prefix(RECEIVER_PREFIX).map_or(ReceiverKind::Handler, ReceiverKind::Routed)
    }

    pub fn is_routed(self) -> bool {
        self != ReceiverKind::Handler
    }

    pub fn routed_name(self) -> Option<&'a str> {
        match self {
            ReceiverKind::Routed(name) => Some(name),
            ReceiverKind::Handler => None,
        }
    }
}

/// The topic under which the queues and logs of a routed receiver are stored.
pub fn receiver_topic(receiver: &str) -> Name {
    format!("{RECEIVER_PREFIX}{receiver}").into()
}
