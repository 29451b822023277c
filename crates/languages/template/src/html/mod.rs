//! Escapes each action of an html template for its place in the HTML, JavaScript, CSS or URL, as
//! Go's `html/template` does.

mod attribute;
mod context;
mod css;
mod entity;
mod escape;
mod escaper;
mod js;
mod markup;
mod pipeline;
mod text;
mod transition;
mod url;

pub(crate) use escape::escape;
pub(crate) use escaper::Escaper;
pub(crate) use markup::{ESCAPES, put_text};

/// Replaces a value that would be unsafe in its place.
pub(crate) const FAILSAFE: &str = "ZgotmplZ";
