//! What the source of a rule group exchanges with its evaluations and with the API.

pub mod assessment;
pub mod evaluation;
pub mod status;
