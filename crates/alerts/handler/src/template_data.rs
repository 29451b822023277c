//! The templates in the options of handlers, and the event as they see it: Kapacitor's `alert.TemplateData`.

use crate::{BuildError, DeliveryError, FailureCause};
use model::{Event, Name};
use serde_json::{Map, Value as Json};
use std::sync::LazyLock;
use template::{Element, MarkedText, Object, Slot, Template, TimeZone, Value};

/// The server's zone, from `TZ` or the system.
static ZONE: LazyLock<TimeZone> = LazyLock::new(TimeZone::system);

pub(crate) struct TemplateData<'a> {
    event: &'a Event,
    tags: Vec<(&'a str, &'a str)>,
    fields: Fields<'a>,
    /// Set in the view of a message template.
    server: Option<Vec<(&'a str, &'a str)>>,
}

impl<'a> TemplateData<'a> {
    pub fn new(event: &'a Event) -> TemplateData<'a> {
        TemplateData { event, tags: event.tags.iter().collect(), fields: Fields(&event.fields), server: None }
    }

    /// The event as the alert node's message template saw it. The server that ran the node is unknown.
    pub fn for_message(event: &'a Event) -> TemplateData<'a> {
        let server = ["ClusterID", "Hostname", "ServerID"].map(|name| (name, "unknown"));
        TemplateData { server: Some(server.into()), ..TemplateData::new(event) }
    }
}

impl Object for TemplateData<'_> {
    fn type_name(&self) -> &str {
        "alert.TemplateData"
    }

    fn zone(&self) -> Option<&TimeZone> {
        Some(&ZONE)
    }

    fn field(&self, name: &str) -> Option<Value<'_>> {
        if let Some(server) = &self.server {
            if name == "ServerInfo" {
                return Some(Value::Map(server));
            }
            if name == "Group" && self.event.group.is_empty() {
                return Some(Value::from("nil"));
            }
        }

        let state = &self.event.state;
        Some(match name {
            "ID" => Value::from(state.id.as_str()),
            "Message" => Value::from(state.message.as_str()),
            "Level" => Value::from(state.level.name()),
            "Time" => Value::time(state.time),
            "Duration" => Value::Duration(state.duration),
            "Details" => Value::from(state.details.as_str()),
            "Name" => Value::from(&*self.event.name),
            "TaskName" => Value::from(&*self.event.task),
            "Group" => Value::from(&*self.event.group),
            "Tags" => Value::Map(&self.tags),
            "Fields" => Value::Map(&self.fields),
            "Recoverable" => Value::Bool(self.event.recoverable),
            _ => return None,
        })
    }

    fn shape(&self) -> &'static [Slot] {
        &[
            Slot::Field("ID"),
            Slot::Field("Message"),
            Slot::Field("Level"),
            Slot::Field("Time"),
            Slot::Field("Duration"),
            Slot::Field("Details"),
            Slot::Field("Name"),
            Slot::Field("TaskName"),
            Slot::Field("Group"),
            Slot::Field("Tags"),
            Slot::Field("Fields"),
        ]
    }
}

/// Sorted by name.
struct Fields<'a>(&'a [(Name, model::Value)]);

impl template::Map for Fields<'_> {
    fn len(&self) -> usize {
        self.0.len()
    }

    fn get(&self, key: &str) -> Option<Value<'_>> {
        self.0.iter().find(|(name, _)| &**name == key).map(|(_, value)| cell_value(value))
    }

    fn entry(&self, index: usize) -> Option<(&str, Value<'_>)> {
        self.0.get(index).map(|(name, value)| (&**name, cell_value(value)))
    }

    fn element(&self) -> Element {
        Element::Any
    }
}

/// An option that is a template.
pub(crate) struct Text(Template);

impl Text {
    /// `name` appears in errors.
    pub fn parse(name: &str, source: &str) -> Result<Text, BuildError> {
        let failed = |error| BuildError::Invalid(format!("failed to parse template: {error}"));
        Template::text(source, name).map(Text).map_err(failed)
    }

    pub fn parse_all(name: &str, sources: &[String]) -> Result<Vec<Text>, BuildError> {
        sources.iter().map(|source| Text::parse(name, source)).collect()
    }

    pub fn render(&self, data: &TemplateData<'_>) -> Result<String, DeliveryError> {
        self.marked(data).map(|marked| marked.text().to_owned())
    }

    pub fn marked(&self, data: &TemplateData<'_>) -> Result<MarkedText, DeliveryError> {
        self.marked_with(data, &[])
    }

    /// The fallback leaves out optional templates, so it may succeed after an error here.
    pub fn marked_with(
        &self,
        data: &TemplateData<'_>,
        given: &[(&str, MarkedText)],
    ) -> Result<MarkedText, DeliveryError> {
        let failed = |error| {
            DeliveryError::permanent("failed to evaluate template", error).caused_by(FailureCause::Content)
        };
        self.0.render_marked_with(data, given).map_err(failed)
    }
}

/// An option with arbitrary keys, whose string values are templates.
pub(crate) struct Values(Vec<(String, Entry)>);

enum Entry {
    Text(Text),
    Fixed(Json),
}

impl Values {
    pub fn parse(values: Map<String, Json>) -> Result<Values, BuildError> {
        let entries = values.into_iter().map(|(name, value)| {
            let entry = match value {
                Json::String(source) => Entry::Text(Text::parse(&name, &source)?),
                value => Entry::Fixed(value),
            };
            Ok((name, entry))
        });
        Ok(Values(entries.collect::<Result<_, BuildError>>()?))
    }

    pub fn render(&self, data: &TemplateData<'_>) -> Result<Map<String, Json>, DeliveryError> {
        let entries = self.0.iter().map(|(name, entry)| {
            let value = match entry {
                Entry::Text(text) => text.render(data)?.into(),
                Entry::Fixed(value) => value.clone(),
            };
            Ok((name.clone(), value))
        });
        entries.collect()
    }
}

pub(crate) fn cell_value(value: &model::Value) -> Value<'_> {
    match value {
        model::Value::Null => Value::Nil,
        model::Value::Float(number) => Value::Float(*number),
        model::Value::Int(number) => Value::Int(*number),
        model::Value::Bool(truth) => Value::Bool(*truth),
        model::Value::Str(text) => Value::from(&**text),
        model::Value::Time(nanos) => Value::time(*nanos),
        model::Value::Duration(nanos) => Value::Duration(*nanos),
    }
}
