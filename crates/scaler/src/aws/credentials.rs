//! The keys for AWS: those of the configuration, or else those that the tools of AWS would find.

use super::Settings;
use crate::Environment;
use crate::servers::send;
use jiff::{Timestamp, ToSpan};
use reqwest::{Client, RequestBuilder};
use serde::Deserialize;
use tokio::sync::Mutex;

const METADATA: &str = "http://169.254.169.254";
const CONTAINER_METADATA: &str = "http://169.254.170.2";

/// Minutes before their end in which keys are replaced.
const RENEWED_BEFORE: i64 = 5;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Keys {
    pub access_key: String,
    pub secret_key: String,
    /// Empty for keys that never end.
    pub session_token: String,
}

pub struct Credentials {
    settings: Settings,
    environment: Box<Environment>,
    /// Keys of a role, and when they end.
    of_role: Mutex<Option<(Keys, Timestamp)>>,
}

/// The keys of a role, as its instance or container is told.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct OfRole {
    access_key_id: String,
    secret_access_key: String,
    token: String,
    /// In RFC 3339.
    expiration: String,
}

impl Credentials {
    pub fn new(settings: Settings, environment: Box<Environment>) -> Credentials {
        Credentials { settings, environment, of_role: Mutex::default() }
    }

    fn variable(&self, name: &str) -> Option<String> {
        (self.environment)(name).filter(|value| !value.is_empty())
    }

    pub async fn get(&self, client: &Client) -> Result<Keys, String> {
        let Settings { access_key, secret_key, profile, .. } = &self.settings;
        if !access_key.is_empty() {
            let (access_key, secret_key) = (access_key.clone(), secret_key.clone());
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
        let profile = self.variable("AWS_PROFILE").unwrap_or_else(|| "default".to_owned());
        if let Some(keys) = self.of_profile(&profile).ok().flatten() {
            return Ok(keys);
        }
        let mut known = self.of_role.lock().await;
        if let Some((keys, end)) = &*known
            && *end - RENEWED_BEFORE.minutes() > Timestamp::now()
        {
            return Ok(keys.clone());
        }
        let of_role = self.of_role(client).await.map_err(|why| {
            format!("there are no keys for AWS in [[ec2]], in AWS_ACCESS_KEY_ID or in ~/.aws/credentials, and no role has any: {why}")
        })?;
        let (access_key, secret_key) = (of_role.access_key_id, of_role.secret_access_key);
        let keys = Keys { access_key, secret_key, session_token: of_role.token };
        // Without an end that can be read they are used once.
        *known = of_role.expiration.parse().ok().map(|end| (keys.clone(), end));
        Ok(keys)
    }

    /// The keys of a profile in the file that the tools of AWS share.
    fn of_profile(&self, profile: &str) -> Result<Option<Keys>, String> {
        let home = || Some(format!("{}/.aws/credentials", self.variable("HOME")?));
        let path = self.variable("AWS_SHARED_CREDENTIALS_FILE").or_else(home);
        let path = path.unwrap_or_else(|| "/root/.aws/credentials".to_owned());
        let text = files::read_text(&path, files::BYTES_MAX);
        let text = text.map_err(|error| format!("cannot read {path}: {error}"))?;
        Ok(profile_keys(&text, profile))
    }

    async fn of_role(&self, client: &Client) -> Result<OfRole, String> {
        let relative = self.variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
        let relative = relative.map(|path| format!("{CONTAINER_METADATA}{path}"));
        if let Some(url) = relative.or_else(|| self.variable("AWS_CONTAINER_CREDENTIALS_FULL_URI")) {
            let file = self.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
            let token = file.and_then(|path| files::read_text(path, files::BYTES_MAX).ok());
            let token =
                token.or_else(|| self.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN")).unwrap_or_default();
            return parse(&ask(client.get(url).header("Authorization", token.trim())).await?);
        }
        let server =
            self.variable("AWS_EC2_METADATA_SERVICE_ENDPOINT").unwrap_or_else(|| METADATA.to_owned());
        let server = server.trim_end_matches('/');
        let token = client.put(format!("{server}/latest/api/token"));
        let token = ask(token.header("X-aws-ec2-metadata-token-ttl-seconds", "60")).await?;
        let roles = format!("{server}/latest/meta-data/iam/security-credentials/");
        let get = |url: &str| ask(client.get(url).header("X-aws-ec2-metadata-token", &token));
        let role = get(&roles).await?;
        parse(&get(&format!("{roles}{}", role.trim())).await?)
    }
}

fn parse(text: &str) -> Result<OfRole, String> {
    serde_json::from_str(text).map_err(|error| format!("the keys of the role cannot be read: {error}"))
}

async fn ask(request: RequestBuilder) -> Result<String, String> {
    let answer = send(request).await?;
    match answer.status {
        200 => Ok(String::from_utf8_lossy(&answer.body).into_owned()),
        status => Err(format!("the metadata service returned {status}")),
    }
}

/// The keys in the section of a profile.
fn profile_keys(text: &str, profile: &str) -> Option<Keys> {
    let mut keys = Keys::default();
    let mut inside = false;
    for line in text.lines().map(str::trim) {
        if let Some(section) = line.strip_prefix('[') {
            inside = section.trim_end_matches(']').trim() == profile;
        } else if let Some((name, value)) = line.split_once('=').filter(|_| inside) {
            let value = value.trim().to_owned();
            match name.trim() {
                "aws_access_key_id" => keys.access_key = value,
                "aws_secret_access_key" => keys.secret_key = value,
                "aws_session_token" => keys.session_token = value,
                _ => {}
            }
        }
    }
    (!keys.access_key.is_empty() && !keys.secret_key.is_empty()).then_some(keys)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn profiles() {
        let text = "[default]\naws_access_key_id = A\naws_secret_access_key = B=\n# x\n\n[ other ]\naws_access_key_id=C\naws_secret_access_key=D\naws_session_token=E\n[half]\naws_access_key_id=F";
        let keys = |access: &str, secret: &str, token: &str| {
            Some(Keys { access_key: access.into(), secret_key: secret.into(), session_token: token.into() })
        };
        assert_eq!(profile_keys(text, "default"), keys("A", "B=", ""));
        assert_eq!(profile_keys(text, "other"), keys("C", "D", "E"));
        assert_eq!(profile_keys(text, "half"), None);
        assert_eq!(profile_keys(text, "none"), None);
    }
}
