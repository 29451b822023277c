//! Messages to a real Kafka cluster: librdkafka's, from Debian's `python3-confluent-kafka`.

use crate::common::peer::{Certificate, Peer, has_module};
use crate::common::{Receiver, Rig, fast, idempotency_key, payload, spec};
use config::Config;
use config::tables::Kafka;
use handler::{DeliveryReport, Services};
use model::Level;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use test_support::free_port;

/// The cluster, and the first line that it prints. `None` on machines that cannot run it.
async fn start(certificate: &[&str]) -> Option<(Peer, Value)> {
    if !has_module("python3-confluent-kafka", "confluent_kafka") {
        return None;
    }
    let mut cluster = Peer::script("kafka_cluster.py", certificate);
    let first = cluster.json().await;
    Some((cluster, first))
}

fn table(port: &Value) -> Kafka {
    Kafka { enabled: true, id: "c".into(), brokers: vec![format!("127.0.0.1:{port}")], ..Kafka::default() }
}

fn services(kafka: Kafka) -> Services {
    Services { config: Arc::new(Config { kafka: vec![kafka], ..Config::default() }), ..Services::default() }
}

#[tokio::test]
async fn messages_go_to_the_partitions_that_librdkafka_chooses() {
    let Some((mut cluster, first)) = start(&[]).await else { return };
    let mut rig = Rig::with(fast(), services(table(&first["port"])));
    let mut number = 0;
    for (algorithm, keys) in first["partitions"].as_object().expect("an object") {
        let options = json!({ "cluster": "c", "topic": "alerts", "partitionAlgorithm": algorithm });
        let spec = spec(algorithm, "kafka", options);
        for (key, partition) in keys.as_object().expect("an object") {
            number += 1;
            rig.submit(number, key, Level::Critical, &spec);
            assert_eq!(rig.delivered(1).await, [number]);
            let message = cluster.json().await;
            assert_eq!((&message["key"], &message["partition"]), (&json!(key), partition), "{algorithm}");
            assert_eq!(message["value"], payload(number, key, Level::Critical) + "\n");
            let id = idempotency_key(algorithm, key, Level::Critical);
            assert_eq!(message["headers"], json!({ "idempotency-key": id }));
        }
    }
    let options = json!({
        "topic": "new", "disablePartitionById": true, "template": "{{ .Level }} {{ (index .Data.Series 0).Name }}",
    });
    let spec = spec("t", "kafka", options);
    let mut partitions = std::collections::BTreeSet::new();
    for number in 101..120 {
        rig.submit(number, "e", Level::Warning, &spec);
        assert_eq!(rig.delivered(1).await, [number]);
        let message = cluster.json().await;
        assert_eq!((&message["topic"], &message["value"]), (&json!("new"), &json!("WARNING m")));
        partitions.insert(message["partition"].as_i64());
    }
    assert_eq!(partitions.len(), 4, "events of one id are in all partitions");

    let message = json!({ "cluster": "c", "topic": "alerts", "message": "hi" });
    let tested = rig.deliverer.test_service("kafka", message.as_object().expect("an object")).await;
    assert_eq!(tested, Some(Ok(())));
    let message = cluster.json().await;
    assert_eq!((&message["key"], &message["value"]), (&json!("key"), &json!("hi")));
}

#[tokio::test]
async fn brokers_that_want_tls_and_a_login() {
    let Certificate { cert, key, .. } = &Certificate::new();
    let Some((mut cluster, first)) = start(&[cert, key]).await else { return };
    let secure = Kafka { use_ssl: true, ssl_ca: cert.clone(), ..table(&first["port"]) };
    let spec = spec("k", "kafka", json!({ "topic": "alerts" }));

    let stranger = Kafka { ssl_ca: String::new(), ..secure.clone() };
    let mut rig = Rig::with(fast(), services(stranger));
    rig.submit(1, "e", Level::Critical, &spec);
    let error = rig.failure().await;
    assert!(error.contains("certificate"), "{error}");

    let plain = Kafka { sasl_username: "me".into(), sasl_password: "wrong".into(), ..secure.clone() };
    let mut rig = Rig::with(fast(), services(plain.clone()));
    rig.submit(1, "e", Level::Critical, &spec);
    let error = rig.failure().await;
    assert!(error.contains("SaslAuthenticationFailed") && !error.contains("wrong"), "{error}");
    assert_eq!(cluster.json().await["login"], "\0me\0wrong");
    drop(rig);

    // JWTs with many claims are this long.
    let token =
        json!({ "id_token": "x".repeat(5000), "access_token": "s3cret", "expires_in": 3600 }).to_string();
    let refused = "401 No\r\ncontent-length: 0\r\n\r\n".to_owned();
    let given = format!("200 OK\r\ncontent-length: {}\r\n\r\n{token}", token.len());
    let issuer = Receiver::start(&[&refused, &given]);
    let oauth = Kafka {
        sasl_mechanism: "OAUTHBEARER".into(),
        sasl_oauth_client_id: "me".into(),
        sasl_oauth_client_secret: "p&ss".into(),
        sasl_oauth_token_url: issuer.url(),
        sasl_oauth_scopes: vec!["a".into(), "b".into()],
        sasl_extensions: [("logicalCluster".to_owned(), "lkc-1".to_owned())].into(),
        ..secure
    };
    let plain = Kafka { sasl_password: "s3cret".into(), ..plain };
    for (table, login) in
        [(plain, "\0me\0s3cret"), (oauth, "n,,\u{1}logicalCluster=lkc-1\u{1}auth=Bearer s3cret\u{1}\u{1}")]
    {
        let mut rig = Rig::with(fast(), services(table));
        rig.submit(1, "e", Level::Critical, &spec);
        // Logins and messages of the earlier connections may still be printed.
        while cluster.json().await["login"] != login {}
        while cluster.json().await["topic"] != "alerts" {}
        assert_eq!(rig.delivered(1).await, [1]);
        cluster.say("cut").await;
        rig.submit(2, "e", Level::Ok, &spec);
        assert_eq!(rig.delivered(1).await, [2], "it connects again");
    }
    let requests = issuer.requests(2).await;
    assert_eq!(requests.len(), 2, "a token is used as long as it is good");
    assert_eq!(requests[0].header("authorization"), Some("Basic bWU6cCZzcw=="));
    assert_eq!(
        requests[1].text(),
        "grant_type=client_credentials&scope=a+b&client_id=me&client_secret=p%26ss"
    );
}

#[tokio::test]
async fn undeliverable_messages() {
    let nobody = Kafka { timeout: Duration::from_secs(2), ..table(&json!(free_port())) };
    let mut rig = Rig::with(fast(), services(nobody.clone()));
    rig.submit(1, "e", Level::Critical, &spec("k", "kafka", json!({ "topic": "alerts" })));
    let error = rig.failure().await;
    assert!(error.contains("refused") && error.ends_with("(cluster: c)"), "{error}");

    let wrong = json!({ "topic": "alerts", "partitionAlgorithm": "crc" });
    let error = rig.deliverer.check(&spec("k", "kafka", wrong)).expect_err("unknown");
    assert_eq!(error.to_string(), r#"invalid partition algorithm: "crc""#);

    let kerberos = Kafka { sasl_mechanism: "GSSAPI".into(), ..nobody };
    for (table, cluster, expected) in [
        (kerberos, "c", "sasl-mechanism GSSAPI is not available"),
        (table(&json!(1)), "other", r#"unknown cluster "other""#),
    ] {
        let mut rig = Rig::with(fast(), services(table));
        let options = json!({ "topic": "alerts", "cluster": cluster });
        rig.submit(1, "e", Level::Critical, &spec("k", "kafka", options));
        let (DeliveryReport::Dropped { error, .. } | DeliveryReport::Failed { error, .. }) =
            rig.report().await
        else {
            panic!("{expected}")
        };
        assert!(error.contains(expected), "{error}");
    }
}
