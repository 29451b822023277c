//! Converts the headers, credentials and certificates of a `[[prometheus]]` section.

use config::tables::Prometheus;
use engine::prometheus::{ClientSettings, Credentials};
use files::{Secret, SettingError};
use http_client::Tls;
use http_client::oauth::Grant;
use std::time::Duration;

/// How long before its expiry a token is renewed. A token that is valid for less serves only one query.
const TOKEN_MARGIN: Duration = Duration::from_secs(10);

pub(super) fn settings(section: &Prometheus) -> Result<ClientSettings, SettingError> {
    let tls = Tls {
        ca: section.ssl_ca.clone(),
        cert: section.ssl_cert.clone(),
        key: section.ssl_key.clone(),
        insecure_skip_verify: section.insecure_skip_verify,
        ..Tls::default()
    };
    Ok(ClientSettings { headers: section.headers.clone(), credentials: credentials(section)?, tls })
}

fn credentials(section: &Prometheus) -> Result<Credentials, SettingError> {
    if !section.sigv4_region.is_empty() {
        return Ok(sigv4(section));
    }
    if !section.oauth_token_url.is_empty() {
        return oauth(section);
    }
    if !section.token.is_empty() || !section.token_file.is_empty() {
        return Ok(Credentials::Token(secret(&section.token, &section.token_file)?));
    }
    if !section.username.is_empty() {
        let password = secret(&section.password, &section.password_file)?;
        return Ok(Credentials::Basic { user: section.username.clone(), password });
    }
    Ok(Credentials::None)
}

fn secret(value: &str, file: &str) -> Result<Secret, SettingError> {
    if file.is_empty() { Ok(value.to_owned().into()) } else { Secret::from_file(file) }
}

fn oauth(section: &Prometheus) -> Result<Credentials, SettingError> {
    let grant = Grant {
        setting: "oauth-token-url",
        url: section.oauth_token_url.clone(),
        id: section.oauth_client_id.clone(),
        secret: secret(&section.oauth_client_secret, &section.oauth_client_secret_file)?,
        scopes: section.oauth_scopes.clone(),
        parameters: section.oauth_parameters.clone().into_iter().collect(),
        margin: TOKEN_MARGIN,
        ..Grant::default()
    };
    let issuer_tls = Tls { ca: section.oauth_ssl_ca.clone(), ..Tls::default() };
    Ok(Credentials::OAuth { grant: Box::new(grant), issuer_tls })
}

fn sigv4(section: &Prometheus) -> Credentials {
    let account = aws::Settings {
        region: section.sigv4_region.clone(),
        access_key: section.sigv4_access_key.clone(),
        secret_key: section.sigv4_secret_key.clone(),
        profile: section.sigv4_profile.clone(),
    };
    let role =
        aws::Role { arn: section.sigv4_role_arn.clone(), external_id: section.sigv4_external_id.clone() };
    let role = (!role.arn.is_empty()).then_some(role);
    Credentials::SigV4 { account, role, service: section.sigv4_service_name.clone() }
}
