//! An event as templates of handlers see it: Kapacitor's `alert.Data`.

use crate::template_data::{TemplateData, cell_value};
use model::{Event, Level, Row};
use template::{JsonOutcome, LEVEL, List, Object, Slot, TimeZone, Value};

pub(crate) struct EventView<'a> {
    event: &'a Event,
    previous_level: Level,
    result: ResultView<'a>,
    /// Fields that Kapacitor has only in the options of other handlers.
    more: TemplateData<'a>,
}

impl<'a> EventView<'a> {
    pub(crate) fn new(event: &'a Event, previous_level: Level) -> EventView<'a> {
        let series = Series(event.data.iter().map(RowView::new).collect());
        let result = ResultView { rows: &event.data, series };
        EventView { event, previous_level, result, more: TemplateData::new(event) }
    }
}

impl Object for EventView<'_> {
    fn type_name(&self) -> &str {
        "alert.Data"
    }

    fn zone(&self) -> Option<&TimeZone> {
        self.more.zone()
    }

    fn field(&self, name: &str) -> Option<Value<'_>> {
        let state = &self.event.state;
        Some(match name {
            "ID" => Value::from(state.id.as_str()),
            "Message" => Value::from(state.message.as_str()),
            "Details" => Value::from(state.details.as_str()),
            "Time" => Value::time(state.time),
            "Duration" => Value::Duration(state.duration),
            "Level" => Value::Named(&LEVEL, state.level as i64),
            "Data" => Value::Object(&self.result),
            "PreviousLevel" => Value::Named(&LEVEL, self.previous_level as i64),
            "Recoverable" => Value::Bool(self.event.recoverable),
            name => return self.more.field(name),
        })
    }

    fn shape(&self) -> &'static [Slot] {
        &[
            Slot::Field("ID"),
            Slot::Field("Message"),
            Slot::Field("Details"),
            Slot::Field("Time"),
            Slot::Field("Duration"),
            Slot::Field("Level"),
            Slot::Field("Data"),
            Slot::Field("PreviousLevel"),
            Slot::Field("Recoverable"),
        ]
    }

    fn json(&self, out: &mut String) -> JsonOutcome {
        put_json(out, alert_types::event_json(self.event, self.previous_level))
    }
}

/// Our JSON writers make bytes, templates take text.
fn put_json(out: &mut String, bytes: Vec<u8>) -> JsonOutcome {
    // The writers write nothing but text, so nothing is lost here.
    out.push_str(&String::from_utf8_lossy(&bytes));
    JsonOutcome::Written
}

struct ResultView<'a> {
    rows: &'a [Row],
    series: Series<'a>,
}

impl Object for ResultView<'_> {
    fn type_name(&self) -> &str {
        "models.Result"
    }

    fn field(&self, name: &str) -> Option<Value<'_>> {
        match name {
            "Series" => Some(Value::list(&self.series)),
            "Err" => Some(Value::Nil),
            _ => None,
        }
    }

    fn shape(&self) -> &'static [Slot] {
        &[Slot::Field("Series"), Slot::Field("Err")]
    }

    fn json(&self, out: &mut String) -> JsonOutcome {
        let mut bytes = Vec::new();
        alert_types::payload::result_json(self.rows, &mut bytes);
        put_json(out, bytes)
    }
}

struct Series<'a>(Vec<RowView<'a>>);

impl List for Series<'_> {
    fn len(&self) -> usize {
        self.0.len()
    }

    fn get(&self, index: usize) -> Option<Value<'_>> {
        self.0.get(index).map(|row| Value::Object(row))
    }

    fn type_name(&self) -> &str {
        "models.Rows"
    }
}

struct RowView<'a> {
    row: &'a Row,
    tags: Vec<(&'a str, &'a str)>,
    columns: Columns<'a>,
    values: Values<'a>,
}

impl<'a> RowView<'a> {
    fn new(row: &'a Row) -> RowView<'a> {
        let values = Values(row.values.iter().map(|cells| Cells(cells)).collect());
        RowView { row, tags: row.tags.iter().collect(), columns: Columns(&row.columns), values }
    }
}

impl Object for RowView<'_> {
    fn type_name(&self) -> &str {
        "*models.Row"
    }

    fn field(&self, name: &str) -> Option<Value<'_>> {
        match name {
            "Name" => Some(Value::from(&*self.row.name)),
            "Tags" => Some(Value::Map(&self.tags)),
            "Columns" => Some(Value::list(&self.columns)),
            "Values" => Some(Value::list(&self.values)),
            _ => None,
        }
    }

    fn shape(&self) -> &'static [Slot] {
        &[Slot::Field("Name"), Slot::Field("Tags"), Slot::Field("Columns"), Slot::Field("Values")]
    }

    fn json(&self, out: &mut String) -> JsonOutcome {
        let mut bytes = Vec::new();
        alert_types::row_json(self.row, &mut bytes);
        put_json(out, bytes)
    }
}

struct Columns<'a>(&'a [model::Name]);

impl List for Columns<'_> {
    fn len(&self) -> usize {
        self.0.len()
    }

    fn get(&self, index: usize) -> Option<Value<'_>> {
        self.0.get(index).map(|name| Value::from(&**name))
    }

    fn type_name(&self) -> &str {
        "[]string"
    }
}

struct Values<'a>(Vec<Cells<'a>>);

impl List for Values<'_> {
    fn len(&self) -> usize {
        self.0.len()
    }

    fn get(&self, index: usize) -> Option<Value<'_>> {
        self.0.get(index).map(|cells| Value::list(cells))
    }

    fn type_name(&self) -> &str {
        "[][]interface {}"
    }
}

struct Cells<'a>(&'a [Option<model::Value>]);

impl List for Cells<'_> {
    fn len(&self) -> usize {
        self.0.len()
    }

    fn get(&self, index: usize) -> Option<Value<'_>> {
        self.0.get(index).map(|cell| cell.as_ref().map_or(Value::Nil, cell_value))
    }
}
