//! Which server certificates the clients trust.

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use std::io::{BufReader, Write};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use test_support::http::Request;

/// Makes `NAME.pem` and `NAME.key`. `None` without openssl.
fn openssl(directory: &Path, name: &str, options: &[&str]) -> Option<PathBuf> {
    let cert = directory.join(format!("{name}.pem"));
    let mut command = Command::new("openssl");
    command.args(["req", "-x509", "-newkey", "rsa:2048", "-nodes"]).args(options);

    let Ok(output) = command.arg("-out").arg(&cert).arg("-keyout").arg(cert.with_extension("key")).output()
    else {
        test_support::skip("there is no openssl: apt-get install openssl");
        return None;
    };
    assert!(output.status.success(), "{output:?}");
    Some(cert)
}

/// Starts an HTTPS server that has no users, and returns its URL.
fn serve(cert: &Path) -> String {
    let key = PrivateKeyDer::from_pem_file(cert.with_extension("key")).expect("a key");
    let chain = vec![CertificateDer::from_pem_file(cert).expect("a certificate")];
    let builder = ServerConfig::builder_with_provider(Arc::new(http_client::crypto_provider()));
    let builder = builder.with_safe_default_protocol_versions().expect("versions");
    let config = builder.with_no_client_auth().with_single_cert(chain, key);
    let config = Arc::new(config.expect("a valid pair"));
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = listener.local_addr().expect("an address").port();

    std::thread::spawn(move || {
        for socket in listener.incoming().flatten() {
            let connection = ServerConnection::new(config.clone()).expect("a connection");
            let mut stream = StreamOwned::new(connection, socket);
            if Request::read(&mut BufReader::new(&mut stream)).is_some() {
                let response =
                    "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 12\r\n\r\n{\"users\":[]}";
                let _ = stream.write_all(response.as_bytes()).and_then(|()| stream.flush());
            }
        }
    });
    format!("https://localhost:{port}")
}

/// Runs both clients with the CA file in each of the three places. Each must succeed, or else print `error`.
fn check(url: &str, ca: &Path, error: Option<&str>) {
    let programs = [
        (env!("CARGO_BIN_EXE_kapacitor"), &["vars"][..]),
        (env!("CARGO_BIN_EXE_kapacitorctl"), &["user", "list"][..]),
    ];

    for (program, arguments) in programs {
        for place in ["-caFile", "KAPACITOR_CA_FILE", "SSL_CERT_FILE"] {
            let mut command = Command::new(program);
            command.env_clear().args(["-url", url]);
            match place {
                "-caFile" => command.arg(place).arg(ca).env("KAPACITOR_CA_FILE", "/overridden"),
                _ => command.env(place, ca),
            };

            let output = command.args(arguments).output().expect("it runs");
            let stderr = String::from_utf8_lossy(&output.stderr);
            assert_eq!(output.status.success(), error.is_none(), "{program} {place} {ca:?}: {stderr}");
            assert!(stderr.contains(error.unwrap_or_default()), "{program} {place} {ca:?}: {stderr}");
        }
    }
}

#[test]
fn a_named_openssl_certificate_is_trusted_for_its_host_only() {
    let directory = tempfile::tempdir().expect("a directory");
    let wrong_name = Some("not valid for name");
    let mut previous: Option<PathBuf> = None;
    for (name, options, error) in [
        ("default", &["-subj", "/O=Example/CN=localhost"][..], None),
        ("san", &["-subj", "/CN=other", "-addext", "subjectAltName=DNS:localhost"][..], None),
        ("other-cn", &["-subj", "/O=localhost/CN=other"][..], Some("no subject alternative name")),
        ("other-san", &["-subj", "/CN=localhost", "-addext", "subjectAltName=DNS:other"][..], wrong_name),
    ] {
        let Some(cert) = openssl(directory.path(), name, options) else { return };
        let url = serve(&cert);
        check(&url, &cert, error);
        if let Some(unrelated) = previous.replace(cert) {
            check(&url, &unrelated, Some("with -caFile"));
        }
    }
}

#[test]
fn a_named_certificate_still_expires() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut params = rcgen::CertificateParams::new(["localhost".to_owned()]).expect("a name");
    params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    params.not_after = rcgen::date_time_ymd(2020, 1, 1);
    let key = rcgen::KeyPair::generate().expect("a key");
    let cert = directory.path().join("expired.pem");
    std::fs::write(&cert, params.self_signed(&key).expect("a certificate").pem()).expect("written");
    std::fs::write(cert.with_extension("key"), key.serialize_pem()).expect("written");
    check(&serve(&cert), &cert, Some("expired"));
}

#[test]
fn a_missing_ca_file_is_named() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_kapacitor"));
    command.env_clear().args(["-url", "https://localhost", "-caFile", "/missing.pem", "version"]);
    let output = command.output().expect("it runs");
    assert_eq!(output.status.code(), Some(4));
    assert!(String::from_utf8_lossy(&output.stderr).contains("cannot read /missing.pem"), "{output:?}");
}
