//! The page of one alert: what is wrong, since when, how bad it is, what to do, and who was notified.

use crate::alerts::{Alert, class, label};
use crate::chart::{POINT_COUNT, figure};
use crate::frame::choices;
use crate::text::{moment, short, shown, span};
use crate::timeline::timeline;
use crate::url::{Query, page};
use api_types::Timeline;
use chart::Chart;
use maud::{Html, html};
use model::{Level, Time};

/// The values of the parameter `range`, with their names.
const RANGES: [(&str, &str); 3] = [("15m", "15 minutes"), ("", "This alert"), ("24h", "24 hours")];

const QUICK_SILENCE: &str = "2h";

#[derive(Default)]
pub struct Detail {
    pub alert: Alert,
    /// When it left OK.
    pub since: Time,
    /// Empty if the alert does not come from a task.
    pub task: String,
    /// That task is disabled.
    pub is_stopped: bool,
    /// The condition that set the level. Empty if it is not known.
    pub condition: String,
    /// For an alert of a Prometheus rule: the rule's number in its group.
    pub rule_number: Option<usize>,
    pub chart: Option<Chart>,
    /// The page's parameters, with the `range` of the chart.
    pub query: Query,
    /// The chart of that range, unless it is the default one.
    pub range: Option<Chart>,
    pub details: String,
    pub runbook: String,
    pub annotations: Vec<(String, String)>,
    /// The author, the comment and the time.
    pub acknowledged: Option<(String, String, Time)>,
    /// About the pagers that an acknowledgement does not reach.
    pub pager_warnings: Vec<String>,
    pub silences: Vec<Silence>,
    /// The silences that one button creates: the name of each, and its matchers.
    pub quick_silences: Vec<(&'static str, Vec<String>)>,
    /// Matchers for its group in its task.
    pub group: String,
    pub receivers: Vec<Receiver>,
    pub timeline: Timeline,
    pub related: Vec<Alert>,
    pub may_act: bool,
}

pub struct Silence {
    pub id: String,
    pub author: String,
    pub comment: String,
    pub until: Time,
}

#[derive(Default)]
pub struct Receiver {
    pub topic: String,
    pub handler: String,
    pub name: String,
    /// The level of the last notification, and when it was delivered.
    pub sent: Option<(Level, Time)>,
    /// What is pending or held back, and why.
    pub status: String,
    pub error: String,
}

fn is_web_address(text: &str) -> bool {
    (text.starts_with("https://") || text.starts_with("http://")) && shown(text) == text
}

pub fn alert(detail: &Detail) -> Html {
    let Detail { alert, task, .. } = detail;
    html! {
        p.path {
            a href="/console" { "Alerts" } " / "
            @if task.is_empty() { (shown(&alert.topic)) } @else { a href=(page(&["tasks", task], &[])) { (shown(task)) } }
        }
        h1 { span class=(class(alert.level)) { (alert.level.name()) } " " (short(&alert.title(), 500)) }
        (facts(detail))
        div {
            @if detail.is_stopped { p.notice { "Its task is disabled, so this alert does not change." } }
            @if alert.states.contains(&"Inhibited") { p.notice { "Inhibited by another alert." } }
            @if let Some((author, comment, time)) = &detail.acknowledged {
                p.notice { "Acknowledged" (signed(author, comment)) " · " (moment(*time)) }
                @for warning in &detail.pager_warnings { p.notice { (shown(warning)) "." } }
            }
            @for silence in &detail.silences {
                p.notice {
                    a href=(page(&["silences", &silence.id], &[])) { "Silenced" }
                    (signed(&silence.author, &silence.comment)) " · until " (moment(silence.until))
                }
            }
        }
        (actions(detail))
        (quick_silences(detail))
        div.columns {
            section {
                @if detail.chart.is_some() { p { (choices(&detail.query, &["alert"], "range", &RANGES)) } }
                @match detail.range.as_ref().or(detail.chart.as_ref()) {
                    Some(chart) if chart.span().is_none() => p.empty { "There are no points in this range." },
                    Some(chart) => {
                        (figure(chart))
                        @if detail.query.get("range") == "24h" { p.meta { "Each point is the worst value of an hour." } }
                    },
                    None => @match detail.rule_number {
                        Some(number) => p { a href=(page(&["tasks", &detail.task, &number.to_string()], &[])) { "Chart of its rule" } },
                        None => p.empty { "No chart: only recent alerts of tasks that compare a number have one." },
                    },
                }
            }
            section { (description(detail)) }
        }
        h2 { "Notifications" }
        div { (receivers(&detail.receivers, alert.level)) }
        h2 { "Timeline" }
        div { (timeline(&detail.timeline)) }
        @if !detail.related.is_empty() {
            h2 { "Related alerts" }
            ul.plain data-keyed {
                @for other in &detail.related {
                    @let address = other.address();
                    li data-key=(address) {
                        span class=(class(other.level)) { (other.level.name()) } " " a href=(address) { (short(&other.title(), 150)) }
                    }
                }
            }
        }
    }
}

fn signed(author: &str, comment: &str) -> Html {
    html! { @if !author.is_empty() { " by " (shown(author)) } @if !comment.is_empty() { ": " (short(comment, 500)) } }
}

fn facts(detail: &Detail) -> Html {
    let (counts, values) = match &detail.chart {
        Some(chart) if chart.title == POINT_COUNT => (Some(chart), None),
        other => (None, other.as_ref()),
    };
    let latest = values.and_then(|chart| Some((chart, chart.points().last()?)));
    let seen = counts.and_then(|chart| chart.points().filter(|(_, count)| *count > 0.0).last());

    html! {
        dl.tiles {
            @if let Some((time, _)) = seen { div { dt { "Last seen" } dd { b { (moment(time)) } "or shortly before" } } }
            @if let Some((chart, (time, value))) = latest {
                @let number = |value| chart::number(value, chart.unit());
                div { dt { "Latest value" } dd { b { (number(value)) } (moment(time)) } }
                @for threshold in chart.thresholds.iter().filter(|threshold| threshold.level == detail.alert.level) {
                    div { dt { "Threshold" } dd { b { (number(threshold.value)) } "for " (threshold.level.name()) } }
                }
            }
            div {
                dt { @if detail.alert.level == Level::Ok { "Resolved after" } @else { "Firing for" } }
                dd { b { (span(detail.alert.lasts)) } "since " (moment(detail.since)) }
            }
        }
    }
}

/// The tag that names an alert's host, and its value.
pub fn host(tags: &[(String, String)]) -> Option<&(String, String)> {
    let named = |name: &&str| tags.iter().find(|(tag, value)| tag == name && !value.is_empty());
    ["host", "instance", "engine_host"].iter().find_map(named)
}

fn actions(detail: &Detail) -> Html {
    let alert = &detail.alert;
    html! {
        form.actions method="post" action="/console/alerts" data-keyed {
            input data-key="alert" type="hidden" name="alert" value=(alert.key);
            input data-key="back" type="hidden" name="back" value=(alert.address());
            @let may_act = detail.may_act && alert.level != Level::Ok;
            @if may_act && detail.acknowledged.is_some() {
                // Enter in the comment field presses the first button.
                button data-key="enter" disabled hidden {}
                button data-key="undo" name="do" value="unacknowledge" { "Unacknowledge" }
            } @else if may_act {
                button.primary data-key="acknowledge" name="do" value="acknowledge" { "Acknowledge" }
            }
            @if is_web_address(&detail.runbook) { a.button data-key="runbook" href=(detail.runbook) rel="noreferrer" { "Runbook" } }
            @if may_act {
                button data-key="silence" name="do" value="silence" { "Silence…" }
                input data-key="comment" name="comment" maxlength="400" aria-label="Comment" placeholder="Comment (optional)";
                details data-key="resolve" {
                    summary { "Resolve…" }
                    p { "Receivers get a recovery. If the condition still holds, the alert fires again with the next point." }
                    button.danger name="do" value="resolve" { "Resolve this alert" }
                    @if let Some((tag, host)) = host(&alert.tags) {
                        p { "If the host is retired, resolve all of its alerts. All rules forget it until it reports again." }
                        button.danger name="retire" value={ (tag) "=" (host) } { "Retire " (short(host, 60)) }
                    }
                }
            }
        }
    }
}

fn quick_silences(detail: &Detail) -> Html {
    html! {
        div.actions.quick {
            @if detail.may_act && detail.alert.level != Level::Ok && detail.silences.is_empty() {
                span.meta { "Silence for " (QUICK_SILENCE) }
                @for (name, matchers) in &detail.quick_silences {
                    form method="post" action="/console/silence" {
                        @for matcher in matchers { input type="hidden" name="match" value=(matcher); }
                        button name="duration" value=(QUICK_SILENCE) { (name) }
                    }
                }
            }
        }
    }
}

fn description(detail: &Detail) -> Html {
    let alert = &detail.alert;
    html! {
        @if !detail.details.is_empty() { p.details { (short(&detail.details, 5000)) } }
        @for (name, text) in &detail.annotations {
            p {
                span.meta { (short(name, 60)) " " }
                @if is_web_address(text) { a href=(text) rel="noreferrer" { (short(text, 100)) } } @else { (short(text, 2000)) }
            }
        }
        p {
            @for tag in &alert.tags { (label(tag, &Query::default(), "")) " " }
        }
        p.actions {
            @if let Some((tag, name)) = host(&alert.tags) {
                a href=(page(&["host"], &[("tag", tag), ("name", name)])) { "Everything about " (short(name, 60)) }
            }
            @if !detail.task.is_empty() && detail.chart.as_ref().is_some_and(|chart| !chart.thresholds.is_empty()) {
                a href=(crate::threshold::address(&detail.task, &detail.group)) { "Change the threshold" }
            }
        }
        details.condition open[detail.chart.is_none()] {
            summary { "Condition and ID" }
            @if !detail.condition.is_empty() {
                p.why {
                    code { (short(&detail.condition, 300)) }
                    @for (name, value) in &alert.values { " " span { (shown(name)) " was " b { (shown(value)) } } }
                    @if !alert.values.is_empty() { " when the alert became " (alert.level.name()) }
                }
            }
            p.meta { "ID " code { (shown(&alert.id)) } }
        }
    }
}

fn receivers(receivers: &[Receiver], level: Level) -> Html {
    html! {
        @if receivers.is_empty() && level == Level::Ok { p.empty { "Nothing is pending. The timeline shows who was notified." } }
        @else if receivers.is_empty() { p.empty { "No receiver gets this alert. " a href="/console/receivers" { "Add one" } } } @else {
            table.stack {
                thead { tr { th { "Receiver" } th { "Last sent" } th { "Status" } } }
                tbody { @for receiver in receivers { tr {
                    th scope="row" {
                        a href=(crate::receivers::handler_address(&receiver.topic, &receiver.handler)) { (short(&receiver.name, 100)) }
                    }
                    td data-label="Last sent" {
                        @match receiver.sent {
                            Some((level, at)) => { span class=(class(level)) { (level.name()) } @if at > 0 { " " (moment(at)) } },
                            None => "Nothing",
                        }
                    }
                    td.wide { (shown(&receiver.status)) @if !receiver.error.is_empty() { " " span.error { (short(&receiver.error, 300)) } } }
                } } }
            }
        }
    }
}
