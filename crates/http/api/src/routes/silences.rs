//! Defines, lists, shows and ends silences.

use super::alerts::{count, long_list};
use crate::call::Call;
use crate::json::{link, pretty_list, rfc3339};
use crate::reply::Reply;
use crate::silence_request::spec;
use crate::state::Server;
use alert_types::{Silence, SilenceSpec};
use api_types::BASE;
use http::StatusCode;
use model::Time;
use serde_json::json;
use std::sync::Arc;
use tick::duration::format_influx;

const PREFIX: &str = "/kapacitor/v1/alerts/silences/";

/// GET /alerts/silences
pub async fn list(call: Call) -> Result<Reply, Reply> {
    let now = engine::clock::wall();
    let write = move |silences: Vec<Arc<Silence>>| {
        let members = json!({"link": link("self", &format!("{BASE}/alerts/silences"))});
        pretty_list(&members, "silences", silences.into_iter().map(move |silence| view(&silence.spec, now)))
    };

    let all = move |call: &Call| {
        let mut silences: Vec<Arc<Silence>> =
            call.server.engine.catalog_in_turn().silences().iter().cloned().collect();
        silences.sort_by_key(|silence| (silence.spec.state(now), silence.spec.over_at()));
        let bytes: usize = silences.iter().map(|silence| silence.spec.bytes()).sum();
        Ok::<_, Reply>((bytes, silences))
    };
    long_list(call, all, write).await
}

/// GET /alerts/silences/ID
pub async fn show(call: Call) -> Reply {
    let permit = call.server.cpu.acquire().await;
    permit.run(|| whole(&call.server, call.rest(PREFIX)))
}

/// A silence with the number of alerts that it matches now.
fn whole(server: &Server, id: &str) -> Reply {
    let catalog = server.engine.catalog_in_turn();
    let Some(silence) = catalog.silences().get(id) else {
        let text = format!("unknown silence: {}", tick::quote(id));
        return Reply::error(StatusCode::NOT_FOUND, &text);
    };
    let alerts = Some(count(&catalog, silence) as u64);
    Reply::object(api_types::Silence { alerts, ..view(&silence.spec, engine::clock::wall()) })
}

/// Of a repeated silence, start and end are those of its next window.
fn view(spec: &SilenceSpec, now: Time) -> api_types::Silence {
    let (start, end) = spec.window(now);
    api_types::Silence {
        link: link("self", &format!("{BASE}/alerts/silences/{}", spec.id)),
        id: spec.id.to_string(),
        state: spec.state(now).name().into(),
        matchers: spec.matchers.clone(),
        start: rfc3339(start),
        end: rfc3339(end),
        author: spec.author.clone(),
        comment: spec.comment.clone(),
        every: if spec.every > 0 { format_influx(spec.every) } else { String::new() },
        first_start: if spec.every > 0 { rfc3339(spec.start) } else { String::new() },
        first_end: if spec.every > 0 { rfc3339(spec.end) } else { String::new() },
        until: if spec.until < Time::MAX { rfc3339(spec.until) } else { String::new() },
        time_zone: spec.zone.as_ref().map_or_else(String::new, |zone| zone.name.clone()),
        alerts: None,
    }
}

/// POST /alerts/silences
pub async fn create(mut call: Call) -> Result<Reply, Reply> {
    let spec = spec(call.read().await?)?;
    let id = spec.id.clone();
    let actor = call.into_actor();
    actor.put_silence(spec).await?;
    Ok(actor.server.cpu.acquire().await.run(|| whole(&actor.server, &id)))
}

/// DELETE /alerts/silences/ID
pub async fn delete(call: Call) -> Result<Reply, Reply> {
    let id = call.rest(PREFIX).to_owned();
    call.into_actor().end_silence(&id).await?;
    Ok(Reply::no_content())
}
