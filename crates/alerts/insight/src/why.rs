//! Follows one group through a task, to the first place where it stopped.

mod all;
mod condition;
mod delivery;
mod hints;
mod input;
mod rules;
mod suggest;
mod values;

pub use all::why_all;
pub use rules::RuleScope;

use crate::{timestamp, word};
use alert_types::labels::Matcher;
use alert_types::silence::MATCHERS_MAX;
use api_types::{Stage, Step, Stop, Why};
use catalog::{Catalog, Status};
use delivery::Records;
use engine::summaries::{GetSummary, GroupSummary, Purpose, State, TaskSummary, tag_of};
use engine::{Engine, TaskError, TaskView};
use model::Time;
use pipeline::Task;
use pipeline::nodes::alert::Alert;
use pipeline::summary::SPAN;

/// The worst groups, among which those of the other alert nodes for the same tags are found.
const GROUPS_MAX: usize = 32;

/// The evidence for one explanation.
struct Case<'a> {
    view: &'a TaskView,
    task: &'a Task,
    /// Each with the name of its tag.
    matchers: Vec<(String, Matcher)>,
    summary: TaskSummary,
    at: Time,
    is_now: bool,
    /// The start of the task's records.
    since: Time,
    /// The start of the records of arrivals.
    arrivals_since: Time,
    /// The summary lacks no group.
    is_complete: bool,
}

impl Case<'_> {
    /// The group that is being explained.
    fn group(&self) -> Option<&GroupSummary> {
        self.summary.groups.first()
    }

    /// See [`Explanation::watches`].
    fn watches(&self) -> Option<bool> {
        let has_own_group = self.group().is_some() && self.ungrouped_tags().is_empty();
        let watches = has_own_group || self.has_arrivals();
        (watches || self.is_complete).then_some(watches)
    }

    fn has_arrivals(&self) -> bool {
        self.summary.arrived.values().any(|activity| activity.periods().next().is_some())
    }

    /// The tags of the matchers that the group does not have. Other series share it.
    fn ungrouped_tags(&self) -> Vec<&str> {
        let is_absent = |tag: &&str| self.group().is_some_and(|entry| entry.group.tags.get(tag).is_none());
        self.matchers.iter().map(|(tag, _)| &**tag).filter(is_absent).collect()
    }
}

fn step(stage: Stage, stop: Option<Stop>, text: impl Into<String>) -> Step {
    Step { stage: word(stage).unwrap_or_default(), stop: stop.and_then(word), text: text.into(), time: None }
}

/// A step whose text names a time.
fn timed_step(stage: Stage, stop: Option<Stop>, time: Time, text: impl FnOnce(&str) -> String) -> Step {
    let time = timestamp(time);
    let step = step(stage, stop, text(&time));
    Step { time: Some(time), ..step }
}

/// Each with the name of its tag.
pub fn tag_matchers(sources: &[String]) -> Result<Vec<(String, Matcher)>, TaskError> {
    if sources.len() > MATCHERS_MAX {
        return Err(TaskError::Invalid(format!("give at most {MATCHERS_MAX} matchers")));
    }

    let parse = |text: &String| {
        let matcher = Matcher::parse(text).map_err(TaskError::invalid)?;
        let name = matcher.parts().0.into_owned();
        if ["id", "level", "topic"].contains(&name.trim_prefix("label:")) {
            let why =
                format!("select by tags, such as host=db1; for a tag that is named {name}, write tag:{name}");
            return Err(TaskError::Invalid(why));
        }
        Ok((tag_of(&matcher), matcher))
    };
    sources.iter().map(parse).collect()
}

struct Explanation {
    why: Why,
    /// Whether the task has had points that match, if that is known.
    watches: Option<bool>,
}

/// Explains what a task did with the points that match, at a time or now. `id` may also be the name of a Prometheus rule.
pub async fn why(engine: &Engine, id: &str, matchers: &[String], at: Option<Time>) -> Result<Why, TaskError> {
    if engine.stored_task(id).is_err() {
        return why_of_rule(engine, id, matchers, at).await;
    }

    let Explanation { mut why, watches } = explain(engine, id, matchers, at, RuleScope::All).await?;
    if watches == Some(false) && why.alert.is_empty() {
        let now = engine.options().clock.wall();
        why.notes.splice(..0, suggest::similar_values(engine, id, &tag_matchers(matchers)?, now).await);
    }
    Ok(why)
}

async fn why_of_rule(
    engine: &Engine,
    name: &str,
    matchers: &[String],
    at: Option<Time>,
) -> Result<Why, TaskError> {
    let mut groups = engine.stored_groups();
    groups.retain(|(_, task)| task.group.rules.iter().any(|rule| rule.is_alerting() && rule.alert == name));
    let ((id, _), others) = groups.split_first().ok_or(TaskError::NoTask)?;

    let matchers = [matchers, &[alert_types::labels::write("alertname", name, false, false)]].concat();
    let mut why = explain(engine, id, &matchers, at, RuleScope::All).await?.why;
    why.notes.extend(others.iter().map(|(id, _)| format!("The group {id} also has a rule with this name.")));
    Ok(why)
}

async fn explain(
    engine: &Engine,
    id: &str,
    matchers: &[String],
    at: Option<Time>,
    scope: RuleScope,
) -> Result<Explanation, TaskError> {
    let parsed = tag_matchers(matchers)?;
    let now = engine.options().clock.wall();
    let at = at.map_or(now, |at| at.min(now));
    let request = GetSummary {
        task: id.to_owned(),
        matchers: matchers.to_vec(),
        at,
        purpose: Purpose::Explain,
        limit: GROUPS_MAX,
    };

    let (view, mut summary, freed) =
        tokio::join!(engine.task(id), engine.summary(&request), engine.series_freed_at());
    let view = view.ok_or(TaskError::NoTask)?;

    let mut why = Why { task: id.to_owned(), at: timestamp(at), since: timestamp(now), ..Why::default() };
    let mut watches = None;
    if view.executing()
        && let Some(task) = view.running.as_deref()
    {
        // A member that has not applied an edit yet may report another script's nodes.
        summary.groups.retain(|entry| {
            task.graph.nodes.get(entry.node).is_some_and(|node| node.downcast::<Alert>().is_some())
        });

        let tags = summary.groups.first().map(|entry| entry.group.tags.clone());
        summary.groups.retain(|entry| Some(&entry.group.tags) == tags.as_ref());
        let since = summary.since.or(view.task.last_enabled).unwrap_or(now).clamp(now - SPAN, now);
        let gaps = crate::gaps(engine, &summary);

        let mut case = Case {
            view: &view,
            task,
            matchers: parsed,
            is_complete: gaps.is_empty(),
            summary,
            at,
            is_now: at == now,
            since,
            arrivals_since: since.max(freed),
        };

        why.since = timestamp(since);
        if let Some(group) = task.rule_group() {
            case.summary = TaskSummary::default();
            let rules::Findings { steps, alert, notes } =
                rules::explain(engine, &mut case, group, scope, now).await;
            watches = Some(!steps.is_empty());
            why = Why { steps, alert, notes, ..why };
        } else {
            why.notes = [gaps, engine.diagnose_sources(&view).await].concat();
            watches = case.watches();
            match unknown_group(&case).or_else(|| before_shared_group(&case)) {
                Some(step) => why.steps.push(step),
                None => follow_groups(&mut case, &engine.catalog_in_turn(), now, &mut why),
            }
        }
    } else {
        why.steps = vec![not_running(&view)];
    }

    why.stop = why.steps.iter().find_map(|step| step.stop.clone());
    Ok(Explanation { why, watches })
}

fn not_running(view: &TaskView) -> Step {
    match view.task.status {
        Status::Disabled => step(Stage::Task, Some(Stop::Disabled), "The task is disabled."),
        Status::Enabled => {
            step(Stage::Task, Some(Stop::Failed), format!("The task is not running: {}", view.error()))
        }
    }
}

fn notes(case: &Case<'_>) -> Vec<String> {
    let mut notes = Vec::new();
    let groups = case.summary.counts.values().sum::<usize>();
    let ungrouped = case.ungrouped_tags();
    if groups > case.summary.groups.len() {
        notes.push(format!(
            "{groups} groups match, and this one came closest to firing. Add a matcher to follow another."
        ));
    }

    if !ungrouped.is_empty() {
        notes.push(format!(
            "The alert is not grouped by {}, so other series share this group.",
            ungrouped.join(" or ")
        ));
    }
    notes
}

/// The stop if the matchers do not tell the groups of a batch task apart. Only the series of a stream lead to their groups.
fn unknown_group(case: &Case<'_>) -> Option<Step> {
    let ungrouped = case.ungrouped_tags();
    let grouped: Vec<&str> = case.group()?.group.tags.iter().map(|(name, _)| name).collect();
    let is_undecided = ungrouped.len() == case.matchers.len() && !ungrouped.is_empty() && !grouped.is_empty();

    (is_undecided && case.task.sources.is_empty()).then(|| {
        let text = format!(
            "Its queries are grouped by {}, so it is unknown which group has this {}. Select by one of those tags.",
            grouped.join(" and "),
            ungrouped.join(" and ")
        );
        step(Stage::Input, Some(Stop::Unknown), text)
    })
}

/// The stop if other series keep the group alive, while those in question do not enter the task.
fn before_shared_group(case: &Case<'_>) -> Option<Step> {
    let is_shared = case.at >= case.since && case.is_complete && !case.ungrouped_tags().is_empty();
    if !is_shared {
        return None;
    }

    input::before_shared_group(case, case.group()?.node)
}

/// Follows the group through each alert node that has it.
fn follow_groups(case: &mut Case<'_>, catalog: &Catalog, now: Time, why: &mut Why) {
    why.notes.splice(..0, notes(case));
    let tags = case.group().into_iter().flat_map(|entry| entry.group.tags.iter());
    why.group = tags.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();

    let count = case.summary.groups.len();
    for _ in 0..count.max(1) {
        if count > 1
            && let Some(group) = case.group()
        {
            let condition = condition::of_node(&case.task.graph.nodes[group.node]);
            why.steps.push(step(Stage::Task, None, format!("The alert with the condition {condition}:")));
        }

        let (steps, alert) = follow(case, catalog, now);
        why.steps.extend(steps);
        if why.alert.is_empty() {
            why.alert = alert;
        }
        case.summary.groups.rotate_left(count.min(1));
    }
}

/// The steps, and the ID of the alert if it has fired.
fn follow(case: &Case<'_>, catalog: &Catalog, now: Time) -> (Vec<Step>, String) {
    let stopped = |step: Step| (vec![step], String::new());
    let is_alert = |node: &usize| case.task.graph.nodes[*node].downcast::<Alert>().is_some();
    let Some(alert) =
        case.group().map(|entry| entry.node).or_else(|| (0..case.task.names.len()).find(is_alert))
    else {
        return stopped(step(Stage::Task, Some(Stop::NoReceiver), "The script has no alert node."));
    };

    let records = Records::find(case, catalog.alerting(), now);
    let latest = Vec::from_iter(case.group().and_then(|group| values::latest(case, catalog, group)));
    if let Some(firing) = records.firing() {
        return ([latest, records.steps(&firing)].concat(), firing.id().to_owned());
    }

    if case.at < case.since {
        let text = |time: &str| {
            format!("The history shows no alert at that time, and other records begin at {time}.")
        };
        return stopped(timed_step(Stage::Task, Some(Stop::Unknown), case.since, text));
    }

    // A crash or a reset loses summaries, but nothing of the history.
    if case.group().is_none()
        && let Some(firing) = records.nearby()
    {
        let firing = records.worst_of_occurrence(firing);
        let mut steps = records.steps(&firing);
        steps.extend(case.has_arrivals().then(|| input::stop(case, alert)));
        return (steps, firing.id().to_owned());
    }

    let Some(group) = case.group().filter(|entry| entry.state != State::NoData) else {
        if case.group().is_none() && !case.is_complete {
            return stopped(step(
                Stage::Input,
                Some(Stop::Unknown),
                "No record of such a group is available.",
            ));
        }
        return stopped(input::stop(case, alert));
    };

    let mut steps = vec![step(Stage::Input, None, "Its points reach the alert.")];
    steps.extend(latest);
    if let Some(flapping) = condition::flapping(case, group) {
        steps.push(flapping);
        return (steps, String::new());
    }

    match records.nearby().filter(|firing| !condition::was_pending_after(case, group, firing.time())) {
        Some(firing) => {
            let firing = records.worst_of_occurrence(firing);
            steps.extend(records.steps(&firing));
            (steps, firing.id().to_owned())
        }
        None => {
            steps.extend(condition::steps(case, group));
            (steps, String::new())
        }
    }
}
