//! Reads and changes how many replicas something has: a resource of Kubernetes, a service of Docker Swarm, or an Auto
//! Scaling Group of EC2.
//!
//! A change names the number that it replaces. It can therefore be repeated safely, and never undoes a concurrent change.

mod ec2;
pub mod kubernetes;
mod servers;
pub mod swarm;

pub use ec2::Ec2;
pub use http_client::Tls;
pub use kubernetes::Kubernetes;
pub use swarm::Swarm;

use aws::Environment;
use limits::Failure;
use serde_json::Value;
use std::time::Duration;

/// Attempts to read or change a number, and the pause before the second one, which doubles each time.
const ATTEMPTS: u32 = 4;
const PAUSE: Duration = Duration::from_millis(100);

pub enum Scaler {
    Kubernetes(Kubernetes),
    Swarm(Swarm),
    Ec2(Box<Ec2>),
}

#[derive(Clone, Copy, Debug)]
pub struct Resource<'a> {
    /// Only used by Kubernetes, as is `kind`.
    pub namespace: &'a str,
    pub kind: &'a str,
    pub name: &'a str,
}

/// A resource as it was read.
struct ResourceState {
    replicas: i64,
    /// The platform's data that an update must include, such as the version.
    state: Value,
}

impl Scaler {
    /// Returns the number of replicas. A `change` of `(old, new)` sets it to `new` if it is still `old`.
    pub async fn scale(&self, resource: Resource<'_>, change: Option<(i64, i64)>) -> Result<i64, String> {
        let mut attempt = 1;
        let backoff = limits::Backoff::new(PAUSE, Duration::MAX);
        loop {
            match self.try_to_scale(resource, change).await {
                Ok(replicas) => return Ok(replicas),
                Err(Failure::Transient(_)) if attempt < ATTEMPTS => {
                    tokio::time::sleep(backoff.after(attempt)).await
                }
                Err(Failure::Transient(why) | Failure::Permanent(why)) => return Err(why),
            }
            attempt += 1;
        }
    }

    async fn try_to_scale(&self, resource: Resource<'_>, change: Option<(i64, i64)>) -> Result<i64, Failure> {
        let found = match self {
            Scaler::Kubernetes(kubernetes) => kubernetes.read(resource).await?,
            Scaler::Swarm(swarm) => swarm.read(resource.name).await?,
            Scaler::Ec2(ec2) => ec2.read(resource.name).await?,
        };

        let Some((_, new)) = change.filter(|(old, _)| *old == found.replicas) else {
            return Ok(found.replicas);
        };
        match self {
            Scaler::Kubernetes(kubernetes) => kubernetes.set(resource, &found, new).await?,
            Scaler::Swarm(swarm) => swarm.set(&found, new).await?,
            Scaler::Ec2(ec2) => ec2.set(resource.name, new).await?,
        }
        Ok(new)
    }

    /// Checks that the service responds and accepts the credentials.
    pub async fn ping(&self) -> Result<(), String> {
        let response = match self {
            Scaler::Kubernetes(kubernetes) => kubernetes.ping().await,
            Scaler::Swarm(swarm) => swarm.ping().await,
            Scaler::Ec2(ec2) => ec2.ping().await,
        };
        response.map_err(String::from)
    }
}

/// Refuses names that would change the path of a request. They may come from the tags of points.
fn plain(name: &str) -> Result<&str, Failure> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    if !name.is_empty() && !name.starts_with('.') && name.bytes().all(is_plain) {
        Ok(name)
    } else {
        Err(Failure::Permanent(format!("{name:?} is not a resource name")))
    }
}
