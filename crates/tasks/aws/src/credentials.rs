//! The keys for AWS: those of the configuration, or else those that the tools of AWS would find.

use super::profile::Profile;
use super::signature::Keys;
use super::{Api, Settings, element};
use crate::Environment;
use http_client::{FORM, fetch};
use jiff::{Timestamp, ToSpan};
use limits::Failure;
use reqwest::{Client, RequestBuilder, Url};
use serde::Deserialize;
use tokio::sync::Mutex;

const METADATA: &str = "http://169.254.169.254";
const CONTAINER_METADATA: &str = "http://169.254.170.2";

pub const STS: Api = Api { service: "sts", version: "2011-06-15", url_variable: "AWS_ENDPOINT_URL_STS" };

/// Keys are renewed this many minutes before they expire.
const RENEWAL_MARGIN_MINUTES: i64 = 5;

pub struct Credentials {
    settings: Settings,
    environment: Box<Environment>,
    of_role: Cache,
}

/// The keys of a role, and when they expire.
#[derive(Default)]
pub struct Cache(Mutex<Option<(Keys, Timestamp)>>);

impl Cache {
    /// Awaits `renewal` only if the keys are about to expire.
    pub async fn get(&self, renewal: impl Future<Output = Result<RoleKeys, String>>) -> Result<Keys, String> {
        let mut known = self.0.lock().await;
        if let Some((keys, end)) = &*known
            && *end - RENEWAL_MARGIN_MINUTES.minutes() > Timestamp::now()
        {
            return Ok(keys.clone());
        }

        let of_role = renewal.await?;
        let access_key = of_role.access_key_id;
        let secret_key = of_role.secret_access_key;
        let keys = Keys { access_key, secret_key, session_token: of_role.token };

        // Keys with an unreadable expiry are not cached.
        *known = of_role.expiration.parse().ok().map(|end| (keys.clone(), end));
        Ok(keys)
    }
}

/// The keys of a role, from STS or from the metadata service of an instance or container.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct RoleKeys {
    access_key_id: String,
    secret_access_key: String,
    token: String,
    /// In RFC 3339.
    expiration: String,
}

impl RoleKeys {
    pub fn from_sts(response: Result<String, Failure>) -> Result<RoleKeys, String> {
        let xml = response.map_err(String::from)?;
        let get = |name: &str| {
            let value = element(&xml, name).ok_or_else(|| format!("the response from STS has no {name}"));
            value.map(|value| value.trim().to_owned())
        };

        Ok(RoleKeys {
            access_key_id: get("AccessKeyId")?,
            secret_access_key: get("SecretAccessKey")?,
            token: get("SessionToken")?,
            expiration: get("Expiration")?,
        })
    }
}

impl Credentials {
    pub fn new(settings: Settings, environment: Box<Environment>) -> Credentials {
        Credentials { settings, environment, of_role: Cache::default() }
    }

    pub fn sts_url(&self) -> Result<Url, String> {
        STS.url(&self.settings.region, &*self.environment)
    }

    fn variable(&self, name: &str) -> Option<String> {
        (self.environment)(name).filter(|value| !value.is_empty())
    }

    fn is_true(&self, variable: &str) -> bool {
        self.variable(variable).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    pub async fn get(&self, client: &Client) -> Result<Keys, String> {
        let Settings { access_key, secret_key, profile, .. } = &self.settings;
        if !access_key.is_empty() {
            let access_key = access_key.clone();
            let secret_key = secret_key.clone();
            return Ok(Keys { access_key, secret_key, ..Keys::default() });
        }

        if !profile.is_empty() {
            return self
                .of_profile(profile)?
                .ok_or_else(|| format!("there are no keys of profile {profile:?}"));
        }

        let variables = (self.variable("AWS_ACCESS_KEY_ID"), self.variable("AWS_SECRET_ACCESS_KEY"));
        if let (Some(access_key), Some(secret_key)) = variables {
            let session_token = self.variable("AWS_SESSION_TOKEN").unwrap_or_default();
            return Ok(Keys { access_key, secret_key, session_token });
        }

        let of_profile = match self.variable("AWS_PROFILE").filter(|name| name != "default") {
            Some(name) => self.of_profile(&name).map_err(|why| format!("AWS_PROFILE: {why}"))?,
            // The default profile is optional.
            None => self.of_profile("default").ok().flatten(),
        };

        if let Some(keys) = of_profile {
            return Ok(keys);
        }
        self.of_role.get(self.of_environment(client)).await
    }

    async fn of_environment(&self, client: &Client) -> Result<RoleKeys, String> {
        match self.variable("AWS_WEB_IDENTITY_TOKEN_FILE") {
            // A failure must not fall through to the node's role, which is another identity.
            Some(path) => {
                let assumed = self.assume_role(client, &path).await;
                assumed.map_err(|why| format!("cannot assume the role of the web identity: {why}"))
            }
            None => self.of_role(client).await.map_err(|why| {
                format!("there are no keys for AWS in the configuration, in AWS_ACCESS_KEY_ID or in ~/.aws/credentials, and no role has any: {why}")
            }),
        }
    }

    /// The keys of a profile. `None` if it leaves the credentials to a role of the environment.
    fn of_profile(&self, name: &str) -> Result<Option<Keys>, String> {
        let home = self.variable("HOME").unwrap_or_else(|| "/root".to_owned());
        let read = |path: Option<String>, file: &str| {
            let path = path.unwrap_or_else(|| format!("{home}/.aws/{file}"));
            files::read_text(&path, files::BYTES_MAX).map_err(|error| format!("cannot read {path}: {error}"))
        };
        let credentials = read(self.variable("AWS_SHARED_CREDENTIALS_FILE"), "credentials");
        let config = read(self.variable("AWS_CONFIG_FILE"), "config").unwrap_or_default();
        let Some(profile) = Profile::find(name, credentials.as_deref().unwrap_or_default(), &config) else {
            let cause = credentials.err().map_or_default(|why| format!(": {why}"));
            return Err(format!("there is no profile {name:?}{cause}"));
        };

        match (profile.keys(), profile.unsupported()) {
            (None, Some(setting)) => Err(format!(
                "the profile {name:?} uses {setting}, which is not supported: use access keys, a web identity, or the role of a container or instance"
            )),
            (keys, _) => Ok(keys),
        }
    }

    /// Exchanges the token in a file, which Kubernetes rotates, for the keys of a role. The request is not signed.
    async fn assume_role(&self, client: &Client, path: &str) -> Result<RoleKeys, String> {
        let role = self.variable("AWS_ROLE_ARN").ok_or("AWS_ROLE_ARN is not set")?;
        let session = self.variable("AWS_ROLE_SESSION_NAME").unwrap_or_else(|| "farad".to_owned());
        let token = files::read_text(path, files::BYTES_MAX);
        let token = token.map_err(|error| format!("cannot read {path}: {error}"))?;
        let url = self.sts_url()?;

        let parameters =
            [("RoleArn", &*role), ("RoleSessionName", &*session), ("WebIdentityToken", token.trim())];
        let form = STS.form(&url, "AssumeRoleWithWebIdentity", &parameters);
        let response = fetch(client.post(url).header("Content-Type", FORM).body(form)).await?;
        RoleKeys::from_sts(super::text(&response))
    }

    async fn of_role(&self, client: &Client) -> Result<RoleKeys, String> {
        let relative = self.variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
        let relative = relative.map(|path| format!("{CONTAINER_METADATA}{path}"));
        if let Some(url) = relative.or_else(|| self.variable("AWS_CONTAINER_CREDENTIALS_FULL_URI")) {
            let file = self.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
            let token = file.and_then(|path| files::read_text(path, files::BYTES_MAX).ok());
            let token =
                token.or_else(|| self.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN")).unwrap_or_default();
            return parse(&fetch_metadata(client.get(url).header("Authorization", token.trim())).await?);
        }

        if self.is_true("AWS_EC2_METADATA_DISABLED") {
            return Err("AWS_EC2_METADATA_DISABLED is set".to_owned());
        }

        let server =
            self.variable("AWS_EC2_METADATA_SERVICE_ENDPOINT").unwrap_or_else(|| METADATA.to_owned());
        let server = server.trim_end_matches('/');

        let token = client.put(format!("{server}/latest/api/token"));
        let token = match fetch_metadata(token.header("X-aws-ec2-metadata-token-ttl-seconds", "60")).await {
            Err(why) if self.is_true("AWS_EC2_METADATA_V1_DISABLED") => return Err(why),
            // Version 1 needs no token. In a container, the hop limit may drop the response that has one.
            token => token.ok(),
        };

        let roles = format!("{server}/latest/meta-data/iam/security-credentials/");
        let get = |url: &str| match &token {
            Some(token) => fetch_metadata(client.get(url).header("X-aws-ec2-metadata-token", token)),
            None => fetch_metadata(client.get(url)),
        };
        let role = get(&roles).await?;
        parse(&get(&format!("{roles}{}", role.trim())).await?)
    }
}

fn parse(text: &str) -> Result<RoleKeys, String> {
    serde_json::from_str(text).map_err(|error| format!("the keys of the role cannot be read: {error}"))
}

async fn fetch_metadata(request: RequestBuilder) -> Result<String, String> {
    let response = fetch(request).await?;
    match response.status {
        200 => Ok(String::from_utf8_lossy(&response.body).into_owned()),
        status => Err(format!("the metadata service returned {status}")),
    }
}
