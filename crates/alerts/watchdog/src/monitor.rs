//! Runs the checks periodically and publishes their alerts. The owner of the built-in topic checks the cluster, and each
//! member checks what only it can see. The topic holds the state, so a restart or a new owner loses no alert.

use crate::checks;
use crate::counters::{Counters, MemberCounts};
use crate::finding::{Finding, FindingKind, REPORTER_TAG};
use crate::transitions::{FiringAlert, FiringAlerts, Transitions};
use catalog::rejoin::BUILT_IN;
use catalog::{Catalog, Command, Duty, MemberStatus};
use engine::Engine;
use engine::clock::wall;
use model::{Event, Identity, Level};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// A change is seen in this many consecutive checks before it is published.
const CHECKS_PER_DELAY: u32 = 6;

const CHECK_INTERVAL_MIN: Duration = Duration::from_millis(100);
const CHECK_INTERVAL_MAX: Duration = Duration::from_secs(30);

/// Counters are judged over this multiple of the delay.
const DELAYS_PER_WINDOW: u32 = 5;

/// Starts the checks, which end with the engine. A problem, and its end, must last for `delay` before it is published.
pub fn start(engine: &Arc<Engine>, delay: Duration) {
    let interval = (delay / CHECKS_PER_DELAY).clamp(CHECK_INTERVAL_MIN, CHECK_INTERVAL_MAX);
    let weak = Arc::downgrade(engine);
    engine.spawn(async move {
        let mut monitor = Monitor::default();
        loop {
            tokio::time::sleep(interval).await;
            let Some(engine) = weak.upgrade().filter(|engine| !engine.is_stopping()) else { return };
            match View::of(&engine).await {
                Some(view) => publish(&engine, monitor.check(&engine, &view, delay).await).await,
                None => monitor = Monitor::default(),
            }
        }
    });
}

/// The built-in topic as this member sees it.
struct View {
    /// This member's name.
    me: String,
    is_owner: bool,
    /// Without handlers nothing is raised, so that an unconfigured server shows no alerts about itself.
    has_handlers: bool,
    firing: FiringAlerts,
}

impl View {
    /// `None` if there is nothing to do, or this member's catalog may be stale. An isolated member raises its own alert.
    async fn of(engine: &Engine) -> Option<View> {
        let view = View::of_catalog(engine, &engine.catalog())?;
        let is_needed = view.has_handlers || !view.firing.is_empty();
        (is_needed && !engine.is_isolated() && engine.is_caught_up().await).then_some(view)
    }

    fn of_catalog(engine: &Engine, catalog: &Catalog) -> Option<View> {
        let topic = catalog.topic(BUILT_IN)?;
        let is_owner = engine.owns(catalog, Duty::Topic(BUILT_IN));
        let me = catalog
            .member(engine.member_id())
            .map_or(&*engine.options().server.hostname, |member| &member.name);
        let is_alive = |name: &str| {
            catalog.member_named(name).is_some_and(|member| member.status == MemberStatus::Alive)
        };

        let firing = topic.events(Level::Info).filter_map(|state| {
            let tags = topic.tags(&state.id)?;
            FindingKind::of(&state.id, tags)?;
            let is_checked_here = match tags.get(REPORTER_TAG) {
                Some(reporter) => reporter == me || (is_owner && !is_alive(reporter)),
                None => is_owner,
            };
            Some((
                state.id.clone(),
                FiringAlert { state: (**state).clone(), tags: tags.clone(), is_checked_here },
            ))
        });

        let has_handlers = !topic.handlers().is_empty();
        Some(View { me: me.to_owned(), is_owner, has_handlers, firing: firing.collect() })
    }
}

#[derive(Default)]
struct Monitor {
    transitions: Transitions,
    refused_points: Counters,
    /// Only while this member owns the topic.
    cluster: Option<ClusterCounters>,
}

#[derive(Default)]
struct ClusterCounters {
    dropped_deliveries: Counters,
    received_points: (MemberCounts, Counters),
}

impl Monitor {
    async fn check(&mut self, engine: &Engine, view: &View, delay: Duration) -> Vec<Event> {
        let window = delay.saturating_mul(DELAYS_PER_WINDOW);
        let findings = if view.has_handlers { self.findings(engine, view, window).await } else { Vec::new() };
        self.transitions.due(findings, &view.firing, delay, (Instant::now(), wall()))
    }

    async fn findings(&mut self, engine: &Engine, view: &View, window: Duration) -> Vec<Finding> {
        let now = Instant::now();
        let mut findings = checks::series(engine, &view.me, &mut self.refused_points, window, now);
        findings.extend(checks::egress(engine, &view.me));
        findings.extend(checks::slow_disk(engine, &view.me));
        if !view.is_owner {
            self.cluster = None;
            return findings;
        }

        let ClusterCounters { dropped_deliveries, received_points } = self.cluster.get_or_insert_default();
        findings.extend(checks::receivers(&engine.catalog(), dropped_deliveries, window, now));
        findings.extend(checks::floods(&engine.catalog()));
        findings.extend(checks::cluster(&engine.cluster_status().await.problems));
        findings.extend(checks::tasks(engine).await);
        findings.extend(crate::rule_groups::check(engine, &view.firing).await);
        findings.extend(checks::subscriptions(engine, received_points, &view.firing, window, now).await);
        findings
    }
}

/// Proposes the events whose level the topic does not have yet. They take the identities that directly follow this
/// member's catalog, so the catalog discards them as replays if it has accepted other such events meanwhile. The next
/// check then starts from the new state.
async fn publish(engine: &Engine, mut events: Vec<Event>) {
    let first = {
        let catalog = engine.catalog();
        let level =
            |id: &str| catalog.topic(BUILT_IN).and_then(|topic| topic.event(id)).map(|state| state.level);
        events.retain(|event| level(&event.state.id).unwrap_or_default() == event.previous_level);
        catalog.next_identity()
    };

    if events.is_empty() {
        return;
    }

    let identified =
        |(event, sequence)| Arc::new(Event { identity: Identity { sequence, ..first }, ..event });
    let events = events.into_iter().zip(first.sequence..).map(identified).collect();

    let limits = engine.outbox_limits();
    if let Err(error) = engine.propose(Command::publish(events, wall(), limits)).await {
        tracing::warn!(%error, topic = BUILT_IN, "cannot publish alerts about Farad itself; retrying");
    }
}
