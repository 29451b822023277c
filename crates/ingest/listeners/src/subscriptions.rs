//! Maintains subscriptions on each InfluxDB 1.x, which then forwards all points written to it. One member does this for the
//! whole cluster, with all members as destinations.

use crate::Listeners;
use crate::Place;
use crate::addresses::{Generations, GetAddress};
use crate::ownership::{Owners, UDP, dropped_subscriptions, host_of, kept_subscription, name_conflict};
use catalog::{Duty, Member, MemberId};
use effects::clusters::{Clusters, NamedCluster, Subscriptions, failure};
use effects::influx::watch;
use engine::SUBSCRIBER;
use engine::status::Problem;
use influx::{SUBSCRIPTION_PREFIX as PREFIX, Subscription, SubscriptionSpec};
use limits::Failure;
use member::calls::{Call, kind};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// Timeout for the member to catch up with the cluster.
const READY_TIMEOUT: Duration = Duration::from_secs(10);

/// Delay after the first failure or problem. Later retries use the configured interval.
const RETRY_DELAY: Duration = Duration::from_secs(5);

/// Changes of the members within this time share a check. Also the interval between calls to a member that has not responded.
const MEMBERS_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// A subscription that this member maintains.
#[derive(PartialEq)]
struct Subscribers {
    /// Empty for the id of the cluster.
    id: String,
    addresses: Vec<String>,
    /// The names of subscriptions to drop.
    obsolete: Vec<String>,
}

/// What the subscriptions of an InfluxDB depend on, apart from its databases.
#[derive(Default, PartialEq)]
struct Topology {
    subscribers: Option<Subscribers>,
    /// The query string of the destinations, which changes with the cluster version.
    query: String,
    /// The other live members. UDP subscriptions omit the rest.
    live: Vec<(MemberId, String)>,
    /// The members that gossip sees, which changes even without quorum.
    reachable: Vec<String>,
    generations: Generations,
    /// The members that have reported their address since the last synchronization began. A starting member cannot yet.
    responded: BTreeSet<MemberId>,
}

/// Opens a UDP port per database and retention policy of an InfluxDB. The response has their URLs, empty on failure.
#[derive(Serialize, Deserialize)]
pub struct OpenPorts {
    pub influxdb: String,
    pub places: Vec<Place>,
}

/// Updates the subscriptions that the member maintains. The response is the first error.
#[derive(Serialize, Deserialize)]
pub struct Subscribe;

/// Drops the subscriptions that the member maintains, until it restarts or gets [`Subscribe`]. The response is the first error.
#[derive(Serialize, Deserialize)]
pub struct Unsubscribe;

impl Call for Unsubscribe {
    type Response = Option<String>;
    const KIND: u32 = kind::UNSUBSCRIBE;
}

impl Call for OpenPorts {
    type Response = Vec<String>;
    const KIND: u32 = kind::OPEN_PORTS;
}

impl Call for Subscribe {
    type Response = Option<String>;
    const KIND: u32 = kind::SUBSCRIBE;
}

pub(crate) fn start(listeners: &Arc<Listeners>) {
    let calls = &listeners.engine.host.calls;
    calls.serve(listeners, |own, OpenPorts { influxdb, places }| async move {
        own.open_ports(&influxdb, &places, &[])
    });
    calls.serve(listeners, |own, Subscribe| async move {
        own.subscribe_everywhere(true).await.err().map(String::from)
    });
    calls.serve(listeners, |own, Unsubscribe| async move {
        own.subscribe_everywhere(false).await.err().map(String::from)
    });
    tokio::spawn(follow_configuration(Arc::downgrade(listeners)));
}

/// Follows configuration changes, and starts the background tasks of each InfluxDB, until the engine is dropped.
async fn follow_configuration(listeners: Weak<Listeners>) {
    let Some(mut changes) = listeners.upgrade().map(|listeners| listeners.engine.configuration()) else {
        return;
    };
    let mut before: Option<Arc<Clusters>> = None;
    while let Some(running) = listeners.upgrade() {
        let effects = &running.engine.host.effects;
        let clusters = effects.influx.load_full();
        if before.as_ref().is_none_or(|before| !Arc::ptr_eq(before, &clusters)) {
            running.subscription_ports.close_outdated(&clusters);
            for (name, _) in clusters.iter() {
                let name = name.clone();
                let clusters = Arc::downgrade(&clusters);
                tokio::spawn(watch(Arc::downgrade(effects), clusters.clone(), name.clone()));
                tokio::spawn(maintain(listeners.clone(), clusters, name));
            }

            if let Some(before) = before.replace(clusters.clone()) {
                running.unsubscribe(&before, &clusters).await;
            }
        }

        drop(running);
        if changes.changed().await.is_err() {
            return;
        }
    }
}

/// Keeps the subscriptions of one InfluxDB in sync until the engine stops or the InfluxDB configuration changes.
async fn maintain(listeners: Weak<Listeners>, clusters: Weak<Clusters>, cluster: String) {
    let generation = engine::clock::wall();
    let mut has_failed = false;
    while let Some(running) = listeners.upgrade() {
        if running.engine.is_stopping() {
            return;
        }

        let Some(clusters) = running.engine.host.effects.current_influx(&clusters) else { return };
        let Some(named) = clusters.get(&cluster) else { return };
        let Some(settings) = &named.subscriptions else { return };
        let interval = settings.interval;

        if running.engine.membership.ready(READY_TIMEOUT).await.is_err() {
            // The member does not yet know its cluster, or which member maintains the subscriptions.
            drop(running);
            tokio::time::sleep(RETRY_DELAY).await;
            continue;
        }

        if settings.with_tokens
            && let Err(error) = running.engine.make_subscription_key().await
        {
            tracing::warn!(%error, "cannot create the key for the tokens of subscriptions; retrying");
            drop(running);
            tokio::time::sleep(RETRY_DELAY).await;
            continue;
        }

        let call = GetAddress { influxdb: cluster.clone(), sender: running.engine.member_id(), generation };
        let topology = running.topology(&call, settings, BTreeSet::new()).await;
        let result = running.synchronize(&cluster, named, settings).await;
        running.engine.remember_influxdb(named);
        let is_expected = running.engine.expects_influxdb(named);
        drop(running);

        if let Err(error) = &result {
            if is_expected {
                tracing::warn!(
                    influxdb = cluster,
                    %error,
                    "cannot subscribe to InfluxDB; if there is none, set enabled = false in [[influxdb]]"
                );
            } else if !has_failed {
                tracing::info!(
                    "no InfluxDB runs at the default address; this server subscribes if one starts there"
                );
            }
        }

        let fails = result.is_err() || !named.subscription_problems.lock().is_empty();
        let wait = if fails && !has_failed { RETRY_DELAY.min(interval) } else { interval };
        has_failed = fails;

        // A timeout only means that the next regular synchronization is due.
        let _ = tokio::time::timeout(wait, topology_changed(&listeners, &call, settings, &topology)).await;
    }
}

/// Returns when the topology differs from `known`, or the engine is dropped.
async fn topology_changed(
    listeners: &Weak<Listeners>,
    call: &GetAddress,
    settings: &Subscriptions,
    known: &Topology,
) {
    let have_all_responded = known.live.iter().all(|(id, _)| known.responded.contains(id));
    loop {
        limits::pulse(MEMBERS_CHECK_INTERVAL).await;
        let Some(running) = listeners.upgrade() else { return };

        // Subscribe first, so that a change during the check causes another.
        let mut defined = running.engine.host.replicated.defined.subscribe();
        let mut members = running.engine.host.replicated.members_changed.subscribe();
        if running.engine.is_stopping()
            || running.topology(call, settings, known.responded.clone()).await != *known
        {
            return;
        }

        drop(running);
        // Otherwise the next check repeats the calls.
        if have_all_responded {
            tokio::select! {
                _ = defined.changed() => {}
                _ = members.changed() => {}
            }
        }
    }
}

impl Listeners {
    /// Every member asks for the addresses, so that it knows those of failed members when it takes over the subscriptions.
    /// Members in `responded` are not asked again.
    async fn topology(
        &self,
        call: &GetAddress,
        settings: &Subscriptions,
        responded: BTreeSet<MemberId>,
    ) -> Topology {
        let cluster = &call.influxdb;
        let membership = &self.engine.membership;
        let query = self.engine.subscription_query();
        if settings.of_each_member {
            return Topology {
                subscribers: self.subscribers(cluster, settings),
                query,
                ..Topology::default()
            };
        }

        // Read before the calls, so that a change during them causes another synchronization.
        let live = membership.peers();
        let reachable = membership.reachable();
        let generations = self.addresses.generations(cluster);
        let responded = self.addresses.refresh(&self.engine, call, responded).await;
        Topology {
            subscribers: self.subscribers(cluster, settings),
            query,
            live,
            reachable,
            generations,
            responded,
        }
    }

    /// Updates the subscriptions of all InfluxDBs immediately, whichever member maintains them.
    pub async fn renew_subscriptions(&self) -> Result<(), Failure> {
        let own = self.subscribe_everywhere(true).await;
        self.engine.membership.command_all(&Subscribe, own).await
    }

    /// Drops this cluster's subscriptions at all InfluxDBs, until they are renewed or a member restarts.
    pub async fn drop_subscriptions(&self) -> Result<(), Failure> {
        let own = self.subscribe_everywhere(false).await;
        self.engine.membership.command_all(&Unsubscribe, own).await
    }

    /// Updates or drops the subscriptions that this member maintains. The error names the first InfluxDB that failed.
    async fn subscribe_everywhere(&self, wanted: bool) -> Result<(), Failure> {
        self.is_unsubscribed.store(!wanted, Relaxed);
        self.engine.ready().await.map_err(Failure::transient)?;
        let mut outcome = Ok(());
        let clusters = self.engine.influxdbs();
        for (cluster, named) in clusters.iter() {
            let Some(settings) = &named.subscriptions else { continue };
            if settings.with_tokens {
                self.engine.make_subscription_key().await?;
            }
            if let Err(error) = self.synchronize(cluster, named, settings).await
                && (wanted || self.engine.expects_influxdb(named))
            {
                let why = failure(error).context(format!("cannot subscribe to the InfluxDB {cluster}"));
                outcome = outcome.and(Err(why));
            }
        }
        outcome
    }

    /// Drops the subscriptions of InfluxDBs that were removed or had subscriptions disabled.
    async fn unsubscribe(&self, before: &Clusters, now: &Clusters) {
        let is_kept = |name: &str| now.get(name).is_some_and(|named| named.subscriptions.is_some());
        for (name, named) in before.iter().filter(|(name, _)| !is_kept(name)) {
            let Some(settings) = &named.subscriptions else { continue };
            if let Err(error) = self.subscribe(name, named, settings, false).await
                && self.engine.expects_influxdb(named)
            {
                let advice = "drop the subscriptions there, or it keeps sending points";
                tracing::warn!(influxdb = name, %error, advice, "cannot drop the subscriptions at InfluxDB");
            }
        }
    }

    /// Updates the subscriptions of an InfluxDB, and records the problems for `/health` and the cluster status.
    async fn synchronize(
        &self,
        cluster: &str,
        named: &NamedCluster,
        settings: &Subscriptions,
    ) -> Result<(), influx::Error> {
        let wanted = !self.is_unsubscribed.load(Relaxed);
        let mut problems = self.subscribe(cluster, named, settings, wanted).await?;
        if wanted {
            problems.extend(self.address_problem(cluster, named, settings).await);
        } else {
            problems.push(dropped_subscriptions(cluster));
        }

        let mut known = named.subscription_problems.lock();
        for problem in problems.iter().filter(|problem| !known.contains(problem)) {
            tracing::warn!(advice = problem.advice, "{}", problem.what);
        }

        *known = problems;
        Ok(())
    }

    /// Creates or updates the subscriptions of an InfluxDB, or drops them if `wanted` is false. Returns the conflicts with
    /// subscriptions of other servers.
    async fn subscribe(
        &self,
        cluster: &str,
        named: &NamedCluster,
        settings: &Subscriptions,
        wanted: bool,
    ) -> Result<Vec<Problem>, influx::Error> {
        let subscribers = self.subscribers(cluster, settings);
        let is_udp = settings.protocol == UDP && wanted;
        if subscribers.is_none() {
            // Another member maintains them.
            named.subscribed.store(0, Relaxed);
            if !is_udp || self.subscription_ports.any(cluster) {
                return Ok(Vec::new());
            }
        }

        let Some(existing) = named.cluster.subscriptions().await? else { return Ok(Vec::new()) };
        let places: Vec<Place> = existing.places(&settings.included, &settings.excluded).cloned().collect();
        let Some(Subscribers { id, addresses, obsolete }) = subscribers else {
            // InfluxDB may still send to the ports that this member used before it restarted.
            self.open_ports(cluster, &places, &existing.subscriptions);
            return Ok(Vec::new());
        };

        let server = &self.engine.options().server;
        let name = format!("{PREFIX}{}", if id.is_empty() { &server.cluster_id } else { &id });
        let owners = if wanted { self.owners(named, settings, &addresses).await } else { Owners::default() };
        if let Some(conflict) = name_conflict(cluster, named, &existing, &name, &owners).await {
            named.subscribed.store(0, Relaxed);
            return Ok(vec![conflict]);
        }

        let mut destinations = if !wanted {
            BTreeMap::new()
        } else if is_udp {
            let own = self.open_ports(cluster, &places, &existing.subscriptions);
            self.ports_of_all(cluster, settings, places, own).await
        } else {
            // A token identifies the subscription's writes too.
            let query = if settings.with_tokens { String::new() } else { self.engine.subscription_query() };
            let urls = |database: &str| {
                let token = settings.with_tokens.then(|| self.engine.subscription_token(database)).flatten();
                let login = token.map_or_default(|token| format!("{SUBSCRIBER}:{token}@"));
                let url =
                    |address| format!("{}://{login}{address}{}{query}", settings.protocol, settings.path);
                addresses.iter().map(url).collect::<Vec<String>>()
            };
            places.into_iter().map(|place| (place.clone(), urls(&place.0))).collect()
        };

        for urls in destinations.values_mut() {
            urls.retain(|url| !owners.is_foreign(url));
        }

        let wanted = SubscriptionSpec {
            name: &name,
            obsolete: &obsolete,
            included: &settings.included,
            excluded: &settings.excluded,
            destinations: &|database, policy| {
                destinations.get(&(database.to_owned(), policy.to_owned())).cloned().unwrap_or_default()
            },
            is_own: &|url| owners.is_own(url),
        };
        let changes = influx::changes(&existing, &wanted);
        named.cluster.change_subscriptions(&changes).await?;

        if named.subscribed.swap(changes.total, Relaxed) != changes.total && changes.total > 0 {
            let subscriptions = changes.total;
            tracing::info!(influxdb = cluster, subscriptions, "subscribed to InfluxDB");
        }
        Ok(changes.kept.iter().map(|name| kept_subscription(cluster, name)).collect())
    }

    /// The URLs of all members' UDP ports, by [`Place`]. Unresponsive members are omitted: datagrams sent to them are lost.
    async fn ports_of_all(
        &self,
        cluster: &str,
        settings: &Subscriptions,
        places: Vec<Place>,
        own: Vec<String>,
    ) -> BTreeMap<Place, Vec<String>> {
        let mut ports = vec![own];
        if !settings.of_each_member {
            let call = OpenPorts { influxdb: cluster.to_owned(), places: places.clone() };
            ports.extend(self.engine.membership.call_all(&call).await.values());
        }

        let of_place = |at: usize| ports.iter().filter_map(move |ports| ports.get(at));
        let urls = |at: usize| of_place(at).filter(|url| !url.is_empty()).cloned().collect();
        places.into_iter().enumerate().map(|(at, place)| (place, urls(at))).collect()
    }

    /// `None` if another member maintains the subscription.
    fn subscribers(&self, cluster: &str, settings: &Subscriptions) -> Option<Subscribers> {
        let catalog = self.engine.catalog();
        let own = &self.engine.options().server.server_id;

        let removed = catalog.removed_members().map(|removed| format!("{PREFIX}{}", removed.uuid));
        let is_standalone = catalog.members().next().is_none();
        if is_standalone || settings.of_each_member {
            let id = if settings.of_each_member { own.clone() } else { String::new() };
            return Some(Subscribers {
                id,
                addresses: vec![settings.address.clone()],
                obsolete: removed.collect(),
            });
        }

        if !self.engine.owns(&catalog, Duty::Subscriptions(cluster)) {
            return None;
        }

        let id = catalog.cluster().map_or_default(|cluster| cluster.id.clone());
        let of_members = catalog.members().map(|member| format!("{PREFIX}{}", member.uuid));
        let members: Vec<&Member> = catalog.members().collect();
        let addresses =
            self.addresses.of_workers(cluster, &members, self.engine.member_id(), &settings.address);
        Some(Subscribers { id, addresses, obsolete: removed.chain(of_members).collect() })
    }

    /// Opens a UDP port for each [`Place`] of an InfluxDB, reusing the port of an existing subscription if possible. Returns
    /// their URLs, empty on failure.
    fn open_ports(&self, influxdb: &str, places: &[Place], existing: &[Subscription]) -> Vec<String> {
        let clusters = self.engine.influxdbs();
        self.subscription_ports.close_outdated(&clusters);
        let named = clusters.get(influxdb).and_then(|named| named.subscriptions.as_ref());
        let Some(settings) = named.filter(|settings| settings.protocol == UDP) else { return Vec::new() };
        let prefix = format!("{UDP}://{}:", host_of(&settings.address));

        let before = |(database, policy): &Place| {
            let here =
                |found: &&Subscription| found.database == *database && found.retention_policy == *policy;
            let urls = existing.iter().filter(here).flat_map(|found| &found.destinations);
            urls.filter_map(|url| url.strip_prefix(&prefix)?.parse().ok()).next()
        };

        let ports =
            self.subscription_ports.open(&self.engine, influxdb, &settings.udp, places, before).into_iter();
        ports.map(|port| port.map_or_default(|port| format!("{prefix}{port}"))).collect()
    }
}
