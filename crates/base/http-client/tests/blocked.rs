//! Runs in a separate process, because blocked networks apply to all clients.

use http_client::{Tls, block, client, root_cause, send};
use tokio::net::TcpListener;

#[tokio::test]
async fn requests_do_not_reach_blocked_networks() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let port = listener.local_addr().expect("an address").port();
    block("127.0.0.0/8,::1/128").expect("good networks");
    let client = client(&Tls::default(), None).expect("a client");
    for host in ["127.0.0.1", "localhost", "2130706433", "[::ffff:127.0.0.1]"] {
        let error = send(client.post(format!("http://{host}:{port}/"))).await.expect_err("a blocked address");
        assert_eq!(root_cause(&error), "the address is blocked (-blacklist-cidrs)", "{host}");
    }
}
