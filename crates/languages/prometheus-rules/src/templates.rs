//! Expands the labels and annotations of alerting rules.

mod functions;
mod humanize;
mod patterns;
#[cfg(test)]
mod tests;
pub mod title;

pub use functions::{Tab, WRONG_ARGUMENTS, call_shared, link, text};
pub use patterns::{Pattern, Patterns};

use crate::Sample;
use model::{TagSet, Time};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use template::{Element, Extension, Library, Limits, Map, Object, Slot, Template, Value};

/// Precedes each template, as in Prometheus.
const VARIABLES: &str = "{{$labels := .Labels}}{{$externalLabels := .ExternalLabels}}{{$externalURL := .ExternalURL}}{{$value := .Value}}";

/// The limit on one expanded text.
const TEXT_BYTES_MAX: usize = 64 << 10;

/// The limit on the steps for the annotations of all alerts of a rule in one evaluation, and also on those for their labels.
const RULE_STEPS_MAX: u64 = 20_000_000;

/// Each template keeps this much of its alert's name, for errors.
const NAME_BYTES_MAX: usize = 256;

/// What the templates of one evaluation share.
#[derive(Default)]
pub struct Context {
    time: Time,
    external_labels: Labels,
    external_url: String,
    /// The results of the function `query`, by expression.
    queries: BTreeMap<String, Result<Vec<QuerySample>, String>>,
    missing_queries: RefCell<BTreeSet<String>>,
    patterns: Patterns,
}

impl Context {
    pub fn new(time: Time, external_labels: &TagSet, external_url: &str) -> Context {
        let external_labels = Labels::of(external_labels);
        Context { time, external_labels, external_url: external_url.to_owned(), ..Context::default() }
    }

    /// The expressions that templates have queried without a result. The caller adds those, and expands the templates again.
    pub fn take_missing_queries(&mut self) -> BTreeSet<String> {
        self.missing_queries.take()
    }

    pub fn add_query(&mut self, expr: String, result: Result<Vec<Sample>, String>) {
        self.queries.insert(expr, result.map(|samples| samples.iter().map(QuerySample::of).collect()));
    }
}

pub(crate) fn check(text: &str, alert: &str) -> Result<(), String> {
    match Text::parse(text, alert) {
        Text::Invalid(why) => Err(why),
        Text::Plain(_) | Text::Template(_) => Ok(()),
    }
}

enum Text<'a> {
    Plain(&'a str),
    Template(Box<Template>),
    Invalid(String),
}

/// Whether a text expands to itself.
pub fn is_plain(text: &str) -> bool {
    !text.contains("{{")
}

impl Text<'_> {
    fn parse<'a>(text: &'a str, alert: &str) -> Text<'a> {
        if is_plain(text) {
            return Text::Plain(text);
        }

        let library = Arc::new(Library::new(functions::NAMES));
        let limits = Limits { output_bytes: TEXT_BYTES_MAX, ..Limits::default() };
        let alert = &alert[..alert.floor_char_boundary(NAME_BYTES_MAX)];
        match Template::with_library(&format!("{VARIABLES}{text}"), &format!("__alert_{alert}"), &library) {
            Ok(template) => Text::Template(Box::new(template.with_limits(limits))),
            Err(error) => Text::Invalid(error.to_string()),
        }
    }

    /// A failure becomes the text, so that the alert still fires.
    fn expand(&self, data: &RuleData<'_>, steps_left: &Cell<u64>) -> String {
        let why = match self {
            Text::Plain(text) => return (*text).to_owned(),
            Text::Template(template) => {
                let mut text = String::new();
                let mut steps = steps_left.get();
                let rendered = template.render_within(data, &mut text, &mut steps);
                steps_left.set(steps);
                match rendered {
                    Ok(()) => return text,
                    Err(_) if steps == 0 => "it takes too many steps for this many alerts".to_owned(),
                    Err(error) => error.to_string(),
                }
            }
            Text::Invalid(why) => why.clone(),
        };
        format!("<error expanding template: {why}>")
    }
}

/// The labels or the annotations of a rule, for one evaluation.
pub(crate) struct Expander<'a>(Vec<Entry<'a>>);

struct Entry<'a> {
    name: &'a str,
    text: Text<'a>,
    /// Each template has its own share of the steps, so that a costly one cannot spoil the others.
    steps_left: Cell<u64>,
}

impl<'a> Expander<'a> {
    pub fn new(alert: &str, texts: impl IntoIterator<Item = (&'a str, &'a str)>) -> Expander<'a> {
        let texts: Vec<(&str, &str)> = texts.into_iter().collect();
        let templates = texts.iter().filter(|(_, text)| !is_plain(text)).count();
        let share = RULE_STEPS_MAX / templates.max(1) as u64;

        let entries = texts.into_iter().map(|(name, text)| Entry {
            name,
            text: Text::parse(text, alert),
            steps_left: Cell::new(share),
        });
        Expander(entries.collect())
    }

    pub fn expand(&self, sample: &Sample, context: &Context) -> BTreeMap<&'a str, String> {
        let data = RuleData { series: QuerySample::of(sample), context };
        self.0.iter().map(|entry| (entry.name, entry.text.expand(&data, &entry.steps_left))).collect()
    }
}

/// The root object of a template.
struct RuleData<'a> {
    series: QuerySample,
    context: &'a Context,
}

impl Object for RuleData<'_> {
    fn type_name(&self) -> &str {
        "template.AlertData"
    }

    fn field(&self, name: &str) -> Option<Value<'_>> {
        match name {
            "ExternalLabels" => Some(Value::Map(&self.context.external_labels)),
            "ExternalURL" => Some(Value::from(self.context.external_url.as_str())),
            _ => self.series.field(name),
        }
    }

    fn extension(&self) -> Option<&dyn Extension> {
        Some(self)
    }

    fn shape(&self) -> &'static [Slot] {
        &[
            Slot::Field("Labels"),
            Slot::Field("ExternalLabels"),
            Slot::Field("ExternalURL"),
            Slot::Field("Value"),
        ]
    }
}

struct QuerySample {
    labels: Labels,
    value: f64,
}

impl QuerySample {
    fn of(sample: &Sample) -> QuerySample {
        QuerySample { labels: Labels::of(&sample.labels), value: sample.value }
    }
}

impl Object for QuerySample {
    fn type_name(&self) -> &str {
        "*template.sample"
    }

    fn field(&self, name: &str) -> Option<Value<'_>> {
        match name {
            "Labels" => Some(Value::Map(&self.labels)),
            "Value" => Some(Value::Float(self.value)),
            _ => None,
        }
    }

    fn shape(&self) -> &'static [Slot] {
        &[Slot::Field("Labels"), Slot::Field("Value")]
    }
}

/// A `TagSet` can only be read from its start, and a step of a template must take little time however many labels there are.
enum Labels {
    Few(TagSet),
    Many(Vec<(String, String)>),
}

impl Default for Labels {
    fn default() -> Labels {
        Labels::Few(TagSet::empty())
    }
}

impl Labels {
    const FEW_MAX: usize = 64;

    fn of(labels: &TagSet) -> Labels {
        if labels.len() <= Labels::FEW_MAX {
            return Labels::Few(labels.clone());
        }
        Labels::Many(labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect())
    }
}

impl Map for Labels {
    fn len(&self) -> usize {
        match self {
            Labels::Few(tags) => tags.len(),
            Labels::Many(pairs) => pairs.len(),
        }
    }

    fn get(&self, key: &str) -> Option<Value<'_>> {
        match self {
            Labels::Few(tags) => tags.get(key).map(Value::from),
            Labels::Many(pairs) => {
                let index = pairs.binary_search_by(|(name, _)| name.as_str().cmp(key)).ok()?;
                Some(Value::from(pairs[index].1.as_str()))
            }
        }
    }

    fn entry(&self, index: usize) -> Option<(&str, Value<'_>)> {
        let (name, value) = match self {
            Labels::Few(tags) => tags.iter().nth(index)?,
            Labels::Many(pairs) => {
                pairs.as_slice().get(index).map(|(name, value)| (name.as_str(), value.as_str()))?
            }
        };
        Some((name, Value::from(value)))
    }

    fn element(&self) -> Element {
        Element::Text
    }
}
