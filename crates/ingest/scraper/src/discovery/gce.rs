//! `[[gce]]`: targets from the instances of a zone of Google Compute Engine.

use super::cloud::{pages, require, token, token_for};
use super::{Discoverer, List, address, json};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use config::tables::Gce;
use http_client::Tls;
use jiff::Timestamp;
use reqwest::{Client, Url};
use ring::rand::SystemRandom;
use ring::signature::{RSA_PKCS1_SHA256, RsaKeyPair};
use rustls_pki_types::PrivatePkcs8KeyDer;
use rustls_pki_types::pem::PemObject;
use serde::Deserialize;
use serde_json::json as object;
use std::sync::Arc;

const SCOPE: &str = "https://www.googleapis.com/auth/compute.readonly";

/// The fields to request. The metadata of an instance can have about 100 KB of scripts and keys.
const FIELDS: &str = "nextPageToken,items/networkInterfaces/networkIP";

struct Zone {
    section: Gce,
    client: Client,
    instances: Url,
    /// Host of the metadata service.
    metadata: String,
    /// Path of the key of a service account. Without one the account of this instance is used.
    key: Option<String>,
}

/// The key of a service account, as Google's console saves it.
#[derive(Deserialize)]
struct Account {
    client_email: String,
    private_key_id: String,
    private_key: String,
    token_uri: String,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Page {
    items: List<Instance>,
    next_page_token: String,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Instance {
    network_interfaces: List<Interface>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Interface {
    #[serde(rename = "networkIP")]
    network_ip: String,
}

pub fn discoverer(section: &Gce) -> Result<Discoverer, String> {
    let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
    let metadata = variable("GCE_METADATA_HOST").unwrap_or_else(|| "metadata.google.internal".to_owned());
    let key = variable("GOOGLE_APPLICATION_CREDENTIALS");
    let zone = Zone::new(section, "https://compute.googleapis.com", metadata, key)?;
    Ok(Discoverer::new(section.refresh_interval, zone, find))
}

impl Zone {
    fn new(section: &Gce, api: &str, metadata: String, key: Option<String>) -> Result<Zone, String> {
        let Gce { project, zone, filter, .. } = section;
        require("gce", &[("project", project), ("zone", zone)])?;
        let url = format!("{api}/compute/v1/projects/{project}/zones/{zone}/instances?fields={FIELDS}");
        let mut instances = Url::parse(&url).map_err(|error| format!("{url:?} is not a URL: {error}"))?;
        if !filter.is_empty() {
            instances.query_pairs_mut().append_pair("filter", filter);
        }
        let client = http_client::client(&Tls::default(), None)?;
        Ok(Zone { section: section.clone(), client, instances, metadata, key })
    }

    async fn token(&self) -> Result<String, String> {
        let Some(path) = &self.key else {
            let url = format!(
                "http://{}/computeMetadata/v1/instance/service-accounts/default/token",
                self.metadata
            );
            return token(self.client.get(url).header("Metadata-Flavor", "Google")).await.map_err(|why| {
                format!("GOOGLE_APPLICATION_CREDENTIALS is not set, and this machine has no account: {why}")
            });
        };
        let unusable = |why: String| format!("{path} is not a service account key: {why}");

        let file = files::read_text(path, files::BYTES_MAX)
            .map_err(|error| format!("cannot read {path}: {error}"))?;
        let account: Account = serde_json::from_str(&file).map_err(|error| unusable(error.to_string()))?;
        let assertion = account.assertion(Timestamp::now().as_second()).map_err(unusable)?;
        let grant = "urn:ietf:params:oauth:grant-type:jwt-bearer";
        let form = [("grant_type", grant), ("assertion", &*assertion)];
        token_for(&self.client, &account.token_uri, &form).await
    }
}

impl Account {
    /// The signed claim for which the account gets a token.
    fn assertion(&self, now: i64) -> Result<String, String> {
        let key = PrivatePkcs8KeyDer::from_pem_slice(self.private_key.as_bytes()).ok();
        let key = key.and_then(|key| RsaKeyPair::from_pkcs8(key.secret_pkcs8_der()).ok());
        let key = key.ok_or("private_key cannot be read")?;
        let header = object!({ "alg": "RS256", "typ": "JWT", "kid": self.private_key_id });
        let claims = object!({
            "iss": self.client_email, "scope": SCOPE, "aud": self.token_uri, "iat": now, "exp": now + 3600,
        });
        let encode = |bytes: &[u8]| URL_SAFE_NO_PAD.encode(bytes);
        let text =
            format!("{}.{}", encode(header.to_string().as_bytes()), encode(claims.to_string().as_bytes()));

        let mut signature = vec![0; key.public().modulus_len()];
        key.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), text.as_bytes(), &mut signature)
            .map_err(|_| "private_key cannot sign")?;
        Ok(format!("{text}.{}", encode(&signature)))
    }
}

async fn find(zone: Arc<Zone>) -> Result<Vec<String>, String> {
    let token = zone.token().await?;
    let port = zone.section.port;
    let read = |page: String| {
        let mut url = zone.instances.clone();
        if !page.is_empty() {
            url.query_pairs_mut().append_pair("pageToken", &page);
        }

        let request = zone.client.get(url).bearer_auth(&token);
        async move {
            let Page { items, next_page_token } = json(request).await?;
            let interfaces = items.0.iter().filter_map(|instance| instance.network_interfaces.0.first());
            // An instance that is still being created has no address.
            let ips = interfaces.map(|interface| &interface.network_ip).filter(|ip| !ip.is_empty());
            Ok((ips.map(|ip| address(ip, port)).collect(), next_page_token))
        }
    };
    pages(String::new(), read).await
}

#[cfg(test)]
mod tests {
    use super::super::fake;
    use super::*;
    use ring::signature::{RSA_PKCS1_2048_8192_SHA256, UnparsedPublicKey};

    /// Made for these tests.
    const KEY: &str = "MIIEvAIBADANBgkqhkiG9w0BAQEFAASCBKYwggSiAgEAAoIBAQCKnSoCUwyy2cIdqcudncAKsbrusGtQY6iRekNjw2W8VQ935W8T\
        3IfPJJNuWrH/kJXpWCgxe6BL65rsT6joOczShnk735mw7IsMIQD/+0UPPNEvnf4SN2OJGwGfxCr6ApP0vRBcEAsOJN4GqlyfuR0C\
        F+7ibhLbK+K+SoYun2kZoed+x0nrNi8v3NzN7ENGR23CfgqOgKiQlGzq+u9zxhI0ydnRpqcCth04ls3WYb/TEF+VWOmgKoRGLHjw\
        tC4JRkzgqdUBIHpT6Dd7oEZlICkJcA3zRlbm6JdaR5zRAop4Wetr2gqXppklqpGlFBsLkTf6Y9ALbbRO6s7rjt9kaeYfAgMBAAEC\
        ggEALWBRtj0VtR7QCwHgpBJWIaoY9bZPCxv0vNr3YJtAnKyDyc4T1L6mvsrMcJ3EE1Nzn9W6IqjDytav+pgBRTRWtrxKx6zlFSP6\
        SNgtCZ9p9hkEqb/gwnnbXbC3kWOYZgud/8o8psaht9mdzTTL6YWh12OaUgmSpqjxKzYeQvjwYPFCDqkZAAQlBFR5wr/Aj9Uy9Ea5\
        zmt6lUiQZc4oge+Y0siR7cyBTbYzxEWNmh8ugoQh36hdTl36te4dF20wnsfpPinsd6sWYhW//NhVlukrPnafDmQul+eWXzqAlkSY\
        lmEzi+8BmE6C/VNR6WpyGHWqInLoecdrtkX/5ybdqVZZoQKBgQC96RDJUP5OpMpkkID+y/jgv/d3tPdO/IVIczdksu4PoOSfXixY\
        a6CZsgnCYx/X0dLuAW5ciFGI+M3LzirqyRuC4woCwk5IaVI1cYu5kGrRqMHh1yuXY7IK0LAhexa9jXzB+2TwsCJeyj6g2CBPj7zl\
        SRmL9FKtdeyvMS5xDjP7JwKBgQC62iTbtKvA2EgRxdZVi9Oc3MyFYE+PjUqqZNUOIQrbe3cC3XUFCR3xwJ9l/3qaHPCLwp4BKfIf\
        XQP0BPzpeIer30cnvBgF/aDv8U320w15FFZ5X2OYoqo+Rjv2LvuvMaBOlWTUtDq1T8WWM0HjE02xgcMt0OVcQ5//i1RelVt4SQKB\
        gFgkIN9e0PkNMMZl7wjTAGrHjgKoIhQtzWpn1zDMfwMP6Kwy2CAdq8dJw4/N08ymHODMFz2pIzaQS2uo/3BC8JrZ5x6KsiyXfUlC\
        rtfsODegvIOmCxxTcCHm46hWaaKGVX3uwNWY2grmkRSz2qMykjhUqh+zwN+zGKvjBqwALI4HAoGAeWcE7a8srOaZpNqK0RhBjLi1\
        Na+G4flmWuGawExdto84mybyQixTRWDm8CmXKgzFibkQWic7xn7z85dOEA+c7uHqZHnEjhfleiCpjEZCibnaGZANsP13aXDOwrxy\
        ELlIs+ZDFiRnxKgo89cn5vcC0uNBwkHo1BKoISwQzEd0n+kCgYAX+ol+xRZYQIjFRXV4IH2B6AB+X8ZTZFTsPKf6Qsjep1vMTGGK\
        LzFqd4spnU3BcRpZTR/KovSK4Mz7FcfwvwY2RuTA3R/VMvZhmPWNhVcQaQzp+VKGS00HrRCYBjTKWYIlAF0hEBVZXAO5JwpPHkiZ\
        a/lNFsh0w7u6vs5Fr2tw9w==";

    const FIRST: &str = r#"{"items": [
        {"id": "7", "name": "web", "zone": "https://www.googleapis.com/compute/v1/projects/shop/zones/europe-west1-b",
         "status": "RUNNING", "labels": {"env-name": "live"}, "tags": {"items": ["http", "blue"]},
         "networkInterfaces": [{"network": "default", "networkIP": "10.132.0.2", "accessConfigs": [{"natIP": "192.0.2.1"}]}]},
        {"id": "8", "name": "new", "status": "PROVISIONING", "networkInterfaces": [{"network": "default"}]}
    ], "nextPageToken": "p/2"}"#;

    const SECOND: &str = r#"{"items": [{"id": "9", "networkInterfaces": [{"networkIP": "10.132.0.9"}]}]}"#;

    const DENIED: &str =
        r#"{"error": {"code": 403, "message": "Required 'compute.instances.list' permission\nfor x"}}"#;

    fn account(url: &str) -> Account {
        let private_key = format!("-----BEGIN PRIVATE KEY-----\n{KEY}\n-----END PRIVATE KEY-----\n");
        let client_email = "farad@shop.iam".to_owned();
        let private_key_id = "k1".to_owned();
        Account { client_email, private_key_id, private_key, token_uri: format!("{url}/token") }
    }

    #[test]
    fn assertions_are_signed() {
        let account = account("https://oauth2.googleapis.com");
        let assertion = account.assertion(1000).expect("an assertion");
        let (text, signature) = assertion.rsplit_once('.').expect("three parts");
        let decode = |text: &str| URL_SAFE_NO_PAD.decode(text).expect("base64");
        let key = PrivatePkcs8KeyDer::from_pem_slice(account.private_key.as_bytes()).expect("a key");
        let key = RsaKeyPair::from_pkcs8(key.secret_pkcs8_der()).expect("a key");
        let public = UnparsedPublicKey::new(&RSA_PKCS1_2048_8192_SHA256, key.public().as_ref());
        public.verify(text.as_bytes(), &decode(signature)).expect("a valid signature");

        let claims = text.split_once('.').map(|(_, claims)| decode(claims)).expect("claims");
        let claims: serde_json::Value = serde_json::from_slice(&claims).expect("JSON");
        let expected = object!({
            "iss": "farad@shop.iam", "scope": SCOPE, "aud": "https://oauth2.googleapis.com/token", "iat": 1000, "exp": 4600,
        });
        assert_eq!(claims, expected);
    }

    #[tokio::test]
    async fn instances() {
        let request =
            "GET /compute/v1/projects/shop/zones/europe-west1-b/instances?fields=nextPageToken,items/";
        let url = fake::serve([
            (
                "GET /computeMetadata/v1/instance/service-accounts/default/token HTTP … Metadata-Flavor: Google".to_owned(),
                200,
                r#"{"access_token": "own", "expires_in": 3599, "token_type": "Bearer"}"#.to_owned(),
            ),
            (
                "POST /token HTTP … x-www-form-urlencoded … grant_type=urn%3Aietf%3Aparams%3Aoauth%3Agrant-type%3Ajwt-bearer&assertion=ey".to_owned(),
                200,
                r#"{"access_token": "other"}"#.to_owned(),
            ),
            (format!("{request} … &filter=status%3DRUNNING&pageToken=p%2F2 HTTP … Bearer own"), 200, SECOND.to_owned()),
            (format!("{request} … &filter=status%3DRUNNING HTTP … Bearer own"), 200, FIRST.to_owned()),
            (format!("{request} … Bearer other"), 403, DENIED.to_owned()),
        ]);
        let section = Gce {
            project: "shop".into(),
            zone: "europe-west1-b".into(),
            filter: "status=RUNNING".into(),
            port: 9100,
            ..Gce::default()
        };
        let look = |key: Option<String>| {
            let metadata = url.replace("http://", "");
            find(Arc::new(Zone::new(&section, &url, metadata, key).expect("a client")))
        };
        let found = look(None).await.expect("instances");
        assert_eq!(found, ["10.132.0.2:9100", "10.132.0.9:9100"]);

        let directory = tempfile::tempdir().expect("a directory");
        let file = |name: &str, account: &Account| {
            let path = directory.path().join(name).display().to_string();
            let text = object!({
                "type": "service_account",
                "client_email": account.client_email,
                "private_key_id": account.private_key_id,
                "private_key": account.private_key,
                "token_uri": account.token_uri,
            });
            std::fs::write(&path, text.to_string()).expect("written");
            path
        };
        let bad = Account { private_key: "hidden".into(), ..account(&url) };
        for (key, expected) in [
            (
                file("good", &account(&url)),
                "/instances returned 403 Forbidden: Required 'compute.instances.list' permission",
            ),
            (file("bad", &bad), "bad is not a service account key: private_key cannot be read"),
            ("/none".to_owned(), "cannot read /none"),
        ] {
            let error = look(Some(key)).await.expect_err("no instances");
            assert!(error.contains(expected) && !error.contains("hidden"), "{error}");
        }
    }
}
