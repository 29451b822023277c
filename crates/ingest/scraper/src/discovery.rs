//! Finds the targets of scrapers. Each kind of discovery has a file and a line in [`find`].

mod azure;
mod cloud;
mod consul;
mod dns;
mod ec2;
#[cfg(test)]
pub mod fake;
mod files;
mod gce;
mod kubernetes;
mod list;
mod marathon;
mod metadata;
mod nerve;
mod serverset;
mod static_targets;
mod triton;
mod zookeeper;

pub use metadata::{KUBERNETES_TAGS, Wanted};

use config::Config;
use futures::future::BoxFuture;
use http_client::{SettingError, Tls};
use list::List;
use metadata::Supplied;
use reqwest::{Client, RequestBuilder};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::timeout;

/// Maximum size of a response from a discovery service.
const RESPONSE_BYTES_MAX: usize = 32 << 20;

/// Maximum number of targets of a discoverer.
const TARGETS_MAX: usize = 100_000;

/// Maximum length of a target's address, or of a name that resolves to targets.
const NAME_BYTES_MAX: usize = 1000;

/// Longest explanation of a failure.
const REASON_BYTES_MAX: usize = 16 << 10;

/// Timeout for the headers of a response, and again for its body.
const TIMEOUT: Duration = Duration::from_secs(30);

/// A target's address and labels.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Target {
    /// `HOST:PORT`, or `HOST` for the port of the scheme.
    pub address: String,
    pub labels: BTreeMap<String, String>,
}

impl From<String> for Target {
    fn from(address: String) -> Target {
        Target { address, labels: BTreeMap::new() }
    }
}

impl AsRef<str> for Target {
    fn as_ref(&self) -> &str {
        &self.address
    }
}

pub type TargetsFuture = BoxFuture<'static, Result<Vec<Target>, String>>;

/// A way to find targets, and its refresh interval.
pub struct Discoverer {
    pub interval: Duration,
    pub find: Box<dyn Fn() -> TargetsFuture + Send + Sync>,
    pub supplied: Supplied,
}

impl Discoverer {
    fn new<T, F, R>(interval: Duration, section: T, find: fn(Arc<T>) -> F) -> Discoverer
    where
        T: Send + Sync + 'static,
        F: Future<Output = Result<Vec<R>, String>> + Send + 'static,
        R: Into<Target>,
    {
        let section = Arc::new(section);
        // An interval of 0 would be a busy loop.
        let interval = interval.max(Duration::from_secs(1));
        let find = move || {
            let found = find(section.clone());
            Box::pin(async { Ok(found.await?.into_iter().map(Into::into).collect()) }) as TargetsFuture
        };
        Discoverer { interval, find: Box::new(find), supplied: Supplied::default() }
    }

    fn supplying(self, supplied: Supplied) -> Discoverer {
        Discoverer { supplied, ..self }
    }
}

/// Why a scraper has no discoverer.
#[derive(Debug)]
pub enum DiscovererError {
    /// The section exists, but is disabled.
    Disabled,
    Invalid(SettingError),
}

impl<E: Into<SettingError>> From<E> for DiscovererError {
    fn from(error: E) -> DiscovererError {
        DiscovererError::Invalid(error.into())
    }
}

/// The discoverer that a scraper names by the kind and id of its section.
pub fn find(config: &Config, service: &str, id: &str, wanted: Wanted) -> Result<Discoverer, DiscovererError> {
    macro_rules! section {
        ($name:ident) => {
            enabled_section(&config.$name, |section| (&section.id, section.enabled), service, id)?
        };
    }

    Ok(match service {
        "static-discovery" => {
            static_targets::discoverer(section!(static_discovery)).supplying(Supplied::any())
        }
        "file-discovery" => files::discoverer(section!(file_discovery), wanted),
        "dns" => dns::discoverer(section!(dns)),
        "azure" => azure::discoverer(section!(azure))?,
        "ec2" => ec2::discoverer(section!(ec2), wanted)?,
        "gce" => gce::discoverer(section!(gce))?,
        "consul" => consul::discoverer(section!(consul), wanted)?,
        "kubernetes" => kubernetes::discoverer(section!(kubernetes), wanted)?,
        "marathon" => marathon::discoverer(section!(marathon))?,
        "nerve" => nerve::discoverer(section!(nerve))?,
        "serverset" => serverset::discoverer(section!(serverset))?,
        "triton" => triton::discoverer(section!(triton))?,
        "" => Err("discoverer-service and discoverer-id say where the targets come from".to_owned())?,
        other => Err(format!(
            "discoverer-service {other:?} is unknown; there are static-discovery, file-discovery, dns, azure, \
             consul, ec2, gce, kubernetes, marathon, nerve, serverset and triton"
        ))?,
    })
}

/// Finds the enabled section with an id.
fn enabled_section<'a, T>(
    sections: &'a [T],
    id_and_enabled: fn(&T) -> (&String, bool),
    service: &str,
    id: &str,
) -> Result<&'a T, DiscovererError> {
    let mut same = sections.iter().filter(|section| id_and_enabled(section).0 == id).peekable();
    if same.peek().is_none() {
        return Err(DiscovererError::Invalid(format!("there is no [[{service}]] with id = {id:?}").into()));
    }
    same.find(|section| id_and_enabled(section).1).ok_or(DiscovererError::Disabled)
}

/// `HOST:PORT`, with brackets around an IPv6 address.
fn address(host: &str, port: impl Display) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// Adds addresses, or names that resolve to them, within the limits. A short response can expand to very many.
fn add<T: AsRef<str>>(found: &mut Vec<T>, more: impl IntoIterator<Item = T>) -> Result<(), String> {
    for item in more {
        let name = item.as_ref();
        if name.len() > NAME_BYTES_MAX {
            return Err(format!("{}… is too long for a name", &name[..name.floor_char_boundary(100)]));
        }

        if found.len() == TARGETS_MAX {
            return Err(format!(
                "there are more than {TARGETS_MAX} targets: narrow the selection in the configuration"
            ));
        }
        found.push(item);
    }
    Ok(())
}

/// The client for a service, by the paths of certificate authorities, certificate and key in its section.
fn client(
    [ca, cert, key]: [&String; 3],
    insecure_skip_verify: bool,
    server_name: &String,
) -> Result<Client, SettingError> {
    let [ca, cert, key, server_name] = [ca, cert, key, server_name].map(String::clone);
    http_client::client(&Tls { ca, cert, key, insecure_skip_verify, server_name }, None)
}

/// Ensures that only one response is read at a time, because some need a lot of memory.
static READING: Mutex<()> = Mutex::const_new(());

/// Sends a request and parses the JSON response.
async fn json<T: DeserializeOwned + Send + 'static>(request: RequestBuilder) -> Result<T, String> {
    let sent = async { http_client::send(request).await.map_err(|error| http_client::root_cause(&error)) };
    let response = in_time(sent).await?;
    let status = response.status();
    let mut url = response.url().clone();
    url.set_query(None);

    if !status.is_success() {
        let beginning = async { Ok(http_client::beginning(response, REASON_BYTES_MAX).await) };
        let reason = reason(&in_time(beginning).await.unwrap_or_default());
        return Err(format!("{url} returned {status}{reason}"));
    }

    let _turn = READING.lock().await;
    let body = in_time(http_client::body(response, RESPONSE_BYTES_MAX)).await?;
    let parsed = tokio::task::spawn_blocking(move || list::parse(&body)).await;
    let parsed = parsed.map_err(|error| error.to_string())?;
    parsed.map_err(|error| format!("{url} returned an unexpected response: {error}"))
}

async fn in_time<T>(work: impl Future<Output = Result<T, String>>) -> Result<T, String> {
    timeout(TIMEOUT, work).await.unwrap_or_else(|_| Err(format!("no response within {TIMEOUT:?}")))
}

/// The first line of a service's error message. Each service uses a different key for it.
fn reason(body: &[u8]) -> String {
    let body: Value = serde_json::from_slice(body).unwrap_or_default();
    let places = ["/error/message", "/error_description", "/message"];
    let text = places.iter().find_map(|place| body.pointer(place)?.as_str()?.lines().next());
    text.map_or_else(String::new, |text| format!(": {text}"))
}

#[cfg(test)]
mod tests {
    use super::{DiscovererError, NAME_BYTES_MAX, TARGETS_MAX, Wanted, add, fake, find};
    use config::Config;
    use config::tables::{Consul, Dns, Gce, Kubernetes, Marathon, Nerve, Triton};
    use std::assert_matches;

    /// Responses of the services by path, as their documentation shows them.
    const RESPONSES: [(&str, &str); 9] = [
        ("/v1/catalog/services?dc=eu", r#"{"consul": [], "web": ["v1"]}"#),
        (
            "/v1/catalog/service/consul?dc=eu",
            r#"[{"Address": "10.0.0.1", "ServiceAddress": "", "ServicePort": 8300}]"#,
        ),
        (
            "/v1/catalog/service/web?dc=eu",
            r#"[{"Node": "n", "Address": "10.0.0.1", "ServiceAddress": "10.0.0.2", "ServicePort": 80}]"#,
        ),
        (
            "/v2/apps/?embed=apps.tasks",
            r#"{"apps": [{"id": "/a", "tasks": [{"host": "m1", "ports": [31001, 31002]}]}, {"id": "/b"}]}"#,
        ),
        (
            "/api/v1/nodes?limit=500",
            r#"{"items": [{"metadata": {"name": "n"}, "status": {"addresses": [{"type": "Hostname", "address": "n"},
                {"type": "InternalIP", "address": "10.1.0.1"}], "daemonEndpoints": {"kubeletEndpoint": {"Port": 10250}}}}], "metadata": {"continue": "p/2"}}"#,
        ),
        (
            "/api/v1/nodes?limit=500&continue=p%2F2",
            r#"{"items": [{"metadata": {"name": "o"}, "status": {"addresses": [{"type": "Hostname", "address": "o"}],
                "daemonEndpoints": {"kubeletEndpoint": {"Port": 10250}}}}]}"#,
        ),
        (
            "/api/v1/namespaces/shop/pods?limit=500",
            r#"{"items": [{"metadata": {"name": "p", "namespace": "shop"}, "status": {"podIP": "10.2.0.1"},
                "spec": {"containers": [{"name": "c", "ports": [{"containerPort": 8080, "protocol": "TCP"}]}, {"name": "d"}]}},
                {"metadata": {"name": "waits"}, "spec": {"containers": [{"ports": [{"containerPort": 1}]}]}}]}"#,
        ),
        (
            "/api/v1/namespaces/shop/services?limit=500",
            r#"{"items": [{"metadata": {"name": "s", "namespace": "shop"}, "spec": {"ports": [{"port": 80, "targetPort": 8080}]}}]}"#,
        ),
        (
            "/api/v1/namespaces/shop/endpoints?limit=500",
            r#"{"items": [{"metadata": {"name": "s"}, "subsets": [{"addresses": [{"ip": "10.2.0.1"}, {"ip": "10.2.0.2"}],
                "ports": [{"port": 8080}]}]}, {"metadata": {"name": "none"}, "subsets": null}]}"#,
        ),
    ];

    #[test]
    fn targets_are_bounded() {
        let mut found = vec!["a".to_owned(); TARGETS_MAX - 1];
        let mut add = |name: String| add(&mut found, [name]);
        let long = add("x".repeat(NAME_BYTES_MAX + 1)).expect_err("a long name");
        assert!(long.ends_with("x… is too long for a name") && long.len() < 200, "{long}");
        assert_eq!(add("b".to_owned()), Ok(()));
        let many = add("c".to_owned()).expect_err("many targets");
        assert_eq!(many, "there are more than 100000 targets: narrow the selection in the configuration");
    }

    #[tokio::test]
    async fn services_are_queried() {
        let responses = RESPONSES.map(|(path, body)| (format!("GET {path} HTTP"), 200, body.to_owned()));
        let url = fake::serve(responses);
        let address = url.replace("http://", "");
        let cluster = |resource: &str| Kubernetes {
            id: resource.into(),
            api_servers: vec![url.clone()],
            namespace: "shop".into(),
            resource: resource.into(),
            enabled: true,
            ..Kubernetes::default()
        };

        let config = Config {
            consul: vec![Consul {
                enabled: true,
                id: "c".into(),
                address,
                datacenter: "eu".into(),
                ..Consul::default()
            }],
            marathon: vec![Marathon {
                enabled: true,
                id: "m".into(),
                servers: vec!["http://127.0.0.1:1".into(), url.clone()],
                ..Marathon::default()
            }],
            gce: vec![Gce { enabled: true, id: "g".into(), project: "shop".into(), ..Gce::default() }],
            nerve: vec![Nerve { enabled: true, id: "n".into(), ..Nerve::default() }],
            triton: vec![Triton { enabled: true, id: "t".into(), ..Triton::default() }],
            dns: vec![Dns { id: "off".into(), ..Dns::default() }],
            kubernetes: ["node", "pod", "service", "endpoints"].map(cluster).into(),
            ..Config::default()
        };

        for (service, id, expected) in [
            ("consul", "c", "10.0.0.1:8300 10.0.0.2:80"),
            ("marathon", "m", "m1:31001 m1:31002"),
            ("kubernetes", "node", "10.1.0.1:10250 o:10250"),
            ("kubernetes", "pod", "10.2.0.1:8080"),
            ("kubernetes", "service", "s.shop.svc:80"),
            ("kubernetes", "endpoints", "10.2.0.1:8080 10.2.0.2:8080"),
        ] {
            let discoverer = find(&config, service, id, Wanted::default()).expect("a discoverer");
            let found = (discoverer.find)().await.expect("targets");
            let found: Vec<String> = found.into_iter().map(|target| target.address).collect();
            assert_eq!(found.join(" "), expected, "{service} {id}");
        }

        for (service, id, message) in [
            ("consul", "x", "there is no [[consul]]"),
            ("gce", "g", "zone of the [[gce]] table must be set"),
            ("nerve", "n", "servers and paths must be set"),
            ("triton", "t", "endpoint of the [[triton]] table must be set"),
            ("gopher", "x", "is unknown"),
            ("", "", "discoverer-service"),
        ] {
            let refused = find(&config, service, id, Wanted::default()).err();
            assert_matches!(refused, Some(DiscovererError::Invalid(error)) if error.to_string().contains(message),
                "{service}");
        }

        assert!(matches!(find(&config, "dns", "off", Wanted::default()), Err(DiscovererError::Disabled)));
    }
}
