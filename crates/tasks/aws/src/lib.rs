//! Requests to the query APIs of AWS, such as that of EC2, and signatures for its other APIs. Both use the keys that AWS' own
//! tools would use.

mod credentials;
mod profile;
mod signature;

pub use signature::Post;

use credentials::{Cache, Credentials, RoleKeys, STS};
use http_client::{FORM, FetchedResponse, Tls, fetch};
use jiff::Timestamp;
use limits::Failure;
use reqwest::{Client, Url};
use signature::Keys;

/// The value of an environment variable.
pub type Environment = dyn Fn(&str) -> Option<String> + Send + Sync;

/// Errors with status 400 that are worth retrying.
const TRANSIENT_CODES: [&str; 3] = ["Throttling", "ScalingActivityInProgress", "ResourceContention"];

#[derive(Clone, Debug, Default)]
pub struct Settings {
    pub region: String,
    /// Without keys they are looked for where the tools of AWS look.
    pub access_key: String,
    pub secret_key: String,
    pub profile: String,
}

#[derive(Clone, Copy, Debug)]
pub struct Api {
    /// Its name in hosts and signatures.
    pub service: &'static str,
    pub version: &'static str,
    /// The environment variable that overrides its URL.
    pub url_variable: &'static str,
}

impl Api {
    fn url(&self, region: &str, environment: &Environment) -> Result<Url, String> {
        // Scripts choose regions too. One with a dot or a slash would send credentials to another host.
        if !region.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c)) {
            return Err(format!("{region:?} is not a region such as eu-west-1"));
        }

        let suffix = if region.starts_with("cn-") { "amazonaws.com.cn" } else { "amazonaws.com" };
        let url = [self.url_variable, "AWS_ENDPOINT_URL"].iter().find_map(|name| environment(name));
        let url = url.unwrap_or_else(|| format!("https://{}.{region}.{suffix}/", self.service));
        Url::parse(&url).map_err(|error| format!("{url:?} is not a URL: {error}"))
    }

    /// The body of a request to `url`.
    fn form(&self, url: &Url, action: &str, parameters: &[(&str, &str)]) -> String {
        let mut form = url.clone();
        form.query_pairs_mut().clear().append_pair("Action", action).append_pair("Version", self.version);
        form.query_pairs_mut().extend_pairs(parameters);
        form.query().unwrap_or_default().to_owned()
    }
}

/// A role that is assumed with the credentials of [`Settings`].
#[derive(Clone, Debug)]
pub struct Role {
    pub arn: String,
    /// Empty if the role requires none.
    pub external_id: String,
}

/// An API in one region.
pub struct Aws {
    api: Api,
    url: Url,
    signer: Signer,
}

impl Aws {
    pub fn new(api: Api, settings: Settings, environment: Box<Environment>) -> Result<Aws, String> {
        let url = api.url(&settings.region, &*environment)?;
        Ok(Aws { api, url, signer: Signer::new(settings, environment)? })
    }

    #[must_use]
    pub fn with_client(self, client: Client) -> Aws {
        Aws { signer: Signer { client, ..self.signer }, ..self }
    }

    #[must_use]
    pub fn with_role(self, role: Option<Role>) -> Aws {
        Aws { signer: self.signer.with_role(role), ..self }
    }

    pub fn region(&self) -> &str {
        &self.signer.region
    }

    /// Calls an action, and returns the XML of the response.
    pub async fn call(&self, action: &str, parameters: &[(&str, &str)]) -> Result<String, Failure> {
        let keys = self.signer.keys().await.map_err(Failure::Permanent)?;
        self.signer.post((self.api, &self.url), &keys, action, parameters).await
    }
}

/// Finds and renews the keys for one region, and signs requests with them.
pub struct Signer {
    region: String,
    client: Client,
    credentials: Credentials,
    role: Option<(Role, Cache)>,
}

impl Signer {
    pub fn new(settings: Settings, environment: Box<Environment>) -> Result<Signer, String> {
        Ok(Signer {
            region: settings.region.clone(),
            client: http_client::client(&Tls::default(), None)?,
            credentials: Credentials::new(settings, environment),
            role: None,
        })
    }

    #[must_use]
    pub fn with_role(self, role: Option<Role>) -> Signer {
        Signer { role: role.map(|role| (role, Cache::default())), ..self }
    }

    /// The headers that authenticate a request to a service, such as `aps`.
    pub async fn sign(&self, service: &str, post: Post<'_>) -> Result<Vec<(&'static str, String)>, String> {
        let keys = self.keys().await?;
        let scope = signature::Scope { region: &self.region, service };
        Ok(signature::headers(post, &keys, scope, Timestamp::now()))
    }

    async fn keys(&self) -> Result<Keys, String> {
        let keys = self.credentials.get(&self.client).await?;
        match &self.role {
            Some((role, cache)) => cache.get(self.assume(role, &keys)).await,
            None => Ok(keys),
        }
    }

    async fn assume(&self, role: &Role, keys: &Keys) -> Result<RoleKeys, String> {
        let mut parameters = vec![("RoleArn", &*role.arn), ("RoleSessionName", "farad")];
        if !role.external_id.is_empty() {
            parameters.push(("ExternalId", &*role.external_id));
        }

        let response = self.post((STS, &self.credentials.sts_url()?), keys, "AssumeRole", &parameters).await;
        RoleKeys::from_sts(response).map_err(|why| format!("cannot assume the role {}: {why}", role.arn))
    }

    async fn post(
        &self,
        (api, url): (Api, &Url),
        keys: &Keys,
        action: &str,
        parameters: &[(&str, &str)],
    ) -> Result<String, Failure> {
        let body = api.form(url, action, parameters);
        let mut request = self.client.post(url.clone());
        let to = signature::Scope { region: &self.region, service: api.service };
        let post = Post { url, content_type: FORM, body: body.as_bytes() };
        for (name, value) in signature::headers(post, keys, to, Timestamp::now()) {
            request = request.header(name, value);
        }

        let response = fetch(request.body(body)).await;
        let response = response.map_err(|why| Failure::Transient(format!("{url}: {why}")))?;
        text(&response)
    }
}

fn text(response: &FetchedResponse) -> Result<String, Failure> {
    let text = String::from_utf8_lossy(&response.body).into_owned();
    if response.status == 200 {
        return Ok(text);
    }
    let code = element(&text, "Code").unwrap_or_default();
    let message = format!("{code}: {}", element(&text, "Message").unwrap_or(&text));
    if TRANSIENT_CODES.contains(&code) {
        Err(Failure::Transient(message))
    } else {
        Err(response.failure(&message))
    }
}

/// The text of the first element with that name. These responses are simple enough not to need an XML parser.
pub fn element<'a>(xml: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = xml.split_once(&format!("<{name}>"))?;
    rest.split_once(&format!("</{name}>")).map(|(text, _)| text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_region_cannot_name_another_host() {
        let url = |region| STS.url(region, &|_| None).map(String::from);
        assert_eq!(url("eu-west-1").as_deref(), Ok("https://sts.eu-west-1.amazonaws.com/"));
        assert!(url("other.example/").is_err_and(|why| why.contains("is not a region")));
    }
}
