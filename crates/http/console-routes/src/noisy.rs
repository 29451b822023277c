//! Gathers the noisy rules.

use super::{Asked, Page};
use api::Server;
use api::reply::Reply;
use console_pages::Place;
use console_pages::noisy::LENGTH;

pub async fn noisy(server: &Server, asked: &Asked) -> Result<Page, Reply> {
    let last = api::fields::span(asked.query.get("last"), "last")?.unwrap_or(insight::NOISE_PERIOD);
    let order = api::fields::noise_order(asked.query.get("by"))?;
    let now = engine::clock::wall();
    let content = server.cpu.acquire().await.run(|| {
        let catalog = server.engine.catalog_in_turn();
        let report =
            insight::noise(catalog.alerting(), now.saturating_sub(last)..now, |_| true, order, LENGTH);
        console_pages::noisy::noisy(&asked.query, &report, |rule| catalog.task(rule).is_some())
    });
    Ok(Page::new(Place::History, "Noisy rules", content))
}
