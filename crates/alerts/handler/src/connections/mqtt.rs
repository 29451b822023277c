//! The connections to the MQTT brokers of the configuration, one for each. All handlers share them.

use crate::http::chain;
use crate::{DeliveryError, FailureCause};
use config::Config;
use config::tables::Mqtt;
use http_client::Tls;
use parking_lot::Mutex;
use percent_encoding::percent_decode_str;
use reqwest::Url;
use rumqttc::{
    AsyncClient, EventLoop, MqttOptions, PublishOptions, TlsConfiguration, Transport, ValidatedTopic,
};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{RwLock, SetOnce};

pub(crate) const FAILED: &str = "failed to post message to MQTT broker";
/// MQTT's size limit, less an allowance for the topic.
const BYTES_MAX: usize = 255 << 20;
const END_WAIT: Duration = Duration::from_secs(1);

/// By name.
#[derive(Clone, Debug, Default)]
pub struct Brokers(Arc<Mutex<BTreeMap<String, Arc<Broker>>>>);

impl Brokers {
    pub(crate) fn get(&self, section: &Mqtt, config: &Config) -> Result<Arc<Broker>, String> {
        let mut brokers = self.0.lock();
        if let Some(broker) = brokers.get(&section.name) {
            return Ok(broker.clone());
        }

        let broker = Arc::new(Broker {
            url: without_user(&section.url),
            options: options(section, config)?,
            connection: Mutex::default(),
            publishing: RwLock::default(),
        });
        brokers.insert(section.name.clone(), broker.clone());
        Ok(broker)
    }
}

pub struct Broker {
    /// Without credentials.
    url: String,
    options: MqttOptions,
    connection: Mutex<Option<Connection>>,
    /// Held exclusively to find out whether one message makes the broker disconnect.
    publishing: RwLock<()>,
}

#[derive(Clone)]
struct Connection {
    client: AsyncClient,
    end: Arc<SetOnce<End>>,
}

/// Why a connection ended.
#[derive(Clone)]
struct End {
    why: String,
    /// The broker had accepted the connection.
    was_open: bool,
}

impl Broker {
    /// Returns when the broker has confirmed the message, as far as the QoS level provides for that.
    pub async fn publish(
        &self,
        topic: ValidatedTopic,
        message: &str,
        options: PublishOptions,
    ) -> Result<(), DeliveryError> {
        if message.len() > BYTES_MAX {
            return Err(DeliveryError::permanent(FAILED, "the message is too long for MQTT")
                .caused_by(FailureCause::Content));
        }

        let failed = |why| {
            if let Some((host, port)) = self.options.broker().tcp_address() {
                http_client::reachability::report_unreachable(&format!("{host}:{port}"));
            }
            DeliveryError::retryable(FAILED, why).with("address", &self.url)
        };

        let shared = self.publishing.read().await;
        match self.publish_once(topic.clone(), message, options).await {
            Err(end) if end.was_open => drop(shared),
            result => return result.map_err(|end| failed(end.why)),
        }

        // MQTT 3 refuses a message by disconnecting, which fails all messages in flight. This one is at fault if it
        // also ends a new connection that carries nothing else.
        let _exclusive = self.publishing.write().await;

        let mut disconnects = 0;
        loop {
            let Err(End { why, was_open }) = self.publish_once(topic.clone(), message, options).await else {
                return Ok(());
            };
            if !was_open {
                return Err(failed(why));
            }

            // The first of these connections may have carried other messages.
            disconnects += 1;
            if disconnects == 2 {
                let error = failed(format!("the broker disconnects when it gets this message: {why}"));
                return Err(DeliveryError { retryable: false, ..error.caused_by(FailureCause::Content) });
            }
        }
    }

    async fn publish_once(
        &self,
        topic: ValidatedTopic,
        message: &str,
        options: PublishOptions,
    ) -> Result<(), End> {
        let Connection { client, end } = self.connect();
        let failed = |why: String| end.get().cloned().unwrap_or(End { why, was_open: false });
        let notice = client.publish_tracked(topic, message.to_owned(), options).await;
        let notice = notice.map_err(|error| failed(error.to_string()))?;

        let error = tokio::select! {
            biased;
            done = notice.wait_completion_async() => match done {
                Ok(()) => return Ok(()),
                Err(error) => error.to_string(),
            },
            // A message that was queued while the connection closed is never acknowledged.
            end = end.wait() => return Err(end.clone()),
        };

        // The message may fail just before the connection reports why.
        let _ = tokio::time::timeout(END_WAIT, end.wait()).await;
        Err(failed(error))
    }

    /// The connection that works, or a new one.
    fn connect(&self) -> Connection {
        let mut connection = self.connection.lock();
        if let Some(connection) = connection.as_ref().filter(|connection| connection.end.get().is_none()) {
            return connection.clone();
        }
        let (client, events) = AsyncClient::builder(self.options.clone()).capacity(16).build();
        let end = Arc::default();
        tokio::spawn(run(events, Arc::clone(&end)));
        connection.insert(Connection { client, end }).clone()
    }
}

impl std::fmt::Debug for Broker {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Broker").field("url", &self.url).finish_non_exhaustive()
    }
}

/// Drives the connection until it breaks, which fails all messages in flight.
async fn run(mut events: EventLoop, end: Arc<SetOnce<End>>) {
    let mut was_open = false;
    loop {
        if let Err(error) = events.poll().await {
            // Set this first, because failing messages read the reason from it.
            let _ = end.set(End { why: chain(&error), was_open });
            return;
        }
        // The first event is the broker's CONNACK.
        was_open = true;
    }
}

fn options(section: &Mqtt, config: &Config) -> Result<MqttOptions, String> {
    let wrong = |why: &str| format!("the url {:?} in [[mqtt]] {why}", without_user(&section.url));
    let url = Url::parse(&section.url).map_err(|error| wrong(&error.to_string()))?;
    let id = if section.client_id.is_empty() { &section.name } else { &section.client_id };

    // A broker closes the connection of a client when another one comes with its id.
    let id = if config.cluster.enabled { format!("{id}-{}", config.hostname) } else { id.clone() };
    let address = |port: u16| {
        let host = url.host_str().ok_or_else(|| wrong("names no host"))?;
        Ok::<_, String>((host.trim_matches(['[', ']']), url.port().unwrap_or(port)))
    };

    let mut options = match url.scheme() {
        "tcp" | "mqtt" => MqttOptions::new(id, address(1883)?),
        "ssl" | "tls" | "tcps" | "mqtts" => {
            let mut options = MqttOptions::new(id, address(8883)?);
            options.set_transport(Transport::tls_with_config(tls(section)?));
            options
        }
        "ws" => {
            let target = rumqttc::Broker::websocket(without_user(&section.url))
                .map_err(|error| wrong(&error.to_string()))?;
            MqttOptions::new(id, target)
        }
        "wss" => MqttOptions::websocket_with_tls_config(id, without_user(&section.url), tls(section)?)
            .map_err(|error| wrong(&error.to_string()))?,
        _ => return Err(wrong("must begin with tcp://, ssl://, ws:// or wss://")),
    };

    if !section.username.is_empty() {
        options.set_credentials(section.username.clone(), section.password.clone());
    } else if !url.username().is_empty() {
        let decoded = |text| percent_decode_str(text).decode_utf8_lossy().into_owned();
        options.set_credentials(decoded(url.username()), decoded(url.password().unwrap_or_default()));
    }

    // Brokers send only short packets.
    options.set_max_packet_size(4096, 256 << 20);
    Ok(options)
}

fn tls(section: &Mqtt) -> Result<TlsConfiguration, String> {
    let tls = Tls {
        ca: section.ssl_ca.clone(),
        cert: section.ssl_cert.clone(),
        key: section.ssl_key.clone(),
        insecure_skip_verify: section.insecure_skip_verify,
        ..Tls::default()
    };
    Ok(TlsConfiguration::Rustls(Arc::new(tls.config()?)))
}

/// The URL without user and password.
fn without_user(url: &str) -> String {
    match (url.split_once("://"), url.rsplit_once('@')) {
        (Some((scheme, _)), Some((_, host))) => format!("{scheme}://{host}"),
        _ => url.to_owned(),
    }
}
