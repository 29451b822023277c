//! Converts the `ssl-*` settings to a rustls configuration.

use crate::unsupported::explain;
use crate::{identity, listed};
use files::SettingError;
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{
    CryptoProvider, WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature,
};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::{ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use rustls_platform_verifier::Verifier;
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

/// The `ssl-*` settings of a section. `ca`, `cert` and `key` are paths of PEM files, inline PEM, or empty.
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

        match (self.cert.is_empty(), self.key.is_empty()) {
            (true, true) => return Ok(builder.with_no_client_auth()),
            (false, false) => {}
            _ => return Err("a client certificate and its key must be given together".into()),
        }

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
        Ok(builder.with_client_cert_resolver(identity(cert, &key).map_err(unusable)?))
    }

    /// `None` if the system has no certificate authorities, and no others are given.
    fn certificate_check(
        &self,
        provider: Arc<CryptoProvider>,
    ) -> Result<Option<CertificateCheck>, SettingError> {
        let mut check = CertificateCheck {
            authorities: None,
            listed: Vec::new(),
            name: None,
            provider: provider.clone(),
        };

        if self.insecure_skip_verify {
            return Ok(Some(check));
        }

        if self.ca.is_empty() {
            let Ok(system) = Verifier::new(provider) else { return Ok(None) };
            check.authorities = Some(Arc::new(system));
            // The system's verifier reads this file too, and ignores it if it is unusable.
            let named = std::env::var("SSL_CERT_FILE").ok();
            check.listed = named.and_then(|path| certificates(&path).ok()).unwrap_or_default();
        } else {
            check.listed = certificates(&self.ca)?;
            let mut roots = RootCertStore::empty();
            roots.add_parsable_certificates(check.listed.iter().cloned());
            let listed = WebPkiServerVerifier::builder_with_provider(roots.into(), provider).build();
            let listed = listed
                .map_err(|_| format!("{} holds no certificate authority in PEM form", label(&self.ca)))?;
            check.authorities = Some(listed);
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

/// Checks the certificate of a server, and that the server has its key.
#[derive(Debug)]
struct CertificateCheck {
    /// `None` accepts any certificate.
    authorities: Option<Arc<dyn ServerCertVerifier>>,
    /// The certificates of the CA file, which a server may also present as its own.
    listed: Vec<CertificateDer<'static>>,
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
        if self.authorities.is_none() {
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
        let Some(authorities) = &self.authorities else { return Ok(ServerCertVerified::assertion()) };
        let name = self.name.as_ref().unwrap_or(name);
        let verified = match authorities.verify_server_cert(cert, intermediates, name, ocsp, now) {
            Err(error) if self.listed.contains(cert) => {
                listed::verify(cert, name, error).map(|()| ServerCertVerified::assertion())
            }
            verified => verified,
        };
        verified.map_err(|error| explain(error, cert, intermediates.iter().chain(&self.listed)))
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
        if self.authorities.is_none() {
            schemes.push(SignatureScheme::ECDSA_NISTP521_SHA512);
        }
        schemes
    }
}
