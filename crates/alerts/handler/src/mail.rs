//! The pool of connections to the mail server, which all handlers share, and the SMTP transaction. lettre's own
//! transport gives up at the first refused recipient, so this uses its connections directly.

pub(crate) mod addresses;
mod connect;
mod server;
mod stream;

pub(crate) use server::{Security, Server};

use crate::error::FAILED;
use crate::http::{Clients, chain};
use crate::{BuildError, DeliveryError, FailureCause};
use config::Config;
use connect::Connector;
use lettre::Address;
use lettre::transport::smtp;
use lettre::transport::smtp::client::AsyncSmtpConnection as Connection;
use lettre::transport::smtp::commands::{Data, Mail, Rcpt, Rset};
use lettre::transport::smtp::extension::{Extension, MailBodyParameter, MailParameter};
use parking_lot::Mutex;
use std::sync::{Arc, Once, OnceLock, Weak};
use std::time::{Duration, Instant};
use tokio::time::timeout;

const IDLE_CONNECTIONS_MAX: usize = 4;
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// An idle connection that does not respond within this time is replaced.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

/// Cheap to clone.
#[derive(Clone, Default)]
pub struct Mailer(Arc<OnceLock<Arc<Pool>>>);

impl Mailer {
    /// The pool connects with the first message.
    pub(crate) fn pool(&self, config: &Config, clients: &Clients) -> Result<Arc<Pool>, BuildError> {
        if let Some(pool) = self.0.get() {
            return Ok(pool.clone());
        }
        let pool = Pool::new(Server::configured(config)?, clients, config.smtp.idle_timeout)?;
        Ok(self.0.get_or_init(|| pool).clone())
    }
}

impl std::fmt::Debug for Mailer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Mailer").finish_non_exhaustive()
    }
}

pub(crate) struct Pool {
    connector: Connector,
    idle_timeout: Duration,
    /// With the time of their last use.
    idle: Mutex<Vec<(Connection, Instant)>>,
    reaper: Once,
}

impl Pool {
    /// An `idle_timeout` of zero stands for the default.
    pub fn new(server: Server, clients: &Clients, idle_timeout: Duration) -> Result<Arc<Pool>, BuildError> {
        Ok(Arc::new(Pool {
            connector: Connector::new(server, clients)?,
            idle_timeout: if idle_timeout.is_zero() { IDLE_TIMEOUT } else { idle_timeout },
            idle: Mutex::default(),
            reaper: Once::new(),
        }))
    }

    pub fn server(&self) -> &Server {
        &self.connector.server
    }

    pub async fn session(self: &Arc<Self>) -> Result<Session<'_>, DeliveryError> {
        self.reaper.call_once(|| drop(tokio::spawn(close_idle(Arc::downgrade(self), self.idle_timeout))));
        let idle = self.idle.lock().pop();
        // RSET also ends a transaction that failed.
        if let Some((mut connection, _)) = idle
            && matches!(timeout(PROBE_TIMEOUT, connection.command(Rset)).await, Ok(Ok(_)))
        {
            return Ok(Session { pool: self, connection });
        }
        Ok(Session { pool: self, connection: self.connector.connect().await? })
    }
}

async fn close_idle(pool: Weak<Pool>, idle_timeout: Duration) {
    loop {
        tokio::time::sleep((idle_timeout / 2).max(Duration::from_millis(100))).await;
        let Some(pool) = pool.upgrade() else { return };
        let expired: Vec<_> =
            pool.idle.lock().extract_if(.., |(_, used)| used.elapsed() >= idle_timeout).collect();
        for (mut connection, _) in expired {
            let _ = timeout(PROBE_TIMEOUT, connection.abort()).await;
        }
    }
}

/// A connection that is ready for one message.
pub(crate) struct Session<'a> {
    pool: &'a Pool,
    connection: Connection,
}

/// The recipients that did not get a message, each with the reason.
pub(crate) type Rejections = Vec<(Address, DeliveryError)>;

impl Session<'_> {
    /// Whether the server can handle the address at all.
    pub fn supports(&self, address: &Address) -> bool {
        is_ascii(address) || self.connection.server_info().supports_feature(Extension::SmtpUtfEight)
    }

    /// Sends the message to the recipients that the server accepts. After an error, nobody has it.
    pub async fn send(
        mut self,
        from: &Address,
        to: &[Address],
        message: &[u8],
    ) -> Result<Rejections, DeliveryError> {
        let refused = self.transaction(from, to, message).await?;
        let surplus = {
            let mut idle = self.pool.idle.lock();
            idle.push((self.connection, Instant::now()));
            (idle.len() > IDLE_CONNECTIONS_MAX).then(|| idle.remove(0))
        };

        if let Some((mut connection, _)) = surplus {
            tokio::spawn(async move { timeout(PROBE_TIMEOUT, connection.abort()).await });
        }
        Ok(refused)
    }

    async fn transaction(
        &mut self,
        from: &Address,
        to: &[Address],
        message: &[u8],
    ) -> Result<Rejections, DeliveryError> {
        let offers = |extension| self.connection.server_info().supports_feature(extension);
        let mut parameters = Vec::new();
        if offers(Extension::SmtpUtfEight) && !(message.is_ascii() && to.iter().all(is_ascii)) {
            parameters.push(MailParameter::SmtpUtfEight);
        }
        if offers(Extension::EightBitMime) && !message.is_ascii() {
            parameters.push(MailParameter::Body(MailBodyParameter::EightBitMime));
        }

        self.connection
            .command(Mail::new(Some(from.clone()), parameters))
            .await
            .map_err(|error| failed(&error))?;

        let mut refused = Vec::new();
        for address in to {
            match self.connection.command(Rcpt::new(address.clone(), Vec::new())).await {
                Ok(_) => {}
                Err(error) if matches!(code(&error), None | Some(421 | 530)) => return Err(failed(&error)),
                Err(error) => refused.push((address.clone(), failed(&error))),
            }
        }

        if refused.len() < to.len() {
            self.connection.command(Data).await.map_err(|error| failed(&error))?;

            // Every release has ended its messages with an empty line.
            let message = [message, b"\r\n"].concat();
            self.connection.message(&message).await.map_err(|error| match failed(&error) {
                error if error.retryable => error,
                error => error.caused_by(FailureCause::Content),
            })?;
        }
        Ok(refused)
    }
}

fn is_ascii(address: &Address) -> bool {
    address.user().is_ascii() && address.domain().is_ascii()
}

fn code(error: &smtp::Error) -> Option<u16> {
    error.status().map(u16::from)
}

fn failed(error: &smtp::Error) -> DeliveryError {
    let failed = DeliveryError::retryable(FAILED, chain(error));
    match code(error) {
        Some(421) => failed.caused_by(FailureCause::RateLimit),
        // The server requires a login or TLS. Notifications wait until the configuration provides it.
        Some(530) => failed,
        _ => DeliveryError { retryable: !error.is_permanent(), ..failed },
    }
}
