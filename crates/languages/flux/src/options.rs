//! The options of a task, which its script sets with `option task = {name: "…", every: 1h}`.

use crate::lex::{Kind, Token, tokens};
use crate::record::{Member, members};
use crate::schedule::{duration, schedule};
use model::units::SECOND;

/// As in Kapacitor, with advice.
const NO_OPTIONS: &str =
    r#"no task options defined; begin the script with option task = {name: "cpu", every: 1h}"#;

const CONCURRENCY_MAX: u32 = 100;
const RETRY_MAX: u32 = 10;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Options {
    pub name: String,
    /// Time between two runs, as the script has it. Empty if there is a cron expression.
    pub every: String,
    pub cron: String,
    /// Nanoseconds from the time of a run to its start.
    pub offset: i64,
    /// The maximum number of concurrent runs.
    pub concurrency: u32,
    /// Attempts before a run has failed.
    pub retry: u32,
}

/// The record of the options in a script.
pub(crate) fn record<'t, 's>(tokens: &'t [Token<'s>]) -> Result<(usize, Vec<Member<'t, 's>>), String> {
    let is_task = |at: &usize| {
        let words = &tokens[*at..];
        words.len() > 3
            && words[0].depth == 0
            && words[0].is_word("option")
            && words[1].is_word("task")
            && words[2].is_sign(b'=')
    };
    let mut found = (0..tokens.len()).filter(is_task);
    let option = found.next().ok_or(NO_OPTIONS)?;

    if found.next().is_some() {
        return Err("multiple task options defined".to_owned());
    }

    if !tokens[option + 3].is_sign(b'{') {
        let found = tokens[option + 3].text;
        return Err(format!("task option expected to be object literal, but found {found:?}"));
    }
    Ok((option, members(tokens, option + 3).0))
}

impl Options {
    /// Reads the options. The error messages are Kapacitor's.
    pub fn read(script: &str) -> Result<Options, String> {
        let tokens = tokens(script)?;
        let (_, members) = record(&tokens)?;
        let find = |name: &str| members.iter().find(|member| member.name == name);
        let failed = |name: &str| format!("failed to parse field '{name}' in task options");

        let text = |name: &str| match find(name).map(|member| member.value) {
            Some([value]) => value.value().map(Some).ok_or_else(|| failed(name)),
            Some(_) => Err(failed(name)),
            None => Ok(None),
        };

        let number = |name: &str, max: u32| {
            let Some(member) = find(name) else { return Ok(1) };
            let [value] = member.value else { return Err(failed(name)) };
            match value.text.parse() {
                Ok(0) => Err(format!("{name} must be at least 1")),
                Ok(number) if number > max => Err(format!("{name} exceeded max of {max}")),
                Ok(number) => Ok(number),
                Err(_) => Err(failed(name)),
            }
        };

        let name = text("name")?.ok_or("missing required option: name")?;
        if name.is_empty() {
            return Err("name required".to_owned());
        }

        let (every, cron) = match (find("every").map(|member| member.value), text("cron")?) {
            (Some(_), Some(_)) => return Err("cannot use both cron and every in task options".to_owned()),
            (None, None) => return Err("missing required option: cron or every".to_owned()),
            (Some([every]), None) if every.kind == Kind::Number => (every.text.to_owned(), String::new()),
            (Some(_), None) => return Err(failed("every")),
            (None, Some(cron)) => (String::new(), cron),
        };
        schedule(&every, &cron).map_err(|why| why.to_string())?;

        let offset = match find("offset") {
            None => 0,
            Some(member) => offset(member.value).ok_or_else(|| failed("offset"))??,
        };
        let concurrency = number("concurrency", CONCURRENCY_MAX)?;
        let retry = number("retry", RETRY_MAX)?;
        Ok(Options { name, every, cron, offset, concurrency, retry })
    }
}

/// Nanoseconds. `None` if it is not a duration.
fn offset(value: &[Token<'_>]) -> Option<Result<i64, String>> {
    let (sign, value) = match value {
        [minus, value] if minus.is_sign(b'-') => (-1, value),
        [value] => (1, value),
        _ => return None,
    };
    let (months, nanos) = duration(value.text).ok()?;
    Some(match nanos % SECOND {
        0 if months == 0 => Ok(sign * nanos),
        _ => Err("offset option must be expressible as whole seconds".to_owned()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(options: &str) -> Result<Options, String> {
        Options::read(&format!("import \"x\"\noption task = {options}\nfrom(bucket: \"b\")"))
    }

    #[test]
    fn options_are_read() {
        let hourly = Options {
            name: "a".into(),
            every: "1h30m".into(),
            cron: String::new(),
            offset: 0,
            concurrency: 1,
            retry: 1,
        };
        assert_eq!(read("{name: \"a\", every: 1h30m}"), Ok(hourly.clone()));

        let all =
            "{\n\"name\": \"a\", // x\ncron: \"0 3 * * *\", offset: -1d2h,concurrency: 5, retry: 10,\n}";
        let daily = Options {
            every: String::new(),
            cron: "0 3 * * *".into(),
            offset: -26 * 3600 * SECOND,
            concurrency: 5,
            retry: 10,
            ..hourly
        };
        assert_eq!(read(all), Ok(daily));
    }

    #[test]
    fn refusals_are_kapacitors() {
        for (options, expected) in [
            ("{every: 1h}", "missing required option: name"),
            ("{name: x, every: 1h}", "failed to parse field 'name' in task options"),
            ("{name: \"\", every: 1h}", "name required"),
            ("{name: \"a\"}", "missing required option: cron or every"),
            (
                "{name: \"a\", every: 1h, cron: \"* * * * *\"}",
                "cannot use both cron and every in task options",
            ),
            ("{name: \"a\", every: \"1h\"}", "failed to parse field 'every' in task options"),
            ("{name: \"a\", every: 10ms}", "every option must be at least 1 second"),
            ("{name: \"a\", every: 1s5ms}", "every option must be expressible as whole seconds"),
            ("{name: \"a\", every: 1h, offset: 5ms}", "offset option must be expressible as whole seconds"),
            ("{name: \"a\", every: 1h, retry: 0}", "retry must be at least 1"),
            ("{name: \"a\", every: 1h, concurrency: 101}", "concurrency exceeded max of 100"),
            ("x", "task option expected to be object literal, but found \"x\""),
            ("{}\noption task = {}", "multiple task options defined"),
        ] {
            assert_eq!(read(options), Err(expected.to_owned()), "{options}");
        }

        assert_eq!(Options::read("from(bucket: \"b\")"), Err(NO_OPTIONS.to_owned()));
        let wrong = read("{name: \"a\", cron: \"often\"}").expect_err("no cron expression");
        assert!(wrong.starts_with("cron invalid: "), "{wrong}");
    }

    proptest::proptest! {
        #[test]
        fn any_options_are_read_or_refused(text in "[a-z\"{}:, 0-9-]{0,40}", every in "[0-9]{0,20}(mo|[a-zµ]{0,2})") {
            let _ = (read(&text), read(&format!("{{name: \"a\", every: {every}, offset: -{every}}}")));
        }
    }
}
