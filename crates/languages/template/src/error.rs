//! Errors of templates, in Go's words.

/// The reason why a template cannot be parsed, escaped or rendered.
///
/// All but `Limit` carry Go's own text, which Kapacitor's users know.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The source is not a template: `template: name:line: ...`.
    #[error("{0}")]
    Parse(String),
    /// Rendering failed: `template: name:line:col: executing "name" at <.Foo>: ...`.
    #[error("{0}")]
    Execute(String),
    /// An html template cannot be made safe: `html/template:name:line:col: ...`.
    #[error("{0}")]
    Escape(String),
    /// Rendering exceeded one of the [`Limits`](crate::Limits).
    #[error("template: {name}: stopped after {limit}: make the template smaller or its loops shorter")]
    Limit {
        name: String,
        /// The limit and its value, such as `1048576 bytes of output`.
        limit: String,
    },
}
