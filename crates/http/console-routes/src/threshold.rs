//! Changes the thresholds of one group in the table from which its task reads them.

use super::form::Submission;
use super::{Page, PageRequest, rule, search};
use api::Server;
use api::reply::Reply;
use catalog::Catalog;
use catalog::tables::Table;
use console_pages::Place;
use console_pages::threshold::{Field, Form, Thresholds};
use console_pages::url::Query;
use engine::TaskError;
use engine::summaries::GroupSummary;
use http::Method;
use insight::thresholds::LoadedThreshold;
use model::Level;
use pipeline::Task;
use serde_json::{Map, Number, Value};

pub async fn show(server: &Server, request: &PageRequest, refused: Option<String>) -> Result<Page, Reply> {
    let task = server.engine.running_task(request.query.get("task")).ok_or(TaskError::NoTask)?;
    let matchers: Vec<String> =
        search::split(request.query.get("q")).into_iter().map(str::to_owned).collect();
    insight::tag_matchers(&matchers)?;

    // Each alert node has an entry for the group. A member that has not applied an edit yet may report other nodes.
    let mut groups = rule::list(server, &task.id, matchers, rule::NODES_MAX).await.groups;
    let tags = groups.first().map(|entry| entry.group.tags.clone());
    groups.retain(|entry| Some(&entry.group.tags) == tags.as_ref() && entry.node < task.names.len());

    let mut forms: Vec<Form> = {
        let catalog = server.engine.catalog();
        groups.iter().filter_map(|entry| form(&catalog, &task, entry)).collect()
    };
    for form in &mut forms {
        form.may_change = request.may(server, &Method::PATCH, &format!("/tables/{}", form.table));
    }

    let thresholds = Thresholds { query: request.query.clone(), forms, refused };
    Ok(Page::new(Place::Tasks, "Thresholds", console_pages::threshold::thresholds(&thresholds)))
}

/// `None` if no table holds a threshold of the node. The levels that have the source of the first one are offered.
fn form(catalog: &Catalog, task: &Task, entry: &GroupSummary) -> Option<Form> {
    let levels =
        Level::ALL.iter().filter_map(|level| Some((*level, LoadedThreshold::of(task, entry.node, *level)?)));
    let loaded: Vec<_> = levels.filter(|(_, loaded)| loaded.table.is_some()).collect();
    let (_, first) = loaded.first()?;
    let name = first.table?;
    let table = catalog.tables().get(name);
    let rows = first.rows(&entry.group.tags, table.map(|table| &**table));

    let mut fields = Vec::new();
    for (level, threshold) in loaded.iter().filter(|(_, other)| std::ptr::eq(other.sideload, first.sideload))
    {
        let cell = rows.iter().find_map(|row| table?.get(row)?.get(threshold.key));
        let default = || threshold.sideload.default_number(threshold.key).map(|number| number.to_string());
        let value = cell.map(super::firing::plain).or_else(default).unwrap_or_default();
        fields.push(Field { level: *level, key: threshold.key.to_owned(), value });
    }

    (!rows.is_empty()).then(|| Form { table: name.to_owned(), rows, fields, may_change: false })
}

pub async fn save(submission: &Submission) -> Result<Reply, Reply> {
    let Submission { form, request, .. } = submission;
    let why = match changed_values(form) {
        Err(why) => why,
        Ok(values) => {
            let rows = Table::from_iter([(form.get("row").to_owned(), Value::Object(values))]);
            match submission.actor.merge_table(form.get("table"), &rows).await {
                Ok(()) => {
                    return Ok(Reply::see_other(&request.query.with("saved", "yes").on(&["threshold"])));
                }
                Err(refusal) => refusal.into_notice()?,
            }
        }
    };
    Ok(show(&submission.server, request, Some(format!("Not saved: {why}"))).await?.reply(request))
}

/// By key. An unchanged value gets no cell, so that it keeps following its default.
fn changed_values(form: &Query) -> Result<Map<String, Value>, String> {
    let mut values = Map::new();
    for ((key, before), text) in form.all("key").zip(form.all("before")).zip(form.all("value")) {
        if text.trim() != before {
            let number = text.trim().parse().ok().and_then(Number::from_f64);
            let number = number.ok_or_else(|| format!("{} is not a number.", tick::quote(text)))?;
            values.insert(key.to_owned(), Value::Number(number));
        }
    }

    if values.is_empty() { Err("no value was changed.".to_owned()) } else { Ok(values) }
}
