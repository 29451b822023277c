//! An HTTP server for tests, with canned responses.

use std::net::TcpListener;
use test_support::http::{Response, Server};

/// Responds with the first status and body whose pattern matches: the request must contain all its parts, which `…`
/// separates. `URL` in a body is replaced by the server's, which is also returned. The body of a redirect is its
/// location.
pub fn serve<const N: usize>(responses: [(String, u16, String); N]) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    let own = url.clone();
    let server = Server::on(listener, move |request| {
        let request = request.dump();
        let is_known = |parts: &String| parts.split(" … ").all(|part| request.contains(part));
        match responses.iter().find(|(parts, ..)| is_known(parts)) {
            None => Response::status(404),
            Some((_, status, body)) => {
                let body = body.replace("URL", &own);
                let location = (300..400).contains(status).then_some(("Location", body.as_str()));
                Response::new(*status, location.as_slice(), &body)
            }
        }
    });
    server.leak();
    url
}

/// Each target with its metadata, all of which the discoverer must have declared.
pub async fn discover(discoverer: &super::Discoverer, service: &str) -> Vec<String> {
    let prefix = format!("__meta_{service}_");
    let show = |target: super::Target| {
        let labels = target.labels.iter().map(|(name, value)| {
            assert!(discoverer.supplied.includes(name), "{name} is not declared");
            format!("{}={value}", name.trim_start_matches(&prefix))
        });
        [target.address].into_iter().chain(labels).collect::<Vec<_>>().join(" ")
    };
    (discoverer.find)().await.expect("targets").into_iter().map(show).collect()
}
