//! Statements that list or create databases.

use crate::cluster::Request;
use crate::quote::name;
use crate::results::Results;
use crate::{Cluster, Error};
use serde_json::Value;
use serde_json::value::RawValue;
use std::collections::BTreeMap;

/// Maximum size of a response. A thousand retention policies need about 100 kB.
const RESPONSE_BYTES_MAX: usize = 64 << 20;

/// One series of a response, such as the subscriptions of a database.
pub(crate) struct Listing {
    pub name: String,
    pub tags: BTreeMap<String, String>,
    columns: Vec<String>,
    rows: Vec<Vec<Value>>,
}

impl Listing {
    /// The values of these columns, row by row. Null where there is no such column.
    pub fn rows<const N: usize>(&self, columns: [&str; N]) -> impl Iterator<Item = [&Value; N]> {
        let indexes = columns.map(|column| self.columns.iter().position(|name| name == column));
        self.rows.iter().map(move |row| {
            indexes.map(|index| index.and_then(|index| row.get(index)).unwrap_or(&Value::Null))
        })
    }
}

impl Cluster {
    /// Creates a database unless it exists. A retention policy, if named, becomes its default. InfluxDB 3 has no such
    /// statement and needs none: the first write creates the database.
    pub async fn create_database(&self, database: &str, retention_policy: &str) -> Result<(), Error> {
        let mut statement = format!("CREATE DATABASE {}", name(database));
        if !retention_policy.is_empty() {
            statement += &format!(" WITH NAME {}", name(retention_policy));
        }
        match self.execute(&statement).await {
            Err(Error::Refused { .. } | Error::Query(_)) if self.creates_on_write().await => Ok(()),
            outcome => outcome.map(drop),
        }
    }

    async fn creates_on_write(&self) -> bool {
        self.ping().await.is_ok_and(|version| version.major() >= Some(3))
    }

    pub(crate) async fn execute(&self, statement: &str) -> Result<Vec<Listing>, Error> {
        let response = self.send(&Request::post("/query", &[("q", statement)])).await?;
        let body = http_client::body(response, RESPONSE_BYTES_MAX).await.map_err(Error::InvalidResponse)?;

        let listing = |table: crate::results::Table<'_>| {
            let rows = serde_json::from_str(table.values.map_or("[]", RawValue::get));
            let rows = rows.map_err(|error| Error::InvalidResponse(error.to_string()))?;
            Ok(Listing {
                name: table.name,
                tags: table.tags.unwrap_or_default(),
                columns: table.columns,
                rows,
            })
        };
        Results::read(&body)?.into_tables().map(listing).collect()
    }
}
