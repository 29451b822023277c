//! Gathers the scrape targets of all members.

use super::{Asked, Page};
use api::Server;
use console_pages::Place;
use console_pages::targets::{LENGTH, Target, Targets};
use engine::targets::Scrape;

pub async fn targets(server: &Server, asked: &Asked) -> Page {
    let (mut all, missing) = server.engine.targets().await;
    let text = asked.query.get("q").trim();
    all.retain(|one| {
        [&one.scraper, &one.address].into_iter().chain(one.tags.values()).any(|name| name.contains(text))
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
        query: asked.query.clone(),
        total: all.len(),
        down: all.iter().filter(|one| !one.error.is_empty()).count(),
        page: asked.page(),
        shown: all.into_iter().skip((asked.page() - 1) * LENGTH).take(LENGTH).map(target).collect(),
        missing,
    };
    Page::new(Place::Targets, "Scrape targets", console_pages::targets::targets(&targets)).live()
}
