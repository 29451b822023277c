//! From a fresh server to a first alert, for somebody who has never seen TICKscript: send data, choose a value, say how
//! much is too much and who is told. The page writes the script.

use crate::editor::{Problem, editor};
use crate::limit;
use crate::text::{count, short, shown, value};
use crate::trial::{self, Tried};
use crate::url::{Query, page, with_query};
use maud::{Markup, html};
use model::Value;

/// Measurements that the page lists.
const MEASUREMENTS_MAX: usize = 200;

pub struct Start {
    /// Where clients reach this server, as `http://host:9092`.
    pub address: String,
    /// `None` if the server asks nobody for a password.
    pub user: Option<String>,
    pub measurements: Vec<Measurement>,
    /// What the reader has chosen so far.
    pub query: Query,
    /// Methods of scripts that send alerts without further options.
    pub receivers: Vec<&'static str>,
    /// Mistakes in the script.
    pub problems: Vec<Problem>,
    pub draft: Option<Draft>,
    /// What the script can be tried over.
    pub trials: Vec<trial::Choice>,
    pub tried: Option<Tried>,
    pub may_change: bool,
    /// The user may send points.
    pub may_write: bool,
}

/// A task as the reader has sent it.
pub struct Draft {
    pub id: String,
    pub script: String,
    /// Why it was not made. `None` if it was only tried.
    pub refusal: Option<String>,
}

/// A measurement that was written to the server.
#[derive(Clone, Debug, Default)]
pub struct Measurement {
    pub db: String,
    pub rp: String,
    pub name: String,
    pub points: u64,
    /// With the values that were seen last.
    pub tags: Vec<(String, String)>,
    pub fields: Vec<(String, Value)>,
}

/// What the first alert is about.
pub struct Choice<'s> {
    pub measurement: &'s Measurement,
    pub field: &'s str,
    pub last: &'s Value,
    limit: Value,
    query: &'s Query,
}

/// The name of a field of the form, and what is wrong there.
type Mistake = (&'static str, String);

impl Start {
    fn chosen(&self) -> Option<&Measurement> {
        let is_it = |one: &&Measurement| {
            [("db", &one.db), ("rp", &one.rp), ("measurement", &one.name)]
                .into_iter()
                .all(|(name, value)| self.query.get(name) == value)
        };
        self.measurements.iter().find(is_it)
    }

    /// `None` until a field, a limit and a receiver are chosen.
    pub fn choice(&self) -> Option<Choice<'_>> {
        self.checked()?.ok()
    }

    /// `None` until the form was sent.
    fn checked(&self) -> Option<Result<Choice<'_>, Mistake>> {
        let (measurement, query) = (self.chosen()?, &self.query);
        let (field, last) = measurement.fields.iter().find(|(name, _)| name == query.get("field"))?;
        Some(match limit::parse(query.get("limit"), last) {
            Err(why) => Err(("limit", why)),
            Ok(_) if query.get("to") == "post" && !is_url(query.get("url")) => Err((
                "url",
                "Enter the URL to post the alerts to, such as https://example.com/alerts.".to_owned(),
            )),
            Ok(limit) => Ok(Choice { measurement, field, last, limit, query }),
        })
    }
}

fn is_url(url: &str) -> bool {
    let Some((scheme, rest)) = url.split_once("://") else { return false };
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    let place = authority.rsplit_once('@').map_or(authority, |(_, place)| place);
    // An IPv6 address has colons of its own.
    let port = place.rsplit_once(':').filter(|_| !place.ends_with(']'));
    let (host, port) = port.map_or((place, Ok(0)), |(host, port)| (host, port.parse::<u16>()));
    ["http", "https"].contains(&scheme)
        && !host.is_empty()
        && port.is_ok()
        && !url.contains(char::is_whitespace)
}

impl Choice<'_> {
    /// The name of the task.
    pub fn id(&self) -> String {
        let plain = |text: &str| -> String {
            text.chars()
                .map(|char| if char.is_ascii_alphanumeric() || "-_.".contains(char) { char } else { '_' })
                .collect()
        };
        match self.query.get("id") {
            "" => format!("{}_{}", plain(&self.measurement.name), plain(self.field)),
            id => id.to_owned(),
        }
    }

    fn operator(&self) -> &'static str {
        match (self.last, self.query.get("is")) {
            (Value::Str(_) | Value::Bool(_), _) | (_, "equal") => "==",
            (_, "below") => "<",
            _ => ">",
        }
    }

    pub fn script(&self) -> String {
        let Measurement { db, rp, name, .. } = self.measurement;
        let groups: Vec<String> = self.query.all("group").map(quote).collect();
        let group = if groups.is_empty() {
            String::new()
        } else {
            format!("\n        .groupBy({})", groups.join(", "))
        };
        // Points without a policy get one as soon as `default-retention-policy` is set.
        let policies = if rp.is_empty() { vec!["", "autogen"] } else { vec![&**rp] };
        let dbrps: String =
            policies.iter().map(|rp| format!("dbrp {}.{}\n\n", reference(db), reference(rp))).collect();
        let field = reference(self.field);
        let message = format!(
            "{{{{ .ID }}}} is {{{{ .Level }}}}: {} is {{{{ index .Fields {} }}}}",
            self.field.replace("{{", "{ {"),
            tick::quote(self.field)
        );
        let receiver = match self.query.get("to") {
            "" => String::new(),
            "post" => format!("\n        .post({})", quote(self.query.get("url"))),
            method => format!("\n        .{method}()"),
        };
        format!(
            "{dbrps}stream
    // The points to watch. Each group has its own alert.
    |from()
        .measurement({}){group}
    |alert()
        .id('{{{{ .TaskName }}}}:{{{{ .Group }}}}')
        .crit(lambda: {field} {} {})
        .message({})
        // Notify only when the level changes, not for every point.
        .stateChangesOnly()
        .topic({}){receiver}
",
            quote(name),
            self.operator(),
            limit::in_script(&self.limit),
            quote(&message),
            quote(&self.id()),
        )
    }

    /// A value that causes the alert, and one that ends it.
    fn test_values(&self) -> [Value; 2] {
        let plus = |by: i64| match self.limit {
            Value::Int(limit) => Value::Int(limit.saturating_add(by)),
            Value::Float(limit) => Value::Float(limit + by as f64),
            Value::Bool(limit) => Value::Bool(limit ^ (by != 0)),
            _ if by == 0 => self.limit.clone(),
            _ => Value::str(""),
        };
        match self.operator() {
            "==" => [plus(0), plus(1)],
            "<" => [plus(-1), plus(0)],
            _ => [plus(1), plus(0)],
        }
    }

    /// A point with a value, as line protocol.
    fn point(&self, value: &Value) -> String {
        let tags: String = self.query.all("group").map(|tag| format!(",{}=test", escape(tag))).collect();
        let measurement = escape(&self.measurement.name).replace("\\=", "=");
        format!("{measurement}{tags} {}={}", escape(self.field), limit::in_line(value))
    }
}

/// A string of a script. A backslash could end up before the quote and escape it, so such texts have three quotes.
pub(crate) fn quote(text: &str) -> String {
    if text.contains('\\') && !text.contains("'''") && !text.ends_with('\'') {
        return format!("'''{text}'''");
    }
    format!("'{}'", text.replace('\'', "\\'"))
}

fn reference(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\\\""))
}

/// Escapes a name for line protocol.
fn escape(name: &str) -> String {
    name.replace(',', "\\,").replace('=', "\\=").replace(' ', "\\ ")
}

/// A word of a shell.
fn word(text: &str) -> String {
    format!("'{}'", text.replace('\'', "'\\''"))
}

pub fn start(start: &Start) -> Markup {
    html! {
        h1 { "From data to an alert" }
        (permission(start.may_change))
        ol.steps {
            li { h2 { "Send data" } (send(start)) }
            li { h2 { "Choose what to watch" } (choose(start)) }
            @if let Some(measurement) = start.chosen() {
                li id=[start.choice().is_none().then_some("next")] data-mine {
                    h2 { "Set a threshold" }
                    (ask(start, measurement))
                }
            }
            @if let Some(choice) = start.choice() { (finish(start, &choice)) }
        }
    }
}

/// Tells those who may not change anything.
pub(crate) fn permission(may_change: bool) -> Markup {
    html! {
        @if !may_change { p.notice { "Your user has read-only access." } }
    }
}

fn curl(start: &Start, (db, rp): (&str, &str), line: &str) -> String {
    let user = start.user.as_ref().map_or(String::new(), |user| format!(" -u {}", word(user)));
    let url = with_query(format!("{}/write", start.address), &[("db", db), ("rp", rp)]);
    format!("curl{user} {} --data-binary {}", word(&url), word(line))
}

fn send(start: &Start) -> Markup {
    let telegraf = format!(
        "[[outputs.influxdb]]\n  urls = [\"{}\"]\n  database = \"telegraf\"\n  skip_database_creation = true\n",
        start.address
    );
    html! {
        @if start.measurements.is_empty() {
            p role="status" { "No data has arrived yet. This page updates as soon as it does." }
        } @else {
            p role="status" { "Data is arriving. Points so far: " (count(start.measurements.iter().map(|one| one.points).sum())) "." }
        }
        details open[start.measurements.is_empty()] {
            summary { "How to send data" }
            (who_writes(start))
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

/// The commands have the name of the reader.
fn who_writes(start: &Start) -> Markup {
    html! {
        @if !start.may_write {
            p.notice { "Your user may not write points. Put the name of a user with the permission " code { "write_points" }
                " into the commands." }
        }
    }
}

fn choose(start: &Start) -> Markup {
    let chosen = start.chosen().map(|one| (&one.db, &one.rp, &one.name));
    html! {
        @if start.measurements.is_empty() { p.meta { "The measurements that arrive are listed here." } } @else {
            div.scroll role="region" aria-label="Measurements" tabindex="0" {
                table.stack {
                    thead { tr { th { "Measurement" } th { "Database" } th.number { "Points" } th { "Fields" } } }
                    tbody { @for one in start.measurements.iter().take(MEASUREMENTS_MAX) { tr {
                        th scope="row" {
                            a href=(page(&["start"], &[("db", &one.db), ("rp", &one.rp), ("measurement", &one.name)]))
                                aria-current=[(chosen == Some((&one.db, &one.rp, &one.name))).then_some("true")] { (short(&one.name, 60)) }
                        }
                        td { (shown(&one.db)) @if !one.rp.is_empty() { "." (shown(&one.rp)) } }
                        td.number data-label="Points" { (count(one.points)) }
                        td data-label="Fields" { @for (at, (name, _)) in one.fields.iter().take(6).enumerate() {
                            @if at > 0 { ", " } (short(name, 40))
                        } @if one.fields.len() > 6 { ", …" } }
                    } } }
                }
            }
        }
    }
}

fn ask(start: &Start, measurement: &Measurement) -> Markup {
    let query = &start.query;
    let grouped: Vec<&str> = query.all("group").collect();
    let checked = start.checked();
    let is = match checked.as_ref().and_then(|checked| checked.as_ref().ok()).map(Choice::operator) {
        Some("==") => "equal",
        _ => query.get("is"),
    };
    let mistake = checked.and_then(Result::err);
    let mistake = |field: &str| mistake.as_ref().filter(|(wrong, _)| *wrong == field).map(|(_, why)| why);
    // Unless the reader has chosen, each host has an alert of its own.
    let is_grouped = |tag: &str| {
        let is_first = query.get("field").is_empty();
        grouped.contains(&tag) || is_first
    };
    html! {
        @if measurement.fields.is_empty() {
            p { "The fields are not known yet. They appear with the next points." }
        } @else {
            form.box method="get" action="/console/start#next" {
                @for (name, value) in [("db", &measurement.db), ("rp", &measurement.rp), ("measurement", &measurement.name)] {
                    input type="hidden" name=(name) value=(value);
                }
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
                        option value="below" selected[is == "below"] { "below" }
                        option value="equal" selected[is == "equal"] { "equal to" }
                    } }
                    " "
                    label { span.hidden { "Threshold" }
                        input name="limit" size="8" required value=(query.get("limit")) placeholder="90"
                            aria-invalid=[mistake("limit").map(|_| "true")];
                        (remark(mistake("limit")))
                    }
                }
                @if !measurement.tags.is_empty() {
                    fieldset { legend { "One alert for each" }
                        @for (tag, last) in &measurement.tags { label.check {
                            input type="checkbox" name="group" value=(tag) checked[is_grouped(tag)];
                            " " (shown(tag)) " " span.meta { "such as " (short(last, 40)) }
                        } }
                    }
                }
                p { "Notify "
                    label { span.hidden { "Receiver" } select name="to" {
                        option value="" { "nobody, only show it here" }
                        @for method in &start.receivers { option value=(method) selected[*method == query.get("to")] { (method) } }
                        option value="post" selected[query.get("to") == "post"] { "a URL, by POST" }
                    } }
                    " " label.url { span.hidden { "URL" }
                        input name="url" type="url" size="30" placeholder="https://…" value=(query.get("url"))
                            aria-invalid=[mistake("url").map(|_| "true")];
                        (remark(mistake("url")))
                    }
                }
                p.meta { "Slack, e-mail and other receivers are listed once they are configured: their sections need "
                    code { "enabled = true" } "." }
                button { "Generate the script" }
            }
        }
    }
}

/// What is wrong in a field of a form.
fn remark(mistake: Option<&String>) -> Markup {
    html! { @if let Some(why) = mistake { " " span.error role="alert" { (shown(why)) } } }
}

fn finish(start: &Start, choice: &Choice<'_>) -> Markup {
    let made = start.query.get("made");
    html! {
        li #next data-mine {
            @if made.is_empty() { (enable(start, choice)) } @else { (try_it(start, choice, made)) }
        }
    }
}

fn enable(start: &Start, choice: &Choice<'_>) -> Markup {
    let (id, script) = match &start.draft {
        Some(draft) => (draft.id.clone(), draft.script.clone()),
        None => (choice.id(), choice.script()),
    };
    let refusal = start.draft.as_ref().and_then(|draft| draft.refusal.as_ref());
    html! {
        h2 { "Review and enable the script" }
        p { "This is TICKscript, the language of tasks: points flow from " code { "stream" } " downwards, node by node. "
            "You can change it now or later." }
        form method="post" action={ (start.query.on(&["start"])) "#next" } {
            label { "Name " input name="id" required value=(id) pattern="[\\-._\\p{L}0-9]+" title="Letters, digits, and - . _"; }
            (remark(refusal))
            (editor(&script, &start.problems, &page(&["check"], &[]), false))
            @if start.may_change {
                button { "Enable this alert" }
                (trial::controls(&start.trials, start.tried.as_ref(), &start.query.on(&["start"])))
            }
        }
        section #tried { @if let Some(result) = &start.tried { (trial::tried(result)) } }
    }
}

fn try_it(start: &Start, choice: &Choice<'_>, made: &str) -> Markup {
    let Measurement { db, rp, .. } = choice.measurement;
    let [begin, end] = choice.test_values().map(|value| curl(start, (db, rp), &choice.point(&value)));
    html! {
        h2 { "Try it" }
        p.notice role="status" { "The task " a href=(page(&["tasks", made], &[])) { (shown(made)) } " is running." }
        (who_writes(start))
        p { "Send a point that triggers the alert, and check the " a href="/console" { "alerts" } ":" }
        pre { code { (shown(&begin)) } }
        p { "An alert fires until its value is back to normal. This point resolves it:" }
        pre { code { (shown(&end)) } }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
            address: "http://k:9092".into(),
            user: None,
            measurements: vec![measurement],
            query: Query(query.collect()),
            receivers: vec!["slack"],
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
        let choice = start.choice().expect("a choice");
        (choice.script(), choice.test_values().map(|value| choice.point(&value)))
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
    fn points_without_a_policy_are_read_whatever_their_default_is() {
        let mut start = start(("f", Value::Float(1.0)), &[("limit", "1")]);
        start.measurements[0].rp.clear();
        start.query = start.query.with("rp", "");
        let script = start.choice().expect("a choice").script();
        assert!(
            script.starts_with("dbrp \"telegraf\".\"\"\n\ndbrp \"telegraf\".\"autogen\"\n\nstream\n"),
            "{script}"
        );
        assert_eq!(tick::format(&tick::parse(&script).expect("valid")), script);
    }

    #[test]
    fn addresses_of_receivers() {
        for (url, expected) in [
            ("https://example.com/alerts", true),
            ("http://u:p@[::1]/x", true),
            ("http://[::1]:80?a=b:c", true),
            ("http://127.0.0.1:99999/x", false),
            ("http://a b/x", false),
            ("http://", false),
            ("http://:80", false),
            ("ftp://a", false),
        ] {
            assert_eq!(is_url(url), expected, "{url}");
        }
    }

    #[test]
    fn mistakes_are_told_beside_their_field() {
        for (query, expected) in [
            (vec![("limit", "90%")], Some("90% is not a number")),
            (vec![("limit", "")], Some("Set a threshold")),
            (vec![("limit", "9"), ("to", "post")], Some("Enter the URL to post")),
            (vec![("limit", "9"), ("to", "post"), ("url", "example.com")], Some("Enter the URL to post")),
            (vec![("limit", "9"), ("to", "post"), ("url", "https://example.com")], None),
        ] {
            let start = start(("f", Value::Float(1.0)), &query);
            let page = super::start(&start).into_string();
            assert_eq!(page.contains("aria-invalid"), expected.is_some(), "{query:?}");
            assert_eq!(page.contains("<textarea"), expected.is_none(), "{query:?}");
            assert!(page.contains(expected.unwrap_or("Review and enable the script")), "{query:?}: {page}");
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
