//! Converts the `ssl-*` settings to a rustls configuration, whose handshakes use the current content of the files.

use crate::unsupported::explain;
use crate::{identity, listed};
use files::SettingError;
use files::certificates::Reloader;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{ResolvesClientCert, Resumption, WebPkiServerVerifier};
use rustls::crypto::{
    CryptoProvider, WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature,
};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use rustls_platform_verifier::Verifier;
use std::path::PathBuf;
use std::sync::Arc;

/// The cryptography of TLS connections.
#[expect(deprecated, reason = "ring has no post-quantum key exchange, but aws-lc needs a larger C toolchain")]
pub fn crypto_provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

/// Sets the provider for libraries that configure TLS themselves, unless one is set already.
pub fn install_crypto_provider() {
    let _ = crypto_provider().install_default();
}

/// The `ssl-*` settings of a section. `ca`, `cert` and `key` are paths of PEM files, inline PEM, or empty. A file that
/// changes is reloaded for the next connection, and while it is unusable its last content stays.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tls {
    /// Certificate authorities to trust in place of the system's.
    pub ca: String,
    /// The client certificate and its key.
    pub cert: String,
    pub key: String,
    /// Accept any certificate. Insecure.
    pub insecure_skip_verify: bool,
    /// The name that the server's certificate must have, if it is not the host of the URL.
    pub server_name: String,
}

/// The versions of TLS that a client offers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Versions {
    #[default]
    All,
    Only12,
    Only13,
}

impl Tls {
    /// The error names the file that cannot be used.
    pub fn config(&self) -> Result<ClientConfig, SettingError> {
        self.config_for(Versions::All)
    }

    pub fn config_for(&self, versions: Versions) -> Result<ClientConfig, SettingError> {
        let provider = Arc::new(crypto_provider());
        let versions = match versions {
            Versions::All => rustls::DEFAULT_VERSIONS,
            Versions::Only12 => &[&rustls::version::TLS12][..],
            Versions::Only13 => &[&rustls::version::TLS13][..],
        };

        let builder = ClientConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(versions)
            .map_err(|error| error.to_string())?;
        let builder = match self.certificate_check(provider)? {
            Some(check) => builder.dangerous().with_custom_certificate_verifier(Arc::new(check)),
            // The machine can still connect without TLS.
            None => builder.with_root_certificates(RootCertStore::empty()),
        };

        let mut config = match (self.cert.is_empty(), self.key.is_empty()) {
            (true, true) => builder.with_no_client_auth(),
            (false, false) => {
                let own = ClientCertificate(self.reloader(&[&self.cert, &self.key], Tls::own_certificate)?);
                builder.with_client_cert_resolver(Arc::new(own))
            }
            _ => return Err("a client certificate and its key must be given together".into()),
        };

        // A resumed session exchanges no certificates, and would keep the replaced ones in force.
        if !paths(&[&self.ca, &self.cert, &self.key]).is_empty() {
            config.resumption = Resumption::disabled();
        }
        Ok(config)
    }

    /// Calls `load` now, and again after a change of the files among `sources`.
    fn reloader<T>(
        &self,
        sources: &[&str],
        load: impl Fn(&Tls) -> Result<T, SettingError> + Send + Sync + 'static,
    ) -> Result<Reloader<T, SettingError>, SettingError> {
        let tls = self.clone();
        Reloader::new("outgoing connections", paths(sources), move || load(&tls)).map(Reloader::eager)
    }

    fn own_certificate(&self) -> Result<Arc<SingleCertAndKey>, SettingError> {
        let unusable = |error: String| {
            format!(
                "cannot use {} and {} as a certificate and its key: {error}",
                label(&self.cert),
                label(&self.key)
            )
        };

        let cert = certificates(&self.cert)?;
        let key = read(&self.key)?;
        let key = PrivateKeyDer::from_pem_slice(&key).map_err(|error| unusable(error.to_string()))?;
        Ok(identity(cert, &key).map_err(unusable)?)
    }

    /// `None` if the system has no certificate authorities, and no others are given.
    fn certificate_check(
        &self,
        provider: Arc<CryptoProvider>,
    ) -> Result<Option<CertificateCheck>, SettingError> {
        let mut check = CertificateCheck { trust: None, name: None, provider: provider.clone() };
        if self.insecure_skip_verify {
            return Ok(Some(check));
        }

        if self.ca.is_empty() {
            let Ok(system) = self.reloader(&[], move |_| Trust::of_system(provider.clone())) else {
                return Ok(None);
            };
            check.trust = Some(system);
        } else {
            check.trust = Some(self.reloader(&[&self.ca], move |tls| Trust::of(&tls.ca, provider.clone()))?);
        }

        if !self.server_name.is_empty() {
            let name = ServerName::try_from(self.server_name.clone());
            let name =
                name.map_err(|_| format!("ssl-server-name {:?} is not a host name", self.server_name))?;
            check.name = Some(name);
        }
        Ok(Some(check))
    }
}

fn certificates(path: &str) -> Result<Vec<CertificateDer<'static>>, SettingError> {
    let pem = read(path)?;
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&pem).collect();
    all.map_err(|error| format!("{} is not a PEM file: {error}", label(path)).into())
}

fn is_inline(source: &str) -> bool {
    source.contains("-----BEGIN")
}

fn paths(sources: &[&str]) -> Vec<PathBuf> {
    sources.iter().filter(|source| !source.is_empty() && !is_inline(source)).map(PathBuf::from).collect()
}

/// Names a source in errors. Inline PEM is not quoted, because it may be a private key.
fn label(source: &str) -> &str {
    if is_inline(source) { "the inline PEM" } else { source }
}

/// Reads a PEM setting of [`Tls`], which is a path or inline PEM.
fn read(path: &str) -> Result<Vec<u8>, SettingError> {
    if is_inline(path) {
        return Ok(path.into());
    }
    files::read_pem(path).map_err(|error| SettingError::from(error).context(format!("cannot read {path}")))
}

#[derive(Debug)]
struct ClientCertificate(Reloader<Arc<SingleCertAndKey>, SettingError>);

impl ResolvesClientCert for ClientCertificate {
    fn resolve(&self, issuers: &[&[u8]], schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.0.current().resolve(issuers, schemes)
    }

    fn has_certs(&self) -> bool {
        true
    }
}

/// The certificates that a client trusts.
struct Trust {
    authorities: Arc<dyn ServerCertVerifier>,
    /// The certificates of the CA file, which a server may also present as its own.
    listed: Vec<CertificateDer<'static>>,
}

impl Trust {
    fn of_system(provider: Arc<CryptoProvider>) -> Result<Trust, SettingError> {
        let authorities = Arc::new(Verifier::new(provider).map_err(|error| error.to_string())?);
        // The system's verifier reads this file too, and ignores it if it is unusable.
        let named = std::env::var("SSL_CERT_FILE").ok();
        let listed = named.and_then(|path| certificates(&path).ok()).unwrap_or_default();
        Ok(Trust { authorities, listed })
    }

    fn of(ca: &str, provider: Arc<CryptoProvider>) -> Result<Trust, SettingError> {
        let listed = certificates(ca)?;
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(listed.iter().cloned());
        let authorities = WebPkiServerVerifier::builder_with_provider(roots.into(), provider)
            .build()
            .map_err(|_| format!("{} holds no certificate authority in PEM form", label(ca)))?;
        Ok(Trust { authorities, listed })
    }
}

/// Checks the certificate of a server, and that the server has its key.
#[derive(Debug)]
struct CertificateCheck {
    /// `None` accepts any certificate.
    trust: Option<Reloader<Trust, SettingError>>,
    /// The name that the certificate must have in place of the host.
    name: Option<ServerName<'static>>,
    provider: Arc<CryptoProvider>,
}

impl CertificateCheck {
    /// Checks that the server has the key of its certificate. Where any certificate is accepted, that proves nothing.
    fn check_key(
        &self,
        cert: &CertificateDer<'_>,
        verify: impl FnOnce(&WebPkiSupportedAlgorithms) -> Result<HandshakeSignatureValid, Error>,
    ) -> Result<HandshakeSignatureValid, Error> {
        if self.trust.is_none() {
            return Ok(HandshakeSignatureValid::assertion());
        }
        verify(&self.provider.signature_verification_algorithms)
            .map_err(|error| explain(error, cert, std::iter::empty()))
    }
}

impl ServerCertVerifier for CertificateCheck {
    fn verify_server_cert(
        &self,
        cert: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let Some(trust) = &self.trust else { return Ok(ServerCertVerified::assertion()) };
        let trust = trust.current();
        let name = self.name.as_ref().unwrap_or(name);
        let verified = match trust.authorities.verify_server_cert(cert, intermediates, name, ocsp, now) {
            Err(error) if trust.listed.contains(cert) => {
                listed::verify(cert, name, error).map(|()| ServerCertVerified::assertion())
            }
            verified => verified,
        };
        verified.map_err(|error| explain(error, cert, intermediates.iter().chain(&trust.listed)))
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.check_key(cert, |algorithms| verify_tls12_signature(message, cert, dss, algorithms))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.check_key(cert, |algorithms| verify_tls13_signature(message, cert, dss, algorithms))
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        let mut schemes = self.provider.signature_verification_algorithms.supported_schemes();
        if self.trust.is_none() {
            schemes.push(SignatureScheme::ECDSA_NISTP521_SHA512);
        }
        schemes
    }
}
