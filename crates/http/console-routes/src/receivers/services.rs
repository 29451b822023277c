//! The notification services in the configuration. The console changes them with overrides, and shows their settings only in
//! the form that edits them.

use crate::form::Submission;
use alert_types::HandlerSpec;
use api::{ApiError, Server};
use config::{Change, Config, RedactedElement, Shape, Table};
use console_pages::url::page;
use engine::{Engine, TaskError};
use handler::{HandlerKind, KINDS};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

pub const ENABLED: &str = "enabled";

pub struct Service {
    pub kind: &'static HandlerKind,
    /// The name of its element; empty unless it is listed.
    pub name: String,
    /// The setting that has that name, if its section is a list.
    pub element_key: Option<&'static str>,
    /// Handlers that name no element use this one.
    is_default: bool,
    options: Vec<&'static str>,
}

/// An element without the setting is always enabled.
fn is_enabled(element: &RedactedElement) -> bool {
    element.options.get(ENABLED).is_none_or(|enabled| enabled == true)
}

/// The services that an operator has configured and enabled.
pub fn enabled(config: &Config) -> Vec<Service> {
    let sections = config.shown();
    let examples = Config::default().shown();
    let mut services = Vec::new();
    for &kind in KINDS {
        let Some(elements) = sections.get(kind.section) else { continue };
        let is_example =
            |element: &RedactedElement| examples.get(kind.section).is_some_and(|all| all.contains(element));
        for element in elements.iter().filter(|element| is_enabled(element) && !is_example(element)) {
            let is_only = elements.len() == 1 && element.options.contains_key(ENABLED);
            services.push(Service {
                kind,
                name: element.name.clone(),
                element_key: config.section(kind.section).and_then(|(section, _)| section.element_key),
                is_default: is_only || element.options.get("default").is_some_and(|default| default == true),
                options: element.options.keys().copied().collect(),
            });
        }
    }
    services
}

/// An enabled service of a kind, preferably the one that handlers use by default.
pub fn of_kind(server: &Server, kind: &HandlerKind) -> Option<Service> {
    let config = server.engine.configuration().borrow().clone();
    let all = enabled(&config).into_iter().filter(|service| service.kind.section == kind.section);
    all.max_by_key(|service| service.is_default)
}

pub fn address(kind: &HandlerKind, name: &str) -> String {
    page(&["receivers", "service"], &[("kind", kind.name), ("name", name)])
}

/// Enables a service with these settings, and returns the name of its element.
pub async fn add(
    submission: &Submission,
    kind: &HandlerKind,
    mut settings: Map<String, Value>,
) -> Result<String, ApiError> {
    let config = submission.server.engine.configuration().borrow().clone();
    let key = config.section(kind.section).and_then(|(section, _)| section.element_key);
    let name = key.and_then(|key| settings.get(key)?.as_str()).unwrap_or_default().to_owned();
    if enabled(&config).iter().any(|service| service.kind.section == kind.section && service.name == name) {
        let advice = key.map_or_default(|key| format!(", or enter another {key}"));
        return Err(ApiError::Invalid(format!(
            "this service is already configured; delete it first{advice}"
        )));
    }

    if template(kind).iter().any(|(field, _)| field.key == ENABLED) {
        settings.insert(ENABLED.to_owned(), true.into());
    }

    // Of several elements one must be the default, and it stays the one that handlers use now.
    let is_implied = |service: &Service| {
        service.kind.section == kind.section && service.is_default && service.options.contains(&"default")
    };

    if let Some(first) = enabled(&config).into_iter().find(is_implied) {
        submission.actor.change_config(kind.section, Some(&first.name), set("default", true)).await?;
    }

    let exists =
        config.shown().get(kind.section).is_some_and(|all| all.iter().any(|element| element.name == name));
    let (element, change) = match key {
        Some(key) if !exists => {
            settings.insert(key.to_owned(), name.as_str().into());
            (None, Change { add: Some(settings.into_iter().collect()), ..Change::default() })
        }
        _ => (Some(&*name), Change { set: Some(settings.into_iter().collect()), ..Change::default() }),
    };
    submission.actor.change_config(kind.section, element, change).await?;
    Ok(name)
}

fn set(option: &str, value: bool) -> Change {
    Change { set: Some([(option.to_owned(), value.into())].into_iter().collect()), ..Change::default() }
}

/// The settings of a kind's section that a form can have, each with a value of its type.
pub fn template(kind: &HandlerKind) -> Vec<(&'static config::Field, Value)> {
    let mut config = Config::default();
    let mut sections = config.fields().iter().zip(config.settings_mut());
    let Some((_, section)) = sections.find(|(field, _)| field.overridable && field.key == kind.section)
    else {
        return Vec::new();
    };

    section.add_preset_table();
    let Some(table) = section.tables_mut().pop() else { return Vec::new() };
    let settings = table.fields().iter().zip(table.settings());
    let sample = |shape: Shape<'_>| match shape {
        Shape::Plain(value) => serde_json::to_value(value).ok(),
        Shape::Map(_) => Some(json!({})),
        _ => None,
    };
    settings.filter_map(|(field, setting)| Some((field, sample(setting.shape())?))).collect()
}

impl Service {
    pub fn title(&self) -> String {
        if self.name.is_empty() {
            self.kind.section.to_owned()
        } else {
            format!("{} {}", self.kind.section, self.name)
        }
    }

    /// With a placeholder for each secret that is set.
    pub fn settings(&self, server: &Server) -> BTreeMap<&'static str, Value> {
        let elements =
            server.engine.configuration().borrow().shown().remove(self.kind.section).unwrap_or_default();
        let Some(RedactedElement { mut options, redacted, .. }) =
            elements.into_iter().find(|element| element.name == self.name)
        else {
            return BTreeMap::new();
        };

        for (_, value) in options.iter_mut().filter(|(name, _)| redacted.contains(name)) {
            *value = if *value == true { routing::secrets::HIDDEN.into() } else { Value::Null };
        }
        options
    }

    /// The option with which handlers and the test choose an element of a list.
    fn selector(&self) -> Option<&'static str> {
        if self.element_key.is_some() { self.kind.test.first().map(|(option, ..)| *option) } else { None }
    }

    pub fn serves(&self, spec: &HandlerSpec) -> bool {
        if *spec.kind != *self.kind.name {
            return false;
        }
        let chosen = self.selector().and_then(|option| spec.options.get(option));
        match chosen.and_then(Value::as_str).unwrap_or_default() {
            "" => self.is_default || self.name.is_empty(),
            name => name == self.name,
        }
    }

    /// Runs the test of `kapacitor service-tests`.
    pub async fn test(&self, engine: &Engine) -> Result<(), String> {
        let mut options: Map<String, Value> = self
            .selector()
            .map(|option| (option.to_owned(), self.name.as_str().into()))
            .into_iter()
            .collect();

        if self.kind.section == "httppost" {
            // Its defaults are examples.
            options.extend([("url".to_owned(), json!("")), ("headers".to_owned(), json!({}))]);
        }

        let result = engine.test_service(self.kind.section, &options).await;
        result.ok_or("this service has no test")?.map_err(|failure| failure.to_string())
    }

    /// Removes an element that the API has added. Any other service is disabled, and loses its overrides.
    pub async fn delete(&self, submission: &Submission) -> Result<(), ApiError> {
        let actor = &submission.actor;
        let section = self.kind.section;
        if self.element_key.is_some() {
            let removal = Change { remove: Some(vec![self.name.clone()]), ..Change::default() };
            match actor.change_config(section, None, removal).await {
                Err(ApiError::Engine(TaskError::Invalid(_))) if self.options.contains(&ENABLED) => {}
                result => return result.map(drop),
            }
        }

        let others = self.options.iter().filter(|option| **option != ENABLED).map(ToString::to_string);
        let change = Change { delete: Some(others.collect()), ..set(ENABLED, false) };
        actor.change_config(section, Some(&self.name), change).await.map(drop)
    }
}
