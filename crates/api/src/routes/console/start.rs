//! Gathers what the way to the first alert needs: the data that arrives, and who can be told.

use super::{Asked, Page, script, trial};
use crate::guard::may_call;
use crate::reply::Reply;
use crate::routes::tasks::failed;
use crate::state::Server;
use catalog::TaskKind;
use console::Place;
use console::start::{Draft, Measurement, Start};
use console::trial::Tried;
use http::Method;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Nobody has used the server yet.
pub fn is_fresh(server: &Server) -> bool {
    let catalog = server.engine.catalog();
    catalog.tasks().next().is_none() && catalog.topics().next().is_none()
}

/// `draft` is a task that the reader has sent, and that was not made.
pub async fn start(
    server: &Arc<Server>,
    asked: &Asked,
    draft: Option<Draft>,
    tried: Option<Tried>,
) -> Result<Page, Reply> {
    let mut start = Start {
        address: asked.address.clone(),
        user: asked.user.as_ref().map(|user| user.name.to_string()),
        measurements: measurements(server).await,
        query: asked.query.clone(),
        receivers: server.engine.ready_receivers(),
        problems: Vec::new(),
        draft,
        trials: trial::choices(server, Some(TaskKind::Stream)),
        tried,
        may_change: asked.may_change,
        may_write: may_call(server, asked.user.as_deref(), &Method::POST, "/write").is_ok(),
    };
    if asked.query.get("made").is_empty()
        && let Some(id) = start.choice().map(|choice| choice.id())
    {
        start.query = start.query.with("id", &free(server, id));
    }
    let written = start.choice().map(|choice| choice.script());
    let sent = start.draft.as_ref().map(|draft| draft.script.clone());
    if let Some(written) = sent.or(written) {
        let engine = &server.engine;
        let checked = engine
            .check_script(|| script::check(engine, &written, Some(&BTreeMap::new())).problems(&written));
        start.problems = checked.await.map_err(|error| failed(&error))?;
    }
    Ok(Page::new(Place::Start, "New alert", console::start::start(&start)).live())
}

/// The name for a task, with a number if there is such a task already.
fn free(server: &Server, id: String) -> String {
    let catalog = server.engine.catalog();
    let numbered = (2..1000).map(|number| format!("{id}_{number}"));
    let mut free = [id.clone()].into_iter().chain(numbered).filter(|id| catalog.task(id).is_none());
    free.next().unwrap_or(id)
}

/// What was written to all members. A server's own statistics are left out.
async fn measurements(server: &Server) -> Vec<Measurement> {
    let (arrivals, ingress) = tokio::join!(server.engine.arrivals(), server.engine.ingress());
    let mut all: BTreeMap<(String, String, String), Measurement> = BTreeMap::new();
    let named = |db: &str, rp: &str, name: &str| Measurement {
        db: db.to_owned(),
        rp: rp.to_owned(),
        name: name.to_owned(),
        ..Measurement::default()
    };
    for ((db, rp, name), known) in arrivals {
        let tags = known.tags.iter().map(|(tag, value)| (tag.to_string(), value.to_string())).collect();
        let fields = known.fields.into_iter().map(|(field, value)| (field.to_string(), value)).collect();
        let measurement = Measurement { tags, fields, ..named(&db, &rp, &name) };
        all.insert((db.to_string(), rp.to_string(), name.to_string()), measurement);
    }
    for taken in ingress.into_iter().filter(|taken| taken.points > 0) {
        let place = (taken.db, taken.rp, taken.measurement);
        let new = named(&place.0, &place.1, &place.2);
        all.entry(place).or_insert(new).points = taken.points;
    }
    all.into_values().filter(|one| !one.db.starts_with('_')).collect()
}
