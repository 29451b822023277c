//! The settings of a mail server.

use crate::BuildError;
use config::Config;
use http_client::oauth::{Grant, MARGIN};
use http_client::{Tls, Versions};

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Security {
    Implicit,
    StartTls,
    #[default]
    StartTlsIfOffered,
    None,
}

#[derive(Default)]
pub(crate) struct Server {
    pub host: String,
    pub port: u16,
    pub security: Security,
    pub tls: Tls,
    pub versions: Versions,
    /// The name in the greeting. If it is empty, `hostname` is used if it is fully qualified.
    pub hello: String,
    pub hostname: String,
    pub username: String,
    pub password: String,
    /// For CRAM-MD5, if it is not the password.
    pub secret: String,
    /// The account on whose behalf the user logs in, if it is another.
    pub identity: String,
    /// Unused if its URL is empty.
    pub oauth: Grant,
}

impl Server {
    /// The port on which mail servers expect TLS from the first byte.
    pub const IMPLICIT_TLS_PORT: u16 = 465;

    /// The server in `[smtp]`.
    pub fn configured(config: &Config) -> Result<Server, BuildError> {
        let settings = config.smtp.clone();
        let port = u16::try_from(settings.port)
            .map_err(|_| BuildError::Invalid(format!("invalid port {} in [smtp]", settings.port)))?;
        let is_local = ["localhost", "127.0.0.1", "::1"].contains(&settings.host.as_str());

        let security = match settings.tls.as_str() {
            "implicit" => Security::Implicit,
            "starttls" => Security::StartTls,
            "none" => Security::None,
            _ if port == Server::IMPLICIT_TLS_PORT => Security::Implicit,
            // By default, a password never crosses a network in plain text.
            _ if !settings.username.is_empty() && !is_local => Security::StartTls,
            _ => Security::StartTlsIfOffered,
        };

        Ok(Server {
            host: settings.host,
            port,
            security,
            tls: Tls { insecure_skip_verify: settings.no_verify, ..Tls::default() },
            hello: settings.hello,
            hostname: config.hostname.clone(),
            username: settings.username,
            password: settings.password,
            oauth: Grant {
                setting: "oauth-token-url",
                url: settings.oauth_token_url,
                id: settings.oauth_client_id,
                secret: settings.oauth_client_secret.into(),
                scopes: settings.oauth_scopes,
                margin: MARGIN,
                ..Grant::default()
            },
            ..Server::default()
        })
    }

    pub fn address(&self) -> String {
        format!("{}:{}", self.host, self.port)
    }
}
