//! Mutual TLS with certificates from files, which are loaded again when they change, and what it has in common with
//! `secret_tls`.

use super::Error;
use super::hello::{DIFFERENT_SECRET, Reason, Refusal};
use files::SettingError;
use files::certificates::{self, Reloader};
use rustls::client::{Resumption, verify_server_name};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::server::{NoServerSessionStorage, ParsedCertificate, WebPkiClientVerifier};
use rustls::{CertificateError, ClientConfig, RootCertStore, ServerConfig};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// ALPN protocol. TLS itself refuses peers that offer another one.
const PROTOCOL: &[u8] = b"farad-peer";

/// Paths of PEM files for mutual TLS. The certificate must be valid for both a server and a client,
/// and hold the member's name (the host part of its advertised address) among its alternative
/// names.
#[derive(Clone, Debug)]
pub struct TlsFiles {
    /// Authorities that sign members' certificates; nobody else's are accepted.
    pub ca: PathBuf,
    /// This member's certificate, followed by intermediate ones.
    pub cert: PathBuf,
    pub key: PathBuf,
}

pub struct Configs {
    pub server: Arc<ServerConfig>,
    pub client: Arc<ClientConfig>,
}

impl Configs {
    /// Both sides require the ALPN `protocol`.
    pub fn new(mut server: ServerConfig, mut client: ClientConfig, protocol: &[u8]) -> Configs {
        server.alpn_protocols = vec![protocol.to_vec()];
        client.alpn_protocols = vec![protocol.to_vec()];

        // A resumed session would outlive a certificate that has expired or been replaced.
        server.session_storage = Arc::new(NoServerSessionStorage {});
        server.send_tls13_tickets = 0;
        client.resumption = Resumption::disabled();
        Configs { server: Arc::new(server), client: Arc::new(client) }
    }
}

#[expect(deprecated, reason = "ring has no post-quantum key exchange, but aws-lc needs a larger C toolchain")]
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

pub type Tls = Reloader<Configs, Error>;

pub fn load(files: TlsFiles) -> Result<Tls, Error> {
    let paths = vec![files.ca.clone(), files.cert.clone(), files.key.clone()];
    Reloader::new("the peer port", paths, move || configs(&files))
}

fn configs(files: &TlsFiles) -> Result<Configs, Error> {
    let roots = Arc::new(roots(&files.ca)?);
    let chain = certificates(&files.cert, "ssl-cert")?;
    let key = certificates::key(&files.key).map_err(|why| unusable(&files.key, "ssl-key", why))?;
    let provider = provider();
    let server = server(roots.clone(), chain.clone(), key.clone_key(), provider.clone())?;
    let client = client(roots, chain, key, provider)?;
    Ok(Configs::new(server, client, PROTOCOL))
}

fn server(
    roots: Arc<RootCertStore>,
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    provider: Arc<CryptoProvider>,
) -> Result<ServerConfig, Error> {
    let verifier = WebPkiClientVerifier::builder_with_provider(roots, provider.clone())
        .build()
        .map_err(|why| Error::Certificate(why.to_string()))?;
    ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13])
        .and_then(|builder| builder.with_client_cert_verifier(verifier).with_single_cert(chain, key))
        .map_err(|why| Error::Certificate(why.to_string()))
}

fn client(
    roots: Arc<RootCertStore>,
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    provider: Arc<CryptoProvider>,
) -> Result<ClientConfig, Error> {
    ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13])
        .and_then(|builder| builder.with_root_certificates(roots).with_client_auth_cert(chain, key))
        .map_err(|why| Error::Certificate(why.to_string()))
}

fn roots(path: &Path) -> Result<RootCertStore, Error> {
    let mut roots = RootCertStore::empty();
    for certificate in certificates(path, "ssl-ca")? {
        roots.add(certificate).map_err(|why| unusable(path, "ssl-ca", why.to_string().into()))?;
    }
    Ok(roots)
}

fn certificates(path: &Path, key: &'static str) -> Result<Vec<CertificateDer<'static>>, Error> {
    certificates::chain(path).map_err(|why| unusable(path, key, why))
}

fn unusable(path: &Path, key: &'static str, why: SettingError) -> Error {
    Error::File { path: path.to_owned(), key, why }
}

/// Checks that a certificate is for a host name or IP address. TLS has verified its signatures
/// before.
pub fn names(certificate: &CertificateDer<'_>, name: &str) -> Result<(), String> {
    let wanted = ServerName::try_from(name).map_err(|_| format!("{name:?} is no host name"))?;
    ParsedCertificate::try_from(certificate)
        .and_then(|certificate| verify_server_name(&certificate, &wanted))
        .map_err(|_| format!("its certificate is not for {name}"))
}

/// Why TLS refused the other side, or was refused by it. `None` if a second try may succeed.
pub fn refusal(error: &io::Error) -> Option<Refusal> {
    use rustls::AlertDescription as Alert;

    let error = error.get_ref()?.downcast_ref::<rustls::Error>()?;
    match error {
        rustls::Error::InvalidCertificate(CertificateError::ApplicationVerificationFailure)
        | rustls::Error::AlertReceived(Alert::AccessDenied) => {
            Some(Refusal::new(Reason::Secret, DIFFERENT_SECRET))
        }
        rustls::Error::NoApplicationProtocol | rustls::Error::AlertReceived(Alert::NoApplicationProtocol) => {
            let why = "only one side has certificates: set [rpc] tls-enabled on all members, or on none";
            Some(Refusal::new(Reason::Certificate, why))
        }
        rustls::Error::InvalidMessage(rustls::InvalidMessage::InvalidContentType) => {
            let why = "it does not speak TLS: that is no member's RPC port, or the member needs an upgrade";
            Some(Refusal::new(Reason::Version, why))
        }
        rustls::Error::AlertReceived(Alert::CloseNotify | Alert::InternalError | Alert::UserCanceled) => None,
        rustls::Error::AlertReceived(_)
        | rustls::Error::InvalidCertificate(_)
        | rustls::Error::NoCertificatesPresented
        | rustls::Error::PeerIncompatible(_)
        | rustls::Error::InvalidMessage(_) => Some(Refusal::new(Reason::Certificate, error.to_string())),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
    use tempfile::TempDir;

    fn write(dir: &TempDir) -> CertificateDer<'static> {
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let authority = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
        let key = KeyPair::generate().unwrap();
        let params = CertificateParams::new(["m1.test".to_owned(), "10.0.0.1".to_owned()]).unwrap();
        let certificate = params.signed_by(&key, &authority).unwrap();
        let files = [("ca", authority.pem()), ("cert", certificate.pem()), ("key", key.serialize_pem())];

        for (name, text) in files {
            std::fs::write(dir.path().join(name), text).unwrap();
        }
        certificate.der().clone()
    }

    #[test]
    fn broken_files_are_named() {
        let dir = TempDir::new().unwrap();
        write(&dir);
        let path = |name| dir.path().join(name);
        let load = || load(TlsFiles { ca: path("ca"), cert: path("cert"), key: path("key") });
        assert!(load().is_ok());
        std::fs::write(path("cert"), "half a certif").unwrap();
        assert!(load().is_err_and(|error| error.to_string().contains("[rpc] ssl-cert")));
    }

    #[test]
    fn names_in_certificates() {
        let certificate = write(&TempDir::new().unwrap());
        for (name, expected) in [
            ("m1.test", true),
            ("M1.test", true),
            ("10.0.0.1", true),
            ("10.0.0.2", false),
            ("m2.test", false),
            ("test", false),
            ("", false),
            ("no name", false),
        ] {
            assert_eq!(names(&certificate, name).is_ok(), expected, "{name:?}");
        }

        assert!(names(&CertificateDer::from(vec![1, 2, 3]), "m1.test").is_err());
    }
}
