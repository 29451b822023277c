//! The JSON types of the HTTP API, shared by the server, its OpenAPI document and the command-line client.

/// Declares objects whose field names are in the given case. `field: Type as "Other"` has the schema of `Other`, and
/// is required there unless that is an `Option`. `omit "predicate"` leaves the field out when the predicate holds.
macro_rules! objects {
    ($case:literal $($(#[$about:meta])* $name:ident {
        $($(#[$detail:meta])* $field:ident: $kind:ty $(as $schema:literal $(omit $omit:literal)?)?,)*
    })*) => {
        $(
            #[derive(Clone, Debug, Default, Deserialize, Serialize, JsonSchema)]
            #[serde(default, rename_all = $case)]
            #[schemars(!default)]
            $(#[$about])*
            pub struct $name {$(
                $(#[$detail])* $(#[schemars(with = $schema)] $(#[serde(skip_serializing_if = $omit)])?)?
                pub $field: $kind,
            )*}
        )*
    };
}

mod insight;
mod objects;
mod past;
mod requests;
mod schemas;
mod values;

pub use insight::*;
pub use objects::*;
pub use past::past_time;
pub use requests::*;
pub use schemas::*;
pub use values::*;

/// The prefix of Kapacitor's routes.
pub const BASE: &str = "/kapacitor/v1";
