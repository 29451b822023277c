//! The integration tests of this package, in one binary.

mod api_fuzz;
mod as_code;
mod console;
mod diagnoses;
mod end_to_end;
mod guides;
mod inputs;
mod interface;
mod library;
mod links;
mod migration;
mod module_cycles;
mod monitoring;
mod moving;
mod notification_links;
mod notifications;
mod on_call;
mod overrides;
mod prerequisites;
mod references;
mod repository;
mod routing;
mod subscriptions;
mod support;
mod surface;
mod watchdog;
