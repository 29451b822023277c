//! Splits off the final `to()` of a script. InfluxDB before 1.9 lacks that function, so Farad writes the result.

use crate::lex::{Kind, Token, tokens};
use crate::prepare::text_of;
use crate::record::members;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResultWrite {
    /// Bucket for the result.
    pub bucket: String,
    /// The script without its last call.
    pub query: String,
}

impl ResultWrite {
    /// `None` if the script has more results than one, or writes it with other arguments than the bucket.
    pub fn of(script: &str) -> Result<Option<ResultWrite>, String> {
        let tokens = tokens(script)?;
        let is_call = |at: &usize| {
            tokens[*at].is_word("to") && tokens.get(at + 1).is_some_and(|next| next.is_sign(b'('))
        };
        let mut calls = (0..tokens.len()).filter(is_call);
        let (Some(to), None) = (calls.next(), calls.next()) else { return Ok(None) };
        let (arguments, close) = members(&tokens, to + 1);
        let bucket = match &arguments[..] {
            [argument] if argument.name == "bucket" => text_of(argument.value, &tokens),
            _ => None,
        };
        let Some((bucket, pipe)) = bucket.zip(pipe(&tokens[..to])) else { return Ok(None) };

        // Only another statement may follow the call.
        let is_last = tokens.get(close + 1).is_none_or(|next| next.kind == Kind::Word);
        if !is_last || tokens[to].depth > 0 || tokens.iter().any(|token| token.is_word("yield")) {
            return Ok(None);
        }

        let query = format!("{}{}", &script[..pipe.start], &script[tokens[close].end()..]);
        Ok(Some(ResultWrite { bucket, query }))
    }
}

/// The first character of the `|>` before a call, which may name its package.
fn pipe<'s>(before: &[Token<'s>]) -> Option<Token<'s>> {
    let before = match before {
        [before @ .., package, dot] if package.kind == Kind::Word && dot.is_sign(b'.') => before,
        before => before,
    };
    match before {
        [.., pipe, arrow] if pipe.is_sign(b'|') && arrow.is_sign(b'>') => Some(*pipe),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_final_to_call_is_split_off() {
        let expected =
            ResultWrite { bucket: "a/b".into(), query: "b = \"a/b\"\nfrom(bucket: \"x\") \nc = 1".into() };
        for call in ["|> to(bucket: b)", "|> influxdb.to(bucket: \"a/b\")"] {
            let script = format!("b = \"a/b\"\nfrom(bucket: \"x\") {call}\nc = 1");
            assert_eq!(ResultWrite::of(&script), Ok(Some(expected.clone())), "{call}");
        }

        for script in [
            "from(bucket: \"x\")",
            "from(bucket: \"x\") |> to(bucket: \"a\") |> mean()",
            "from(bucket: \"x\") |> to(bucket: \"a\", tagColumns: [\"t\"])",
            "from(bucket: \"x\") |> to(bucket: \"a\") from(bucket: \"x\") |> to(bucket: \"b\")",
            "from(bucket: \"x\") |> yield() from(bucket: \"x\") |> to(bucket: \"b\")",
            "f = () => { return from(bucket: \"x\") |> to(bucket: \"a\") }",
            "to(bucket: \"a\", tables: x)",
        ] {
            assert_eq!(ResultWrite::of(script), Ok(None), "{script}");
        }
    }
}
