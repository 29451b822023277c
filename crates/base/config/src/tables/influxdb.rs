//! The `[[influxdb]]` sections.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{minutes, strings};
use crate::scalars::choice;
use crate::setting::tables;

choice! {
    /// The number of subscriptions that a cluster of members keeps.
    SubscriptionMode, "\"cluster\" or \"server\"" {
        /// One set for the cluster.
        Cluster "cluster",
        /// One set for each member.
        Server "server",
    }
}

/// Points about the server itself are not fed back into it.
fn excluded() -> BTreeMap<String, Vec<String>> {
    BTreeMap::from([("_kapacitor".to_owned(), strings(&["autogen"]))])
}

tables! {
    /// One InfluxDB cluster.
    Influxdb {
        /// Enables this section.
        enabled "enabled": bool = true;
        /// Name that scripts refer to with .cluster().
        name "name": String = "default";
        /// Makes this the InfluxDB for scripts that specify none.
        default "default": bool = false;
        /// URLs of the servers; the next one is tried when one does not respond.
        urls "urls": Vec<String> = strings(&["http://localhost:8086"]), preset;
        /// User name (InfluxDB 1.x).
        username "username": String = "";
        /// Password.
        password "password": String = "", redacted;
        /// API token (InfluxDB 2.x and 3.x), instead of user name and password.
        token "token": String = "", redacted;
        /// Signs requests with http.shared-secret.
        http_shared_secret "http-shared-secret": bool = false;
        /// Path of the CA certificates (PEM).
        ssl_ca "ssl-ca": String = "";
        /// Path of the client certificate (PEM).
        ssl_cert "ssl-cert": String = "";
        /// Path of the client's private key (PEM).
        ssl_key "ssl-key": String = "";
        /// Skips verification of the server's certificate. Insecure.
        insecure_skip_verify "insecure-skip-verify": bool = false;
        /// Timeout of requests; with 0s, a query may run as long as InfluxDB keeps responding.
        timeout "timeout": Duration = Duration::ZERO;
        /// Neither creates nor drops subscriptions. Tasks then see only the points that are written to this
        /// server.
        disable_subscriptions "disable-subscriptions": bool = false;
        /// Protocol over which InfluxDB sends subscribed points: http, https or udp.
        subscription_protocol "subscription-protocol": String = "http", filled;
        /// "cluster" keeps one set of subscriptions for the cluster, "server" one for each server.
        subscription_mode "subscription-mode": SubscriptionMode = SubscriptionMode::Cluster;
        /// Databases to subscribe to, each with its retention policies; all if empty.
        subscriptions "subscriptions": BTreeMap<String, Vec<String>> = BTreeMap::new();
        /// Databases never to subscribe to, each with its retention policies.
        excluded_subscriptions "excluded-subscriptions": BTreeMap<String, Vec<String>> = excluded(), preset;
        /// Host name at which this InfluxDB reaches the server. If empty, the host of http.bind-address, or hostname if that binds all interfaces.
        kapacitor_hostname "kapacitor-hostname": String = "";
        /// Port at which this InfluxDB reaches the server; that of http.bind-address if 0.
        http_port "http-port": i64 = 0;
        /// Host to listen on for UDP subscriptions.
        udp_bind "udp-bind": String = "";
        /// Maximum number of queued UDP datagrams per port.
        udp_buffer "udp-buffer": i64 = 1000, filled;
        /// Size of the socket's receive buffer in bytes; 0 uses the system default.
        udp_read_buffer "udp-read-buffer": i64 = 0;
        /// Ignored: the server starts even while InfluxDB is unavailable.
        startup_timeout "startup-timeout": Duration = minutes(5), filled;
        /// Interval between checks for new databases to subscribe to.
        subscriptions_sync_interval "subscriptions-sync-interval": Duration = minutes(1), filled;
        /// Path prefix before /write in the subscription URL.
        subscription_path "subscription-path": String = "";
        /// Compression of writes: gzip or none.
        compression "compression": String = "gzip", filled;
    }
}

impl Influxdb {
    /// Whether the section has the built-in settings, as in a generated or sample file. It then does not show that there is an
    /// InfluxDB. Those files differ in its name, in `default` and in the excluded databases.
    pub fn is_built_in(&self) -> bool {
        let built_in = Influxdb {
            name: self.name.clone(),
            default: self.default,
            excluded_subscriptions: self.excluded_subscriptions.clone(),
            ..Influxdb::default()
        };
        let excludes_nothing_else =
            self.excluded_subscriptions.is_empty() || self.excluded_subscriptions == excluded();
        *self == built_in && excludes_nothing_else
    }
}

#[cfg(test)]
mod tests {
    use crate::Config;

    #[test]
    fn only_a_section_with_the_built_in_settings_is_built_in() {
        let written = |keys: &str| format!("data_dir = '/d'\n[[influxdb]]\n{keys}");
        let kapacitors = "enabled = true\ndefault = true\nname = 'localhost'\nurls = ['http://localhost:8086']\n\
                          [influxdb.subscriptions]\n[influxdb.excluded-subscriptions]";
        for (text, expected) in [
            ("data_dir = '/d'".to_owned(), true),
            (crate::sample(), true),
            (written(kapacitors), true),
            (written("urls = ['http://influxdb:8086']"), false),
            (written("urls = ['http://localhost:8086']\nusername = 'ann'"), false),
        ] {
            let (config, _) = Config::from_toml(&text).expect("a valid configuration");
            assert_eq!(config.influxdb[0].is_built_in(), expected, "{text}");
        }
    }
}
