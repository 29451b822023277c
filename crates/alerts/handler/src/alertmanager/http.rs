//! Integrations that send HTTP requests, and their `http_config`.

use super::Sender;
use super::group::Group;
use super::settings::Settings;
use crate::transport::TransportSettings;
use crate::web::{Request, Rules, Web, basic, by_status};
use crate::{DeliveryError, Retry};
use alert_types::Delivery;
use http_client::oauth::{Assertion, Grant, MARGIN};
use http_client::{Connection, Proxy, Tls, Versions};
use reqwest::Url;
use reqwest::header::{HeaderName, HeaderValue};
use routing::Section;
use routing::secrets::HIDDEN;
use serde_json::Value;

pub(super) struct Service {
    /// See [`Sender::kind`].
    pub kind: &'static str,
    /// With the secrets, it identifies the receiver whose rate limit applies.
    pub url: String,
    /// Strings that are redacted from errors.
    pub secrets: Vec<String>,
    pub refusal: fn(&Value) -> Option<DeliveryError>,
    pub rules: Rules,
}

impl Service {
    pub fn new(kind: &'static str, url: &str, secrets: &[&str]) -> Service {
        let secrets = secrets.iter().map(|secret| (*secret).to_owned()).collect();
        Service { kind, url: url.to_owned(), secrets, refusal: by_status, rules: Rules::default() }
    }

    /// `request` makes the first request of a notification, without any effect.
    pub fn sender(
        self,
        s: &Settings<'_>,
        request: impl Fn(&Group<'_>) -> Result<Option<Request>, DeliveryError> + Send + Sync + 'static,
    ) -> Sender {
        self.sender_with(s.transport(), request)
    }

    pub fn sender_with(
        self,
        transport: TransportSettings,
        request: impl Fn(&Group<'_>) -> Result<Option<Request>, DeliveryError> + Send + Sync + 'static,
    ) -> Sender {
        let Service { kind, url, secrets, refusal, rules } = self;
        Sender {
            kind,
            connect: Box::new(move |services, context| {
                let request = Box::new(move |delivery: &Delivery, retry: &Retry| {
                    request(&context.group(delivery, retry)?)
                });
                Web { section: kind, enabled: true, tls: Tls::default(), secrets, request, refusal }
                    .connect(services, rules, transport, &url)
            }),
        }
    }
}

impl Settings<'_> {
    /// The integration's `http_config`, or else the global one.
    pub fn transport(&self) -> TransportSettings {
        let parent = if self.own.value("http_config").is_some() { &self.own } else { self.global };
        let http = parent.section("http_config");

        if http.flag("enable_http2") == Some(true) {
            http.ignore("enable_http2", "notifications are sent with HTTP/1.1");
        }

        let connection = Connection {
            ignores_redirects: http.flag("follow_redirects") == Some(false),
            ..connection(&http)
        };
        let oauth = http.value("oauth2").map(|_| oauth(&http.section("oauth2")));
        TransportSettings { connection, headers: headers(&http), oauth, timeout: self.duration("timeout") }
    }

    /// For an integration that sets `Authorization` itself.
    pub fn ignore_credentials(&self, why: &str) {
        self.ignore_in_http_config(&["authorization", "basic_auth", "bearer_token", "oauth2"], why);
    }

    /// Concerns only the integration's own section, because others may need the keys in the global one.
    pub fn ignore_in_http_config(&self, keys: &[&str], why: &str) {
        let http = self.own.section("http_config");
        http.ignore_all(keys, why);
        // `transport` reports the unknown keys.
        http.accept_all();
    }
}

fn headers(http: &Section<'_>) -> Vec<(String, String)> {
    let login = http.section("basic_auth");
    let authorization = http.section("authorization");
    let user = login.text("username");
    let password = login.text("password").unwrap_or_default();
    let scheme = authorization.filled("type").unwrap_or_else(|| "Bearer".to_owned());

    let token = authorization.filled("credentials").or(http.filled("bearer_token"));
    if user.is_some() && token.is_some() {
        http.warn(&[], "it has both basic_auth and a token; the token is ignored");
    }
    if user.is_none() {
        login.ignore("password", "it needs username");
    }
    if token.is_none() {
        authorization.ignore("type", "it needs credentials");
    }
    if authorization.filled("credentials").is_some() {
        http.ignore("bearer_token", "authorization.credentials replaces it");
    }

    let credentials =
        user.map(|user| basic(&user, &password)).or(token.map(|token| format!("{scheme} {token}")));
    let mut headers = Vec::from_iter(credentials.map(|value| ("Authorization".to_owned(), value)));
    let named = http.section("http_headers");
    for name in named.keys() {
        let header = named.section(name);
        let values = ["values", "secrets"].into_iter().filter_map(|key| header.strings(key)).flatten();
        headers.extend(values.map(|value| (name.to_owned(), value)));
    }

    check_headers(http, &headers);
    headers
}

fn check_headers(section: &Section<'_>, headers: &[(String, String)]) {
    for (name, value) in headers {
        if HeaderName::try_from(name).is_err() || HeaderValue::try_from(value).is_err() {
            section.report(&[], format_args!("the header {name:?} has an invalid name or value"));
        }
    }
}

fn connection(section: &Section<'_>) -> Connection {
    let (tls, versions) = tls(&section.section("tls_config"));
    Connection { tls, versions, proxy: proxy(section), ignores_redirects: false }
}

fn proxy(section: &Section<'_>) -> Proxy {
    let exceptions = section.text("no_proxy").unwrap_or_default();
    let named = section.section("proxy_connect_header");
    let values = |name| named.strings(name).into_iter().flatten().map(move |value| (name.to_owned(), value));
    let headers: Vec<_> = named.keys().flat_map(values).collect();
    check_headers(section, &headers);

    let uses_environment = section.flag("proxy_from_environment");
    let Some(url) = section.filled("proxy_url") else {
        if !exceptions.is_empty() || !headers.is_empty() {
            section.report(&[], "no_proxy and proxy_connect_header need proxy_url");
        }
        return if uses_environment == Some(false) { Proxy::None } else { Proxy::FromEnvironment };
    };

    section.ignore("proxy_from_environment", "proxy_url replaces it");
    if url != HIDDEN
        && !Url::parse(&url).is_ok_and(|url| ["http", "https", "socks5", "socks5h"].contains(&url.scheme()))
    {
        section.report(&["proxy_url"], "expected an http, https or socks5 URL");
    }
    Proxy::Url { url, exceptions, headers }
}

pub(super) fn tls(section: &Section<'_>) -> (Tls, Versions) {
    let [ca, cert, key] = ["ca", "cert", "key"].map(|key| {
        let inline = section.filled(key);
        let path = section.filled(&format!("{key}_file"));
        if inline.as_ref().is_some_and(|pem| pem != HIDDEN && !pem.contains("-----BEGIN")) {
            section.report(&[key], "expected text in PEM form");
        }
        if inline.is_some() {
            section.ignore(&format!("{key}_file"), &format!("{key} replaces it"));
        }
        inline.or(path).unwrap_or_default()
    });

    let minor = |key| {
        section.parsed(key, |text| {
            let minor = ["TLS10", "TLS11", "TLS12", "TLS13"].iter().position(|name| *name == text);
            minor.ok_or_else(|| "expected TLS10, TLS11, TLS12 or TLS13".to_owned())
        })
    };

    if matches!(minor("min_version"), Some(0 | 1)) {
        section.ignore("min_version", "TLS 1.2 is the oldest supported version");
    }

    let versions = match (minor("min_version").unwrap_or(2), minor("max_version").unwrap_or(3)) {
        (..=2, 3) => Versions::All,
        (..=2, 2) => Versions::Only12,
        (3, 3) => Versions::Only13,
        _ => {
            section.report(&["max_version"], "it permits neither TLS 1.2 nor TLS 1.3");
            Versions::All
        }
    };

    let server_name = section.text("server_name").unwrap_or_default();
    (
        Tls {
            ca,
            cert,
            key,
            server_name,
            insecure_skip_verify: section.flag("insecure_skip_verify").unwrap_or(false),
        },
        versions,
    )
}

fn oauth(section: &Section<'_>) -> (Grant, Connection) {
    let parameters = section.section("endpoint_params");
    let grant = Grant {
        setting: "token_url",
        url: section.required("token_url"),
        id: section.required("client_id"),
        secret: section.text("client_secret").unwrap_or_default().into(),
        scopes: section.strings("scopes").unwrap_or_default(),
        parameters: parameters
            .keys()
            .filter_map(|name| Some((name.to_owned(), parameters.text(name)?)))
            .collect(),
        in_form: false,
        margin: MARGIN,
        assertion: assertion(section),
    };
    (grant, connection(section))
}

fn assertion(section: &Section<'_>) -> Option<Assertion> {
    let algorithm =
        section.filled("signature_algorithm").unwrap_or_else(|| Assertion::ALGORITHMS[0].to_owned());
    if !Assertion::ALGORITHMS.contains(&algorithm.as_str()) {
        section.report(&["signature_algorithm"], "expected RS256, RS384 or RS512");
    }

    let mut claims = section.value("claims").and_then(Value::as_object).cloned().unwrap_or_default();
    for (key, claim) in [("iss", "iss"), ("audience", "aud")] {
        claims.extend(section.filled(key).map(|text| (claim.to_owned(), text.into())));
    }

    let key_id = section.filled("client_certificate_key_id");
    section.value("client_certificate_key");
    match section.filled("grant_type").as_deref() {
        None | Some("client_credentials") => {
            section.ignore_all(
                &[
                    "client_certificate_key",
                    "client_certificate_key_id",
                    "signature_algorithm",
                    "iss",
                    "audience",
                    "claims",
                ],
                &format!("it needs the grant_type {}", Assertion::GRANT_TYPE),
            );
            None
        }
        Some(Assertion::GRANT_TYPE) => {
            section.ignore("client_secret", "this grant_type uses client_certificate_key");
            Some(Assertion { key: section.required("client_certificate_key"), key_id, algorithm, claims })
        }
        Some(_) => {
            section.report(
                &["grant_type"],
                format_args!("expected client_credentials or {}", Assertion::GRANT_TYPE),
            );
            None
        }
    }
}
