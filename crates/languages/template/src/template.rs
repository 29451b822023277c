//! A parsed template, ready to render any number of times.

use std::sync::Arc;

use crate::ast::Tree;
use crate::budget::{BYTES_PER_STEP, Budget, Limits};
use crate::collections::Collections;
use crate::error::Error;
use crate::exec::{At, State};
use crate::flat::FlatTemplate;
use crate::function::Functions;
use crate::html;
use crate::library::Library;
use crate::marked::{MarkedText, Marker};
use crate::parse;
use crate::value::{Object, Value};

/// A parsed template like those of Go's `text/template` and `html/template`. It can be rendered any
/// number of times.
#[derive(Clone, Debug)]
pub struct Template {
    source: String,
    name: String,
    /// The template itself, then those that it defines.
    trees: Vec<Tree>,
    library: Option<Arc<Library>>,
    html: bool,
    /// The reason why an html template cannot be made safe. Go reports it on the first rendering,
    /// and so do we.
    unsafe_html: Option<Error>,
    flat: Option<FlatTemplate>,
    limits: Limits,
}

impl Template {
    /// Parses a text template that has only Go's functions, for ids, messages and most handlers.
    ///
    /// # Errors
    /// [`Error::Parse`] with Go's text.
    pub fn text(source: &str, name: &str) -> Result<Template, Error> {
        Template::parse(source, name, Functions::Builtin)
    }

    /// Parses a text template that also has `json` and `jsonCompact`, for the bodies and URLs of
    /// httpPost.
    ///
    /// # Errors
    /// [`Error::Parse`] with Go's text.
    pub fn text_with_json(source: &str, name: &str) -> Result<Template, Error> {
        Template::parse(source, name, Functions::WithJson)
    }

    /// Parses an html template that has `json` and `jsonCompact`, for an alert's details.
    ///
    /// As in Go, a template that parses but cannot be made safe (`<a href={{ . }}"`) fails when it
    /// renders. [`Template::check`] finds this earlier.
    ///
    /// # Errors
    /// [`Error::Parse`] with Go's text.
    pub fn html(source: &str, name: &str) -> Result<Template, Error> {
        Template::parse(source, name, Functions::WithJson).map(Template::into_html)
    }

    /// Parses a text template that may use the definitions and functions of a library.
    ///
    /// # Errors
    /// [`Error::Parse`] with Go's text.
    pub fn with_library(source: &str, name: &str, library: &Arc<Library>) -> Result<Template, Error> {
        let template = Template::parse(source, name, library.functions)?;
        Ok(Template { library: Some(library.clone()), flat: None, ..template })
    }

    /// Makes it escape the values that it inserts. See [`Template::html`].
    #[must_use]
    pub fn into_html(mut self) -> Template {
        self.html = true;
        // Escaping rewrites each definition for the context of its call.
        let library = self.library.take();
        self.trees.extend(library.iter().flat_map(|library| library.trees()).map(|(_, tree)| tree.clone()));

        match html::escape(&self.trees, &self.source, &self.name) {
            Ok(trees) => {
                self.flat = trees.first().and_then(|tree| FlatTemplate::compile(&tree.root));
                self.trees = trees;
            }
            Err(error) => {
                self.flat = None;
                self.unsafe_html = Some(error);
            }
        }
        self
    }

    fn parse(source: &str, name: &str, functions: Functions) -> Result<Template, Error> {
        let trees = parse::parse(source, name, functions).map_err(Error::Parse)?;
        Ok(Template {
            source: source.to_owned(),
            name: name.to_owned(),
            flat: trees.first().and_then(|tree| FlatTemplate::compile(&tree.root)),
            trees,
            library: None,
            html: false,
            unsafe_html: None,
            limits: Limits::default(),
        })
    }

    #[must_use]
    pub fn with_limits(mut self, limits: Limits) -> Template {
        self.limits = limits;
        self
    }

    pub fn source(&self) -> &str {
        &self.source
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    /// Checks that the template can render at all.
    ///
    /// # Errors
    /// [`Error::Escape`] if it is an html template that cannot be made safe.
    pub fn check(&self) -> Result<(), Error> {
        self.unsafe_html.clone().map_or(Ok(()), Err)
    }

    /// Renders with `data` as dot and appends to `out`, which stays unchanged on failure.
    ///
    /// # Errors
    /// [`Error::Execute`], [`Error::Escape`] or [`Error::Limit`].
    pub fn render(&self, data: &dyn Object, out: &mut String) -> Result<(), Error> {
        let start = out.len();
        if let Some(flat) = &self.flat {
            if flat.render(data, out, start.saturating_add(self.limits.output_bytes)) {
                return Ok(());
            }
            out.truncate(start);
        }
        self.render_value(Value::Object(data), out)
    }

    /// Renders with any value as dot, because Kapacitor tries some templates with nil. Appends to
    /// `out`, which stays unchanged on failure.
    ///
    /// # Errors
    /// [`Error::Execute`], [`Error::Escape`] or [`Error::Limit`].
    pub fn render_value(&self, data: Value<'_>, out: &mut String) -> Result<(), Error> {
        self.run(data, out, None, &Budget::new(self.limits))
    }

    /// [`Self::render`] for one of many renderings that share a number of steps. It takes its own from `steps_left`.
    ///
    /// # Errors
    /// [`Error::Execute`], [`Error::Escape`] or [`Error::Limit`].
    pub fn render_within(
        &self,
        data: &dyn Object,
        out: &mut String,
        steps_left: &mut u64,
    ) -> Result<(), Error> {
        let budget = Budget::new(Limits { steps: self.limits.steps.min(*steps_left), ..self.limits });
        let result = self.run(Value::Object(data), out, None, &budget);
        if result.is_err() {
            // An error has searched the source for its line.
            budget.add(self.source.len() / BYTES_PER_STEP);
        }
        *steps_left -= budget.steps_used();
        result
    }

    /// Renders a text template and records which parts of the result are inserted values.
    ///
    /// # Errors
    /// [`Error::Execute`] or [`Error::Limit`].
    pub fn render_marked(&self, data: &dyn Object) -> Result<MarkedText, Error> {
        self.render_marked_with(data, &[])
    }

    /// [`Self::render_marked`] for data with strings of known origin. Each must be the very slice that `data` returns:
    /// another string with the same text remains a value.
    ///
    /// # Errors
    /// [`Error::Execute`] or [`Error::Limit`].
    pub fn render_marked_with(
        &self,
        data: &dyn Object,
        given: &[(&str, MarkedText)],
    ) -> Result<MarkedText, Error> {
        let mut text = String::new();
        let mut marker = Marker::new(given);
        self.run(Value::Object(data), &mut text, Some(&mut marker), &Budget::new(self.limits))?;
        Ok(marker.finish(text))
    }

    fn run(
        &self,
        data: Value<'_>,
        out: &mut String,
        marker: Option<&mut Marker>,
        budget: &Budget,
    ) -> Result<(), Error> {
        self.check()?;
        let Some(tree) = self.trees.first() else {
            return Ok(());
        };

        let start = out.len();
        let extension = if let Value::Object(root) = data { root.extension() } else { None };
        let collections = extension.map(|_| Collections::new(budget));
        let mut state = State {
            source: &self.source,
            name: &self.name,
            trees: &self.trees,
            library: self.library.as_deref(),
            extension: extension.zip(collections.as_ref()),
            tree,
            html: self.html,
            out_max: start.saturating_add(self.limits.output_bytes),
            out,
            marker,
            zone: if let Value::Object(root) = data { root.zone() } else { None },
            budget,
            depth: 0,
            at: At::Nowhere,
            boxed_dot: false,
            boxed: false,
            vars: Vec::with_capacity(4),
        };

        state.run(data).map_err(|error| {
            out.truncate(start);
            *error
        })
    }
}
