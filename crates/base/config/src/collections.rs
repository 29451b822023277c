//! Settings that hold several values: lists of strings, free maps, lists and maps of tables.

use std::collections::BTreeMap;

use toml::de::DeValue;
use toml::{Spanned, Value};

use crate::environment::EnvWalk;
use crate::file::FileWalk;
use crate::setting::{Field, Setting, Shape, Table};

/// Reads a list of strings. Reports anything else and returns `None`.
fn read_strings(value: &Spanned<DeValue<'_>>, walk: &mut FileWalk<'_>) -> Option<Vec<String>> {
    let DeValue::Array(items) = value.get_ref() else {
        walk.wrong_type(value.span(), "a list of strings", value.get_ref());
        return None;
    };

    let mut strings = Vec::new();
    for item in items.iter() {
        match item.get_ref().as_str() {
            Some(text) => strings.push(text.to_owned()),
            None => {
                walk.wrong_type(item.span(), "a list of strings", item.get_ref());
                return None;
            }
        }
    }
    Some(strings)
}

fn split_at_commas(list: &str) -> Vec<String> {
    list.split(',').map(str::trim).filter(|part| !part.is_empty()).map(str::to_owned).collect()
}

fn strings_value(strings: &[String]) -> Value {
    Value::Array(strings.iter().cloned().map(Value::String).collect())
}

impl Setting for Vec<String> {
    fn zero() -> Self {
        Vec::new()
    }

    fn wanted(&self) -> &'static str {
        "a list of strings"
    }

    fn read(&mut self, value: &Spanned<DeValue<'_>>, field: &Field, walk: &mut FileWalk<'_>) {
        if let Some(list) = value.get_ref().as_str()
            && field.commas
        {
            *self = split_at_commas(list);
        } else if let Some(strings) = read_strings(value, walk) {
            *self = strings;
        }
    }

    fn override_from(&mut self, name: &str, field: &Field, walk: &mut EnvWalk<'_>) {
        if field.commas
            && let Some(all) = walk.take(name)
        {
            *self = split_at_commas(&all);
        }

        for (index, text) in self.iter_mut().enumerate() {
            text.override_from(&format!("{name}_{index}"), field, walk);
        }

        // Kapacitor can only change elements that the file has.
        while let Some(text) = walk.take(&format!("{name}_{}", self.len())) {
            self.push(text);
        }
    }

    fn shape(&self) -> Shape<'_> {
        Shape::Plain(strings_value(self))
    }
}

impl Setting for BTreeMap<String, String> {
    fn zero() -> Self {
        BTreeMap::new()
    }

    fn wanted(&self) -> &'static str {
        "a table of strings"
    }

    // As in Go, entries are added to those the default has.
    fn read(&mut self, value: &Spanned<DeValue<'_>>, _field: &Field, walk: &mut FileWalk<'_>) {
        let DeValue::Table(entries) = value.get_ref() else {
            return walk.wrong_type(value.span(), "a table of strings", value.get_ref());
        };
        for (key, item) in entries {
            match item.get_ref().as_str() {
                Some(text) => {
                    self.insert(key.get_ref().to_string(), text.to_owned());
                }
                None => walk.inside(key.get_ref(), |walk| {
                    walk.wrong_type(item.span(), "a string", item.get_ref());
                }),
            }
        }
    }

    fn override_from(&mut self, name: &str, _field: &Field, walk: &mut EnvWalk<'_>) {
        self.extend(walk.take_entries(name));
    }

    fn clear(&mut self) {
        BTreeMap::clear(self);
    }

    fn shape(&self) -> Shape<'_> {
        Shape::Map(self.iter().map(|(key, text)| (key.clone(), Value::String(text.clone()))).collect())
    }
}

impl Setting for BTreeMap<String, Vec<String>> {
    fn zero() -> Self {
        BTreeMap::new()
    }

    fn wanted(&self) -> &'static str {
        "a table of lists of strings"
    }

    fn read(&mut self, value: &Spanned<DeValue<'_>>, _field: &Field, walk: &mut FileWalk<'_>) {
        let DeValue::Table(entries) = value.get_ref() else {
            return walk.wrong_type(value.span(), "a table of lists of strings", value.get_ref());
        };
        for (key, item) in entries {
            walk.inside(key.get_ref(), |walk| {
                if let Some(strings) = read_strings(item, walk) {
                    self.insert(key.get_ref().to_string(), strings);
                }
            });
        }
    }

    fn override_from(&mut self, name: &str, _field: &Field, walk: &mut EnvWalk<'_>) {
        for ((key, index), text) in walk.take_indexed_entries(name) {
            let list = self.entry(key).or_default();
            match list.get_mut(index) {
                Some(element) => *element = text,
                None => list.push(text),
            }
        }
    }

    fn clear(&mut self) {
        BTreeMap::clear(self);
    }

    fn shape(&self) -> Shape<'_> {
        Shape::Map(self.iter().map(|(key, strings)| (key.clone(), strings_value(strings))).collect())
    }
}

impl<T: Table + Setting> Setting for Vec<T> {
    fn zero() -> Self {
        Vec::new()
    }

    fn wanted(&self) -> &'static str {
        "a list of tables"
    }

    // Go's decoder fills the elements the defaults already have when they suffice, and starts
    // from zero values when it needs more; sections that may be one table always start from zero.
    fn read(&mut self, value: &Spanned<DeValue<'_>>, field: &Field, walk: &mut FileWalk<'_>) {
        match value.get_ref() {
            DeValue::Array(items) => {
                if field.single || items.len() > self.len() {
                    *self = items.iter().map(|_| T::zero()).collect();
                }
                self.truncate(items.len());
                for (index, (element, item)) in self.iter_mut().zip(items.iter()).enumerate() {
                    walk.element(index, element, item, field);
                }
            }
            DeValue::Table(_) if field.single => {
                let mut element = T::zero();
                element.read(value, field, walk);
                *self = vec![element];
            }
            DeValue::Table(_) => walk.not_a_list(value.span()),
            other => walk.wrong_type(value.span(), "a list of tables", other),
        }
    }

    fn override_from(&mut self, name: &str, field: &Field, walk: &mut EnvWalk<'_>) {
        for index in 0.. {
            let used = walk.used();
            // Kapacitor can only change tables that the file has, and all of them need their number.
            let is_new = index == self.len();
            if is_new {
                self.push(T::zero());
            }
            if let [only] = self.as_mut_slice() {
                only.override_from(name, field, walk);
            }

            self[index].override_from(&format!("{name}_{index}"), field, walk);
            if is_new && walk.used() == used {
                self.pop();
                return;
            }
        }
    }

    fn fill(&mut self) {
        for table in self.iter_mut() {
            T::fill(table);
        }
    }

    fn tables_mut(&mut self) -> Vec<&mut dyn Table> {
        self.iter_mut().map(|element| element as &mut dyn Table).collect()
    }

    fn add_table(&mut self) {
        self.push(T::zero());
    }

    fn add_preset_table(&mut self) {
        self.push(T::added());
    }

    fn shape(&self) -> Shape<'_> {
        Shape::Tables(self.iter().map(|element| element as &dyn Table).collect())
    }
}

impl<T: Table + Setting + Default> Setting for BTreeMap<String, T> {
    fn zero() -> Self {
        BTreeMap::new()
    }

    fn wanted(&self) -> &'static str {
        "a table of tables"
    }

    fn read(&mut self, value: &Spanned<DeValue<'_>>, field: &Field, walk: &mut FileWalk<'_>) {
        let DeValue::Table(entries) = value.get_ref() else {
            return walk.wrong_type(value.span(), "a table of tables", value.get_ref());
        };
        for (key, item) in entries {
            walk.inside(key.get_ref(), |walk| {
                let mut element = T::default();
                element.read(item, field, walk);
                self.insert(key.get_ref().to_string(), element);
            });
        }
    }

    fn override_from(&mut self, name: &str, field: &Field, walk: &mut EnvWalk<'_>) {
        for (key, element) in self {
            let part = key.replace('-', "_").to_uppercase();
            element.override_from(&format!("{name}_{part}"), field, walk);
        }
    }

    fn fill(&mut self) {
        for table in self.values_mut() {
            T::fill(table);
        }
    }

    fn shape(&self) -> Shape<'_> {
        Shape::TableMap(self.iter().map(|(key, element)| (key.clone(), element as &dyn Table)).collect())
    }
}
