//! The search box of the alert list and the history: the matchers of silences, the name of a rule, and free text.

use alert_types::Labels;
use alert_types::labels::{Matcher, operator, quoted, write};
use console_pages::url::Query;
use regex::{Regex, RegexBuilder};

const TERMS_MAX: usize = 20;

/// The name by which the list is grouped. See [`rule`].
const RULE: &str = "rule";

pub struct Search {
    /// All terms, as the search box shows them.
    pub text: String,
    terms: Vec<(String, Term)>,
    /// Why terms cannot be used.
    pub errors: Vec<String>,
}

enum Term {
    Label(Matcher),
    Rule(Matcher),
    Text(Regex),
}

/// An alert in one topic.
pub struct Subject<'a> {
    pub labels: Labels<'a>,
    pub message: &'a str,
}

/// A matcher on one line, with its value in quotes.
pub fn text(matcher: &Matcher) -> String {
    let (name, value, is_pattern, negated) = matcher.parts();
    format!("{name}{}{}", operator(is_pattern, negated), quoted(value))
}

/// The matcher that was probably meant by a value with `*` as a wildcard.
pub fn as_pattern(name: &str, value: &str) -> String {
    write(name, &value.split('*').map(regex::escape).collect::<Vec<_>>().join(".*"), true, false)
}

/// Splits at spaces and commas that are outside quotes and braces. The whole text may be in braces, as in Prometheus.
pub fn split(text: &str) -> Vec<&str> {
    let text = text.trim();
    let text = text.strip_prefix('{').and_then(|rest| rest.strip_suffix('}')).unwrap_or(text);
    let mut is_quoted = false;
    let mut is_escaped = false;
    let mut in_braces = false;

    let separates = |char: char| {
        is_quoted ^= char == '"' && !is_escaped;
        is_escaped = char == '\\' && !is_escaped;
        in_braces = !is_quoted && (char == '{' || (in_braces && char != '}'));
        !is_quoted && !in_braces && (char.is_whitespace() || char == ',')
    };
    text.split(separates).filter(|term| !term.is_empty()).collect()
}

impl Term {
    fn parse(text: &str) -> Result<Term, String> {
        if text.starts_with('"') || (!text.contains('=') && !text.contains("!~")) {
            let pattern =
                RegexBuilder::new(&regex::escape(text.trim_matches('"'))).case_insensitive(true).build();
            return pattern.map(Term::Text).map_err(|_| "The search text is too long.".to_owned());
        }
        let matcher = Matcher::parse(text).map_err(|error| error.to_string())?;
        Ok(if matcher.parts().0 == RULE { Term::Rule(matcher) } else { Term::Label(matcher) })
    }

    fn matches(&self, Subject { labels, message }: &Subject<'_>) -> bool {
        match self {
            Term::Label(matcher) => matcher.matches(labels),
            Term::Rule(matcher) => {
                matcher.matches_value(labels.tags.get(RULE).unwrap_or_else(|| labels.rule()))
            }
            Term::Text(text) => [*message, labels.id, labels.rule()]
                .into_iter()
                .chain(labels.tags.iter().map(|(_, value)| value))
                .any(|value| text.is_match(value)),
        }
    }
}

impl Search {
    /// Reads `q`, and the matchers in `match`, which a link to Alertmanager's page of alerts brings.
    pub fn of(query: &Query) -> Search {
        let mut terms: Vec<String> = split(query.get("q")).into_iter().map(str::to_owned).collect();
        terms.extend(query.all("match").filter(|expression| !expression.is_empty()).map(|expression| {
            Matcher::parse(expression).as_ref().map_or_else(|_| expression.to_owned(), text)
        }));

        let mut search = Search { text: terms.join(" "), terms: Vec::new(), errors: Vec::new() };
        if terms.len() > TERMS_MAX {
            search.errors.push(format!("Enter at most {TERMS_MAX} search terms."));
            return search;
        }

        for text in terms {
            match Term::parse(&text) {
                Ok(term) => search.terms.push((text, term)),
                Err(error) => search.errors.push(error),
            }
        }
        search
    }

    /// A search with errors matches nothing.
    pub fn matches(&self, subject: &Subject<'_>) -> bool {
        self.errors.is_empty() && self.terms.iter().all(|(_, term)| term.matches(subject))
    }

    /// Explains an empty result: the terms that name nothing. `tasks` are the ids of all tasks.
    pub fn unknown<'a, I: Iterator<Item = Subject<'a>>>(
        &self,
        all: impl Fn() -> I,
        tasks: &[&str],
    ) -> Vec<String> {
        let unmatched = self.terms.iter().filter(|(_, term)| !all().any(|subject| term.matches(&subject)));
        let explain = |(text, term): &(String, Term)| match term {
            Term::Text(_) => Some(format!("No firing alert contains {text}.")),
            Term::Label(matcher) | Term::Rule(matcher) => match matcher.parts() {
                (name, ..) if ["task", "alertname", RULE].contains(&&*name) => {
                    let is_task = tasks.iter().any(|task| matcher.matches_value(task));
                    (!is_task).then(|| format!("No task or firing rule matches {text}."))
                }
                (name, ..) if name == "level" => None,
                (name, value, false, _) if value.contains('*') => Some(format!(
                    "{text} looks for a literal *. For a pattern, enter {}.",
                    as_pattern(&name, value)
                )),
                _ => Some(format!("No firing alert has {text}. Check its name and value.")),
            },
        };
        unmatched.filter_map(explain).collect()
    }
}
