//! Gathers the scrape targets of all members.

use super::{Page, PageRequest};
use api::Server;
use console_pages::Place;
use console_pages::targets::{LENGTH, Target, Targets};
use engine::targets::Scrape;

pub async fn targets(server: &Server, request: &PageRequest) -> Page {
    let (mut all, missing) = server.engine.targets().await;
    let text = request.query.get("q").trim();
    all.retain(|scrape| {
        [&scrape.scraper, &scrape.address]
            .into_iter()
            .chain(scrape.tags.values())
            .any(|name| name.contains(text))
    });

    let is_clustered = server.engine.options().cluster.is_some();
    let target = |Scrape { scraper, address, tags, member, time, nanos, error }: Scrape| Target {
        scraper,
        address,
        tags: tags.into_iter().collect(),
        member: if is_clustered { member } else { String::new() },
        time,
        nanos,
        error,
    };

    let targets = Targets {
        query: request.query.clone(),
        total: all.len(),
        down: all.iter().filter(|scrape| !scrape.error.is_empty()).count(),
        page: request.page(),
        shown: all.into_iter().skip((request.page() - 1) * LENGTH).take(LENGTH).map(target).collect(),
        missing,
    };
    Page::new(Place::Targets, "Scrape targets", console_pages::targets::targets(&targets)).live()
}
