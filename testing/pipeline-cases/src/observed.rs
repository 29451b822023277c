//! The results of a run that a case can state.

use model::Row;
use std::ops::Range;
use std::sync::Arc;

/// Two runs of the same case must give the same.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Observation {
    /// The error that kept the task from being defined or started. Everything else is empty then.
    pub error: Option<String>,
    /// The HTTP endpoints and what they show after all input, in the order of the script. If the
    /// task was stopped, what they showed before that.
    pub outputs: Vec<(String, String)>,
    /// Alert events as JSON, in order.
    pub events: Vec<String>,
    /// Output of `log` nodes, in order: node, level, text.
    pub logs: Vec<String>,
    /// Outgoing calls: node, method, URL, headers, body.
    pub calls: Vec<String>,
    /// Lines that nodes wrote to the server itself: node, database, retention policy, line.
    pub writes: Vec<String>,
    /// The nodes of each edited script, and where they have their state from.
    pub kept: Vec<String>,
    /// Nodes that counted errors.
    pub errors: Vec<NodeErrors>,
    /// Messages into and out of each node. Cases do not state them, but they must be the same in
    /// all ways of running.
    pub traffic: Vec<(String, u64, u64)>,
    pub alert_nodes: usize,
    /// The results of each tick and of the end of the task, which several shards may have contributed to.
    pub moments: Vec<Moment>,
}

/// Ranges in the lists of [`Observation`] for what happened at the same time. Shards have no order
/// among each other there.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Moment {
    pub events: Range<usize>,
    pub logs: Range<usize>,
    pub calls: Range<usize>,
    pub writes: Range<usize>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeErrors {
    pub node: String,
    /// Number of points that the node could not use.
    pub count: u64,
    /// The first error message.
    pub first: String,
}

impl NodeErrors {
    /// As a line of a case: `where2: 3 why the first`.
    pub fn line(&self) -> String {
        format!("{}: {} {}", self.node, self.count, self.first).trim_end().to_owned()
    }
}

impl Observation {
    pub fn refused(why: String) -> Observation {
        Observation { error: Some(why), ..Observation::default() }
    }

    /// Removes what depends on how the input was cut into writes. A node takes a whole write before
    /// its children see any of it, so the lines of several nodes interleave differently. It reports
    /// only one of the errors of a write, which need not be that of the first line.
    pub fn without_order_between_nodes(mut self) -> Observation {
        for lines in [&mut self.logs, &mut self.calls, &mut self.writes] {
            lines.sort_by(|a, b| node_of(a).cmp(node_of(b)));
        }
        for error in self.errors.iter_mut() {
            error.first.clear();
        }

        if self.alert_nodes > 1 {
            self.events.sort();
        }

        self.moments.clear();
        self
    }

    /// Sorts the results of each moment, because the order among shards may differ.
    pub fn without_order_in_moments(mut self) -> Observation {
        for moment in std::mem::take(&mut self.moments) {
            self.events[moment.events].sort();
            self.logs[moment.logs].sort();
            self.calls[moment.calls].sort();
            self.writes[moment.writes].sort();
        }
        self
    }

    pub fn without_moments(mut self) -> Observation {
        self.moments.clear();
        self
    }
}

fn node_of(line: &str) -> &str {
    line.split(' ').next().unwrap_or_default()
}

/// The body of an HTTP endpoint: `{"series":[...]}`. A group without a result yet is null.
pub fn endpoint_json(rows: &[Option<Arc<Row>>]) -> String {
    let mut out = Vec::new();
    out.extend_from_slice(b"{\"series\":");
    if rows.is_empty() {
        out.extend_from_slice(b"null");
    } else {
        for (number, row) in rows.iter().enumerate() {
            out.push(if number == 0 { b'[' } else { b',' });
            match row {
                Some(row) => alert_types::row_json(row, &mut out),
                None => out.extend_from_slice(b"null"),
            }
        }
        out.push(b']');
    }

    out.push(b'}');
    String::from_utf8(out).expect("the JSON writer writes text")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_moments_lose_their_order() {
        let lines = |text: &str| text.chars().map(String::from).collect::<Vec<_>>();
        let observed = Observation {
            logs: lines("bacb"),
            events: lines("ba"),
            moments: vec![Moment { logs: 1..4, ..Moment::default() }],
            ..Observation::default()
        };
        let other = Observation { logs: lines("bbca"), ..observed.clone() };

        let plain = observed.clone().without_order_in_moments();
        assert_eq!(plain, other.without_order_in_moments());
        assert_eq!((plain.logs, plain.events), (lines("babc"), lines("ba")));
        assert_eq!(observed.without_moments().logs, lines("bacb"));
    }
}
