//! The scale of resources of Kubernetes, through its API.

use crate::servers::Servers;
use crate::{Environment, Failure, Resource, ResourceState, Tls, plain};
use parking_lot::Mutex;
use reqwest::{Client, Method, RequestBuilder};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};

/// Directory with the token of a pod's service account and the certificate of the API.
pub const SERVICE_ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// Token and certificate may be files that change while the server runs.
pub struct Kubernetes {
    servers: Servers,
    token: Token,
    /// Path of the certificate authorities. Empty for those of the system.
    ca: String,
    /// Made on first use, because `ca` may not exist before.
    client: Mutex<Option<Client>>,
}

enum Token {
    Literal(String),
    File(PathBuf),
}

impl Kubernetes {
    /// A cluster anywhere. Without a token requests are anonymous.
    pub fn new(servers: &[String], token: String, ca: String) -> Kubernetes {
        Kubernetes {
            servers: Servers::new(servers),
            token: Token::Literal(token),
            ca,
            client: Mutex::default(),
        }
    }

    /// The cluster of the pod in which this process runs. `account` is the directory of its service account.
    pub fn in_cluster(account: &Path, environment: &Environment) -> Kubernetes {
        Kubernetes {
            token: Token::File(account.join("token")),
            ..Kubernetes::new(
                &[in_cluster_url(environment)],
                String::new(),
                account.join("ca.crt").to_string_lossy().into_owned(),
            )
        }
    }

    pub(crate) async fn read(&self, resource: Resource<'_>) -> Result<ResourceState, Failure> {
        let scale = self.send(Method::GET, &path(resource)?, |request| request).await?;
        // The API omits `replicas` when it is zero.
        let replicas = scale["spec"]["replicas"].as_i64().unwrap_or_default();
        Ok(ResourceState { replicas, state: scale["metadata"]["resourceVersion"].clone() })
    }

    pub(crate) async fn set(
        &self,
        resource: Resource<'_>,
        found: &ResourceState,
        new: i64,
    ) -> Result<(), Failure> {
        // The version turns a concurrent change into a conflict.
        let patch = json!({ "metadata": { "resourceVersion": found.state }, "spec": { "replicas": new } });
        let with_patch = |request: RequestBuilder| {
            request.header("Content-Type", "application/merge-patch+json").body(patch.to_string())
        };
        self.send(Method::PATCH, &path(resource)?, with_patch).await.map(drop)
    }

    pub(crate) async fn ping(&self) -> Result<(), Failure> {
        self.send(Method::GET, "/api", |request| request).await.map(drop)
    }

    async fn send(
        &self,
        method: Method,
        path: &str,
        finish: impl Fn(RequestBuilder) -> RequestBuilder,
    ) -> Result<Value, Failure> {
        let client = self.client().map_err(Failure::Permanent)?;
        let token = self.token().map_err(Failure::Permanent)?;
        let request = |url: &str| {
            let request = client.request(method.clone(), format!("{url}{path}"));
            finish(if token.is_empty() { request } else { request.bearer_auth(&token) })
        };
        let response = self.servers.send(request).await?;

        response.json().map_err(|failure| match failure {
            Failure::Permanent(why) if response.status == 403 => Failure::Permanent(format!(
                "{why}; deploy/kubernetes/statefulsets/kapacitor.yaml has the role that is needed"
            )),
            other => other,
        })
    }

    /// Kubernetes replaces the token about once an hour.
    fn token(&self) -> Result<String, String> {
        match &self.token {
            Token::Literal(token) => Ok(token.clone()),
            Token::File(path) => Ok(String::from_utf8_lossy(&read(path)?).trim().to_owned()),
        }
    }

    fn client(&self) -> Result<Client, String> {
        let mut known = self.client.lock();
        if let Some(client) = &*known {
            return Ok(client.clone());
        }

        let client = http_client::client(&Tls { ca: self.ca.clone(), ..Tls::default() }, None)?;
        *known = Some(client.clone());
        Ok(client)
    }
}

/// The URL of the API server of the cluster in which this process runs.
pub fn in_cluster_url(environment: &Environment) -> String {
    let host = environment("KUBERNETES_SERVICE_HOST").unwrap_or_else(|| "kubernetes.default.svc".to_owned());
    let host = if host.contains(':') { format!("[{host}]") } else { host };
    let port = environment("KUBERNETES_SERVICE_PORT").unwrap_or_else(|| "443".to_owned());
    format!("https://{host}:{port}")
}

fn read(path: &Path) -> Result<Vec<u8>, String> {
    files::read_pem(path).map_err(|error| format!("cannot read {}: {error}", path.display()))
}

/// The path of the scale subresource. A kind with dots has the form `kind.version.group`.
fn path(resource: Resource<'_>) -> Result<String, Failure> {
    let Resource { namespace, kind, name } = resource;
    let namespace = plain(namespace)?;
    let kind = plain(kind)?;
    let name = plain(name)?;
    let mut parts = kind.splitn(3, '.');

    let (api, kind) = match (parts.next(), parts.next(), parts.next()) {
        (Some(kind), Some(version), Some(group)) => (format!("/apis/{group}/{version}"), kind),
        _ if kind == "replicationcontrollers" => ("/api/v1".to_owned(), kind),
        _ => ("/apis/apps/v1".to_owned(), kind),
    };
    Ok(format!("{api}/namespaces/{namespace}/{kind}/{name}/scale"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths() {
        for (namespace, kind, name, expected) in [
            ("default", "deployments", "app", Some("/apis/apps/v1/namespaces/default/deployments/app/scale")),
            ("a", "replicationcontrollers", "b", Some("/api/v1/namespaces/a/replicationcontrollers/b/scale")),
            (
                "a",
                "rollouts.v1alpha1.argoproj.io",
                "b.c",
                Some("/apis/argoproj.io/v1alpha1/namespaces/a/rollouts/b.c/scale"),
            ),
            ("a", "deployments", "../../secrets/x", None),
            ("a", "deployments", "..", None),
            ("a", "deployments", "x?y", None),
            ("a", "deployments", "", None),
            ("a/b", "deployments", "x", None),
        ] {
            assert_eq!(path(Resource { namespace, kind, name }).ok().as_deref(), expected, "{name}");
        }
    }

    #[test]
    fn addresses_of_the_own_cluster() {
        for (host, port, expected) in [
            (Some("10.0.0.1"), Some("6443"), "https://10.0.0.1:6443"),
            (Some("fd00::1"), None, "https://[fd00::1]:443"),
            (None, None, "https://kubernetes.default.svc:443"),
        ] {
            let environment = move |name: &str| {
                let value = if name == "KUBERNETES_SERVICE_HOST" { host } else { port };
                value.map(str::to_owned)
            };
            let kubernetes = Kubernetes::in_cluster(Path::new(SERVICE_ACCOUNT), &environment);
            assert_eq!(kubernetes.servers.urls(), [expected]);
        }
    }
}
