//! Flux scripts of tasks, as far as Kapacitor's part of the work needs them: the options of a task, the times at which it
//! runs, and what InfluxDB gets of the script. InfluxDB alone parses and runs the rest.

mod change;
mod effects;
mod lex;
mod options;
mod record;
mod schedule;
mod sent;
mod written;

pub use change::Changes;
pub use effects::may_have_effects;
pub use lex::quote;
pub use options::Options;
pub use schedule::schedule;
pub use sent::{Sent, sent};
pub use written::Written;
