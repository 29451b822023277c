//! Gathers why an alert did not fire.

use super::{Page, PageRequest, search};
use api::{ApiError, Server};
use api_types::WhyAll;
use console_pages::Place;
use console_pages::why::Question;
use jiff::tz::TimeZone;

/// Tasks that the form suggests.
const SUGGESTIONS_MAX: usize = 1000;

/// Rules that one page explains.
pub const RULES_MAX: usize = 50;

pub async fn why(server: &Server, request: &PageRequest) -> Page {
    let query = &request.query;
    let task = request.query.get("task").trim();
    let explain = async || -> Result<_, ApiError> {
        let zone = TimeZone::get(query.get("zone")).unwrap_or(TimeZone::UTC);
        let matchers: Vec<String> = search::split(query.get("q")).into_iter().map(str::to_owned).collect();
        let at = api::fields::past(query.get("at"), zone)?;
        if task.is_empty() {
            return Ok(insight::why_all(
                &server.engine,
                &matchers,
                at,
                RULES_MAX,
                insight::RuleScope::Watching,
            )
            .await?);
        }
        Ok(WhyAll {
            rules: vec![insight::why(&server.engine, task, &matchers, at).await?],
            notes: Vec::new(),
        })
    };

    let is_asked = !task.is_empty() || !query.get("q").trim().is_empty();
    let explanation = if is_asked { Some(explain().await.map_err(|error| error.to_string())) } else { None };

    let tasks =
        server.engine.catalog().tasks().take(SUGGESTIONS_MAX).map(|task| task.id.to_string()).collect();
    Page::new(
        Place::Why,
        "Why did it not fire?",
        console_pages::why::why(&Question { query: query.clone(), tasks, explanation }),
    )
}
