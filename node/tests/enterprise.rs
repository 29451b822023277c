//! The procedures in the documentation of Kapacitor Enterprise.

use crate::moving::kapacitorctl;
use crate::support::{Server, Site, free_port, until};

const KEYS: &str =
    "[enterprise]\nlicense-key = 'k'\n[alert]\nredundancy = 2\n[cluster]\ngossip-interval = '1s'\n";

#[test]
fn its_keys_and_a_log_file_in_the_data_directory_are_accepted() {
    let site = Site::new();
    let log = site.data().join("log/kapacitor.log");
    std::fs::remove_dir_all(site.data()).expect("removed");
    site.configure(&format!("{KEYS}[logging]\nfile = {log:?}\n"));

    for _ in 0..2 {
        site.start().terminate();
    }

    let log = std::fs::read_to_string(log).expect("a log");
    for key in ["enterprise", "alert.redundancy", "cluster.gossip-interval"] {
        assert!(log.contains(&format!("{key} has no effect")), "{log}");
    }
}

/// Starts a member without peers, which bootstraps its own cluster. Returns its RPC address, too.
fn lone_member(site: &Site, name: &str) -> (Server, String) {
    let rpc = format!("127.0.0.1:{}", free_port());
    std::fs::remove_dir_all(site.data()).expect("removed");
    site.configure(&format!(
        "[rpc]\nbind-address = '{rpc}'\n[cluster]\nenabled = true\nbind-address = '127.0.0.1:{}'\n\
         shared-secret = '0f7b1c9d2e8a4536b7c8d9e0f1a2b3c4'\n",
        free_port()
    ));

    let server = site.start_with(&["-hostname", name]);
    until("its own cluster", || server.request("GET", "/health", "").status == 200);
    (server, rpc)
}

#[test]
fn a_server_without_definitions_joins_and_one_with_a_task_keeps_it() {
    let sites = [(); 3].map(|()| Site::new());
    let [_first, (_empty, empty), (_used, used)] =
        [0, 1, 2].map(|at| lone_member(&sites[at], &format!("m{at}")));
    sites[2].kapacitor(&[
        "define",
        "t",
        "-tick",
        &sites[2].save("t.tick", "dbrp \"a\".\"b\"\nstream|from()"),
    ]);
    let (code, out) = kapacitorctl(&sites[0], &["member", "add", &used]);
    assert!(code == 1 && out.contains("bootstrap-expect = 0"), "{out}");
    assert!(sites[2].kapacitor(&["list", "tasks"]).contains("\nt "));
    let (code, out) = kapacitorctl(&sites[0], &["member", "add", &empty]);
    assert_eq!(code, 0, "{out}");

    // Options may follow the command, and the first of these members is down.
    let urls = format!("http://127.0.0.1:{},http://127.0.0.1:{}", free_port(), sites[1].port());
    until("the new member to list both", || {
        let (code, out) = kapacitorctl(&sites[2], &["member", "list", "-url", &urls, "-skipVerify"]);
        (code == 0 && out.contains("State: initialized") && out.matches("worker").count() == 2)
            .then_some(())
            .ok_or(out)
    });
}
