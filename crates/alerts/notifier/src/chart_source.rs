//! Gives handlers the charts of alerts.

use inspect::charts::alert_chart;
use member::host::Host;
use member::membership::Membership;
use std::sync::Arc;

pub(super) fn connect(host: &Arc<Host>, membership: &Arc<dyn Membership>) {
    // The host owns the deliverer, so strong references would form a cycle.
    let host_ref = Arc::downgrade(host);
    let membership_ref = Arc::downgrade(membership);
    host.replicated.deliverer.set_chart_source(move |(topic, id)| {
        let host = host_ref.upgrade();
        let membership = membership_ref.upgrade();
        Box::pin(async move {
            let host = host?;
            let membership = membership?;
            let chart = alert_chart(&host, &*membership, &topic, &id).await?;
            tokio::task::spawn_blocking(move || chart::png(&chart)).await.ok().flatten()
        })
    });
}
