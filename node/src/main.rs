//! `kapacitord`: the server. Reads flags and configuration, opens the engine, serves the API, and shuts down
//! gracefully.

mod commands;
mod cpu_profile;
mod logging;
#[cfg(feature = "jemalloc")]
mod memory;
mod open_files;
mod options;
mod pidfile;
mod ports;
mod predecessor;
mod repeat_filter;
mod run;
mod scalers;
mod signals;

use std::io::Write;

fn main() -> ! {
    http_client::install_crypto_provider();
    let args: Vec<String> = std::env::args().skip(1).collect();
    let result = commands::main(&args);
    if let Err(error) = &result {
        eprintln(error);
    }

    let _ = std::io::stdout().flush();
    // SAFETY: nothing is left to clean up. C++'s destructors would pull RocksDB's mutexes from under threads that are
    // still at work.
    unsafe { libc::_exit(i32::from(result.is_err())) }
}

/// Unlike the macro, this does not panic when standard error is closed.
fn eprintln(text: &str) {
    let _ = writeln!(std::io::stderr(), "{text}");
}

/// Unlike the macro, this adds no newline and does not panic when standard output is closed.
fn println(text: &str) {
    use std::io::Write;
    let _ = write!(std::io::stdout(), "{text}");
}
