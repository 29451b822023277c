//! Tries the image and the compose file. In the latter, the cluster alerts, loses a member, alerts again, and gets the
//! member back. Needs a Docker engine, or root and Debian's packages to start one (`deploy/docker/engine.sh`). Without it
//! the tests say why they are skipped.

mod document;
mod image;
mod production;
mod project;
mod receiver;

use cluster_tests::docker::{Engine, REQUIRED, engine};
use cluster_tests::{Failure, Outcome, wait};
use image::Image;
use project::Project;
use receiver::Receiver;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

const MEMBERS: [&str; 3] = ["kapacitor-1", "kapacitor-2", "kapacitor-3"];

/// Most time for the timeline.
const LIMIT: Duration = Duration::from_mins(5);

/// Three members start, find each other, take a task and points. The feeder keeps the processors busy
/// once a minute, a window is five seconds, and a failover takes a few.
const ALERT: Duration = Duration::from_secs(100);

/// A member that starts reads its data and joins; the loss of one is noticed.
const JOINED: Duration = Duration::from_mins(1);

#[test]
fn a_cluster_in_containers_outlives_a_member() {
    check(outlive);
}

#[test]
fn commands_for_kapacitors_image_work() {
    check(document::works);
}

#[test]
fn the_production_cluster_keeps_exact_sums_at_its_one_address() {
    check(production::keeps_exact_sums);
}

fn check(test: fn(&Engine) -> Outcome) {
    // The engine of one test would be a change of the network to the other.
    static TURN: Mutex<()> = Mutex::new(());
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    match attempt(test) {
        Ok(()) => {}
        Err(Failure::Skipped(why)) => test_support::skip_unless_required(REQUIRED, &why),
        Err(failure) => panic!("{failure}"),
    }
}

fn attempt(test: fn(&Engine) -> Outcome) -> Outcome {
    let before = engine::network()?;
    let engine = Engine::get()?;
    let ours = engine.ours;
    test(&engine)?;
    drop(engine);

    let after = engine::network()?;
    if !ours || before == after {
        Ok(())
    } else {
        Err(Failure::broken(format!("the engine left the network changed:\n{before}\n---\n{after}")))
    }
}

fn outlive(engine: &Engine) -> Outcome {
    let image = Image::build(engine)?;
    let project = Project::up(&image)?;
    let timeline = Timeline {
        receiver: Receiver::follow(engine, &project.container("receiver")?)?,
        project: &project,
        end: Instant::now() + LIMIT,
    };
    timeline.run().map_err(|failure| Failure::broken(format!("{failure}\n{}", project.logs())))
}

struct Timeline<'a> {
    project: &'a Project<'a>,
    receiver: Receiver,
    end: Instant,
}

impl Timeline<'_> {
    fn run(&self) -> Outcome {
        self.alert("the first alert", 0)?;
        self.wait_until_formed(&MEMBERS)?;

        self.project.compose(&["kill", "kapacitor-1"])?;
        self.alert("an alert after the loss of a member", self.receiver.alerts().len())?;
        self.wait_until_formed(&MEMBERS[1..])?;

        self.project.compose(&["start", "kapacitor-1"])?;
        self.wait_until_formed(&MEMBERS)?;
        self.alert("an alert of the whole cluster", self.receiver.alerts().len())?;
        no_alert_twice(self.receiver.alerts())
    }

    /// Waits until there are more alerts than `before`.
    fn alert(&self, what: &str, before: usize) -> Outcome {
        self.until(what, ALERT, || match self.receiver.alerts().len() {
            now if now > before => Ok(()),
            now => Err(format!("there are {now} still")),
        })
    }

    /// Waits until these members are healthy, and see each other and nobody else alive.
    fn wait_until_formed(&self, members: &[&str]) -> Outcome {
        for member in members {
            self.until(member, JOINED, || self.project.is_well(member))?;
            self.until(member, JOINED, || self.project.sees(member, members))?;
        }
        Ok(())
    }

    fn until(&self, what: &str, limit: Duration, look: impl FnMut() -> Result<(), String>) -> Outcome {
        wait::until(what, limit.min(self.end.saturating_duration_since(Instant::now())), look)
    }
}

/// No alert came twice: neither under its own key, nor as another one of the same moment.
fn no_alert_twice(mut alerts: Vec<String>) -> Outcome {
    if let Some(repeat) = alerts.iter().find(|alert| alert.contains("REPEAT")) {
        return Err(Failure::broken(format!("an alert was delivered again: {repeat}")));
    }

    for alert in &mut alerts {
        match alert.rsplit_once("  key ") {
            Some((event, key)) if !key.is_empty() => *alert = event.to_owned(),
            _ => return Err(Failure::broken(format!("an alert has no key: {alert}"))),
        }
    }

    alerts.sort();
    match alerts.array_windows().find(|[before, after]| before == after) {
        Some(pair) => Err(Failure::broken(format!("an alert came under two keys: {}", pair[0]))),
        None => Ok(()),
    }
}
