//! The matchers of routes and inhibition rules. Unlike in silences, no label name is reserved.

use crate::Section;
use alert_types::labels::{self, operator, quoted};
use model::TagSet;

#[derive(Clone, Debug)]
pub(crate) struct Matcher {
    pub name: String,
    test: labels::Matcher,
}

/// All of them must match. Sorted as in Alertmanager's group keys.
#[derive(Clone, Debug, Default)]
pub struct Matchers(pub(crate) Vec<Matcher>);

impl Matcher {
    fn parse(text: &str) -> Result<Matcher, String> {
        let (name, test) = text.split_at(text.find(['=', '!']).unwrap_or(text.len()));
        let name = name.trim();
        let unquoted = name.strip_prefix('"').and_then(|name| name.strip_suffix('"'));
        if name.is_empty() || (unquoted.is_none() && name.contains([' ', '"', '\'', '{', '}'])) {
            return Err(format!("{text:?} is not a matcher such as team=\"db\" or service=~\"mysql|redis\""));
        }
        Matcher::new(unquoted.unwrap_or(name), test)
    }

    /// `test` is an operator and a value.
    fn new(name: &str, test: &str) -> Result<Matcher, String> {
        const PREFIX: &str = "tag:";
        let test = labels::Matcher::parse_committed(&format!("{PREFIX}{name}{test}"));
        Ok(Matcher {
            name: name.to_owned(),
            test: test.map_err(|why| why.to_string().replacen(PREFIX, "", 1))?,
        })
    }

    /// The only values that match, if there is such a list.
    pub fn literals(&self) -> Option<Vec<&str>> {
        match self.test.parts() {
            (_, value, false, false) => Some(vec![value]),
            (_, pattern, true, false)
                if pattern.chars().all(|c| c.is_alphanumeric() || "|-_".contains(c)) =>
            {
                Some(pattern.split('|').collect())
            }
            _ => None,
        }
    }
}

/// Parses `NAME=VALUE` as `amtool` does.
pub fn parse_label(text: &str) -> Result<(String, String), String> {
    let matcher = Matcher::parse(text)?;
    match matcher.test.parts() {
        (_, value, false, false) => Ok((matcher.name.clone(), value.to_owned())),
        _ => Err(format!("{text:?} is not a label such as team=db")),
    }
}

impl Matchers {
    /// Reads `matchers` and its predecessors `match` and `match_re`, each with `prefix` before it.
    pub fn read(section: &Section<'_>, prefix: &str) -> Matchers {
        let parse = |text: &str| split(text).into_iter().map(Matcher::parse).collect::<Result<Vec<_>, _>>();
        let key = format!("{prefix}matchers");
        let mut all = section.list(&key, parse).unwrap_or_default().concat();
        for (at, text) in section.strings(&key).unwrap_or_default().iter().enumerate() {
            for why in split(text).into_iter().filter_map(typing_error) {
                section.warn(&[&key, &at.to_string()], why);
            }
        }

        for (key, is_pattern) in [("match", false), ("match_re", true)] {
            let pairs = section.section(&format!("{prefix}{key}"));
            for name in pairs.keys() {
                let value = pairs.text(name).unwrap_or_default();
                let value = if is_pattern { format!("^(?:{value})$") } else { value };
                let matcher =
                    Matcher::new(name, &format!("{}{}", operator(is_pattern, false), quoted(&value)));
                all.extend(matcher.map_err(|why| pairs.report(&[name], why)));
            }
        }

        // A stored tree keeps such a matcher, so that all members route alike.
        for matcher in all.iter().filter(|matcher| matcher.test.is_too_large()) {
            section.report(&[], format!("invalid matcher of {:?}: {}", matcher.name, labels::TOO_LARGE));
        }

        all.sort_by_cached_key(|matcher| {
            let (_, value, is_pattern, negated) = matcher.test.parts();
            (matcher.name.clone(), value.to_owned(), is_pattern, negated)
        });
        Matchers(all)
    }

    pub fn matches(&self, labels: &TagSet) -> bool {
        self.0.iter().all(|matcher| matcher.test.matches_value(labels.get(&matcher.name).unwrap_or_default()))
    }

    /// Such as `team="db"` and `zone=~"eu.*"`.
    pub fn to_strings(&self) -> Vec<String> {
        let strings = self.0.iter().map(|matcher| {
            let (_, value, is_pattern, negated) = matcher.test.parts();
            format!("{}{}{}", matcher.name, operator(is_pattern, negated), quoted(value))
        });
        strings.collect()
    }

    /// Such as `{team="db",zone=~"eu.*"}`.
    pub fn key(&self) -> String {
        format!("{{{}}}", self.to_strings().join(","))
    }
}

/// Finds a mistyped operator, and quotes that would become a part of the value.
fn typing_error(matcher: &str) -> Option<String> {
    let (name, rest) = matcher.split_at(matcher.find(['=', '!'])?);
    if name.ends_with('~') || rest.starts_with("==") {
        return Some(format!(
            "{} has none of Alertmanager's operators, which are = != =~ !~",
            matcher.trim()
        ));
    }

    let value = rest.trim_start_matches(['=', '!', '~']).trim();
    let quotes = value.replace(r"\\", "").replace(r#"\""#, "").matches('"').count();
    let is_enclosed = |quote: char| value.len() > 1 && value.starts_with(quote) && value.ends_with(quote);
    let cause = match quotes {
        0 if is_enclosed('\'') => "values take double quotes",
        0 => return None,
        2 if is_enclosed('"') => return None,
        1 => "a quote is missing",
        _ => "a comma may be missing between two matchers",
    };
    Some(format!("the quotes in {} are taken as a part of the value: {cause}", matcher.trim()))
}

/// Splits `{a="1", b="2,3"}` at the commas outside of quotes.
fn split(text: &str) -> Vec<&str> {
    let text = text.trim();
    let text = text.strip_prefix('{').map_or(text, |inner| inner.trim_suffix('}'));
    let mut is_quoted = false;
    let mut is_escaped = false;

    let parts = text.split(|c| {
        is_quoted ^= c == '"' && !is_escaped;
        is_escaped = c == '\\' && !is_escaped;
        c == ',' && !is_quoted
    });
    parts.filter(|part| !part.trim().is_empty()).collect()
}
