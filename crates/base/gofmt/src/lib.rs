//! Go's text formats for durations, string literals, URLs, globs and command-line flags. Kapacitor uses them in responses,
//! messages and notifications, so the output must match Go's byte for byte.

mod duration;
pub mod flags;
pub mod glob;
mod quote;
pub mod url;

pub use duration::{duration, write_duration};
pub use quote::{can_backquote, is_print, quote, quote_char, quote_with, unquote, unquote_char};
