//! Alert handlers, which send events to their receivers, and the [`Deliverer`]. It makes sure that
//! each delivery arrives, in order, and that a dead receiver does not hold up the others.

pub mod alertmanager;
mod charts;
mod client;
mod clock;
mod connections;
pub mod definition;
pub mod deliver;
mod deprecation;
mod destination;
pub mod error;
mod fallback;
mod handlers;
mod hosts;
pub mod http;
pub mod kapacitor;
mod links;
pub mod mail;
mod manual;
mod markup;
mod messages;
mod multipart;
pub mod options;
mod origins;
mod references;
mod sample;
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
pub use client::{Limits, ReceiverClient, Retry, ServiceProblem};
pub use clock::WALL_CLOCK;
pub use config::address::shown_url;
pub use deliver::{
    Deliverer, DeliveryReport, DrainResult, LaneStats, Peers, RemoteAttempt, RemoteResult, Settings,
};
pub use deprecation::deprecation;
pub use destination::Pause;
pub use error::{BuildError, DeliveryError, FailureCause};
pub use handlers::Handlers;
pub use hosts::{borrowed_secrets, check_borrowing, configured_hosts, lends_secrets, moves_secret};
pub use http::{Endpoint, Endpoints};
pub use kapacitor::{HandlerKind, KINDS, failed_to_create, global, inline_kinds, parse_disabled};
pub use manual::manual;
pub use options::{OptionDef, OptionKind};
pub use origins::AlertTemplates;
pub use references::Secrets;
pub use secrets::{restore_secrets, shown_options};
pub use service_test::ServiceTest;
pub use services::Services;
pub use unusable::Service;
