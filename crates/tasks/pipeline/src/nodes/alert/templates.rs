//! Renders the ids, messages and details of events. Their templates get Kapacitor's `idInfo`, `messageInfo`
//! and `detailsInfo`, each of which contains the one before.

mod details;

use super::Alert;
use crate::node::Server;
use crate::pool::Pool;
use crate::tag_map::TagMap;
use model::{Event, Level, Name, TagSet, Time};
use std::sync::Arc;
use template::{Element, JsonOutcome, Map, Object, Slot, Template, TimeZone, Value};

pub(crate) struct Templates {
    id: Template,
    message: Template,
    details: Template,
    /// Each with the name of its field.
    annotations: Vec<(Name, Template)>,
    server: ServerInfo,
}

#[derive(Clone, Copy)]
pub(crate) struct Subject<'a> {
    /// Measurement.
    pub name: &'a str,
    pub task: &'a str,
    /// Group id, empty when ungrouped.
    pub group: &'a str,
    /// Tags of the point or the batch.
    pub tags: &'a TagSet,
}

impl<'a> Subject<'a> {
    fn shown_group(&self) -> &'a str {
        if self.group.is_empty() { "nil" } else { self.group }
    }
}

#[derive(Clone, Copy)]
pub(crate) struct EventValues<'a> {
    /// Fields, sorted by name.
    pub fields: &'a [(Name, model::Value)],
    pub level: Level,
    pub time: Time,
    /// Time since the alert left OK, nanoseconds.
    pub duration: i64,
    /// The zone of `.Time.Local`.
    pub zone: &'a TimeZone,
}

impl Templates {
    /// The templates of an alert node, which are much of its memory. The rules of all Prometheus groups share the same ones.
    pub fn of(alert: &Alert, server: &Server) -> Result<Arc<Templates>, String> {
        static POOL: Pool<Templates> = Pool::new();

        let Alert { id, message, details, annotations, .. } = alert;
        let server_info = (&server.hostname, &server.cluster_id, &server.server_id);
        POOL.share((id, message, details, annotations, server_info), || {
            let mut templates = Templates::parse(id, message, details, server)?;
            annotations.iter().try_for_each(|(name, source)| templates.add_annotation(name, source))?;
            Ok(templates)
        })
    }

    /// Parses the templates. Errors have Go's text.
    pub fn parse(id: &str, message: &str, details: &str, server: &Server) -> Result<Templates, String> {
        let wrong = |error: template::Error| error.to_string();
        Ok(Templates {
            id: Template::text(id, "id").map_err(wrong)?,
            message: Template::text(message, "message").map_err(wrong)?,
            details: Template::html(details, "details").map_err(wrong)?,
            annotations: Vec::new(),
            server: ServerInfo::new(server),
        })
    }

    fn add_annotation(&mut self, name: &str, source: &str) -> Result<(), String> {
        let template = Template::text(source, name).map_err(|error| error.to_string())?;
        self.annotations.push((format!("{}{name}", Event::ANNOTATION_PREFIX).into(), template));
        Ok(())
    }

    /// Renders the annotations as fields of an event. Values in the runbook's URL are escaped.
    pub fn annotations(
        &self,
        id: &str,
        subject: Subject<'_>,
        values: EventValues<'_>,
    ) -> Vec<Result<(Name, String), template::Error>> {
        let rendered = self.annotations.iter().map(|(name, template)| {
            let text = template.render_marked(&self.message_info(id, subject, values))?;
            Ok((
                name.clone(),
                if template.name() == Event::RUNBOOK { text.to_url() } else { text.text().to_owned() },
            ))
        });
        rendered.collect()
    }

    /// Renders the id of an event. `scratch` is a buffer for reuse, whose content is lost.
    pub fn id(&self, subject: Subject<'_>, scratch: &mut String) -> Result<String, template::Error> {
        render(&self.id, &self.id_info(subject), scratch).map(model::short_id)
    }

    /// Renders the message and the details of an event. `scratch` is a buffer for reuse, whose content is
    /// lost.
    pub fn message_and_details(
        &self,
        id: &str,
        subject: Subject<'_>,
        values: EventValues<'_>,
        scratch: &mut String,
    ) -> Result<(String, String), template::Error> {
        let info = self.message_info(id, subject, values);
        let message = render(&self.message, &info, scratch)?;
        let details = render(&self.details, &DetailsInfo { info, message: &message }, scratch)?;
        Ok((message, details))
    }

    fn message_info<'a>(
        &'a self,
        id: &'a str,
        subject: Subject<'a>,
        values: EventValues<'a>,
    ) -> MessageInfo<'a> {
        MessageInfo { id_info: self.id_info(subject), id, values, fields: Fields(values.fields) }
    }

    fn id_info<'a>(&'a self, subject: Subject<'a>) -> IdInfo<'a> {
        IdInfo { subject, tags: TagMap(subject.tags), server: &self.server }
    }
}

/// Renders into a buffer that has already grown, so that the result is allocated once, with its exact length.
fn render(template: &Template, data: &dyn Object, scratch: &mut String) -> Result<String, template::Error> {
    scratch.clear();
    template.render(data, scratch)?;
    Ok(scratch.as_str().to_owned())
}

struct ServerInfo {
    server: Server,
    /// The server information's JSON in HTML text, which is the same in the details of all events.
    in_html: String,
}

impl ServerInfo {
    fn new(server: &Server) -> ServerInfo {
        ServerInfo { server: server.clone(), in_html: details::server(server) }
    }
}

impl Object for ServerInfo {
    fn type_name(&self) -> &str {
        "kapacitor.serverInfo"
    }

    fn field(&self, name: &str) -> Option<Value<'_>> {
        match name {
            "Hostname" => Some(Value::from(self.server.hostname.as_str())),
            "ClusterID" => Some(Value::from(self.server.cluster_id.as_str())),
            "ServerID" => Some(Value::from(self.server.server_id.as_str())),
            _ => None,
        }
    }

    fn shape(&self) -> &'static [Slot] {
        &[Slot::Field("Hostname"), Slot::Field("ClusterID"), Slot::Field("ServerID")]
    }
}

struct IdInfo<'a> {
    subject: Subject<'a>,
    tags: TagMap<'a>,
    server: &'a ServerInfo,
}

static ID_INFO: [Slot; 5] = [
    Slot::Field("Name"),
    Slot::Field("TaskName"),
    Slot::Field("Group"),
    Slot::Field("Tags"),
    Slot::Field("ServerInfo"),
];

impl Object for IdInfo<'_> {
    fn type_name(&self) -> &str {
        "kapacitor.idInfo"
    }

    fn field(&self, name: &str) -> Option<Value<'_>> {
        let subject = &self.subject;
        match name {
            "Name" => Some(Value::from(subject.name)),
            "TaskName" => Some(Value::from(subject.task)),
            "Group" => Some(Value::from(subject.shown_group())),
            "Tags" => Some(Value::Map(&self.tags)),
            "ServerInfo" => Some(Value::Object(self.server)),
            "LabelsID" => Some(Value::Str(prometheus_rules::alert_id(subject.tags).into())),
            _ => None,
        }
    }

    fn shape(&self) -> &'static [Slot] {
        &ID_INFO
    }
}

struct MessageInfo<'a> {
    id_info: IdInfo<'a>,
    id: &'a str,
    values: EventValues<'a>,
    fields: Fields<'a>,
}

static MESSAGE_INFO: [Slot; 6] = [
    Slot::Embedded("idInfo", &ID_INFO),
    Slot::Field("ID"),
    Slot::Field("Fields"),
    Slot::Field("Level"),
    Slot::Field("Time"),
    Slot::Field("Duration"),
];

impl Object for MessageInfo<'_> {
    fn type_name(&self) -> &str {
        "kapacitor.messageInfo"
    }

    fn zone(&self) -> Option<&TimeZone> {
        Some(self.values.zone)
    }

    fn field(&self, name: &str) -> Option<Value<'_>> {
        match name {
            "ID" => Some(Value::from(self.id)),
            "Fields" => Some(Value::Map(&self.fields)),
            "Level" => Some(Value::from(self.values.level.name())),
            "Time" => Some(Value::time(self.values.time)),
            "Duration" => Some(Value::Duration(self.values.duration)),
            _ => self.id_info.field(name),
        }
    }

    fn shape(&self) -> &'static [Slot] {
        &MESSAGE_INFO
    }
}

struct DetailsInfo<'a> {
    info: MessageInfo<'a>,
    message: &'a str,
}

static DETAILS_INFO: [Slot; 2] = [Slot::Embedded("messageInfo", &MESSAGE_INFO), Slot::Field("Message")];

impl Object for DetailsInfo<'_> {
    fn type_name(&self) -> &str {
        "kapacitor.detailsInfo"
    }

    fn zone(&self) -> Option<&TimeZone> {
        self.info.zone()
    }

    fn field(&self, name: &str) -> Option<Value<'_>> {
        match name {
            "Message" => Some(Value::from(self.message)),
            _ => self.info.field(name),
        }
    }

    fn shape(&self) -> &'static [Slot] {
        &DETAILS_INFO
    }

    fn json_in_html(&self, out: &mut String) -> JsonOutcome {
        details::put(out, &self.info, self.message)
    }
}

struct Fields<'a>(&'a [(Name, model::Value)]);

impl Map for Fields<'_> {
    fn len(&self) -> usize {
        self.0.len()
    }

    fn get(&self, key: &str) -> Option<Value<'_>> {
        let found = self.0.binary_search_by(|(name, _)| (**name).cmp(key)).ok()?;
        Some(field(&self.0[found].1))
    }

    fn entry(&self, index: usize) -> Option<(&str, Value<'_>)> {
        self.0.get(index).map(|(name, value)| (&**name, field(value)))
    }

    fn element(&self) -> Element {
        Element::Any
    }
}

fn field(value: &model::Value) -> Value<'_> {
    match value {
        model::Value::Null => Value::Nil,
        model::Value::Float(v) => Value::Float(*v),
        model::Value::Int(v) => Value::Int(*v),
        model::Value::Bool(v) => Value::Bool(*v),
        model::Value::Str(v) => Value::from(&**v),
        model::Value::Time(v) => Value::time(*v),
        model::Value::Duration(v) => Value::Duration(*v),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_equal_templates_of_the_same_server_are_shared() {
        let of = |message: &str, hostname: &str| {
            let alert = Alert { message: message.to_owned(), ..Alert::default() };
            let server = Server { hostname: hostname.to_owned(), ..Server::default() };
            Templates::of(&alert, &server).unwrap()
        };

        let first = of("shared", "a");
        assert!(Arc::ptr_eq(&first, &of("shared", "a")));
        assert!(!Arc::ptr_eq(&first, &of("shared", "b")));
        assert!(!Arc::ptr_eq(&first, &of("other", "a")));
    }
}
