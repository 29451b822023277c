//! Gathers the noisy rules.

use super::{Page, PageRequest};
use api::Server;
use api::reply::Reply;
use console_pages::Place;
use console_pages::noisy::LENGTH;
use insight::NoiseQuery;

pub async fn noisy(server: &Server, request: &PageRequest) -> Result<Page, Reply> {
    let last = api::fields::span(request.query.get("last"), "last")?.unwrap_or(insight::NOISE_PERIOD);
    let order = api::fields::noise_order(request.query.get("by"))?;
    let now = engine::clock::wall();
    let content = server.cpu.acquire().await.run(|| {
        let catalog = server.engine.catalog_in_turn();
        let query =
            NoiseQuery { period: now.saturating_sub(last)..now, now, filter: None, order, limit: LENGTH };
        let report = insight::noise(catalog.alerting(), &query);
        console_pages::noisy::noisy(&request.query, &report, |rule| catalog.task(rule).is_some())
    });
    Ok(Page::new(Place::Noisy, "Noisy rules", content))
}
