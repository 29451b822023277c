//! Old and unusual certificates, presented by `openssl s_server`.

use http_client::Tls;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};

const NAME: &str = "-addext subjectAltName=DNS:localhost";

/// Makes `NAME.pem` and `NAME.key`. Returns false if openssl fails.
fn make(directory: &Path, name: &str, options: &str) -> bool {
    let arguments = format!(
        "req -x509 -config /dev/null -nodes -days 1 -subj /CN=localhost -out {name}.pem -keyout {name}.key {options}"
    );
    let made = Command::new("openssl").args(arguments.split_whitespace()).current_dir(directory).output();
    made.is_ok_and(|made| made.status.success())
}

struct Server(Child);

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// The error of a request to a server with a certificate, or an empty string.
async fn request(directory: &Path, name: &str, server_options: &str, tls: &Tls) -> String {
    let arguments = format!(
        "s_server -www -accept 127.0.0.1:0 -cipher DEFAULT@SECLEVEL=0 -cert {name}.pem -key {name}.key {server_options}"
    );
    let mut command = Command::new("openssl");
    command
        .args(arguments.split_whitespace())
        .current_dir(directory)
        .stdout(Stdio::piped())
        .stderr(Stdio::null());
    let mut server = Server(command.spawn().expect("openssl starts"));

    let mut lines = BufReader::new(server.0.stdout.take().expect("a pipe")).lines().map_while(Result::ok);
    let port =
        lines.find_map(|line| Some(line.strip_prefix("ACCEPT 127.0.0.1:")?.to_owned())).expect("it listens");

    match http_client::client(tls, None) {
        Ok(client) => {
            let response = client.get(format!("https://localhost:{port}/")).send().await;
            response.err().map_or_default(|error| http_client::root_cause(&error))
        }
        Err(error) => error.to_string(),
    }
}

#[tokio::test]
async fn a_certificate_works_or_its_error_has_the_cause_and_the_remedy() {
    let directory = tempfile::tempdir().expect("a directory");
    let directory = directory.path();
    if !make(directory, "ca", "-newkey rsa:2048 -addext basicConstraints=CA:TRUE -subj /CN=authority") {
        return test_support::skip("there is no openssl: apt-get install openssl");
    }

    // Version 1 needs an option from OpenSSL 3.2 on.
    let signed = "-CA ca.pem -CAkey ca.key";
    let version_1 = |option| make(directory, "version-1", &format!("-newkey rsa:2048 {signed} {option}"));
    assert!(version_1("-x509v1") || version_1(""));

    for (name, options) in [
        ("good", format!("-newkey rsa:2048 {NAME}")),
        ("sha-1", format!("-newkey rsa:2048 -sha1 {NAME}")),
        ("nameless", "-newkey rsa:2048 -addext basicConstraints=CA:FALSE".to_owned()),
        (
            "authority",
            "-newkey rsa:2048 -addext subjectAltName=DNS:localhost -addext basicConstraints=CA:TRUE"
                .to_owned(),
        ),
        ("rsa-1024", format!("-newkey rsa:1024 {NAME}")),
        ("p-521", format!("-newkey ec -pkeyopt ec_paramgen_curve:P-521 {NAME}")),
    ] {
        assert!(make(directory, name, &format!("{options} {signed}")), "{name}");
    }

    let path = |name: &str, extension| directory.join(name).with_extension(extension).display().to_string();
    let verifying = Tls { ca: path("ca", "pem"), ..Tls::default() };
    let trusting = Tls { insecure_skip_verify: true, ..Tls::default() };

    for (name, cause, works_as_own) in [
        ("good", "", true),
        ("version-1", "X.509 version 1", true),
        ("sha-1", "SHA-1", true),
        ("nameless", "no subject alternative name", true),
        ("authority", "marked as an authority", true),
        ("rsa-1024", "fewer than 2048 bits", false),
        ("p-521", "P-521", false),
    ] {
        let check = |error: String, works: bool| {
            let is_explained = error.contains(cause) && error.contains("openssl req");
            assert!(if works { error.is_empty() } else { is_explained }, "{name}: {error}");
        };
        let own = Tls { cert: path(name, "pem"), key: path(name, "key"), ..verifying.clone() };

        check(request(directory, name, "", &verifying).await, cause.is_empty());
        check(request(directory, name, "", &trusting).await, true);
        check(request(directory, "good", "-Verify 1", &own).await, works_as_own);
    }
}
