//! Shows the rule groups and their alerts as Prometheus does.

use crate::call::Call;
use crate::json::rfc3339;
use crate::query;
use crate::reply::{Content, Reply};
use engine::GetRuleGroups;
use engine::rule_files::GroupView;
use engine::rule_health::RuleHealth;
use http::StatusCode;
use model::{TagSet, Time};
use pipeline::nodes::rule_group::alert_id;
use pipeline::rule_state::status::{AlertState, RuleStatus};
use prometheus_rules::{Group, Rule, RuleKey};
use promql::LabelFilter;
use serde_json::{Map, Value, json};

/// Go's zero time, for what has not been evaluated.
const NEVER: &str = "0001-01-01T00:00:00Z";

/// The longest body of a query.
const FORM_BYTES_MAX: usize = 64 << 10;

const NO_METRICS: &str =
    "Farad stores no metrics, and computes only arithmetic on numbers: send this query to the store";

/// The parameters of a request for rules. An empty list selects all.
struct Selection {
    /// True for alerting rules, and false for recording rules.
    is_alerting: Option<bool>,
    names: Vec<String>,
    groups: Vec<String>,
    files: Vec<String>,
    /// A rule must match one of them.
    labels: Vec<LabelFilter>,
    with_alerts: bool,
    group_limit: usize,
    /// The ID of the first group.
    next_token: String,
}

impl Selection {
    fn read(call: &Call) -> Result<Selection, String> {
        let all = |key| query::all(call.query(), key).map(String::from).collect::<Vec<_>>();
        let is_alerting = match call.param("type").to_lowercase().as_str() {
            "" => None,
            "alert" => Some(true),
            "record" => Some(false),
            other => return Err(format!("invalid parameter \"type\": not supported value {other:?}")),
        };

        let with_alerts = match call.param("exclude_alerts").as_ref() {
            "" => true,
            text => !gofmt::flags::parse_bool(text).ok_or("invalid parameter \"exclude_alerts\"")?,
        };
        let group_limit = match call.param("group_limit").as_ref() {
            "" => usize::MAX,
            text => text
                .parse()
                .ok()
                .filter(|limit| *limit > 0)
                .ok_or("group_limit needs to be greater than 0")?,
        };

        Ok(Selection {
            is_alerting,
            names: all("rule_name[]"),
            groups: all("rule_group[]"),
            files: all("file[]"),
            labels: all("match[]")
                .iter()
                .map(|selector| LabelFilter::parse(selector))
                .collect::<Result<_, _>>()?,
            with_alerts,
            group_limit,
            next_token: call.param("group_next_token").into_owned(),
        })
    }

    fn has_group(&self, view: &GroupView) -> bool {
        let task = &view.rules.task;
        *view.id >= *self.next_token
            && is_listed(&self.files, &task.file)
            && is_listed(&self.groups, &task.group.name)
    }

    fn has_rule(&self, group: &Group, rule: &Rule) -> bool {
        let labels = group.labels_of(rule);
        let value =
            |name: &str| labels.get(name).copied().filter(|value| !value.contains("{{")).unwrap_or_default();

        self.is_alerting.is_none_or(|wanted| wanted == rule.is_alerting())
            && is_listed(&self.names, rule.name())
            && (self.labels.is_empty() || self.labels.iter().any(|filter| filter.matches(value)))
    }
}

fn is_listed(wanted: &[String], name: &str) -> bool {
    wanted.is_empty() || wanted.iter().any(|wanted| wanted == name)
}

/// GET /api/v1/rules
pub async fn rules(call: Call) -> Reply {
    let selection = match Selection::read(&call) {
        Ok(selection) => selection,
        Err(why) => return error(StatusCode::BAD_REQUEST, "bad_data", &why),
    };
    let views = call.server.engine.rule_groups(GetRuleGroups { task: None, with_alerts: true }).await;

    call.server.cpu.acquire().await.run(|| {
        let selected = views.iter().filter(|view| selection.has_group(view));
        let mut groups = selected.filter_map(|view| Some((&view.id, group_json(view, &selection)?)));

        let page: Vec<Value> = groups.by_ref().take(selection.group_limit).map(|(_, group)| group).collect();
        let mut data = json!({});
        data["groups"] = page.into();
        if let Some((next, _)) = groups.next() {
            data["groupNextToken"] = json!(next);
        }
        success(data)
    })
}

/// GET /api/v1/alerts
pub async fn alerts(call: Call) -> Reply {
    let views = call.server.engine.rule_groups(GetRuleGroups { task: None, with_alerts: true }).await;

    // A client would take a shorter list for recoveries.
    if let Some(view) = views.iter().find(|view| view.status.is_none()) {
        let why = format!("the status of the rule group {} is not available: try again", view.id);
        return error(StatusCode::SERVICE_UNAVAILABLE, "unavailable", &why).retry_after(1);
    }

    call.server.cpu.acquire().await.run(|| {
        let of_group = |view: &GroupView| {
            let alerts =
                view.rules.iter().flat_map(|(key, rule)| alerts_json(key, rule, view.rule_status(key)));
            alerts.collect::<Vec<_>>()
        };
        let mut data = json!({});
        data["alerts"] = views.iter().flat_map(of_group).collect();
        success(data)
    })
}

/// GET /api/v1/status/buildinfo: without `features`, Grafana shows the rules as read-only.
pub async fn build_info(_call: Call) -> Reply {
    success(json!({"application": "Farad", "version": env!("CARGO_PKG_VERSION")}))
}

/// GET, POST /api/v1/query: computes arithmetic on numbers, with which Grafana tests a data source. No query goes to a store:
/// with its credentials, every reader of the API could read all metrics.
pub async fn query(mut call: Call) -> Result<Reply, Reply> {
    let form = call.read_body(FORM_BYTES_MAX).await?;
    let parameters = format!("{}&{}", String::from_utf8_lossy(&form), call.query());
    let parameter = |key| query::get(&parameters, key).unwrap_or_default();
    let refuse = |why| error(StatusCode::BAD_REQUEST, "bad_data", why);

    let time = query_time(&parameter("time")).ok_or_else(|| refuse("invalid parameter \"time\""))?;
    let expr = parameter("query");
    let value = call.server.cpu.acquire().await.run(|| promql::constant_value(&expr));
    let value = value.ok_or_else(|| refuse(NO_METRICS))?;

    let text = if value.is_finite() { value.to_string() } else { scientific(value) };
    Ok(success(json!({"resultType": "scalar", "result": [time, text]})))
}

/// The seconds since 1970 of a number or a time in RFC 3339 format. An empty text means now.
fn query_time(text: &str) -> Option<f64> {
    if text.is_empty() {
        return Some((engine::clock::wall() / 1_000_000) as f64 / 1e3);
    }
    let written = || Some(text.parse::<jiff::Timestamp>().ok()?.as_millisecond() as f64 / 1e3);
    text.parse().ok().filter(|seconds: &f64| seconds.is_finite()).or_else(written)
}

fn success(data: Value) -> Reply {
    let mut body = json!({"status": "success"});
    body["data"] = data;
    Reply::compact(&body)
}

fn error(status: StatusCode, kind: &str, why: &str) -> Reply {
    Reply::new(status, Content::Json, json!({"status": "error", "errorType": kind, "error": why}).to_string())
}

/// `None` if no rule is selected.
fn group_json(view: &GroupView, selection: &Selection) -> Option<Value> {
    let task = &view.rules.task;
    let selected = view.rules.iter().filter(|(_, rule)| selection.has_rule(&task.group, rule));
    let rules: Vec<Value> =
        selected.map(|(key, rule)| rule_json(view, key, rule, selection.with_alerts)).collect();
    if rules.is_empty() {
        return None;
    }

    let status = view.status.as_ref();
    let mut group = json!({
        "name": task.group.name,
        "file": task.file,
        "interval": seconds(view.rules.interval()),
        "limit": task.group.limit.unwrap_or_default(),
        "evaluationTime": seconds(status.map_or(0, |status| status.duration())),
        "lastEvaluation": time(status.and_then(|status| status.evaluated_at)),
    });
    group["rules"] = rules.into();
    Some(group)
}

fn rule_json(view: &GroupView, key: RuleKey, rule: &Rule, with_alerts: bool) -> Value {
    let status = view.rule_status(key);
    let (health, error, notice) = match view.health(key, engine::clock::wall()) {
        RuleHealth::Unknown => ("unknown", None, None),
        RuleHealth::Ok => ("ok", None, None),
        RuleHealth::Holding(notice) => ("ok", None, Some(notice)),
        RuleHealth::Failing { fault, .. } => ("err", Some(fault.why), None),
    };

    let mut shown = json!({
        "type": if rule.is_alerting() { "alerting" } else { "recording" },
        "name": rule.name(),
        "query": rule.expr.trim(),
        "labels": view.rules.task.group.labels_of(rule),
        "health": health,
        "evaluationTime": seconds(status.map_or(0, |status| status.duration)),
        "lastEvaluation": time(status.map(|status| status.evaluated_at)),
    });
    if let Some(error) = error {
        shown["lastError"] = json!(error);
    }
    if let Some(notice) = notice {
        shown["held"] = json!(notice);
    }

    if rule.is_alerting() {
        shown["state"] = json!(status.map_or(AlertState::Inactive, RuleStatus::state).name());
        shown["duration"] = seconds(rule.pending_period());
        shown["keepFiringFor"] = seconds(rule.keep_firing_for());
        shown["annotations"] = json!(rule.annotations);
        shown["alerts"] = if with_alerts { alerts_json(key, rule, status).into() } else { Value::Null };
    }
    shown
}

/// `id` and `level` are Farad's own fields.
fn alerts_json(key: RuleKey, rule: &Rule, status: Option<&RuleStatus>) -> Vec<Value> {
    let mut all = Vec::new();
    for alert in status.into_iter().flat_map(RuleStatus::active_alerts) {
        let latest = &alert.latest;
        let mut annotations = pairs(&latest.annotations);
        annotations.retain(|name, _| rule.annotations.contains_key(name));

        let mut shown = json!({
            "labels": pairs(&latest.labels),
            "annotations": annotations,
            "state": alert.state.name(),
            "activeAt": rfc3339(alert.active_at),
            "value": scientific(latest.value),
            "id": alert_id(key, &latest.tags),
            "level": latest.level.name(),
        });
        if let Some(since) = alert.absent_since {
            shown["keepFiringSince"] = json!(rfc3339(since));
        }
        all.push(shown);
    }
    all
}

fn pairs(pairs: &TagSet) -> Map<String, Value> {
    pairs.iter().map(|(name, value)| (name.to_owned(), json!(value))).collect()
}

/// A whole number has no fraction, because clients in Go may read it as an integer.
fn seconds(nanos: i64) -> Value {
    if nanos % 1_000_000_000 == 0 { json!(nanos / 1_000_000_000) } else { json!(nanos as f64 / 1e9) }
}

fn time(time: Option<Time>) -> String {
    time.map_or_else(|| NEVER.to_owned(), rfc3339)
}

/// Such as `1.5e+02`.
fn scientific(value: f64) -> String {
    let text = format!("{value:e}");
    match text.split_once('e') {
        Some((digits, exponent)) => format!("{digits}e{:+03}", exponent.parse::<i32>().unwrap_or_default()),
        None if value.is_nan() => text,
        None => if value > 0.0 { "+Inf" } else { "-Inf" }.to_owned(),
    }
}
