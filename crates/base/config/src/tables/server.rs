//! Sections of the server itself: HTTP, users, storage, log, statistics, user-defined functions.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{minutes, seconds, strings};
use crate::setting::tables;
use crate::size::Size;

tables! {
    /// Alert topics.
    Alert {
        /// Ignored: the state of topics is always persisted.
        persist_topics "persist-topics": bool = true;
        /// Ignored: delivery queues are limited by memory.
        topic_buffer_length "topic-buffer-length": i64 = 5000;
        retired {
            "redundancy" => "alerts are replicated to every member";
            "delay-per-member" => "another member delivers as soon as one fails";
            "full-sync-interval" => "alerts are replicated to every member";
        }
    }

    /// Users and their permissions.
    Auth {
        /// Enables the API for managing users, even while http.auth-enabled is false.
        enabled "enabled": bool = false;
        /// How long a verified password, or a user from the meta node, is cached.
        cache_expiration "cache-expiration": Duration = minutes(10);
        /// Cost of password hashing: 2^cost rounds of bcrypt.
        bcrypt_cost "bcrypt-cost": i64 = 10, filled;
        /// How long a login to the console lasts after its last page.
        session_idle_timeout "session-idle-timeout": Duration = minutes(60), own;
        /// How long a login to the console lasts in total.
        session_lifetime "session-lifetime": Duration = minutes(720), own;
        /// Password of the user "admin", which is created if no administrator exists. Requires
        /// http.auth-enabled.
        admin_password "admin-password": String = "", own, redacted;
        /// host:port of an InfluxDB Enterprise meta node that manages the users instead. Ignored if enabled is set
        /// to false.
        meta_addr "meta-addr": String = "";
        /// User name for the meta node.
        meta_username "meta-username": String = "";
        /// Password for the meta node.
        meta_password "meta-password": String = "", redacted;
        /// Shared secret that signs bearer tokens for the meta node; takes precedence over user name and
        /// password.
        meta_internal_shared_secret "meta-internal-shared-secret": String = "", redacted;
        /// Connects to the meta node over TLS.
        meta_use_tls "meta-use-tls": bool = false;
        /// Path of the CA certificates (PEM).
        meta_ca "meta-ca": String = "";
        /// Path of the client certificate (PEM).
        meta_cert "meta-cert": String = "";
        /// Path of the client's private key (PEM).
        meta_key "meta-key": String = "";
        /// Skips verification of the meta node's certificate. Insecure.
        meta_insecure_skip_verify "meta-insecure-skip-verify": bool = false;
        /// Addresses or CIDR networks of the proxies that may send proxy-user-header.
        proxy_addresses "proxy-addresses": Vec<String> = Vec::new(), own, commas;
        /// Header in which an authenticating proxy names the user, such as X-Forwarded-User. Enables single
        /// sign-on through that proxy.
        proxy_user_header "proxy-user-header": String = "", own;
        /// Header in which the proxy lists the user's groups, separated by commas.
        proxy_groups_header "proxy-groups-header": String = "", own;
        /// Issuer URL of an OpenID Connect provider. Enables single sign-on to the console.
        oidc_issuer "oidc-issuer": String = "", own;
        /// Client ID that is registered with the provider.
        oidc_client_id "oidc-client-id": String = "", own;
        /// Client secret; empty for a public client.
        oidc_client_secret "oidc-client-secret": String = "", own, redacted;
        /// Redirect URL that is registered with the provider, ending in /console/login/callback. If empty, it
        /// is derived from the address that the browser uses.
        oidc_redirect_url "oidc-redirect-url": String = "", own;
        /// Scopes to request in addition to openid. Some providers send groups only for the scope "groups".
        oidc_scopes "oidc-scopes": Vec<String> = strings(&["profile", "email"]), own, commas;
        /// Claim with the user's name. If it is missing, email is used, and then sub.
        oidc_user_claim "oidc-user-claim": String = "preferred_username", own, filled;
        /// Claim with the user's groups. Dots select a nested claim, as in realm_access.roles.
        oidc_groups_claim "oidc-groups-claim": String = "groups", own, filled;
        /// Domains of the e-mail addresses that may sign on. If empty, any user of the provider may.
        oidc_allowed_domains "oidc-allowed-domains": Vec<String> = Vec::new(), own, commas;
        /// Path of the CA certificates (PEM) of the provider. If empty, those of the system are used.
        oidc_ca "oidc-ca": String = "", own;
        /// Permissions of single sign-on users by group, such as sre = ["on_call"]. "admin" makes an
        /// administrator. The group "*" matches every user.
        groups "groups": BTreeMap<String, Vec<String>> = BTreeMap::new(), own;
    }

    /// The HTTP server: API and writes.
    Http {
        /// Address to listen on, host:port; an empty host means all.
        bind_address "bind-address": String = ":9092";
        /// Requires authentication for requests.
        auth_enabled "auth-enabled": bool = false;
        /// Logs each request, except successful writes of points.
        log_enabled "log-enabled": bool = true;
        /// Logs each write and its size, for debugging.
        write_tracing "write-tracing": bool = false;
        /// Allows /debug/pprof without authentication.
        pprof_enabled "pprof-enabled": bool = false;
        /// Origins that may use the API from a browser (CORS), such as https://dash.example; "*" allows all.
        allowed_origins "allowed-origins": Vec<String> = Vec::new(), own, commas;
        /// Maximum concurrent connections per client address; 0 means no limit.
        max_connections_per_client "max-connections-per-client": i64 = 4096, own;
        /// Rate limit in requests per second per client address; 0 means no limit.
        max_requests_per_client "max-requests-per-client": i64 = 10_000, own;
        /// Serves HTTPS instead of HTTP.
        https_enabled "https-enabled": bool = false;
        /// Path of the certificate (PEM); the file may also contain the private key.
        https_certificate "https-certificate": String = "/etc/ssl/kapacitor.pem";
        /// Path of the private key (PEM), if it is not in the certificate file.
        https_private_key "https-private-key": String = "";
        /// How long requests in progress may take to finish at shutdown.
        shutdown_timeout "shutdown-timeout": Duration = seconds(10);
        /// Secret that signs bearer tokens.
        shared_secret "shared-secret": String = "", redacted;
    }

    /// Recordings.
    Replay {
        /// Directory for recordings.
        dir "dir": String = "./replay";
        /// Maximum total size of all recordings; a recording that would exceed it fails. With 0, only the
        /// disk limits them.
        size_max "size-max": Size = Size(10 << 30), own;
    }

    /// Kapacitor's database file.
    Storage {
        /// Path of Kapacitor's BoltDB file. Farad only suggests importing it, and stores its own data in
        /// data_dir.
        boltdb "boltdb": String = "./kapacitor.db";
    }

    /// Tasks.
    Task {
        /// Ignored: the task database of Kapacitor before 1.0.
        dir "dir": String = "./tasks";
        /// Ignored: the state of a UDF is saved together with its output.
        snapshot_interval "snapshot-interval": Duration = minutes(1);
    }

    /// Flux tasks.
    Fluxtask {
        /// Enables Flux tasks and their API.
        enabled "enabled": bool = false;
        /// Name of the InfluxDB that stores the run history. If empty, the default one; "none" disables the
        /// history.
        task_run_influxdb "task-run-influxdb": String = "";
        /// Bucket (db/rp for InfluxDB 1.x) for the run history.
        task_run_bucket "task-run-bucket": String = "kapacitor_fluxtask_logs";
        /// Organization of the bucket, by name.
        task_run_org "task-run-org": String = "";
        /// Organization of the bucket, by ID; set only one of the two.
        task_run_orgid "task-run-orgid": String = "";
        /// Measurement of the run history.
        task_run_measurement "task-run-measurement": String = "runs";
        /// Secrets that Flux scripts may read.
        secrets "secrets": BTreeMap<String, String> = BTreeMap::new(), redacted;
        /// Name or URL of the InfluxDB that runs Flux scripts; the default one if empty.
        default_influxdb "default-influxdb": String = "";
    }

    /// A directory of tasks, templates and handlers that are defined at startup.
    Load {
        /// Loads the directory at startup and on SIGHUP.
        enabled "enabled": bool = false;
        /// Absolute path of the directory that contains tasks/, templates/, handlers/, routes/, tables/ and silences/.
        dir "dir": String = "./load";
    }

    /// The server's log.
    Logging {
        /// Log destination: STDERR, STDOUT or the path of a file.
        file "file": String = "STDERR";
        /// Log level: DEBUG, INFO, WARN, ERROR or OFF.
        level "level": String = "INFO", filled;
    }

    /// Configuration overrides through the API.
    ConfigOverride {
        /// Allows the API to override the configuration.
        enabled "enabled": bool = true;
    }

    /// TLS of the HTTP server.
    Tls {
        /// Cipher suites for TLS 1.2, by their standard names; all secure ones if empty.
        ciphers "ciphers": Vec<String> = Vec::new();
        /// Minimum TLS version: tls1.2 or tls1.3.
        min_version "min-version": String = "";
        /// Maximum TLS version: tls1.2 or tls1.3.
        max_version "max-version": String = "";
    }

    /// Kapacitor's usage reporting. Farad sends no reports.
    Reporting {
        /// Ignored; accepted for compatibility with Kapacitor.
        enabled "enabled": bool = true;
        /// Ignored; accepted for compatibility with Kapacitor.
        url "url": String = "https://usage.influxdata.com";
    }

    /// Internal statistics, emitted as points.
    Stats {
        /// Writes the statistics to the stream, where tasks can read them.
        enabled "enabled": bool = true;
        /// Interval between writes of the statistics.
        stats_interval "stats-interval": Duration = seconds(10);
        /// Database that the points are assigned to.
        database "database": String = "_kapacitor";
        /// Retention policy that the points are assigned to.
        retention_policy "retention-policy": String = "autogen";
        /// Ignored; must be between 0 and 1.
        timing_sample_rate "timing-sample-rate": f64 = 0.1;
        /// Ignored; accepted for compatibility with Kapacitor.
        timing_movavg_size "timing-movavg-size": i64 = 1000;
    }

    /// User-defined functions (UDFs).
    Udf {
        /// One section per function; scripts call it as @NAME().
        functions "functions": BTreeMap<String, UdfFunction> = BTreeMap::new();
    }

    /// One user-defined function: a process (prog) or a socket.
    UdfFunction {
        /// How long the agent may be unresponsive before it is considered dead. Required, and more than 1ms;
        /// 10s is typical.
        timeout "timeout": Duration = Duration::ZERO;
        /// Path of the Unix socket that the agent listens on; an alternative to prog.
        socket "socket": String = "";
        /// Program to start, once for each node of a task.
        prog "prog": String = "";
        /// Arguments of the program.
        args "args": Vec<String> = Vec::new();
        /// Environment variables of the program.
        env "env": BTreeMap<String, String> = BTreeMap::new();
    }

    /// Defaults of the deadman node, which alerts when throughput is too low.
    Deadman {
        /// Interval at which throughput is checked.
        interval "interval": Duration = seconds(10);
        /// The alert fires at or below this number of points per interval.
        threshold "threshold": f64 = 0.0;
        /// Template of the alert ID; NODE_NAME is replaced by the node's name.
        id "id": String = "{{ .Group }}:NODE_NAME for task '{{ .TaskName }}'";
        /// Template of the alert message; INTERVAL is replaced by the interval.
        message "message": String = DEADMAN_MESSAGE;
        /// Adds a deadman node to every task.
        global "global": bool = false;
    }
}

/// Scripts and handlers compare this text, so it is Kapacitor's to the letter.
const DEADMAN_MESSAGE: &str = "{{ .ID }} is {{ if eq .Level \"OK\" }}alive{{ else }}dead{{ end }}: {{ index .Fields \"emitted\" | printf \"%0.3f\" }} points/INTERVAL.";
