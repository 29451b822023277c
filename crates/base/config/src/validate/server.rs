//! Checks of the server's own sections, the inputs and the cluster.

use std::path::Path;
use std::time::Duration;

use super::Checks;
use super::addresses::{bind, peer, url};
use super::secret::strong;
use crate::tables::{Config, Influxdb, Prometheus};

/// Levels of the log; WARN and OFF are Kapacitor's old names.
const LEVELS: [&str; 5] = ["DEBUG", "INFO", "WARN", "ERROR", "OFF"];

/// TLS versions by Kapacitor's names.
const TLS_VERSIONS: [&str; 9] = ["", "TLS1.0", "1.0", "TLS1.1", "1.1", "TLS1.2", "1.2", "TLS1.3", "1.3"];

/// Most shards a cluster may have: each is a Raft group.
const SHARDS_MAX: i64 = 1024;

pub(super) fn check(config: &Config, checks: &mut Checks) {
    checks.filled("hostname", &config.hostname);
    checks.filled("data_dir", &config.data_dir);
    checks.filled("replay.dir", &config.replay.dir);
    checks.filled("storage.boltdb", &config.storage.boltdb);

    let cost = config.auth.bcrypt_cost;
    checks.require(
        !(config.auth.enabled || config.http.auth_enabled) || (4..=31).contains(&cost),
        "auth.bcrypt-cost",
        format!("must be from 4 to 31, got {cost}"),
    );

    let fits = config.auth.admin_password.len() <= 72;
    checks.require(fits, "auth.admin-password", "must not be longer than 72 bytes");
    checks.accept("http.bind-address", bind(&config.http.bind_address));
    for (key, limit) in [
        ("http.max-connections-per-client", config.http.max_connections_per_client),
        ("http.max-requests-per-client", config.http.max_requests_per_client),
    ] {
        checks.require(limit >= 0, key, "must not be negative; 0 is no limit");
    }

    checks.require(
        config.alert.topic_buffer_length >= 0,
        "alert.topic-buffer-length",
        "must not be negative",
    );

    checks.one_of("logging.level", &config.logging.level, &LEVELS);
    checks.filled("logging.file", &config.logging.file);
    checks.one_of("tls.min-version", &config.tls.min_version, &TLS_VERSIONS);
    checks.one_of("tls.max-version", &config.tls.max_version, &TLS_VERSIONS);

    let orgs = !config.fluxtask.task_run_org.is_empty() && !config.fluxtask.task_run_orgid.is_empty();
    checks.require(
        !(config.fluxtask.enabled && orgs),
        "fluxtask",
        "only one of task-run-org and task-run-orgid should be set",
    );

    let absolute = Path::new(&config.load.dir).is_absolute();
    checks.require(!config.load.enabled || absolute, "load.dir", "must be an absolute path");
    influxdb(&config.influxdb, checks);
    prometheus(&config.prometheus, checks);
    inputs(config, checks);
    statistics(config, checks);
    optional_http_url("farad.heartbeat-url", &config.farad.heartbeat_url, checks);
    functions(config, checks);
    cluster(config, checks);
}

fn influxdb(clusters: &[Influxdb], checks: &mut Checks) {
    checks.distinct("influxdb", "name", clusters.iter().map(|cluster| cluster.name.as_str()));
    let enabled = clusters.iter().filter(|cluster| cluster.enabled);
    let defaults: Vec<&str> = enabled.clone().filter(|c| c.default).map(|c| c.name.as_str()).collect();
    checks.require(
        defaults.len() <= 1,
        "influxdb",
        format!("more than one default: {}", defaults.join(", ")),
    );

    let undecided = enabled.count() > 1 && defaults.is_empty();
    checks.require(!undecided, "influxdb", "one of the enabled clusters must be marked as default");
    for (index, cluster) in clusters.iter().enumerate() {
        let key = |name: &str| format!("influxdb[{index}].{name}");
        let named =
            cluster.name.chars().all(|c| c.is_alphabetic() || c.is_ascii_digit() || "-._".contains(c));
        checks.filled(&key("name"), &cluster.name);
        checks.require(named, &key("name"), "may hold only letters, digits, '.', '-' and '_'");
        checks.require(!cluster.urls.is_empty(), &key("urls"), "must hold at least one URL");

        for address in &cluster.urls {
            checks.accept(&key("urls"), url(address));
        }

        let pair = cluster.ssl_cert.is_empty() == cluster.ssl_key.is_empty();
        checks.require(pair, &key("ssl-cert"), "certificate and key must be given together");
        checks.one_of(
            &key("subscription-protocol"),
            &cluster.subscription_protocol,
            &["http", "https", "udp"],
        );

        checks.one_of(&key("compression"), &cluster.compression, &["gzip", "none"]);
        checks.require((0..=65_535).contains(&cluster.http_port), &key("http-port"), "must be a port, or 0");
        checks.require(cluster.udp_buffer >= 0, &key("udp-buffer"), "must not be negative");
    }
}

fn prometheus(stores: &[Prometheus], checks: &mut Checks) {
    checks.distinct("prometheus", "name", stores.iter().map(|store| store.name.as_str()));
    for (index, store) in stores.iter().enumerate() {
        let key = |name: &str| format!("prometheus[{index}].{name}");
        store_urls(store, &key, checks);
        store_credentials(store, &key, checks);

        let pair = store.ssl_cert.is_empty() == store.ssl_key.is_empty();
        checks.require(pair, &key("ssl-cert"), "certificate and key must be given together");
        checks.require(
            (1..=10_000).contains(&store.concurrency),
            &key("concurrency"),
            "must be from 1 to 10000",
        );
    }
}

fn store_credentials(store: &Prometheus, key: &dyn Fn(&str) -> String, checks: &mut Checks) {
    optional_http_url(&key("oauth-token-url"), &store.oauth_token_url, checks);

    let username = ("username", &store.username);
    let token = ("token", &store.token);
    let token_file = ("token-file", &store.token_file);
    let password_file = ("password-file", &store.password_file);
    let oauth = ("oauth-token-url", &store.oauth_token_url);
    let client_id = ("oauth-client-id", &store.oauth_client_id);
    let client_secret = ("oauth-client-secret", &store.oauth_client_secret);
    let client_secret_file = ("oauth-client-secret-file", &store.oauth_client_secret_file);
    let sigv4 = ("sigv4-region", &store.sigv4_region);
    let access_key = ("sigv4-access-key", &store.sigv4_access_key);
    let secret_key = ("sigv4-secret-key", &store.sigv4_secret_key);
    let role = ("sigv4-role-arn", &store.sigv4_role_arn);

    // `token` may stand beside `username`, and takes precedence.
    let fixed = if store.token.is_empty() { username } else { token };
    let alternatives = [
        &[fixed, token_file, oauth, sigv4][..],
        &[("password", &store.password), password_file],
        &[client_secret, client_secret_file],
    ];
    for alternatives in alternatives {
        let mut given = alternatives.iter().filter(|(_, value)| !value.is_empty());
        if let (Some((first, _)), Some((second, _))) = (given.next(), given.next()) {
            checks.require(false, &key(second), format!("cannot be combined with {first}"));
        }
    }

    for ((name, value), (needed, needed_value)) in [
        (password_file, username),
        (oauth, client_id),
        (client_id, oauth),
        (client_secret, oauth),
        (client_secret_file, oauth),
        (access_key, sigv4),
        (access_key, secret_key),
        (secret_key, access_key),
        (("sigv4-profile", &store.sigv4_profile), sigv4),
        (role, sigv4),
        (("sigv4-external-id", &store.sigv4_external_id), role),
    ] {
        checks.require(value.is_empty() || !needed_value.is_empty(), &key(name), format!("needs {needed}"));
    }
}

fn store_urls(store: &Prometheus, key: &dyn Fn(&str) -> String, checks: &mut Checks) {
    let urls = &store.url.0;
    let write_urls = &store.remote_write_url.0;
    checks.filled(&key("url"), urls.first().map_or("", String::as_str));
    for url in urls {
        optional_http_url(&key("url"), url, checks);
    }
    for url in write_urls {
        optional_http_url(&key("remote-write-url"), url, checks);
    }

    checks.require(
        write_urls.len() <= 1 || write_urls.len() == urls.len(),
        &key("remote-write-url"),
        "must be one URL, or a list with one for each entry of url",
    );
}

fn inputs(config: &Config, checks: &mut Checks) {
    for (index, input) in config.graphite.iter().enumerate().filter(|(_, input)| input.enabled) {
        checks.accept(&format!("graphite[{index}].bind-address"), bind(&input.bind_address));
        checks.one_of(&format!("graphite[{index}].protocol"), &input.protocol, &["tcp", "udp"]);
    }

    if config.collectd.enabled {
        checks.accept("collectd.bind-address", bind(&config.collectd.bind_address));
        checks.one_of(
            "collectd.security-level",
            &config.collectd.security_level,
            &["none", "sign", "encrypt"],
        );

        checks.one_of(
            "collectd.parse-multivalue-plugin",
            &config.collectd.parse_multivalue_plugin,
            &["split", "join"],
        );
    }

    if config.opentsdb.enabled {
        checks.accept("opentsdb.bind-address", bind(&config.opentsdb.bind_address));
    }

    for (index, input) in config.udp.iter().enumerate().filter(|(_, input)| input.enabled) {
        checks.accept(&format!("udp[{index}].bind-address"), bind(&input.bind_address));
    }
}

fn statistics(config: &Config, checks: &mut Checks) {
    let stats = &config.stats;
    let timed = !stats.enabled || stats.stats_interval > Duration::ZERO;
    checks.require(timed, "stats.stats-interval", "must be more than 0");
    let share = (0.0..=1.0).contains(&stats.timing_sample_rate);
    checks.require(share, "stats.timing-sample-rate", "must be from 0 to 1");
    let deadman = !config.deadman.global || config.deadman.interval > Duration::ZERO;
    checks.require(deadman, "deadman.interval", "must be more than 0");
}

fn optional_http_url(key: &str, address: &str, checks: &mut Checks) {
    let is_http = ["http://", "https://"].iter().any(|scheme| address.starts_with(scheme));
    checks.require(address.is_empty() || is_http, key, "must start with http:// or https://");
    checks.accept(key, url(address));
}

fn functions(config: &Config, checks: &mut Checks) {
    for (name, function) in &config.udf.functions {
        let key = format!("udf.functions.{name}");
        checks.require(
            function.timeout > Duration::from_millis(1),
            &key,
            "timeout must be more than 1ms, such as \"10s\"",
        );

        let process = !function.prog.is_empty() || !function.args.is_empty() || !function.env.is_empty();
        let both = !function.socket.is_empty() && process;
        checks.require(!both, &key, "both socket and process are configured; keep one");

        let neither = function.socket.is_empty() && function.prog.is_empty();
        checks.require(!neither, &key, "must set either prog or socket");
    }
}

fn cluster(config: &Config, checks: &mut Checks) {
    let cluster = &config.cluster;
    let shards = (0..=SHARDS_MAX).contains(&cluster.shards);
    checks.require(shards, "cluster.shards", format!("must be from 0 to {SHARDS_MAX}"));
    checks.require(cluster.replication_factor >= 1, "cluster.replication-factor", "must be at least 1");
    checks.require(cluster.bootstrap_expect >= 0, "cluster.bootstrap-expect", "must not be negative");

    if !cluster.enabled {
        return;
    }

    checks.accept("cluster.shared-secret", strong(&cluster.shared_secret));
    checks.accept("cluster.bind-address", bind(&cluster.bind_address));
    checks.accept("rpc.bind-address", bind(&config.rpc.bind_address));
    for (key, address) in [
        ("cluster.advertise-address", &cluster.advertise_address),
        ("rpc.advertise-address", &config.rpc.advertise_address),
    ] {
        if !address.is_empty() {
            checks.accept(key, peer(address));
        }
    }

    for address in &cluster.peers {
        checks.accept("cluster.peers", peer(address));
    }

    let rpc = &config.rpc;
    let paths = !rpc.ssl_ca.is_empty() && !rpc.ssl_cert.is_empty() && !rpc.ssl_key.is_empty();
    checks.require(!rpc.tls_enabled || paths, "rpc.tls-enabled", "needs ssl-ca, ssl-cert and ssl-key");
}
