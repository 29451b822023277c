//! Gives handlers the charts of alerts.

use crate::charts::alert_chart;
use crate::host::Host;
use crate::membership::Membership;
use std::sync::Arc;

pub(super) fn connect(host: &Arc<Host>, membership: &Arc<dyn Membership>) {
    // The host owns the deliverer, so strong references would form a cycle.
    let weak = (Arc::downgrade(host), Arc::downgrade(membership));
    host.replicated.deliverer.set_chart_source(move |(topic, id)| {
        let host = weak.0.upgrade();
        let membership = weak.1.upgrade();
        Box::pin(async move {
            let host = host?;
            let membership = membership?;
            let chart = alert_chart(&host, &*membership, &topic, &id).await?;
            tokio::task::spawn_blocking(move || chart::png(&chart)).await.ok().flatten()
        })
    });
}
