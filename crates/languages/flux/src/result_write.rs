//! Splits a script into a query for each of its `to()` calls. InfluxDB before 1.9 lacks that function, so Farad writes the
//! results.

use crate::lex::{Kind, OPERATORS, Token};
use crate::prepare::text_of;
use crate::record::members;

/// Words that begin a statement, and are followed by more of it.
const KEYWORDS: [&str; 3] = ["import", "option", "package"];

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResultWrite {
    /// Bucket for the result.
    pub bucket: String,
    /// A script whose only result is the input of the call.
    pub query: String,
}

/// A statement without its `yield()` and `to()` calls.
struct Statement {
    text: String,
    role: Role,
}

enum Role {
    /// An import, an option or an assignment, which every query needs.
    Definition,
    /// It ends in `to()` with this bucket.
    Write(String),
    /// It ends in `yield()`. Nobody reads the results of a task.
    UnreadResult,
    /// It may have an effect, so only the first query has it.
    Other,
}

impl ResultWrite {
    /// Empty for a script without `to()`. The error is for one that cannot be split.
    pub fn all(script: &str) -> Result<Vec<ResultWrite>, String> {
        let tokens = crate::lex::tokens(script)?;
        let statements: Vec<Statement> =
            statements(&tokens).map(|own| Statement::read(script, own, &tokens)).collect::<Result<_, _>>()?;

        let mut writes = Vec::new();
        for (at, statement) in statements.iter().enumerate() {
            let Role::Write(bucket) = &statement.role else { continue };
            let is_needed = |(other, statement): &(usize, &Statement)| match statement.role {
                Role::Definition => true,
                Role::Write(_) => *other == at,
                Role::UnreadResult => false,
                Role::Other => writes.is_empty(),
            };
            let lines: Vec<&str> =
                statements.iter().enumerate().filter(is_needed).map(|(_, it)| &*it.text).collect();
            writes.push(ResultWrite { bucket: bucket.clone(), query: lines.join("\n") });
        }
        Ok(writes)
    }
}

/// Flux has no separator: a statement begins with a word that follows a complete expression.
fn statements<'t, 's>(tokens: &'t [Token<'s>]) -> impl Iterator<Item = &'t [Token<'s>]> {
    tokens.chunk_by(|before, next| {
        let is_complete = match before.kind {
            Kind::Sign(sign) => b")]}".contains(&sign),
            _ => !OPERATORS.contains(&before.text) && !KEYWORDS.contains(&before.text),
        };
        let continues = matches!(next.text, "and" | "or" | "then" | "else");
        !(is_complete && next.depth == 0 && next.kind == Kind::Word && !continues)
    })
}

impl Statement {
    fn read(script: &str, own: &[Token<'_>], all: &[Token<'_>]) -> Result<Statement, String> {
        let is_assignment = own.get(1).is_some_and(|second| second.is_sign(b'='));
        let is_definition = is_assignment || KEYWORDS.contains(&own[0].text);
        let mut role = if is_definition { Role::Definition } else { Role::Other };

        // The calls are read from the end, and `kept` is the number of tokens before the last ones that were removed.
        let mut kept = own.len();
        let mut text = script[own[0].start..own[kept - 1].end()].to_owned();
        for at in (0..own.len() - 1).rev().filter(|at| own[at + 1].is_sign(b'(')) {
            let is_yield = own[at].is_word("yield") && own[at].depth == 0;
            if !is_yield && !own[at].is_word("to") {
                continue;
            }

            let (arguments, close) = members(own, at + 1);
            let piped = pipe(&own[..at]);
            let is_last = close + 1 == kept && own[at].depth == 0;
            if is_yield {
                if is_last && matches!(role, Role::Other) {
                    role = Role::UnreadResult;
                }
            } else if arguments.iter().any(|argument| argument.name.starts_with("bucket")) {
                let bucket = match &arguments[..] {
                    [argument] if argument.name == "bucket" => text_of(argument.value, all),
                    _ => None,
                };
                let is_plain = is_last && piped.is_some() && matches!(role, Role::Other | Role::UnreadResult);
                role = Role::Write(bucket.filter(|_| is_plain).ok_or(UNSUPPORTED)?);
            } else {
                // Other packages have functions of that name, such as `sql.to()`.
                continue;
            }

            if let Some(pipe) = piped {
                text.replace_range(own[pipe].start - own[0].start..own[close].end() - own[0].start, "");
                kept = if is_last { pipe } else { kept };
            }
        }
        Ok(Statement { text, role })
    }
}

const UNSUPPORTED: &str = "InfluxDB before 1.9 has no to(), and Farad can replace it only at the end of a statement, with a fixed \
                           bucket as its only argument: write |> to(bucket: \"DB/RP\") there, or upgrade InfluxDB";

/// The index of the `|>` before a call, which may name its package.
fn pipe(before: &[Token<'_>]) -> Option<usize> {
    let before = match before {
        [before @ .., package, dot] if package.kind == Kind::Word && dot.is_sign(b'.') => before,
        before => before,
    };
    match before {
        [.., pipe, arrow] if pipe.is_sign(b'|') && arrow.is_sign(b'>') => Some(before.len() - 2),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each bucket and its query, with single spaces.
    fn split(script: &str) -> Vec<String> {
        let show = |write: ResultWrite| {
            format!("{}: {}", write.bucket, write.query.split_whitespace().collect::<Vec<_>>().join(" "))
        };
        ResultWrite::all(script).unwrap().into_iter().map(show).collect()
    }

    #[test]
    fn a_final_to_call_is_split_off() {
        for call in [
            "|> to(bucket: b)",
            "|> influxdb.to(bucket: \"a/b\")",
            "|> yield() |> to(bucket: b) |> yield(name: \"n\")",
        ] {
            let script =
                format!("import i \"p\"\nb = \"a/b\"\nfrom(bucket: \"x\") {call}\nc = if b then 1 else 2");
            assert_eq!(
                split(&script),
                ["a/b: import i \"p\" b = \"a/b\" from(bucket: \"x\") c = if b then 1 else 2"]
            );
        }

        assert!(split("from(bucket: \"x\") |> yield() |> sql.to(table: \"t\")").is_empty());
    }

    #[test]
    fn each_write_has_a_query_with_the_definitions_and_no_other_result() {
        let script = r#"option task = {every: 1h}
            raw = from(bucket: "x") |> yield(name: "raw")
            notify()
            raw |> count() |> yield(name: "count") // Not written.
            raw |> yield(name: "all") |> mean() |> to(bucket: "a")
            raw |> max() |> to(bucket: "b")"#;
        assert_eq!(
            split(script),
            [
                r#"a: option task = {every: 1h} raw = from(bucket: "x") notify() raw |> mean()"#,
                r#"b: option task = {every: 1h} raw = from(bucket: "x") raw |> max()"#
            ]
        );
    }

    #[test]
    fn other_writes_get_the_remedy() {
        for script in [
            "from(bucket: \"x\") |> to(bucket: \"a\") |> mean()",
            "from(bucket: \"x\") |> to(bucket: \"a\") |> to(bucket: \"b\")",
            "from(bucket: \"x\") |> to(bucket: \"a\", tagColumns: [\"t\"])",
            "x = from(bucket: \"x\") |> to(bucket: \"a\")",
            "f = () => { return from(bucket: \"x\") |> to(bucket: \"a\") }",
            "to(bucket: \"a\", tables: x)",
        ] {
            assert_eq!(ResultWrite::all(script), Err(UNSUPPORTED.to_owned()), "{script}");
        }
    }
}
