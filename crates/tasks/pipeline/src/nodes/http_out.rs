//! `|httpOut()`: keeps the last point or batch of each group, for
//! `GET /kapacitor/v1/tasks/TASK/ENDPOINT`. Passes everything on.

use crate::edge::Message;
use crate::endpoint::EndpointRow;
use crate::node::needs::Need;
use crate::node::{AnyNode, Build, Cx, Definition, Kind, Node};
use crate::rowshape::{batch_row, point_row};
use crate::state::States;
use model::Row;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

pub static KIND: Kind = Kind {
    name: "httpOut",
    stem: "http_out",
    go: "HTTPOutNode",
    wants: None,
    provides: None,
    joins: false,
    grouped: true,
    create: |args| Ok(Box::new(HttpOut { endpoint: args.one()? })),
    properties: &[],
    counters: &[],
};

#[derive(Debug)]
pub struct HttpOut {
    /// The last part of the path.
    pub endpoint: String,
}

impl Definition for HttpOut {
    fn is_stateful(&self) -> bool {
        true
    }

    fn is_transparent(&self) -> bool {
        true
    }

    fn need(&self, _cx: &Build<'_>, _index: usize) -> Result<Option<Need>, String> {
        Ok(Some(Need::Endpoint(self.endpoint.clone())))
    }

    fn build(&self, _cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        Ok(Box::new(Operator))
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct LatestRow {
    /// Clock and ordinal of the group's first point.
    since: Option<(i64, u32)>,
    row: Option<Arc<Row>>,
    /// Index of the group's last row in the current run, plus one.
    #[serde(skip)]
    pending: u32,
}

struct Operator;

impl Node for Operator {
    type State = LatestRow;

    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<LatestRow>, inputs: &mut [Message]) -> Message {
        match &inputs[0] {
            Message::None => {}
            Message::Stream(run) => {
                // Only the last point of each group needs to become a row.
                let mut touched = Vec::new();
                for (row, &group) in run.groups.iter().enumerate() {
                    let kept = states.get(group);
                    kept.since.get_or_insert((cx.now, run.rows.ordinals[row]));
                    if kept.pending == 0 {
                        touched.push(group);
                    }
                    kept.pending = row as u32 + 1;
                }

                for group in touched {
                    let kept = states.get(group);
                    let row = std::mem::take(&mut kept.pending) as usize - 1;
                    kept.row = Some(Arc::new(point_row(&run.rows, row, cx.series)));
                }
            }
            Message::Batches(batches) => {
                for batch in batches {
                    let kept = states.get(batch.group);
                    kept.since.get_or_insert((cx.now, batch.ordinal));
                    kept.row = Some(Arc::new(batch_row(batch, cx.series)));
                }
            }
        }

        std::mem::take(&mut inputs[0])
    }

    fn show(&self, states: &States<LatestRow>, _shard: u32) -> Vec<EndpointRow> {
        let shown = |kept: &LatestRow| Some(EndpointRow { since: kept.since?, row: kept.row.clone() });
        states.iter().filter_map(|(_, kept)| shown(kept)).collect()
    }
}
