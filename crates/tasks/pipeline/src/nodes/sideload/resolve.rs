//! Looks up the values for the tags of a point. Points of one series have the same tags, so the results are
//! cached by series.

use super::classes::Classes;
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
    /// Only tables have rows for classes.
    pub is_table: bool,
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
    classes: Option<Arc<Classes>>,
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

pub(super) fn classes<'r>(order: &[Template], rows: impl Iterator<Item = &'r str>) -> Classes {
    Classes::new(&order.iter().map(Template::source).collect::<Vec<_>>(), rows)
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
        let find_classes = || classes(&rules.order, content.places().into_iter().filter(|_| rules.is_table));
        let classes = self.classes.get_or_insert_with(|| Arc::new(find_classes())).clone();
        let resolve = |tags: &TagSet| Arc::new(rules.resolve(content, &classes, tags));

        match &rows.tags {
            TagColumn::Sets(sets) => {
                let mut resolved: Vec<Arc<Resolution>> = Vec::with_capacity(sets.len());
                for (at, tags) in sets.iter().enumerate() {
                    let same = at > 0 && sets[at - 1] == *tags;
                    resolved.push(match resolved.last() {
                        Some(last) if same => last.clone(),
                        _ => resolve(tags),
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
                ids.iter().map(|&id| self.of_series(id, &series.get(id).tags, resolve)).collect()
            }
        }
    }

    fn of_series(
        &mut self,
        id: u32,
        tags: &TagSet,
        resolve: impl Fn(&TagSet) -> Arc<Resolution>,
    ) -> Arc<Resolution> {
        let at = id as usize;
        if at >= REMEMBERED {
            return resolve(tags);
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
                let resolved = resolve(tags);
                *place = Some(CacheEntry { tags: tags.clone(), resolved: resolved.clone(), run: self.run });
                resolved
            }
        }
    }
}

impl Rules {
    pub fn resolve(&self, content: &Content, classes: &Classes, tags: &TagSet) -> Resolution {
        let order = match places(&self.order, classes, tags) {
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

pub(super) fn places(
    order: &[Template],
    classes: &Classes,
    tags: &TagSet,
) -> Result<Vec<String>, (NodeError, String)> {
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
    let mut places = order.iter().map(place).collect::<Result<_, _>>()?;
    classes.add(&mut places, tags);
    Ok(places)
}
