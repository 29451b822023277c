//! Shows the cluster and its members, and changes its membership and leaders.

mod leader;

use crate::call::Call;
use crate::go_json;
use crate::reply::Reply;
use api_types::{LostShard, NewMember};
use engine::status::ClusterVersion;
use engine::status::{ClusterError, ClusterStatus, MemberView, ShardView};
use http::StatusCode;
use schemars::JsonSchema;
use serde::Serialize;
use serde::de::DeserializeOwned;

const MEMBERS: &str = "/kapacitor/v1/cluster/members/";

/// The cluster as all its members together see it, and its version.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "ClusterStatus")]
pub struct Cluster {
    #[serde(flatten)]
    status: ClusterStatus,
    cluster_version: ClusterVersion,
    /// The cluster causes no side effects.
    trial: bool,
}

#[derive(Serialize, JsonSchema)]
pub struct Members {
    members: Vec<MemberView>,
}

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct Shards {
    epoch: u64,
    replication_factor: u64,
    shards: Vec<ShardView>,
}

/// GET /cluster: gathers the status of all members.
pub async fn show(call: Call) -> Reply {
    let engine = &call.server.engine;
    Reply::object(Cluster {
        status: engine.cluster_status().await,
        cluster_version: engine.cluster_version(),
        trial: engine.deliverer.gate().is_closed(),
    })
}

/// GET /cluster/members
pub async fn members(call: Call) -> Reply {
    let status = call.server.engine.cluster_status().await;
    Reply::object(Members { members: status.members })
}

/// GET /cluster/shards
pub async fn shards(call: Call) -> Reply {
    let status = call.server.engine.cluster_status().await;
    Reply::object(Shards {
        epoch: status.epoch,
        replication_factor: status.replication_factor.into(),
        shards: status.shards,
    })
}

/// POST /cluster/members: adds the member whose RPC listens at an address.
pub async fn add(mut call: Call) -> Result<Reply, Reply> {
    let request: NewMember = order(&mut call).await?;
    let address = request.address.trim();
    if address.is_empty() {
        return Err(Reply::bad_request(
            "must provide address: the host:port at which the new member's RPC listens (usually 9091)",
        ));
    }
    let member = call.server.engine.add_member(address.to_owned()).await.map_err(|error| refusal(&error))?;
    Ok(Reply { status: StatusCode::CREATED, ..Reply::object(member) })
}

/// DELETE /cluster/members/ID: removes a member, by id or name.
pub async fn remove(call: Call) -> Reply {
    let id = call.rest(MEMBERS);
    if id.is_empty() || id.contains('/') {
        return Reply::not_found();
    }
    done(call.server.engine.remove_member(id.to_owned()).await)
}

/// GET /cluster/members/ID/can-stop
pub async fn can_stop(call: Call) -> Result<Reply, Reply> {
    let id = call.rest(MEMBERS).strip_suffix("/can-stop").ok_or_else(Reply::not_found)?;
    call.server.engine.can_stop(id).await.map(Reply::object).map_err(|error| refusal(&error))
}

/// POST /cluster/shards/recover: returns the plan, and with `confirm` carries it out.
pub async fn recover_shard(mut call: Call) -> Result<Reply, Reply> {
    let LostShard { shard, confirm } = order(&mut call).await?;
    let shard =
        shard.ok_or_else(|| Reply::bad_request("must provide shard: the number of the lost shard"))?;
    let recovery = call.server.engine.recover_shard(shard, confirm).await;
    recovery.map(Reply::object).map_err(|error| refusal(&error))
}

/// POST /cluster/recover: bootstraps a new cluster from this member's state.
pub async fn recover(call: Call) -> Reply {
    done(call.server.engine.recover().await)
}

/// POST /cluster/leader: transfers leadership.
pub async fn leader(mut call: Call) -> Result<Reply, Reply> {
    let order = leader::Order::read(order(&mut call).await?).map_err(|text| Reply::bad_request(&text))?;
    Ok(done(leader::carry_out(&call.server.engine, &order).await))
}

/// Reads a body that must be a JSON object.
async fn order<T: DeserializeOwned>(call: &mut Call) -> Result<T, Reply> {
    match call.read_json().await? {
        Ok(given) if given.is_object() => {
            go_json::parse_verbatim(&given).map_err(|why| Reply::bad_request(&why))
        }
        Ok(_) => Err(Reply::bad_request("invalid json: expected an object")),
        Err(error) => Err(Reply::bad_request(&format!("invalid json: {error}"))),
    }
}

fn done(result: Result<(), ClusterError>) -> Reply {
    match result {
        Ok(()) => Reply::no_content(),
        Err(error) => refusal(&error),
    }
}

pub fn refusal(error: &ClusterError) -> Reply {
    let status = match error {
        ClusterError::NotClustered => StatusCode::CONFLICT,
        ClusterError::NoMember(_) => StatusCode::NOT_FOUND,
        ClusterError::Invalid(_) => StatusCode::BAD_REQUEST,
        ClusterError::Unavailable(_) => StatusCode::SERVICE_UNAVAILABLE,
    };
    let reply = Reply::error(status, &error.to_string());
    if status == StatusCode::SERVICE_UNAVAILABLE { reply.retry_after(1) } else { reply }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals() {
        for (error, status) in [
            (ClusterError::NotClustered, 409),
            (ClusterError::NoMember("x".into()), 404),
            (ClusterError::Invalid("no".into()), 400),
            (ClusterError::Unavailable("k-2 is missing".into()), 503),
        ] {
            let reply = refusal(&error);
            assert_eq!(reply.status.as_u16(), status, "{error}");
            assert_eq!(reply.retry_after.is_some(), status == 503);
        }
    }
}
