//! Converts the configuration to the options of the engine and its parts.

mod store_client;

use cluster::rpc::{Security, TlsFiles};
use config::Config;
use config::tables::{Auth, Influxdb, SubscriptionMode, WithoutMajority};
use engine::prometheus;
use engine::{ClusterOptions, ConfiguredServices, IsolationOptions, Scalers, ServiceFactory};
use files::SettingError;
use handler::{Endpoint, Services};
use influx::{Credentials, MetaNode};
use limits::{Failure, MemoryBudget, MemoryPlan, Share};
use pipeline::nodes::http_post::Endpoint as NodeEndpoint;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::sync::Arc;
use store::DataDir;

pub fn engine(
    config: &Config,
    data_dir: &DataDir,
    server: pipeline::Server,
    disabled: &str,
) -> Result<engine::Options, String> {
    let farad = &config.farad;
    let mut options = engine::Options::new(data_dir.path());
    options.clock = Arc::new(engine::clock::WallClock::of_process().into());
    handler::WALL_CLOCK.get_or_init(|| engine::clock::wall);
    if std::env::var_os("FARAD_TEST_FAST_FORWARD").is_some() {
        options.clock.wall.allow_fast_forward();
    }

    options.shards = shards(config)?;
    options.locality_tag.clone_from(&config.cluster.locality_tag);
    options.checkpoint_interval = farad.checkpoint_interval;
    options.log_bytes_max = farad.log_bytes_max.0;
    options.queue_bytes_max = usize::try_from(farad.queue_bytes_max.0).unwrap_or(usize::MAX);
    options.write_timeout = farad.write_timeout;
    options.commit_window = farad.commit_window;
    options.future_limit = farad.future_limit;
    options.trial = farad.trial;
    options.orphan_grace = farad.orphan_grace;
    options.group_ttl = farad.group_ttl;
    options.group_memory_max = farad.group_memory_max.0;
    options.task_memory_max = farad.task_memory_max.0;

    if farad.series_memory_max.0 > 0 {
        options.memory.set(Share::Series, farad.series_memory_max.0);
    }

    #[cfg(feature = "jemalloc")]
    {
        options.memory_meter = Some(crate::memory::net_allocated);
        options.memory_budget = engine::options::memory_budget(crate::memory::release);
    }

    options.incoming_memory = MemoryBudget::of(&options.memory, Share::Input, scraped_bytes_max(config));
    options.default_retention_policy.clone_from(&config.default_retention_policy);
    options.deadman = deadman(config);
    options.stores = stores(config).map_err(|error| error.to_string())?;
    options.cluster = cluster(config)?;
    options.isolation = isolation(config, &server, disabled);

    let disabled = handler::parse_disabled(disabled)?;
    options.functions.clone_from(&config.udf.functions);
    options.recordings_dir = config.replay.dir.clone().into();
    options.recordings_bytes_max = config.replay.size_max.0;

    let own_paths = [data_dir.own_paths(), vec![options.recordings_dir.clone()]].concat();
    options.configure = ServiceFactory::new(move |config, server| {
        configured(config, server, &disabled, &own_paths).map_err(Failure::permanent)
    });
    options.set(options.configure.call(config, &server)?);
    Ok(options)
}

/// Returns the first error that [`engine`], [`tls`] or [`auth`] would return, or the cluster for its certificates. Creates
/// no file and makes no connection.
pub fn check(config: &Config) -> Result<(), SettingError> {
    tls(config)?;
    auth(config)?;
    shards(config)?;
    if let Some(cluster) = cluster(config)? {
        Security::new(Some(&cluster.secret), cluster.tls).map_err(|error| match &error {
            cluster::rpc::Error::File { why, .. } => why.clone().map_message(|_| error.to_string()),
            _ => SettingError::Invalid(error.to_string()),
        })?;
    }
    stores(config)?;
    configured(config, &pipeline::Server::default(), &BTreeSet::new(), &[]).map(drop)
}

pub fn shards(config: &Config) -> Result<u32, String> {
    let shards = u32::try_from(config.cluster.shards).ok().filter(|shards| (0..=1024).contains(shards));
    shards.ok_or_else(|| "cluster.shards must be 0 to 1024".to_owned())
}

/// What tasks and alerts use of the configuration, which may be overridden while the server runs.
fn configured(
    config: &Config,
    server: &pipeline::Server,
    disabled: &BTreeSet<String>,
    own_paths: &[PathBuf],
) -> Result<ConfiguredServices, SettingError> {
    scraper::check(config)?;
    let services = Services {
        disabled: disabled.clone(),
        config: Arc::new(config.clone()),
        url: format!(
            "{}://{}/kapacitor/v1",
            if config.http.https_enabled { "https" } else { "http" },
            advertise("", &config.http.bind_address, &config.hostname)
        ),
        endpoints: endpoints(config)?,
        own_paths: own_paths.to_vec(),
        ..Services::default()
    };

    let server = pipeline::Server {
        endpoints: node_endpoints(config)?,
        global_handlers: handler::global(config),
        namespaces: crate::scalers::namespaces(config),
        ..server.clone()
    };
    Ok(ConfiguredServices {
        server,
        services,
        influx: influx(config)?,
        scalers: crate::scalers::all(config)?,
    })
}

/// The share of the input budget for scrape responses. It is never zero, because scrapers may be added at run time.
pub fn scraped_bytes_max(config: &Config) -> u64 {
    MemoryPlan::of_process().max(Share::Input)
        / if config.scraper.iter().any(|section| section.enabled) { 4 } else { 16 }
}

/// The options for continuing without quorum. `None` for a standalone server or a witness.
fn isolation(config: &Config, server: &pipeline::Server, disabled: &str) -> Option<IsolationOptions> {
    let cluster = &config.cluster;
    let is_witness = cluster.roles.iter().any(|role| role == engine::WITNESS);
    if !cluster.enabled || is_witness {
        return None;
    }

    let mut own = config.clone();
    own.cluster.enabled = false;
    let server = server.clone();
    let disabled = disabled.to_owned();

    let options = move |data_dir: &DataDir| {
        let mut own = own.clone();
        own.replay.dir = data_dir.path().join("replay").display().to_string();
        let mut options = engine(&own, data_dir, server.clone(), &disabled).map_err(Failure::Permanent)?;
        let configure = options.configure.clone();

        options.configure = ServiceFactory::new(move |config, server| {
            let mut config = config.clone();
            // The isolated engine gets its points through this member, so it must not subscribe as well.
            for section in &mut config.influxdb {
                section.disable_subscriptions = true;
            }
            let scalers = Scalers::refusing("this member has no quorum: others may scale at the same time");
            Ok(ConfiguredServices { scalers, ..configure.call(&config, server)? })
        });

        options.set(options.configure.call(&own, &server)?);
        Ok(options)
    };

    Some(IsolationOptions {
        after: (cluster.without_majority == WithoutMajority::Alone).then_some(cluster.alone_after),
        log_bytes_max: cluster.alone_bytes_max.0,
        options: Arc::new(options),
    })
}

/// The certificate of the API; `None` to speak HTTP.
pub fn tls(config: &Config) -> Result<Option<Arc<api::Tls>>, SettingError> {
    let http = &config.http;
    let tls = &config.tls;
    let settings = api::TlsSettings {
        port: "the API",
        names: ["[http] https-certificate", "[http] https-private-key"],
        certificate: http.https_certificate.clone().into(),
        key: http.https_private_key.clone().into(),
        ciphers: tls.ciphers.clone(),
        min_version: tls.min_version.clone(),
        max_version: tls.max_version.clone(),
    };
    http.https_enabled.then(|| settings.load().map(Arc::new)).transpose()
}

pub fn opentsdb_tls(config: &Config) -> Result<Option<Arc<api::Tls>>, SettingError> {
    let section = &config.opentsdb;
    let tls = &config.tls;
    let settings = api::TlsSettings {
        port: "the port of OpenTSDB",
        names: ["[opentsdb] certificate"; 2],
        certificate: section.certificate.clone().into(),
        key: PathBuf::new(),
        ciphers: tls.ciphers.clone(),
        min_version: tls.min_version.clone(),
        max_version: tls.max_version.clone(),
    };
    section.tls_enabled.then(|| settings.load().map(Arc::new)).transpose()
}

pub fn auth(config: &Config) -> Result<auth::AuthSettings, SettingError> {
    let http = &config.http;
    let auth = &config.auth;
    let oidc = auth::OidcSettings {
        issuer: auth.oidc_issuer.clone(),
        client_id: auth.oidc_client_id.clone(),
        client_secret: auth.oidc_client_secret.clone(),
        redirect_url: auth.oidc_redirect_url.clone(),
        scopes: auth.oidc_scopes.clone(),
        user_claim: auth.oidc_user_claim.clone(),
        groups_claim: auth.oidc_groups_claim.clone(),
        allowed_domains: auth.oidc_allowed_domains.clone(),
        ca: auth.oidc_ca.clone(),
    };

    let settings = auth::AuthSettings {
        required: http.auth_enabled,
        allowed: auth::AllowList::new(&config.farad.allow)?,
        users: http.auth_enabled || auth.enabled,
        bcrypt_cost: u32::try_from(auth.bcrypt_cost).unwrap_or_default(),
        cache_expiration: auth.cache_expiration,
        shared_secret: http.shared_secret.clone(),
        admin_password: auth.admin_password.clone(),
        pprof_is_open: http.pprof_enabled,
        enterprise: enterprise(auth)?,
        proxy: auth::TrustedProxy::new(
            &auth.proxy_addresses,
            &auth.proxy_user_header,
            &auth.proxy_groups_header,
        )?,
        oidc: auth::Oidc::new(oidc)?.map(Arc::new),
        groups: auth::Groups::new(&auth.groups)?,
        sessions: auth::SessionLimits { idle: auth.session_idle_timeout, lifetime: auth.session_lifetime },
    };

    if auth.session_idle_timeout.is_zero() || auth.session_lifetime.is_zero() {
        return Err("[auth] session-idle-timeout and session-lifetime must be above zero".into());
    }
    if auth.session_lifetime > auth::SessionLimits::LIFETIME_MAX {
        return Err("[auth] session-lifetime must be at most 720h (30 days)".into());
    }

    if settings.proxy.is_some() || settings.oidc.is_some() {
        if !http.auth_enabled {
            return Err(
                "single sign-on needs [http] auth-enabled = true; without it, nobody has to log in".into()
            );
        }
        if auth.groups.is_empty() {
            return Err("single sign-on needs [auth.groups], which gives its users their permissions".into());
        }
    }
    Ok(settings)
}

/// The meta node that knows the users, if there is one.
fn enterprise(auth: &Auth) -> Result<Option<Arc<auth::Enterprise>>, SettingError> {
    if !auth.enabled || auth.meta_addr.is_empty() {
        return Ok(None);
    }

    let credentials = match (auth.meta_internal_shared_secret.as_str(), auth.meta_username.as_str()) {
        ("", "") => Credentials::None,
        ("", username) => {
            Credentials::Password { username: username.to_owned(), password: auth.meta_password.clone() }
        }
        // Meta nodes look at the signature only.
        (secret, _) => Credentials::SharedSecret { username: String::new(), secret: secret.to_owned() },
    };

    let tls = influx::Tls {
        ca: auth.meta_ca.clone(),
        cert: auth.meta_cert.clone(),
        key: auth.meta_key.clone(),
        insecure_skip_verify: auth.meta_insecure_skip_verify,
        ..influx::Tls::default()
    };
    let node = MetaNode::new(auth.meta_addr.trim(), auth.meta_use_tls, &tls, credentials);
    let node = node.map_err(|why| why.context("cannot use the meta node of [auth]"))?;
    Ok(Some(Arc::new(auth::Enterprise::new(node, auth.cache_expiration))))
}

fn deadman(config: &Config) -> pipeline::nodes::deadman::Settings {
    let section = &config.deadman;
    pipeline::nodes::deadman::Settings {
        global: section.global,
        interval: i64::try_from(section.interval.as_nanos()).unwrap_or(i64::MAX),
        threshold: section.threshold,
        id: section.id.clone(),
        message: section.message.clone(),
    }
}

/// `None` for a standalone server.
fn cluster(config: &Config) -> Result<Option<ClusterOptions>, String> {
    let section = &config.cluster;
    let rpc = &config.rpc;
    if !section.enabled {
        return Ok(None);
    }

    let advertised = |given: &str, bind: &str| advertise(given, bind, &config.hostname);
    let within = |name: &str, value: i64, allowed: RangeInclusive<u32>| {
        let valid = u32::try_from(value).ok().filter(|value| allowed.contains(value));
        valid.ok_or_else(|| {
            format!("cluster.{name} must be {} to {}, it is {value}", allowed.start(), allowed.end())
        })
    };

    let tls = rpc.tls_enabled.then(|| TlsFiles {
        ca: rpc.ssl_ca.clone().into(),
        cert: rpc.ssl_cert.clone().into(),
        key: rpc.ssl_key.clone().into(),
    });

    let roles = if section.roles.is_empty() { vec!["worker".to_owned()] } else { section.roles.clone() };
    Ok(Some(ClusterOptions {
        name: config.hostname.clone(),
        version: crate::run::VERSION.to_owned(),
        gossip_bind: section.bind_address.clone(),
        gossip_advertise: advertised(&section.advertise_address, &section.bind_address),
        peers: section.peers.clone(),
        bootstrap_expect: within("bootstrap-expect", section.bootstrap_expect, 0..=99)? as usize,
        secret: section.shared_secret.clone(),
        replication: within("replication-factor", section.replication_factor, 1..=9)?,
        rpc_bind: rpc.bind_address.clone(),
        rpc_advertise: advertised(&rpc.advertise_address, &rpc.bind_address),
        tls,
        api_advertise: advertised("", &config.http.bind_address),
        roles,
        replace_after: section.replace_after,
        raft: cluster::raft::Timing::default(),
        network: None,
    }))
}

/// The address that others use for a bound one: as given, or else the bound host, or else the host name. The
/// port is the bound one unless another is given.
fn advertise(given: &str, bind: &str, hostname: &str) -> String {
    let (host, port) = bind.rsplit_once(':').unwrap_or((bind, ""));
    let any = matches!(host, "" | "0.0.0.0" | "[::]" | "*");
    match given {
        "" => format!("{}:{port}", if any { hostname } else { host }),
        given if given.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok()) => {
            given.to_owned()
        }
        given => format!("{given}:{port}"),
    }
}

fn stores(config: &Config) -> Result<prometheus::Stores, SettingError> {
    let mut stores = Vec::new();
    for section in &config.prometheus {
        let context = |error: SettingError| {
            error.context(format!("cannot use the store {:?} of the configuration", section.name))
        };
        let settings = prometheus::Settings {
            name: section.name.clone(),
            urls: section.url.0.clone(),
            remote_write_urls: section.remote_write_url.0.clone(),
            external_url: section.external_url.clone(),
            evaluation_interval: section.evaluation_interval,
            query_offset: section.query_offset,
            external_labels: section.external_labels.clone(),
            client: store_client::settings(section).map_err(context)?,
            timeout: section.timeout,
            concurrency: usize::try_from(section.concurrency).unwrap_or(1),
        };

        stores.push(Arc::new(prometheus::Store::new(settings).map_err(context)?));
    }
    Ok(prometheus::Stores(stores))
}

/// The InfluxDBs that are enabled.
fn influx(config: &Config) -> Result<engine::InfluxClusters, SettingError> {
    let enabled = || config.influxdb.iter().filter(|section| section.enabled);
    let default = enabled().find(|section| section.default).or(enabled().next());
    let mut clusters = engine::InfluxClusters::new(default.map_or_default(|section| section.name.clone()));

    for section in enabled() {
        let credentials = match (section.token.as_str(), section.username.as_str()) {
            ("", _) if section.http_shared_secret => Credentials::SharedSecret {
                username: section.username.clone(),
                secret: config.http.shared_secret.clone(),
            },
            ("", "") => Credentials::None,
            ("", username) => {
                Credentials::Password { username: username.to_owned(), password: section.password.clone() }
            }
            (token, _) => Credentials::Token(token.to_owned()),
        };

        let settings = influx::Settings {
            urls: section.urls.clone(),
            credentials,
            tls: influx::Tls {
                ca: section.ssl_ca.clone(),
                cert: section.ssl_cert.clone(),
                key: section.ssl_key.clone(),
                insecure_skip_verify: section.insecure_skip_verify,
                ..influx::Tls::default()
            },
            timeout: section.timeout,
            gzip: section.compression == "gzip",
        };

        let cluster = influx::Cluster::new(settings).map_err(|error| {
            let error = match error {
                influx::Error::Settings(error) => error,
                other => SettingError::Invalid(other.to_string()),
            };
            error.context(format!("cannot use the InfluxDB {:?} of the configuration", section.name))
        })?;
        clusters.add(section.name.clone(), cluster, subscriptions(config, section));
    }
    Ok(clusters)
}

fn subscriptions(config: &Config, section: &Influxdb) -> Option<engine::Subscriptions> {
    if section.disable_subscriptions {
        return None;
    }

    let advertised = advertise(&section.kapacitor_hostname, &config.http.bind_address, &config.hostname);
    let (host, port) = advertised.rsplit_once(':').unwrap_or((&advertised, ""));
    let port = if section.http_port == 0 { port.to_owned() } else { section.http_port.to_string() };
    Some(engine::Subscriptions {
        included: section.subscriptions.clone(),
        excluded: section.excluded_subscriptions.clone(),
        // To a port that speaks HTTPS, InfluxDB cannot send anything else.
        protocol: match section.subscription_protocol.as_str() {
            "http" if config.http.https_enabled => "https".to_owned(),
            protocol => protocol.to_owned(),
        },
        udp: engine::UdpSettings {
            bind: section.udp_bind.clone(),
            datagrams_max: usize::try_from(section.udp_buffer).unwrap_or_default(),
            read_buffer: usize::try_from(section.udp_read_buffer).unwrap_or_default(),
        },
        address: format!("{host}:{port}"),
        with_tokens: config.http.auth_enabled,
        path: section.subscription_path.clone(),
        of_each_member: section.subscription_mode == SubscriptionMode::Server,
        interval: section.subscriptions_sync_interval,
        is_assumed: section.is_built_in(),
    })
}

/// For the alert handler `post`.
fn endpoints(config: &Config) -> Result<BTreeMap<String, Endpoint>, SettingError> {
    let mut endpoints = BTreeMap::new();
    for section in &config.httppost {
        let endpoint = Endpoint {
            url: section.url.clone(),
            headers: section.headers.clone(),
            username: section.basic_auth.username.clone(),
            password: section.basic_auth.password.clone(),
            alert_template: template("alert", &section.alert_template, &section.alert_template_file)?,
        };
        endpoints.insert(section.endpoint.clone(), endpoint);
    }
    Ok(endpoints)
}

/// For the node `httpPost`.
fn node_endpoints(config: &Config) -> Result<BTreeMap<String, NodeEndpoint>, SettingError> {
    let mut endpoints = BTreeMap::new();
    for section in &config.httppost {
        let endpoint = NodeEndpoint {
            url: section.url.clone(),
            headers: section.headers.clone(),
            username: section.basic_auth.username.clone(),
            password: section.basic_auth.password.clone(),
            row_template: template("row", &section.row_template, &section.row_template_file)?,
        };
        endpoints.insert(section.endpoint.clone(), endpoint);
    }
    Ok(endpoints)
}

fn template(what: &str, text: &str, file: &str) -> Result<Option<String>, SettingError> {
    match (text, file) {
        ("", "") => Ok(None),
        ("", file) => files::read_text(file, files::BYTES_MAX).map(Some).map_err(|error| {
            SettingError::from(error).context(format!("cannot read the {what} template {file}"))
        }),
        (text, _) => Ok(Some(text.to_owned())),
    }
}

#[cfg(test)]
mod tests {
    use super::advertise;

    #[test]
    fn addresses_for_others() {
        for (given, bind, expected) in [
            ("", ":9090", "kapacitor-1:9090"),
            ("", "0.0.0.0:9090", "kapacitor-1:9090"),
            ("", "127.0.0.2:7000", "127.0.0.2:7000"),
            ("", "[::]:9090", "kapacitor-1:9090"),
            ("outside", ":9090", "outside:9090"),
            ("outside:1", ":9090", "outside:1"),
            ("[2001:db8::1]:1", ":9090", "[2001:db8::1]:1"),
        ] {
            assert_eq!(advertise(given, bind, "kapacitor-1"), expected, "{given:?} {bind:?}");
        }
    }
}
