//! Serves the requests that the side effects of tasks make of this server.

use crate::engine::Engine;
use effects::ServerRequest;
use limits::Failure;
use line::Precision;
use pipeline::node::Write;
use pipeline::nodes::stats::Census;
use std::sync::Weak;
use tokio::sync::mpsc::UnboundedReceiver;

pub async fn serve(engine: Weak<Engine>, mut requests: UnboundedReceiver<ServerRequest>) {
    while let Some((request, engine)) = requests.recv().await.zip(engine.upgrade()) {
        // Concurrently, so that a shard without quorum does not hold up the others.
        tokio::spawn(async move {
            match request {
                ServerRequest::LogResponse { shard, response, reply } => {
                    drop(reply.send(engine.host.log_response(shard, response).await));
                }
                ServerRequest::Write { write, identity, reply } => {
                    drop(reply.send(write_back(&engine, &write, identity).await));
                }
                ServerRequest::Census { task, node, reply } => {
                    let _ = reply.send(census(&engine, &task, &node).await);
                }
                ServerRequest::RuleStatus { task, reply } => {
                    let request = crate::GetRuleGroups { task: Some(task), with_alerts: false };
                    drop(
                        reply.send(
                            inspect::rule_groups::find(&engine.host, &*engine.membership, &request).await,
                        ),
                    );
                }
            }
        });
    }
}

async fn census(engine: &Engine, task: &str, node: &str) -> Census {
    let running = engine.host.router.task(task);
    let at = running.and_then(|running| running.names.iter().position(|name| &**name == node));
    let Some(at) = at else { return Census::default() };

    let (rows, _) = engine.shown(task, at).await;
    Census::of_rows(&rows)
}

async fn write_back(engine: &Engine, points: &Write, identity: (u64, u64)) -> Result<(), Failure> {
    engine.ready().await.map_err(Failure::transient)?;
    let mut write = engine.write(&points.db, &points.rp, Precision::Nano);
    write.of_task(identity);
    write.feed(&points.lines);
    write.finish().await.map(drop).map_err(|error| Failure::new(error.is_transient(), error))
}
