//! Tests of the services that Farad talks to.

use crate::engine::Engine;
use alert_types::HandlerSpec;
use effects::clusters::failure;
use handler::ServiceTest;
use limits::{Failure, permanent};
use model::Name;
use pipeline::nodes::autoscale::Platform;
use serde_json::{Map, Value, json};
use status::ServiceView;
use std::sync::Arc;

/// Platforms of autoscale nodes.
const SCALED: [Platform; 3] = [Platform::Kubernetes, Platform::Swarm, Platform::Ec2];

/// Services that only Kapacitor can test, each with the only option of its test.
const UNTESTED: [(&str, &str); 11] = [
    ("azure", "id"),
    ("consul", "id"),
    ("dns", "id"),
    ("file-discovery", "id"),
    ("gce", "id"),
    ("marathon", "id"),
    ("nerve", "id"),
    ("scraper", "name"),
    ("serverset", "id"),
    ("static-discovery", "id"),
    ("triton", "id"),
];

impl Engine {
    /// All tests, sorted by name.
    pub fn service_tests(&self) -> Vec<ServiceTest> {
        let scaled = SCALED.map(|platform| (platform.section(), "id"));
        let others = UNTESTED.into_iter().chain(scaled).chain([("influxdb", "cluster")]);
        let others = others.map(|(name, option)| ServiceTest {
            name,
            options: [(option.to_owned(), json!(""))].into_iter().collect(),
        });
        let mut tests = self.deliverer.service_tests();
        tests.extend(others);
        tests.sort_by_key(|test| test.name);
        tests
    }

    /// The methods of scripts that send alerts without further options, because the configuration has all that they need.
    pub fn ready_receivers(&self) -> Vec<&'static str> {
        self.deliverer.ready_methods()
    }

    /// The services that are enabled but cannot send anything from this member.
    pub fn broken_services(&self) -> Vec<ServiceView> {
        self.host.unusable_services().into_iter().filter(|service| !service.off).collect()
    }

    /// Sends a test notification to one handler of a topic, and returns why it failed.
    pub async fn test_handler(&self, topic: &Name, spec: &Arc<HandlerSpec>) -> Result<(), String> {
        self.deliverer.test_handler(topic, spec).await
    }

    /// Tests a service and returns why it failed. `None` if no service has this name.
    pub async fn test_service(
        &self,
        name: &str,
        options: &Map<String, Value>,
    ) -> Option<Result<(), Failure>> {
        if name == "influxdb" {
            let cluster = options.get("cluster").and_then(Value::as_str).unwrap_or_default();
            return Some(self.ping_influxdb(cluster).await);
        }

        if let Some(platform) = SCALED.into_iter().find(|platform| platform.section() == name) {
            let id = options.get("id").and_then(Value::as_str).unwrap_or_default();
            let scalers = self.host.effects.scalers.load_full();
            return Some(match scalers.find(platform, id) {
                Ok(scaler) => scaler.ping().await.map_err(Failure::Transient),
                Err(why) => Err(why),
            });
        }

        if UNTESTED.iter().any(|(untested, _)| *untested == name) {
            return Some(Err(permanent!(
                "there is no test for [[{name}]]; the server's log says why targets cannot be found or scraped"
            )));
        }
        Some(self.deliverer.test_service(name, options).await?.map_err(Failure::Transient))
    }

    /// An empty name means the default one.
    async fn ping_influxdb(&self, name: &str) -> Result<(), Failure> {
        let clusters = self.host.effects.influx.load_full();
        let ping = clusters.find(name)?.cluster.ping().await;
        ping.map(drop)
            .map_err(|error| failure(error).context(format!("failed to ping the influxdb cluster {name:?}")))
    }
}
