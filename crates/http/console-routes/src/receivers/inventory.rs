//! Collects all receivers with the state of their queues. The outbox is replicated, so every member shows the same queues.

use super::services::{self, Service};
use crate::PageRequest;
use crate::firing::plain;
use alert_types::{Handler, HandlerSpec, ReceiverKind, Role, receiver_topic};
use api::Server;
use catalog::{Catalog, Task};
use console_pages::receivers::{Queue, Receiver, Section, Source, handler_address};
use http::Method;
use model::Name;
use std::collections::BTreeMap;

/// The settings of an integration that name its destination. No others are shown, so that no secret can be.
const DESTINATIONS: [&str; 6] = ["channel", "to", "chat_id", "room_id", "project", "topic_arn"];

pub struct Entry {
    pub target: Target,
    queue: Queue,
}

pub enum Target {
    /// Of a topic, of a script, or an integration of the routing tree.
    Handler {
        topic: Name,
        handler: Handler,
    },
    Service(Service),
    /// A receiver of the routing tree that has no integrations.
    Unused {
        receiver: Name,
    },
    /// A handler that is gone, but whose queue is not empty yet.
    Removed {
        topic: Name,
        id: Name,
    },
}

pub fn all(server: &Server) -> Vec<Entry> {
    let mut entries = handlers(&server.engine.catalog_in_turn());
    let config = server.engine.configuration().borrow().clone();
    let broken = server.engine.broken_services();

    for service in services::enabled(&config) {
        let mut queue = Queue::default();
        for entry in entries.iter().filter(|entry| entry.spec().is_some_and(|spec| service.serves(spec))) {
            queue.length += entry.queue.length;
            queue.dropped += entry.queue.dropped;
            queue.since = queue.since.into_iter().chain(entry.queue.since).min();
            if queue.error.is_empty() {
                queue.error.clone_from(&entry.queue.error);
            }
        }

        if let Some(broken) = broken.iter().find(|broken| broken.name == service.kind.section) {
            queue.error.clone_from(&broken.why);
        }
        entries.push(Entry { target: Target::Service(service), queue });
    }
    entries
}

fn handlers(catalog: &Catalog) -> Vec<Entry> {
    let alerting = catalog.alerting();
    let queues = alerting.health(engine::clock::wall()).into_iter().map(|((topic, id), health)| {
        let queue = Queue {
            length: health.pending,
            since: health.since,
            error: health.error().unwrap_or_default().to_owned(),
            dropped: health.dropped,
        };
        ((topic.clone(), id.clone()), queue)
    });
    let mut queues: BTreeMap<(Name, Name), Queue> = queues.collect();

    let mut entries = Vec::new();
    let mut topics: Vec<Name> = catalog.topics().map(|(name, _)| name.clone()).collect();
    for (receiver, integrations) in catalog.routes().into_iter().flat_map(|routes| &routes.receivers) {
        topics.push(receiver_topic(receiver));
        if integrations.is_empty() {
            entries.push(Entry {
                target: Target::Unused { receiver: receiver.clone() },
                queue: Queue::default(),
            });
        }
    }

    for name in topics {
        for handler in alerting.handlers(&name) {
            let queue = queues.remove(&(name.clone(), handler.spec.id.clone())).unwrap_or_default();
            entries.push(Entry {
                target: Target::Handler { topic: name.clone(), handler: handler.clone() },
                queue,
            });
        }
    }

    for ((topic, id), queue) in queues.into_iter().filter(|(_, queue)| queue.length > 0) {
        // The handlers of a closed topic remain.
        let target = match alerting.handler(&topic, &id) {
            Some(handler) => Target::Handler { topic, handler: handler.clone() },
            None => Target::Removed { topic, id },
        };
        entries.push(Entry { target, queue });
    }
    entries
}

impl Entry {
    fn spec(&self) -> Option<&HandlerSpec> {
        match &self.target {
            Target::Handler { handler, .. } => Some(&handler.spec),
            _ => None,
        }
    }

    /// The name of the receiver in the routing tree that it belongs to.
    pub fn tree_receiver(&self) -> Option<&str> {
        match &self.target {
            Target::Handler { topic, .. } | Target::Removed { topic, .. } => {
                ReceiverKind::of(topic).routed_name()
            }
            Target::Unused { receiver } => Some(receiver),
            Target::Service(_) => None,
        }
    }

    pub fn section(&self) -> Section {
        match &self.target {
            _ if !self.queue.error.is_empty() => Section::Failing,
            _ if self.tree_receiver().is_some() => Section::Tree,
            Target::Service(_) => Section::Services,
            Target::Handler { handler, .. } if !handler.defined => Section::Scripts,
            _ => Section::Topics,
        }
    }

    /// Whether its name, topic or kind contains `text`, which must be in lower case.
    pub fn contains(&self, text: &str) -> bool {
        let names: [&str; 3] = match &self.target {
            Target::Handler { topic, handler } => [topic, &handler.spec.id, &handler.spec.kind],
            Target::Service(service) => [&service.name, service.kind.name, service.kind.section],
            Target::Unused { receiver } => [receiver, "", ""],
            Target::Removed { topic, id } => [topic, id, ""],
        };
        text.is_empty() || names.iter().any(|name| name.to_lowercase().contains(text))
    }

    /// The call of the API whose permission a test needs. `None` if it cannot be tested.
    pub fn test_path(&self) -> Option<String> {
        let name: &str = match &self.target {
            Target::Handler { handler, .. } if matches!(handler.role, Role::Deliver) => &handler.spec.kind,
            Target::Service(service) => service.kind.section,
            _ => return None,
        };
        Some(format!("/service-tests/{name}"))
    }

    /// The call of the API that deletes it, if there is one.
    fn delete_call(&self) -> Option<(Method, String)> {
        match &self.target {
            Target::Handler { topic, handler } if handler.defined => {
                Some((Method::DELETE, format!("/alerts/topics/{topic}/handlers/{}", handler.spec.id)))
            }
            Target::Service(service) => Some((Method::POST, format!("/config/{}", service.kind.section))),
            _ => None,
        }
    }

    pub fn view(&self, server: &Server, request: &PageRequest) -> Receiver {
        let base = |name: String, source: Source| Receiver {
            address: None,
            name,
            kind: String::new(),
            source,
            settings: Vec::new(),
            queue: self.queue.clone(),
            warnings: Vec::new(),
            may_test: self.test_path().is_some_and(|path| request.may(server, &Method::POST, &path)),
            may_change: self.delete_call().is_some_and(|(method, path)| request.may(server, &method, &path)),
        };

        let in_topic =
            |topic: &str, id: &str, is_defined: bool| match (self.tree_receiver(), Task::of_topic(topic)) {
                (Some(receiver), _) => base(receiver.to_owned(), Source::Tree),
                (None, Some(task)) if !is_defined => base(task.to_owned(), Source::Task(task.to_owned())),
                (None, _) => base(id.to_owned(), Source::Topic(topic.to_owned())),
            };

        match &self.target {
            Target::Service(service) => Receiver {
                address: Some(services::address(service.kind, &service.name)),
                kind: service.kind.name.to_owned(),
                ..base(service.title(), Source::Configuration)
            },
            Target::Unused { receiver } => Receiver {
                warnings: vec!["It has no integrations, so nobody is notified.".to_owned()],
                ..base(receiver.to_string(), Source::Tree)
            },
            Target::Removed { topic, id } => Receiver {
                warnings: vec!["It was deleted. Its queue is still being sent.".to_owned()],
                ..in_topic(topic, id, false)
            },
            Target::Handler { topic, handler } => {
                let spec = &handler.spec;
                let (kind, settings) = match self.tree_receiver() {
                    Some(receiver) => integration(server, receiver, &spec.id).unwrap_or_default(),
                    None => (spec.kind.to_string(), options(spec)),
                };

                Receiver {
                    address: Some(handler_address(topic, &spec.id)),
                    kind,
                    settings,
                    warnings: server.engine.handler_warnings(spec),
                    ..in_topic(topic, &spec.id, handler.defined)
                }
            }
        }
    }
}

/// As the API shows them.
fn options(spec: &HandlerSpec) -> Vec<(String, String)> {
    let options = handler::shown_options(spec).into_iter().map(|(name, value)| (name, plain(&value)));
    let matching = ("match".to_owned(), spec.matching.clone());
    options.chain([matching]).filter(|(_, value)| !value.is_empty()).collect()
}

/// The kind and destination of an integration of the routing tree.
fn integration(server: &Server, receiver: &str, id: &str) -> Option<(String, Vec<(String, String)>)> {
    let routes = server.engine.catalog().routes().cloned()?;
    let integration = routes.receivers.get(receiver)?.iter().find(|integration| *integration.id == *id)?;
    let settings = routes.settings(integration);
    let settings =
        DESTINATIONS.into_iter().filter_map(|key| Some((key.to_owned(), plain(settings.get(key)?))));
    Some((integration.kind.clone(), settings.collect()))
}
