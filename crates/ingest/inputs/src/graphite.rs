//! Graphite's plaintext protocol: `metric.path[;tag=value...] value [timestamp]`.

mod template;

use crate::error::shown;
use crate::{Error, Lines, NANOS_PER_SECOND, Series, Value, seconds};
use std::collections::BTreeSet;
use template::{Template, Tree};

/// A timestamp of -1.
const NOW: i64 = -NANOS_PER_SECOND;

/// Maps the names of metrics to measurements, tags and fields, according to the configuration.
#[derive(Debug)]
pub struct Templates {
    tree: Tree,
    /// For names that no filter matches.
    fallback: Template,
    separator: String,
    tags: Vec<(String, String)>,
}

impl Templates {
    /// Reads the keys `templates`, `separator` and `tags` of a `[[graphite]]` section. A template is `[FILTER] TEMPLATE
    /// [TAG=VALUE,...]`, and means what it means to InfluxDB 1.8.
    pub fn new(templates: &[String], separator: &str, tags: &[String]) -> Result<Templates, Error> {
        let mut tree = Tree::default();
        let (_, mut fallback) = Template::parse("measurement*")?;
        let mut filters = BTreeSet::new();
        for text in templates {
            let (filter, template) = Template::parse(text)?;
            if !filters.insert(filter) {
                return Err(Error::new(format!("two templates have the filter {filter:?}")));
            }
            match filter {
                "" => fallback = template,
                filter => tree.insert(filter, template)?,
            }
        }

        let tags = tags.iter().map(|tag| template::tag(tag)).collect::<Result<_, _>>()?;
        Ok(Templates { tree, fallback, separator: separator.to_owned(), tags })
    }

    /// Reads one line. Without a timestamp, or with -1, the point gets the time of its arrival.
    pub fn line(&self, line: &str, lines: &mut Lines<'_>) -> Result<(), Error> {
        let mut parts = line.split_whitespace();
        let (Some(path), Some(value), time, None) = (parts.next(), parts.next(), parts.next(), parts.next())
        else {
            return Err(Error::new(format!("{} is not `metric value timestamp`", shown(line))));
        };

        let number = value
            .parse()
            .map_err(|_| Error::new(format!("{} of {} is not a number", shown(value), shown(path))))?;
        let time = match time {
            None => None,
            Some(time) => {
                let invalid =
                    || Error::new(format!("{} of {} is not a time in seconds", shown(time), shown(path)));
                Some(seconds(time).ok_or_else(invalid)?).filter(|time| *time != NOW)
            }
        };

        let (path, own_tags) = split_tags(path);
        let parts = self.tree.find(path).unwrap_or(&self.fallback).apply(path);
        let measurement = parts.measurement.join(&self.separator);
        let mut series = Series::new(if measurement.is_empty() { path } else { &measurement });
        for (key, value) in &self.tags {
            series.tag(key, value)?;
        }

        // Those of the template come later and replace the others.
        for (key, values) in &parts.tags {
            series.tag(*key, values.join(&self.separator))?;
        }
        for (key, value) in own_tags {
            series.tag(key, value)?;
        }

        let field = parts.field.join(&self.separator);
        let field = if field.is_empty() { "value" } else { &field };
        lines.try_point(&mut series, &[(field, Value::Float(number))], time)
    }
}

/// Splits `name;tag=value;...` of Graphite 1.1. A path with a semicolon that is not of this form is all name.
fn split_tags(path: &str) -> (&str, Vec<(&str, &str)>) {
    let split = || {
        let (name, tags) = path.split_once(';').filter(|(name, _)| !name.is_empty())?;
        let tags =
            tags.split_terminator(';').map(|tag| tag.split_once('=').filter(|(key, _)| !key.is_empty()));
        Some((name, tags.collect::<Option<_>>()?))
    };
    split().unwrap_or((path, Vec::new()))
}
