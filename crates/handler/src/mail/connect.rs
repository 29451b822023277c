//! Opens a connection to the mail server: greeting, TLS and login.

use super::failed;
use crate::http::Clients;
use crate::oauth::{Grant, Tokens};
use crate::web::FAILED;
use crate::{DeliveryError, Error};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use config::Config;
use config::tables::Smtp;
use hmac::{Hmac, Mac};
use lettre::transport::smtp;
use lettre::transport::smtp::authentication::{Credentials, Mechanism};
use lettre::transport::smtp::client::{AsyncSmtpConnection as Connection, TlsParameters};
use lettre::transport::smtp::extension::ClientId;
use md5::Md5;
use std::net::IpAddr;
use std::sync::OnceLock;
use std::time::Duration;

/// The port on which mail servers expect TLS from the first byte.
const IMPLICIT_TLS_PORT: u16 = 465;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(20);
/// Servers lock accounts after many failed logins.
const LOGIN_RETRY: Duration = Duration::from_secs(60);
const TOKEN_MARGIN: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Security {
    Implicit,
    StartTls,
    StartTlsIfOffered,
    None,
}

pub(super) struct Connector {
    settings: Smtp,
    port: u16,
    hello: ClientId,
    security: Security,
    /// Built on first use, because it loads the system's certificates.
    tls: OnceLock<Result<TlsParameters, String>>,
    tokens: Option<Tokens>,
}

impl Connector {
    pub fn new(config: &Config, clients: &Clients) -> Result<Connector, Error> {
        let settings = config.smtp.clone();
        let port = u16::try_from(settings.port)
            .map_err(|_| Error::Invalid(format!("invalid port {} in [smtp]", settings.port)))?;
        let is_local = ["localhost", "127.0.0.1", "::1"].contains(&settings.host.as_str());
        let security = match settings.tls.as_str() {
            "implicit" => Security::Implicit,
            "starttls" => Security::StartTls,
            "none" => Security::None,
            _ if port == IMPLICIT_TLS_PORT => Security::Implicit,
            // By default, a password never crosses a network in plain text.
            _ if !settings.username.is_empty() && !is_local => Security::StartTls,
            _ => Security::StartTlsIfOffered,
        };
        let grant = Grant {
            setting: "oauth-token-url",
            url: settings.oauth_token_url.clone(),
            id: settings.oauth_client_id.clone(),
            secret: settings.oauth_client_secret.clone(),
            scopes: settings.oauth_scopes.clone(),
            parameters: Vec::new(),
            in_form: false,
            margin: TOKEN_MARGIN,
        };
        let tokens = if grant.url.is_empty() { None } else { Some(Tokens::new(grant, clients.get(false)?)) };
        let hello = hello(&settings.hello, &config.hostname);
        Ok(Connector { settings, port, hello, security, tls: OnceLock::new(), tokens })
    }

    /// No error is final, because none is the fault of a notification.
    pub async fn connect(&self) -> Result<Connection, DeliveryError> {
        let failed = |error: smtp::Error| DeliveryError { retryable: true, ..failed(&error) };
        let implicit = if self.security == Security::Implicit { Some(self.tls()?) } else { None };
        let server = (self.settings.host.as_str(), self.port);
        let connecting =
            Connection::connect_tokio1(server, Some(CONNECT_TIMEOUT), &self.hello, implicit, None);
        let address = format!("{}:{}", self.settings.host, self.port);
        let connected = http_client::reachability::connect(&address, connecting).await;
        let mut connection =
            connected.map_err(|timeout| DeliveryError::retryable(FAILED, timeout))?.map_err(failed)?;
        if self.security == Security::StartTls
            || (self.security == Security::StartTlsIfOffered && connection.can_starttls())
        {
            connection.starttls(self.tls()?, &self.hello).await.map_err(failed)?;
        }
        if !self.settings.username.is_empty() {
            let token = match &self.tokens {
                Some(tokens) => {
                    Some(tokens.get().await.map_err(|why| DeliveryError::retryable(FAILED, why))?)
                }
                None => None,
            };
            self.log_in(&mut connection, token).await.map_err(|error| DeliveryError {
                retry_after: error.is_permanent().then_some(LOGIN_RETRY),
                ..failed(error)
            })?;
        }
        Ok(connection)
    }

    fn tls(&self) -> Result<TlsParameters, DeliveryError> {
        let built = self.tls.get_or_init(|| {
            TlsParameters::builder(self.settings.host.clone())
                .dangerous_accept_invalid_certs(self.settings.no_verify)
                .dangerous_accept_invalid_hostnames(self.settings.no_verify)
                .build_rustls()
                .map_err(|error| format!("cannot prepare TLS for the mail server: {error}"))
        });
        built.clone().map_err(|why| DeliveryError::retryable(FAILED, why))
    }

    async fn log_in(&self, connection: &mut Connection, token: Option<String>) -> Result<(), smtp::Error> {
        let Smtp { username, password, .. } = &self.settings;
        let (mechanisms, secret) = match token {
            Some(token) => (&[Mechanism::Xoauth2][..], token),
            None => (&[Mechanism::Plain, Mechanism::Login][..], password.clone()),
        };
        if self.tokens.is_some() || connection.server_info().get_auth_mechanism(mechanisms).is_some() {
            return connection.auth(mechanisms, &Credentials::new(username.clone(), secret)).await.map(drop);
        }
        // lettre neither implements CRAM-MD5 nor reports whether the server offers it.
        let challenge = connection.command("AUTH CRAM-MD5\r\n").await?;
        let challenge = STANDARD.decode(challenge.first_word().unwrap_or_default()).unwrap_or_default();
        let mut mac = Hmac::<Md5>::new_from_slice(password.as_bytes()).expect("HMAC accepts any key");
        mac.update(&challenge);
        let response = STANDARD.encode(format!("{username} {:x}", mac.finalize().into_bytes()));
        connection.command(response + "\r\n").await.map(drop)
    }
}

/// Some servers reject a name that is not fully qualified but accept any address literal.
fn hello(setting: &str, hostname: &str) -> ClientId {
    let name = if setting.is_empty() { hostname } else { setting };
    match name.parse() {
        Ok(IpAddr::V4(address)) => ClientId::Ipv4(address),
        Ok(IpAddr::V6(address)) => ClientId::Ipv6(address),
        Err(_) if setting.is_empty() && !name.contains('.') => ClientId::default(),
        Err(_) => ClientId::Domain(name.to_owned()),
    }
}
