//! Calls of autoscale nodes.

use crate::Effects;
use limits::{Failure, permanent};
use pipeline::node::Call;
use pipeline::nodes::autoscale::{Platform, Resource, encode_response};
use scaler::Scaler;
use std::collections::BTreeMap;
use std::fmt;

/// The clusters in which resources can be scaled, by platform and the id of their configuration section.
#[derive(Default)]
pub struct Scalers {
    sections: BTreeMap<(Platform, String), Scaler>,
    /// If set, why scaling is disabled.
    refusal: Option<&'static str>,
}

impl fmt::Debug for Scalers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.sections.keys()).finish()
    }
}

impl Scalers {
    /// Rejects all scaling with this reason.
    pub fn refusing(why: &'static str) -> Scalers {
        Scalers { refusal: Some(why), ..Scalers::default() }
    }

    pub fn add(&mut self, platform: Platform, id: String, scaler: Scaler) {
        self.sections.insert((platform, id), scaler);
    }

    /// An empty id also matches the platform's only section.
    pub fn find(&self, platform: Platform, id: &str) -> Result<&Scaler, Failure> {
        if let Some(why) = self.refusal {
            return Err(Failure::permanent(why));
        }

        let table = platform.section();
        let all: Vec<_> = self
            .sections
            .iter()
            .filter(|((section_platform, _id), _scaler)| *section_platform == platform)
            .collect();
        let named = all.iter().find(|((_platform, section_id), _scaler)| section_id == id);
        match (named, &all[..]) {
            (Some((_, scaler)), _) => Ok(scaler),
            (None, []) => Err(permanent!(
                "no {table} is configured: add a [[{table}]] section with enabled = true to the configuration"
            )),
            (None, [(_, scaler)]) if id.is_empty() => Ok(scaler),
            _ => Err(permanent!("cluster {id:?} is not the id of any [[{table}]] section")),
        }
    }
}

impl Effects {
    pub(super) async fn scale(&self, call: &Call, resource: &Resource, change: Option<(i64, i64)>) {
        let Resource { platform, cluster, namespace, kind, name } = resource;
        let scaled = scaler::Resource { namespace, kind, name };
        let scalers = self.scalers.load_full();

        // During a trial the node gets the actual number, as if its change had been undone externally.
        let change = change.filter(|_| !self.withholds(call));
        let outcome = match scalers.find(*platform, cluster) {
            Ok(scaler) => scaler.scale(scaled, change).await,
            Err(why) => Err(why.into()),
        };

        if let (Ok(now), Some((old, new))) = (&outcome, change)
            && *now == new
        {
            let task = &*call.task;
            let node = &*call.node;
            tracing::info!(task, node, %resource, old, new, "set the number of replicas");
        }

        self.respond(call, true, encode_response(&outcome)).await;
    }
}
