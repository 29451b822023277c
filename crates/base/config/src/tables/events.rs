//! Sections of the handlers that send events to other systems: HTTP, queues, monitoring.

use std::collections::BTreeMap;
use std::time::Duration;

use toml::Value;
use toml::de::DeValue;

use super::seconds;
use crate::scalars::{Plain, ValueError};
use crate::setting::tables;

tables! {
    /// Credentials for HTTP basic authentication.
    BasicAuth {
        /// User name.
        username "username": String = "";
        /// Password.
        password "password": String = "", redacted;
    }

    /// One endpoint for the post handler and the httpPost node.
    Httppost {
        /// Name that handlers and scripts refer to.
        endpoint "endpoint": String = "example";
        /// URL; may be a template.
        url "url": String = "http://example.com", secret_path;
        /// Headers of each request.
        headers "headers": BTreeMap<String, String> = BTreeMap::new(), redacted;
        /// HTTP basic authentication for each request.
        basic_auth "basic-auth": BasicAuth = BasicAuth::default(), redacted;
        /// Template of the body for an alert event.
        alert_template "alert-template": String = "";
        /// Absolute path of a file with that template; set only one of the two.
        alert_template_file "alert-template-file": String = "";
        /// Template of the body for a row of data.
        row_template "row-template": String = "";
        /// Absolute path of a file with that template; set only one of the two.
        row_template_file "row-template-file": String = "";
    }

    /// One Kafka cluster.
    Kafka {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// Name that handlers refer to.
        id "id": String = "default";
        /// Brokers as host:port.
        brokers "brokers": Vec<String> = Vec::new();
        /// Timeout of network operations; 10s if 0.
        timeout "timeout": Duration = Duration::ZERO;
        /// Maximum number of messages per batch; 100 if 0.
        batch_size "batch-size": i64 = 0;
        /// Ignored: messages do not wait for a batch to fill.
        batch_timeout "batch-timeout": Duration = Duration::ZERO;
        /// Enables TLS; required for the ssl settings to apply.
        use_ssl "use-ssl": bool = false;
        /// Path of the CA certificates (PEM).
        ssl_ca "ssl-ca": String = "";
        /// Path of the client certificate (PEM).
        ssl_cert "ssl-cert": String = "";
        /// Path of the client's private key (PEM).
        ssl_key "ssl-key": String = "";
        /// Skips verification of the broker's certificate. Insecure.
        insecure_skip_verify "insecure-skip-verify": bool = false;
        /// User name for SASL.
        sasl_username "sasl-username": String = "", nameless;
        /// Password for SASL.
        sasl_password "sasl-password": String = "", nameless, redacted;
        /// SASL extensions, sent with OAUTHBEARER.
        sasl_extensions "sasl_extensions": BTreeMap<String, String> = BTreeMap::new(), nameless, alias("sasl-extensions");
        /// SASL mechanism: PLAIN (if empty), SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER. GSSAPI is not
        /// supported.
        sasl_mechanism "sasl-mechanism": String = "", nameless;
        /// Ignored; accepted for compatibility with Kapacitor.
        sasl_version "sasl-version": Option<i64> = None, nameless;
        /// Ignored: GSSAPI (Kerberos) is not supported.
        sasl_gssapi_service_name "sasl-gssapi-service-name": String = "", nameless;
        /// Ignored: GSSAPI (Kerberos) is not supported.
        sasl_gssapi_auth_type "sasl-gssapi-auth-type": String = "", nameless;
        /// Ignored: GSSAPI (Kerberos) is not supported.
        sasl_gssapi_disable_pafxfast "sasl-gssapi-disable-pafxfast": bool = false, nameless;
        /// Ignored: GSSAPI (Kerberos) is not supported.
        sasl_gssapi_kerberos_config_path "sasl-gssapi-kerberos-config-path": String = "", nameless;
        /// Ignored: GSSAPI (Kerberos) is not supported.
        sasl_gssapi_key_tab_path "sasl-gssapi-key-tab-path": String = "", nameless;
        /// Ignored: GSSAPI (Kerberos) is not supported.
        sasl_gssapi_realm "sasl-gssapi-realm": String = "", nameless;
        /// OAuth provider: custom (if empty), auth0 or azuread.
        sasl_oauth_service "sasl-oauth-service": String = "", nameless;
        /// OAuth client ID.
        sasl_oauth_client_id "sasl-oauth-client-id": String = "", nameless;
        /// OAuth client secret.
        sasl_oauth_client_secret "sasl-oauth-client-secret": String = "", nameless, redacted;
        /// URL of the OAuth token endpoint.
        sasl_oauth_token_url "sasl-oauth-token-url": String = "", nameless;
        /// OAuth scopes to request.
        sasl_oauth_scopes "sasl-oauth-scopes": Vec<String> = Vec::new(), nameless, commas;
        /// Additional OAuth parameters, such as audience for auth0.
        sasl_oauth_parameters "sasl-oauth-parameters": BTreeMap<String, String> = BTreeMap::new(), nameless;
        /// How long before its expiry an OAuth token is renewed.
        sasl_oauth_token_expiry_margin "sasl-oauth-token-expiry-margin": Duration = seconds(10), nameless, nanoseconds;
        /// A static OAuth token, instead of a provider.
        sasl_access_token "sasl-access-token": String = "", nameless, redacted;
        /// Tenant ID for azuread.
        sasl_oauth_tenant_id "sasl-oauth-tenant-id": String = "", nameless;
    }

    /// One MQTT broker.
    Mqtt {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// Name that handlers refer to.
        name "name": String = "default";
        /// Makes this the broker for handlers that specify none.
        default "default": bool = false;
        /// URL of the broker: tcp://, ssl:// or ws:// with host and port.
        url "url": String = "";
        /// Path of the CA certificates (PEM).
        ssl_ca "ssl-ca": String = "";
        /// Path of the client certificate (PEM).
        ssl_cert "ssl-cert": String = "";
        /// Path of the client's private key (PEM).
        ssl_key "ssl-key": String = "";
        /// Skips verification of the broker's certificate. Insecure.
        insecure_skip_verify "insecure-skip-verify": bool = false;
        /// Client ID; name if empty.
        client_id "client-id": String = "";
        /// User name.
        username "username": String = "";
        /// Password.
        password "password": String = "", redacted;
    }

    /// The Sensu handler.
    Sensu {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// Socket of the Sensu client as host:port, or the URL of a Sensu Go agent's API.
        addr "addr": String = "";
        /// Source field of the events.
        source "source": String = "Kapacitor";
        /// Sensu handlers for the events.
        handlers "handlers": Vec<String> = Vec::new();
    }

    /// The ServiceNow handler.
    Servicenow {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// URL of the events API.
        url "url": String = "https://instance.service-now.com/api/global/em/jsonv2";
        /// Source field of the events.
        source "source": String = "";
        /// User name.
        username "username": String = "";
        /// Password.
        password "password": String = "", redacted;
        /// Sends all alerts to this service, even if the script has no handler for it.
        global "global": bool = false;
        /// With global, notifies only when the level changes.
        state_changes_only "state-changes-only": bool = false;
    }

    /// The SNMP trap handler.
    Snmptrap {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// Trap receiver as host:port.
        addr "addr": String = "localhost:162";
        /// SNMP community.
        community "community": String = "kapacitor", redacted;
        /// Ignored: a failed delivery is retried like that of any other handler.
        retries "retries": i64 = 1;
    }

    /// The Zenoss handler.
    Zenoss {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// URL of the event router.
        url "url": String = "https://tenant.zenoss.io:8080/zport/dmd/evconsole_router";
        /// User name.
        username "username": String = "";
        /// Password.
        password "password": String = "", redacted;
        /// Name of the router.
        action "action": String = "EventsRouter";
        /// Method of the router.
        method "method": String = "add_event";
        /// Type of the call.
        kind "type": String = "rpc";
        /// Transaction ID.
        tid "tid": i64 = 1;
        /// Name of the collector.
        collector "collector": String = "Kapacitor";
        /// Zenoss's severity for each level.
        severity_map "severity-map": SeverityMap = SeverityMap::default();
        /// Sends all alerts to this service, even if the script has no handler for it.
        global "global": bool = false;
        /// With global, notifies only when the level changes.
        state_changes_only "state-changes-only": bool = false;
    }

    /// Zenoss's severity for each level.
    SeverityMap {
        /// Severity for OK.
        ok "OK": Severity = "Clear";
        /// Severity for INFO.
        info "Info": Severity = "Info";
        /// Severity for WARNING.
        warning "Warning": Severity = "Warning";
        /// Severity for CRITICAL.
        critical "Critical": Severity = "Critical";
    }
}

/// A severity: Zenoss accepts a word or a number.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Severity {
    /// A word such as Clear.
    Word(String),
    /// A number, 0 to 5.
    Number(i64),
}

impl From<&str> for Severity {
    fn from(word: &str) -> Self {
        Severity::Word(word.to_owned())
    }
}

impl Plain for Severity {
    const WANTED: &'static str = "a string or a whole number";

    fn plain_zero() -> Self {
        Severity::Word(String::new())
    }

    fn from_toml(value: &DeValue<'_>) -> Result<Option<Self>, ValueError> {
        match value {
            DeValue::String(word) => Ok(Some(Severity::Word(word.to_string()))),
            _ => i64::from_toml(value).map(|number| number.map(Severity::Number)),
        }
    }

    fn from_text(text: &str) -> Result<Self, ValueError> {
        Ok(text.parse().map_or_else(|_| Severity::Word(text.to_owned()), Severity::Number))
    }

    fn to_value(&self) -> Value {
        match self {
            Severity::Word(word) => Value::String(word.clone()),
            Severity::Number(number) => Value::Integer(*number),
        }
    }
}
