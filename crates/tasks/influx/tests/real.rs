//! The client against a real InfluxDB 1.x.

use crate::support::{cluster, gzip, response, serve};
use influx::{Cluster, Error, Series, SubscriptionSpec, Write};
use model::{TagSet, Value};
use std::assert_matches;
use std::collections::BTreeMap;
use test_support::influxd::Influxd;
use test_support::until_async;

async fn select(cluster: &Cluster, statement: &str) -> Result<Vec<Series>, Error> {
    let mut response = cluster.query(statement, "d").await?;
    let mut parts = Vec::new();
    while let Some(part) = response.next().await? {
        parts.push(part);
    }
    Ok(parts)
}

#[tokio::test]
async fn points_come_back_as_they_were_written() {
    let Some(influxd) = Influxd::start() else { return };
    let cluster = cluster(&[&influxd.url]);
    assert_eq!(cluster.ping().await.expect("a version").major(), Some(1));
    cluster.create_database("d", "").await.expect("a database");
    let lines: String =
        (0..25_000).map(|n| format!("cpu,host=a v={n},s=\"\\\"{n}\\\\\",b=true,i={n}i {n}\n")).collect();
    let to = Write { database: "d", ..Write::default() };
    cluster.write(to, gzip(&lines)).await.expect("written");
    cluster.write(Write { precision: "s", ..to }, gzip("cpu,host=b v=0.1 1")).await.expect("written");

    let parts = select(&cluster, "SELECT * FROM cpu GROUP BY host").await.expect("a response");
    let shape: Vec<_> = parts.iter().map(|part| (part.times.len(), part.partial)).collect();
    assert_eq!(shape, [(10_000, true), (10_000, true), (5_000, false), (1, false)]);
    assert!(parts.iter().flat_map(|part| &part.times).copied().eq((0..25_000).chain([1_000_000_000])));
    assert_eq!(parts[2].tags, TagSet::new([("host", "a")]));
    let row: Vec<_> =
        parts[2].fields.iter().map(|(name, column)| (name.as_str(), column.get(4_999))).collect();
    let number = Some(Value::Float(24_999.0));
    let text = Some(Value::str("\"24999\\"));
    assert_eq!(row, [("b", Some(Value::Bool(true))), ("i", number.clone()), ("s", text), ("v", number)]);
    assert_eq!(parts[3].fields[0].1.get(0), None);
    assert_eq!(select(&cluster, "SELECT * FROM nothing").await, Ok(vec![]));
}

#[tokio::test]
async fn refusals_are_understood() {
    let Some(influxd) = Influxd::start() else { return };
    let cluster = cluster(&[&influxd.url]);
    let name = "a \"b\" 'c'";
    cluster.create_database(name, "r p").await.expect("a database");

    let to = Write { database: name, retention_policy: "r p", ..Write::default() };
    cluster.write(to, gzip("m v=1 1")).await.expect("written");
    let conflict = cluster.write(to, gzip("m v=\"x\" 1\nn v=1 1\nm v=2 2")).await;
    assert_matches!(conflict, Err(Error::Refused { status: 400, dropped: Some(1), .. }));

    for (to, expected) in [
        (Write { database: "none", ..to }, "database not found"),
        (Write { retention_policy: "none", ..to }, "retention policy not found"),
    ] {
        let error = cluster.write(to, gzip("m v=1 1")).await.expect_err("nowhere to write to");
        assert!(error.to_string().contains(expected) && !error.is_temporary(), "{error}");
    }

    for (statement, expected) in
        [("SELECT", "error parsing query"), ("SELECT v FROM none.a.m", "database not found")]
    {
        let error = select(&cluster, statement).await.expect_err("an error");
        assert!(error.to_string().contains(expected) && !error.is_temporary(), "{error}");
    }
}

async fn subscribe(cluster: &Cluster, wanted: &SubscriptionSpec<'_>) -> usize {
    let existing = cluster.subscriptions().await.expect("a response").expect("it is a 1.x");
    let changes = influx::changes(&existing, wanted);
    cluster.change_subscriptions(&changes).await.expect("they are made");
    changes.total
}

#[tokio::test]
async fn subscriptions_deliver_points() {
    let Some(influxd) = Influxd::start() else { return };
    let (url, log) = serve(&response("204 No Content", "", "", 0), false);
    let cluster = cluster(&[&influxd.url]);
    for database in ["d", "e \"1\"", "secret"] {
        cluster.create_database(database, "").await.expect("a database");
    }

    let excluded = BTreeMap::from([("secret".to_owned(), vec!["autogen".to_owned()])]);
    let wanted = SubscriptionSpec {
        name: "kapacitor-1",
        obsolete: &[],
        included: &BTreeMap::new(),
        excluded: &excluded,
        destinations: &|_, _| vec![url.clone()],
        is_own: &|_| true,
    };

    // The second time nothing is left to do.
    for _ in 0..2 {
        assert_eq!(subscribe(&cluster, &wanted).await, 2);
    }

    until_async("a point to arrive", async || {
        // InfluxDB learns of a subscription a moment later.
        cluster.write(Write { database: "d", ..Write::default() }, gzip("cpu v=1 1")).await.expect("written");
        !log.requests().is_empty()
    })
    .await;

    assert!(log.requests()[0].target().contains("/write?"));
    let none = SubscriptionSpec { destinations: &|_, _| Vec::new(), ..wanted };
    assert_eq!(subscribe(&cluster, &none).await, 0);
}

/// InfluxDB misses about one in a hundred immediate replacements on a busy machine.
#[tokio::test]
async fn influxdb_sends_to_the_destinations_of_a_replaced_subscription() {
    let Some(influxd) = Influxd::start() else { return };
    let cluster = cluster(&[&influxd.url]);
    cluster.create_database("d", "").await.expect("a database");
    for round in 0..200 {
        let url = format!("{}/{round}/", influxd.url);
        let wanted = SubscriptionSpec {
            name: "kapacitor-1",
            obsolete: &[],
            included: &BTreeMap::from([("d".to_owned(), vec!["autogen".to_owned()])]),
            excluded: &BTreeMap::new(),
            destinations: &|_, _| vec![url.clone()],
            is_own: &|_| true,
        };
        assert_eq!(subscribe(&cluster, &wanted).await, 1);

        until_async("the new destination", async || {
            format!("{:?}", influxd.rows("SHOW STATS FOR 'subscriber'")).contains(&url)
        })
        .await;
    }
}
