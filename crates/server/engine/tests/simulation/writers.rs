//! Writers send their bodies one after the other to random members, each until it is acknowledged.

use super::log::Log;
use super::member::Client;
use super::points::{self, BODIES};
use cluster::MemberId;
use engine::WriteError;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::{Duration, Instant};
use test_support::chance::Chance;

/// Time after which a writer tries again. It doubles with each timeout, so that retries do not overload a busy machine.
const TIMEOUT_MIN: Duration = Duration::from_secs(1);
const TIMEOUT_MAX: Duration = Duration::from_secs(12);

/// Time without an acknowledged write after which the story logs the stall.
const SILENCE: Duration = Duration::from_secs(5);

/// The members that run.
pub type Clients = Arc<Mutex<Vec<Client>>>;

/// Writes all bodies of a writer, all to the member `home` if there is one. It does not pause after those that were written
/// before.
pub async fn write_all((writer, home): (u64, Option<MemberId>), chance: Chance, clients: Clients, log: Log) {
    let note_isolation = |number| {
        let clients = clients.lock().clone();
        if clients.iter().any(|client| client.peek(|engine| engine.host.is_isolated()) == Some(true)) {
            log.note_isolated(writer, number);
        }
    };

    for number in 0..BODIES {
        let begun = Instant::now();
        let mut last = String::new();
        let mut timeout = TIMEOUT_MIN;
        loop {
            let written = write_once((writer, home), number, &chance, &clients);
            note_isolation(number);
            let written = tokio::time::timeout(timeout, written).await;
            note_isolation(number);

            let why = match written {
                Ok(Ok(())) => break,
                Ok(Err(why)) => why,
                Err(elapsed) => {
                    timeout = TIMEOUT_MAX.min(timeout * 2);
                    elapsed.to_string()
                }
            };

            if last.is_empty() && begun.elapsed() >= SILENCE {
                log.note(format!("writer {writer} cannot write body {number} for {SILENCE:?}: {why}"));
                last = why;
            }
            tokio::time::sleep(Duration::from_millis(5 + chance.below(20))).await;
        }

        if log.note_written(writer, number) {
            tokio::time::sleep(Duration::from_millis(chance.below(30))).await;
        }
    }
}

/// A write that fails may still have been accepted, so it is repeated under the same name.
async fn write_once(
    (writer, home): (u64, Option<MemberId>),
    number: u64,
    chance: &Chance,
    clients: &Clients,
) -> Result<(), String> {
    let client = {
        let clients = clients.lock();
        match home {
            Some(home) => clients.iter().find(|client| client.home == home).cloned(),
            None => clients.get(chance.below(clients.len() as u64) as usize).cloned(),
        }
    };
    write(&client.ok_or("no member runs")?, writer, number).await
}

/// Writes a body through one member.
pub async fn write(client: &Client, writer: u64, number: u64) -> Result<(), String> {
    write_lines(client, format!("writer {writer}, body {number}"), points::body(writer, number)).await
}

/// Writes lines with times in seconds under an idempotency key.
pub async fn write_lines(client: &Client, key: String, lines: String) -> Result<(), String> {
    send(client, lines, move |write| write.name(&key)).await
}

/// Writes lines with times in seconds without an idempotency key.
pub async fn write_unkeyed(client: &Client, sender: engine::Client, lines: String) -> Result<(), String> {
    send(client, lines, move |write| write.set_client(sender)).await
}

pub async fn send(
    client: &Client,
    lines: String,
    prepare: impl FnOnce(&mut engine::Write<'_>) + Send + 'static,
) -> Result<(), String> {
    let connection = Arc::new(());
    let server_side = Arc::downgrade(&connection);
    let written = client.ask(move |engine| async move {
        engine.ready().await?;
        // The HTTP server drops a request that is still waiting for this when its client closes the connection.
        if server_side.strong_count() == 0 {
            return Ok(());
        }

        let mut write = engine.write("db", "rp", line::Precision::Second);
        prepare(&mut write);
        write.feed(lines.as_bytes());
        write.finish().await.map(drop)
    });
    let written = tokio::time::timeout(TIMEOUT_MAX, written).await.map_err(|error| error.to_string())?;
    written.ok_or("the member was killed")?.map_err(|error: WriteError| error.to_string())
}
