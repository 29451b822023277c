//! Alert handlers, which send events to their receivers, and the [`Deliverer`]. It makes sure that
//! each delivery arrives, in order, and that a dead receiver does not hold up the others.

mod charts;
pub mod definition;
pub mod deliver;
mod deprecation;
mod destination;
pub mod error;
mod fallback;
pub mod handlers;
mod hosts;
pub mod http;
mod links;
pub mod mail;
mod manual;
mod markup;
mod message;
mod multipart;
pub mod options;
pub mod receivers;
mod references;
mod secrets;
pub mod service_test;
mod services;
mod settings;
mod template_data;
mod transport;
pub mod trial;
mod trusted;
mod unusable;
mod view;
mod web;

pub use charts::Rendering;
pub use config::address::shown_url;
pub use deliver::{
    Deliverer, DeliveryReport, DrainResult, LaneStats, Pause, Peers, RemoteAttempt, RemoteResult, Settings,
};
pub use deprecation::deprecation;
pub use error::{BuildError, DeliveryError, FailureCause};
pub use handlers::{
    HandlerKind, Handlers, KINDS, Limits, ReceiverClient, Retry, Services, failed_to_create, global,
    inline_kinds,
};
pub use hosts::{borrowed_secrets, check_borrowing, configured_hosts, lends_secrets, moves_secret};
pub use http::{Endpoint, Endpoints};
pub use manual::manual;
pub use message::AlertTemplates;
pub use options::{OptionDef, OptionKind};
pub use references::Secrets;
pub use secrets::{restore_secrets, shown_options};
pub use service_test::ServiceTest;
pub use unusable::{Service, ServiceProblem};
