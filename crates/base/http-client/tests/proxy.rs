//! Runs in a separate process, because the environment's proxy applies to all clients.

use http_client::{Connection, Proxy, Tls, client, client_for_receivers, get_client, send};
use test_support::http::{Response, Server};

#[test]
fn only_the_environments_proxy_is_bypassed_for_loopback() {
    let [of_environment, named, server] =
        ["environment", "named", "direct"].map(|name| Server::start(move |_| Response::new(200, &[], name)));
    // SAFETY: This is the only test of its process, and the servers' threads do not use the environment.
    unsafe {
        std::env::set_var("HTTP_PROXY", format!("http://me:a%40b@{}", of_environment.address()));
        std::env::set_var("NO_PROXY", "");
    }

    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    let responder = |client: &reqwest::Client, url: &str| {
        runtime.block_on(async { send(client.get(url)).await?.text().await }).expect("a response")
    };

    let tls = Tls::default();
    for client in [client(&tls, None).unwrap(), client_for_receivers(&Connection::default()).unwrap()] {
        assert_eq!(responder(&client, &server.url()), "direct");
        assert_eq!(responder(&client, &format!("http://localhost:{}", server.address().port())), "direct");
        assert_eq!(responder(&client, "http://db.invalid/"), "environment");
    }
    assert_eq!(of_environment.requests()[0].header("proxy-authorization"), Some("Basic bWU6YUBi"));

    let proxy = Proxy::Url { url: named.url(), exceptions: String::new(), headers: Vec::new() };
    let connection = Connection { proxy, ..Connection::default() };
    for client in [get_client(&tls, &named.url()).unwrap(), client_for_receivers(&connection).unwrap()] {
        assert_eq!(responder(&client, &server.url()), "named");
        assert_eq!(responder(&client, "http://db.invalid/"), "named");
    }
}
