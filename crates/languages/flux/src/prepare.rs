//! Rewrites a script for InfluxDB. Kapacitor runs Flux itself, so its scripts name the InfluxDB in each call, with
//! `host` and `token`. Here that InfluxDB runs the whole script, so the calls refer to its local data.

use crate::lex::{Kind, Token, quote, tokens};
use crate::record::members;
use std::collections::BTreeMap;
use template::number::format_time_rfc3339nano;

/// Calls that read or write data of an InfluxDB.
const CALLS: [&str; 6] = ["from", "to", "wideTo", "buckets", "cardinality", "databases"];

/// Arguments that select the InfluxDB of a call.
const CONNECTION_ARGUMENTS: [&str; 4] = ["host", "token", "org", "orgID"];

/// The package whose `lastSuccess()` a script may call.
const TASKS: &str = "influxdata/influxdb/tasks";

/// A script for InfluxDB.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PreparedScript {
    pub query: String,
    /// The URL of the InfluxDB that the script names. Empty if it names none, or several.
    pub host: String,
    /// Empty if the script has none.
    pub token: String,
    pub org: String,
    pub org_id: String,
}

/// `succeeded` is the time of the last successful run, in nanoseconds.
pub fn prepare_script(
    script: &str,
    secrets: &BTreeMap<String, String>,
    succeeded: Option<i64>,
) -> Result<PreparedScript, String> {
    let script = with_secrets(script, secrets)?;
    let tokens = tokens(&script)?;
    let mut edits: Vec<(usize, usize, String)> = Vec::new();
    let mut connections: Vec<[Option<String>; 4]> = Vec::new();
    for (at, pair) in tokens.windows(2).enumerate() {
        if pair[0].kind != Kind::Word || !CALLS.contains(&pair[0].text) || !pair[1].is_sign(b'(') {
            continue;
        }

        let (arguments, close) = members(&tokens, at + 1);
        let targets_influxdb = arguments.iter().any(|argument| {
            CONNECTION_ARGUMENTS.contains(&argument.name) || argument.name.starts_with("bucket")
        });

        // Other packages have functions of the same names, such as `sql.from()`.
        if !targets_influxdb {
            continue;
        }

        let find = |name: &str| arguments.iter().find(|argument| argument.name == name);
        connections.push(CONNECTION_ARGUMENTS.map(|name| match find(name) {
            Some(argument) => text_of(argument.value, &tokens),
            None => Some(String::new()),
        }));

        let kept = arguments.iter().filter(|argument| !CONNECTION_ARGUMENTS.contains(&argument.name));
        let kept: Vec<&str> = kept.map(|argument| &script[argument.start..argument.end()]).collect();
        edits.push((pair[1].end(), tokens[close].start, kept.join(", ")));
    }

    let mut prepared = PreparedScript::default();
    connections.sort();
    connections.dedup();
    match &connections[..] {
        [[Some(host), Some(token), Some(org), Some(org_id)]] => {
            prepared = PreparedScript {
                host: host.clone(),
                token: token.clone(),
                org: org.clone(),
                org_id: org_id.clone(),
                ..prepared
            };
        }
        // Without a single known connection, the calls keep their arguments and InfluxDB resolves them.
        _ => edits.clear(),
    }

    edits.extend(succeeded.and_then(|time| last_success(&tokens, time)));
    edits.sort();
    let mut end = 0;
    for (from, to, text) in edits {
        // A call in the arguments of another one.
        if from < end {
            continue;
        }
        prepared.query.push_str(&script[end..from]);
        prepared.query.push_str(&text);
        end = to;
    }

    prepared.query.push_str(&script[end..]);
    Ok(prepared)
}

/// Replaces `secrets.get(key: "…")` with the configured secrets. InfluxDB 1.x has no secret store.
fn with_secrets(script: &str, secrets: &BTreeMap<String, String>) -> Result<String, String> {
    let tokens = tokens(script)?;
    let mut out = String::new();
    let mut end = 0;
    for call in tokens.windows(8) {
        let is_call = call[0].is_word("secrets")
            && call[1].is_sign(b'.')
            && call[2].is_word("get")
            && call[3].is_sign(b'(')
            && call[4].is_word("key")
            && call[7].is_sign(b')');

        if is_call && let Some(secret) = call[6].value().and_then(|key| secrets.get(&key)) {
            out.push_str(&script[end..call[0].start]);
            out.push_str(&quote(secret));
            end = call[7].end();
        }
    }

    out.push_str(&script[end..]);
    Ok(out)
}

/// Resolves a string literal, or a variable that holds one. `None` if the value needs evaluation.
pub(crate) fn text_of(value: &[Token<'_>], tokens: &[Token<'_>]) -> Option<String> {
    let [value] = value else { return None };
    if value.kind == Kind::Text {
        return value.value();
    }
    let is_set = |set: &&[Token<'_>]| set[0].depth == 0 && set[0].is_word(value.text) && set[1].is_sign(b'=');
    // The literal must be the whole value, so only another statement may follow it.
    let ends = |at: usize| tokens.get(at).is_none_or(|next| next.kind == Kind::Word);
    let (at, set) = tokens.windows(3).enumerate().find(|(_, set)| is_set(set))?;
    let value = set[2].value()?;
    ends(at + 3).then_some(value)
}

/// Sets what `tasks.lastSuccess()` returns, before the options of the task.
fn last_success(tokens: &[Token<'_>], time: i64) -> Option<(usize, usize, String)> {
    let at = tokens.iter().position(|token| token.value().is_some_and(|text| text == TASKS))?;
    let name = match at.checked_sub(1).map(|before| tokens[before])? {
        import if import.is_word("import") => "tasks",
        alias => alias.text,
    };
    let option = tokens.iter().find(|token| token.depth == 0 && token.is_word("option"))?;
    let mut text = format!("option {name}.lastSuccessTime = ");
    format_time_rfc3339nano(&mut text, time);
    text.push(' ');
    Some((option.start, option.start, text))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn made(script: &str) -> PreparedScript {
        let secrets = BTreeMap::from([("T".to_owned(), "a$\"b".to_owned())]);
        prepare_script(script, &secrets, Some(1_000_000_000)).expect("valid")
    }

    #[test]
    fn the_named_influxdb_gets_the_script_without_its_name() {
        let script = "host = \"http://h:8086\"\ntoken = \"\"\nfrom(bucket: \"a/b\", host: host, token: token)\n  |> range(start: -1h)\n  |> to(host: host, bucket: \"c\", token: token)";
        let query = "host = \"http://h:8086\"\ntoken = \"\"\nfrom(bucket: \"a/b\")\n  |> range(start: -1h)\n  |> to(bucket: \"c\")";
        assert_eq!(
            made(script),
            PreparedScript { query: query.into(), host: "http://h:8086".into(), ..PreparedScript::default() }
        );

        let script = "import \"influxdata/influxdb/secrets\"\nt = secrets.get(key: \"T\")\ninfluxdb.from(bucket: \"a\", host: \"http://h\", token: t, org: \"o\")";
        let made = made(script);
        assert_eq!((&*made.host, &*made.token, &*made.org), ("http://h", "a$\"b", "o"));
        assert!(made.query.ends_with("influxdb.from(bucket: \"a\")"), "{}", made.query);
        assert!(made.query.contains("t = \"a\\x24\\\"b\"\n"), "{}", made.query);
    }

    #[test]
    fn scripts_that_name_none_or_several_stay_as_they_are() {
        for script in [
            "from(bucket: \"a\") |> map(fn: (r) => ({host: r.host}))",
            "sql.from(driverName: \"x\") |> yield()",
            "from(bucket: \"a\", host: \"http://a\") |> to(bucket: \"a\", host: \"http://b\")",
            "from(bucket: \"a\") |> to(bucket: \"a\", host: \"http://b\")",
            "f = (host) => from(bucket: \"a\", host: host)",
            "h = \"http://\" + x\nfrom(bucket: \"a\", host: h)",
            "from(bucket: \"a\", token: secrets.get(key: \"other\"))",
        ] {
            assert_eq!(made(script), PreparedScript { query: script.into(), ..PreparedScript::default() });
        }
    }

    #[test]
    fn the_last_success_is_passed_to_scripts_that_import_tasks() {
        let option = "option task = {name: \"a\", every: 1h}";
        let with =
            |import: &str| made(&format!("import {import}\"influxdata/influxdb/tasks\"\n{option}")).query;
        assert!(
            with("").contains(&format!("\noption tasks.lastSuccessTime = 1970-01-01T00:00:01Z {option}"))
        );
        assert!(with("t ").contains("\noption t.lastSuccessTime = 1970"));
        assert_eq!(made(option).query, option);
    }
}
