//! The expected events, from a single server that gets the same points, and the differences from them.

mod compare;
mod corrections;
mod reference;
mod totals;

pub use compare::{EventKey, Verdict, compare, missing};
pub use corrections::without_corrections;
pub use reference::{Reference, define, define_one, reference};
pub use totals::Totals;
