//! The types of a measurement's fields.

use crate::quote::name;
use crate::{Cluster, Error};
use std::collections::BTreeSet;

impl Cluster {
    /// The fields of a measurement that are integers in all shards.
    pub async fn integer_fields(
        &self,
        database: &str,
        retention_policy: &str,
        measurement: &str,
    ) -> Result<BTreeSet<String>, Error> {
        let database = name(database);
        let policy = name(retention_policy);
        let measurement = name(measurement);
        let listings =
            self.execute(&format!("SHOW FIELD KEYS ON {database} FROM {policy}.{measurement}")).await?;
        let mut integers = BTreeSet::new();
        let mut others = BTreeSet::new();

        for [key, kind] in listings.iter().flat_map(|listing| listing.rows(["fieldKey", "fieldType"])) {
            let fields = if kind == "integer" || kind == "unsigned" { &mut integers } else { &mut others };
            fields.extend(key.as_str().map(str::to_owned));
        }
        Ok(&integers - &others)
    }
}
