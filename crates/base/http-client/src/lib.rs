//! HTTP clients for everything that Farad calls: certificates, proxies, access tokens, and error messages.

mod blocked;
mod connection;
mod der;
mod fetched;
mod identity;
mod link_local;
mod listed;
pub mod oauth;
mod pool;
mod proxy;
pub mod reachability;
mod sending;
mod text;
mod tls;
mod unsupported;

pub use blocked::{Refusal, block, check_link_local, resolve_receiver};
pub use connection::{Connection, Proxy};
pub use fetched::{FetchedResponse, fetch};
pub use files::{Secret, SettingError};
pub use identity::identity;
pub use link_local::{allow_configured_hosts, allow_link_local, is_link_local};
pub use pool::RenewingClient;
pub use proxy::environment_proxy;
pub use sending::{send, send_idempotent, send_idempotent_to_receiver, send_to_receiver};
pub use text::{FORM, basic, chain, clip, error_message, form};
pub use tls::{Tls, Versions, crypto_provider, install_crypto_provider};
pub use unsupported::with_handshake_advice;

use blocked::{Resolver, Target};
use reqwest::redirect::{Action, Attempt, Policy};
use reqwest::{Client, ClientBuilder, Response, header};
use std::error::Error;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

const AGENT: &str = concat!("Farad/", env!("CARGO_PKG_VERSION"));
/// The longest wait that a receiver may ask for.
const RETRY_AFTER_MAX: Duration = Duration::from_hours(1);

/// The header of every outgoing request. By it, Farad's API tells a local client from a task or handler that calls the API.
pub const OUTBOUND: header::HeaderName = header::HeaderName::from_static("x-farad-outbound");

const REDIRECTS_MAX: usize = 10;

/// Makes a client whose requests fail when the server is silent for `silence_max`. The error names the file that
/// cannot be used.
pub fn client(tls: &Tls, silence_max: Option<Duration>) -> Result<Client, SettingError> {
    let mut builder = builder(tls.config()?, Target::Configured, redirects(Target::Configured));
    if let Some(silence_max) = silence_max {
        builder = builder.read_timeout(silence_max);
    }
    Ok(finish(builder)?)
}

/// Makes a client that notices early when a server becomes [unreachable](reachability), even on an open connection.
/// The client refuses link-local addresses, provided that its requests are sent with [`send_to_receiver`].
pub fn client_for_receivers(connection: &Connection) -> Result<Client, String> {
    let redirects = if connection.ignores_redirects { Policy::none() } else { redirects(Target::Receiver) };
    let tls = connection.tls.config_for(connection.versions)?;
    let builder = connection.proxy.configure(builder(tls, Target::Receiver, redirects))?;
    #[cfg(target_os = "linux")]
    let builder = builder.tcp_user_timeout(reachability::TIMEOUT);
    finish(builder.connector_layer(tower::util::MapFutureLayer::new(reachability::limit_http)))
}

/// Makes a client for requests without a body. It follows all redirects. `proxy` is a URL, or empty to use the
/// environment (`HTTPS_PROXY`).
pub fn get_client(tls: &Tls, proxy: &str) -> Result<Client, SettingError> {
    let redirects = Policy::custom(|attempt| follow(attempt, Target::Configured));
    let mut builder = builder(tls.config()?, Target::Configured, redirects);
    if !proxy.is_empty() {
        let wrong = |error| format!("the proxy's URL {proxy:?}: {}", root_cause(&error));
        builder = builder.no_proxy().proxy(reqwest::Proxy::all(proxy).map_err(wrong)?);
    }
    Ok(finish(builder)?)
}

/// Makes a client that returns redirects as they are.
pub fn client_without_redirects(tls: &Tls) -> Result<Client, SettingError> {
    Ok(finish(builder(tls.config()?, Target::Configured, Policy::none()))?)
}

fn builder(mut config: rustls::ClientConfig, target: Target, redirects: Policy) -> ClientBuilder {
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    let mut builder = proxy::configure(pool::configure(Client::builder()))
        .user_agent(AGENT)
        .default_headers(header::HeaderMap::from_iter([(OUTBOUND, header::HeaderValue::from_static("1"))]))
        // Names of headers as Kapacitor writes them: simple receivers compare them letter by letter.
        .http1_title_case_headers()
        .redirect(redirects)
        // The path of the URL that was redirected may be a secret.
        .referer(false)
        .tcp_keepalive(Duration::from_secs(30))
        .connect_timeout(Duration::from_secs(30))
        .tls_backend_preconfigured(config);

    if let Some(resolver) = Resolver::if_needed(target) {
        builder = builder.dns_resolver(Arc::new(resolver));
    }
    builder
}

fn finish(builder: ClientBuilder) -> Result<Client, String> {
    builder.build().map_err(|error| format!("cannot make an HTTP client: {}", root_cause(&error)))
}

/// Makes a client for a server behind a Unix socket, such as Docker's. The hosts in its URLs have no meaning.
pub fn socket_client(path: &Path) -> Result<Client, String> {
    install_crypto_provider();
    // It never needs the certificates of the system, which may have none.
    finish(
        pool::configure(Client::builder()).user_agent(AGENT).no_proxy().unix_socket(path).tls_certs_only([]),
    )
}

/// Follows only redirects that preserve the method and the body. After a 301 or 302, a POST would become a GET
/// without a body, whose response would be taken for that of the POST.
fn redirects(target: Target) -> Policy {
    Policy::custom(move |attempt| match attempt.status().as_u16() {
        307 | 308 if attempt.previous().len() <= REDIRECTS_MAX => follow(attempt, target),
        _ => attempt.stop(),
    })
}

fn follow(attempt: Attempt<'_>, target: Target) -> Action {
    if let Err(refusal) = target.check_url(attempt.url()) {
        return attempt.error(refusal);
    }
    match attempt.previous().len() {
        0..=REDIRECTS_MAX => attempt.follow(),
        _ => attempt.error("too many redirects"),
    }
}

/// The text of the innermost error: `Connection refused` rather than `error sending request`.
pub fn root_cause(error: &dyn Error) -> String {
    let mut cause = error;
    while let Some(source) = cause.source() {
        cause = source;
    }
    with_handshake_advice(cause.to_string())
}

/// How long the receiver asks to wait before the next attempt, in seconds or as a date.
pub fn retry_after(response: &Response) -> Option<Duration> {
    let wait = match text_in(response, header::RETRY_AFTER)?.parse() {
        Ok(seconds) => Duration::try_from_secs_f64(seconds).ok()?,
        Err(_) => {
            // The receiver's clock may differ from ours.
            let now = date_in(response, header::DATE).unwrap_or_else(SystemTime::now);
            date_in(response, header::RETRY_AFTER)?.duration_since(now).unwrap_or_default()
        }
    };
    Some(wait.min(RETRY_AFTER_MAX))
}

/// The time in a header, if it has one.
pub fn date_in(response: &Response, name: header::HeaderName) -> Option<SystemTime> {
    httpdate::parse_http_date(text_in(response, name)?).ok()
}

fn text_in(response: &Response, name: header::HeaderName) -> Option<&str> {
    Some(response.headers().get(name)?.to_str().ok()?.trim())
}

/// The whole body. Fails when it has more than `bytes_max` bytes.
pub async fn body(mut response: Response, bytes_max: usize) -> Result<Vec<u8>, String> {
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(|error| root_cause(&error))? {
        body.extend_from_slice(&chunk);
        if body.len() > bytes_max {
            return Err(format!("the response has more than {bytes_max} bytes"));
        }
    }
    Ok(body)
}

/// The first `bytes_max` bytes of the body, or fewer if the connection breaks.
pub async fn beginning(mut response: Response, bytes_max: usize) -> Vec<u8> {
    let mut body = Vec::new();
    while let Ok(Some(chunk)) = response.chunk().await {
        let remaining = bytes_max.saturating_sub(body.len());
        body.extend_from_slice(&chunk[..chunk.len().min(remaining)]);
        if body.len() >= bytes_max {
            break;
        }
    }
    body
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustls::server::WebPkiClientVerifier;
    use rustls::{RootCertStore, ServerConfig};
    use std::sync::Arc;
    use tempfile::TempDir;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;
    use tokio_rustls::TlsAcceptor;

    type Signed = rcgen::CertifiedKey<rcgen::KeyPair>;

    fn certificate() -> Signed {
        rcgen::generate_simple_self_signed(["localhost".to_owned()]).expect("a certificate")
    }

    fn file(directory: &TempDir, name: &str, text: &str) -> String {
        let path = directory.path().join(name);
        std::fs::write(&path, text).expect("it is written");
        path.to_str().expect("a path in UTF-8").to_owned()
    }

    #[test]
    fn files_are_checked() {
        let directory = tempfile::tempdir().expect("a directory");
        let other = file(&directory, "other", "text");
        let cert = file(&directory, "cert", &certificate().cert.pem());
        for (ca, cert, key, expected) in [
            (&*other, "", "", "other holds no certificate authority"),
            ("/none", "", "", "cannot read /none: No such file"),
            ("", &*cert, "", "must be given together"),
            ("", &cert, &other, "as a certificate and its key"),
        ] {
            let tls = Tls { ca: ca.into(), cert: cert.into(), key: key.into(), ..Tls::default() };
            let error = client(&tls, None).expect_err("a bad file");
            assert!(error.to_string().contains(expected), "{error}");
        }
    }

    /// Serves TLS to clients that present the certificate `client`.
    async fn serve(server: &Signed, client: &Signed) -> String {
        let provider = Arc::new(crypto_provider());
        let mut clients = RootCertStore::empty();
        clients.add(client.cert.der().clone()).expect("a certificate");

        let verifier = WebPkiClientVerifier::builder_with_provider(clients.into(), provider.clone())
            .build()
            .expect("a verifier");
        let key = server.signing_key.serialize_der().try_into().expect("a key");
        let config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .expect("versions")
            .with_client_cert_verifier(verifier)
            .with_single_cert(vec![server.cert.der().clone()], key);
        let acceptor = TlsAcceptor::from(Arc::new(config.expect("a valid pair")));
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let port = listener.local_addr().expect("an address").port();

        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let Ok(mut stream) = acceptor.accept(stream).await else { continue };
                let _ = stream.read(&mut [0; 1024]).await;
                let _ = stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n").await;
                let _ = stream.shutdown().await;
            }
        });
        format!("https://localhost:{port}")
    }

    /// As `openssl req -x509` makes one.
    fn marked_as_authority(name: &str) -> Signed {
        let mut params = rcgen::CertificateParams::new([name.to_owned()]).expect("a name");
        params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
        let signing_key = rcgen::KeyPair::generate().expect("a key");
        Signed { cert: params.self_signed(&signing_key).expect("a certificate"), signing_key }
    }

    #[tokio::test]
    async fn a_listed_certificate_is_trusted_under_its_name() {
        let own = certificate();
        let directory = tempfile::tempdir().expect("a directory");
        let cert = file(&directory, "cert", &own.cert.pem());
        let key = file(&directory, "key", &own.signing_key.serialize_pem());
        let [server, same_name, other_name] =
            ["localhost", "localhost", "elsewhere"].map(marked_as_authority);

        for (server, listed, good) in
            [(&server, &server, true), (&server, &same_name, false), (&other_name, &other_name, false)]
        {
            let ca = file(&directory, "ca", &listed.cert.pem());
            let tls = Tls { ca, cert: cert.clone(), key: key.clone(), ..Tls::default() };
            let url = serve(server, &own).await;
            let response = client(&tls, None).expect("good files").get(&url).send().await;
            assert_eq!(response.is_ok(), good, "{response:?}");
        }
    }

    #[tokio::test]
    async fn a_client_uses_the_current_content_of_its_files() {
        let directory = tempfile::tempdir().expect("a directory");
        // The modification times differ even where the file system's clock is coarse.
        let replace = |name: &str, text: &str, generation: u64| {
            let path = file(&directory, name, text);
            let modified = SystemTime::UNIX_EPOCH + Duration::from_secs(generation);
            std::fs::File::open(&path).and_then(|file| file.set_modified(modified)).expect("it exists");
            path
        };
        let install = |server: &Signed, own: &Signed, generation| Tls {
            ca: replace("ca", &server.cert.pem(), generation),
            cert: replace("cert", &own.cert.pem(), generation),
            key: replace("key", &own.signing_key.serialize_pem(), generation),
            ..Tls::default()
        };
        let [old_server, old, new_server, new] = std::array::from_fn(|_| certificate());
        let wants_old = serve(&old_server, &old).await;
        let wants_new = serve(&new_server, &new).await;

        let client = client(&install(&old_server, &old, 1), None).expect("good files");
        let accepted = async || {
            [client.get(&wants_old).send().await.is_ok(), client.get(&wants_new).send().await.is_ok()]
        };
        assert_eq!(accepted().await, [true, false]);

        replace("key", &new.signing_key.serialize_pem(), 2);
        replace("ca", "", 2);
        assert_eq!(accepted().await, [true, false], "the files are half replaced");

        install(&new_server, &new, 3);
        assert_eq!(accepted().await, [false, true]);
    }

    #[tokio::test]
    async fn both_sides_show_certificates() {
        let server = certificate();
        let own = certificate();
        let url = serve(&server, &own).await;
        let directory = tempfile::tempdir().expect("a directory");

        let tls = Tls {
            ca: file(&directory, "ca", &server.cert.pem()),
            cert: file(&directory, "cert", &own.cert.pem()),
            key: file(&directory, "key", &own.signing_key.serialize_pem()),
            ..Tls::default()
        };
        let unknown = Tls { ca: tls.cert.clone(), ..tls.clone() };
        let anonymous = Tls { cert: String::new(), key: String::new(), ..tls.clone() };

        let trusting = Tls { insecure_skip_verify: true, ..unknown.clone() };
        let named = Tls { server_name: "localhost".to_owned(), ..tls.clone() };
        let misnamed = Tls { server_name: "db1".to_owned(), ..tls.clone() };
        for (tls, good) in [
            (tls, true),
            (unknown, false),
            (anonymous, false),
            (trusting, true),
            (named, true),
            (misnamed, false),
        ] {
            let response = client(&tls, None).expect("good files").get(&url).send().await;
            assert_eq!(response.is_ok(), good, "{tls:?}: {response:?}");
        }
    }
}
