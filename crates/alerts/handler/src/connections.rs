//! Connections to brokers, which the handlers of a service share.

pub(crate) mod kafka;
pub(crate) mod mqtt;
