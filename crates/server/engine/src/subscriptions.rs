//! Recognizes the writes of InfluxDB's subscriptions, and knows whether an InfluxDB is expected to exist.

use crate::engine::Engine;
use effects::clusters::NamedCluster;

/// The query parameter with the cluster's ID in a subscription's destination. InfluxDB 1.x repeats it in each write.
pub const SUBSCRIPTION_PARAMETER: &str = "subscription";

/// The user agent of InfluxDB, and of other programs that use its client library.
const INFLUXDB_AGENT: &str = "InfluxDBClient";

impl Engine {
    /// The query string for destinations without a token. It is empty before cluster version 6, because a member of the previous
    /// release would recreate the subscriptions without it.
    pub fn subscription_query(&self) -> String {
        let (_, cluster_id) = self.identity();
        let query = |id: String| format!("?{SUBSCRIPTION_PARAMETER}={}", gofmt::url::escape_except(&id, "-"));
        cluster_id.filter(|_| self.catalog().has_version_6()).map_or_default(query)
    }

    /// Whether a write without a token comes from a subscription of this cluster. `parameter` is its [`SUBSCRIPTION_PARAMETER`].
    pub fn is_subscription(&self, parameter: Option<&str>, user_agent: &str) -> bool {
        if let Some(parameter) = parameter {
            return self.identity().1.is_some_and(|id| id == parameter);
        }
        // The destinations of version 5 have no parameter, and that version does not promise a flush.
        user_agent == INFLUXDB_AGENT && !self.catalog().has_version_6()
    }

    /// False for an InfluxDB that nobody has configured and that has never responded. Its absence is no problem.
    pub fn expects_influxdb(&self, named: &NamedCluster) -> bool {
        !named.is_assumed() || named.cluster.has_responded() || self.data_dir.has_seen_influxdb()
    }

    /// Records that an InfluxDB which nobody has configured has responded, so that it is still expected after a restart.
    pub fn remember_influxdb(&self, named: &NamedCluster) {
        if named.is_assumed()
            && named.cluster.has_responded()
            && !self.data_dir.has_seen_influxdb()
            && let Err(error) = tokio::task::block_in_place(|| self.data_dir.note_influxdb_seen())
        {
            tracing::warn!(%error, "cannot record that InfluxDB has responded; retrying");
        }
    }
}
