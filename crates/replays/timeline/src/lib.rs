//! When the alerts of a run were firing, how two versions of a script differ, and the values that a run computed. Used
//! by `kapacitor what-if` and the console.

mod compare;
mod episodes;
mod markup;
mod plot;
mod svg;

pub use compare::{AlertComparison, Difference, compare};
pub use episodes::{Episode, Timeline};
pub use markup::escape;
pub use plot::{Plot, Series, worst_changes};
pub use svg::{date_and_time, drawing, svg};
