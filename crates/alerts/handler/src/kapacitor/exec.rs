//! `exec`: runs a program with the event as JSON on its standard input.
//!
//! The program runs in its own process group, which is killed on a timeout. A program that fails is retried only a few
//! times, because it may have done its work before it failed. The attempts are spread over minutes, since the program
//! often forwards the alert to a service that is briefly unavailable.

use super::{HandlerKind, Method};
use crate::client::{AttemptFuture, BuildResult, Limits, ReceiverClient, Retry};
use crate::error::os_text;
use crate::options::{CheckedOptions, strings, text};
use crate::{DeliveryError, Services};
use alert_types::Delivery;
use std::ffi::OsStr;
use std::os::unix::process::ExitStatusExt;
use std::process::{ExitStatus, Stdio};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::process::{Child, Command};

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "exec",
    config: "alert.ExecHandlerConfig",
    about: "Runs a program with the event as JSON on its standard input.",
    method: Some(Method {
        name: "exec",
        go: "ExecHandler",
        open: |a| Ok(vec![("prog", a.get::<String>(0)?.into()), ("args", a.rest::<String>(1)?.into())]),
        ..Method::PLAIN
    }),
    options: &[
        text("prog", &[], "The program, looked up in `PATH`."),
        strings("args", &[], "Arguments of the program."),
    ],
    section: "",
    test: &[],
    build,
};

/// The environment variable with the delivery's key, by which the program can recognise a repeated event.
const IDEMPOTENCY_KEY_VARIABLE: &str = "FARAD_IDEMPOTENCY_KEY";
/// Settings of the client `kapacitor`, which programs may call. All other variables `KAPACITOR_*` configure
/// the server, and hold the cluster's secret and passwords.
const CLIENT_SETTINGS: [&str; 2] = ["KAPACITOR_URL", "KAPACITOR_UNSAFE_SSL"];
/// Bytes of the program's output that are kept for the error message.
const OUTPUT_BYTES_MAX: usize = 8 << 10;
/// The wait for output after the program has ended. Something that it left running in the background may hold
/// the pipes open for ever.
const OUTPUT_GRACE: Duration = Duration::from_millis(250);
const ATTEMPTS_MAX: u32 = 5;
/// The wait after the first attempt. It is four times as long after each further one: 5 s, 20 s, 80 s, 320 s.
const RETRY_DELAY: Duration = Duration::from_secs(5);

fn build(options: &CheckedOptions<'_>, _: &Services) -> BuildResult {
    Ok(Arc::new(Exec { prog: options.needed_text("prog")?, args: options.strings("args")? }))
}

struct Exec {
    prog: String,
    args: Vec<String>,
}

impl ReceiverClient for Exec {
    fn limits(&self) -> Limits {
        Limits { timeout: Duration::from_mins(1), concurrency_max: 4, attempts_max: Some(ATTEMPTS_MAX) }
    }

    fn deliver<'a>(&'a self, delivery: &'a Delivery, _: &'a Retry) -> AttemptFuture<'a> {
        Box::pin(async move {
            let wait = RETRY_DELAY * 4u32.saturating_pow(delivery.attempts.min(ATTEMPTS_MAX));
            self.run(delivery).await.map_err(|error| DeliveryError { retry_after: Some(wait), ..error })
        })
    }
}

impl Exec {
    async fn run(&self, delivery: &Delivery) -> Result<(), DeliveryError> {
        let mut input = delivery.payload();
        input.push(b'\n');
        let mut child = self.command(delivery).spawn().map_err(|error| {
            let error = format!("fork/exec {}: {}", self.prog, os_text(&error));
            failed(&error, &[])
        })?;
        let group = Group::of(&child);
        let (status, output) = run(&mut child, input).await.map_err(|error| failed(&os_text(&error), &[]))?;

        // The program has exited. Its background processes may keep running, and its process ID may soon be reused.
        group.release();
        if status.success() { Ok(()) } else { Err(failed(&ending(status), &output)) }
    }

    fn command(&self, delivery: &Delivery) -> Command {
        let mut command = Command::new(&self.prog);
        command.args(&self.args).env(IDEMPOTENCY_KEY_VARIABLE, delivery.key());
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command.process_group(0).kill_on_drop(true);
        for (name, _) in std::env::vars_os().filter(|(name, _)| is_server_setting(name)) {
            command.env_remove(name);
        }
        command
    }
}

/// Programs must not inherit such variables.
fn is_server_setting(name: &OsStr) -> bool {
    name.as_encoded_bytes().starts_with(b"KAPACITOR_") && !CLIENT_SETTINGS.iter().any(|kept| name == *kept)
}

fn failed(why: &str, output: &[u8]) -> DeliveryError {
    DeliveryError::retryable("exec command failed", why)
        .with("output", String::from_utf8_lossy(output).trim())
}

/// Describes the end of a program in Go's words.
fn ending(status: ExitStatus) -> String {
    match (status.code(), status.signal()) {
        (Some(code), _) => format!("exit status {code}"),
        (None, Some(signal)) => format!("signal: {signal}"),
        (None, None) => status.to_string(),
    }
}

/// Feeds the program and waits for it; returns how it ended and the beginning of its output.
async fn run(child: &mut Child, input: Vec<u8>) -> std::io::Result<(ExitStatus, Vec<u8>)> {
    let stdin = child.stdin.take();
    let stdout = child.stdout.take();
    let stderr = child.stderr.take();
    let feed = async {
        if let Some(mut stdin) = stdin {
            // A program that does not read its input is no failure: only its exit code counts.
            let _ = stdin.write_all(&input).await;
        }
    };

    let mut out = Vec::new();
    let mut err = Vec::new();
    let status = {
        let listen = async { tokio::join!(capture(stdout, &mut out), capture(stderr, &mut err)) };
        let mut exchange = std::pin::pin!(async { tokio::join!(feed, listen) });
        let mut is_exchanging = true;
        let status = loop {
            tokio::select! {
                status = child.wait() => break status?,
                _ = &mut exchange, if is_exchanging => is_exchanging = false,
            }
        };

        if is_exchanging {
            // A timeout is expected, see OUTPUT_GRACE.
            let _ = tokio::time::timeout(OUTPUT_GRACE, exchange).await;
        }
        status
    };

    out.append(&mut err);
    Ok((status, out))
}

/// Reads to the end so that the program never blocks, and keeps the beginning.
async fn capture(pipe: Option<impl AsyncRead + Unpin>, kept: &mut Vec<u8>) {
    let Some(mut pipe) = pipe else { return };
    let mut buffer = [0; 4096];
    while let Ok(count @ 1..) = pipe.read(&mut buffer).await {
        let remaining = OUTPUT_BYTES_MAX.saturating_sub(kept.len());
        kept.extend_from_slice(&buffer[..count.min(remaining)]);
    }
}

/// The process group of a program: killed when this is dropped, unless it was released.
struct Group(Option<libc::pid_t>);

impl Group {
    fn of(child: &Child) -> Group {
        Group(child.id().and_then(|id| libc::pid_t::try_from(id).ok()))
    }

    fn release(mut self) {
        self.0 = None;
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        if let Some(group) = self.0.filter(|group| *group > 1) {
            // SAFETY: kill takes no pointers; the group is the one that we made for this program,
            // and an error only means that no process is left.
            unsafe { libc::kill(-group, libc::SIGKILL) };
        }
    }
}
