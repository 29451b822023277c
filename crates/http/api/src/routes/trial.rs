//! The trial beside another server: what it has withheld, what a comparison must know, and its end.

use super::topics::events::event_state;
use crate::call::Call;
use crate::json::rfc3339;
use crate::reply::Reply;
use alerting::record::Origin;
use alerting::{Alert, Hold, Trial};
use api_types::{
    ComparedTask, ComparedTasks, Cutover, ForeignTopic, ForeignTopics, UnannouncedAlert, WithheldEffect,
};
use catalog::Catalog;
use engine::Engine;
use model::Name;
use pipeline::task::Task;
use std::cmp::Reverse;

/// GET /trial
pub async fn show(call: Call) -> Reply {
    let engine = &call.server.engine;
    let (withheld, missing) = engine.withheld().await;
    let mut latest: Vec<_> =
        withheld.iter().flat_map(|(kind, all)| all.latest.iter().map(move |effect| (kind, effect))).collect();
    latest.sort_by_key(|(_, effect)| Reverse(effect.time));

    let effects = latest.into_iter().map(|(kind, effect)| WithheldEffect {
        time: rfc3339(effect.time),
        kind: kind.name().to_owned(),
        source: effect.source.clone(),
        what: effect.what.clone(),
    });

    let (state, since) = match engine.catalog().trial() {
        Trial::None | Trial::Declined => ("none", None),
        Trial::Running { since } => ("running", Some(rfc3339(since))),
        Trial::Ended { .. } => ("ended", None),
    };

    Reply::object(api_types::Trial {
        state: state.to_owned(),
        since,
        counts: withheld.iter().map(|(kind, all)| (kind.name().to_owned(), all.count)).collect(),
        effects: effects.collect(),
        missing,
    })
}

/// GET /trial/tasks
pub async fn tasks(call: Call) -> Reply {
    let engine = &call.server.engine;
    Reply::object(ComparedTasks {
        tasks: engine.running_tasks().iter().map(|task| compared(engine, task)).collect(),
        unannounced: unannounced(&engine.catalog()),
    })
}

/// Kapacitor's topics have only the events that receivers get. These alerts have had another one since.
fn unannounced(catalog: &Catalog) -> Vec<UnannouncedAlert> {
    let describe = |topic: &Name, alert: &Alert| {
        let announced = match (alert.origin, alert.withheld.as_deref()) {
            (Origin::Silent, _) => alert.previous.as_ref()?.level.name(),
            (_, Some(Hold::Inhibited(_))) if alert.is_firing() => "",
            _ => return None,
        };

        Some(UnannouncedAlert {
            topic: topic.to_string(),
            id: alert.state.id.clone(),
            task: alert.source.task.to_string(),
            time: rfc3339(alert.state.time),
            announced: announced.to_owned(),
        })
    };
    let of_topics = catalog.topics().flat_map(|(name, topic)| topic.latest().map(move |alert| (name, alert)));
    of_topics.filter_map(|(topic, alert)| describe(topic, alert)).collect()
}

fn compared(engine: &Engine, task: &Task) -> ComparedTask {
    let (lookback, delay) = task.alert_lookback();
    let enabled = engine.catalog().task(&task.id).and_then(|task| task.last_enabled).unwrap_or_default();
    let filling = lookback.span.max(delay.saturating_mul(lookback.messages)).saturating_add(delay);
    ComparedTask {
        id: task.id.to_string(),
        topics: task
            .alerts
            .iter()
            .filter_map(|alert| alert.named.clone().or(alert.anonymous.clone()))
            .collect(),
        delay,
        filling: enabled.saturating_add(filling).saturating_sub(engine::clock::wall()),
        counts_states: !lookback.counters.is_empty(),
    }
}

/// POST /trial/end
pub async fn end(mut call: Call) -> Result<Reply, Reply> {
    let invalid = |why: String| Reply::bad_request(&format!("invalid topics: {why}"));
    let given = call.read_json().await?.and_then(serde_json::from_value::<ForeignTopics>);
    let mut shown = Vec::new();
    for ForeignTopic { topic, events } in given.map_err(|error| invalid(error.to_string()))?.topics {
        for event in events {
            shown.push((topic.as_str().into(), event_state(event).map_err(invalid)?));
        }
    }

    let ended = call.server.engine.end_trial(shown).await?;
    let engine::Cutover { same, different, foreign, unknown_topics, unconfirmed } = ended;
    Ok(Reply::object(Cutover { same, different, foreign, unknown_topics, unconfirmed }))
}
