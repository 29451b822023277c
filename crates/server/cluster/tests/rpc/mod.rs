//! Members that talk to each other over real sockets.

mod certificates;
mod encryption;
mod failures;
mod member;
mod relay;
mod traffic;
mod trust;
