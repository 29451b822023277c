//! `[[azure]]`: targets from the virtual machines of a subscription, also those of scale sets.

use super::cloud::{pages, require, token_for};
use super::{Discoverer, List, add, address, json};
use config::tables::Azure;
use http_client::Tls;
use reqwest::Client;
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::sync::Arc;

/// Versions of the APIs. That of the network is the only one for scale sets.
const COMPUTE: &str = "2022-03-01";
const NETWORK: &str = "2018-10-01";

struct Subscription {
    section: Azure,
    client: Client,
    /// URL of the token service.
    login: String,
    /// URL of the resource manager.
    management: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Page {
    value: List<Resource>,
    next_link: Option<String>,
}

/// A network interface or a scale set.
#[derive(Deserialize)]
struct Resource {
    #[serde(default)]
    id: String,
    #[serde(default)]
    properties: Properties,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Properties {
    // Of a scale set.
    orchestration_mode: Option<String>,
    // Of an interface.
    primary: Option<bool>,
    virtual_machine: Option<IgnoredAny>,
    ip_configurations: List<IpConfiguration>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct IpConfiguration {
    properties: IpProperties,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct IpProperties {
    #[serde(rename = "privateIPAddress")]
    ip: Option<String>,
}

pub fn discoverer(section: &Azure) -> Result<Discoverer, String> {
    let subscription =
        Subscription::new(section, "https://login.microsoftonline.com", "https://management.azure.com")?;
    Ok(Discoverer::new(section.refresh_interval, subscription, find))
}

impl Subscription {
    fn new(section: &Azure, login: &str, management: &str) -> Result<Subscription, String> {
        let Azure { subscription_id, tenant_id, client_id, client_secret, .. } = section;
        let settings = [
            ("subscription-id", &**subscription_id),
            ("tenant-id", tenant_id),
            ("client-id", client_id),
            ("client-secret", client_secret),
        ];
        require("azure", &settings)?;

        let client = http_client::client(&Tls::default(), None)?;
        Ok(Subscription {
            section: section.clone(),
            client,
            login: login.into(),
            management: management.into(),
        })
    }

    async fn token(&self) -> Result<String, String> {
        let Azure { tenant_id, client_id, client_secret, .. } = &self.section;
        let url = format!("{}/{tenant_id}/oauth2/v2.0/token", self.login);
        let scope = format!("{}/.default", self.management);
        let form = [
            ("grant_type", "client_credentials"),
            ("client_id", client_id),
            ("client_secret", client_secret),
            ("scope", &scope),
        ];
        token_for(&self.client, &url, &form).await
    }

    /// The values that `read` finds in the resources of a list.
    async fn list(
        &self,
        token: &str,
        path: String,
        version: &str,
        read: fn(&Resource) -> Option<&String>,
    ) -> Result<Vec<String>, String> {
        let page = |url: String| {
            let request = self.client.get(url).bearer_auth(token);
            async move {
                let Page { value, next_link } = json(request).await?;
                Ok((value.0.iter().filter_map(read).cloned().collect(), next_link.unwrap_or_default()))
            }
        };
        pages(format!("{}{path}?api-version={version}", self.management), page).await
    }
}

/// Every machine has a primary interface, even a stopped one.
async fn find(subscription: Arc<Subscription>) -> Result<Vec<String>, String> {
    let token = subscription.token().await?;
    let all = format!("/subscriptions/{}/providers", subscription.section.subscription_id);
    let ips = |path: String| subscription.list(&token, path + "/networkInterfaces", NETWORK, ip);
    let sets = format!("{all}/Microsoft.Compute/virtualMachineScaleSets");
    let mut found = ips(format!("{all}/Microsoft.Network")).await?;
    for set in subscription.list(&token, sets, COMPUTE, uniform_set).await? {
        add(&mut found, ips(set).await?)?;
    }
    Ok(found.iter().map(|ip| address(ip, subscription.section.port)).collect())
}

/// The id of a scale set, unless its machines are among the others.
fn uniform_set(Resource { id, properties }: &Resource) -> Option<&String> {
    (properties.orchestration_mode.as_deref() != Some("Flexible")).then_some(id)
}

/// The address of a machine at its primary interface.
fn ip(Resource { properties, .. }: &Resource) -> Option<&String> {
    let is_primary = properties.primary == Some(true) && properties.virtual_machine.is_some();
    if !is_primary {
        return None;
    }
    properties.ip_configurations.0.first()?.properties.ip.as_ref()
}

#[cfg(test)]
mod tests {
    use super::super::fake;
    use super::*;

    const INTERFACES: &str = r#"{"value": [
        {"properties": {"primary": false, "virtualMachine": {"id": "/subscriptions/s/resourceGroups/shop/providers/Microsoft.Compute/virtualMachines/web"},
            "ipConfigurations": [{"properties": {"privateIPAddress": "10.9.0.4"}}]}},
        {"properties": {"primary": true, "virtualMachine": {"id": "/subscriptions/s/resourceGroups/shop/providers/Microsoft.Compute/virtualMachines/web"},
            "ipConfigurations": [{"properties": {"privateIPAddress": "10.0.0.4", "primary": true}}]}},
        {"properties": {"virtualMachine": {"id": "/subscriptions/s/resourceGroups/shop/providers/Microsoft.Compute/virtualMachines/off"},
            "ipConfigurations": [{"properties": {"privateIPAddress": "10.0.0.5"}}]}},
        {"properties": {"ipConfigurations": []}}]}"#;

    const SETS: &str = r#"{"value": [{"id": "/sets/flexible", "properties": {"orchestrationMode": "Flexible"}},
        {"id": "/resourceGroups/shop/virtualMachineScaleSets/db", "properties": {"orchestrationMode": "Uniform"}}]}"#;

    const SET_INTERFACES: &str = r#"{"value": [{"properties": {"primary": true,
        "virtualMachine": {"id": "/resourceGroups/shop/virtualMachineScaleSets/db/virtualMachines/0"},
        "ipConfigurations": [{"properties": {"privateIPAddress": "10.0.1.4"}}]}}]}"#;

    const BAD_SECRET: &str = r#"{"error": "invalid_client", "error_description": "AADSTS7000215: Invalid client secret.\r\nTrace ID: 1"}"#;

    async fn discover(url: &str, client_secret: &str) -> Result<Vec<String>, String> {
        let section = Azure {
            subscription_id: "s".into(),
            tenant_id: "t".into(),
            client_id: "c".into(),
            client_secret: client_secret.into(),
            port: 9100,
            ..Azure::default()
        };
        find(Arc::new(Subscription::new(&section, url, url).expect("a client"))).await
    }

    #[tokio::test]
    async fn machines() {
        let token =
            "POST /t/oauth2/v2.0/token HTTP … grant_type=client_credentials&client_id=c&client_secret=";
        let good = format!("{token}good%26&scope=");
        let responses = [
            (&*good, 200, r#"{"access_token": "jwt"}"#),
            (token, 401, BAD_SECRET),
            (
                "/subscriptions/s/providers/Microsoft.Network/networkInterfaces?api-version=2018-10-01",
                200,
                INTERFACES,
            ),
            (
                "/subscriptions/s/providers/Microsoft.Compute/virtualMachineScaleSets?api-version=2022-03-01",
                200,
                SETS,
            ),
            (
                "/resourceGroups/shop/virtualMachineScaleSets/db/networkInterfaces?api-version=2018-10-01",
                200,
                SET_INTERFACES,
            ),
        ];

        let responses = responses.map(|(parts, status, body)| {
            let parts = if parts.starts_with('/') {
                format!("GET {parts} HTTP … Bearer jwt")
            } else {
                parts.into()
            };
            (parts, status, body.to_owned())
        });
        let url = fake::serve(responses);
        let found = discover(&url, "good&").await.expect("machines");
        assert_eq!(found, ["10.0.0.4:9100", "10.0.1.4:9100"]);

        let error = discover(&url, "hidden").await.expect_err("no machines");
        let expected = format!(
            "{url}/t/oauth2/v2.0/token returned 401 Unauthorized: AADSTS7000215: Invalid client secret."
        );
        assert_eq!(error, expected);
    }
}
