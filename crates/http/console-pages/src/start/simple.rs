//! The simplest rule: one field of each point against one threshold. It also works for strings and booleans.

use super::source::{Errors, Measurement, Rule, group_fields, groups, reference};
use crate::limit::{self, quote};
use crate::text::{short, value};
use crate::url::Query;
use maud::{Html, html};
use model::Value;

pub const ABOUT: &str = "A field is above, below or equal to a value. It fires with the first such point.";

/// The chosen field, with its latest value. `None` until the form was sent.
pub fn field<'m>(measurement: &'m Measurement, query: &Query) -> Option<&'m (String, Value)> {
    measurement.fields.iter().find(|(name, _)| name == query.get("field"))
}

fn operator(last: &Value, query: &Query) -> &'static str {
    match (last, query.get("is")) {
        (Value::Str(_) | Value::Bool(_), _) | (_, "equal") => "==",
        (_, "below") => "<",
        _ => ">",
    }
}

/// The script ends with its alert node.
pub fn rule(measurement: &Measurement, query: &Query, errors: &mut Errors) -> Option<Rule> {
    let (field, last) = field(measurement, query)?;
    let limit = limit::parse(query.get("limit"), last).map_err(|why| errors.add("limit", why)).ok()?;
    let id = match query.get("id") {
        "" => measurement.task_id(field),
        id => id.to_owned(),
    };
    let operator = operator(last, query);
    let groups = groups(query);
    let group = if groups.is_empty() { groups } else { format!("\n        .groupBy({groups})") };

    let message = format!(
        "{{{{ .ID }}}} is {{{{ .Level }}}}: {} is {{{{ index .Fields {} }}}}",
        field.replace("{{", "{ {"),
        tick::quote(field)
    );

    // A rule with its own receiver must not notify twice.
    let topic = if query.get("to").is_empty() { crate::setup::TOPIC } else { &id };
    let script = format!(
        "{}stream
    // The points to watch. Each group has its own alert.
    |from()
        .measurement({}){group}
    |alert()
        .id('{{{{ .TaskName }}}}:{{{{ .Group }}}}')
        .crit(lambda: {} {operator} {})
        .message({})
        // Notify only when the level changes, not for every point.
        .stateChangesOnly()
        .topic({})
",
        measurement.dbrp(),
        quote(&measurement.name),
        reference(field),
        limit::in_script(&limit),
        quote(&message),
        quote(topic),
    );

    let tags: String = query.all("group").map(|tag| format!(",{}=test", escape(tag))).collect();
    let series = escape(&measurement.name).replace("\\=", "=") + &tags;
    let point = |value: Value| format!("{series} {}={}", escape(field), limit::in_line(&value));
    Some(Rule { id, script, test_points: Some(test_values(&limit, operator).map(point)) })
}

/// A value that fires the alert, and one that resolves it.
fn test_values(limit: &Value, operator: &str) -> [Value; 2] {
    let plus = |by: i64| match *limit {
        Value::Int(limit) => Value::Int(limit.saturating_add(by)),
        Value::Float(limit) => Value::Float(limit + by as f64),
        Value::Bool(limit) => Value::Bool(limit ^ (by != 0)),
        _ if by == 0 => limit.clone(),
        _ => Value::str(""),
    };

    match operator {
        "==" => [plus(0), plus(1)],
        "<" => [plus(-1), plus(0)],
        _ => [plus(1), plus(0)],
    }
}

/// Escapes a name for line protocol.
fn escape(name: &str) -> String {
    name.replace(',', "\\,").replace('=', "\\=").replace(' ', "\\ ")
}

pub fn fields(measurement: &Measurement, query: &Query, errors: &Errors) -> Html {
    let chosen = field(measurement, query);
    let operator = chosen.map_or(">", |(_, last)| operator(last, query));
    html! {
        p { "Alert when "
            label { span.hidden { "Field" } select name="field" {
                @for (name, last) in &measurement.fields {
                    option value=(name) selected[name == query.get("field")] {
                        (short(name, 60)) " (last " (short(&value(last), 30)) ")"
                    }
                }
            } }
            " is "
            label { span.hidden { "Comparison" } select name="is" {
                option value="above" { "above" }
                option value="below" selected[operator == "<"] { "below" }
                option value="equal" selected[operator == "=="] { "equal to" }
            } }
            " "
            label { span.hidden { "Threshold" }
                input name="limit" size="8" required value=(query.get("limit")) placeholder="90"
                    aria-invalid=[errors.invalid("limit")];
                (errors.remark("limit"))
            }
        }
        // By default, each series has a separate alert.
        (group_fields(measurement, |tag| chosen.is_none() || query.all("group").any(|name| name == tag)))
    }
}
