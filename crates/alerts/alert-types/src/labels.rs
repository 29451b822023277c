//! Matchers over the labels of an alert, written as in Alertmanager: `host=db1`, `level!=CRITICAL`, `dc=~eu.*`.

use crate::DefinitionError;
use crate::pattern::Pattern;
pub use crate::pattern::TOO_LARGE;
use model::{Event, Level, TagSet};
use std::borrow::Cow;

const MATCHER_BYTES_MAX: usize = 16 << 10;
const VERSION_3_MATCHER_BYTES_MAX: usize = 1000;

/// Names that are no tags.
const RESERVED: [&str; 3] = ["topic", "id", "level"];

/// Before a reserved name: the tag of that name, or the reserved meaning for alerts without the tag.
const LABEL_PREFIX: &str = "label:";

/// The labels of an alert in one topic.
#[derive(Clone, Copy, Debug)]
pub struct Labels<'a> {
    pub topic: &'a str,
    /// The id of the event.
    pub id: &'a str,
    pub level: Level,
    pub tags: &'a TagSet,
    /// The labels `task` and `alertname`, unless tags have these names. Empty if no task raised the alert.
    pub task: &'a str,
    /// The label `severity` of routed notifications, unless a tag has that name.
    pub severity: &'a str,
}

impl<'a> Labels<'a> {
    /// Without the derived labels.
    pub fn new(topic: &'a str, id: &'a str, level: Level, tags: &'a TagSet) -> Labels<'a> {
        Labels { topic, id, level, tags, task: "", severity: "" }
    }

    pub fn of(topic: &'a str, event: &'a Event) -> Labels<'a> {
        Labels::new(topic, &event.state.id, event.state.level, &event.tags)
    }

    /// The name of the alert's task. Without one, or for a rule group, its `alertname` or else its topic.
    pub fn rule(&self) -> &'a str {
        if self.task.is_empty() {
            return self.tags.get("alertname").unwrap_or(self.topic);
        }
        self.tags.get("alertname").filter(|_| prometheus_rules::is_topic(self.topic)).unwrap_or(self.task)
    }
}

#[derive(Clone, Debug)]
pub struct Matcher {
    label: Label,
    negated: bool,
    test: Test,
    /// Decides for alerts without the tag, in a matcher with [`LABEL_PREFIX`].
    fallback: Option<Box<Matcher>>,
    /// Cluster version 3 refuses it for its length or its pattern.
    pub exceeds_version_3: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Label {
    Topic,
    Id,
    Level,
    Tag(String),
}

#[derive(Clone, Debug)]
enum Test {
    Equal(String),
    Pattern(Pattern),
}

fn invalid_matcher(text: &str, why: &str) -> DefinitionError {
    DefinitionError::Silence(format!("invalid matcher {}: {why}", tick::quote(text)))
}

impl Matcher {
    /// Reads `NAME=VALUE`, `NAME!=VALUE`, `NAME=~PATTERN` or `NAME!~PATTERN`. The name is `topic`, `id`, `level` or a
    /// tag; `tag:level` is the tag `level`, and `label:level` is that tag if the alert has it and otherwise its level.
    /// The value may be in double quotes, with `\\`, `\"` and `\n` in it.
    pub fn parse(text: &str) -> Result<Matcher, DefinitionError> {
        let matcher = Matcher::parse_committed(text)?;
        if matcher.is_too_large() { Err(invalid_matcher(text, TOO_LARGE)) } else { Ok(matcher) }
    }

    /// Like [`Self::parse`], but accepts a pattern that [is too large](Self::is_too_large) for a new matcher.
    pub fn parse_committed(text: &str) -> Result<Matcher, DefinitionError> {
        let wrong = |why: &str| invalid_matcher(text, why);
        if text.len() > MATCHER_BYTES_MAX {
            return Err(DefinitionError::Silence(format!(
                "a matcher is longer than {MATCHER_BYTES_MAX} bytes: use a shorter one"
            )));
        }

        let operator = text
            .find(['=', '!'])
            .ok_or_else(|| wrong("write it as host=db1, host!=db1, host=~db.* or host!~db.*"))?;
        let (name, rest) = text.split_at(operator);

        let operators = [
            ("=~", false, true),
            ("!~", true, true),
            ("!=", true, false),
            ("==", false, false),
            ("=", false, false),
        ];

        let found = operators
            .iter()
            .find_map(|(sign, negated, is_pattern)| Some((rest.strip_prefix(sign)?, *negated, *is_pattern)));
        let (value, negated, is_pattern) = found.ok_or_else(|| wrong("the operators are = != =~ !~"))?;
        let name = name.trim();

        let is_long = text.len() > VERSION_3_MATCHER_BYTES_MAX;
        if let Some(reserved) = name.strip_prefix(LABEL_PREFIX).filter(|name| RESERVED.contains(name)) {
            let of_tag = Matcher::parse_committed(&format!("tag:{reserved}{rest}"))?;
            // Only a value that is not a level can fail here. No level equals it.
            let fallback = Matcher::parse_committed(&format!("{reserved}{rest}"))
                .ok()
                .filter(|fallback| of_tag.exceeds_version_3 || !fallback.exceeds_version_3)
                .unwrap_or_else(|| Matcher { label: Label::Level, ..of_tag.clone() });
            let exceeds_version_3 = is_long || of_tag.exceeds_version_3;
            return Ok(Matcher { fallback: Some(Box::new(fallback)), exceeds_version_3, ..of_tag });
        }

        let label = match name {
            "" => return Err(wrong("the name is missing")),
            "topic" => Label::Topic,
            "id" => Label::Id,
            "level" => Label::Level,
            tag => Label::Tag(tag.trim_prefix("tag:").to_owned()),
        };

        let value = value.trim();
        let quoted = value.strip_prefix('"').and_then(|value| value.strip_suffix('"'));
        let value = &*quoted.map_or(Cow::Borrowed(value), |quoted| Cow::Owned(unescape(quoted)));
        let test = if is_pattern {
            Test::Pattern(Pattern::compile(value, label == Label::Level).map_err(|error| wrong(&error))?)
        } else if label == Label::Level {
            let level = if value.is_empty() { None } else { Level::parse(value) };
            let level = level.ok_or_else(|| wrong("the levels are OK, INFO, WARNING and CRITICAL"))?;
            Test::Equal(level.name().to_owned())
        } else {
            Test::Equal(value.to_owned())
        };

        let exceeds_version_3 =
            is_long || matches!(&test, Test::Pattern(pattern) if pattern.exceeds_version_3());
        Ok(Matcher { label, negated, test, fallback: None, exceeds_version_3 })
    }

    /// The name, the value or pattern, whether it is a pattern, and whether the matcher is negated.
    pub fn parts(&self) -> (Cow<'_, str>, &str, bool, bool) {
        let name = match &self.label {
            Label::Topic => "topic".into(),
            Label::Id => "id".into(),
            Label::Level => "level".into(),
            Label::Tag(name) if self.fallback.is_some() => format!("{LABEL_PREFIX}{name}").into(),
            Label::Tag(name) if RESERVED.contains(&name.as_str()) => format!("tag:{name}").into(),
            Label::Tag(name) => name.into(),
        };

        let (value, is_pattern) = match &self.test {
            Test::Equal(value) => (value.as_str(), false),
            Test::Pattern(pattern) => (pattern.text(), true),
        };
        (name, value, is_pattern, self.negated)
    }

    /// The name and the value of a tag, if the matcher only compares the two.
    pub fn required_tag(&self) -> Option<(&str, &str)> {
        match (&self.label, &self.test) {
            (Label::Tag(name), Test::Equal(value)) if !self.negated && !value.is_empty() => {
                Some((name, value))
            }
            _ => None,
        }
    }

    /// [`Self::parts`] with the name that Alertmanager's API shows.
    pub fn alertmanager_parts(&self) -> (Cow<'_, str>, &str, bool, bool) {
        let (name, value, is_pattern, negated) = self.parts();
        (self.fallback.as_ref().map_or(name, |fallback| fallback.parts().0), value, is_pattern, negated)
    }

    pub fn is_too_large(&self) -> bool {
        matches!(&self.test, Test::Pattern(pattern) if pattern.is_too_large())
    }

    /// Bytes of the compiled patterns.
    pub fn pattern_bytes(&self) -> usize {
        let own = match &self.test {
            Test::Equal(_) => 0,
            Test::Pattern(pattern) => pattern.bytes(),
        };
        own + self.fallback.as_ref().map_or(0, |fallback| fallback.pattern_bytes())
    }

    /// A tag that the alert does not have counts as empty. Without a tag `alertname`, that name stands for both the ID
    /// and the task: either may match, and a negated matcher excludes both.
    pub fn matches(&self, labels: &Labels<'_>) -> bool {
        if let (Label::Tag(name), Some(fallback)) = (&self.label, &self.fallback)
            && labels.tags.get(name).is_none()
        {
            return fallback.matches(labels);
        }

        self.matches_value(match &self.label {
            Label::Topic => labels.topic,
            Label::Id => labels.id,
            Label::Level => labels.level.name(),
            Label::Tag(name) => match (labels.tags.get(name), name.as_str()) {
                (Some(value), _) => value,
                (None, "alertname") if !labels.task.is_empty() && self.accepts(labels.task) => labels.task,
                (None, "alertname") => labels.id,
                (None, "task") => labels.task,
                (None, "severity") => labels.severity,
                (None, _) => "",
            },
        })
    }

    /// True if the matcher matches alerts without its label.
    pub fn matches_empty(&self) -> bool {
        self.matches_value("")
    }

    pub fn matches_value(&self, value: &str) -> bool {
        self.accepts(value) != self.negated
    }

    fn accepts(&self, value: &str) -> bool {
        match &self.test {
            Test::Equal(expected) => expected == value,
            Test::Pattern(pattern) => pattern.matches(value),
        }
    }
}

/// Rewrites a matcher of Alertmanager's API, in which no label name is reserved, so that it prefers the alert's tags.
pub fn from_alertmanager(text: &str) -> String {
    let (written, test) = text.split_at(text.find(['=', '!']).unwrap_or(text.len()));
    let name = written.trim();
    let name = name.strip_prefix('"').and_then(|name| name.strip_suffix('"')).unwrap_or(name);
    let prefix = if RESERVED.contains(&name) { LABEL_PREFIX } else { "" };
    format!("{prefix}{name}{test}")
}

/// Writes a matcher that [`Matcher::parse`] reads.
pub fn write(name: &str, value: &str, is_pattern: bool, negated: bool) -> String {
    let operator = operator(is_pattern, negated);
    if value.trim() == value && !value.starts_with('"') {
        return format!("{name}{operator}{value}");
    }
    format!("{name}{operator}{}", quoted(value))
}

pub fn operator(is_pattern: bool, negated: bool) -> &'static str {
    match (is_pattern, negated) {
        (false, false) => "=",
        (false, true) => "!=",
        (true, false) => "=~",
        (true, true) => "!~",
    }
}

/// The value of a matcher in double quotes.
pub fn quoted(value: &str) -> String {
    format!("\"{}\"", value.replace('\\', r"\\").replace('"', r#"\""#).replace('\n', r"\n"))
}

/// Undoes `\\`, `\"` and `\n`. A backslash before another character stands for itself, as in Alertmanager.
fn unescape(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut chars = text.chars();
    while let Some(char) = chars.next() {
        match (char, chars.clone().next()) {
            ('\\', Some(next @ ('\\' | '"' | 'n'))) => {
                out.push(if next == 'n' { '\n' } else { next });
                chars.next();
            }
            _ => out.push(char),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matchers() {
        let tags = TagSet::new([("host", "db1"), ("level", "3"), ("path", "a=b")]);
        let labels = Labels::new("main:cpu:alert2", "cpu db1", Level::Warning, &tags);
        for (text, expected) in [
            ("host=db1", true),
            ("host==db1", true),
            (" host = \"db1\" ", true),
            ("host=db", false),
            ("host!=db1", false),
            ("host!=db2", true),
            ("host=~db", false),
            ("host=~db.", true),
            ("host=~a|db1", true),
            ("host!~db.*", false),
            ("rack=", true),
            ("rack!=r1", true),
            ("rack=~.+", false),
            ("path=a=b", true),
            ("topic=main:cpu:alert2", true),
            ("topic=~main:.*", true),
            ("id=cpu db1", true),
            ("level=warn", true),
            ("level!=CRITICAL", true),
            ("level=~info|warning", true),
            ("tag:level=3", true),
            ("label:level=3", true),
            ("label:level=warn", false),
            ("label:topic=~main:.*", true),
            ("label:id!=cpu db1", false),
            ("alertname=cpu db1", true),
            (r#"path=~"a\W\w""#, true),
        ] {
            let matcher = Matcher::parse(text).unwrap_or_else(|error| panic!("{error}"));
            assert_eq!(matcher.matches(&labels), expected, "{text}");
            let (name, value, is_pattern, negated) = matcher.parts();
            let same = Matcher::parse(&write(&name, value, is_pattern, negated)).expect("valid");
            assert_eq!((same.parts(), same.matches(&labels)), (matcher.parts(), expected), "{text}");
        }
    }

    #[test]
    fn names_from_alertmanager_prefer_tags() {
        let tags = TagSet::new([("topic", "orders"), ("level", "error")]);
        let none = TagSet::empty();
        let labels = |tags| Labels::new("alertmanager", "a", Level::Critical, tags);
        for (text, with_tags, without) in [
            ("topic=orders", true, false),
            (" topic = alertmanager", false, true),
            ("level=error", true, false),
            ("level!=error", false, true),
            ("level=critical", false, true),
            ("level=~crit.*|ERROR", false, true),
            ("id=a", true, true),
            ("tag:topic=", false, true),
        ] {
            let matcher = Matcher::parse(&from_alertmanager(text)).expect(text);
            assert_eq!(
                (matcher.matches(&labels(&tags)), matcher.matches(&labels(&none))),
                (with_tags, without),
                "{text}"
            );
            assert!(text.trim().starts_with(&*matcher.alertmanager_parts().0), "{text}");
        }
    }

    #[test]
    fn values_are_quoted_where_they_must_be() {
        for (value, expected) in
            [(r#"a="b"\n"#, r#"x=a="b"\n"#), ("\"a\\\n\"", r#"x="\"a\\\n\"""#), (" a", r#"x=" a""#)]
        {
            let text = write("x", value, false, false);
            assert_eq!(text, expected);
            assert_eq!(Matcher::parse(&text).expect("valid").parts().1, value);
        }
    }

    #[test]
    fn what_cannot_be_a_matcher() {
        let long = format!("a={}", "x".repeat(MATCHER_BYTES_MAX));
        for (text, part) in [
            ("", "write it as"),
            ("host", "write it as"),
            ("=a", "name is missing"),
            ("host!a", "operators"),
            ("level=worst", "levels are"),
            ("level=", "levels are"),
            ("host=~(", "missing closing )"),
            ("host=~a)|(b", "unexpected )"),
            ("host=~(\\pL{90}){90}", "too large"),
            (&long, "longer than"),
        ] {
            let error = Matcher::parse(text).expect_err(text).to_string();
            assert!(error.contains(part), "{text}: {error}");
        }
    }
}
