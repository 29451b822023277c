//! The configuration of a member: Kapacitor's TOML file and `KAPACITOR_*` variables, typed.
//!
//! [`Config::load`] finds the file, reads it over the defaults, applies the environment and the
//! server's flags, and validates the result. All problems are reported together, each with its line or
//! environment variable, the dotted key and, for a misspelled name, a suggestion.
//! [`to_toml`] prints a configuration so that it loads again; [`sample`] prints the annotated
//! defaults. [`Overrides`] are set through the API and take precedence. All of these use the single
//! declaration of each section in `tables`.

pub mod address;
mod collections;
mod duration;
mod environment;
mod file;
pub mod load_dir;
mod overrides;
mod print;
mod problem;
mod reading;
pub mod rule_file;
mod scalars;
mod search;
mod setting;
pub mod silence_file;
mod size;
mod suggest;
pub mod tables;
pub mod task_file;
mod url_password;
mod urls;
mod validate;

pub use duration::{format_duration, parse_duration};
pub use environment::Environment;
pub use overrides::{Change, Overrides, RedactedElement};
pub use print::{sample, to_toml};
pub use problem::{Error, Origin, Problem};
pub use reading::GivenKeys;
pub use search::{Flags, LoadedConfig, Search};
pub use setting::{Field, RetiredKey, Setting, Shape, Table};
pub use size::Size;
pub use tables::Config;
pub use urls::Urls;
pub use validate::check_external_url;
