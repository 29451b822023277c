//! The lazy values that a template reads, and the traits through which callers offer their own
//! data.

use std::borrow::Cow;

use jiff::tz::TimeZone;

use crate::time::Time;

/// A value that a template can read, compare and print. Cloning is cheap unless the text is owned.
#[derive(Clone)]
pub enum Value<'a> {
    /// A missing key or a nil. Prints `<no value>` on its own and `<nil>` inside other values.
    Nil,
    Bool(bool),
    /// A Go `int64`, such as an integer field of a point.
    Int(i64),
    /// A Go `int`, such as an integer literal, a length or a year.
    Native(i64),
    /// A Go `uint8`, such as one byte of a string from `index`.
    Byte(u8),
    Float(f64),
    Str(Cow<'a, str>),
    /// A string that an html template may use unescaped in places that fit its content.
    Safe(Content, Cow<'a, str>),
    Time(Time),
    /// In nanoseconds.
    Duration(i64),
    /// An integer with a name, such as a month or an alert level.
    Named(&'static NamedInt, i64),
    /// A Go slice, or a part of one.
    List(Span<'a>),
    /// A Go map with string keys.
    Map(&'a dyn Map),
    /// A Go struct.
    Object(&'a dyn Object),
}

/// The named string types of Go's `html/template`, which say where a string is safe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Content {
    Css,
    Html,
    HtmlAttr,
    Js,
    JsStr,
    Url,
    Srcset,
}

impl Content {
    fn type_name(self) -> &'static str {
        match self {
            Content::Css => "template.CSS",
            Content::Html => "template.HTML",
            Content::HtmlAttr => "template.HTMLAttr",
            Content::Js => "template.JS",
            Content::JsStr => "template.JSStr",
            Content::Url => "template.URL",
            Content::Srcset => "template.Srcset",
        }
    }
}

/// A Go integer type with a `String` method. It prints as text and compares as a number.
#[derive(Debug)]
pub struct NamedInt {
    /// Go's name of the type, such as `alert.Level`.
    pub type_name: &'static str,
    /// The value of the first entry in `names`.
    pub first: i64,
    /// The names of consecutive values from `first` on.
    pub names: &'static [&'static str],
    /// The name of every other value.
    pub unknown: &'static str,
    /// JSON shows the text, because the type has `MarshalText`, instead of the number.
    pub json_text: bool,
}

impl NamedInt {
    pub fn text(&self, value: i64) -> &'static str {
        let index = value.checked_sub(self.first).and_then(|index| usize::try_from(index).ok());
        index.and_then(|index| self.names.get(index).copied()).unwrap_or(self.unknown)
    }
}

pub static MONTH: NamedInt = NamedInt {
    type_name: "time.Month",
    first: 1,
    names: &crate::layout::MONTHS,
    unknown: "%!Month",
    json_text: false,
};

pub static WEEKDAY: NamedInt = NamedInt {
    type_name: "time.Weekday",
    first: 0,
    names: &crate::layout::WEEKDAYS,
    unknown: "%!Weekday",
    json_text: false,
};

/// Kapacitor's `alert.Level` as a number with a name (alert event payloads). The data of id,
/// message and details templates holds the level as a plain string instead.
pub static LEVEL: NamedInt = NamedInt {
    type_name: "alert.Level",
    first: 0,
    names: &["OK", "INFO", "WARNING", "CRITICAL"],
    unknown: "unknown",
    json_text: true,
};

/// A Go slice.
pub trait List {
    fn len(&self) -> usize;
    fn get(&self, index: usize) -> Option<Value<'_>>;
    fn type_name(&self) -> &str {
        "[]interface {}"
    }
    /// The result of its type's `String` method, if there is one.
    fn string(&self) -> Option<String> {
        None
    }
    fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

/// The element type of a map, which decides the result of `index` for a missing key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Element {
    /// `map[string]string`. A missing key gives the empty string.
    Text,
    /// `map[string]interface {}`. A missing key gives nil.
    Any,
}

/// A Go map with string keys, in ascending order of the keys' bytes.
pub trait Map {
    fn len(&self) -> usize;
    fn get(&self, key: &str) -> Option<Value<'_>>;
    /// The entry at `index` in key order.
    fn entry(&self, index: usize) -> Option<(&str, Value<'_>)>;
    fn element(&self) -> Element;
    /// The result of its type's `String` method, if there is one.
    fn string(&self) -> Option<String> {
        None
    }
    fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

/// The result of [`Object::json`].
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum JsonOutcome {
    /// The object appended its JSON.
    Written,
    /// The object has no custom JSON encoding, so it is encoded by its [`Object::shape`].
    FromShape,
    /// The object holds this number, NaN or an infinity, which JSON cannot represent.
    Impossible(f64),
}

/// One field of a struct, in declaration order.
#[derive(Clone, Copy, Debug)]
pub enum Slot {
    /// An exported field whose JSON key is its name.
    Field(&'static str),
    /// An exported field whose JSON key differs from its name.
    Keyed {
        name: &'static str,
        key: &'static str,
        /// JSON omits the field while it is empty.
        omit_empty: bool,
    },
    /// An embedded struct. It prints nested, but its fields are reached directly and are flat in
    /// JSON.
    Embedded(&'static str, &'static [Slot]),
}

/// A Go struct: fields, methods without arguments, and a declaration order for printing.
pub trait Object {
    /// Go's name of the type, for error messages and `%T`.
    fn type_name(&self) -> &str;
    /// Returns an exported field, which may belong to an embedded struct.
    fn field(&self, name: &str) -> Option<Value<'_>>;
    /// The zone that `.Local` converts times to, UTC by default. Only the root object is asked.
    fn zone(&self) -> Option<&TimeZone> {
        None
    }
    /// The functions of a template that has a [`Library`](crate::Library). Only the root object is asked.
    fn extension(&self) -> Option<&dyn crate::Extension> {
        None
    }
    /// Calls a method without arguments.
    fn method(&self, _name: &str) -> Option<Value<'_>> {
        None
    }
    /// The fields in declaration order, for `{{ . }}` and JSON.
    fn shape(&self) -> &'static [Slot] {
        &[]
    }
    /// Appends the JSON as Go's encoder writes it, if the object has a custom encoding.
    fn json(&self, _out: &mut String) -> JsonOutcome {
        JsonOutcome::FromShape
    }
    /// Appends the output of `{{ json . }}` in HTML text without its newline: the JSON, escaped
    /// (see [`crate::json::in_html`]). Objects that many templates show as a whole can write this
    /// faster than the generic encoder. The bytes must be the same.
    fn json_in_html(&self, _out: &mut String) -> JsonOutcome {
        JsonOutcome::FromShape
    }
}

/// A part of a list, which `slice` returns without copying.
#[derive(Clone, Copy)]
pub struct Span<'a> {
    list: &'a dyn List,
    start: u32,
    len: u32,
}

impl<'a> Span<'a> {
    /// Covers the whole list, or its first 2^32 - 1 elements.
    pub fn whole(list: &'a dyn List) -> Span<'a> {
        Span { list, start: 0, len: u32::try_from(list.len()).unwrap_or(u32::MAX) }
    }

    pub fn len(&self) -> usize {
        self.len as usize
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub fn get(&self, index: usize) -> Option<Value<'a>> {
        if index < self.len() { self.list.get(self.start as usize + index) } else { None }
    }

    /// Returns the elements `from..to`, which must be in order. As in Go, `to` may reach beyond
    /// this part to the end of the list.
    pub(crate) fn part(&self, from: usize, to: usize) -> Span<'a> {
        let from = from.min(self.capacity());
        let to = to.min(self.capacity());
        Span { list: self.list, start: self.start + from as u32, len: to.saturating_sub(from) as u32 }
    }

    /// The number of elements from the start of this part to the end of the list.
    pub(crate) fn capacity(&self) -> usize {
        Span::whole(self.list).len() - self.start as usize
    }

    pub fn iter(&self) -> impl Iterator<Item = Value<'a>> + use<'a> {
        let span = *self;
        (0..span.len()).filter_map(move |index| span.get(index))
    }

    pub(crate) fn string(&self) -> Option<String> {
        if self.len() == self.list.len() { self.list.string() } else { None }
    }

    pub(crate) fn type_name(&self) -> &'a str {
        self.list.type_name()
    }
}

impl<'a> Value<'a> {
    /// `nanos` counts from the Unix epoch.
    pub fn time(nanos: i64) -> Value<'a> {
        Value::Time(Time::from_unix_nanos(nanos))
    }

    pub fn list(list: &'a dyn List) -> Value<'a> {
        Value::List(Span::whole(list))
    }

    pub(crate) fn owned(text: String) -> Value<'a> {
        Value::Str(Cow::Owned(text))
    }

    /// Go's name of the value's type.
    pub fn type_name(&self) -> &str {
        match self {
            Value::Nil => "<nil>",
            Value::Bool(_) => "bool",
            Value::Int(_) => "int64",
            Value::Native(_) => "int",
            Value::Byte(_) => "uint8",
            Value::Float(_) => "float64",
            Value::Str(_) => "string",
            Value::Safe(content, _) => content.type_name(),
            Value::Time(_) => "time.Time",
            Value::Duration(_) => "time.Duration",
            Value::Named(named, _) => named.type_name,
            Value::List(span) => span.type_name(),
            Value::Map(map) => match map.element() {
                Element::Text => "map[string]string",
                Element::Any => "map[string]interface {}",
            },
            Value::Object(object) => object.type_name(),
        }
    }

    /// Truth as in Go: false for nil, zero, false, and anything of length zero.
    pub fn truth(&self) -> bool {
        match self {
            Value::Nil => false,
            Value::Bool(value) => *value,
            Value::Int(value) | Value::Native(value) | Value::Duration(value) | Value::Named(_, value) => {
                *value != 0
            }
            Value::Byte(value) => *value != 0,
            Value::Float(value) => *value != 0.0,
            Value::Str(text) | Value::Safe(_, text) => !text.is_empty(),
            Value::List(span) => !span.is_empty(),
            Value::Map(map) => !map.is_empty(),
            Value::Time(_) | Value::Object(_) => true,
        }
    }

    /// Returns true if the elements have the type `interface {}` in Go.
    pub(crate) fn holds_anything(&self) -> bool {
        match self {
            Value::List(span) => span.type_name() == "[]interface {}",
            Value::Map(map) => map.element() == Element::Any,
            _ => false,
        }
    }

    /// Returns the text if the value's Go kind is string.
    pub fn text(&self) -> Option<&str> {
        match self {
            Value::Str(text) | Value::Safe(_, text) => Some(text),
            _ => None,
        }
    }

    /// Returns the number if the value's Go kind is an integer.
    pub fn integer(&self) -> Option<i64> {
        match self {
            Value::Int(value) | Value::Native(value) | Value::Duration(value) | Value::Named(_, value) => {
                Some(*value)
            }
            Value::Byte(value) => Some(i64::from(*value)),
            _ => None,
        }
    }
}

impl<'a> From<&'a str> for Value<'a> {
    fn from(text: &'a str) -> Value<'a> {
        Value::Str(Cow::Borrowed(text))
    }
}

/// A `map[string]string` over pairs in ascending key order.
pub struct TextMap<'a, K, V>(pub &'a [(K, V)]);

impl<K: AsRef<str>, V: AsRef<str>> Map for TextMap<'_, K, V> {
    fn len(&self) -> usize {
        self.0.len()
    }

    fn get(&self, key: &str) -> Option<Value<'_>> {
        let found = self.0.binary_search_by(|pair| pair.0.as_ref().cmp(key)).ok()?;
        Some(Value::from(self.0[found].1.as_ref()))
    }

    fn entry(&self, index: usize) -> Option<(&str, Value<'_>)> {
        self.0.get(index).map(|(key, value)| (key.as_ref(), Value::from(value.as_ref())))
    }

    fn element(&self) -> Element {
        Element::Text
    }
}

/// A `map[string]string`. The pairs must be in ascending key order.
impl Map for Vec<(&str, &str)> {
    fn len(&self) -> usize {
        self.as_slice().len()
    }

    fn get(&self, key: &str) -> Option<Value<'_>> {
        let found = self.binary_search_by(|(name, _)| (*name).cmp(key)).ok()?;
        Some(Value::from(self[found].1))
    }

    fn entry(&self, index: usize) -> Option<(&str, Value<'_>)> {
        self.as_slice().get(index).map(|(name, value)| (*name, Value::from(*value)))
    }

    fn element(&self) -> Element {
        Element::Text
    }
}

/// A `map[string]interface {}` over pairs in ascending key order.
pub struct AnyMap<'a, K>(pub &'a [(K, Value<'a>)]);

impl<K: AsRef<str>> Map for AnyMap<'_, K> {
    fn len(&self) -> usize {
        self.0.len()
    }

    fn get(&self, key: &str) -> Option<Value<'_>> {
        let found = self.0.binary_search_by(|pair| pair.0.as_ref().cmp(key)).ok()?;
        Some(self.0[found].1.clone())
    }

    fn entry(&self, index: usize) -> Option<(&str, Value<'_>)> {
        self.0.get(index).map(|(key, value)| (key.as_ref(), value.clone()))
    }

    fn element(&self) -> Element {
        Element::Any
    }
}

impl List for [Value<'_>] {
    fn len(&self) -> usize {
        <[Value<'_>]>::len(self)
    }

    fn get(&self, index: usize) -> Option<Value<'_>> {
        <[Value<'_>]>::get(self, index).cloned()
    }
}

impl List for Vec<Value<'_>> {
    fn len(&self) -> usize {
        self.as_slice().len()
    }

    fn get(&self, index: usize) -> Option<Value<'_>> {
        self.as_slice().get(index).cloned()
    }
}
