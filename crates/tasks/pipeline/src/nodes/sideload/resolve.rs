//! Looks up the values for the tags of a point. Points of one series have the same tags, so the results are
//! cached by series.

use super::content::Content;
use super::convert::{convert, go_type};
use crate::logfmt::pair;
use crate::reasons::NodeError;
use crate::tag_map::TagMap;
use model::{Name, Rows, SeriesTable, TagColumn, TagSet, Value};
use std::sync::Arc;
use template::{Template, Value as TemplateValue};

/// Series with numbers from here on are not cached, which bounds the memory.
const REMEMBERED: usize = 1 << 17;

/// A field or tag to look up.
#[derive(Debug)]
pub(super) struct Lookup {
    pub name: Name,
    /// Its key in the source.
    pub key: String,
    /// Value if the source has none.
    pub default: Value,
}

/// The lookups of a node.
pub(super) struct Rules {
    /// Templates of the places to search, which get the point's tags.
    pub order: Vec<Template>,
    pub fields: Vec<Lookup>,
    pub tags: Vec<Lookup>,
}

/// Results for the points of one series.
#[derive(Debug)]
pub(super) struct Resolution {
    /// One value for each field. Empty if the places could not be determined.
    pub fields: Vec<Value>,
    /// All tags of the points, including new ones.
    pub tags: TagSet,
    /// Errors, with the additional pairs for the log line.
    pub problems: Vec<(NodeError, String)>,
}

/// Cached results. They are not saved.
#[derive(Debug, Default)]
pub(super) struct Memory {
    series: Vec<Option<CacheEntry>>,
    /// Number of the current run.
    run: u32,
}

#[derive(Debug)]
struct CacheEntry {
    /// The tags of the series, to notice when its number has been given to another series.
    tags: TagSet,
    resolved: Arc<Resolution>,
    /// The run in which `tags` was last checked.
    run: u32,
}

/// Parses the templates of the places. Errors have Go's text.
pub(super) fn templates(sources: &[String]) -> Result<Vec<Template>, String> {
    sources.iter().map(|source| Template::text(source, "order").map_err(|error| error.to_string())).collect()
}

impl Memory {
    /// Returns the results for each row.
    pub fn resolve(
        &mut self,
        rules: &Rules,
        content: &Content,
        rows: &Rows,
        series: &SeriesTable,
    ) -> Vec<Arc<Resolution>> {
        match &rows.tags {
            TagColumn::Sets(sets) => {
                let mut resolved: Vec<Arc<Resolution>> = Vec::with_capacity(sets.len());
                for (at, tags) in sets.iter().enumerate() {
                    let same = at > 0 && sets[at - 1] == *tags;
                    resolved.push(match resolved.last() {
                        Some(last) if same => last.clone(),
                        _ => Arc::new(rules.resolve(content, tags)),
                    });
                }
                resolved
            }
            TagColumn::Series(ids) => {
                self.run = self.run.wrapping_add(1);
                if self.run == 0 {
                    // The numbers of runs have wrapped around and would match old entries.
                    *self = Memory { run: 1, ..Memory::default() };
                }
                ids.iter().map(|&id| self.of_series(rules, content, id, &series.get(id).tags)).collect()
            }
        }
    }

    fn of_series(&mut self, rules: &Rules, content: &Content, id: u32, tags: &TagSet) -> Arc<Resolution> {
        let at = id as usize;
        if at >= REMEMBERED {
            return Arc::new(rules.resolve(content, tags));
        }
        if at >= self.series.len() {
            self.series.resize_with(at + 1, || None);
        }

        match &mut self.series[at] {
            Some(known) if known.run == self.run || known.tags == *tags => {
                known.run = self.run;
                known.resolved.clone()
            }
            place => {
                let resolved = Arc::new(rules.resolve(content, tags));
                *place = Some(CacheEntry { tags: tags.clone(), resolved: resolved.clone(), run: self.run });
                resolved
            }
        }
    }
}

impl Rules {
    pub fn resolve(&self, content: &Content, tags: &TagSet) -> Resolution {
        let order = match places(&self.order, tags) {
            Ok(order) => order,
            Err(problem) => {
                return Resolution { fields: Vec::new(), tags: tags.clone(), problems: vec![problem] };
            }
        };

        let mut problems = Vec::new();
        let mut value = |wanted: &Lookup| {
            let Some(datum) = content.lookup(&order, &wanted.key) else { return wanted.default.clone() };
            convert(datum, &wanted.default).unwrap_or_else(|why| {
                let mut pairs = String::new();
                pair(&mut pairs, "key", &wanted.name);
                pair(&mut pairs, "expected", go_type(&wanted.default));
                pair(&mut pairs, "got", datum.go_type());
                problems.push((NodeError::new("failed to load key", why), pairs));
                wanted.default.clone()
            })
        };

        let fields = self.fields.iter().map(&mut value).collect();
        let mut all = tags.clone();
        for wanted in &self.tags {
            if let Value::Str(text) = value(wanted) {
                all = all.with(&wanted.name, &text);
            }
        }

        Resolution { fields, tags: all, problems }
    }
}

pub(super) fn places(order: &[Template], tags: &TagSet) -> Result<Vec<String>, (NodeError, String)> {
    let view = TagMap(tags);
    let place = |template: &Template| {
        let mut place = String::new();
        template.render_value(TemplateValue::Map(&view), &mut place).map_err(|error| {
            let mut pairs = String::new();
            pair(&mut pairs, "order", template.source());
            (NodeError::new("failed to evaluate order template", error), pairs)
        })?;
        Ok(place)
    };
    order.iter().map(place).collect()
}
