//! Opens a connection to the mail server: greeting, TLS and login.

use super::stream::{EncryptedStream, duplicate};
use super::{Security, Server, code, failed};
use crate::error::FAILED;
use crate::http::{Clients, chain};
use crate::{BuildError, DeliveryError};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit, Mac};
use http_client::oauth::Tokens;
use lettre::transport::smtp;
use lettre::transport::smtp::authentication::{Credentials, Mechanism};
use lettre::transport::smtp::client::{AsyncSmtpConnection as Connection, AsyncTokioStream};
use lettre::transport::smtp::commands::Starttls;
use lettre::transport::smtp::extension::ClientId;
use md5::Md5;
use rustls::ClientConfig;
use std::io;
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::timeout;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(20);
/// Servers lock accounts after many failed logins.
const LOGIN_RETRY: Duration = Duration::from_mins(1);

pub(super) struct Connector {
    pub server: Server,
    hello: ClientId,
    /// Built on first use, because it loads the system's certificates.
    tls: OnceLock<Arc<ClientConfig>>,
    tokens: Option<Tokens>,
}

impl Connector {
    pub fn new(server: Server, clients: &Clients) -> Result<Connector, BuildError> {
        let grant = server.oauth.clone();
        let tokens = if grant.url.is_empty() { None } else { Some(Tokens::new(grant, clients.get(false)?)) };
        Ok(Connector { hello: hello(&server.hello, &server.hostname), server, tls: OnceLock::new(), tokens })
    }

    pub async fn connect(&self) -> Result<Connection, DeliveryError> {
        let address = self.server.address();
        let connected = http_client::reachability::connect(&address, self.open()).await;
        let (mut connection, plain_socket) = connected.map_err(io_failed)??;

        let wants_tls = match self.server.security {
            Security::StartTls => true,
            Security::StartTlsIfOffered => connection.can_starttls(),
            Security::Implicit | Security::None => false,
        };
        if wants_tls && let Some(socket) = plain_socket {
            connection = self.start_tls(connection, socket).await?;
        }

        if !self.server.username.is_empty() {
            let token = match &self.tokens {
                Some(tokens) => {
                    Some(tokens.get().await.map_err(|why| DeliveryError::retryable(FAILED, why).at_login())?)
                }
                None => None,
            };

            self.log_in(&mut connection, token).await.map_err(|error| DeliveryError {
                retry_after: error.is_permanent().then_some(LOGIN_RETRY),
                ..smtp_failed(error).at_login()
            })?;
        }
        Ok(connection)
    }

    /// Connects and greets the server. Also returns the socket of a connection that is not encrypted.
    async fn open(&self) -> Result<(Connection, Option<std::net::TcpStream>), DeliveryError> {
        let address = self.server.address();
        let connecting = async { TcpStream::connect(&*http_client::resolve_receiver(&address).await?).await };
        let connected = timeout(CONNECT_TIMEOUT, connecting).await.map_err(io::Error::from);
        let socket = connected.flatten().map_err(io_failed)?;

        // The terminator of a message is written separately, and would wait 40 ms for the server's delayed ACK.
        socket.set_nodelay(true).map_err(io_failed)?;

        if self.server.security == Security::Implicit {
            return Ok((self.greet(self.encrypt(socket).await?).await?, None));
        }
        let (socket, spare) = duplicate(socket).map_err(io_failed)?;
        Ok((self.greet(socket).await?, Some(spare)))
    }

    async fn start_tls(
        &self,
        mut plain: Connection,
        socket: std::net::TcpStream,
    ) -> Result<Connection, DeliveryError> {
        if !plain.can_starttls() {
            return Err(DeliveryError::retryable(FAILED, "STARTTLS is not supported on this server"));
        }
        plain.command(Starttls).await.map_err(smtp_failed)?;
        // This discards whatever else arrived in plain text.
        drop(plain);

        let socket = TcpStream::from_std(socket).map_err(io_failed)?;
        self.greet(self.encrypt(socket).await?.with_greeting()).await
    }

    async fn greet(&self, stream: impl AsyncTokioStream + 'static) -> Result<Connection, DeliveryError> {
        Connection::connect_with_transport(Box::new(stream), &self.hello).await.map_err(smtp_failed)
    }

    async fn encrypt(&self, socket: TcpStream) -> Result<EncryptedStream, DeliveryError> {
        let Server { tls, host, .. } = &self.server;
        let name = if tls.server_name.is_empty() { host } else { &tls.server_name };
        EncryptedStream::handshake(socket, self.tls_config()?, name).await.map_err(io_failed)
    }

    /// A failure is not remembered, because a missing file may appear.
    fn tls_config(&self) -> Result<Arc<ClientConfig>, DeliveryError> {
        if let Some(config) = self.tls.get() {
            return Ok(config.clone());
        }

        let config = self.server.tls.config_for(self.server.versions).map_err(|error| {
            DeliveryError::retryable(FAILED, format!("cannot prepare TLS for the mail server: {error}"))
        })?;
        Ok(self.tls.get_or_init(|| Arc::new(config)).clone())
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

        let digest = u128::from_be_bytes(mac.finalize().into_bytes().into());
        let response = STANDARD.encode(format!("{username} {digest:032x}"));
        connection.command(response + "\r\n").await.map(drop)
    }
}

/// No error of a connection is final, because none is the fault of a notification.
fn smtp_failed(error: smtp::Error) -> DeliveryError {
    DeliveryError { retryable: true, ..failed(&error) }
}

fn io_failed(error: io::Error) -> DeliveryError {
    DeliveryError::retryable(FAILED, format!("Connection error: {}", chain(&error)))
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
