//! Traffic between members over TCP. [`Link`] sends; it is the [`Carrier`](crate::Carrier) of real members.
//! [`Server`] accepts connections and passes requests to a [`Receiver`](crate::Receiver).
//!
//! A connection has three layers:
//!
//! 1. Mutual TLS 1.3, with a key that is derived from the shared secret (`secret_tls`). With `[rpc] tls-enabled`, both
//!    sides instead show certificates of the configured authority, with the names of the members they speak for (`tls`).
//!    A rolling upgrade omits this layer for members of version 5 (`clear_text`).
//! 2. A handshake of our own (`handshake`). Both sides exchange the protocol version and their identity, and prove that
//!    they know the shared secret. The proof covers a challenge that is new for each connection, so a recorded one is
//!    worthless and clocks do not matter.
//! 3. gRPC (`proto/peer.proto`).
//!
//! The secret itself is never sent. Anyone who can connect can test guesses of it offline, so the configuration requires a
//! long random one.

mod clear_text;
mod cork;
mod error;
#[cfg(test)]
mod golden;
mod handshake;
mod hello;
mod identity;
mod link;
mod secret_tls;
mod security;
mod server;
mod tls;
mod wire;

pub use clear_text::ClearText;
pub use error::Error;
pub use hello::VERSION;
pub use identity::{Identity, Names};
pub use link::{Address, Link, LinkOptions, MemberStats};
pub use security::Security;
pub use server::{Server, ServerOptions, ServerStats};
pub use tls::TlsFiles;

/// Largest message, in bytes. A larger one is refused before it is read.
pub const MESSAGE_BYTES_MAX: usize = 64 << 20;

/// Largest HTTP/2 frame, in bytes. With the usual 16 KiB, framing cost a fifth of the CPU.
const FRAME_BYTES_MAX: u32 = 1 << 20;

/// Flow-control window of a stream, in bytes.
const STREAM_WINDOW: u32 = 8 << 20;

/// Flow-control window of a whole connection, in bytes.
const CONNECTION_WINDOW: u32 = 32 << 20;

/// Names of the metadata that each request carries.
mod metadata {
    pub const KIND: &str = "farad-kind";
    pub const GROUP: &str = "farad-group";
    pub const CLUSTER: &str = "farad-cluster";
}
