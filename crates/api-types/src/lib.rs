//! The JSON types of the HTTP API, shared by the server, its OpenAPI document and the command-line client.

mod objects;
mod schemas;
mod values;

pub use objects::*;
pub use schemas::*;
pub use values::*;
