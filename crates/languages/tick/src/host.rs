//! The interface between the evaluator and the owner of the nodes.

use crate::ast::{Ident, Link, Span};
use crate::diagnostic::Diagnostic;
use crate::value::{ObjectId, Value};

#[derive(Clone, Debug, PartialEq)]
pub struct Arg {
    pub value: Value,
    /// The position in the source. The items of a literal list that is the only argument have their
    /// own positions.
    pub span: Span,
    /// The value depends on a template's variable that has no value yet. Always false for a lambda.
    pub is_placeholder: bool,
}

/// The owner of the objects that a script uses. The pipeline implements it.
///
/// The host gets names as written. Kapacitor converts the first letter to upper case before it
/// looks up a name, so `.Period` and `.period` are the same. The host decides with its own list.
pub trait Host {
    /// Returns the object that `stream` or `batch` names, if this task has it. Called once for each
    /// before anything else.
    fn root(&mut self, name: &str) -> Option<ObjectId>;

    /// Calls a member for which [`Host::has_member`] returned true. A property returns the object
    /// to which the next link applies, usually the receiver. A chain link returns the new node.
    ///
    /// `call_span` covers the member's name, which is where Kapacitor reports errors of the call.
    ///
    /// # Errors
    /// Any error in the arguments. [`Diagnostic::argument`] and [`Diagnostic::calling`] have
    /// Kapacitor's messages.
    fn call(
        &mut self,
        receiver: ObjectId,
        link: Link,
        member: &Ident,
        args: &[Arg],
        call_span: Span,
    ) -> Result<Value, Diagnostic>;

    /// Reads a property without calling it. Returns `None` if no readable property has that name.
    ///
    /// # Errors
    /// If reading fails.
    fn property(&mut self, receiver: ObjectId, name: &Ident) -> Result<Option<Value>, Diagnostic>;

    /// Returns the object's type in Kapacitor's messages, such as `*pipeline.FromNode`.
    fn describe(&self, object: ObjectId) -> String;

    /// Returns true if `object` + `link` + `name` can be called.
    fn has_member(&self, object: ObjectId, link: Link, name: &str) -> bool;

    /// The names that can follow the link. They are used for "did you mean".
    fn members(&self, object: ObjectId, link: Link) -> Vec<String> {
        let _ = (object, link);
        Vec::new()
    }

    /// Calls a lambda function on constants, as in `var x = string(5) + 's'`. Returns `None` if
    /// there is no such function.
    fn constant_function(&mut self, name: &str, args: &[Value]) -> Option<Result<Value, String>> {
        let _ = (name, args);
        None
    }
}
