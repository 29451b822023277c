//! The client of the Docker API, over a socket or HTTP. Each request has a timeout and a size limit.

use crate::settings::DockerAddress;
use http_client::Tls;
use reqwest::{Client, Response, StatusCode};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// An engine needs about two seconds for statistics if it does not know `one-shot`.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Longest list of containers. That of a thousand has about two megabytes.
const LIST_BYTES_MAX: usize = 64 << 20;

pub struct Docker {
    client: Client,
    url: String,
    /// The address as people write it.
    address: String,
    /// Such as `/v1.52`. Forgotten after a failure, because the engine may have been replaced.
    version_prefix: Mutex<Option<String>>,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Error {
    /// The container was removed.
    Gone,
    /// The response is longer than the caller allows.
    TooLarge,
    Failed(String),
}

#[derive(Deserialize)]
struct ListEntry {
    #[serde(rename = "Id")]
    id: String,
}

impl Docker {
    pub fn new(address: &DockerAddress) -> Result<Docker, String> {
        match address {
            DockerAddress::Socket(path) => Ok(Docker {
                client: http_client::socket_client(path)?,
                url: "http://docker".to_owned(),
                address: format!("unix://{}", path.display()),
                version_prefix: Mutex::default(),
            }),
            DockerAddress::Http { url, certificates } => Ok(Docker {
                client: http_client::client(&certificates.as_deref().map_or_default(tls), None)?,
                url: url.clone(),
                address: url.clone(),
                version_prefix: Mutex::default(),
            }),
        }
    }

    /// The ids of all containers, also of those that do not run.
    pub async fn containers(&self) -> Result<Vec<String>, String> {
        match self.get::<Vec<ListEntry>>("/containers/json?all=1", LIST_BYTES_MAX).await {
            Ok(listed) => {
                Ok(listed.into_iter().map(|container| container.id).filter(|id| is_id(id)).collect())
            }
            Err(Error::Failed(why)) => Err(why),
            Err(Error::TooLarge) => {
                Err(format!("{} lists containers in more than {LIST_BYTES_MAX} bytes", self.address))
            }
            Err(Error::Gone) => Err(format!("{} is not the Docker API: it returned 404", self.address)),
        }
    }

    pub async fn inspect(&self, id: &str, bytes_max: usize) -> Result<Value, Error> {
        self.get(&format!("/containers/{id}/json"), bytes_max).await
    }

    /// One sample. Without `one-shot`, which old engines ignore, it would take two, a second apart.
    pub async fn stats(&self, id: &str, bytes_max: usize) -> Result<Value, Error> {
        self.get(&format!("/containers/{id}/stats?stream=false&one-shot=true"), bytes_max).await
    }

    fn version_prefix(&self) -> MutexGuard<'_, Option<String>> {
        self.version_prefix.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The prefix for the engine's API version, or nothing if it names none. Docker has deprecated paths without one.
    async fn negotiate(&self) -> Result<String, String> {
        if let Some(known) = self.version_prefix().clone() {
            return Ok(known);
        }

        let pong = self.send("/_ping").await?;
        let version = pong.headers().get("api-version").and_then(|version| version.to_str().ok());
        let version = version.filter(|version| version.split('.').all(is_id));
        let prefix = version.map_or_default(|version| format!("/v{version}"));
        *self.version_prefix() = Some(prefix.clone());
        Ok(prefix)
    }

    async fn send(&self, path: &str) -> Result<Response, String> {
        let response = http_client::send(self.client.get(format!("{}{path}", self.url))).await;
        response.map_err(|error| http_client::root_cause(&error))
    }

    async fn get<T: DeserializeOwned>(&self, path: &str, bytes_max: usize) -> Result<T, Error> {
        let exchange = async {
            let response = self.send(&format!("{}{path}", self.negotiate().await?)).await?;
            let status = response.status();
            Ok((status, http_client::beginning(response, bytes_max + 1).await))
        };
        let outcome = tokio::time::timeout(TIMEOUT, exchange).await;
        let outcome = outcome.unwrap_or_else(|_| Err(format!("no response within {} s", TIMEOUT.as_secs())));
        let failed = |why: String| {
            *self.version_prefix() = None;
            Error::Failed(format!("Docker at {}: GET {path}: {why}", self.address))
        };

        match outcome {
            Ok((StatusCode::NOT_FOUND, _)) => Err(Error::Gone),
            Ok((_, body)) if body.len() > bytes_max => Err(Error::TooLarge),
            Ok((status, body)) if status.is_success() => serde_json::from_slice(&body)
                .map_err(|error| failed(format!("the response is not from the Docker API: {error}"))),
            Ok((status, body)) => Err(failed(format!("{status}: {}", message(&body)))),
            Err(why) => Err(failed(format!("{why}{}", advice(&why)))),
        }
    }
}

/// Ids go into paths of requests and files.
fn is_id(id: &str) -> bool {
    !id.is_empty() && id.bytes().all(|byte| byte.is_ascii_alphanumeric())
}

/// The certificates in a directory, under the names that Docker's client expects.
fn tls(directory: &Path) -> Tls {
    let file = |name: &str| directory.join(name).to_string_lossy().into_owned();
    Tls { ca: file("ca.pem"), cert: file("cert.pem"), key: file("key.pem"), ..Tls::default() }
}

/// Advice for the operating system's errors that are common during setup.
fn advice(why: &str) -> &'static str {
    match why {
        _ if why.contains("No such file") => {
            ": mount the socket with -v /var/run/docker.sock:/var/run/docker.sock, or set DOCKER_CLIENT_URL"
        }
        _ if why.contains("Permission denied") => ": run as root, or as a member of the socket's group",
        _ => "",
    }
}

/// The message of an API error, or else the beginning of the body.
fn message(body: &[u8]) -> String {
    let parsed: Option<Value> = serde_json::from_slice(body).ok();
    let message = parsed.as_ref().and_then(|error| error["message"].as_str()).map(str::to_owned);
    message.unwrap_or_else(|| String::from_utf8_lossy(body).into_owned()).chars().take(300).collect()
}
