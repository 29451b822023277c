//! The connections to the mail server. All handlers share them.

use config::tables::Smtp;
use lettre::address::Envelope;
use lettre::transport::smtp::authentication::Credentials;
use lettre::transport::smtp::client::{Tls, TlsParameters};
use lettre::transport::smtp::{Error, PoolConfig};
use lettre::{AsyncSmtpTransport, AsyncTransport, Message, Tokio1Executor};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

pub(crate) type Transport = AsyncSmtpTransport<Tokio1Executor>;

/// The port on which mail servers speak TLS from the first byte.
const TLS_PORT: i64 = 465;
const CONNECTIONS_MAX: u32 = 4;
const COMMAND_TIMEOUT: Duration = Duration::from_secs(20);
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// Cheap to clone.
#[derive(Clone, Default)]
pub struct Mailer(Arc<OnceLock<Result<Transport, String>>>);

impl Mailer {
    /// Connects with the first message. Must be called in the runtime, where the idle connections are closed.
    pub(crate) fn transport(&self, table: &Smtp) -> Result<&Transport, &str> {
        self.0.get_or_init(|| transport(table)).as_ref().map_err(String::as_str)
    }
}

impl std::fmt::Debug for Mailer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Mailer").finish_non_exhaustive()
    }
}

fn transport(table: &Smtp) -> Result<Transport, String> {
    let tls = TlsParameters::builder(table.host.clone())
        .dangerous_accept_invalid_certs(table.no_verify)
        .dangerous_accept_invalid_hostnames(table.no_verify)
        .build_rustls()
        .map_err(|error| format!("cannot prepare TLS for the mail server: {error}"))?;
    let (has_password, is_local) =
        (!table.username.is_empty(), ["localhost", "127.0.0.1", "::1"].contains(&table.host.as_str()));
    let tls = match table.port {
        TLS_PORT => Tls::Wrapper(tls),
        // A password never goes over a network in plain text.
        _ if has_password && !is_local => Tls::Required(tls),
        _ => Tls::Opportunistic(tls),
    };
    let idle_timeout = if table.idle_timeout.is_zero() { IDLE_TIMEOUT } else { table.idle_timeout };
    let pool = PoolConfig::new().max_size(CONNECTIONS_MAX).idle_timeout(idle_timeout);
    let mut builder = Transport::builder_dangerous(&table.host)
        .port(u16::try_from(table.port).map_err(|_| format!("invalid port {} in [smtp]", table.port))?)
        .tls(tls)
        .timeout(Some(COMMAND_TIMEOUT))
        .pool_config(pool);
    if has_password {
        builder = builder.credentials(Credentials::new(table.username.clone(), table.password.clone()));
    }
    Ok(builder.build())
}

/// Sends a message. An address that the server refuses does not keep the others from being told.
pub(crate) async fn send(transport: &Transport, message: &Message) -> Result<(), Error> {
    let (envelope, text) = (message.envelope(), message.formatted());
    let refused = match transport.send_raw(envelope, &text).await {
        Err(error) if error.is_permanent() && envelope.to().len() > 1 => error,
        result => return result.map(|_| ()),
    };
    let mut arrived = false;
    for receiver in envelope.to() {
        let Ok(single) = Envelope::new(envelope.from().cloned(), vec![receiver.clone()]) else { continue };
        match transport.send_raw(&single, &text).await {
            Ok(_) => arrived = true,
            Err(error) => {
                tracing::warn!(address = %receiver, err = %error, "an e-mail was not delivered to one of its recipients")
            }
        }
    }
    if arrived { Ok(()) } else { Err(refused) }
}
