//! Gossip between several members in one process, each with its own socket.

use cluster::gossip::{About, DiscoveredMember, Gossip, Options, Resolve, Timing};
use parking_lot::Mutex;
use std::collections::{HashMap, HashSet};
use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;
use std::time::Duration;
use test_support::{LIMIT, until};

/// The names of a network, and the pairs of members that are cut off from each other.
#[derive(Default)]
struct Net {
    names: Mutex<HashMap<String, Vec<SocketAddr>>>,
    cut: Mutex<HashSet<(String, String)>>,
}

/// The network as one member sees it.
struct View {
    net: Arc<Net>,
    from: String,
    /// Receives what is sent to members that are cut off.
    nowhere: UdpSocket,
}

impl Resolve for View {
    fn resolve(&self, host: &str, _port: u16) -> std::io::Result<Vec<SocketAddr>> {
        if self.net.cut.lock().contains(&(self.from.clone(), host.to_owned())) {
            return Ok(vec![self.nowhere.local_addr()?]);
        }
        self.net.names.lock().get(host).cloned().ok_or_else(|| std::io::Error::other("no such host"))
    }
}

impl Net {
    fn name(&self, name: &str, addresses: &[SocketAddr]) {
        self.names.lock().insert(name.to_owned(), addresses.to_vec());
    }

    fn separate(&self, side: &[&str], other: &[&str]) {
        let mut cut = self.cut.lock();
        for (a, b) in side.iter().flat_map(|a| other.iter().map(move |b| (a, b))) {
            cut.insert((a.to_string(), b.to_string()));
            cut.insert((b.to_string(), a.to_string()));
        }
    }
}

fn timing() -> Timing {
    Timing {
        probe_period: Duration::from_millis(120),
        probe_rtt: Duration::from_millis(50),
        // Longer than a busy machine pauses a member that is alive.
        suspicion: Duration::from_secs(2),
        spread: Duration::from_millis(50),
        hello: Duration::from_millis(60),
        hello_again: Duration::from_millis(600),
        resolve_ttl: Duration::from_millis(50),
    }
}

/// Starts member `id`, called `n{id}`, on its own address.
fn start(net: &Arc<Net>, id: u64, peers: &[&str], change: impl FnOnce(&mut Options, &mut About)) -> Gossip {
    let name = format!("n{id}");
    let nowhere = UdpSocket::bind("127.0.0.1:0").unwrap();
    let mut options = Options {
        bind: format!("127.0.0.{id}:0"),
        advertise: format!("{name}:9090"),
        peers: peers.iter().map(ToString::to_string).collect(),
        secret: "secret".to_owned(),
        timing: timing(),
        resolver: Arc::new(View { net: net.clone(), from: name.clone(), nowhere }),
        ..Options::default()
    };

    let mut about = About {
        id,
        name: name.clone(),
        rpc: format!("{name}:9091"),
        api: format!("http://{name}:9092"),
        uuid: format!("uuid-{id}"),
        version: "1".to_owned(),
        ..About::default()
    };
    change(&mut options, &mut about);

    let gossip = Gossip::start(options, about).unwrap();
    net.name(&name, &[gossip.local_addr()]);
    gossip
}

fn plain(_: &mut Options, _: &mut About) {}

fn alive(gossip: &Gossip) -> Vec<u64> {
    gossip.seen().iter().filter(|seen| seen.alive).map(|seen| seen.about.id).collect()
}

fn member(gossip: &Gossip, id: u64) -> Option<DiscoveredMember> {
    gossip.seen().into_iter().find(|seen| seen.about.id == id)
}

async fn until_all_see_all(members: &[(u64, &Gossip)]) {
    until("all see all", || {
        members.iter().all(|(id, gossip)| {
            let others: Vec<u64> =
                members.iter().map(|(other, _)| *other).filter(|other| other != id).collect();
            alive(gossip) == others
        })
    })
    .await;
}

#[tokio::test]
async fn three_find_each_other_through_one_seed() {
    let net = Arc::new(Net::default());
    let n1 = start(&net, 1, &[], plain);
    let mut changes = n1.changes();
    let n2 = start(&net, 2, &["n1"], plain);
    let n3 = start(&net, 3, &["n1", "nobody"], plain);
    until_all_see_all(&[(1, &n1), (2, &n2), (3, &n3)]).await;

    let seen = member(&n1, 3).unwrap();
    assert_eq!(seen.about.api, "http://n3:9092");
    assert_eq!(seen.about.gossip, "n3:9090");
    assert!(seen.about.started > 0 && seen.since >= seen.about.started && !seen.left);
    assert_eq!(seen.cluster, "");
    assert!(*changes.borrow_and_update() > 0);

    until("the unknown name is counted", || n3.stats().resolve_failures > 0).await;
    let stats = n1.stats();
    assert!(stats.packets_in > 0 && stats.packets_out > 0 && stats.bytes_in > stats.packets_in);
    assert_eq!((stats.members_alive, stats.members_down, stats.rejected_wrong_key), (2, 0, 0));
}

#[tokio::test]
async fn members_that_have_no_peers_are_greeted() {
    let net = Arc::new(Net::default());
    let n1 = start(&net, 1, &[], plain);
    let n2 = start(&net, 2, &[], plain);
    n1.set_members(vec!["n2:9090".to_owned()]);
    until_all_see_all(&[(1, &n1), (2, &n2)]).await;
}

#[tokio::test]
async fn one_name_for_all_of_them_is_enough() {
    let net = Arc::new(Net::default());
    let peers = ["all:9090"];
    let members = [1, 2, 3, 4].map(|id| start(&net, id, &peers, plain));
    let addresses: Vec<_> = members.iter().map(Gossip::local_addr).collect();
    net.name("all", &addresses);
    let [n1, n2, n3, n4] = &members;
    until_all_see_all(&[(1, n1), (2, n2), (3, n3), (4, n4)]).await;
    assert!(members.iter().all(|gossip| gossip.stats().rejected_twin == 0));
}

#[tokio::test]
async fn listed_peers_are_counted_without_this_member_and_without_aliases() {
    let net = Arc::new(Net::default());
    let silent = [2, 3, 4].map(|id| UdpSocket::bind(format!("127.0.0.{id}:0")).unwrap());
    let [second, third, fourth] = silent.each_ref().map(|socket| socket.local_addr().unwrap());
    let n1 = start(&net, 1, &["n1:9090", "all", "n2", "unknown"], plain);
    assert_eq!(n1.stats().peers_listed, 3, "each name without an address is a member");

    let ipv6 = SocketAddr::from((std::net::Ipv6Addr::LOCALHOST, second.port()));
    net.name("n2", &[ipv6, second]);
    net.name("all", &[n1.local_addr(), second, third, fourth]);
    until("three addresses and the unknown name count", || n1.stats().peers_listed == 4).await;

    net.name("unknown", &[n1.local_addr()]);
    until("an alias of this member does not count", || n1.stats().peers_listed == 3).await;
}

#[tokio::test]
async fn a_member_that_listens_on_all_addresses_recognizes_itself_among_its_peers() {
    let net = Arc::new(Net::default());
    let n1 = start(&net, 1, &["alias"], |options, _| options.bind = ":0".to_owned());
    assert_eq!(n1.stats().peers_listed, 1);
    net.name("alias", &[SocketAddr::from(([127, 0, 1, 1], n1.local_addr().port()))]);
    until("the alias does not count", || n1.stats().peers_listed == 0).await;
}

#[tokio::test]
async fn a_member_that_listens_on_all_addresses_is_reached_at_each() {
    let net = Arc::new(Net::default());
    let all = |options: &mut Options, _: &mut About| options.bind = ":0".to_owned();
    let n1 = start(&net, 1, &[], all);
    net.name("n1", &[SocketAddr::from(([127, 0, 0, 1], n1.local_addr().port()))]);
    let n2 = start(&net, 2, &["n1"], all);
    net.name("n2", &[SocketAddr::from(([127, 0, 0, 2], n2.local_addr().port()))]);
    let n3 = start(&net, 3, &["n2"], plain);
    until_all_see_all(&[(1, &n1), (2, &n2), (3, &n3)]).await;
}

#[tokio::test]
async fn another_secret_is_rejected() {
    let net = Arc::new(Net::default());
    let n1 = start(&net, 1, &["n2"], plain);
    let n2 = start(&net, 2, &["n1"], |options, _| options.secret = "other".to_owned());
    until("both refuse", || n1.stats().rejected_wrong_key > 2 && n2.stats().rejected_wrong_key > 2).await;
    assert!(n1.seen().is_empty() && n2.seen().is_empty());
}

#[tokio::test]
async fn two_clusters_do_not_mix_and_one_without_keeps_to_the_first() {
    let net = Arc::new(Net::default());
    let cluster = |id: &str| {
        let id = id.to_owned();
        move |options: &mut Options, _: &mut About| options.cluster = id
    };
    let n1 = start(&net, 1, &["n2"], cluster("x"));
    let n2 = start(&net, 2, &["n1"], cluster("y"));
    until("both refuse", || n1.stats().rejected_wrong_cluster > 1 && n2.stats().rejected_wrong_cluster > 1)
        .await;
    assert!(n1.seen().is_empty() && n2.seen().is_empty());

    let n3 = start(&net, 3, &["n1"], plain);
    until_all_see_all(&[(1, &n1), (3, &n3)]).await;
    assert_eq!(member(&n3, 1).unwrap().cluster, "x");
    assert_eq!(member(&n1, 3).unwrap().cluster, "", "it follows the cluster without belonging to it");
    n3.set_cluster("x").unwrap();
    until("the cluster to be announced", || member(&n1, 3).is_some_and(|seen| seen.cluster == "x")).await;
    assert!(n3.set_cluster(&"x".repeat(65)).is_err());
    assert!(n1.seen().len() == 1 && n2.seen().is_empty());
}

#[tokio::test]
async fn a_bootstrapped_cluster_is_announced_to_all() {
    let net = Arc::new(Net::default());
    let n1 = start(&net, 1, &[], plain);
    let n2 = start(&net, 2, &["n1"], plain);
    let n3 = start(&net, 3, &["n1"], plain);
    until_all_see_all(&[(1, &n1), (2, &n2), (3, &n3)]).await;
    n2.set_cluster("new").unwrap();

    for gossip in [&n1, &n3] {
        until("the announcement", || member(gossip, 2).is_some_and(|seen| seen.cluster == "new")).await;
        assert_eq!(alive(gossip).len(), 2);
    }
}

#[tokio::test]
async fn a_leaving_member_is_seen_as_left_immediately() {
    let net = Arc::new(Net::default());
    let slow = |options: &mut Options, _: &mut About| options.timing.suspicion = LIMIT * 2;
    let n1 = start(&net, 1, &[], slow);
    let n2 = start(&net, 2, &["n1"], slow);
    let n3 = start(&net, 3, &["n1"], slow);
    until_all_see_all(&[(1, &n1), (2, &n2), (3, &n3)]).await;
    n3.leave().await;
    assert!(!n3.is_running());

    for gossip in [&n1, &n2] {
        until("left", || member(gossip, 3).is_some_and(|seen| seen.left && !seen.alive)).await;
    }

    let back = start(&net, 3, &["n2"], slow);
    until_all_see_all(&[(1, &n1), (2, &n2), (3, &back)]).await;
    assert!(!member(&n1, 3).unwrap().left);

    n3.leave().await;
    n1.leave().await;
}

#[tokio::test]
async fn a_killed_member_is_seen_as_down_and_found_again_at_another_address() {
    let net = Arc::new(Net::default());
    let n1 = start(&net, 1, &[], plain);
    let n2 = start(&net, 2, &["n1"], plain);
    let n3 = start(&net, 3, &["n1"], plain);
    until_all_see_all(&[(1, &n1), (2, &n2), (3, &n3)]).await;
    drop(n3);
    for gossip in [&n1, &n2] {
        until("down", || member(gossip, 3).is_some_and(|seen| !seen.alive && !seen.left)).await;
        assert_eq!(gossip.stats().members_down, 1);
    }
    assert!(n1.stats().probes_failed + n2.stats().probes_failed > 0);

    // It is back under the same name at another address, without peers. The others find it.
    let back = start(&net, 3, &[], |options, about| {
        options.bind = "127.0.1.3:0".to_owned();
        about.version = "2".to_owned();
    });
    until_all_see_all(&[(1, &n1), (2, &n2), (3, &back)]).await;
    until("its new card", || member(&n1, 3).is_some_and(|seen| seen.about.version == "2")).await;
}

#[tokio::test]
async fn a_clock_that_went_back_between_two_starts_keeps_nobody_out() {
    let net = Arc::new(Net::default());
    let future = i64::MAX / 4;
    let n1 = start(&net, 1, &[], plain);
    let n2 = start(&net, 2, &["n1"], |_, about| about.started = future);
    until_all_see_all(&[(1, &n1), (2, &n2)]).await;
    drop(n2);

    let n2 = start(&net, 2, &["n1"], plain);
    until("its new card", || member(&n1, 2).is_some_and(|seen| seen.alive && seen.about.started < future))
        .await;
    until_all_see_all(&[(1, &n1), (2, &n2)]).await;
    assert!(n2.stats().rejoins > 0);
}

#[tokio::test]
async fn a_partition_heals_by_itself() {
    let net = Arc::new(Net::default());
    let members = [1, 2, 3, 4].map(|id| start(&net, id, &["n1"], plain));
    let [n1, n2, n3, n4] = &members;
    let all = [(1, n1), (2, n2), (3, n3), (4, n4)];
    until_all_see_all(&all).await;
    net.separate(&["n1", "n2"], &["n3", "n4"]);
    until("two halves", || alive(n1) == [2] && alive(n2) == [1] && alive(n3) == [4] && alive(n4) == [3])
        .await;
    net.cut.lock().clear();
    until_all_see_all(&all).await;
}

#[tokio::test]
async fn an_unreachable_member_is_discovered_through_others() {
    let net = Arc::new(Net::default());
    net.separate(&["n1"], &["n3"]);
    let n1 = start(&net, 1, &["n2"], plain);
    let n2 = start(&net, 2, &[], plain);
    let n3 = start(&net, 3, &["n2"], plain);
    until_all_see_all(&[(1, &n1), (2, &n2), (3, &n3)]).await;
    assert_eq!(member(&n1, 3).unwrap().about.rpc, "n3:9091");
}

#[tokio::test]
async fn a_forgotten_member_is_not_listed_until_it_restarts() {
    let net = Arc::new(Net::default());
    let n1 = start(&net, 1, &[], plain);
    let n2 = start(&net, 2, &["n1"], plain);
    until_all_see_all(&[(1, &n1), (2, &n2)]).await;
    n1.forget(2);
    until("forgotten", || n1.seen().is_empty()).await;
    n1.remember(2);
    until("remembered", || alive(&n1) == [2]).await;
    n1.forget(2);
    until("forgotten", || n1.seen().is_empty()).await;
    drop(n2);

    let n2 = start(&net, 2, &["n1"], plain);
    until_all_see_all(&[(1, &n1), (2, &n2)]).await;
}

#[tokio::test]
async fn the_same_address_twice_is_refused_and_counted() {
    let net = Arc::new(Net::default());
    let n1 = start(&net, 1, &[], plain);
    net.name("first", &[n1.local_addr()]);
    let twin = start(&net, 2, &["first"], |options, _| options.advertise = "n1:9090".to_owned());
    until("refused", || n1.stats().rejected_twin > 0).await;
    assert!(n1.seen().is_empty() && twin.seen().is_empty());
}

#[test]
fn a_taken_port_and_a_missing_secret_are_errors() {
    let taken = UdpSocket::bind("127.0.0.1:0").unwrap();
    let options = Options {
        bind: taken.local_addr().unwrap().to_string(),
        advertise: "n1".to_owned(),
        secret: "secret".to_owned(),
        ..Options::default()
    };
    let error = Gossip::start(options.clone(), About::default()).unwrap_err().to_string();
    assert!(error.contains("bind-address"), "{error}");

    let error = Gossip::start(Options { secret: String::new(), ..options }, About::default()).unwrap_err();
    assert!(error.to_string().contains("shared-secret"), "{error}");
}
