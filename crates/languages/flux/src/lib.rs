//! Reads what scheduling needs from the script of a Flux task: its options, its run times, and the query to send to
//! InfluxDB. Only InfluxDB parses and runs the rest.

mod change;
mod effects;
mod lex;
mod options;
mod prepare;
mod record;
mod result_write;
mod schedule;

pub use change::Changes;
pub use effects::may_have_effects;
pub use lex::quote;
pub use options::Options;
pub use prepare::{PreparedScript, prepare_script};
pub use result_write::ResultWrite;
pub use schedule::schedule;
