//! The client of a meta node of InfluxDB Enterprise, which knows the users of its cluster.

use crate::{Credentials, Tls};
use http_client::{SettingError, root_cause};
use reqwest::header::{AUTHORIZATION, LOCATION};
use reqwest::{Client, Response, StatusCode, Url};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(10);

/// A node that does not lead its cluster sends the client to the one that does.
const REDIRECTS_MAX: usize = 5;

/// A response with one user is much shorter.
const RESPONSE_BYTES_MAX: usize = 4 << 20;

pub struct MetaNode {
    client: Client,
    url: Url,
    credentials: Credentials,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct MetaUser {
    pub name: String,
    /// The password hashed by bcrypt. Empty if another directory, such as LDAP, has it.
    pub hash: String,
    /// Such as `WriteData`, by database. Those under the empty name are for all databases.
    pub permissions: BTreeMap<String, Vec<String>>,
}

#[derive(Deserialize)]
struct Users {
    #[serde(default)]
    users: Option<Vec<MetaUser>>,
}

impl MetaNode {
    /// `address` is host:port.
    pub fn new(
        address: &str,
        uses_tls: bool,
        tls: &Tls,
        credentials: Credentials,
    ) -> Result<MetaNode, SettingError> {
        let scheme = if uses_tls { "https" } else { "http" };
        let url = Url::parse(&format!("{scheme}://{address}"));
        let url = url.map_err(|error| format!("{address:?} is not host:port: {error}"))?;
        credentials.header().map_err(|error| error.to_string())?;
        Ok(MetaNode { client: http_client::client_without_redirects(tls)?, url, credentials })
    }

    pub async fn user(&self, name: &str) -> Result<Option<MetaUser>, String> {
        let response = self.get("/user", &[("name", name)]).await?;
        if response.status() == StatusCode::NOT_FOUND {
            return Ok(None);
        }

        let response = self.check_status(response).await?;
        let body = http_client::body(response, RESPONSE_BYTES_MAX).await.map_err(|why| self.failed(&why))?;
        let Users { users } =
            serde_json::from_slice(&body).map_err(|error| self.failed(&error.to_string()))?;
        Ok(users.unwrap_or_default().into_iter().find(|user| user.name == name))
    }

    /// Checks the password of a user that has no hash.
    pub async fn is_password(&self, name: &str, password: &str) -> Result<bool, String> {
        let parameters =
            [("name", name), ("password", password), ("permission", "NoPermissions"), ("resource", "_")];
        let response = self.get("/authorized", &parameters).await?;
        if response.status().is_client_error() {
            return Ok(false);
        }
        self.check_status(response).await.map(|_| true)
    }

    async fn get(&self, path: &str, parameters: &[(&str, &str)]) -> Result<Response, String> {
        let mut url = self.url.clone();
        url.set_path(path);
        url.query_pairs_mut().extend_pairs(parameters);
        for _ in 0..=REDIRECTS_MAX {
            let mut request = self.client.get(url.clone()).timeout(TIMEOUT);
            if let Some(value) = self.credentials.header().map_err(|error| error.to_string())? {
                request = request.header(AUTHORIZATION, value);
            }

            let response = http_client::send(request).await;
            // The URL may hold a password.
            let response = response.map_err(|error| self.failed(&root_cause(&error.without_url())))?;
            let location = response.headers().get(LOCATION).and_then(|location| location.to_str().ok());
            match location.map(|location| url.join(location)) {
                Some(Ok(next)) if response.status().is_redirection() => url = next,
                _ => return Ok(response),
            }
        }

        Err(self.failed("too many redirects"))
    }

    async fn check_status(&self, response: Response) -> Result<Response, String> {
        let status = response.status();
        if status.is_success() {
            return Ok(response);
        }
        let body = http_client::beginning(response, 500).await;
        Err(self.failed(&format!("it returned {status}: {}", String::from_utf8_lossy(&body).trim())))
    }

    fn failed(&self, why: &str) -> String {
        let address = self.url.authority();
        format!("cannot ask the meta node {address} of InfluxDB Enterprise: {why}")
    }
}

impl std::fmt::Debug for MetaNode {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("MetaNode").field("address", &self.url.authority()).finish_non_exhaustive()
    }
}
