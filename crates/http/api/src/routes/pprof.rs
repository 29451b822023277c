//! Profiles of this process, in the format of `go tool pprof`.

use crate::call::Call;
use crate::cpu_profile::{CpuProfile, CpuProfileError};
use crate::reply::{Content, Reply};
use http::StatusCode;
use std::ffi::c_void;
use std::time::Duration;

/// Length of a profile, unless the request gives another.
const SECONDS: u64 = 30;

const SECONDS_MAX: u64 = 300;

const INDEX: &str = "/debug/pprof/ has:

profile?seconds=30   a CPU profile: go tool pprof URL
cmdline              its command line
symbol?ADDRESS       the names of functions
";

/// GET below /debug/pprof/
pub async fn index(call: Call) -> Reply {
    let name = call.rest("/kapacitor/v1/debug/pprof/");
    let instead = match name {
        "" => return text(INDEX),
        "allocs" | "heap" => "/metrics and kapacitor show TASK report memory usage",
        "block" | "goroutine" | "mutex" | "threadcreate" | "trace" => {
            "/kapacitor/v1/debug/pprof/profile records a CPU profile, and /metrics reports queue sizes"
        }
        _ => {
            let text = format!("there is no profile {}: /debug/pprof/ lists them", tick::quote(name));
            return Reply::error(StatusCode::NOT_FOUND, &text);
        }
    };
    let text = format!("this server is not a Go program and has no profile {}: {instead}", tick::quote(name));
    Reply::error(StatusCode::NOT_IMPLEMENTED, &text)
}

fn text(text: impl Into<bytes::Bytes>) -> Reply {
    Reply::new(StatusCode::OK, Content::Text, text)
}

/// GET /debug/pprof/cmdline
pub async fn command_line(_: Call) -> Reply {
    let arguments = std::env::args_os().map(|argument| argument.to_string_lossy().into_owned());
    text(arguments.collect::<Vec<_>>().join("\0"))
}

/// GET /debug/pprof/symbol?0x401000+0x402000
pub async fn symbol(call: Call) -> Reply {
    let mut names = "num_symbols: 1\n".to_owned();
    call.server.cpu.acquire().await.run(|| {
        for given in call.query().split('+') {
            let digits = given.trim_prefix("0x");
            let Ok(address) = usize::from_str_radix(digits, 16) else { continue };
            // `resolve` expects a return address, and looks up the address before it.
            backtrace::resolve(address.wrapping_add(1) as *mut c_void, |symbol| {
                if let Some(name) = symbol.name() {
                    names.push_str(&format!("{address:#x} {name}\n"));
                }
            });
        }
    });
    text(names)
}

/// GET /debug/pprof/profile
pub async fn profile(call: Call) -> Result<Reply, Reply> {
    // As in Go, a value that is not a number counts as missing.
    let seconds = call.param("seconds").parse().ok().filter(|seconds| *seconds > 0).unwrap_or(SECONDS);
    if seconds > SECONDS_MAX {
        return Err(Reply::bad_request(&format!("a profile takes at most {SECONDS_MAX} seconds")));
    }

    let profile = CpuProfile::start().map_err(failed)?;
    tokio::time::sleep(Duration::from_secs(seconds)).await;
    let permit = call.server.cpu.acquire().await;
    let profile = permit.run(|| profile.finish()).map_err(failed)?;
    Ok(Reply::new(StatusCode::OK, Content::Bytes, profile))
}

fn failed(error: CpuProfileError) -> Reply {
    let reply = |status| Reply::error(status, &error.to_string());
    match error {
        CpuProfileError::Busy => reply(StatusCode::SERVICE_UNAVAILABLE).retry_after(10),
        CpuProfileError::Memory => reply(StatusCode::SERVICE_UNAVAILABLE),
        CpuProfileError::Failed(_) => reply(StatusCode::INTERNAL_SERVER_ERROR),
    }
}
