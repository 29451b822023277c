//! Decides which calls of nodes are side effects, and passes those to the trial's gate.

use crate::Effects;
use handler::trial::SideEffectKind;
use limits::Failure;
use pipeline::node::{Call, Influx, Request};

impl Effects {
    /// Returns true if the call must not be made, and records it then.
    pub fn withholds(&self, call: &Call) -> bool {
        if !self.home.gate.is_closed() {
            return false;
        }

        let effect = match &call.request {
            Request::Post { body, .. } => Some((SideEffectKind::Post, format!("{} bytes", body.len()))),
            Request::Scale { resource, change } => change.map(|(old, new)| {
                (SideEffectKind::Scaling, format!("{resource} from {old} to {new} replicas"))
            }),
            Request::Influx { what, .. } => influx_effect(what),
            // An evaluation asks the gate before each of its writes.
            Request::Agent { .. } | Request::Rules(_) | Request::Census => None,
        };

        let Some((kind, description)) = effect else { return false };
        self.home.gate.withholds(kind, || (format!("{}/{}", call.task, call.node), description))
    }

    /// Fails for a query of a recording or a replay that the trial does not allow.
    pub fn check_query(&self, what: &Influx) -> Result<(), Failure> {
        if self.home.gate.is_closed() && influx_effect(what).is_some() {
            Err(Failure::permanent(format!("the query may write, and {}", handler::trial::REFUSAL)))
        } else {
            Ok(())
        }
    }
}

fn influx_effect(what: &Influx) -> Option<(SideEffectKind, String)> {
    match what {
        Influx::Write { db, rp, points, .. } => {
            Some((SideEffectKind::Write, format!("points for {db}.{rp}: {points}")))
        }
        Influx::CreateDatabase { db, .. } => {
            Some((SideEffectKind::Write, format!("the creation of the database {db}")))
        }
        Influx::Select { query } => {
            let only_reads = influxql::parse(query).is_ok_and(|select| select.into.is_none());
            (!only_reads).then(|| (SideEffectKind::Query, query.clone()))
        }
        // Its text may contain a token.
        Influx::Flux { query, .. } => flux::may_have_effects(query)
            .then(|| (SideEffectKind::Query, "a Flux query that may write".to_owned())),
        Influx::Dropped { .. } => None,
    }
}
