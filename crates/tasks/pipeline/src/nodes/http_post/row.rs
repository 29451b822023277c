//! Converts a row to the body of a post, and to the data for its templates.

use crate::tag_map::TagMap;
use jiff::tz::TimeZone;
use model::{Name, Row, Value};
use template::json::{Unsupported, encode, put_string};
use template::{Element, List, Map, Object, Slot, Value as TemplateValue};

/// `{"series":[ROW]}` and a newline, as Kapacitor posts it.
pub(super) fn json(row: &Row, out: &mut String) -> Result<(), Unsupported> {
    out.push_str("{\"series\":[{");
    let mut comma = "";
    let mut key = |out: &mut String, name: &str| {
        out.push_str(comma);
        comma = ",";
        put_string(out, name);
        out.push(':');
    };

    if !row.name.is_empty() {
        key(out, "name");
        put_string(out, &row.name);
    }

    if !row.tags.is_empty() {
        key(out, "tags");
        encode(out, &TemplateValue::Map(&TagMap(&row.tags)))?;
    }

    if !row.columns.is_empty() {
        key(out, "columns");
        list(out, &row.columns, |out, column| {
            put_string(out, column);
            Ok(())
        })?;
    }

    if !row.values.is_empty() {
        key(out, "values");
        list(out, &row.values, |out, cells| {
            list(out, cells, |out, cell| encode(out, &shown(cell.as_ref())))
        })?;
    }

    out.push_str("}]}\n");
    Ok(())
}

fn list<T>(
    out: &mut String,
    items: &[T],
    put: impl Fn(&mut String, &T) -> Result<(), Unsupported>,
) -> Result<(), Unsupported> {
    out.push('[');
    for (at, item) in items.iter().enumerate() {
        if at > 0 {
            out.push(',');
        }
        put(out, item)?;
    }
    out.push(']');
    Ok(())
}

fn shown(value: Option<&Value>) -> TemplateValue<'_> {
    match value {
        None | Some(Value::Null) => TemplateValue::Nil,
        Some(Value::Float(value)) => TemplateValue::Float(*value),
        Some(Value::Int(value)) => TemplateValue::Int(*value),
        Some(Value::Bool(value)) => TemplateValue::Bool(*value),
        Some(Value::Str(value)) => TemplateValue::from(&**value),
        Some(Value::Time(value)) => TemplateValue::time(*value),
        Some(Value::Duration(value)) => TemplateValue::Duration(*value),
    }
}

/// Name, tags, and the values of each point by the names of their columns.
pub(super) struct View<'a> {
    name: &'a str,
    tags: TagMap<'a>,
    values: Points<'a>,
    zone: &'a TimeZone,
}

impl<'a> View<'a> {
    pub fn new(row: &'a Row, zone: &'a TimeZone) -> View<'a> {
        // If a column appears twice, the last one counts.
        let mut order: Vec<usize> = (0..row.columns.len()).collect();
        order.sort_by(|&a, &b| row.columns[a].cmp(&row.columns[b]).then(b.cmp(&a)));
        order.dedup_by(|a, b| row.columns[*a] == row.columns[*b]);

        let point = |cells: &'a Vec<Option<Value>>| {
            let cell = |&at: &usize| (&row.columns[at], shown(cells.get(at).and_then(Option::as_ref)));
            Cells(order.iter().map(cell).collect())
        };
        let values = Points(row.values.iter().map(point).collect());
        View { name: &row.name, tags: TagMap(&row.tags), values, zone }
    }
}

impl Object for View<'_> {
    fn type_name(&self) -> &str {
        "*kapacitor.mappedRow"
    }

    fn zone(&self) -> Option<&TimeZone> {
        Some(self.zone)
    }

    fn field(&self, name: &str) -> Option<TemplateValue<'_>> {
        match name {
            "Name" => Some(TemplateValue::from(self.name)),
            "Tags" => Some(TemplateValue::Map(&self.tags)),
            "Values" => Some(TemplateValue::list(&self.values)),
            _ => None,
        }
    }

    fn shape(&self) -> &'static [Slot] {
        &[Slot::Field("Name"), Slot::Field("Tags"), Slot::Field("Values")]
    }
}

struct Points<'a>(Vec<Cells<'a>>);

impl List for Points<'_> {
    fn len(&self) -> usize {
        self.0.len()
    }

    fn get(&self, index: usize) -> Option<TemplateValue<'_>> {
        self.0.get(index).map(|cells| TemplateValue::Map(cells))
    }

    fn type_name(&self) -> &str {
        "[]map[string]interface {}"
    }
}

struct Cells<'a>(Vec<(&'a Name, TemplateValue<'a>)>);

impl Map for Cells<'_> {
    fn len(&self) -> usize {
        self.0.len()
    }

    fn get(&self, key: &str) -> Option<TemplateValue<'_>> {
        self.0.iter().find(|(name, _)| ***name == *key).map(|(_, value)| value.clone())
    }

    fn entry(&self, index: usize) -> Option<(&str, TemplateValue<'_>)> {
        self.0.get(index).map(|(name, value)| (&***name, value.clone()))
    }

    fn element(&self) -> Element {
        Element::Any
    }
}
