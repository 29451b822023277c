//! An alert that another server has raised keeps its level while the nodes above lack the history behind it.

use crate::lookback::Lookback;
use model::{Level, Time};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct WarmUp {
    /// The level that the missing history may still justify. It never rises.
    pub level: Level,
    /// The time of the group's first message.
    first: Option<Time>,
    messages: i64,
}

impl WarmUp {
    /// `None` if there is nothing to wait for.
    pub fn new(level: Level, lookback: &Lookback) -> Option<Box<WarmUp>> {
        let is_needed = level != Level::Ok && *lookback != Lookback::default();
        is_needed.then(|| Box::new(WarmUp { level, first: None, messages: 0 }))
    }

    /// Counts a message. Returns true if it comes from a window that is not full.
    pub fn is_filling(&mut self, time: Time, lookback: &Lookback) -> bool {
        let first = *self.first.get_or_insert(time);
        self.messages = self.messages.saturating_add(1);
        let lacks_time = lookback.span > 0 && time.saturating_sub(first) < lookback.span;
        let lacks_messages = self.messages <= lookback.messages;
        lacks_time || lacks_messages
    }
}
