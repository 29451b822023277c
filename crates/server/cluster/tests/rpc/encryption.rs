//! Encryption with the key of the shared secret, and its exception for members of version 5.

use super::member::*;
use super::relay::Relay;
use bytes::Bytes;
use cluster::Carrier;
use cluster::rpc::{Link, Security, Server};
use futures::{StreamExt, stream};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use test_support::until;
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};

const TEXT: &str = "the key of the pager";

/// Member 2, and member 1's link to it through a relay that records.
async fn observed(dialer: Security, dialed: Security) -> (Server, Link, Relay) {
    let server = serve(2, dialed).await;
    let relay = Relay::to(server.address()).await;
    let link = link(dialer);
    link.set_addresses(only(2, relay.address));
    (server, link, relay)
}

#[tokio::test]
async fn calls_streams_and_uploads_are_unreadable() {
    // The second pair is in an upgrade, in which another member still runs version 5.
    for (dialer, dialed) in [(secret(), secret()), (upgrading(&[3]).0, upgrading(&[3]).0)] {
        let (_server, link, relay) = observed(dialer, dialed).await;
        let frames = || stream::iter([Bytes::from_static(TEXT.as_bytes())]).boxed();
        assert_eq!(ask(&link, ECHO, TEXT).await.unwrap(), TEXT);
        assert_eq!(link.stream(2, FRAMES, frames()).await.unwrap().next().await.unwrap().unwrap(), TEXT);
        link.upload(2, UPLOAD, frames()).await.unwrap();
        assert_eq!(
            link.call_address(&relay.address.to_string(), JOIN, TEXT.into(), LONG).await.unwrap(),
            TEXT
        );

        assert!(relay.sent.lock().len() > 4 * TEXT.len());
        assert!(!relay.shows(TEXT) && !relay.shows("FARAD"));
    }
}

#[tokio::test]
async fn a_member_is_dialed_in_clear_text_only_while_it_runs_version_5() {
    let (dialer, clear_text) = upgrading(&[2]);
    let (server, link, relay) = observed(dialer, upgrading(&[]).0).await;
    let is_readable = async || {
        until("the earlier connection to close", || link.member_stats()[&2].connections == 0).await;
        relay.sent.lock().clear();
        // A stream waits for the pause between two dials.
        let mut echoed = link.stream(2, WHO, stream::iter([Bytes::from(TEXT)]).boxed()).await.unwrap();
        assert_eq!(echoed.next().await.unwrap().unwrap(), TEXT);
        relay.shows(TEXT)
    };
    assert!(is_readable().await);

    clear_text.allow(BTreeSet::new());
    assert!(!is_readable().await);
    assert_eq!(server.stats().admitted, 2);
}

#[tokio::test]
async fn version_6_closes_and_refuses_clear_text() {
    let (dialed, clear_text) = upgrading(&[1]);
    let (server, old_link, _relay) = observed(upgrading(&[2]).0, dialed).await;
    let new_link = link(secret());
    new_link.set_addresses(only(2, server.address()));
    ask(&old_link, ECHO, "x").await.unwrap();
    ask(&new_link, ECHO, "x").await.unwrap();

    clear_text.forbid();
    until("only the encrypted connection to remain", || server.stats().connections == 1).await;
    ask(&new_link, ECHO, "x").await.unwrap();
    assert_eq!(new_link.member_stats()[&2].dials, 1);

    let late_link = link(upgrading(&[2]).0);
    late_link.set_addresses(only(2, server.address()));
    is_denied(ask(&late_link, ECHO, "x").await, "only encrypted connections");
    assert_eq!((server.stats().rejected_version, server.stats().admitted), (1, 2));
}

/// Listens as version 5 does: passes clear text on to `server`, and responds to TLS with a refusal in clear text.
async fn without_tls(server: SocketAddr) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((mut near, _)) = listener.accept().await {
            tokio::spawn(async move {
                let mut first = [0];
                near.peek(&mut first).await?;
                if first == *b"F" {
                    return copy_bidirectional(&mut near, &mut TcpStream::connect(server).await?)
                        .await
                        .map(drop);
                }
                near.write_all(b"FARAD\x00\x01\x04\x00\x01\x05").await?;
                near.read_to_end(&mut Vec::new()).await.map(drop)
            });
        }
    });
    address
}

#[tokio::test]
async fn only_a_request_to_join_falls_back_to_clear_text_and_only_during_an_upgrade() {
    let server = serve(2, upgrading(&[]).0).await;
    let address = without_tls(server.address()).await;
    let (dialer, clear_text) = upgrading(&[]);
    let link = link(dialer);
    let join = || link.call_address(&address.to_string(), JOIN, "may I?".into(), LONG);
    assert_eq!(join().await.unwrap(), "may I?");

    link.set_addresses(only(2, address));
    is_denied(ask(&link, ECHO, "x").await, "does not speak TLS");

    clear_text.forbid();
    is_denied(join().await, "does not speak TLS");
    assert_eq!(server.stats().admitted, 1);
}
