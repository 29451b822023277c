//! `docker-stats-exporter`: what containers use, for Prometheus, and on request as line protocol for Farad.

mod api_usage;
mod cache;
mod collector;
mod container;
mod docker;
mod lines;
mod metrics;
mod prometheus;
mod pseudo_files;
mod push;
mod server;
mod settings;
mod usage;

use cache::Cache;
use collector::Collector;
use settings::Settings;
use std::io::{IsTerminal, Write};
use std::process::ExitCode;
use std::sync::Arc;
use tokio::signal::unix::{SignalKind, signal};

const USAGE: &str = "Usage: docker-stats-exporter

Serves GET /metrics with the resource usage of a Docker engine's containers. Its settings are environment variables:

";

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let result =
        match arguments[..] {
            [] => run(),
            ["-h" | "-help" | "--help" | "help"] => print(&format!("{USAGE}{}", settings::help())),
            ["-version" | "--version" | "version"] => print(concat!(env!("CARGO_PKG_VERSION"), "\n")),
            _ => Err("docker-stats-exporter takes no arguments; --help lists the variables that it reads"
                .to_owned()),
        };

    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            let _ = writeln!(std::io::stderr(), "error: {error}");
            ExitCode::FAILURE
        }
    }
}

fn print(text: &str) -> Result<(), String> {
    std::io::stdout().write_all(text.as_bytes()).map_err(|error| format!("cannot print: {error}"))
}

#[tokio::main]
async fn run() -> Result<(), String> {
    let settings =
        Settings::read(&|name| std::env::var_os(name).map(|value| value.to_string_lossy().into_owned()))?;
    let log = tracing_subscriber::fmt().with_max_level(settings.log_level).with_writer(std::io::stderr);
    log.with_ansi(std::io::stderr().is_terminal()).init();

    let no_signals = |error| format!("cannot install signal handlers: {error}");
    let mut terminated = signal(SignalKind::terminate()).map_err(no_signals)?;
    let mut interrupted = signal(SignalKind::interrupt()).map_err(no_signals)?;
    let cache = Arc::new(Cache::new(Collector::new(&settings)?));
    let listener = server::bind(&settings.listen_address).await?;
    let address = listener.local_addr().map_err(|error| error.to_string())?;
    tracing::info!(%address, "listening");

    let pushed = Arc::default();
    let pushing = settings.push.map(|push| tokio::spawn(push::run(push, cache.clone(), Arc::clone(&pushed))));
    let server =
        server::Server { cache, refresh_interval: settings.refresh_interval, names: settings.names, pushed };

    tokio::select! {
        () = server::serve(listener, server) => Ok(()),
        Some(ended) = async { Some(pushing?.await) } => ended.map_err(|error| error.to_string())?,
        _ = terminated.recv() => Ok(()),
        _ = interrupted.recv() => Ok(()),
    }
}
