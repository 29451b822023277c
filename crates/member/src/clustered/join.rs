//! Belonging to a cluster: founding one, joining one, telling it of new addresses, and ending when
//! it has removed this member.

use super::Member;
use super::gather::GetStatus;
use crate::membership::{CALL_TIMEOUT, Responses};
use crate::wire;
use crate::wire::{Join, Joined, ReadIndex, Settled};
use catalog::{Command, MemberStatus};
use cluster::{MemberId, Topic, carrier::kind};
use serde::de::DeserializeOwned;
use shard::clock::wall;
use status::ClusterStatus;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

/// Interval at which a member without a cluster looks for one.
const LOOK: Duration = Duration::from_millis(200);

/// Interval at which a member checks that the cluster knows its addresses, and that its leader has a majority.
const TELL: Duration = Duration::from_secs(1);

/// Time that a member gives its peers to announce a cluster before it founds one alone.
const HEAR: Duration = Duration::from_secs(10);

/// Longest wait for another member's answer, or for the router to catch up.
const ANSWER: Duration = Duration::from_secs(5);

/// Interval at which the log repeats why the member belongs to no cluster yet.
const SAY: Duration = Duration::from_secs(10);

/// Interval at which the control group's log is purged.
const SHORTEN: Duration = Duration::from_secs(10);

/// Longest wait for the points of a member that was alone.
const BROUGHT_MAX: Duration = Duration::from_secs(10);

/// Time without a leader of the control group after which this member holds deliveries back. Another member
/// may have taken its topics over by then.
const ALONE_MAX: Duration = Duration::from_secs(2);

/// Sees to it that the member belongs to a cluster, from its start to its end. `own` is the id of
/// the cluster that it founds.
pub async fn join_cluster(member: Weak<Member>, own: String) {
    let mut said = Instant::now();
    loop {
        let Some(member) = member.upgrade() else { return };
        if member.ended.borrow().is_some() {
            return;
        }
        member.note_refusals();
        if let Some(why) = member.is_removed().or_else(|| member.replicated().unreadable.get().cloned()) {
            member.end(why);
            return;
        }
        let pause = match member.cluster_id() {
            Some(id) => {
                member.enter(&id);
                member.tell().await;
                TELL
            }
            None => {
                if let Err(why) = member.find(&own).await
                    && (said.elapsed() >= SAY || member.age() < LOOK * 2)
                {
                    tracing::info!("{why}");
                    said = Instant::now();
                }
                LOOK
            }
        };
        drop(member);
        tokio::time::sleep(pause).await;
    }
}

/// Lets writes in and deliveries out only while this member knows what is agreed on: with an old list
/// of tasks it would not know where points belong. Shortens the log, too.
pub async fn guard(member: Arc<Member>) {
    let mut lost: Option<Instant> = Some(Instant::now());
    let (mut shortened, mut asked) = (Instant::now(), (Instant::now(), false));
    let mut was_frozen = false;
    loop {
        let leader = member.cluster_id().is_some() && member.hears_majority(&mut asked).await;
        lost = if leader { None } else { lost.or_else(|| Some(Instant::now())) };
        *member.lost.lock() = lost.filter(|_| member.cluster_id().is_some());
        let current = *member.current.borrow();
        if current && (was_frozen || lost.is_some_and(|since| since.elapsed() >= ALONE_MAX)) {
            member.current.send_replace(false);
            member.replicated().set_delivering(false);
        } else if !current && leader && !member.is_stopping() && member.catch_up().await {
            member.in_order.send_replace(false);
            member.host.spawn(wait_for_others(member.clone()));
            member.current.send_replace(true);
            member.host.spawn(resume_deliveries(member.clone()));
        }
        if shortened.elapsed() >= SHORTEN {
            shortened = Instant::now();
            member.shorten().await;
        }
        let slept = Instant::now();
        tokio::time::sleep(LOOK / 2).await;
        was_frozen = slept.elapsed() >= ALONE_MAX;
    }
}

/// Lets this member take points once those have come in that other members took alone, because they are older.
async fn wait_for_others(member: Arc<Member>) {
    let begun = Instant::now();
    while begun.elapsed() < BROUGHT_MAX && member.has_others_alone().await {
        tokio::time::sleep(LOOK).await;
    }
    member.in_order.send_replace(true);
}

/// Lets deliveries out once the members that were isolated have merged their notification logs. What is pending may have been
/// sent by them, or be superseded.
async fn resume_deliveries(member: Arc<Member>) {
    let begun = Instant::now();
    while begun.elapsed() < BROUGHT_MAX && member.awaits_merge().await {
        tokio::time::sleep(LOOK).await;
    }
    member.take_topics_over().await;
    if *member.current.borrow() && !member.is_stopping() {
        member.replicated().set_delivering(true);
    }
}

/// True for the status of a member that is isolated or backfilling.
fn is_isolated(status: Option<ClusterStatus>) -> bool {
    let itself = status.into_iter().flat_map(|status| status.members).find(|member| member.this);
    itself.and_then(|member| member.alone).is_some_and(|alone| alone.until.is_none())
}

impl Member {
    /// The control group has a leader that a majority follows. One that has lost it may still be heard here, so it is asked.
    /// `last` is when it was, and whether it confirmed that.
    async fn hears_majority(&self, last: &mut (Instant, bool)) -> bool {
        let status = self.control().status();
        if status.fatal.is_some() || status.confirmed_leader().is_none() {
            return false;
        }
        if !status.leads() && (!last.1 || last.0.elapsed() >= TELL) {
            *last = (Instant::now(), matches!(self.read_index().await, ReadIndex::At(_)));
        }
        status.leads() || last.1
    }

    async fn has_others_alone(&self) -> bool {
        // A member with points of its own to bring waits for nobody.
        !self.host.is_isolated() && !self.isolated_peers().await.0.is_empty()
    }

    async fn awaits_merge(&self) -> bool {
        let (mut alone, is_any_silent) = self.isolated_peers().await;
        alone.extend(self.host.is_isolated().then(|| self.me()));
        let catalog = self.replicated().catalog.read_recursive();
        alone.iter().any(|id| !catalog.is_rejoining(*id))
            || is_any_silent && catalog.deliveries().next().is_some()
    }

    /// Waits until this member owns its topics again, and their interim owners have reported their deliveries in flight.
    async fn take_topics_over(&self) {
        let begun = Instant::now();
        while begun.elapsed() < BROUGHT_MAX && self.status_of(self.me()) == Some(MemberStatus::Down) {
            tokio::time::sleep(LOOK).await;
        }
        let index = {
            let catalog = self.replicated().catalog.read_recursive();
            let mut pending = catalog.lanes().filter(|(.., lane)| !lane.pending.is_empty());
            let has_pending =
                pending.any(|(topic, ..)| catalog.owner(catalog::Duty::Topic(topic)) == Some(self.me()));
            (has_pending && catalog.has_reconciler()).then(|| catalog.applied())
        };
        if let Some(index) = index {
            self.settle_all(index, Settled::Released).await;
            self.catch_up().await;
        }
    }

    /// True if another member responds, and has no data from an isolation.
    pub(super) async fn has_rejoined(&self, id: MemberId) -> bool {
        self.membership().call(id, &GetStatus, CALL_TIMEOUT).await.is_ok_and(|answer| !is_isolated(answer))
    }

    /// The other members that have data from an isolation, and whether any did not respond.
    async fn isolated_peers(&self) -> (Vec<MemberId>, bool) {
        let Responses { received: answers, missing: silent } = self.membership().call_all(&GetStatus).await;
        let alone = answers.into_iter().filter_map(|(id, answer)| is_isolated(answer).then_some(id));
        (alone.collect(), !silent.is_empty())
    }

    /// Waits until this member has what was agreed on, and its router knows the tasks.
    pub(super) async fn catch_up(&self) -> bool {
        if self.linearizable().await.is_err() {
            return false;
        }
        self.caught_up.store(true, Relaxed);
        let applied = *self.replicated().applied.borrow();
        let mut routed = self.host.runs.routed.subscribe();
        tokio::time::timeout(ANSWER, routed.wait_for(|routed| *routed >= applied)).await.is_ok()
    }

    /// Waits until this member knows what is agreed on, no longer than `limit`. False: it does not.
    pub async fn wait_current(&self, limit: Duration) -> bool {
        let mut current = self.current.subscribe();
        matches!(tokio::time::timeout(limit, current.wait_for(|current| *current)).await, Ok(Ok(_)))
    }

    /// The cluster that the member belongs to.
    pub fn cluster_id(&self) -> Option<String> {
        self.replicated().catalog.read_recursive().cluster().map(|cluster| cluster.id.clone())
    }

    fn is_removed(&self) -> Option<String> {
        let catalog = self.replicated().catalog.read_recursive();
        catalog.removed(self.me()).map(|removed| {
            format!(
                "this member, {}, was removed from the cluster: its data directory cannot be used in it any more; empty the directory to join as a new member",
                removed.name
            )
        })
    }

    /// Says to all that the member belongs to a cluster.
    pub(super) fn enter(&self, id: &str) {
        if **self.identity.cluster.load() != id {
            self.identity.cluster.store(Arc::new(id.to_owned()));
            if let Err(error) = self.network().set_cluster(id) {
                tracing::error!(%error, "cannot announce the cluster id");
            }
            tracing::info!(cluster = id, "belongs to the cluster");
        }
    }

    /// This member as the cluster is to know it.
    pub(super) fn catalog_entry(&self) -> catalog::Member {
        let options = &self.options;
        catalog::Member {
            id: self.me(),
            uuid: self.uuid.clone(),
            name: options.name.as_str().into(),
            gossip: options.gossip_advertise.clone(),
            rpc: options.rpc_advertise.clone(),
            api: options.api_advertise.clone(),
            roles: options.roles.clone(),
            version: catalog::version::advertise(&options.version),
            joined: 0,
            status: MemberStatus::Alive,
            status_since: 0,
        }
    }

    /// Tells the cluster where this member is now, if it does not know.
    async fn tell(&self) {
        let catalog_entry = self.catalog_entry();
        let known = self.replicated().catalog.read_recursive().member(self.me()).cloned();
        let known = known.is_some_and(|known| {
            (&known.gossip, &known.rpc, &known.api, &known.version, &known.roles, &known.name)
                == (
                    &catalog_entry.gossip,
                    &catalog_entry.rpc,
                    &catalog_entry.api,
                    &catalog_entry.version,
                    &catalog_entry.roles,
                    &catalog_entry.name,
                )
        });
        if known {
            self.ask_whether_removed().await;
            return;
        }
        if let Err(error) = self.change(&Command::PutMember { member: catalog_entry, now: wall() }).await {
            tracing::warn!(?error, "cannot announce this member's address to the cluster");
        }
    }

    /// A member that was removed while it was away hears nothing more from the control group; any
    /// member can tell it.
    async fn ask_whether_removed(&self) {
        if self.control().status().confirmed_leader().is_some() || self.age() < TELL * 3 {
            return;
        }
        let others: Vec<MemberId> =
            self.network().seen().iter().filter(|seen| seen.alive).map(|seen| seen.about.id).collect();
        for id in others {
            if let Ok(Joined::Refused(why)) = self.ask(id).await {
                self.end(why);
                return;
            }
        }
    }

    async fn ask(&self, id: MemberId) -> Result<Joined, String> {
        self.call_to_join(
            id,
            &Join::TakeIn { member: self.catalog_entry(), shards: self.host.options.shards },
        )
        .await
    }

    pub(super) async fn call_to_join<T: DeserializeOwned>(
        &self,
        id: MemberId,
        join: &Join,
    ) -> Result<T, String> {
        use cluster::Carrier;
        let topic = Topic { kind: kind::JOIN, group: 0 };
        let answer = self.carrier().call(id, topic, wire::encode(join), ANSWER).await;
        wire::decode(&answer.map_err(|error| error.to_string())?)
    }

    /// Looks for a cluster: joins the one that it finds, founds one when it is its turn.
    async fn find(&self, own: &str) -> Result<(), String> {
        let seen = self.network().seen();
        let members: Vec<_> = seen.iter().filter(|seen| seen.alive).collect();
        let cluster = members.iter().find(|seen| !seen.cluster.is_empty());
        if let Some(of_cluster) = cluster
            && self.is_only_voter()
        {
            let why = format!(
                "this member has data of its own and cannot join the cluster of {}: empty its data directory, or bootstrap the cluster from it and let the others join",
                of_cluster.about.name
            );
            self.end(why.clone());
            return Err(why);
        }
        if let Some(of_cluster) = cluster {
            return match self.ask(of_cluster.about.id).await? {
                Joined::Welcome { cluster, .. } => {
                    // The control group sends the catalog next.
                    self.enter(&cluster);
                    Ok(())
                }
                Joined::NotNow(why) => Err(why),
                Joined::Refused(why) => {
                    self.end(why.clone());
                    Err(why)
                }
            };
        }
        // Whoever was told of a cluster once, or votes in a group, never founds another.
        if !self.identity.cluster.load().is_empty()
            || !self.control().status().voters.is_empty() && !self.is_only_voter()
        {
            return Ok(());
        }
        self.check_founder().await?;
        let expected = self.options.bootstrap_expect;
        if members.len() + 1 < expected {
            return Err(self.waiting_for());
        }
        if expected == 0 {
            return Err(self.waiting_for());
        }
        // Peers that are only slow to start may have a cluster already.
        let alone = members.is_empty()
            && self.options.peers.iter().any(|peer| *peer != self.options.gossip_advertise);
        if expected == 1 && alone && self.age() < HEAR {
            return Err("looking for a cluster among the peers before bootstrapping one".to_owned());
        }
        let smallest = members.iter().all(|seen| self.options.name < seen.about.name);
        let others: Vec<MemberId> = members.iter().map(|seen| seen.about.id).collect();
        if smallest { self.found(own, &others).await } else { Ok(()) }
    }

    /// Answers a member that wants to belong. Any member may be asked.
    pub(super) async fn admit_member(&self, newcomer: catalog::Member, shards: u32) -> Joined {
        let (cluster, removed, twin) = {
            let catalog = self.replicated().catalog.read_recursive();
            let Some(cluster) = catalog.cluster().cloned() else {
                return Joined::NotNow("there is no cluster here yet".to_owned());
            };
            let removed = catalog.removed(newcomer.id).map(|removed| removed.name.to_string());
            let twin = catalog.member_named(&newcomer.name).map(|member| member.id);
            (cluster, removed, twin.filter(|id| *id != newcomer.id))
        };
        if let Some(name) = removed {
            return Joined::Refused(format!(
                "this member, {name}, was removed from the cluster: empty its data directory to join as a new member"
            ));
        }
        if cluster.shards != shards {
            return Joined::Refused(format!(
                "the cluster has {} shards, this member's data directory {shards}: set [cluster] shards = {} and empty the data directory",
                cluster.shards, cluster.shards
            ));
        }
        if let Some(twin) = twin
            && self.is_seen(twin)
        {
            return Joined::NotNow(format!(
                "another member is called {} and is alive: give each its own hostname",
                newcomer.name
            ));
        }
        let uuid = newcomer.uuid.clone();
        if self.status_of(newcomer.id) == Some(MemberStatus::Leaving) {
            // It has lost its vote and asks whether it is removed. Registering it again would cancel the removal.
            return Joined::Welcome { cluster: cluster.id, uuid };
        }
        match self.change(&Command::PutMember { member: newcomer, now: wall() }).await {
            Ok(_) => Joined::Welcome { cluster: cluster.id, uuid },
            Err(crate::error::ChangeError::Rejected(why)) => Joined::Refused(why),
            Err(error) => Joined::NotNow(format!("{error:?}")),
        }
    }

    /// Lets the control group's log go up to what the catalog has on the platter.
    async fn shorten(&self) {
        let replicated = self.host.replicated.clone();
        let flushed = tokio::task::spawn_blocking(move || replicated.flush()).await;
        if !matches!(flushed, Ok(Ok(()))) {
            tracing::warn!("cannot flush the control state; its log is kept");
            return;
        }
        if let Err(error) = self.control().snapshot_saved().await {
            tracing::warn!(%error, "cannot shorten the control group's log");
        }
    }
}
