//! Finds out whether a query may change anything.

use crate::lex::{Kind, tokens};

/// Functions that write, whichever package they come from.
const WRITING: [&str; 2] = ["to", "wideTo"];

/// The packages that otherwise only read and compute. Any other one may make requests.
const HARMLESS_PACKAGES: [&str; 19] = [
    "array",
    "bitwise",
    "csv",
    "date",
    "date/boundaries",
    "dict",
    "experimental",
    "experimental/aggregate",
    "experimental/array",
    "influxdata/influxdb/schema",
    "influxdata/influxdb/v1",
    "interpolate",
    "join",
    "json",
    "math",
    "regexp",
    "strings",
    "timezone",
    "types",
];

/// False only if the query certainly does nothing but read.
pub fn may_have_effects(query: &str) -> bool {
    let Ok(tokens) = tokens(query) else { return true };
    tokens.iter().enumerate().filter(|(_, token)| token.kind == Kind::Word).any(|(at, word)| {
        let mut following = tokens[at + 1..].iter();
        if word.text == "import" {
            let package = following.find(|token| token.kind == Kind::Text);
            return !package
                .is_some_and(|package| HARMLESS_PACKAGES.contains(&package.text.trim_matches('"')));
        }
        // Before a colon, it names a parameter.
        WRITING.contains(&word.text) && following.next().is_none_or(|next| next.kind != Kind::Sign(b':'))
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn writes_and_unknown_packages_are_effects() {
        for (query, expected) in [
            ("import \"math\"\nfrom(bucket: \"to(\") |> range(start: -1h) // to()", false),
            ("import \"date\"\ndate.add(d: 1h, to: now())", false),
            ("from(bucket: \"a\") |> to(bucket: \"b\")", true),
            ("import \"experimental\"\nwrite = experimental.to", true),
            ("import h \"http\"\nh.post(url: \"http://a\")", true),
            ("from(", true),
        ] {
            assert_eq!(super::may_have_effects(query), expected, "{query}");
        }
    }
}
