//! The alert list, and the actions on alerts.

use super::firing::{FiringAlerts, TopicAlert, distinct, refresh};
use super::form::{Submission, back};
use super::search::Search;
use super::{Page, PageRequest};
use alert_types::labels::{Matcher, quoted, write};
use alerting::record::SelectedAlert;
use api::Server;
use api::operations::{ACKNOWLEDGE, SILENCES};
use api::reply::Reply;
use api_types::Resolution;
use catalog::Catalog;
use console_pages::Place;
use console_pages::alerts::{Alert, Alerts, Group, LENGTH};
use hashbrown::HashMap;
use http::Method;
use insight::current::ShownAlerts;
use model::{Level, Name, Time};
use serde::Deserialize;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Alerts that the groups of a page share.
const ROWS_MAX: usize = 200;

/// Alerts of each group whose tags are offered for grouping.
const TAG_SAMPLES: usize = 3;

/// Unhandled alerts come first, then the worst, then those that began last.
type Urgency = (bool, Reverse<Level>, Reverse<Time>);

pub async fn alerts(server: &Arc<Server>, request: &PageRequest) -> Result<Page, Reply> {
    let permit = server.cpu.acquire().await;
    let mut shown = ShownAlerts::default();
    let mut alerts = permit
        .run(|| list(&FiringAlerts::new(server, &server.engine.catalog_in_turn()), request, &mut shown));

    let current = shown.fetch(&server.engine).await;
    for row in alerts.groups.iter_mut().flat_map(|group| &mut group.shown) {
        refresh(row, &current);
    }

    alerts.may_act = request.may(server, &Method::POST, ACKNOWLEDGE);
    Ok(Page::new(Place::Alerts, "Alerts", console_pages::alerts::alerts(&alerts)).live())
}

fn list(firing: &FiringAlerts<'_>, request: &PageRequest, on_display: &mut ShownAlerts) -> Alerts {
    let search = Search::of(&request.query);
    let by = request.query.get("by");
    let hides = request.query.get("handled") == "hide";
    let mut alerts =
        Alerts { query: request.query.clone(), problems: search.errors.clone(), ..Alerts::default() };
    let unhandled = firing.partly_handled();

    let mut groups: HashMap<&str, Vec<(Urgency, TopicAlert<'_>)>> = HashMap::new();
    for found in distinct(firing.all().filter(|found| search.matches(&found.subject()))) {
        let is_handled = firing.is_handled(&found) && !unhandled.contains(&found.merge_key());
        let level = found.alert.state.level;
        alerts.counts[level as usize - 1] += 1;
        alerts.handled += usize::from(is_handled);

        if !(hides && is_handled) {
            let name =
                if by.is_empty() { found.rule() } else { found.alert.tags.get(by).unwrap_or_default() };
            groups
                .entry(name)
                .or_default()
                .push(((is_handled, Reverse(level), Reverse(found.alert.state.begun())), found));
        }
    }

    if alerts.counts == [0; 3] && alerts.problems.is_empty() {
        let tasks: Vec<&str> = firing.catalog.tasks().map(|task| &*task.id).collect();
        alerts.problems = search.unknown(|| firing.all().map(|found| found.subject()), &tasks);
    }

    let mut groups: Vec<_> = groups.into_iter().collect();
    groups.sort_by_cached_key(|(name, all)| (all.iter().map(|(urgency, _)| *urgency).min(), *name));

    // A single group is paged by its alerts. Several share a page, so that a storm in one does not hide the others.
    let skipped = (request.page() - 1) * LENGTH;
    let (length, rows) = match &groups[..] {
        [(_, only)] => (only.len(), skipped..skipped + LENGTH),
        _ => (groups.len(), 0..ROWS_MAX / groups.len().clamp(1, LENGTH)),
    };
    let on_page = groups.iter_mut().skip(skipped - rows.start).take(LENGTH);

    let mut tags: BTreeSet<&str> = [by].into_iter().filter(|by| !by.is_empty()).collect();
    for (name, all) in on_page {
        let total = all.len();
        let counts = counts(all);
        let shared = shared_tags(all);
        let order = |a: &(Urgency, TopicAlert<'_>), b: &(Urgency, TopicAlert<'_>)| {
            (a.0, &a.1.alert.state.id).cmp(&(b.0, &b.1.alert.state.id))
        };

        if rows.end < total {
            all.select_nth_unstable_by(rows.end, order);
            all.truncate(rows.end);
        }

        all.sort_unstable_by(order);
        tags.extend(
            all.iter().take(TAG_SAMPLES).flat_map(|(_, found)| found.alert.tags.iter()).map(|(key, _)| key),
        );

        let (name, term) = match (by, *name) {
            ("", rule) => (rule.to_owned(), format!("rule={}", quoted(rule))),
            (by, "") => (format!("Without {by}"), format!("tag:{by}=\"\"")),
            (by, value) => (format!("{by}={value}"), format!("tag:{by}={}", quoted(value))),
        };

        let mut shown = Vec::new();
        for ((is_handled, ..), found) in all.iter().skip(rows.start) {
            on_display.add(found.alert);
            shown.push(Alert { is_handled: *is_handled, ..firing.row(found) });
        }
        alerts.groups.push(Group { name, term, counts, shared, shown });
    }

    let tags = tags.into_iter().map(str::to_owned).collect();
    Alerts { search: search.text, tags, page: (request.page(), length), ..alerts }
}

/// By level, from INFO.
fn counts(alerts: &[(Urgency, TopicAlert<'_>)]) -> [usize; 3] {
    let mut counts = [0; 3];
    for ((_, Reverse(level), _), _) in alerts.iter() {
        counts[*level as usize - 1] += 1;
    }
    counts
}

fn shared_tags(alerts: &[(Urgency, TopicAlert<'_>)]) -> Vec<(String, String)> {
    let [(_, first), _, ..] = alerts else { return Vec::new() };
    let is_shared = |(key, value): &(&str, &str)| {
        alerts.iter().rev().all(|(_, found)| found.alert.tags.get(key) == Some(value))
    };
    first.alert.tags.iter().filter(is_shared).map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

/// A [`console_pages::alerts::Alert::key`]: the ID, the level, the topics and the task.
#[derive(Deserialize)]
struct Key(Name, String, Vec<Name>, Option<Name>);

/// The alerts that a form names.
fn selected<'a>(keys: impl Iterator<Item = &'a str>) -> Result<Vec<SelectedAlert>, Reply> {
    let invalid = || Reply::bad_request("The form is invalid: reload the page.");
    let mut alerts = Vec::new();
    for key in keys {
        let Key(id, level, topics, task) = serde_json::from_str(key).map_err(|_| invalid())?;
        let level = Level::parse(&level).ok_or_else(invalid)?;
        alerts.extend(topics.into_iter().map(|topic| SelectedAlert {
            topic,
            id: id.clone(),
            task: task.clone(),
            level,
        }));
    }

    if alerts.is_empty() { Err(Reply::bad_request("Select at least one alert.")) } else { Ok(alerts) }
}

/// Matches any of the values. What they have in common at either end is written once, since a matcher's length is limited.
fn one_of<'a>(label: &str, values: impl Iterator<Item = &'a Name>) -> String {
    let mut values: Vec<&str> = values.map(|value| &**value).collect::<BTreeSet<_>>().into_iter().collect();
    let first = values.first().copied().unwrap_or_default();
    if values.len() == 1 {
        return write(label, first, false, false);
    }

    let mut starts = first.char_indices().map(|(at, _)| &first[..at]).rev();
    let prefix = starts.find(|start| values.iter().all(|value| value.starts_with(start))).unwrap_or_default();
    for value in values.iter_mut() {
        *value = &value[prefix.len()..];
    }

    let first = &first[prefix.len()..];
    let mut ends = first.char_indices().map(|(at, _)| &first[at..]);
    let suffix = ends.find(|end| values.iter().all(|value| value.ends_with(end))).unwrap_or_default();
    let middles: Vec<String> =
        values.iter().map(|value| regex::escape(&value[..value.len() - suffix.len()])).collect();

    write(
        label,
        &format!("{}({}){}", regex::escape(prefix), middles.join("|"), regex::escape(suffix)),
        true,
        false,
    )
}

/// Matchers for the selected alerts. If their ids do not fit into one, the tags that they share stand for them, and the
/// form's preview shows what else those match.
fn matchers(catalog: &Catalog, alerts: &[SelectedAlert]) -> Vec<String> {
    let mut records = Vec::new();
    let mut has_namesakes = false;
    for SelectedAlert { topic, id, task, .. } in alerts {
        let all = catalog.alerting().topics.with_id(topic, id);
        has_namesakes |= all.len() > 1;
        records
            .extend(all.iter().filter(|record| task.as_ref().is_none_or(|task| *task == record.source.task)));
    }

    let mut scope = vec![one_of("topic", alerts.iter().map(|alert| &alert.topic))];
    // A tag of that name hides the label.
    if has_namesakes && records.iter().all(|record| record.tags.get("task").is_none()) {
        scope.push(one_of("task", records.iter().map(|record| &record.source.task)));
    }

    let ids = one_of("id", alerts.iter().map(|alert| &alert.id));
    // The matcher goes into a URL, which proxies limit.
    if Matcher::parse(&ids).is_ok_and(|matcher| !matcher.exceeds_version_3) {
        return [vec![ids], scope].concat();
    }

    let tags: Vec<_> = records.iter().map(|record| &record.tags).collect();
    let shared = tags.first().into_iter().flat_map(|first| first.iter());
    let shared = shared.filter(|(key, value)| tags.iter().all(|tag_set| tag_set.get(key) == Some(value)));
    shared.map(|(key, value)| format!("tag:{key}={}", quoted(value))).chain(scope).collect()
}

pub async fn act(submission: &Submission) -> Result<Reply, Reply> {
    let actor = &submission.actor;
    let form = &submission.form;
    let author = submission.request.user_name();
    let comment = form.get("comment").to_owned();
    if form.get("retire").is_empty() {
        return act_on_selected(submission, author, comment).await;
    }

    let (tag, value) = form.get("retire").split_once('=').ok_or_else(Reply::not_found)?;
    let matchers = vec![format!("tag:{tag}={}", quoted(value))];
    actor.resolve(Resolution { matchers, author, comment, forget: true, undo: false }).await?;
    Ok(Reply::see_other(back(form)))
}

async fn act_on_selected(submission: &Submission, author: String, comment: String) -> Result<Reply, Reply> {
    let actor = &submission.actor;
    let form = &submission.form;
    let is_row = !form.get("acknowledge").is_empty();
    let alerts = selected(form.all(if is_row { "acknowledge" } else { "alert" }))?;
    match if is_row { "acknowledge" } else { form.get("do") } {
        "acknowledge" => actor.acknowledge_selected(alerts, author, comment).await?,
        "unacknowledge" => actor.unacknowledge_selected(alerts).await?,
        "resolve" => actor.resolve_selected(alerts, author, comment).await?,
        "silence" => {
            actor.authorize(&Method::POST, SILENCES)?;
            let matchers = matchers(&submission.server.engine.catalog(), &alerts);
            let mut query: Vec<_> = matchers.iter().map(|matcher| ("match", matcher.as_str())).collect();
            query.push(("comment", &comment));
            return Ok(Reply::see_other(&console_pages::url::page(&["silences"], &query)));
        }
        _ => return Err(Reply::not_found()),
    }

    Ok(Reply::see_other(back(form)))
}
