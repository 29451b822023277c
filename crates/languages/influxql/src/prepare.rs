//! Completes the text of a statement with the time range of a run.

use crate::ast::{Select, TimeGrouping};
use crate::print::{Head, Tail};
use jiff::Timestamp;

/// A statement whose text lacks only the time range.
#[derive(Clone, Debug)]
pub struct PreparedQuery {
    head: String,
    time: Option<TimeGrouping>,
    aligns_groups: bool,
    tail: String,
}

impl Select {
    /// If `aligns_groups` is true, the first interval of `GROUP BY time()` begins at the start of the time
    /// range. The grouping's own offset is ignored then.
    pub fn prepare(&self, aligns_groups: bool) -> PreparedQuery {
        // The parentheses keep an OR in the condition from letting points in from outside the range.
        let condition = self.condition.as_ref().map_or(String::new(), |expr| format!("({expr}) AND "));
        PreparedQuery {
            head: format!("{} WHERE {condition}", Head(self)),
            time: self.group_by.time.clone(),
            aligns_groups,
            tail: Tail(self).to_string(),
        }
    }
}

impl PreparedQuery {
    /// Returns the statement for the points from `start` until before `stop`, which are nanoseconds since
    /// 1970. InfluxDB applies the range to subqueries too.
    pub fn text(&self, start: i64, stop: i64) -> String {
        let first = timestamp(start);
        let last = timestamp(stop);
        let time = match &self.time {
            Some(time) if self.aligns_groups => format!(" GROUP BY {}", time.starting_at(start)),
            Some(time) => format!(" GROUP BY {time}"),
            None => String::new(),
        };
        format!("{}time >= '{first}' AND time < '{last}'{time}{}", self.head, self.tail)
    }
}

fn timestamp(nanoseconds: i64) -> Timestamp {
    Timestamp::from_nanosecond(nanoseconds.into()).unwrap_or_default()
}
