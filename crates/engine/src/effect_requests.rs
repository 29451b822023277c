//! Serves the requests that the side effects of tasks make of this server.

use crate::engine::Engine;
use effects::{NotWritten, ServerRequest};
use line::Precision;
use member::error::WriteError;
use pipeline::node::Write;
use std::sync::Weak;
use tokio::sync::mpsc::UnboundedReceiver;

pub async fn serve(engine: Weak<Engine>, mut requests: UnboundedReceiver<ServerRequest>) {
    while let Some((request, engine)) = requests.recv().await.zip(engine.upgrade()) {
        // Concurrently, so that a shard without quorum does not hold up the others.
        tokio::spawn(async move {
            match request {
                ServerRequest::LogAnswer { shard, answer, reply } => {
                    drop(reply.send(engine.host.answer(shard, answer).await));
                }
                ServerRequest::Write { write, identity, reply } => {
                    drop(reply.send(write_back(&engine, &write, identity).await));
                }
            }
        });
    }
}

async fn write_back(engine: &Engine, points: &Write, identity: (u64, u64)) -> Result<(), NotWritten> {
    let later = |error: WriteError| NotWritten::Later(error.to_string());
    engine.ready().await.map_err(later)?;
    let mut write = engine.write(&points.db, &points.rp, Precision::Nano);
    write.of_task(identity);
    write.feed(&points.lines);
    match write.finish().await {
        Ok(_) => Ok(()),
        Err(WriteError::Line(error)) => Err(NotWritten::Invalid(error.to_string())),
        Err(error) => Err(later(error)),
    }
}
