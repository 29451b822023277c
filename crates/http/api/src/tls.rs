//! TLS for the API.

use files::SettingError;
use files::certificates::{Reloader, chain};
use listeners::Stream;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::{self, PemObject};
use rustls::version::{TLS12, TLS13};
use rustls::{ServerConfig, SupportedCipherSuite, SupportedProtocolVersion};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

/// First byte of a TLS connection.
const TLS_HANDSHAKE: u8 = 22;

/// Longest time until a client has finished its handshake.
pub const HANDSHAKE_MAX: Duration = Duration::from_secs(10);

/// The response to a client that uses plain HTTP. The message is Go's.
const NO_TLS: &[u8] = b"HTTP/1.0 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\nClient sent an HTTP request to an HTTPS server.\n";

/// The certificate of a port, and `[tls]` of the configuration.
#[derive(Clone, Debug, Default)]
pub struct TlsSettings {
    /// The port, for the log.
    pub port: &'static str,
    /// The names of the settings for certificate and key, for errors.
    pub names: [&'static str; 2],
    /// PEM file with the certificate, followed by intermediate ones.
    pub certificate: PathBuf,
    /// PEM file with the key; when empty, the file of the certificate has it.
    pub key: PathBuf,
    /// Names of cipher suites for TLS 1.2; all safe ones when empty.
    pub ciphers: Vec<String>,
    /// Such as `1.2` or `TLS1.3`, or empty.
    pub min_version: String,
    pub max_version: String,
}

/// The certificate of a port, and how it is used.
pub type Tls = Reloader<ServerConfig, SettingError>;

impl TlsSettings {
    /// Reads the files. The error names the setting that cannot be used.
    pub fn load(mut self) -> Result<Tls, SettingError> {
        if self.key.as_os_str().is_empty() {
            self.key.clone_from(&self.certificate);
        }
        let files = vec![self.certificate.clone(), self.key.clone()];
        Reloader::new(self.port, files, move || self.config())
    }

    fn config(&self) -> Result<ServerConfig, SettingError> {
        let certificate = self.certificate.display();
        let [name, key_name] = self.names;
        let unusable = |why: String| format!("cannot use {certificate}: {why}; check {name}");
        let certificates = chain(&self.certificate).map_err(|error| error.map_message(unusable))?;

        let key = PrivateKeyDer::from_pem_file(&self.key).map_err(|error| {
            let message = format!(
                "cannot load the key in {}: {error}; check {key_name}: if it is not set, the key must be in the certificate file",
                self.key.display()
            );
            match error {
                pem::Error::Io(cause) => SettingError::from(cause).map_message(|_| message),
                _ => SettingError::Invalid(message),
            }
        })?;

        let identity = http_client::identity(certificates, &key).map_err(unusable)?;
        let builder = ServerConfig::builder_with_provider(Arc::new(self.provider()?))
            .with_protocol_versions(&self.versions()?)
            .map_err(|error| unusable(error.to_string()))?;

        let mut config = builder.with_no_client_auth().with_cert_resolver(identity);
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(config)
    }

    fn versions(&self) -> Result<Vec<&'static SupportedProtocolVersion>, String> {
        // Every spelling ends in the minor version. Versions before 1.2 are not safe.
        let number = |version: &str, default| {
            version.chars().last().and_then(|last| last.to_digit(10)).unwrap_or(default)
        };
        let min = number(&self.min_version, 2);
        let max = number(&self.max_version, 3);
        let versions = [(2, &TLS12), (3, &TLS13)].into_iter();
        let versions: Vec<_> = versions
            .filter(|(version, _)| (min..=max).contains(version))
            .map(|(_, version)| version)
            .collect();

        if versions.is_empty() {
            return Err("[tls] min-version and max-version leave no version: TLS 1.2 and 1.3 are supported"
                .to_owned());
        }
        Ok(versions)
    }

    /// TLS 1.3 keeps all of its cipher suites, as in Go.
    fn provider(&self) -> Result<CryptoProvider, String> {
        let mut provider = http_client::crypto_provider();
        let name = |suite: &SupportedCipherSuite| format!("{:?}", suite.suite());
        let known: Vec<String> =
            provider.cipher_suites.iter().filter(|suite| suite.tls13().is_none()).map(name).collect();
        let is_known = |cipher: &&String| {
            known.contains(cipher) || cipher.starts_with("TLS_AES_") || cipher.starts_with("TLS_CHACHA20_")
        };

        if let Some(unknown) = self.ciphers.iter().find(|cipher| !is_known(cipher)) {
            return Err(format!("[tls] ciphers: {unknown} is not one of {}", known.join(", ")));
        }

        let is_wanted =
            |suite: &SupportedCipherSuite| suite.tls13().is_some() || self.ciphers.contains(&name(suite));
        provider.cipher_suites.retain(|suite| self.ciphers.is_empty() || is_wanted(suite));
        Ok(provider)
    }
}

/// True if a client uses plain HTTP where TLS is expected. It has then been sent an error.
pub async fn refuse_plain(stream: &mut TcpStream) -> std::io::Result<bool> {
    let mut first = [0];
    if stream.peek(&mut first).await? == 0 || first[0] == TLS_HANDSHAKE {
        return Ok(false);
    }
    stream.write_all(NO_TLS).await?;
    stream.shutdown().await?;
    Ok(true)
}

/// Opens TLS on a connection to another port than that of the API.
pub async fn open_tls(tls: Arc<Tls>, stream: TcpStream) -> std::io::Result<Box<dyn Stream>> {
    let opened = timeout(HANDSHAKE_MAX, accept(&tls, stream)).await;
    Ok(Box::new(opened.map_err(std::io::Error::from)??))
}

pub async fn accept<S: AsyncRead + AsyncWrite + Unpin>(
    tls: &Tls,
    stream: S,
) -> std::io::Result<TlsStream<S>> {
    TlsAcceptor::from(tls.current()).accept(stream).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_and_ciphers() {
        for (min, max, expected) in [
            ("", "", 2),
            ("TLS1.0", "", 2),
            ("1.3", "", 1),
            ("", "TLS1.2", 1),
            ("", "1.1", 0),
            ("1.3", "1.2", 0),
        ] {
            let settings = TlsSettings {
                min_version: min.to_owned(),
                max_version: max.to_owned(),
                ..TlsSettings::default()
            };
            assert_eq!(settings.versions().map_or(0, |versions| versions.len()), expected, "{min} to {max}");
        }

        let all = TlsSettings::default().provider().expect("all of them").cipher_suites.len();
        for (cipher, expected) in [
            ("TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", Some(4)),
            ("TLS_AES_128_GCM_SHA256", Some(3)),
            ("TLS_RSA_WITH_RC4_128_SHA", None),
        ] {
            let settings = TlsSettings { ciphers: vec![cipher.to_owned()], ..TlsSettings::default() };
            assert_eq!(
                settings.provider().ok().map(|provider| provider.cipher_suites.len()),
                expected,
                "{cipher}"
            );
        }
        assert_eq!(all, 9);
    }
}
