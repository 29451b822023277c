//! New members form one cluster or none, and say why they wait.

use crate::moving::kapacitorctl;
use crate::support::{Server, Site, free_port, until};

const SCRIPT: &str = "dbrp \"a\".\"b\"\nstream|from()";

fn addresses<const N: usize>() -> [String; N] {
    [(); N].map(|()| format!("127.0.0.1:{}", free_port()))
}

/// A site with an empty data directory. Every site would otherwise have the same ids.
fn empty_site() -> Site {
    let site = Site::new();
    std::fs::remove_dir_all(site.data()).expect("removed");
    site
}

/// Starts a member that gossips at `own`. `more` is added to its `[cluster]`.
fn start(site: &Site, name: &str, own: &str, peers: &[String], more: &str) -> Server {
    site.configure(&format!(
        "[rpc]\nbind-address = '127.0.0.1:{}'\n[cluster]\nenabled = true\nbind-address = '{own}'\npeers = {peers:?}\n\
         shards = 1\nshared-secret = '0f7b1c9d2e8a4536b7c8d9e0f1a2b3c4'\n{more}",
        free_port()
    ));
    site.start_with(&["-hostname", name])
}

fn wait_for_health(server: &Server, words: &str) {
    until(words, || {
        let health = server.request("GET", "/health", "").body;
        health.contains(words).then_some(()).ok_or(health)
    });
}

fn wait_until_ready(server: &Server) {
    until("readiness", || server.request("GET", "/ready", "").status == 200);
}

#[test]
fn members_wait_for_the_peers_that_they_list() {
    // The configuration that release 0.5 prints has the second setting.
    for setting in ["", "bootstrap-expect = 1\n"] {
        let peers = addresses::<2>();
        let sites = [empty_site(), empty_site()];
        let first = start(&sites[0], "m0", &peers[0], &peers, setting);
        wait_for_health(&first, "1 of 2 members have found each other");
        first.terminate();

        let second = start(&sites[1], "m1", &peers[1], &peers[..1], setting);
        wait_for_health(&second, "1 of 2 members have found each other");

        let first = start(&sites[0], "m0", &peers[0], &peers, setting);
        wait_until_ready(&first);
        wait_until_ready(&second);
        sites[0].kapacitor(&["define", "t", "-tick", &sites[0].save("t.tick", SCRIPT)]);
        until("the other member to have the task", || {
            second.request("GET", "/kapacitor/v1/tasks/t", "").status == 200
        });
    }
}

#[test]
fn a_minority_of_the_peers_does_not_bootstrap() {
    let peers = addresses::<5>();
    let sites = [(); 3].map(|()| empty_site());
    let member =
        |at: usize| start(&sites[at], &format!("m{at}"), &peers[at], &peers, "bootstrap-expect = 2\n");
    let first = member(0);
    let _second = member(1);
    wait_for_health(&first, "2 of 3 members have found each other");

    let _third = member(2);
    wait_until_ready(&first);
}

#[test]
fn a_converted_server_waits_for_its_peers_and_keeps_its_tasks() {
    let site = Site::new();
    site.configure("[cluster]\nshards = 1\n");
    let server = site.start();
    site.kapacitor(&["define", "t", "-tick", &site.save("t.tick", SCRIPT)]);
    server.terminate();

    let peers = addresses::<2>();
    let converted = start(&site, "m1", &peers[1], &peers, "");
    wait_for_health(&converted, "1 of 2 members have found each other");

    let empty = empty_site();
    let member = start(&empty, "m0", &peers[0], &peers, "");
    wait_until_ready(&member);
    assert!(empty.kapacitor(&["list", "tasks"]).contains("\nt "));
}

#[test]
fn members_with_the_same_name_say_so_until_one_is_renamed() {
    let peers = addresses::<2>();
    let sites = [empty_site(), empty_site()];
    let members = [0, 1].map(|at| start(&sites[at], "twin", &peers[at], &peers, ""));
    for (site, member) in sites.iter().zip(&members) {
        wait_for_health(member, "several members are called twin");
        let (_, status) = kapacitorctl(site, &["status"]);
        assert!(status.contains("have the same name, twin"), "{status}");
        until("the log to say so", || site.log().contains("several members have the same name"));
    }

    let [first, second] = members;
    second.terminate();
    let _renamed = start(&sites[1], "other", &peers[1], &peers, "");
    wait_until_ready(&first);
    until("the problem to end", || !kapacitorctl(&sites[0], &["status"]).1.contains("the same name"));
}
