//! The `[[prometheus]]` sections.

use std::collections::BTreeMap;
use std::time::Duration;

use super::minutes;
use crate::setting::tables;

tables! {
    /// One store with Prometheus' query API.
    Prometheus {
        /// Name that rule files refer to.
        name "name": String = "default", filled;
        /// URL below which the store has /api/v1/query.
        url "url": String = "";
        /// URL to which recording rules and ALERTS are written, such as http://prometheus:9090/api/v1/write. If empty, recording
        /// rules are refused.
        remote_write_url "remote-write-url": String = "";
        /// Interval of the groups that have none. They get a changed value when their file is next stored.
        evaluation_interval "evaluation-interval": Duration = minutes(1), filled;
        /// Evaluates rules this far in the past, so that late samples count. A group's query_offset overrides it.
        query_offset "query-offset": Duration = Duration::ZERO;
        /// Labels that notifications get unless their alerts have them; $externalLabels in templates.
        external_labels "external-labels": BTreeMap<String, String> = BTreeMap::new();
        /// URL of the store's web interface, for links to expressions; $externalURL in templates. If empty, url.
        external_url "external-url": String = "";
        /// Headers of all requests, such as X-Scope-OrgID.
        headers "headers": BTreeMap<String, String> = BTreeMap::new(), redacted;
        /// User name.
        username "username": String = "";
        /// Password.
        password "password": String = "", redacted;
        /// Bearer token, instead of user name and password.
        token "token": String = "", redacted;
        /// Path of the CA certificates (PEM).
        ssl_ca "ssl-ca": String = "";
        /// Path of the client certificate (PEM).
        ssl_cert "ssl-cert": String = "";
        /// Path of the client's private key (PEM).
        ssl_key "ssl-key": String = "";
        /// Skips verification of the server's certificate. Insecure.
        insecure_skip_verify "insecure-skip-verify": bool = false;
        /// Timeout of a request.
        timeout "timeout": Duration = minutes(2), filled;
        /// Maximum number of concurrent requests from one member.
        concurrency "concurrency": i64 = 32, filled;
    }
}
