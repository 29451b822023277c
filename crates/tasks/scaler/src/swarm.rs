//! The services of Docker Swarm, through the API of its managers.

use crate::servers::Servers;
use crate::{Failure, ResourceState, Tls, plain};
use files::SettingError;
use reqwest::Client;

pub struct Swarm {
    servers: Servers,
    client: Client,
}

impl Swarm {
    /// The error names the file of `tls` that cannot be used.
    pub fn new(servers: &[String], tls: &Tls) -> Result<Swarm, SettingError> {
        // Docker's own name for its addresses.
        let scheme = if *tls == Tls::default() { "http" } else { "https" };
        let url = |server: &String| match server.strip_prefix("tcp://") {
            Some(address) => format!("{scheme}://{address}"),
            None => server.clone(),
        };
        let servers: Vec<String> = servers.iter().map(url).collect();
        Ok(Swarm { servers: Servers::new(&servers), client: http_client::client(tls, None)? })
    }

    pub(crate) async fn read(&self, name: &str) -> Result<ResourceState, Failure> {
        let path = self.versioned(&format!("/services/{}", plain(name)?)).await?;
        let service = self.servers.send(|url| self.client.get(format!("{url}{path}"))).await?.json()?;
        let mode = &service["Spec"]["Mode"];
        match mode["Replicated"]["Replicas"].as_i64() {
            Some(replicas) => Ok(ResourceState { replicas, state: service }),
            None => Err(Failure::Permanent(format!(
                "its mode is {mode}: only replicated services have a number of replicas"
            ))),
        }
    }

    /// Sends the definition back as it was read, because an update replaces all of it.
    pub(crate) async fn set(&self, found: &ResourceState, new: i64) -> Result<(), Failure> {
        let mut definition = found.state["Spec"].clone();
        definition["Mode"]["Replicated"]["Replicas"] = new.into();
        let id = found.state["ID"].as_str().unwrap_or_default();
        let version = &found.state["Version"]["Index"];
        let path = self.versioned(&format!("/services/{}/update?version={version}", plain(id)?)).await?;
        let update = |url: &str| self.client.post(format!("{url}{path}")).json(&definition);
        self.servers.send(update).await?.json().map(drop)
    }

    pub(crate) async fn ping(&self) -> Result<(), Failure> {
        let path = self.versioned("/version").await?;
        self.servers.send(|url| self.client.get(format!("{url}{path}"))).await?.json().map(drop)
    }

    /// Prefixes a path with the manager's API version. Docker has deprecated paths without one.
    async fn versioned(&self, path: &str) -> Result<String, Failure> {
        let pong = self.servers.send(|url| self.client.get(format!("{url}/_ping"))).await?;
        let version = pong.headers.get("api-version").and_then(|version| plain(version.to_str().ok()?).ok());
        Ok(version.map_or_else(|| path.to_owned(), |version| format!("/v{version}{path}")))
    }
}
