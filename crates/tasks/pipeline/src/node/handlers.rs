//! The kinds of alert handlers that a script can attach to a node. The crate `handler` defines them, and the caller of
//! the compiler passes them in.

use crate::args::{Arg, Args, ArgumentError};
use serde_json::{Map, Value};

/// A kind of handler that a script can open.
#[derive(Clone, Debug)]
pub struct InlineKind {
    /// The name in the definition of a topic handler.
    pub name: &'static str,
    pub method: &'static Method,
    pub properties: Vec<Property>,
}

/// The options that a handler is opened with, by name.
type InitialOptions = Vec<(&'static str, Value)>;

/// The method of the alert node that opens a handler.
#[derive(Debug)]
pub struct Method {
    pub name: &'static str,
    /// The type of the handler in Kapacitor's errors.
    pub go: &'static str,
    /// Start of Kapacitor's error if the handler cannot be created. Empty for `failed to create KIND alert handler`.
    pub failed: &'static str,
    /// Returns the options that the arguments set.
    pub open: fn(&Args<'_>) -> Result<InitialOptions, ArgumentError>,
    /// Checks the options once the script has been read.
    pub validate: fn(&Map<String, Value>) -> Result<(), String>,
    /// Checks the options when the task starts.
    pub check: fn(&Map<String, Value>) -> Result<(), String>,
}

impl Method {
    /// A method without arguments and checks, to be completed with its names.
    pub const PLAIN: Method = Method {
        name: "",
        go: "",
        failed: "",
        open: |args| args.exactly(0).map(|()| Vec::new()),
        validate: |_| Ok(()),
        check: |_| Ok(()),
    };
}

#[derive(Clone, Copy, Debug)]
pub struct Property {
    pub name: &'static str,
    /// The option that it changes.
    pub option: &'static str,
    pub set: Setter,
}

/// Changes the value of an option, which is null at first.
pub type Setter = fn(&mut Value, &Args<'_>) -> Result<(), ArgumentError>;

/// For a property that is a field in Kapacitor.
pub fn field<T: Arg + Into<Value>>(option: &mut Value, args: &Args<'_>) -> Result<(), ArgumentError> {
    *option = args.set::<T>()?.into();
    Ok(())
}

/// For a property without arguments, which enables the option.
pub fn flag(option: &mut Value, args: &Args<'_>) -> Result<(), ArgumentError> {
    *option = args.flag()?.into();
    Ok(())
}

/// Handlers that the configuration adds to every alert (`global = true`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GlobalHandlers {
    /// An alert that opens a handler of the kind itself does not get another.
    pub kinds: Vec<&'static str>,
    /// Every alert behaves as if it had `.stateChangesOnly()`.
    pub state_changes_only: bool,
}
