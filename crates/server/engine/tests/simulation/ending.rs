//! The end of a story: ends all faults, and checks the results.

use super::coverage::{Excuse, Path};
use super::member::{Client, name};
use super::oracle::{Evidence, Reference, Rows, Verdict, levels, sorted};
use super::pager::Pager;
use super::points::{ENDPOINTS, probe, times_by_host};
use super::story::Story;
use super::writers::write_lines;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};
use test_support::LIMIT;

/// Longest wait until all points are counted and all alerts delivered. It ends sooner if the checks find nothing new for [`LIMIT`].
const END_TIMEOUT: Duration = Duration::from_secs(200);

/// Time after the last fault within which the cluster must work again.
const RECOVERY_MAX: Duration = Duration::from_secs(30);

/// By then the cluster has corrected the late deliveries of members that crashed.
const CORRECTION_TIMEOUT: Duration = Duration::from_secs(40);

/// A run that has recovered by this time, in milliseconds, ends before any of those corrections is due.
const SHORT_RUN_MAX: u128 = 25_000;

/// Wait before the members are asked again.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

impl Story {
    /// Ends all faults, and returns what is wrong.
    pub async fn end(&mut self, reference: &Reference) -> Vec<String> {
        let faults_ended = Instant::now();
        if let Err(why) = self.repair().await {
            return vec![why];
        }

        let begun = Instant::now();
        let mut changed = begun;
        let mut seen = BTreeSet::new();
        loop {
            let mut wrong = self.look(reference).await;
            if seen.insert(wrong.clone()) {
                changed = Instant::now();
                // Printed immediately, so that a run that is killed has the reason in its output.
                if let Some(first) = wrong.first() {
                    super::print(&format!("after {:.1?} of final checks: {first}", begun.elapsed()));
                }
            }

            let is_late = changed.elapsed() >= LIMIT || begun.elapsed() >= END_TIMEOUT;
            if wrong.is_empty() || is_late {
                self.log.note("ends".to_owned());
                if !wrong.is_empty() {
                    wrong.push(format!("the members have come to no other end for {LIMIT:?}"));
                } else if let Some(pager) = &self.pager {
                    self.outlast_corrections(faults_ended).await;
                    wrong = pager.finish().await;
                }
                wrong.extend(super::excuses::unfounded());
                return wrong;
            }

            tokio::time::sleep(POLL_INTERVAL.max(changed.elapsed() / 8)).await;
        }
    }

    /// Keeps the corrections that follow a crash out of the calm steps, which allow no duplicate.
    async fn outlast_corrections(&self, faults_ended: Instant) {
        let has_lost_member = !self.cluster.is_standalone() && Path::ProcessEnded.times() > 0;
        if has_lost_member && self.log.millis(Instant::now()) > SHORT_RUN_MAX {
            tokio::time::sleep_until((faults_ended + CORRECTION_TIMEOUT).into()).await;
        }
    }

    async fn repair(&mut self) -> Result<(), String> {
        self.log.note("no more faults".to_owned());
        self.renew_hardware();
        self.synchronise_clocks();
        self.set_status(200);
        self.restart_all().await?;
        self.check_liveness().await?;
        self.unkeyed.stop().await;
        self.finish_writing().await?;
        self.log.note("all points are written".to_owned());
        self.remove().await?;
        self.complete_removal().await?;

        // No member reads a checkpoint from here on, and their entries would hide a cluster that stalls when it is idle.
        for member in &self.members {
            member.stop_forcing_checkpoints();
        }
        if let Some(pager) = &mut self.pager {
            pager.stop().await?;
        }
        self.outlast_small_skews().await;
        self.outlast_holds_after_wrong_clock().await;
        Ok(())
    }

    /// Waits until the holds after an apparent downtime time out. The simulated points are too old to end them sooner.
    async fn outlast_holds_after_wrong_clock(&self) {
        if !self.members.iter().any(|member| member.has_started_behind) {
            return;
        }

        let deadline_of =
            |client: &Client| client.peek(|engine| engine.catalog().alerting().confirmation_deadline())?;
        let deadline = self.clients.lock().iter().filter_map(deadline_of).max();
        if let Some(remaining) = deadline.and_then(|at| u64::try_from(at - engine::clock::wall()).ok()) {
            Excuse::HeldAfterWrongClock.count();
            tokio::time::sleep(Duration::from_nanos(remaining)).await;
        }
    }

    /// Every member must accept writes again and end its isolation within [`RECOVERY_MAX`].
    async fn check_liveness(&mut self) -> Result<(), String> {
        let deadline = tokio::time::Instant::now() + RECOVERY_MAX;
        let clients = self.clients.lock().clone();
        let removed = self.removed;
        for client in clients.iter().filter(|client| Some(client.id) != removed) {
            let mut last = "no response".to_owned();
            let recovered = async {
                loop {
                    // The probe counts once however often it is sent.
                    last = match write_lines(client, "liveness".to_owned(), probe()).await {
                        Ok(()) if client.must_rejoin().await => "it has not rejoined".to_owned(),
                        Ok(()) => return,
                        Err(why) => why,
                    };
                    // A removed member may lead a shard until its process exits.
                    self.end_removed().await;
                    tokio::time::sleep(POLL_INTERVAL).await;
                }
            };

            if tokio::time::timeout_at(deadline, recovered).await.is_err() {
                return Err(format!(
                    "{} has not recovered {RECOVERY_MAX:?} after the faults: {last}",
                    name(client.id)
                ));
            }
        }
        Ok(())
    }

    /// Waits for the writers for as long as any of them makes progress.
    async fn finish_writing(&mut self) -> Result<(), String> {
        loop {
            let before = self.log.acknowledged();
            match tokio::time::timeout(LIMIT, self.writers.join_next()).await {
                Ok(Some(done)) => done.map_err(|error| error.to_string())?,
                Ok(None) => return Ok(()),
                Err(_) if self.log.acknowledged() > before => {}
                Err(_) => return Err("the writers cannot write although all members run".to_owned()),
            }
        }
    }

    /// Repeats a removal, as its error advises, until the member has stopped.
    async fn complete_removal(&mut self) -> Result<(), String> {
        let Some(removed) = self.removed else { return Ok(()) };
        let begun = Instant::now();
        let mut last = None;
        while self.members.iter().any(|member| member.id == removed) {
            if begun.elapsed() >= LIMIT {
                let removed = name(removed);
                return Err(format!(
                    "{removed} is not removed after {LIMIT:?}; the last response is {last:?}"
                ));
            }

            let client = self.clients.lock().iter().find(|client| client.id != removed).cloned();
            let client = client.ok_or("no other member is left")?;
            last = tokio::time::timeout(POLL_INTERVAL * 10, client.remove_member(removed)).await.ok();
            tokio::time::sleep(POLL_INTERVAL).await;
            self.end_removed().await;
        }

        self.log.note(format!("{} is removed", name(removed)));
        Ok(())
    }

    async fn look(&mut self, reference: &Reference) -> Vec<String> {
        self.end_removed().await;
        let clients = self.clients.lock().clone();
        if let Some(client) = clients.first() {
            // An operation that has timed out may still take effect.
            let ended = client.ask(|engine| async move {
                let is_held = engine.catalog().alerting().unsettled(engine::clock::wall()).pop().is_some();
                if is_held { engine.end_silence(super::operations::SPARE, None).await } else { Ok(()) }
            });
            ended.await;
        }

        let mut catalogs = Vec::new();
        for client in &clients {
            match catalog(client).await {
                Ok(catalog) => catalogs.push(catalog),
                Err(why) => return vec![format!("{}: {why}", name(client.id))],
            }
        }

        let Some(client) = clients.first() else { return vec!["no member is left".to_owned()] };
        let rows = match rows(client).await {
            Ok(rows) => rows,
            Err(why) => return vec![why],
        };
        let agreed = catalog::Catalog::load(catalogs[0].clone()).expect("a catalog");
        if let Some(member) = agreed.stalled().first() {
            // The return of its duties is a handover, which the deadlines of a calm cluster do not allow for.
            return vec![format!("{} is still on probation", name(*member))];
        }

        let rejoins = self.pager.as_ref().map_or_default(Pager::rejoins);
        let evidence = Evidence {
            faults: self.cluster.senders.faults(),
            merged: rejoins.merged,
            undelivered: rejoins.undelivered,
            has_share: rejoins.has_share,
            late_since: self.late_since(),
            isolated_since: times_by_host(|writer| self.log.first_isolated(writer)),
        };
        let mut verdict = reference.compare(&rows, &levels(&agreed), &self.sink.arrivals(), &evidence);
        self.unkeyed.check(client, &mut verdict).await;

        let Verdict { mut wrong, excuses } = verdict.shortened();
        if wrong.is_empty() {
            wrong.extend(self.check_receivers().await.err());
        }

        for (client, catalog) in clients.iter().zip(&catalogs) {
            if *catalog != catalogs[0] {
                wrong.push(format!(
                    "{} and {} have different catalogs",
                    name(client.id),
                    name(clients[0].id)
                ));
            }
        }

        if wrong.is_empty() {
            for excuse in excuses {
                excuse.count();
            }
        }
        wrong
    }

    /// Checks that no member has anything left to send, and that every kind of receiver has the level of each alert.
    pub async fn check_receivers(&self) -> Result<(), String> {
        let clients = self.clients.lock().clone();
        for client in &clients {
            catalog(client).await.map_err(|why| format!("{}: {why}", name(client.id)))?;
        }
        let entries = catalog(clients.first().ok_or("no member is left")?).await?;
        let catalog = catalog::Catalog::load(entries).map_err(|error| error.to_string())?;
        let violations = self.receivers.violations(&catalog);
        if violations.is_empty() { Ok(()) } else { Err(violations.join("; ")) }
    }

    /// See [`Evidence::late_since`].
    fn late_since(&self) -> BTreeMap<String, String> {
        times_by_host(|writer| self.log.first_isolated(writer).filter(|_| self.is_scattered))
    }

    /// Ends members that were removed from the cluster, as the server does.
    pub async fn end_removed(&mut self) {
        let clients = self.clients.lock().clone();
        for client in clients {
            let ended = client.ask(|engine| async move {
                tokio::time::timeout(Duration::from_millis(1), engine.ended()).await.ok()
            });
            if let Some(Some(why)) = ended.await {
                self.log.note(format!("{} ends: {why}", name(client.id)));
                if let Some(at) = self.members.iter().position(|member| member.id == client.id) {
                    self.members.remove(at).kill(false).await;
                }
                self.list_clients();
            }
        }
    }

    /// Closes all members.
    pub async fn close(mut self) {
        self.pager = None;
        self.unkeyed.stop().await;
        self.writers.shutdown().await;
        for member in &mut self.members {
            member.kill(false).await;
        }
    }
}

/// Keys and values of all that a member has agreed on, once it has rejoined and no notification is pending or held back.
async fn catalog(client: &Client) -> Result<Vec<(Vec<u8>, Vec<u8>)>, String> {
    let request = client.ask(|engine| async move {
        engine.linearizable().await.map_err(|error| error.to_string())?;
        if engine.is_isolated() {
            return Err("it has not rejoined".to_owned());
        }

        let catalog = engine.catalog();
        if let Some(alert) = catalog.alerting().unsettled(engine::clock::wall()).pop() {
            return Err(format!("{alert:?} is not reconciled"));
        }
        if let Some((topic, handler)) = catalog.alerting().outbox.windows.keys().next() {
            return Err(format!("the handler {handler} of {topic} still has events"));
        }

        match catalog.deliveries().count() {
            0 => Ok(catalog.entries()),
            count => Err(format!("{count} alerts are not delivered")),
        }
    });
    request.await.ok_or("the member has ended")?
}

/// The rows of all endpoints.
pub async fn rows(client: &Client) -> Result<Rows, String> {
    let request = client.ask(|engine| async move {
        let mut rows = Rows::new();
        for (task, endpoint) in ENDPOINTS {
            let shown = engine.endpoint(task, endpoint).await;
            let (shown, missing) = shown.ok_or_else(|| format!("there is no endpoint {task}/{endpoint}"))?;
            if !missing.is_empty() {
                return Err(format!("{missing:?} do not respond"));
            }
            rows.insert(endpoint.to_owned(), sorted(shown.iter().flatten().map(|row| &**row)));
        }
        Ok(rows)
    });
    request.await.ok_or("the member has ended")?
}
