//! The scale of one deployment, as the API of Kubernetes shows and changes it.

use std::sync::{Arc, Mutex, MutexGuard};
use test_support::http::{Request, Response, Server};

pub struct Kubernetes {
    pub url: String,
    deployment: Arc<Mutex<Deployment>>,
    _server: Server,
}

#[derive(Default)]
pub struct Deployment {
    pub replicas: i64,
    version: u64,
    /// The replicas that were set, in order.
    pub changes: Vec<i64>,
    /// Changes are applied, but get no response.
    pub silent: bool,
}

impl Kubernetes {
    pub fn start(replicas: i64) -> Kubernetes {
        let deployment = Arc::new(Mutex::new(Deployment { replicas, ..Deployment::default() }));
        let served = deployment.clone();
        let server = Server::start(move |request| respond(request, &mut served.lock().expect("no panics")));
        Kubernetes { url: server.url(), deployment, _server: server }
    }

    pub fn deployment(&self) -> MutexGuard<'_, Deployment> {
        self.deployment.lock().expect("no panics")
    }
}

fn respond(request: &Request, deployment: &mut Deployment) -> Response {
    let mut status = 200;
    if request.method() == "PATCH" {
        let patch = request.json();
        let version = patch["metadata"]["resourceVersion"].as_str().and_then(|text| text.parse().ok());
        if version == Some(deployment.version) {
            deployment.replicas = patch["spec"]["replicas"].as_i64().expect("a number");
            deployment.version += 1;
            let replicas = deployment.replicas;
            deployment.changes.push(replicas);
        } else {
            status = 409;
        }

        if deployment.silent {
            return Response::never();
        }
    }

    let version = deployment.version;
    let replicas = deployment.replicas;
    let text =
        format!(r#"{{"metadata":{{"resourceVersion":"{version}"}},"spec":{{"replicas":{replicas}}}}}"#);
    Response::new(status, &[], text)
}
