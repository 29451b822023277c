//! The rule builder, for somebody who has never seen TICKscript: send data, choose a rule and a measurement, and fill in
//! a form. Every rule becomes a script, which is previewed on recent data and then enabled.

mod library;
mod simple;
mod source;

pub use source::{Measurement, Rule};

use crate::editor::{Problem, editor};
use crate::setup::{self, Offer};
use crate::text::{count, short, shown};
use crate::trial::{self, FORM, TrialResult};
use crate::url::{Query, page, with_query};
use library::Template;
use maud::{Html, html};
use source::{Errors, remark};

/// Measurements that the page lists.
const MEASUREMENTS_MAX: usize = 200;

pub struct Start {
    /// Where clients reach this server, as `http://host:9092`.
    pub address: String,
    /// `None` if authentication is disabled.
    pub user: Option<String>,
    pub measurements: Vec<Measurement>,
    pub offers: Vec<Offer>,
    /// What the reader has chosen so far.
    pub query: Query,
    /// Methods of scripts that send alerts without further options.
    pub receivers: Vec<&'static str>,
    /// The library: names and scripts.
    pub templates: &'static [(&'static str, &'static str)],
    /// The server retains recent points of the chosen measurement.
    pub is_retained: bool,
    /// Errors and warnings in the script.
    pub problems: Vec<Problem>,
    pub draft: Option<Draft>,
    /// The data that the script can be tried on.
    pub trials: Vec<trial::Choice>,
    pub tried: Option<TrialResult>,
    pub may_change: bool,
    /// The user may send points.
    pub may_write: bool,
}

/// A task as the reader has sent it, or as it was created.
pub struct Draft {
    pub id: String,
    pub script: String,
    /// Why it was not made. `None` if it was tried or created.
    pub refusal: Option<String>,
}

impl Start {
    pub fn chosen(&self) -> Option<&Measurement> {
        let is_chosen = |measurement: &&Measurement| {
            [("db", &measurement.db), ("rp", &measurement.rp), ("measurement", &measurement.name)]
                .into_iter()
                .all(|(name, value)| self.query.get(name) == value)
        };
        self.measurements.iter().find(is_chosen)
    }

    /// `None` for the simple threshold.
    fn template(&self) -> Option<Template> {
        let (name, script) = self.templates.iter().find(|(name, _)| *name == self.query.get("rule"))?;
        Template::read(name, script)
    }

    /// `None` until the form is complete and valid.
    pub fn rule(&self) -> Option<Rule> {
        self.checked().0
    }

    fn checked(&self) -> (Option<Rule>, Errors) {
        let query = &self.query;
        let mut errors = Errors::default();
        let rule = self.chosen().and_then(|measurement| {
            let rule = match self.template() {
                Some(template) if library::is_sent(query) => {
                    Some(template.rule(measurement, query, &mut errors))
                }
                Some(_) => return None,
                None => simple::rule(measurement, query, &mut errors),
            };
            let receiver = source::receiver(query, &self.receivers, &mut errors);
            rule.map(|rule| Rule { script: rule.script + &receiver, ..rule })
        });
        (if errors.0.is_empty() { rule } else { None }, errors)
    }
}

/// Quotes a word for the shell.
fn word(text: &str) -> String {
    format!("'{}'", text.replace('\'', "'\\''"))
}

/// The builder with a rule and a measurement, and an empty form.
fn address(rule: &str, measurement: Option<&Measurement>) -> String {
    let [db, rp, name] =
        measurement.map_or([""; 3], |measurement| [&*measurement.db, &*measurement.rp, &*measurement.name]);
    page(&["start"], &[("rule", rule), ("db", db), ("rp", rp), ("measurement", name)])
}

pub fn start(start: &Start) -> Html {
    let (rule, errors) = start.checked();
    let made = start.query.get("made");
    html! {
        h1 { "From data to an alert" }
        (crate::frame::permission(start.may_change))
        ol.steps {
            li { h2 { "Send data" } (send(start)) }
            li { h2 { "Choose a rule" } div { @for offer in &start.offers { (setup::offer(offer)) } } (rules(start)) }
            li { h2 { "Choose what to watch" } (choose(start)) }
            @if let Some(measurement) = start.chosen() {
                li id=[rule.is_none().then_some("next")] data-mine[!measurement.fields.is_empty()] {
                    h2 { "Configure the rule" }
                    (configure(start, measurement, &errors))
                }
                @if let Some(rule) = &rule {
                    li #next data-mine {
                        @if made.is_empty() { (enable(start, rule)) } @else { (watch(start, measurement, rule, made)) }
                        section #tried { @if let Some(result) = &start.tried { (trial::tried(result)) } }
                    }
                }
            }
        }
    }
}

fn curl(start: &Start, (db, rp): (&str, &str), line: &str) -> String {
    let user = start.user.as_ref().map_or(String::new(), |user| format!(" -u {}", word(user)));
    let url = with_query(format!("{}/write", start.address), &[("db", db), ("rp", rp)]);
    format!("curl{user} {} --data-binary {}", word(&url), word(line))
}

fn send(start: &Start) -> Html {
    let telegraf = format!(
        "[[outputs.influxdb]]\n  urls = [\"{}\"]\n  database = \"telegraf\"\n  retention_policy = \"autogen\"\n  skip_database_creation = true\n",
        start.address
    );

    html! {
        @if start.measurements.is_empty() {
            p role="status" { "No data has arrived yet. This page updates as soon as it does." }
        } @else {
            p role="status" { "Data is arriving. Points so far: " (count(start.measurements.iter().map(|measurement| measurement.points).sum())) "." }
        }
        details open[start.measurements.is_empty()] {
            summary { "How to send data" }
            (write_permission(start))
            p { "One value from a shell:" }
            pre { code { (shown(&curl(start, ("telegraf", ""), "disk,host=db1 used_percent=42.5"))) } }
            p { "All metrics of a host, with Telegraf. Add this to " code { "/etc/telegraf/telegraf.conf" } " and restart it:" }
            pre { code { (shown(&telegraf)) @if let Some(user) = &start.user {
                "  username = \"" (shown(user)) "\"\n  password = \"…\"\n"
            } } }
            p { "An InfluxDB 1.x in this server's configuration forwards its data automatically." }
        }
    }
}

/// The example commands contain the user's name, so they fail unless that user may write points.
fn write_permission(start: &Start) -> Html {
    html! {
        @if !start.may_write {
            p.notice { "Your user may not write points. Put the name of a user with the permission " code { "write_points" }
                " into the commands." }
        }
    }
}

fn rules(start: &Start) -> Html {
    let chosen = start.templates.iter().map(|(name, _)| *name).find(|name| *name == start.query.get("rule"));
    let card = |name: &str, title: &str, about: &str| {
        html! { li {
            a href={ (address(name, start.chosen())) @if start.chosen().is_some() { "#next" } }
                aria-current=[(chosen.unwrap_or_default() == name).then_some("true")] {
                b { (title) } " " span.meta { (about) }
            }
        } }
    };

    html! {
        ul.rules {
            (card("", "Simple threshold", simple::ABOUT))
            @for (name, script) in start.templates { (card(name, &library::title(name), library::about(script))) }
        }
    }
}

fn choose(start: &Start) -> Html {
    let chosen = start.chosen().map(|measurement| (&measurement.db, &measurement.rp, &measurement.name));
    html! {
        @if start.measurements.is_empty() { p.empty { "The measurements that arrive are listed here." } } @else {
            div.scroll role="region" aria-label="Measurements" tabindex="0" {
                table.stack {
                    thead { tr { th { "Measurement" } th { "Database" } th.number { "Points" } th { "Fields" } } }
                    tbody { @for measurement in start.measurements.iter().take(MEASUREMENTS_MAX) { tr {
                        th scope="row" {
                            a href={ (address(start.query.get("rule"), Some(measurement))) "#next" }
                                aria-current=[(chosen == Some((&measurement.db, &measurement.rp, &measurement.name))).then_some("true")] { (short(&measurement.name, 60)) }
                        }
                        td { (shown(&measurement.db)) @if !measurement.rp.is_empty() { "." (shown(&measurement.rp)) } }
                        td.number data-label="Points" { (count(measurement.points)) }
                        td data-label="Fields" { @for (at, (name, _)) in measurement.fields.iter().take(6).enumerate() {
                            @if at > 0 { ", " } (short(name, 40))
                        } @if measurement.fields.len() > 6 { ", …" } }
                    } } }
                }
            }
        }
    }
}

fn configure(start: &Start, measurement: &Measurement, errors: &Errors) -> Html {
    let query = &start.query;
    html! {
        @if measurement.fields.is_empty() {
            p.empty { "The fields are not known yet. They appear with the next points." }
        } @else {
            form #settings .box method="get" action="/console/start#next" {
                @for (name, value) in [("db", &measurement.db), ("rp", &measurement.rp), ("measurement", &measurement.name)] {
                    input type="hidden" name=(name) value=(value);
                }
                @match start.template() {
                    Some(template) => (template.fields(measurement, query, errors)),
                    None => (simple::fields(measurement, query, errors)),
                }
                (source::receiver_fields(query, &start.receivers, errors))
                button { "Preview the rule" }
            }
        }
    }
}

fn enable(start: &Start, rule: &Rule) -> Html {
    let (id, script) =
        start.draft.as_ref().map_or((&rule.id, &rule.script), |draft| (&draft.id, &draft.script));
    let refusal = start.draft.as_ref().and_then(|draft| draft.refusal.as_ref());
    let action = start.query.on(&["start"]);
    let is_edited = script.trim() != rule.script.trim();

    html! {
        h2 { "Preview and enable" }
        form id=(FORM) method="post" action={ (action) "#next" } data-auto[start.is_retained] data-unsaved[is_edited] {
            p.actions {
                label { "Name " input name="id" required value=(id) pattern="[\\-._\\p{L}0-9]+" title="Letters, digits, and - . _"; }
                @if start.may_change { button.primary { "Enable this alert" } } @else { span.meta { "Your user may not create tasks." } }
                (remark(refusal))
            }
            details open[is_edited || refusal.is_some() || !start.problems.is_empty()] {
                summary { "Show and edit the script" }
                p { "This is TICKscript, the language of tasks: points flow from " code { "stream" } " downwards, node by node. "
                    "You can change it now or later." }
                (editor(script, &start.problems, &page(&["check"], &[]), false))
            }
            @if start.may_change { (trial::controls(&start.trials, start.tried.as_ref(), &action)) }
        }
        @if !start.is_retained {
            p.empty { "There is no data to chart yet: the server keeps recent points only of measurements that a running "
                "task reads. Once you enable the alert, its chart appears here and grows as points arrive." }
        }
    }
}

/// The last step: the task is running.
fn watch(start: &Start, measurement: &Measurement, rule: &Rule, made: &str) -> Html {
    let send = |point: &str| curl(start, (&measurement.db, &measurement.rp), point);
    html! {
        h2 { "Watch it" }
        p.notice role="status" { "The task " a href=(page(&["tasks", made], &[])) { (shown(made)) } " is running." }
        @if let Some([fires, resolves]) = &rule.test_points {
            (write_permission(start))
            p { "Send a point that triggers the alert, and check the " a href="/console" { "alerts" } ":" }
            pre { code { (shown(&send(fires))) } }
            p { "An alert fires until its value is back to normal. This point resolves it:" }
            pre { code { (shown(&send(resolves))) } }
        }
        @if let Some(task) = start.draft.as_ref().filter(|_| start.may_change) {
            form id=(FORM) method="post" data-auto[start.is_retained] {
                input type="hidden" name="id" value=(task.id);
                input type="hidden" name="script" value=(task.script);
                (trial::controls(&start.trials, start.tried.as_ref(), &start.query.on(&["start"])))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Value;

    const TEMPLATE: &str = "// It is slow.
var measurement string

// The value.
var value lambda

var crit float

var pending = 5m

var field = 'other'

var groups = ['host']

var data = stream

data
    |alert()
";

    fn start(field: (&str, Value), query: &[(&str, &str)]) -> Start {
        let measurement = Measurement {
            db: "telegraf".into(),
            rp: "autogen".into(),
            name: "disk".into(),
            fields: vec![(field.0.into(), field.1)],
            ..Measurement::default()
        };
        let chosen = [("db", "telegraf"), ("rp", "autogen"), ("measurement", "disk"), ("field", field.0)];
        let query = chosen.iter().chain(query).map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));

        Start {
            offers: Vec::new(),
            address: "http://k:9092".into(),
            user: None,
            measurements: vec![measurement],
            query: Query(query.collect()),
            receivers: vec!["slack"],
            templates: &[("slow", TEMPLATE)],
            is_retained: false,
            problems: Vec::new(),
            draft: None,
            trials: Vec::new(),
            tried: None,
            may_change: true,
            may_write: true,
        }
    }

    fn written(field: (&str, Value), query: &[(&str, &str)]) -> (String, [String; 2]) {
        let start = start(field, query);
        let rule = start.rule().expect("a rule");
        (rule.script, rule.test_points.expect("two points"))
    }

    #[test]
    fn scripts_are_written_as_people_would() {
        let query = [("limit", "90"), ("group", "host"), ("group", "path"), ("to", "slack")];
        let (script, points) = written(("used_percent", Value::Float(1.0)), &query);
        let expected = r#"dbrp "telegraf"."autogen"

stream
    // The points to watch. Each group has its own alert.
    |from()
        .measurement('disk')
        .groupBy('host', 'path')
    |alert()
        .id('{{ .TaskName }}:{{ .Group }}')
        .crit(lambda: "used_percent" > 90.0)
        .message('{{ .ID }} is {{ .Level }}: used_percent is {{ index .Fields "used_percent" }}')
        // Notify only when the level changes, not for every point.
        .stateChangesOnly()
        .topic('disk_used_percent')
        .slack()
"#;
        assert_eq!(script, expected);

        let points = points.map(|point| point.replace("disk,host=test,path=test used_percent=", ""));
        assert_eq!(points, ["91", "90"], "one that causes the alert, and one that ends it");

        let program = tick::parse(&script).expect("valid");
        assert_eq!(tick::format(&program), script, "as tickfmt has it");
    }

    #[test]
    fn values_have_the_type_of_the_field() {
        for (value, query, condition, points) in [
            (Value::Int(5), vec![("limit", "7"), ("is", "below")], "\"f\" < 7)", ["6i", "7i"]),
            (Value::Int(5), vec![("limit", "7"), ("is", "equal")], "\"f\" == 7)", ["7i", "8i"]),
            (
                Value::str("x"),
                vec![("limit", "it's \\")],
                "\"f\" == '''it's \\''')",
                ["\"it's \\\\\"", "\"\""],
            ),
            (Value::Bool(true), vec![("limit", "true")], "\"f\" == TRUE)", ["true", "false"]),
            (Value::Bool(true), vec![("limit", "false")], "\"f\" == FALSE)", ["false", "true"]),
            (Value::Float(1.0), vec![("limit", "0.5")], "\"f\" > 0.5)", ["1.5", "0.5"]),
        ] {
            let (script, lines) = written(("f", value), &query);
            assert!(script.contains(condition), "{condition}: {script}");
            tick::parse(&script).expect("valid");
            assert_eq!(lines, points.map(|point| format!("disk f={point}")));
        }
    }

    #[test]
    fn points_without_a_policy_are_read_as_autogen() {
        let mut start = start(("f", Value::Float(1.0)), &[("limit", "1")]);
        start.measurements[0].rp.clear();
        start.query = start.query.with("rp", "");
        let script = start.rule().expect("a rule").script;
        assert!(script.starts_with("dbrp \"telegraf\".\"autogen\"\n\nstream\n"), "{script}");
        assert_eq!(tick::format(&tick::parse(&script).expect("valid")), script);
    }

    #[test]
    fn errors_are_shown_beside_their_field() {
        for (query, expected) in [
            (vec![("limit", "90%")], Some("90% is not a number")),
            (vec![("limit", "")], Some("Set a threshold")),
            (vec![("limit", "9"), ("to", "exec('x')")], Some("is not configured")),
            (vec![("limit", "9"), ("to", "post")], Some("Enter the URL to post")),
            (vec![("limit", "9"), ("to", "post"), ("url", "example.com")], Some("Enter the URL to post")),
            (vec![("limit", "9"), ("to", "post"), ("url", "https://example.com")], None),
        ] {
            let start = start(("f", Value::Float(1.0)), &query);
            let page = super::start(&start).into_string();
            assert_eq!(page.contains("aria-invalid"), expected.is_some(), "{query:?}");
            assert_eq!(page.contains("<textarea"), expected.is_none(), "{query:?}");
            assert!(page.contains(expected.unwrap_or("Preview and enable")), "{query:?}: {page}");
        }
    }

    fn from_template(changed: &[(&str, &str)]) -> Start {
        let valid =
            [("var.value", "f"), ("var.crit", "9"), ("var.field", "f"), ("rule", "slow"), ("set", "yes")];
        start(("f", Value::Float(1.0)), &[changed, &valid].concat())
    }

    #[test]
    fn templates_get_the_values_of_their_form() {
        let rule = from_template(&[("group", "dc"), ("to", "slack")]).rule().expect("a rule");
        let expected = r#"dbrp "telegraf"."autogen"

// It is slow.
var measurement = 'disk'

// The value.
var value = lambda: "f"

var crit = 9.0

var pending = 5m

var field = 'f'

var groups = ['dc']

var data = stream

data
    |alert()
        .slack()
"#;
        assert_eq!((&*rule.id, &*rule.script), ("disk_slow", expected));
    }

    #[test]
    fn invalid_values_of_templates_are_reported_and_kept() {
        for (name, typed, expected) in [
            ("var.crit", "90%", "90% is not a number"),
            ("var.crit", "", "Enter a value."),
            ("var.pending", "5 minutes", "5 minutes is not a duration"),
            ("var.value", "1 +", "Invalid expression"),
            ("var.value", "1) var x = (2", "Invalid expression"),
            ("var.field", "", "disk has no field other"),
        ] {
            let page = super::start(&from_template(&[(name, typed)])).into_string();
            assert!(page.contains(expected) && !page.contains("<textarea"), "{typed}: {page}");
            assert!(typed.is_empty() || page.contains(&format!("value=\"{typed}\"")), "{typed}: {page}");
            assert_eq!(page.matches("aria-invalid").count(), 1, "{typed}: {page}");
        }
    }

    #[test]
    fn databases_may_have_any_name() {
        let start = start(("f", Value::Float(1.0)), &[]);
        let command = curl(&start, ("my db&x='1'", "a/b"), "m f=1");
        assert_eq!(
            command,
            "curl 'http://k:9092/write?db=my%20db%26x%3D%271%27&rp=a%2Fb' --data-binary 'm f=1'"
        );
    }

    #[test]
    fn names_cannot_leave_their_quotes() {
        for name in ["a'b", "a\\", "'''", "a\"b", "x) | deadman(", "{{ end }}", "a b,c=d", "ö\n"] {
            let (script, _) = written((name, Value::Float(1.0)), &[("limit", "1"), ("group", name)]);
            if let Ok(program) = tick::parse(&script) {
                assert_eq!(program.statements.len(), 2, "{script}");
                assert!(!tick::format(&program).contains("\n    |deadman("), "{script}");
            }
        }
    }
}
