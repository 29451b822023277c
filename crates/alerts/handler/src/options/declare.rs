//! How the kinds of handlers declare their options. Scripts, topic handlers, checks and the manual follow from it.

use super::OptionKind;
use pipeline::args::{self, Args, ArgumentError};
use pipeline::nodes::alert::handlers::{Setter, field, flag};
use routing::secrets::HIDDEN;
use serde_json::{Value, json};

#[derive(Clone, Copy, Debug)]
pub struct OptionDef {
    /// The name in the definition of a topic handler.
    pub name: &'static str,
    pub kind: OptionKind,
    /// Names of the properties that change it in a script.
    pub properties: &'static [&'static str],
    pub set: Setter,
    /// For the manual.
    pub about: &'static str,
    /// Another name that is accepted; empty without one.
    pub alias: &'static str,
    /// The option's strings are rendered as templates.
    pub is_template: bool,
    /// Redacts the value for API responses. `None` if the option is not a secret.
    pub hide: Option<fn(&Value) -> Value>,
    /// The option names the host that the handler sends to.
    pub is_address: bool,
}

impl OptionDef {
    const fn new(
        name: &'static str,
        kind: OptionKind,
        properties: &'static [&'static str],
        set: Setter,
        about: &'static str,
    ) -> OptionDef {
        OptionDef {
            name,
            kind,
            properties,
            set,
            about,
            alias: "",
            is_template: false,
            hide: None,
            is_address: false,
        }
    }

    pub(crate) const fn template(mut self) -> OptionDef {
        self.is_template = true;
        self
    }

    pub(crate) const fn or_named(mut self, alias: &'static str) -> OptionDef {
        self.alias = alias;
        self
    }

    /// Whether a key in a handler's definition means this option.
    pub fn is_named(&self, key: &str) -> bool {
        super::is_same(self.name, key) || (!self.alias.is_empty() && super::is_same(self.alias, key))
    }

    /// Changes what the properties do.
    pub(crate) const fn set_by(mut self, set: Setter) -> OptionDef {
        self.set = set;
        self
    }

    /// API responses hide the value.
    pub(crate) const fn secret(mut self) -> OptionDef {
        self.hide = Some(hide_strings);
        self
    }

    pub(crate) const fn address(mut self) -> OptionDef {
        self.is_address = true;
        self
    }

    /// Whether the option is a secret that is sent to an address. A secret URL is not: it is its own address.
    pub(crate) fn is_credential(&self) -> bool {
        self.hide.is_some() && !self.is_address
    }
}

type Names = &'static [&'static str];

pub(crate) const fn text(name: &'static str, properties: Names, about: &'static str) -> OptionDef {
    OptionDef::new(name, OptionKind::Text, properties, field::<String>, about)
}

/// The URL that the handler sends to. API responses show only its scheme and host.
pub(crate) const fn url(name: &'static str, properties: Names, about: &'static str) -> OptionDef {
    let mut option = text(name, properties, about).address();
    option.hide = Some(hide_in_url);
    option
}

/// An identifier that YAML turns into a number unless it is quoted.
pub(crate) const fn id(name: &'static str, properties: Names, about: &'static str) -> OptionDef {
    OptionDef::new(name, OptionKind::Id, properties, field::<String>, about)
}

/// In a script, the arguments of the last call count.
pub(crate) const fn strings(name: &'static str, properties: Names, about: &'static str) -> OptionDef {
    OptionDef::new(name, OptionKind::Strings, properties, replace, about)
}

/// In a script, a property without arguments enables it.
pub(crate) const fn switch(name: &'static str, properties: Names, about: &'static str) -> OptionDef {
    OptionDef::new(name, OptionKind::Flag, properties, flag, about)
}

/// In a script, a property with TRUE or FALSE.
pub(crate) const fn truth(name: &'static str, properties: Names, about: &'static str) -> OptionDef {
    OptionDef::new(name, OptionKind::Flag, properties, field::<bool>, about)
}

/// One of the names, or its number from 0 on. In a script, the number.
pub(crate) const fn choice(
    name: &'static str,
    names: Names,
    properties: Names,
    about: &'static str,
) -> OptionDef {
    OptionDef::new(name, OptionKind::Choice(names), properties, field::<i64>, about)
}

pub(crate) const fn int(name: &'static str, properties: Names, about: &'static str) -> OptionDef {
    OptionDef::new(name, OptionKind::Int, properties, field::<i64>, about)
}

pub(crate) const fn mode(name: &'static str, properties: Names, about: &'static str) -> OptionDef {
    OptionDef::new(name, OptionKind::Mode, properties, field::<i64>, about)
}

pub(crate) const fn duration(name: &'static str, properties: Names, about: &'static str) -> OptionDef {
    OptionDef::new(name, OptionKind::Duration, properties, field::<args::Duration>, about)
}

/// In a script, each call adds a name and a string.
pub(crate) const fn map(name: &'static str, properties: Names, about: &'static str) -> OptionDef {
    OptionDef::new(name, OptionKind::Map, properties, add_pair::<String>, about)
}

/// In a script, each call adds a name and a value.
pub(crate) const fn values(name: &'static str, properties: Names, about: &'static str) -> OptionDef {
    OptionDef::new(name, OptionKind::Values, properties, add_pair::<Value>, about)
}

pub(crate) const fn objects(
    name: &'static str,
    fields: Names,
    properties: Names,
    set: Setter,
    about: &'static str,
) -> OptionDef {
    OptionDef::new(name, OptionKind::Objects(fields), properties, set, about)
}

fn replace(option: &mut Value, a: &Args<'_>) -> Result<(), ArgumentError> {
    *option = a.rest::<String>(0)?.into();
    Ok(())
}

/// Adds the arguments to the list.
pub(crate) fn append(option: &mut Value, a: &Args<'_>) -> Result<(), ArgumentError> {
    push(option, a.rest::<String>(0)?.into_iter().map(Value::from));
    Ok(())
}

pub(crate) fn push(option: &mut Value, items: impl IntoIterator<Item = Value>) {
    if option.is_null() {
        *option = json!([]);
    }
    if let Some(list) = option.as_array_mut() {
        list.extend(items);
    }
}

fn add_pair<T: args::Arg + Into<Value>>(option: &mut Value, a: &Args<'_>) -> Result<(), ArgumentError> {
    a.exactly(2)?;
    let name = a.get::<String>(0)?;
    let value = a.get::<T>(1)?;
    option[name] = value.into();
    Ok(())
}

/// Hides a string, or the strings in an object.
fn hide_strings(value: &Value) -> Value {
    match value {
        Value::String(text) if !text.is_empty() => HIDDEN.into(),
        Value::Object(fields) => {
            fields.iter().map(|(name, value)| (name.clone(), hide_strings(value))).collect()
        }
        other => other.clone(),
    }
}

/// Hides all of a URL but its scheme and host.
fn hide_in_url(value: &Value) -> Value {
    value.as_str().map_or_else(|| value.clone(), |url| config::address::shown_url(url).into())
}
