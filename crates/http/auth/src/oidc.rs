//! An OpenID Connect client: discovery, and the authorization code flow with PKCE.

mod id_token;
mod signatures;
mod transport;

use super::groups::is_valid_name;
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use http_client::SettingError;
use oauth2::basic::{
    BasicErrorResponse, BasicRevocationErrorResponse, BasicTokenIntrospectionResponse, BasicTokenType,
};
use oauth2::url::Url;
use oauth2::{
    AuthType, AuthUrl, AuthorizationCode, ClientId, ClientSecret, CsrfToken, EndpointNotSet, EndpointSet,
    ExtraTokenFields, PkceCodeChallenge, PkceCodeVerifier, RedirectUrl, RequestTokenError, Scope,
    StandardRevocableToken, StandardTokenResponse, TokenResponse, TokenUrl,
};
use parking_lot::Mutex;
use ring::hmac;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use transport::Transport;

/// The path to which the provider redirects the browser.
pub const CALLBACK: &str = "/console/login/callback";

/// How long the provider's discovery document is cached.
const METADATA_TTL: Duration = Duration::from_mins(10);

/// The `oidc-*` keys of `[auth]`.
#[derive(Default)]
pub struct OidcSettings {
    pub issuer: String,
    pub client_id: String,
    pub client_secret: String,
    pub redirect_url: String,
    pub scopes: Vec<String>,
    pub user_claim: String,
    pub groups_claim: String,
    pub allowed_domains: Vec<String>,
    pub ca: String,
}

pub struct Oidc {
    settings: OidcSettings,
    transport: Transport,
    metadata: Mutex<Option<(Instant, Arc<Metadata>)>>,
}

impl std::fmt::Debug for Oidc {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Oidc").field("issuer", &self.settings.issuer).finish_non_exhaustive()
    }
}

/// The provider's discovery document.
#[derive(Deserialize)]
struct Metadata {
    issuer: String,
    authorization_endpoint: Url,
    token_endpoint: Url,
    jwks_uri: Url,
    userinfo_endpoint: Option<Url>,
    #[serde(default)]
    token_endpoint_auth_methods_supported: Vec<String>,
}

#[derive(Debug, Deserialize, Serialize)]
struct IdTokenField {
    id_token: String,
}

impl ExtraTokenFields for IdTokenField {}

type Client<Endpoint> = oauth2::Client<
    BasicErrorResponse,
    StandardTokenResponse<IdTokenField, BasicTokenType>,
    BasicTokenIntrospectionResponse,
    StandardRevocableToken,
    BasicRevocationErrorResponse,
    Endpoint,
    EndpointNotSet,
    EndpointNotSet,
    EndpointNotSet,
    Endpoint,
>;

/// One sign-on in progress. The browser keeps its secret in a cookie, and state, nonce and PKCE verifier are derived from
/// it, so any member can finish what another began.
pub struct Attempt {
    pub secret: String,
}

impl Attempt {
    pub fn random() -> Attempt {
        Attempt { secret: BASE64_URL_SAFE_NO_PAD.encode(rand::random::<[u8; 32]>()) }
    }

    pub fn state(&self) -> String {
        self.derive("state")
    }

    fn nonce(&self) -> String {
        self.derive("nonce")
    }

    fn verifier(&self) -> PkceCodeVerifier {
        PkceCodeVerifier::new(self.derive("verifier"))
    }

    fn derive(&self, purpose: &str) -> String {
        let key = hmac::Key::new(hmac::HMAC_SHA256, self.secret.as_bytes());
        BASE64_URL_SAFE_NO_PAD.encode(hmac::sign(&key, purpose.as_bytes()))
    }
}

/// A user as the provider describes them.
pub struct Identity {
    pub name: String,
    pub groups: Vec<String>,
    /// Entra leaves the groups out if there are more than 200.
    pub has_too_many_groups: bool,
}

impl Identity {
    /// For the error of a user without permissions.
    pub fn describe_groups(&self) -> String {
        const LISTED_MAX: usize = 30;
        match self.groups.len() {
            0 if self.has_too_many_groups => {
                "the provider left out the groups because there are too many: have it send only those of this application".to_owned()
            }
            0 => "the provider sent no groups: check oidc-scopes and oidc-groups-claim".to_owned(),
            count if count > LISTED_MAX => format!("the provider sent {:?} and {} more", &self.groups[..LISTED_MAX], count - LISTED_MAX),
            _ => format!("the provider sent {:?}", self.groups),
        }
    }
}

impl Oidc {
    /// `None` if nothing is configured. Makes no connection: the server must start while the provider is down.
    pub fn new(settings: OidcSettings) -> Result<Option<Oidc>, SettingError> {
        if settings.issuer.is_empty() && settings.client_id.is_empty() {
            return Ok(None);
        }
        if settings.issuer.is_empty() || settings.client_id.is_empty() {
            return Err("auth.oidc-issuer and auth.oidc-client-id must be set together".into());
        }
        if !Url::parse(&settings.issuer).is_ok_and(|url| is_protected(&url)) {
            return Err("auth.oidc-issuer: must be an https URL, or an http URL on loopback".into());
        }

        let is_callback =
            |url: Url| matches!(url.scheme(), "http" | "https") && url.path().ends_with(CALLBACK);
        if !settings.redirect_url.is_empty() && !Url::parse(&settings.redirect_url).is_ok_and(is_callback) {
            return Err(format!(
                "auth.oidc-redirect-url: must be a URL such as https://farad.example{CALLBACK}"
            )
            .into());
        }

        let transport = Transport::new(&settings.ca).map_err(|error| error.context("auth.oidc-ca"))?;
        Ok(Some(Oidc { settings, transport, metadata: Mutex::default() }))
    }

    pub(crate) fn issuer(&self) -> &str {
        &self.settings.issuer
    }

    /// The provider's login page. `origin` is the scheme and host at which the browser reaches this server.
    pub async fn authorization_url(&self, attempt: &Attempt, origin: &str) -> Result<String, String> {
        let client = self.client(&*self.metadata().await?, origin)?;
        let scopes = self.settings.scopes.iter().filter(|scope| *scope != "openid").cloned();
        let (url, _) = client
            .authorize_url(|| CsrfToken::new(attempt.state()))
            .add_scope(Scope::new("openid".to_owned()))
            .add_scopes(scopes.map(Scope::new))
            .add_extra_param("nonce", attempt.nonce())
            .set_pkce_challenge(PkceCodeChallenge::from_code_verifier_sha256(&attempt.verifier()))
            .url();
        Ok(url.into())
    }

    /// Redeems an authorization code. The caller has checked the state.
    pub async fn identify(&self, attempt: &Attempt, origin: &str, code: &str) -> Result<Identity, String> {
        let metadata = self.metadata().await?;
        let client = self.client(&metadata, origin)?;
        let request = client.exchange_code(AuthorizationCode::new(code.to_owned()));
        let tokens = request.set_pkce_verifier(attempt.verifier()).request_async(&self.transport).await;

        // A response that cannot be parsed may contain tokens, so it is not quoted.
        let tokens = tokens.map_err(|error| match error {
            RequestTokenError::ServerResponse(error) => format!("the provider refused the code: {error}"),
            RequestTokenError::Request(error) => error.to_string(),
            _ => "the provider's token endpoint did not return an ID token".to_owned(),
        })?;

        // Sign-ons are rare, and without a cache the provider can rotate its keys at any time.
        let keys: id_token::Keys = self.transport.get(&metadata.jwks_uri, None).await?;
        let OidcSettings { client_id, user_claim, groups_claim, allowed_domains, .. } = &self.settings;
        let expected =
            id_token::ExpectedClaims { issuer: &metadata.issuer, client_id, nonce: &attempt.nonce() };
        let claims = id_token::verify(&tokens.extra_fields().id_token, &keys, &expected)
            .map_err(|error| format!("the ID token is invalid: {error}"))?;

        // Many providers put only the subject into the ID token.
        let mut info = Value::Null;
        let needed =
            [user_claim.as_str(), groups_claim].into_iter().chain(allowed_domains.first().map(|_| "email"));

        if let Some(endpoint) = &metadata.userinfo_endpoint
            && needed.clone().any(|name| claim(&claims, name).is_none())
        {
            info = self.transport.get(endpoint, Some(tokens.access_token().secret().as_str())).await?;
            if info["sub"] != claims["sub"] {
                return Err("the provider's UserInfo response is about another user".to_owned());
            }
        }

        let find = |name: &str| claim(&claims, name).or_else(|| claim(&info, name));
        let name = [user_claim.as_str(), "email", "sub"].into_iter().find_map(|name| find(name)?.as_str());
        let name = name.filter(|name| is_valid_name(name)).ok_or("the provider sent no valid user name")?;
        check_domain(allowed_domains, &metadata.issuer, find)?;

        let groups = match find(groups_claim) {
            Some(Value::Array(groups)) => {
                groups.iter().filter_map(Value::as_str).map(str::to_owned).collect()
            }
            Some(Value::String(group)) => vec![group.clone()],
            _ => Vec::new(),
        };

        let has_too_many_groups =
            claims["_claim_names"].get(groups_claim).is_some() || claims["hasgroups"] == true;
        Ok(Identity { name: name.to_owned(), groups, has_too_many_groups })
    }

    fn client(&self, metadata: &Metadata, origin: &str) -> Result<Client<EndpointSet>, String> {
        let OidcSettings { client_id, client_secret, redirect_url, .. } = &self.settings;
        // A forged Host header gains nothing: the provider accepts only registered redirect URLs.
        let redirect =
            if redirect_url.is_empty() { format!("{origin}{CALLBACK}") } else { redirect_url.clone() };
        let redirect = RedirectUrl::new(redirect).map_err(|_| "the request has no valid Host header")?;
        let supports = |method: &str| {
            metadata.token_endpoint_auth_methods_supported.iter().any(|supported| supported == method)
        };
        let needs_body = supports("client_secret_post") && !supports("client_secret_basic");

        let client = Client::<EndpointNotSet>::new(ClientId::new(client_id.clone()))
            .set_auth_uri(AuthUrl::from_url(metadata.authorization_endpoint.clone()))
            .set_token_uri(TokenUrl::from_url(metadata.token_endpoint.clone()))
            .set_auth_type(if needs_body { AuthType::RequestBody } else { AuthType::BasicAuth })
            .set_redirect_uri(redirect);

        Ok(if client_secret.is_empty() {
            client
        } else {
            client.set_client_secret(ClientSecret::new(client_secret.clone()))
        })
    }

    async fn metadata(&self) -> Result<Arc<Metadata>, String> {
        let cached = self.metadata.lock().clone();
        if let Some((_, metadata)) = cached.filter(|(fetched, _)| fetched.elapsed() < METADATA_TTL) {
            return Ok(metadata);
        }

        let issuer = self.settings.issuer.trim_end_matches('/');
        let url = Url::parse(&format!("{issuer}/.well-known/openid-configuration"));
        let url = url.map_err(|error| error.to_string())?;
        let metadata: Arc<Metadata> = Arc::new(self.transport.get::<Metadata>(&url, None).await?);
        if metadata.issuer.trim_end_matches('/') != issuer {
            return Err(format!(
                "the provider's issuer is {:?}, which is not [auth] oidc-issuer",
                metadata.issuer
            ));
        }

        let endpoints = [&metadata.authorization_endpoint, &metadata.token_endpoint, &metadata.jwks_uri];
        if let Some(url) =
            endpoints.into_iter().chain(&metadata.userinfo_endpoint).find(|url| !is_protected(url))
        {
            return Err(format!("the provider's endpoint {url} does not use https"));
        }

        *self.metadata.lock() = Some((Instant::now(), metadata.clone()));
        Ok(metadata)
    }
}

/// Whether requests to a URL are safe from other hosts on the network.
fn is_protected(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let is_loopback =
        host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
    url.scheme() == "https" || (url.scheme() == "http" && is_loopback)
}

/// Anyone can register a Google account with an address of any domain, so Google names the organization in `hd`.
fn check_domain<'c>(
    allowed: &[String],
    issuer: &str,
    find: impl Fn(&str) -> Option<&'c Value>,
) -> Result<(), String> {
    if allowed.is_empty() {
        return Ok(());
    }
    if find("email_verified").is_some_and(|verified| *verified != true && *verified != "true") {
        return Err("the provider has not verified your e-mail address".to_owned());
    }

    let domain = match issuer.trim_end_matches('/') {
        "https://accounts.google.com" => find("hd").and_then(Value::as_str),
        _ => find("email").and_then(|address| Some(address.as_str()?.rsplit_once('@')?.1)),
    };

    match domain {
        Some(domain)
            if allowed.iter().any(|entry| entry.trim_start_matches('@').eq_ignore_ascii_case(domain)) =>
        {
            Ok(())
        }
        Some(domain) => Err(format!("the domain {domain:?} is not in [auth] oidc-allowed-domains")),
        None => Err("the provider sent no domain, which [auth] oidc-allowed-domains requires".to_owned()),
    }
}

/// The claim with exactly this name, which may be a URL, or else the nested claim that its dots select.
fn claim<'c>(claims: &'c Value, name: &str) -> Option<&'c Value> {
    let nested = || name.split('.').try_fold(claims, |value, key| value.get(key));
    claims.get(name).or_else(nested).filter(|value| !value.is_null())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn incomplete_or_unsafe_settings_are_refused() {
        for (issuer, client_id, redirect_url, expected) in [
            ("https://id.example", "", "", "must be set together"),
            ("http://id.example", "farad", "", "auth.oidc-issuer: must be an https URL"),
            ("https://id.example", "farad", "https://farad.example/", "auth.oidc-redirect-url"),
        ] {
            let issuer = issuer.into();
            let client_id = client_id.into();
            let redirect_url = redirect_url.into();
            let settings = OidcSettings { issuer, client_id, redirect_url, ..OidcSettings::default() };
            let error = Oidc::new(settings).expect_err(expected).to_string();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn only_verified_addresses_of_an_allowed_domain_sign_on() {
        use serde_json::json;

        let own = "https://id.example";
        let google = "https://accounts.google.com";
        for (issuer, claims, is_allowed) in [
            (own, json!({ "email": "ann@Example.com", "email_verified": true }), true),
            (own, json!({ "email": "ann@example.com", "email_verified": false }), false),
            (own, json!({ "email": "\"a@example.com\"@notexample.com" }), false),
            (own, json!({}), false),
            (google, json!({ "email": "ann@example.com", "email_verified": true }), false),
            (google, json!({ "email": "ann@example.com", "hd": "example.com" }), true),
        ] {
            let checked = check_domain(&["example.com".to_owned()], issuer, |name| claim(&claims, name));
            assert_eq!(checked.is_ok(), is_allowed, "{claims}");
        }
    }

    #[test]
    fn claims_are_found_by_name_or_by_path() {
        let claims = serde_json::json!({"https://a.example/groups": 1, "realm_access": {"roles": 2}});
        let found =
            ["https://a.example/groups", "realm_access.roles", "roles"].map(|name| claim(&claims, name));
        assert_eq!(found.map(|value| value?.as_u64()), [Some(1), Some(2), None]);
    }
}
