//! Templates, and the tree of filters that chooses among them.

use crate::Error;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Assigns a meaning to each part of a metric's name.
#[derive(Debug)]
pub struct Template {
    parts: Vec<Part>,
    tags: Vec<(String, String)>,
}

#[derive(Debug, PartialEq)]
enum Part {
    Measurement,
    /// The measurement, from here to the end.
    Measurements,
    Field,
    /// The field, from here to the end.
    Fields,
    Tag(String),
    Ignored,
}

/// The parts of a name, grouped by their meaning.
#[derive(Debug, Default)]
pub struct Parts<'a> {
    pub measurement: Vec<&'a str>,
    pub tags: BTreeMap<&'a str, Vec<&'a str>>,
    pub field: Vec<&'a str>,
}

/// Reads `KEY=VALUE`.
pub fn tag(text: &str) -> Result<(String, String), Error> {
    match text.split_once('=') {
        Some((key, value)) if !key.is_empty() && !value.is_empty() && !value.contains('=') => {
            Ok((key.to_owned(), value.to_owned()))
        }
        _ => Err(Error::new(format!("{text:?} is not a tag: write KEY=VALUE"))),
    }
}

impl Template {
    /// Reads `[FILTER] TEMPLATE [TAG=VALUE,...]`. The filter is empty when there is none.
    pub fn parse(text: &str) -> Result<(&str, Template), Error> {
        let mut words: Vec<&str> = text.split_whitespace().collect();
        let tags = words.pop_if(|word| word.contains('='));
        let (filter, template) = match words[..] {
            [template] => ("", template),
            [filter, template] => (filter, template),
            _ => return Err(Error::new(format!("{text:?} is not `[FILTER] TEMPLATE [TAG=VALUE,...]`"))),
        };
        let parts: Vec<Part> = template.split('.').map(Part::new).collect();
        let has = |part: Part| parts.contains(&part);

        if !has(Part::Measurement) && !has(Part::Measurements) {
            return Err(Error::new(format!("the template {template:?} has no part `measurement`")));
        }

        if has(Part::Measurements) && has(Part::Fields) {
            return Err(Error::new(format!(
                "{template:?}: only one of `measurement*` and `field*` can take the rest"
            )));
        }

        if parts.iter().filter(|part| matches!(part, Part::Field | Part::Fields)).count() > 1 {
            return Err(Error::new(format!("the template {template:?} has more than one field")));
        }

        let tags = tags.iter().flat_map(|tags| tags.split(',')).map(tag).collect::<Result<_, _>>()?;
        Ok((filter, Template { parts, tags }))
    }

    /// Takes a name apart.
    pub fn apply<'a>(&'a self, path: &'a str) -> Parts<'a> {
        let mut parts = Parts::default();
        for (key, value) in &self.tags {
            parts.tags.insert(key, vec![value]);
        }

        let mut rest = path.split('.');
        for part in &self.parts {
            match part {
                Part::Measurements => parts.measurement.extend(rest.by_ref()),
                Part::Fields => parts.field.extend(rest.by_ref()),
                Part::Measurement => parts.measurement.extend(rest.next()),
                Part::Field => parts.field.extend(rest.next()),
                Part::Tag(key) => {
                    if let Some(text) = rest.next() {
                        parts.tags.entry(key).or_default().push(text);
                    }
                }
                Part::Ignored => drop(rest.next()),
            }
        }
        parts
    }
}

impl Part {
    fn new(text: &str) -> Part {
        match text {
            "measurement" => Part::Measurement,
            "measurement*" => Part::Measurements,
            "field" => Part::Field,
            "field*" => Part::Fields,
            "" => Part::Ignored,
            tag => Part::Tag(tag.to_owned()),
        }
    }
}

/// Templates by their filters. A node stands for a part of a filter, `*` for any.
#[derive(Debug, Default)]
pub struct Tree {
    children: BTreeMap<String, Tree>,
    template: Option<Arc<Template>>,
}

impl Tree {
    pub fn insert(&mut self, filter: &str, template: Template) -> Result<(), Error> {
        let mut node = self;
        for part in filter.split('.') {
            if part.is_empty() || (part.contains('*') && part != "*") {
                return Err(Error::new(format!("invalid filter {filter:?}: each part is a name or `*`")));
            }
            // Names that match none of the longer filters fall back to the template of the shorter one.
            let inherited = if part == "*" { node.template.clone() } else { None };
            let new = || Tree { children: BTreeMap::new(), template: inherited };
            node = node.children.entry(part.to_owned()).or_insert_with(new);
        }

        node.template = Some(Arc::new(template));
        Ok(())
    }

    /// The template of the filter that matches a name. A literal part takes precedence over `*`, even if nothing matches
    /// after it.
    pub fn find(&self, path: &str) -> Option<&Template> {
        let mut node = self;
        for part in path.split('.') {
            let Some(child) = node.children.get(part).or_else(|| node.children.get("*")) else { break };
            node = child;
        }
        node.template.as_deref()
    }
}
