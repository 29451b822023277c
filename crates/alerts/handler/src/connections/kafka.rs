//! The connections to the Kafka clusters of the configuration. All handlers share them.

use crate::http::Clients;
use crate::{DeliveryError, FailureCause};
use config::tables::Kafka;
use http_client::oauth::{Grant, Tokens};
use http_client::{Tls, root_cause};
use parking_lot::Mutex;
use rskafka::BackoffConfig;
use rskafka::client::error::{Error, ProtocolError};
use rskafka::client::partition::{Compression, PartitionClient, UnknownTopicHandling};
use rskafka::client::{Client, ClientBuilder, Credentials, OauthBearerCredentials, SaslConfig};
use rskafka::record::Record;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

const FAILED: &str = "failed to write message to kafka";
const TIMEOUT: Duration = Duration::from_secs(10);
const MESSAGES_MAX: usize = 100;
/// A topic may get more partitions.
const PARTITIONS_AGE_MAX: Duration = Duration::from_mins(5);

/// By id.
#[derive(Clone, Debug, Default)]
pub struct Clusters(Arc<Mutex<BTreeMap<String, Arc<Cluster>>>>);

impl Clusters {
    pub(crate) fn get(&self, section: &Kafka, clients: &Clients) -> Result<Arc<Cluster>, String> {
        let mut clusters = self.0.lock();
        if let Some(cluster) = clusters.get(&section.id) {
            return Ok(cluster.clone());
        }
        let cluster = Arc::new(Cluster::new(section, clients)?);
        clusters.insert(section.id.clone(), cluster.clone());
        Ok(cluster)
    }
}

pub struct Cluster {
    /// Each attempt to send a message may take this long.
    pub timeout: Duration,
    /// Maximum messages in flight.
    pub messages_max: usize,
    brokers: Vec<String>,
    id: String,
    tls: Option<Arc<rustls::ClientConfig>>,
    sasl: Option<SaslConfig>,
    /// Held while connecting, so that concurrent messages share one connection attempt.
    connection: tokio::sync::Mutex<Option<Connection>>,
}

struct Connection {
    client: Client,
    topics: BTreeMap<String, Topic>,
}

struct Topic {
    count: i32,
    counted: Instant,
    /// Each partition has its own connection to its leader.
    partitions: BTreeMap<i32, Arc<PartitionClient>>,
}

impl Cluster {
    fn new(section: &Kafka, clients: &Clients) -> Result<Cluster, String> {
        let tls = Tls {
            ca: section.ssl_ca.clone(),
            cert: section.ssl_cert.clone(),
            key: section.ssl_key.clone(),
            insecure_skip_verify: section.insecure_skip_verify,
            ..Tls::default()
        };
        let tls = if section.use_ssl { Some(Arc::new(tls.config()?)) } else { None };

        Ok(Cluster {
            timeout: if section.timeout.is_zero() { TIMEOUT } else { section.timeout },
            messages_max: usize::try_from(section.batch_size)
                .ok()
                .filter(|size| *size > 0)
                .unwrap_or(MESSAGES_MAX),
            brokers: section.brokers.clone(),
            id: section.id.clone(),
            tls,
            sasl: sasl(section, clients)?,
            connection: tokio::sync::Mutex::default(),
        })
    }

    /// `partition` gets the number of partitions, and chooses one.
    pub async fn send(
        &self,
        topic: &str,
        partition: impl Fn(i32) -> i32,
        record: Record,
    ) -> Result<(), DeliveryError> {
        let attempt = async {
            let partition = self.partition(topic, partition).await?;
            partition.produce(vec![record], Compression::NoCompression).await
        };

        let error = match tokio::time::timeout(self.timeout, attempt).await {
            Ok(Ok(_)) => return Ok(()),
            Ok(Err(error)) => failed(&error),
            Err(_) => DeliveryError::retryable(FAILED, "no broker responded in time"),
        };

        if error.retryable {
            // The connection may be dead, or the partition may have moved.
            *self.connection.lock().await = None;
            if let Some(broker) = self.brokers.first() {
                http_client::reachability::report_unreachable(broker);
            }
        }

        Err(error.with("cluster", &self.id))
    }

    async fn partition(
        &self,
        topic: &str,
        choose: impl Fn(i32) -> i32,
    ) -> Result<Arc<PartitionClient>, Error> {
        let mut connection = self.connection.lock().await;
        let Connection { client, topics } = match &mut *connection {
            Some(connection) => connection,
            none => none.insert(Connection { client: self.connect().await?, topics: BTreeMap::new() }),
        };

        let known = topics.entry(topic.to_owned()).or_insert_with(|| Topic {
            count: 0,
            counted: Instant::now(),
            partitions: BTreeMap::new(),
        });

        if known.count == 0 || known.counted.elapsed() > PARTITIONS_AGE_MAX {
            known.count = count(client, topic).await?;
            known.counted = Instant::now();
        }

        let partition = choose(known.count);
        if let Some(client) = known.partitions.get(&partition) {
            return Ok(client.clone());
        }

        let client = client.partition_client(topic, partition, UnknownTopicHandling::Error).await?;
        Ok(known.partitions.entry(partition).or_insert(Arc::new(client)).clone())
    }

    async fn connect(&self) -> Result<Client, Error> {
        // No retries here: the deliverer has its own backoff, and reports each error.
        let once = BackoffConfig { deadline: Some(Duration::ZERO), ..BackoffConfig::default() };
        let mut builder =
            ClientBuilder::new(self.brokers.clone()).client_id(self.id.as_str()).backoff_config(once);

        if let Some(tls) = &self.tls {
            builder = builder.tls_config(tls.clone());
        }
        if let Some(sasl) = &self.sasl {
            builder = builder.sasl_config(sasl.clone());
        }
        builder.build().await
    }
}

impl std::fmt::Debug for Cluster {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Cluster").field("id", &self.id).finish_non_exhaustive()
    }
}

/// The number of partitions of a topic.
async fn count(client: &Client, topic: &str) -> Result<i32, Error> {
    let known = client.list_topics().await?.into_iter().find(|known| known.name == topic);
    if let Some(known) = known {
        return Ok(i32::try_from(known.partitions.len()).unwrap_or(i32::MAX));
    }
    // Requesting a topic by name creates it, if the brokers allow that.
    client.partition_client(topic, 0, UnknownTopicHandling::Error).await?;
    let known = client.list_topics().await?.into_iter().find(|known| known.name == topic);
    Ok(known.map_or(1, |known| i32::try_from(known.partitions.len()).unwrap_or(i32::MAX)))
}

fn sasl(section: &Kafka, clients: &Clients) -> Result<Option<SaslConfig>, String> {
    let credentials = Credentials::new(section.sasl_username.clone(), section.sasl_password.clone());
    Ok(Some(match section.sasl_mechanism.to_uppercase().as_str() {
        "" if section.sasl_username.is_empty() => return Ok(None),
        "" | "PLAIN" => SaslConfig::Plain(credentials),
        "SCRAM-SHA-256" => SaslConfig::ScramSha256(credentials),
        "SCRAM-SHA-512" => SaslConfig::ScramSha512(credentials),
        "OAUTHBEARER" => {
            let client = clients.get(false).map_err(|error| error.to_string())?;
            let tokens = Arc::new(Tokens::new(grant(section), client));
            let fixed = section.sasl_access_token.clone();
            SaslConfig::Oauthbearer(OauthBearerCredentials {
                callback: Arc::new(move || {
                    let tokens = tokens.clone();
                    let fixed = fixed.clone();
                    Box::pin(async move {
                        if fixed.is_empty() { tokens.get().await.map_err(Into::into) } else { Ok(fixed) }
                    })
                }),
                authz_id: None,
                bearer_kvs: section.sasl_extensions.clone().into_iter().collect(),
            })
        }
        other => return Err(format!("sasl-mechanism {other} is not available in this version of Farad")),
    }))
}

fn grant(section: &Kafka) -> Grant {
    let service = section.sasl_oauth_service.to_lowercase();
    let url = match service.as_str() {
        "azuread" => {
            format!("https://login.microsoftonline.com/{}/oauth2/v2.0/token", section.sasl_oauth_tenant_id)
        }
        _ => section.sasl_oauth_token_url.clone(),
    };

    Grant {
        setting: "sasl-oauth-token-url",
        url,
        id: section.sasl_oauth_client_id.clone(),
        secret: section.sasl_oauth_client_secret.clone().into(),
        scopes: section.sasl_oauth_scopes.clone(),
        parameters: section.sasl_oauth_parameters.clone().into_iter().collect(),
        in_form: ["azuread", "auth0"].contains(&service.as_str()),
        margin: section.sasl_oauth_token_expiry_margin,
        assertion: None,
    }
}

fn failed(error: &Error) -> DeliveryError {
    // The broker's error code may be wrapped in the client's retry error.
    let mut causes =
        std::iter::successors(Some(error as &(dyn std::error::Error + 'static)), |error| error.source());
    let code = causes.find_map(|cause| match cause.downcast_ref()? {
        Error::ServerError { protocol_error, .. } => Some(*protocol_error),
        _ => None,
    });
    let Some(code) = code else { return DeliveryError::retryable(FAILED, root_cause(error)) };

    use ProtocolError as P;

    match code {
        P::MessageTooLarge | P::RecordListTooLarge => {
            DeliveryError::permanent(FAILED, code).caused_by(FailureCause::Content)
        }
        P::InvalidTopicException | P::TopicAuthorizationFailed => DeliveryError::permanent(FAILED, code),
        _ => DeliveryError::retryable(FAILED, code),
    }
}
