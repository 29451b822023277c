//! Opens a connection to the mail server: greeting, TLS and login.

use super::{Security, Server, code, failed};
use crate::http::Clients;
use crate::oauth::Tokens;
use crate::web::FAILED;
use crate::{BuildError, DeliveryError};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, Mac};
use http_client::{Tls, Versions, read_pem};
use lettre::transport::smtp;
use lettre::transport::smtp::authentication::{Credentials, Mechanism};
use lettre::transport::smtp::client::{
    AsyncSmtpConnection as Connection, Certificate, CertificateStore, Identity, TlsParameters, TlsVersion,
};
use lettre::transport::smtp::extension::ClientId;
use md5::Md5;
use std::net::IpAddr;
use std::sync::OnceLock;
use std::time::Duration;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(20);
/// Servers lock accounts after many failed logins.
const LOGIN_RETRY: Duration = Duration::from_secs(60);

pub(super) struct Connector {
    pub server: Server,
    hello: ClientId,
    /// Built on first use, because it loads the system's certificates.
    tls: OnceLock<Result<TlsParameters, String>>,
    tokens: Option<Tokens>,
}

impl Connector {
    pub fn new(server: Server, clients: &Clients) -> Result<Connector, BuildError> {
        let grant = server.oauth.clone();
        let tokens = if grant.url.is_empty() { None } else { Some(Tokens::new(grant, clients.get(false)?)) };
        Ok(Connector { hello: hello(&server.hello, &server.hostname), server, tls: OnceLock::new(), tokens })
    }

    /// No error is final, because none is the fault of a notification.
    pub async fn connect(&self) -> Result<Connection, DeliveryError> {
        let failed = |error: smtp::Error| DeliveryError { retryable: true, ..failed(&error) };
        let implicit = if self.server.security == Security::Implicit { Some(self.tls()?) } else { None };
        let server = (self.server.host.as_str(), self.server.port);
        let connecting =
            Connection::connect_tokio1(server, Some(CONNECT_TIMEOUT), &self.hello, implicit, None);
        let address = self.server.address();
        let connected = http_client::reachability::connect(&address, connecting).await;
        let mut connection =
            connected.map_err(|timeout| DeliveryError::retryable(FAILED, timeout))?.map_err(failed)?;

        if self.server.security == Security::StartTls
            || (self.server.security == Security::StartTlsIfOffered && connection.can_starttls())
        {
            connection.starttls(self.tls()?, &self.hello).await.map_err(failed)?;
        }

        if !self.server.username.is_empty() {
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
            tls_parameters(&self.server)
                .map_err(|error| format!("cannot prepare TLS for the mail server: {error}"))
        });
        built.clone().map_err(|why| DeliveryError::retryable(FAILED, why))
    }

    async fn log_in(&self, connection: &mut Connection, token: Option<String>) -> Result<(), smtp::Error> {
        let Server { username, password, secret: cram_secret, identity, .. } = &self.server;
        if !identity.is_empty() && connection.server_info().supports_auth_mechanism(Mechanism::Plain) {
            // lettre cannot send an identity.
            let response = STANDARD.encode(format!("{identity}\0{username}\0{password}"));
            return connection.command(format!("AUTH PLAIN {response}\r\n")).await.map(drop);
        }

        let (mechanisms, secret) = match token {
            Some(token) => (&[Mechanism::Xoauth2][..], token),
            None => (&[Mechanism::Plain, Mechanism::Login][..], password.clone()),
        };
        let has_only_cram = password.is_empty() && !cram_secret.is_empty();

        let is_offered = connection.server_info().get_auth_mechanism(mechanisms).is_some();
        if self.tokens.is_some() || (is_offered && !has_only_cram) {
            return connection.auth(mechanisms, &Credentials::new(username.clone(), secret)).await.map(drop);
        }

        // lettre neither implements CRAM-MD5 nor reports whether the server offers it.
        let challenge = match connection.command("AUTH CRAM-MD5\r\n").await {
            Err(_) if is_offered => {
                let credentials = Credentials::new(username.clone(), cram_secret.clone());
                return connection.auth(mechanisms, &credentials).await.map(drop);
            }
            // A relay without any login.
            Err(error) if matches!(code(&error), Some(500 | 502 | 503)) => return Ok(()),
            challenge => challenge?,
        };

        let key = if cram_secret.is_empty() { password } else { cram_secret };
        let challenge = STANDARD.decode(challenge.first_word().unwrap_or_default()).unwrap_or_default();
        let mut mac = Hmac::<Md5>::new_from_slice(key.as_bytes()).expect("HMAC accepts any key");
        mac.update(&challenge);

        let response = STANDARD.encode(format!("{username} {:x}", mac.finalize().into_bytes()));
        connection.command(response + "\r\n").await.map(drop)
    }
}

fn tls_parameters(server: &Server) -> Result<TlsParameters, Box<dyn std::error::Error>> {
    let Tls { ca, cert, key, insecure_skip_verify, server_name } = &server.tls;
    let mut builder =
        TlsParameters::builder(if server_name.is_empty() { &server.host } else { server_name }.clone())
            .dangerous_accept_invalid_certs(*insecure_skip_verify)
            .dangerous_accept_invalid_hostnames(*insecure_skip_verify);

    if !ca.is_empty() {
        let authorities = Certificate::from_pem(&read_pem(ca)?)?;
        builder = builder.certificate_store(CertificateStore::None).add_root_certificate(authorities);
    }

    if !cert.is_empty() {
        builder = builder.identify_with(Identity::from_pem(&read_pem(cert)?, &read_pem(key)?)?);
    }
    if server.versions == Versions::Only13 {
        builder = builder.set_min_tls_version(TlsVersion::Tlsv13);
    }

    Ok(builder.build_rustls()?)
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
