//! Seeded sequences of store faults and restarts, while problems begin and end. A model checks what the receiver gets:
//! every problem pages, no alert resolves while its problem lasts, and `for` counts only time that the store confirms.
//!
//! `FARAD_SEED=17` runs one seed, and `FARAD_SEEDS=30` so many from there. A seed fixes the steps, but not their timing.

mod model;
mod plan;

use super::Pager;
use super::fake_store::{FakeStore, Millis, now};
use crate::support::{Server, Site, until};
use model::{Due, INTERVAL, Model, PATIENT, PENDING_PERIOD, Problem, Received};
use plan::{ANNOTATION_QUERY, Fault, GapCause, GapHistory, RECORDED, SCRAPED, STEADY, Trouble};
use serde_json::json;
use std::thread;
use test_support::chance::Chance;

/// The value of a host with a problem. It exceeds the thresholds of all rules.
const BROKEN: f64 = 9.0;

/// Each group begins with a rule that queries the group's name, which shows the store all its slots.
const GROUPS: [&str; 3] = ["scraped", "recording", "reading"];

fn rule_file() -> String {
    let owners = format!("{{{{ query {ANNOTATION_QUERY:?} | len }}}}");
    let rules = [
        vec![
            json!({"alert": "Direct", "expr": format!("{SCRAPED} > 1")}),
            json!({"alert": "Annotated", "expr": format!("{SCRAPED} > 2"), "annotations": {"owners": owners}}),
            json!({"alert": PATIENT, "expr": format!("{SCRAPED} > 3"), "for": format!("{PENDING_PERIOD}ms")}),
            json!({"alert": "Absent", "expr": "absent(heartbeat)"}),
        ],
        vec![
            json!({"record": RECORDED, "expr": SCRAPED}),
            json!({"alert": "SameGroup", "expr": format!("{RECORDED} > 1")}),
        ],
        vec![json!({"alert": "OtherGroup", "expr": format!("{RECORDED} > 2")})],
    ];

    let mut groups = Vec::new();
    for (name, mut rules) in GROUPS.into_iter().zip(rules) {
        rules.insert(0, json!({"alert": format!("Idle_{name}"), "expr": name}));
        groups.push(json!({"name": name, "interval": format!("{INTERVAL}ms"), "rules": rules}));
    }
    json!({"groups": groups}).to_string()
}

/// Lets slots go by that no evaluation may see.
fn skip_slots(duration: Millis) {
    let end = now() + duration;
    until("the end of the skipped slots", || now() > end);
}

struct World {
    /// `None` during downtime.
    server: Option<Server>,
    site: Site,
    store: FakeStore,
    pager: Pager,
    chance: Chance,
    model: Model,
    /// The steps so far, for the message of a failure.
    trace: Vec<String>,
}

impl World {
    fn start(seed: u64) -> World {
        let store = FakeStore::start();
        store.set_history("heartbeat", &[(STEADY, 1.0)]);
        store.set_history(SCRAPED, &[("healthy", 0.0)]);

        let site = Site::new();
        site.configure(&store.section());
        let server = Some(site.start());
        let pager = Pager::start();
        pager.connect(&site);
        site.kapacitor(&["rules", "apply", &site.save("seeded.yml", &rule_file())]);

        let trace = vec![format!("FARAD_SEED={seed}")];
        World { server, site, store, pager, chance: Chance::new(seed), model: Model::default(), trace }
    }

    fn play(&mut self, troubles: &[Trouble]) {
        self.begin_problem_of(STEADY);
        self.begin_problem();
        self.expect(Due::ALL);

        for trouble in troubles {
            match *trouble {
                Trouble::Fault(fault) => self.endure_fault(fault),
                Trouble::Gap(cause, history) => self.endure_gap(cause, history),
            }
        }

        self.expect(Due::ALL);
        for host in self.broken_hosts() {
            self.end_problem_of(&host);
        }
        self.expect(Due::ALL);
    }

    fn endure_fault(&mut self, fault: Fault) {
        // After a wipe, the recovery of an alert that the store has never seen takes minutes.
        let is_wipe = matches!(fault, Fault::Wipe);
        if is_wipe || self.chance.one_in(2) {
            self.expect(Due::ALL);
        }

        // This problem is pending when the fault begins.
        if self.chance.one_in(2) {
            self.begin_problem();
            self.await_evaluations(1);
        }

        let began = self.begin_fault(fault);
        self.begin_problem();
        if !is_wipe {
            self.end_problem();
        }
        if self.chance.one_in(3) {
            self.stop_server();
            self.start_server();
        }

        self.expect(fault.due());
        self.await_evaluations(3);
        self.end_fault(fault, began);
    }

    /// Returns the time at which it began.
    fn begin_fault(&mut self, fault: Fault) -> Millis {
        self.note(format!("{fault:?} begins"));
        match fault {
            Fault::Queries(fault) => self.store.set_query_fault(Some(fault)),
            Fault::Writes(fault) => self.store.set_write_fault(Some(fault)),
            Fault::Wipe => return self.store.wipe(),
        }

        // Series expire only after failures that Farad has seen.
        let began = now();
        if let Some(selector) = fault.unwritten() {
            self.await_evaluations(2);
            self.store.expire(selector);
            self.note(format!("{selector} expires"));
        }
        began
    }

    fn end_fault(&mut self, fault: Fault, began: Millis) {
        self.note(format!("{fault:?} ends"));
        match fault {
            Fault::Queries(_) => self.store.set_query_fault(None),
            Fault::Writes(_) => self.store.set_write_fault(None),
            Fault::Wipe => {
                self.model.blanks.push(began..self.store.resume_scrapes());

                // Before a problem may end, its series must be recorded again, and then read.
                self.await_evaluations(1);
                self.await_evaluations(1);
            }
        }
    }

    fn endure_gap(&mut self, cause: GapCause, history: GapHistory) {
        self.expect(Due::ALL);
        let host = self.begin_problem();
        self.await_evaluations(1);

        self.note(format!("a gap begins: {cause:?}, {history:?}"));
        match cause {
            GapCause::StoreErrors => self.store.fail_queries(Some(503)),
            GapCause::Downtime => self.stop_server(),
        }
        self.pass_gap(&host, history);

        // A late evaluation must not get a result for a slot of the gap.
        match cause {
            GapCause::StoreErrors => {
                self.await_evaluations(1);
                self.store.fail_queries(None);
            }
            GapCause::Downtime => {
                skip_slots(2 * INTERVAL);
                self.start_server();
            }
        }
        let ended = now();
        self.note("the gap ends".to_owned());

        self.expect(Due::ALL);
        if history == GapHistory::ProblemLasted {
            let latest = self.store.await_slots_after(GROUPS[0], ended, 3);
            let fired_at = self.check().fired_at(PATIENT, &host).unwrap();
            assert!(
                fired_at <= latest,
                "the gap has delayed {PATIENT} for {host} to {fired_at}{}",
                self.report()
            );
        }
    }

    fn pass_gap(&mut self, host: &str, history: GapHistory) {
        if history == GapHistory::NoData {
            let start = self.store.pause_scrapes();
            skip_slots(PENDING_PERIOD);
            self.model.blanks.push(start..self.store.resume_scrapes());
            return;
        }

        skip_slots(PENDING_PERIOD);
        if history == GapHistory::ProblemPaused {
            let start = self.publish_without(Some(host));
            skip_slots(2 * INTERVAL);
            let end = self.publish_without(None);
            self.model.problems.get_mut(host).unwrap().interruption = Some(start..end);
        }
    }

    fn stop_server(&mut self) {
        let server = self.server.take().unwrap();
        if self.chance.one_in(2) {
            self.note("Farad is killed".to_owned());
            server.kill();
        } else {
            self.note("Farad is stopped".to_owned());
            server.terminate();
        }
    }

    fn start_server(&mut self) {
        self.server = Some(self.site.start());
        self.note("Farad has started".to_owned());
    }

    /// Returns the new host.
    fn begin_problem(&mut self) -> String {
        let host = format!("host{}", self.model.problems.len());
        self.begin_problem_of(&host);
        host
    }

    fn begin_problem_of(&mut self, host: &str) {
        self.note(format!("the problem of {host} begins"));
        let problem = Problem { began: now(), interruption: None, has_ended: false };
        self.model.problems.insert(host.to_owned(), problem);
        self.publish_without(None);
    }

    /// Ends one of the problems that all rules have paged for, if there is one.
    fn end_problem(&mut self) {
        let received = self.check();
        let hosts = self.broken_hosts();
        if let Some(host) = hosts.iter().find(|host| *host != STEADY && received.has_all_pages(host)) {
            self.end_problem_of(host);
        }
    }

    fn end_problem_of(&mut self, host: &str) {
        // From here on, the model accepts its recoveries.
        self.check();
        self.note(format!("the problem of {host} ends"));
        self.model.problems.get_mut(host).unwrap().has_ended = true;
        self.publish_without(None);
    }

    fn broken_hosts(&self) -> Vec<String> {
        let lasting = self.model.problems.iter().filter(|(_, problem)| !problem.has_ended);
        lasting.map(|(host, _)| host.clone()).collect()
    }

    /// Gives the store the state of all hosts, with the problem of one paused. Returns the time of the change.
    fn publish_without(&self, paused: Option<&str>) -> Millis {
        let mut series = vec![("healthy", 0.0)];
        for (host, problem) in &self.model.problems {
            let is_healthy = problem.has_ended || paused == Some(host.as_str());
            series.push((host.as_str(), if is_healthy { 0.0 } else { BROKEN }));
        }
        self.store.set(SCRAPED, &series)
    }

    /// Waits until each group has completed so many evaluations for slots after the present.
    fn await_evaluations(&self, count: usize) {
        let present = now();
        for group in GROUPS {
            self.store.await_slots_after(group, present, count + 1);
        }
        self.check();
    }

    fn expect(&self, due: Due) {
        until(&format!("the notifications that are due{}", self.report()), || {
            let missing = self.model.missing(&self.check(), due);
            missing.is_empty().then_some(()).ok_or(missing)
        });
    }

    /// Returns what the receiver has got, which the model must accept.
    fn check(&self) -> Received {
        let received = Received::new(&self.pager.alerts());
        let violations = self.model.violations(&received);
        assert!(violations.is_empty(), "{violations:#?}{}", self.report());
        received
    }

    fn note(&mut self, step: String) {
        self.trace.push(format!("{}: {step}", now()));
    }

    fn report(&self) -> String {
        format!(" after these steps:\n{}\n", self.trace.join("\n"))
    }
}

#[test]
fn store_faults_cost_no_page_and_fake_no_recovery() {
    let number = |name: &str| std::env::var(name).ok().map(|text| text.parse::<u64>().unwrap());
    let first = number("FARAD_SEED");
    let count = number("FARAD_SEEDS").unwrap_or(if first.is_some() { 1 } else { plan::SEEDS_PER_SHUFFLE });
    let seeds: Vec<u64> = (first.unwrap_or(0)..).take(count as usize).collect();

    // A seed mostly waits for slots, so several run concurrently.
    for batch in seeds.chunks(plan::SEEDS_PER_SHUFFLE as usize) {
        thread::scope(|scope| {
            for &seed in batch {
                let thread = thread::Builder::new().name(format!("FARAD_SEED={seed}"));
                thread.spawn_scoped(scope, move || World::start(seed).play(&plan::draw(seed))).unwrap();
            }
        });
    }
}
