//! A single server that gets the same bodies in the same order.

use super::compare::{Events, events};
use super::totals::Totals;
use crate::cluster::{Cluster, Processes};
use crate::failure::{Failure, IoContext, Outcome};
use crate::http::{self, WriteLimits, WriteOutcome};
use crate::member::{LIMIT, Member, NO_INFLUXDB, Plan};
use crate::points::{self, DATABASE};
use crate::receiver::Receiver;
use crate::run::SHARDS;
use crate::tasks::TASKS;
use crate::wait;
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Bodies per write. It differs from the feeder's, because batching must not affect the results.
const BODIES: u64 = 20;

const LIMITS: WriteLimits = WriteLimits { wanted: LIMIT, response: LIMIT };

/// Last byte of its address, away from those of the members.
const FIRST: u8 = 211;

#[derive(Debug)]
pub struct Reference {
    pub events: Events,
    pub totals: Totals,
}

/// Runs one member over the first `bodies` bodies, in its own directory below `directory`.
pub fn reference(kapacitord: PathBuf, directory: &Path, bodies: u64) -> Outcome<Reference> {
    let directory = directory.join("reference");
    std::fs::create_dir_all(&directory).trying("make a directory for the reference")?;
    let mut cluster = Cluster::start(Plan {
        kapacitord,
        directory,
        expect: 1,
        shards: SHARDS,
        first: FIRST,
        config: NO_INFLUXDB.to_owned(),
        continues_without_quorum: false,
    })?;

    let receiver = Receiver::start(Processes::default())?;
    define(&cluster, &receiver.url())?;
    feed(&mut cluster, bodies)?;

    let totals = counted(&mut cluster, bodies)?;
    delivered(cluster.member(0)?)?;

    // A server delivers the last events before it stops.
    cluster.shut_down(0)?;
    let events = events(&receiver.deliveries());
    Ok(Reference { events, totals })
}

/// Defines the tasks at the first running member.
pub fn define(cluster: &Cluster, receiver: &str) -> Outcome {
    TASKS.iter().try_for_each(|task| define_one(cluster, &task.request(receiver)))
}

pub fn define_one(cluster: &Cluster, request: &Value) -> Outcome {
    let member = cluster.running_members().next().ok_or_else(|| Failure::broken("no member runs"))?;
    let result = member.request("POST", "/kapacitor/v1/tasks", &request.to_string());
    let response = result.map_err(Failure::Broken)?;
    match response.status {
        200 => Ok(()),
        status => {
            let id = &request["id"];
            let body = response.body;
            Err(Failure::broken(format!("task {id} was refused: {status} {body}")))
        }
    }
}

fn feed(cluster: &mut Cluster, bodies: u64) -> Outcome {
    let to = cluster.member(0)?.api();
    let path = format!("/kapacitor/v1/write?db={DATABASE}&rp=autogen&precision=s");
    for first in (0..bodies).step_by(BODIES as usize) {
        let body: String = (first..bodies.min(first + BODIES)).map(points::body).collect();
        match http::write(to, &path, &format!("reference-{first}"), &body, LIMITS) {
            WriteOutcome::Acknowledged => {}
            other => return Err(Failure::broken(format!("the reference does not take points: {other:?}"))),
        }
    }
    Ok(())
}

/// Waits until all events are delivered. After a soak there are more than a server delivers while it stops.
fn delivered(member: &Member) -> Outcome {
    let waiting = || member.metric("farad_queue_bytes{what=\"deliveries\"}").map(|bytes| bytes as u64);
    let mut bytes = waiting().map_err(Failure::Broken)?;
    while bytes > 0 {
        bytes = wait::until("the reference to deliver the next event", Duration::from_mins(1), || {
            let now = waiting()?;
            // More events may come at first.
            if now != bytes { Ok(now) } else { Err(format!("{now} bytes of events wait")) }
        })?;
    }
    Ok(())
}

/// Waits until all points are counted. The reference must count exactly what it was given.
fn counted(cluster: &mut Cluster, bodies: u64) -> Outcome<Totals> {
    let mut expected = Totals::default();
    for host in 0..points::HOSTS {
        expected.0.insert(("alerts".to_owned(), format!("host=h{host}")), bodies);
    }

    expected.0.insert(("total".to_owned(), String::new()), bodies * points::HOSTS);
    let member = cluster.member(0)?;
    let totals = wait::until("the reference to count its points", Duration::from_mins(1), || {
        let totals = Totals::fetch(member)?;
        totals.reach(&expected).map(|()| totals)
    })?;

    if totals == expected {
        Ok(totals)
    } else {
        Err(Failure::broken(format!("the reference counts {totals:?} for {bodies} bodies")))
    }
}
