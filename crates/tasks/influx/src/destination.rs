//! Finds out which server is behind the destination of a subscription.

use crate::{Cluster, Tls};
use http_client::root_cause;
use reqwest::header::USER_AGENT;
use reqwest::{Response, Url};
use serde::Deserialize;
use std::net::{IpAddr, UdpSocket};
use std::time::Duration;

/// The limit for each request and name lookup. Subscriptions are not updated meanwhile.
const TIMEOUT: Duration = Duration::from_secs(2);

const API: &str = "/kapacitor/v1";

/// Kapacitor's `/debug/vars` has statistics for every node and measurement.
const VARS_BYTES_MAX: usize = 16 << 20;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Responder {
    /// Its cluster and server ID, after which it names its subscriptions. Empty if it requires authentication.
    Kapacitor {
        ids: Vec<String>,
    },
    Farad {
        cluster: String,
    },
    /// A proxy, a member that has not joined yet, or no response. The string describes what happened.
    Unknown(String),
}

#[derive(Deserialize)]
struct Vars {
    cluster_id: String,
    server_id: String,
}

impl Cluster {
    /// Identifies the server that this InfluxDB would reach at the HTTP URL `destination`.
    pub async fn responder(&self, destination: &str) -> Responder {
        let mut url = match Url::parse(destination) {
            Ok(url) => url,
            Err(error) => return Responder::Unknown(error.to_string()),
        };
        let Some(host) = self.remote_host_of_loopback(&url).await else { return identify(&url).await };

        // Cannot fail: the host comes from another URL.
        let _ = url.set_host(Some(host));
        match identify(&url).await {
            Responder::Unknown(_) => {
                Responder::Unknown(format!("it is a loopback address, and InfluxDB is at {host}"))
            }
            known => known,
        }
    }

    /// Whether the host of `destination` is this machine, from where InfluxDB is.
    pub async fn sends_to_this_machine(&self, destination: &str) -> bool {
        let Ok(url) = Url::parse(destination) else { return false };
        self.remote_host_of_loopback(&url).await.is_none()
            && is_this_machine(url.host_str().unwrap_or_default()).await
    }

    /// To InfluxDB, a loopback address is its own machine. Returns that host, unless it is this machine too.
    async fn remote_host_of_loopback(&self, destination: &Url) -> Option<&str> {
        let host = self.first_host()?;
        (is_loopback(destination.host_str()?) && !is_this_machine(host).await).then_some(host)
    }
}

/// The `host:port` of a destination, as it was written.
pub fn address_of(destination: &str) -> &str {
    let authority = destination.split(['/', '?']).nth(2).unwrap_or_default();
    authority.rsplit_once('@').map_or(authority, |(_, address)| address)
}

fn is_loopback(host: &str) -> bool {
    host == "localhost" || host.trim_matches(['[', ']']).parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

async fn is_this_machine(host: &str) -> bool {
    let lookup = tokio::net::lookup_host(format!("{host}:0"));
    let Ok(Ok(mut addresses)) = tokio::time::timeout(TIMEOUT, lookup).await else { return false };
    addresses.any(|address| UdpSocket::bind(address).is_ok())
}

async fn identify(destination: &Url) -> Responder {
    let response = match get(destination, "ping").await {
        Ok(response) => response,
        Err(why) => return Responder::Unknown(why),
    };

    // Both programs also send these headers with status 401.
    let headers = response.headers();
    if let Some(cluster) = headers.get("x-farad-cluster-id").and_then(|value| value.to_str().ok()) {
        Responder::Farad { cluster: cluster.to_owned() }
    } else if headers.contains_key("x-farad-cluster-state") {
        Responder::Unknown("the server there has not joined a cluster".to_owned())
    } else if headers.contains_key("x-kapacitor-version") {
        Responder::Kapacitor { ids: kapacitor_ids(destination).await.unwrap_or_default() }
    } else {
        Responder::Unknown(format!("an unknown server responds with {}", response.status()))
    }
}

async fn kapacitor_ids(destination: &Url) -> Option<Vec<String>> {
    let response = get(destination, "debug/vars").await.ok()?;
    let body = http_client::body(response, VARS_BYTES_MAX).await.ok()?;
    let Vars { cluster_id, server_id } = serde_json::from_slice(&body).ok()?;
    Some(vec![cluster_id, server_id])
}

async fn get(destination: &Url, route: &str) -> Result<Response, String> {
    // Only InfluxDB has to trust the certificate, and the request carries no credentials. A new client does not reuse a
    // connection to the server that had the address before.
    let client =
        http_client::client_without_redirects(&Tls { insecure_skip_verify: true, ..Tls::default() })?;
    let prefix = destination.path().trim_end_matches('/').trim_end_matches(API);
    let url = format!("{}{prefix}{API}/{route}", destination.origin().ascii_serialization());
    // Farad leaves this user agent out of its access log.
    let request = client.get(url).header(USER_AGENT, "farad-healthcheck").timeout(TIMEOUT);
    http_client::send(request).await.map_err(|error| root_cause(&error))
}

#[cfg(test)]
mod tests {
    use super::*;
    use test_support::http::{Response, Server};

    #[tokio::test]
    async fn headers_identify_a_server_that_requires_authentication() {
        let headers =
            [("X-Kapacitor-Version", "1.8.2"), ("X-Farad-Cluster-State", "any"), ("X-Farad-Cluster-Id", "c")];

        for (count, expected) in [
            (0, Responder::Unknown("an unknown server responds with 401 Unauthorized".into())),
            (1, Responder::Kapacitor { ids: Vec::new() }),
            (2, Responder::Unknown("the server there has not joined a cluster".into())),
            (3, Responder::Farad { cluster: "c".into() }),
        ] {
            let server = Server::start(move |_| Response::new(401, &headers[..count], ""));
            let url = format!("http://user:token@{}/proxy/kapacitor/v1", server.address());
            assert_eq!(identify(&url.parse().expect("a URL")).await, expected);
            let ping = &server.requests()[0];
            assert_eq!((ping.target(), ping.header("authorization")), ("/proxy/kapacitor/v1/ping", None));
        }
    }

    #[test]
    fn the_address_is_the_host_and_port() {
        for url in ["http://a:1", "http://a:1?subscription=x", "https://user:token@a:1/path?subscription=x"] {
            assert_eq!(address_of(url), "a:1", "{url}");
        }
    }

    /// Sends nothing: the addresses are only compared with those of this machine.
    #[tokio::test]
    async fn loopback_means_the_machine_of_influxdb() {
        for (influxdb, destination, expected) in [
            ("192.0.2.1", "localhost", Some("192.0.2.1")),
            ("192.0.2.1", "[::1]", Some("192.0.2.1")),
            ("192.0.2.1", "192.0.2.2", None),
            ("127.0.0.1", "localhost", None),
        ] {
            let settings =
                crate::Settings { urls: vec![format!("http://{influxdb}:8086")], ..Default::default() };
            let cluster = Cluster::new(settings).expect("valid settings");
            let url = format!("http://{destination}:9092").parse().expect("a URL");
            assert_eq!(cluster.remote_host_of_loopback(&url).await, expected, "{influxdb} {destination}");
        }
    }
}
