//! Connections and requests that are refused.

use super::member::*;
use super::relay::Relay;
use bytes::Bytes;
use cluster::carrier::kind;
use cluster::rpc::{Error, Identity, Link, LinkOptions, Security, Server, VERSION};
use cluster::{CarryError, Topic};
use std::assert_matches;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

#[test]
fn without_any_proof_nothing_starts() {
    for secret in [None, Some("")] {
        let error = Security::new(secret, None).unwrap_err();
        assert_matches!(error, Error::Unprotected);
        assert!(error.to_string().contains("[cluster] shared-secret"));
    }
}

#[tokio::test]
async fn a_wrong_secret() {
    let server = serve(2, secret()).await;
    let link = link(Security::new(Some("another"), None).unwrap());
    link.set_addresses(only(2, server.address()));
    is_denied(ask(&link, ECHO, "x").await, "a different shared secret");
    test_support::until("the server to count it", || server.stats().rejected_secret > 0).await;
    let stats = server.stats();
    assert_eq!((stats.rejected_secret, stats.admitted, stats.requests), (1, 0, 0));
}

/// Even without TLS, a server that does not know the secret gets no requests.
#[tokio::test]
async fn a_server_that_only_pretends() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let link = link(upgrading(&[2]).0);
    link.set_addresses(only(2, listener.local_addr().unwrap()));

    let pretender = async {
        let (mut stream, _) = listener.accept().await.unwrap();
        read_message(&mut stream).await;
        stream.write_all(&message(VERSION, 1, &[1; 32])).await.unwrap();
        read_message(&mut stream).await;

        let mut welcome = vec![2];
        welcome.extend_from_slice(&[0; 32]);
        stream.write_all(&message(VERSION, 3, &welcome)).await.unwrap();

        let mut rest = Vec::new();
        stream.read_to_end(&mut rest).await.unwrap();
        rest
    };
    let (result, rest) = tokio::join!(ask(&link, ECHO, "confidential"), pretender);
    is_denied(result, "does not know the shared secret");
    assert_eq!(rest, b"");
}

/// Even without TLS, a recorded handshake is worthless on another connection.
#[tokio::test]
async fn a_replay() {
    let server = serve(2, upgrading(&[1]).0).await;
    let relay = Relay::to(server.address()).await;
    let link = link(upgrading(&[2]).0);
    link.set_addresses(only(2, relay.address));
    ask(&link, ECHO, "move the money").await.unwrap();

    let recorded = relay.sent.lock().clone();
    assert!(relay.shows("move the money"));

    let response = send_raw(&server, &recorded).await;
    assert!(response.contains("a different shared secret"), "{response}");

    let stats = server.stats();
    assert_eq!((stats.admitted, stats.requests, stats.rejected_secret), (1, 1, 1));
}

#[tokio::test]
async fn another_version() {
    let server = serve(2, secret()).await;
    let response = send_raw(&server, &message(VERSION + 1, 0, b"whatever that version says")).await;
    assert!(response.starts_with("FARAD") && response.contains("speaks version 1"), "{response}");
    assert_eq!(server.stats().rejected_version, 1);
}

#[tokio::test]
async fn a_server_of_another_version() {
    // It may send a refusal, or continue with the handshake.
    for response in [message(VERSION + 1, 4, b"\x03too old"), message(VERSION + 1, 1, b"")] {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let link = link(upgrading(&[2]).0);
        link.set_addresses(only(2, listener.local_addr().unwrap()));

        let server = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            read_message(&mut stream).await;
            stream.write_all(&response).await.unwrap();
            stream
        };
        let (result, _stream) = tokio::join!(ask(&link, ECHO, "x"), server);

        match result {
            Err(CarryError::Denied { why, .. }) if why == "too old" || why.contains("version 2") => {}
            other => panic!("{other:?}"),
        }
    }
}

#[tokio::test]
async fn garbage() {
    let server = serve(2, secret()).await;
    let garbage: [&[u8]; 5] = [
        b"GET / HTTP/1.1\r\nHost: x\r\n\r\n",
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
        &[23, 3, 3, 0, 200, 1, 0, 0, 196, 3, 3],
        &[255; 5000],
        b"FARAD\x00\x01\x00\xff\xff too long",
    ];

    for (count, bytes) in garbage.iter().enumerate() {
        let response = send_raw(&server, bytes).await;
        assert!(response.contains("not the protocol"), "{response}");
        assert_eq!(server.stats().rejected_other, count as u64 + 1);
    }

    // A well-formed hello with garbage in it is refused. A peer that hangs up in the middle is not.
    send_raw(&server, &message(VERSION, 0, &[255; 100])).await;
    send_raw(&server, b"FARAD\x00\x01").await;
    assert_eq!((server.stats().rejected_other, server.stats().admitted), (6, 0));

    let link = link(secret());
    link.set_addresses(only(2, server.address()));
    assert_eq!(ask(&link, ECHO, "x").await.unwrap(), "x");
}

/// A member that was paused finds connections that others have abandoned meanwhile.
#[tokio::test]
async fn a_member_that_gives_up_is_not_refused() {
    let server = serve(2, secret()).await;
    let relay = Relay::to(server.address()).await;
    let link = link(secret());
    link.set_addresses(only(2, relay.address));
    ask(&link, ECHO, "x").await.unwrap();

    let recorded = relay.sent.lock().clone();
    let first_record = &recorded[..5 + usize::from(u16::from_be_bytes([recorded[3], recorded[4]]))];
    assert!(!send_raw(&server, first_record).await.is_empty(), "the server continues the handshake");

    let stats = server.stats();
    assert_eq!((stats.rejected_secret, stats.rejected_certificate, stats.rejected_other), (0, 0, 0));
    assert_eq!(stats.admitted, 1);
}

#[tokio::test]
async fn a_silent_caller_is_disconnected() {
    let mut options = options();
    options.handshake_limit = Duration::from_millis(20);
    let server = Server::start(options, identity(2), secret(), Arc::new(Echo)).await.unwrap();
    let mut stream = TcpStream::connect(server.address()).await.unwrap();
    let mut response = Vec::new();
    stream.read_to_end(&mut response).await.unwrap();
    assert_eq!((response.len(), server.stats().rejected_other), (0, 1));
}

#[tokio::test]
async fn another_cluster() {
    let server = serve(2, secret()).await;
    let identity = Identity::new(1, name(1), "c2");
    let link = Link::new(identity.clone(), secret(), LinkOptions::default());
    link.set_addresses(only(2, server.address()));
    is_denied(ask(&link, ECHO, "x").await, "another cluster, c1");
    assert_eq!(ask(&link, JOIN, "may I?").await.unwrap(), "may I?");
    assert_eq!((server.stats().rejected_cluster, server.stats().requests), (1, 1));

    // A caller that names no cluster must join first. That does not count as refused.
    identity.cluster.store(Arc::default());
    is_denied(ask(&link, ECHO, "x").await, "must join the cluster");
    assert_eq!(server.stats().rejected_cluster, 1);

    identity.cluster.store(Arc::new("c1".to_owned()));
    assert_eq!(ask(&link, ECHO, "x").await.unwrap(), "x");
    assert_eq!(link.member_stats()[&2].dials, 1);
}

#[tokio::test]
async fn a_caller_that_knows_only_an_address_may_only_join() {
    let server = serve(2, secret()).await;
    let link = link(secret());
    let address = server.address().to_string();
    let call = |topic| link.call_address(&address, topic, Bytes::from_static(b"x"), LONG);
    assert_eq!(call(JOIN).await.unwrap(), "x");
    is_denied(call(ECHO).await, "may only ask to join");
    is_denied(call(Topic { kind: kind::VOTE, group: 0 }).await, "may only ask to join");
}

#[tokio::test]
async fn another_member_lives_there() {
    let server = serve(3, secret()).await;
    let link = link(secret());
    link.set_addresses(only(2, server.address()));
    is_unreachable(ask(&link, ECHO, "x").await, "member 3 is at that address");
    assert_eq!(server.stats().admitted, 0);
}

/// Sends bytes to a server and returns its whole response.
async fn send_raw(server: &Server, bytes: &[u8]) -> String {
    let mut stream = TcpStream::connect(server.address()).await.unwrap();
    stream.write_all(bytes).await.unwrap();
    stream.shutdown().await.unwrap();
    let mut response = Vec::new();
    stream.read_to_end(&mut response).await.unwrap();
    String::from_utf8_lossy_owned(response)
}

/// A message of the handshake.
fn message(version: u16, code: u8, payload: &[u8]) -> Vec<u8> {
    let mut message = b"FARAD".to_vec();
    message.extend_from_slice(&version.to_be_bytes());
    message.push(code);
    message.extend_from_slice(&(payload.len() as u16).to_be_bytes());
    message.extend_from_slice(payload);
    message
}

async fn read_message(stream: &mut TcpStream) {
    let mut head = [0; 10];
    stream.read_exact(&mut head).await.unwrap();
    let mut payload = vec![0; usize::from(u16::from_be_bytes([head[8], head[9]]))];
    stream.read_exact(&mut payload).await.unwrap();
}
