//! `kapacitord run`: opens the engine, serves the API, and shuts down gracefully on a signal.

use crate::cpu_profile::ProfileFile;
use crate::pidfile::Pidfile;
use crate::signals::StopSignals;
use crate::{logging, options, ports, predecessor};
use api::load_dir::LoadDir;
use config::{Config, LoadedConfig};
use engine::Engine;
use files::SettingError;
use jobs::Jobs;
use limits::Share;
use std::fmt::Display;
use std::fs::File;
use std::io::BufReader;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;
use store::DataDir;
use watchdog::Heartbeat;

/// Farad's version. Members compare theirs, and `kapacitord version` prints it.
pub const VERSION: &str = match option_env!("FARAD_VERSION") {
    Some(version) => version,
    None => env!("CARGO_PKG_VERSION"),
};

/// Longest time to stop before the process ends anyway. Unfinished work is in the log, and the next start
/// continues it.
const STOP_LIMIT: Duration = Duration::from_secs(30);

/// Longest time to hand over to other members.
const LEAVE_LIMIT: Duration = Duration::from_secs(5);

/// Longest time that the API waits for what the load directory defines.
const LOAD_WAIT: Duration = Duration::from_secs(5);

/// Runs the server until a signal stops it.
pub fn run(
    loaded: LoadedConfig,
    pidfile: Option<PathBuf>,
    cpu_profile: Option<PathBuf>,
    disabled: &str,
) -> Result<(), String> {
    let LoadedConfig { config, source, warnings, .. } = loaded;
    let log = logging::start(&config.logging)?;
    match &source {
        Some(path) => tracing::info!(path = %path.display(), "using configuration file"),
        None => tracing::info!("using the built-in configuration"),
    }

    for warning in warnings {
        tracing::warn!("{warning}");
    }

    crate::open_files::raise_limit();
    let cpu_profile = cpu_profile.map(ProfileFile::start).transpose()?;
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .map_err(|error| format!("cannot start the runtime: {error}"))?;
    let result = runtime.block_on(serve(&config, disabled, log, pidfile));

    runtime.shutdown_timeout(Duration::from_secs(1));
    // The profiler's timer would survive the `exec` of a restart, and kill the new program.
    if let Some(profile) = cpu_profile {
        profile.finish();
    }

    match result {
        Ok(End::Stop) => Ok(()),
        Ok(End::Restart) => Err(restart_process()),
        Err(error) => {
            tracing::error!("{error}");
            Err(error)
        }
    }
}

/// Returns the error with which the server would not start, as far as it shows without a change to this machine. Whether
/// ports are free and directories writable depends on who starts the server, and when.
pub fn check(config: &Config) -> Result<(), SettingError> {
    let log_dir = Path::new(&config.logging.file).parent();
    for (key, dir) in [("data_dir", Some(Path::new(&config.data_dir))), ("logging.file", log_dir)] {
        let existing = dir.and_then(|dir| dir.ancestors().find(|path| path.exists()));
        if let Some(path) = existing.filter(|path| !path.is_dir()) {
            return Err(format!("{key}: {} is not a directory", path.display()).into());
        }
    }
    options::check(config)?;
    ports::check(config)
}

/// What follows a graceful shutdown.
enum End {
    Stop,
    /// It starts again with other data.
    Restart,
}

/// Replaces this process by a new one. Returns only if that fails, with the reason.
fn restart_process() -> String {
    let mut arguments = std::env::args_os();
    let mut command = std::process::Command::new("/proc/self/exe");
    if let Some(name) = arguments.next() {
        command.arg0(name);
    }
    format!("the server has to be restarted: {}", command.args(arguments).exec())
}

async fn serve(
    config: &Config,
    disabled: &str,
    log: logging::Handle,
    pidfile: Option<PathBuf>,
) -> Result<End, String> {
    let running: Arc<OnceLock<Weak<Jobs>>> = Arc::default();
    let reloaded = running.clone();
    let load_dir = config.load.enabled.then(|| Arc::new(LoadDir::new(config.load.dir.clone().into())));
    let loaded = load_dir.clone();
    let has_certificates = config.cluster.enabled && config.rpc.tls_enabled;
    let tls = options::tls(config)?;
    let auth = options::auth(config)?;
    http_client::allow_link_local(auth.allowed.destinations.clone());
    let api_tls = tls.clone();

    let reload = move || match reloaded.get().and_then(Weak::upgrade) {
        Some(jobs) => {
            if let Some(tls) = &api_tls {
                log_certificate_reload("the API", tls.reload());
            }
            reload(jobs, loaded.clone(), has_certificates);
        }
        None => tracing::info!("received SIGHUP: there is nothing to reload yet"),
    };

    let data_dir = PathBuf::from(&config.data_dir);
    // Record that the shutdown is deliberate. If the process is then killed for stopping slowly, the next one must not
    // blame a log entry for a crash. It is harmless if no marks exist yet.
    let stopping = move || {
        let _ = store::Marks::end(&data_dir);
    };
    let stop_signals = StopSignals::new(reload, stopping);
    let mut stop_signals =
        stop_signals.map_err(|error| format!("cannot install signal handlers: {error}"))?;

    let mut listener = predecessor::bind(&config.http.bind_address, "http").await?.with_tls(tls);
    // Bind first, so that a second server fails before it overwrites the pidfile of the running one.
    let _pidfile = pidfile.as_deref().map(Pidfile::write).transpose()?;
    if config.opentelemetry.enabled {
        let address = &config.opentelemetry.bind_address;
        listener = listener.with_opentelemetry(predecessor::bind(address, "opentelemetry").await?);
        tracing::info!(address, "listening for OpenTelemetry over gRPC");
    }

    let data_dir = predecessor::open_data_dir(Path::new(&config.data_dir)).await?;
    let (engine, server) = open(config, data_dir, disabled)?;
    if auth.is_resetting_password() {
        begin_password_reset(&engine)?;
    }

    let database = &config.storage.boltdb;
    if engine.catalog().tasks().next().is_none() && Path::new(database).exists() {
        tracing::info!(
            "there are no tasks here; to import those of Kapacitor, run: kapacitorctl import {database}"
        );
    }

    let backend = api::Backend::start(&engine).await;
    // Cannot fail: nothing else sets it.
    let _ = running.set(Arc::downgrade(&backend.jobs));
    engine.reconcile().await;

    if let Some(load_dir) = load_dir.clone() {
        let loading = backend.jobs.clone();
        let loaded = tokio::spawn(async move { load_dir.load(&loading, false).await });
        // Limit the wait: loading may need other members, which may in turn wait for this member's API.
        let _ = tokio::time::timeout(LOAD_WAIT, loaded).await;
    }

    let opentsdb = &config.opentsdb;
    let opentelemetry = &config.opentelemetry;
    let settings = api::Settings {
        version: VERSION.to_owned(),
        log_enabled: config.http.log_enabled,
        write_tracing: config.http.write_tracing,
        max_body_bytes: config.farad.max_body_bytes.0,
        partial_writes: config.farad.partial_writes,
        response_bytes_max: engine.options().memory.max(Share::Responses),
        client_limits: api::ClientLimits {
            connections: usize::try_from(config.http.max_connections_per_client).unwrap_or_default(),
            requests: u64::try_from(config.http.max_requests_per_client).unwrap_or_default(),
        },
        timeouts: api::Timeouts::default(),
        origins: api::Origins {
            allowed: config.http.allowed_origins.clone(),
            hosts: api::Origins::hosts(&config.hostname, &config.farad.external_url),
        },
        prefix: api::Prefix::of(&config.farad.external_url),
        auth,
        opentsdb: (opentsdb.database.clone(), opentsdb.retention_policy.clone()),
        opentelemetry: (opentelemetry.database.clone(), opentelemetry.retention_policy.clone()),
        load_dir,
        own_stats: config.stats.enabled.then(|| api::OwnStats {
            interval: config.stats.stats_interval,
            database: config.stats.database.clone(),
            retention_policy: config.stats.retention_policy.clone(),
        }),
        server,
    };

    let listener = listener.with_opentsdb(ports::open(config, &backend.listeners)?);
    let scrapers = scraper::start(&engine, Path::new(&config.data_dir), options::scraped_bytes_max(config));
    watchdog::start(&engine, config.farad.self_alert_delay);
    if !config.farad.heartbeat_url.is_empty() {
        let heartbeat = Heartbeat::new(&config.farad.heartbeat_url, config.farad.heartbeat_interval)?;
        let backend = backend.clone();
        let gated = engine.clone();
        let watched = engine.clone();
        let is_working = move || backend.accepts_writes() && !watched.has_lost_duties();
        engine.spawn(heartbeat.run(is_working, move || gated.withholds_heartbeat()));
    }

    let (stop, stopped) = tokio::sync::watch::channel(false);
    let serving = tokio::spawn(api::serve(
        listener,
        backend.clone(),
        console_routes::routes(),
        settings,
        Arc::new(log),
        stopped,
    ));

    tracing::info!(address = config.http.bind_address, version = VERSION, "listening");

    let (signal, end) = tokio::select! {
        signal = stop_signals.next() => (signal, Ok(End::Stop)),
        () = engine.restart() => ("none", Ok(End::Restart)),
        why = engine.ended() => ("none", Err(why)),
    };

    // A member that was removed stops without a signal.
    let _ = store::Marks::end(Path::new(&config.data_dir));
    tracing::info!(signal, "stopping; a second signal stops immediately");

    let graceful_shutdown = async {
        // Other members take over from this one before anything else ends.
        engine.leave(LEAVE_LIMIT).await;
        scrapers.stop();
        // The API stops first, so that nothing new comes in while the engine finishes.
        let _ = stop.send(true);
        if tokio::time::timeout(config.http.shutdown_timeout, serving).await.is_err() {
            tracing::warn!("some requests did not finish in time");
        }
        engine.stop(STOP_LIMIT).await;
    };

    tokio::select! {
        () = graceful_shutdown => tracing::info!("stopped"),
        signal = stop_signals.next() => {
            tracing::warn!(signal, "stopping immediately");
            // SAFETY: no cleanup is needed, because unfinished work is in the log.
            unsafe { libc::_exit(1) }
        }
    }
    end
}

/// The settings of a reset are also a natural mistake of somebody who sets a first password. That server has no administrator.
fn begin_password_reset(engine: &Engine) -> Result<(), String> {
    const PROBLEM: &str =
        "auth.admin-password is set, but nobody has to log in, because http.auth-enabled is false";
    if !engine.catalog().users().any(|user| user.admin) {
        return Err(format!("{PROBLEM}; set auth-enabled = true in [http], or remove the password"));
    }
    tracing::warn!(
        "{PROBLEM}; only local clients are served, so reset the password, and enable authentication again"
    );
    Ok(())
}

fn log_certificate_reload(port: &str, result: Result<(), impl Display>) {
    match result {
        Ok(()) => tracing::info!("received SIGHUP: reloaded the certificates of {port}"),
        Err(error) => {
            tracing::error!(%error, "received SIGHUP: the certificates of {port} are unchanged");
        }
    }
}

fn reload(jobs: Arc<Jobs>, load_dir: Option<Arc<LoadDir>>, has_certificates: bool) {
    if has_certificates {
        log_certificate_reload("the peer port", jobs.engine.reload());
    }

    tokio::spawn(async move {
        if let Some(load_dir) = load_dir {
            load_dir.load(&jobs, true).await;
        }
        match jobs.engine.reload_sources().await {
            Ok(()) => tracing::info!("received SIGHUP: reloaded the sources of sideload nodes"),
            Err(error) => tracing::error!(%error, "failed to reload sideload sources"),
        }
    });
}

/// Restores a backup into a data directory. With 0 `shards`, it has as many as the backup.
pub fn restore(file: &Path, data_dir: &Path, shards: u32) -> Result<(), String> {
    let unreadable = |error: std::io::Error| format!("cannot read {}: {error}", file.display());
    let backup = File::open(file).map_err(unreadable)?;
    // A pipe cannot be read twice. If its backup is bad, the directory stays marked as unfinished.
    if backup.metadata().map_err(unreadable)?.is_file() {
        engine::backup::verify(BufReader::new(&backup))?;
        std::io::Seek::rewind(&mut &backup).map_err(unreadable)?;
    }
    let data_dir = DataDir::open_to_restore(data_dir).map_err(|error| error.to_string())?;
    Ok(engine::backup::restore(&data_dir, &id(&data_dir, "server.id")?, shards, BufReader::new(backup))?)
}

/// An id of the server or its cluster, which is made at the first start.
fn id(data_dir: &DataDir, name: &str) -> Result<String, String> {
    let fresh = uuid::Uuid::new_v4().to_string();
    data_dir.read_or_create(name, &fresh).map_err(|error| error.to_string())
}

fn open(
    config: &Config,
    data_dir: DataDir,
    disabled: &str,
) -> Result<(Arc<Engine>, pipeline::Server), String> {
    let id = |name| id(&data_dir, name);
    let server = pipeline::Server {
        hostname: config.hostname.clone(),
        cluster_id: id("cluster.id")?,
        server_id: id("server.id")?,
        task_master: "main".to_owned(),
        ..pipeline::Server::default()
    };
    let options = options::engine(config, &data_dir, server.clone(), disabled)?;
    let engine = tokio::task::block_in_place(|| Engine::open(options, data_dir));
    Ok((engine.map_err(|error| error.to_string())?, server))
}
