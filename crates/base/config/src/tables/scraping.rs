//! The `[[scraper]]` sections.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{minutes, seconds};
use crate::setting::tables;

tables! {
    /// One scraper of Prometheus metrics.
    Scraper {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// Name of the scraper, for the log and the API.
        name "name": String = "";
        /// Type of the scraper; only prometheus is supported.
        kind "type": String = "prometheus", filled;
        /// Database that the points are assigned to.
        db "db": String = "";
        /// Retention policy that the points are assigned to.
        rp "rp": String = "";
        /// URL scheme: http or https.
        scheme "scheme": String = "http", filled;
        /// Path of the metrics on a target.
        metrics_path "metrics-path": String = "/metrics", filled;
        /// Query parameters, each with a list of values.
        params "params": BTreeMap<String, Vec<String>> = BTreeMap::new();
        /// Interval between scrapes of a target.
        scrape_interval "scrape-interval": Duration = minutes(1), filled;
        /// Timeout of a scrape.
        scrape_timeout "scrape-timeout": Duration = seconds(10), filled;
        /// User name.
        username "username": String = "";
        /// Password.
        password "password": String = "", redacted;
        /// Path of the CA certificates (PEM).
        ssl_ca "ssl-ca": String = "";
        /// Path of the client certificate (PEM).
        ssl_cert "ssl-cert": String = "";
        /// Path of the client's private key (PEM).
        ssl_key "ssl-key": String = "";
        /// Name expected in the server's certificate, if it differs from the host.
        ssl_server_name "ssl-server-name": String = "";
        /// Skips verification of the target's certificate. Insecure.
        insecure_skip_verify "insecure-skip-verify": bool = false;
        /// Bearer token.
        bearer_token "bearer-token": String = "", redacted;
        /// Proxy for scrapes; if empty, HTTP_PROXY and HTTPS_PROXY apply.
        proxy_url "proxy-url": String = "";
        /// ID of the discovery section that provides the targets.
        discoverer_id "discoverer-id": String = "";
        /// Type of that section, such as consul or static-discovery.
        discoverer_service "discoverer-service": String = "";
        /// Maximum number of targets; with 0, only the server-wide limit applies.
        target_limit "target-limit": i64 = 0;
        /// Targets to exclude, as host:port.
        blacklist "blacklist": Vec<String> = Vec::new();
        /// Value of the job tag of all points; if empty, there is no such tag.
        job "job": String = "", own;
        /// Keeps a sample's own label where the target has one of the same name, as for a Pushgateway.
        honor_labels "honor-labels": bool = false, own;
        /// Uses the timestamps that a target gives its samples; otherwise they get the time of the scrape.
        honor_timestamps "honor-timestamps": bool = true, own, preset;
        /// Tags the points of Kubernetes targets with their namespace, pod, service or node.
        kubernetes_tags "kubernetes-tags": bool = false, own;
        /// Rules that select targets and change their labels: the YAML list of Prometheus' relabel_configs.
        relabel_configs "relabel-configs": String = "", own;
        /// Rules that select samples and change their labels: the YAML list of Prometheus' metric_relabel_configs.
        metric_relabel_configs "metric-relabel-configs": String = "", own;
        /// Path of a file with the bearer token, read for each scrape; replaces bearer-token.
        bearer_token_file "bearer-token-file": String = "", own;
    }
}
