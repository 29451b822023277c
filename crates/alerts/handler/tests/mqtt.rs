//! Messages to a real MQTT broker: Debian's `mosquitto`.

use crate::common::peer::{Certificate, Peer};
use crate::common::{Rig, delivery, fast, spec};
use config::Config;
use config::tables::Mqtt;
use handler::{DeliveryReport, Services};
use model::{Level, TagSet};
use serde_json::{Value, json};
use std::sync::Arc;
use test_support::free_port;
use test_support::has_program;

struct Broker {
    plain: u16,
    secure: u16,
    web: u16,
    directory: tempfile::TempDir,
    certificate: Certificate,
    process: Option<Peer>,
}

impl Broker {
    /// Wants the user `me` with the password `s3cret`. `None` on machines that cannot run it.
    async fn start() -> Option<Broker> {
        if !has_program("mosquitto", "sh", &["-c", "command -v mosquitto"])
            || !has_program("mosquitto-clients", "sh", &["-c", "command -v mosquitto_sub"])
        {
            return None;
        }

        let certificate = Certificate::new();
        let directory = tempfile::tempdir().expect("a directory");
        let [plain, secure, web] = [free_port(), free_port(), free_port()];
        let path = |name: &str| directory.path().join(name).to_str().expect("a path in UTF-8").to_owned();
        std::fs::write(path("passwords"), "me:s3cret\n").expect("it is written");
        assert!(has_program("mosquitto", "mosquitto_passwd", &["-U", &path("passwords")]));

        let settings = format!(
            "user root\nmax_packet_size 5000\npassword_file {}\nlistener {plain} 127.0.0.1\nlistener {web} 127.0.0.1\nprotocol websockets\n\
             listener {secure} 127.0.0.1\ncertfile {}\nkeyfile {}\n",
            path("passwords"),
            certificate.cert,
            certificate.key,
        );
        std::fs::write(path("settings"), settings).expect("it is written");

        let mut broker = Broker { plain, secure, web, directory, certificate, process: None };
        broker.run();
        Some(broker)
    }

    fn run(&mut self) {
        let settings = self.directory.path().join("settings");
        let settings = settings.to_str().expect("a path in UTF-8");
        let path = "PATH=$PATH:/usr/sbin:/sbin; exec mosquitto -c \"$1\"";
        self.process = Some(Peer::start("sh", &["-c", path, "sh", settings]));
    }

    /// A client that gets all messages.
    async fn subscriber(&self) -> Peer {
        let port = self.plain.to_string();
        // Without stdbuf the lines stay in its buffer.
        let script = "until stdbuf -oL mosquitto_sub -d -h 127.0.0.1 -p $0 -u me -P s3cret -q 2 -t '#' -F %j; do sleep 0.1; done";
        let mut subscriber = Peer::start("sh", &["-c", script, &port]);
        while !subscriber.line().await.starts_with("Subscribed") {}
        subscriber
    }

    fn table(&self) -> Mqtt {
        Mqtt {
            enabled: true,
            url: format!("tcp://localhost:{}", self.plain),
            username: "me".into(),
            password: "s3cret".into(),
            ..Mqtt::default()
        }
    }
}

fn services(mqtt: Mqtt) -> Services {
    Services { config: Arc::new(Config { mqtt: vec![mqtt], ..Config::default() }), ..Services::default() }
}

/// The next message that a subscriber gets.
async fn message(subscriber: &mut Peer) -> Value {
    loop {
        let line = subscriber.line().await;
        if line.starts_with('{') {
            return serde_json::from_str(&line).expect("JSON");
        }
    }
}

#[tokio::test]
async fn messages_follow_the_options() {
    let Some(mut broker) = Broker::start().await else { return };
    let mut subscriber = broker.subscriber().await;
    let mut rig = Rig::with(fast(), services(broker.table()));
    for (number, qos) in [json!(0), json!(1), json!(2), json!("exactly-once")].into_iter().enumerate() {
        let number = number as u64 + 1;
        let options = json!({ "topic": "alerts/{{ .TaskName }}", "qos": qos });
        rig.submit(number, "löad", Level::Critical, &spec(&format!("h{number}"), "mqtt", options));
        assert_eq!(rig.delivered(1).await, [number]);
        let got = message(&mut subscriber).await;
        assert_eq!(got["topic"], "alerts/t");
        assert_eq!(got["payload"], format!("löad is CRITICAL <{number}>"));
        assert_eq!(got["qos"], json!(if number > 2 { 2 } else { number - 1 }));
    }
    let options = json!({ "topic": "kept", "qos": 1, "retained": true });
    rig.submit(10, "e", Level::Critical, &spec("r", "mqtt", options));
    assert_eq!(rig.delivered(1).await, [10]);
    let mut late = broker.subscriber().await;
    let got = message(&mut late).await;
    assert_eq!((&got["topic"], &got["retain"]), (&json!("kept"), &json!(1)));

    let options = json!({ "topic": "tested", "message": "hi", "qos": "at-least-once" });
    let tested = rig.deliverer.test_service("mqtt", options.as_object().expect("an object")).await;
    assert_eq!(tested, Some(Ok(())));
    assert_eq!(message(&mut late).await["payload"], "hi");

    // The broker restarts.
    broker.process = None;
    let again = spec("again", "mqtt", json!({ "topic": "again", "qos": 1 }));
    rig.submit(20, "e", Level::Critical, &again);
    let error = rig.failure().await;
    assert!(error.starts_with("failed to post message to MQTT broker: "), "{error}");
    broker.run();
    assert_eq!(rig.delivered(1).await, [20]);
}

#[tokio::test]
async fn other_transports() {
    let Some(broker) = Broker::start().await else { return };
    let mut subscriber = broker.subscriber().await;
    let secure = Mqtt { url: format!("ssl://localhost:{}", broker.secure), ..broker.table() };
    let trusting = Mqtt { ssl_ca: broker.certificate.cert.clone(), ..secure.clone() };
    let web = Mqtt { url: format!("ws://localhost:{}/mqtt", broker.web), ..broker.table() };
    let url = format!("tcp://me:s3%63ret@localhost:{}", broker.plain);
    let in_url = Mqtt { url, username: String::new(), password: String::new(), ..broker.table() };

    let spec = spec("h", "mqtt", json!({ "topic": "a", "qos": 1 }));
    for (number, table) in
        [(1, trusting), (2, web), (3, Mqtt { insecure_skip_verify: true, ..secure }), (4, in_url)]
    {
        let mut rig = Rig::with(fast(), services(table));
        rig.submit(number, "e", Level::Ok, &spec);
        assert_eq!(rig.delivered(1).await, [number]);
        assert_eq!(message(&mut subscriber).await["payload"], format!("e is OK <{number}>"));
    }
}

#[tokio::test]
async fn wildcards_in_a_tag_and_a_message_above_the_brokers_limit() {
    let Some(broker) = Broker::start().await else { return };
    let mut subscriber = broker.subscriber().await;
    let mut rig = Rig::with(fast(), services(broker.table()));
    let spec = spec("h", "mqtt", json!({ "topic": "alerts/{{ .Tags.host }}", "qos": 1 }));
    let mut large = delivery(1, "e", Level::Critical, &spec);
    let event = Arc::make_mut(&mut large.event);
    event.state.message = "x".repeat(6000);
    event.tags = TagSet::new([("host", "c++/a\tb#")]);
    rig.deliverer.submit(large);
    rig.submit(2, "e", Level::Ok, &spec);
    assert_eq!(rig.delivered(2).await, [1, 2]);

    let got = message(&mut subscriber).await;
    assert_eq!((&got["topic"], &got["payload"]), (&json!("alerts/c__/a_b_"), &json!("x".repeat(999) + "…")));
    assert_eq!(message(&mut subscriber).await["payload"], "e is OK <2>");
    assert_eq!(rig.deliverer.stats()[0].fallbacks, 1);
}

#[tokio::test]
async fn undeliverable_messages() {
    let url = format!("tcp://127.0.0.1:{}", free_port());
    let table = Mqtt { enabled: true, url, ..Mqtt::default() };
    let ftp = Mqtt { url: "ftp://me:s3cret@a".into(), ..table.clone() };
    for (table, options, expected) in [
        (&table, json!({}), "missing MQTT topic"),
        (&table, json!({ "topic": "a/#" }), "a/#"),
        (&table, json!({ "topic": "a", "broker-name": "b" }), r#"unknown MQTT broker "b""#),
        (&ftp, json!({ "topic": "a" }), r#"the url "ftp://a" in [[mqtt]] must begin with"#),
    ] {
        let mut rig = Rig::with(fast(), services(table.clone()));
        rig.submit(1, "e", Level::Ok, &spec("h", "mqtt", options));
        let (DeliveryReport::Dropped { error, .. } | DeliveryReport::Failed { error, .. }) =
            rig.report().await
        else {
            panic!("{expected}")
        };
        assert!(error.contains(expected), "{error}");
    }

    let rig = Rig::with(fast(), services(table));
    let error = rig.deliverer.check(&spec("h", "mqtt", json!({ "topic": "a", "qos": 3 })));
    assert!(error.expect_err("there are three").to_string().contains("qos"));
}
