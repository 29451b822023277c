//! Errors of the settings for connections between members.

use std::path::PathBuf;

/// An error that keeps the server or the link from starting, or new certificates from being loaded.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(
        "the peer port would be unauthenticated: set [cluster] shared-secret, or [rpc] tls-enabled with \
         ssl-ca, ssl-cert and ssl-key"
    )]
    Unprotected,
    #[error("cannot load {}: {why}; check [rpc] {key}", path.display())]
    File { path: PathBuf, key: &'static str, why: files::SettingError },
    #[error("cannot use the certificate of the peer port: {0}; check [rpc] ssl-ca, ssl-cert and ssl-key")]
    Certificate(String),
    #[error("cannot derive the key of the peer port from [cluster] shared-secret: {0}")]
    Key(rustls::Error),
    #[error("cannot listen on {address} for other members: {why}; set [rpc] bind-address")]
    Bind { address: String, why: std::io::Error },
}
