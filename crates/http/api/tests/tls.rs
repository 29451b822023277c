//! HTTPS, with a client that trusts one certificate.

use super::fixture::{Fixture, Response, read_all};
use api::{Tls, TlsSettings};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use std::path::Path;
use std::sync::Arc;
use tokio::io::AsyncWriteExt;
use tokio_rustls::TlsConnector;

const PING: &[u8] = b"GET /kapacitor/v1/ping HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";

/// Writes a new certificate and its key. With an empty name for the key, both are in one file.
fn write(directory: &Path, certificate: &str, key: &str) -> CertificateDer<'static> {
    let made = rcgen::generate_simple_self_signed(["localhost".to_owned()]).expect("a certificate");
    let pem = made.cert.pem();
    let secret = made.signing_key.serialize_pem();
    let mut files = vec![(certificate, format!("{pem}{secret}"))];
    if !key.is_empty() {
        files = vec![(certificate, pem.clone()), (key, secret)];
    }

    for (name, text) in files {
        std::fs::write(directory.join(name), text).expect("written");
    }
    CertificateDer::from_pem_slice(pem.as_bytes()).expect("a certificate")
}

async fn ping(server: &Fixture, trusted: &CertificateDer<'static>) -> std::io::Result<Response> {
    let mut roots = RootCertStore::empty();
    roots.add(trusted.clone()).expect("a certificate");
    let provider = Arc::new(http_client::crypto_provider());
    let config = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let config = config.expect("versions").with_root_certificates(roots).with_no_client_auth();
    let name = ServerName::try_from("localhost").expect("a name");
    let mut stream = TlsConnector::from(Arc::new(config)).connect(name, server.connect().await).await?;
    stream.write_all(PING).await?;
    Ok(read_all(stream).await)
}

fn load(directory: &Path, certificate: &str, key: &str) -> Result<Arc<Tls>, String> {
    let path = |name: &str| if name.is_empty() { name.into() } else { directory.join(name) };
    let names = ["[http] https-certificate", "[http] https-private-key"];
    let certificate = path(certificate);
    let key = path(key);
    let settings = TlsSettings { names, certificate, key, ..TlsSettings::default() };
    Ok(Arc::new(settings.load()?))
}

#[tokio::test(flavor = "multi_thread")]
async fn certificates_are_replaced_while_the_server_runs() {
    for key in ["", "key.pem"] {
        let directory = tempfile::tempdir().expect("a directory");
        let first = write(directory.path(), "cert.pem", key);
        let tls = load(directory.path(), "cert.pem", key).expect("a certificate");
        let server = Fixture::start_as(|settings| settings, Some(tls.clone())).await;
        assert_eq!(ping(&server, &first).await.expect("a response").status, 204);

        let second = write(directory.path(), "cert.pem", key);
        tls.reload().expect("a certificate");
        assert!(ping(&server, &first).await.is_err(), "the old one is gone");
        assert_eq!(ping(&server, &second).await.expect("a response").status, 204);

        std::fs::write(directory.path().join("cert.pem"), "half a certif").expect("written");
        assert!(tls.reload().is_err_and(|error| error.to_string().contains("https-certificate")));
        assert_eq!(ping(&server, &second).await.expect("a response").status, 204, "the last good one stays");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn http_on_the_port_of_https_gets_an_error() {
    let directory = tempfile::tempdir().expect("a directory");
    write(directory.path(), "cert.pem", "");
    let tls = load(directory.path(), "cert.pem", "").expect("a certificate");
    let server = Fixture::start_as(|settings| settings, Some(tls)).await;
    let response = server.raw(PING).await;
    assert_eq!(
        (response.status, response.text()),
        (400, "Client sent an HTTP request to an HTTPS server.\n")
    );
}

#[test]
fn invalid_files_are_explained() {
    let directory = tempfile::tempdir().expect("a directory");
    write(directory.path(), "cert.pem", "key.pem");
    write(directory.path(), "other.pem", "other.key");
    for (certificate, key, expected) in [
        ("missing.pem", "", "check [http] https-certificate"),
        ("cert.pem", "", "check [http] https-private-key"),
        ("cert.pem", "other.key", "check [http] https-certificate"),
        ("key.pem", "key.pem", "it holds no certificate"),
    ] {
        let error = load(directory.path(), certificate, key).expect_err("wrong");
        assert!(error.contains(expected), "{certificate} {key}: {error}");
    }
}
