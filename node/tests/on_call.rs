//! Silences on a real member without quorum, with authentication.

use crate::support::{Server, Site, until};

const SILENCES: &str = "/kapacitor/v1/alerts/silences";

fn request(server: &Server, user: &str, method: &str, path: &str, body: &str) -> (u16, String) {
    let response = server.request(method, &format!("{path}?u={user}&p=long-enough"), body);
    (response.status, response.body)
}

#[test]
fn an_isolated_member_checks_permissions_and_its_silence_reaches_the_cluster() {
    let sites = Site::cluster(
        "[[influxdb]]\nenabled = false\n[auth]\nadmin-password = 'long-enough'\n",
        "shards = 1\nalone-after = '3s'\n",
    );
    let start = |number: usize| {
        let environment =
            [("KAPACITOR_HOSTNAME", &*format!("m{number}")), ("KAPACITOR_HTTP_AUTH_ENABLED", "true")];
        sites[number].start_in(&environment, &[])
    };
    let [survivor, second, third] = [0, 1, 2].map(start);
    for server in [&survivor, &second, &third] {
        until("readiness", || request(server, "admin", "GET", "/ready", "").0 == 200);
    }
    for (name, permission) in [("ann", "on_call"), ("agent", "write_points")] {
        let user = format!(
            r#"{{"name":"{name}","password":"long-enough","type":"normal","permissions":["{permission}"]}}"#
        );
        until("the user", || {
            request(&survivor, "admin", "POST", "/kapacitor/v1/users", &user);
            request(&survivor, "admin", "GET", &format!("/kapacitor/v1/users/{name}"), "").0 == 200
        });
    }
    second.kill();
    third.kill();

    let silence = r#"{"matchers":["host=a"],"duration":"1h","author":"ann","comment":"rack repair"}"#;
    until("the silence", || request(&survivor, "ann", "POST", SILENCES, silence).0 == 200);
    assert_eq!(request(&survivor, "agent", "POST", SILENCES, silence).0, 403);
    assert_eq!(survivor.request("POST", "/console/login", "name=ann&password=long-enough").status, 303);
    let [second, _third] = [1, 2].map(start);
    until("the merge", || request(&second, "admin", "GET", SILENCES, "").1.contains("rack repair"));
}
