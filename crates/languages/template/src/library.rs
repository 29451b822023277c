//! Templates that share definitions from several files, and call functions that their data provides.

use crate::ast::Tree;
use crate::collections::Collections;
use crate::error::Error;
use crate::function::Functions;
use crate::marked::MarkedText;
use crate::parse;
use crate::value::Value;

/// The functions and methods of a [`Library`]. The root object of a rendering provides them. As with Go's option
/// `missingkey=zero`, a key that a map of strings lacks is empty.
///
/// A function that looks into a list or map, or that can amplify its arguments, first charges [`Collections::budget`].
pub trait Extension {
    fn call<'a>(
        &'a self,
        function: &str,
        args: &[Value<'a>],
        built: &'a Collections<'a>,
    ) -> Result<Value<'a>, String>;

    /// The string that a call has returned, with the origins of its parts. `origins` has those of the string arguments.
    /// `None` if all of it is a value.
    fn mark(&self, function: &str, args: &[Value<'_>], origins: &[MarkedText]) -> Option<MarkedText>;

    /// Whether a list or map has this method.
    fn has_method(&self, receiver: &Value<'_>, name: &str) -> bool;

    /// The first argument is the receiver.
    fn call_method<'a>(
        &'a self,
        name: &str,
        args: &[Value<'a>],
        built: &'a Collections<'a>,
    ) -> Result<Value<'a>, String>;
}

/// Files of `define` blocks. A later definition replaces an earlier one.
#[derive(Clone, Debug)]
pub struct Library {
    pub(crate) functions: Functions,
    files: Vec<File>,
}

#[derive(Clone, Debug)]
pub(crate) struct File {
    pub name: String,
    pub source: String,
    trees: Vec<Tree>,
}

impl Library {
    /// `functions` are the names that [`Extension::call`] knows.
    pub fn new(functions: &'static [&'static str]) -> Library {
        Library { functions: Functions::Extended(functions), files: Vec::new() }
    }

    /// # Errors
    /// [`Error::Parse`] with Go's text.
    pub fn add(&mut self, name: &str, source: &str) -> Result<(), Error> {
        let trees = parse::parse(source, name, self.functions).map_err(Error::Parse)?;
        self.files.push(File { name: name.to_owned(), source: source.to_owned(), trees });
        Ok(())
    }

    /// The latest first.
    pub(crate) fn trees(&self) -> impl Iterator<Item = (&File, &Tree)> {
        self.files.iter().rev().flat_map(|file| file.trees.iter().map(move |tree| (file, tree)))
    }
}
