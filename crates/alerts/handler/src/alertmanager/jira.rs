//! `jira_configs`.

use super::Sender;
use super::group::Group;
use super::http::Service;
use super::setting::Setting;
use super::settings::Settings;
use super::structured::typed;
use crate::markup::Markup;
use crate::messages::jira::{self, Change, Fields, Issue, SUMMARY_CHARS_MAX, TEXT_CHARS_MAX};
use serde_json::{Value, json};
use std::time::Duration;

/// Which issues a search finds, beside the open ones.
struct Search {
    /// Issues that were resolved within this time are found too, to reopen them.
    reopen_within: Option<Duration>,
    wont_fix: Option<String>,
}

pub(super) fn read(s: &Settings<'_>) -> Sender {
    let url = s.url("api_url", "jira_api_url", "");
    let site = url.split("/rest/api/").next().unwrap_or_default().trim_end_matches('/').to_owned();
    let is_cloud = match s.own.filled("api_type").as_deref() {
        None | Some("auto") => jira::is_cloud(&url),
        Some(kind @ ("cloud" | "datacenter")) => kind == "cloud",
        Some(_) => {
            s.own.report(&["api_type"], "expected auto, cloud or datacenter");
            false
        }
    };

    let [resolve_transition, reopen_transition] =
        ["resolve_transition", "reopen_transition"].map(|key| s.own.text(key).unwrap_or_default());
    let reopen_duration = s.duration("reopen_duration");
    let reopen_within = if reopen_transition.is_empty() { None } else { reopen_duration };
    if reopen_within.is_none() {
        s.own.ignore_all(
            &["reopen_transition", "reopen_duration"],
            "reopening needs both reopen_transition and reopen_duration",
        );
    }

    let search = Search { reopen_within, wont_fix: s.own.filled("wont_fix_resolution") };
    let (fields, kept) = fields(s, url.trim_end_matches('/').ends_with("/3"));

    Service::new("jira", &url, &[]).sender(s, move |group| {
        let mut fields = without_refused(fields.get(group), group);
        let label = group.first_key(jira::label);
        let label =
            if group.notification.incident.has_version_3_key { label } else { format!("ALERT{{{label}}}") };
        let api = format!("{site}/rest/api/{}", if fields.description.is_object() { 3 } else { 2 });
        let jql = search.jql(&fields.project, &label, !group.is_resolved());

        fields.labels.push(label);
        fields.labels.sort();
        let issue = Issue {
            search_url: if is_cloud {
                format!("{site}/rest/api/3/search/jql")
            } else {
                format!("{api}/search")
            },
            api,
            jql,
            fields,
            is_firing: !group.is_resolved(),
            // The alerts of tasks get comments, as from the `jira` handler.
            change: if group.has_task_alerts() {
                Change::Comment
            } else {
                Change::Update { kept: kept.clone() }
            },
            resolve_transition: resolve_transition.clone(),
            reopen_transition: reopen_transition.clone(),
        };
        Ok(Some(issue.request()))
    })
}

/// Also returns the fields that an update leaves as they are. With `takes_documents`, a description may be JSON.
fn fields(s: &Settings<'_>, takes_documents: bool) -> (Setting<Fields>, Vec<&'static str>) {
    let mut kept = Vec::new();
    // Each is a template, or a mapping that has one.
    let [(of_summary, summary), (of_description, description)] = ["summary", "description"].map(|key| {
        if !s.own.value(key).is_some_and(Value::is_object) {
            return (None, key);
        }
        let nested = s.with(s.own.section(key));
        if nested.own.flag("enable_update") == Some(false) {
            kept.push(key);
        }
        (Some(nested), "template")
    });

    let summary = of_summary.as_ref().unwrap_or(s).summary(
        summary,
        "jira.default.summary",
        Markup::Plain,
        SUMMARY_CHARS_MAX,
    );

    let description = of_description.as_ref().unwrap_or(s).body(description, "jira.default.description");
    let labels = s.own.strings("labels").into_iter().flatten().map(|label| s.rendered("labels", &label));
    let fields = setting!(Fields {
        project: s.rendered("project", &s.own.required("project")),
        issue_type: s.rendered("issue_type", &s.own.required("issue_type")),
        summary: summary.map(|text| text.replace(['\r', '\n'], " ")),
        description: description.map(move |text| {
            let document = takes_documents.then(|| typed(&text)).filter(Value::is_object);
            document.unwrap_or_else(|| Markup::Jira.escape(&text, TEXT_CHARS_MAX).into())
        }),
        labels: Setting::all(labels.collect()).filter(|label| !label.is_empty()),
        priority: s.kept("priority", "jira.default.priority"),
        custom: s.fields("fields"),
    });
    (fields, kept)
}

/// A project may require some fields and lack others, so the fallback drops only those that the refusal names.
fn without_refused(mut fields: Fields, group: &Group<'_>) -> Fields {
    let is_refused =
        |name: &str| group.retry.refusal.as_ref().is_some_and(|refusal| jira::refuses_field(refusal, name));
    fields.custom.retain(|name, _| !is_refused(name));
    if is_refused("priority") {
        fields.priority.clear();
    }
    fields
}

impl Search {
    fn jql(&self, project: &str, label: &str, is_firing: bool) -> String {
        let mut jql = String::new();
        if let Some(resolution) = &self.wont_fix {
            jql += &format!("(resolution is EMPTY or resolution != {}) and ", json!(resolution));
        }

        let reopen_minutes = self.reopen_within.map(|duration| duration.as_secs() / 60);
        jql += &match reopen_minutes.filter(|minutes| is_firing && *minutes > 0) {
            Some(minutes) => format!("(resolutiondate is EMPTY OR resolutiondate >= -{minutes}m)"),
            None => "statusCategory != Done".to_owned(),
        };

        jql + &format!(
            " and project={} and labels={} order by status ASC,resolutiondate DESC",
            json!(project),
            json!(label)
        )
    }
}
