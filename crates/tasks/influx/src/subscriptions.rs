//! Subscriptions, through which InfluxDB 1.x forwards every point that is written to it.

use crate::quote::{name, text};
use crate::{Cluster, Error, address_of};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Names of Kapacitor's subscriptions, and of ours, begin with this.
pub const PREFIX: &str = "kapacitor-";

/// Has one listing for each destination that InfluxDB is sending to.
const SHOW_STATS: &str = "SHOW STATS FOR 'subscriber'";

/// Longest wait for InfluxDB to stop a dropped subscription.
const DROP_TIMEOUT: Duration = Duration::from_secs(5);
const DROP_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The retention policies and subscriptions that InfluxDB has.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Inventory {
    /// Pairs of a database and a retention policy.
    pub policies: Vec<(String, String)>,
    pub subscriptions: Vec<Subscription>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Subscription {
    pub database: String,
    pub retention_policy: String,
    pub name: String,
    /// `ANY` or `ALL` destinations get each point.
    pub mode: String,
    pub destinations: Vec<String>,
}

/// Returns the URLs for a database and a retention policy. Each point goes to one of them. Without URLs there is no
/// subscription.
pub type Destinations<'a> = &'a (dyn Fn(&str, &str) -> Vec<String> + Sync);

/// The desired state: one subscription in each retention policy.
#[derive(Clone, Copy)]
pub struct SubscriptionSpec<'a> {
    /// Such as `kapacitor-` and the ID of the cluster or of the member.
    pub name: &'a str,
    /// Names of subscriptions to drop, such as those of members that left. All others are left alone.
    pub obsolete: &'a [String],
    /// Databases with their retention policies. All, if none is named.
    pub included: &'a BTreeMap<String, Vec<String>>,
    pub excluded: &'a BTreeMap<String, Vec<String>>,
    pub destinations: Destinations<'a>,
    /// Whether a destination is known to lead to this cluster.
    pub is_own: &'a (dyn Fn(&str) -> bool + Sync),
}

/// Whether to subscribe to a retention policy: it is included, or none is, and it is not excluded.
pub fn is_selected(
    included: &BTreeMap<String, Vec<String>>,
    excluded: &BTreeMap<String, Vec<String>>,
    database: &str,
    policy: &str,
) -> bool {
    let lists = |map: &BTreeMap<String, Vec<String>>| {
        map.get(database).is_some_and(|policies| policies.iter().any(|listed| listed == policy))
    };
    (included.values().all(Vec::is_empty) || lists(included)) && !lists(excluded)
}

impl Inventory {
    /// The databases with their retention policies to subscribe to.
    pub fn places<'e>(
        &'e self,
        included: &'e BTreeMap<String, Vec<String>>,
        excluded: &'e BTreeMap<String, Vec<String>>,
    ) -> impl Iterator<Item = &'e (String, String)> {
        self.policies.iter().filter(|(database, policy)| is_selected(included, excluded, database, policy))
    }
}

/// The changes that lead to the desired state.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Changes {
    /// The subscriptions to drop. One with other destinations is then created again.
    pub drops: Vec<Subscription>,
    pub creations: Vec<Subscription>,
    /// The number of wanted subscriptions that exist afterwards.
    pub total: usize,
    /// The names of other subscriptions that stay in place of the wanted one, because they have its destinations and the
    /// server there is unidentified. Whether that is this cluster or a Kapacitor that is restarting, it gets each point
    /// once.
    pub kept: BTreeSet<String>,
}

/// InfluxDB's counters for a destination.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DestinationStats {
    pub points: u64,
    pub failures: u64,
}

impl SubscriptionSpec<'_> {
    /// Whether `found` belongs in [`Changes::kept`]. `urls` are the wanted destinations.
    fn yields_to(&self, found: &Subscription, urls: &[String]) -> bool {
        let is_of_other_server =
            found.name.starts_with(PREFIX) && found.name != self.name && !self.obsolete.contains(&found.name);
        let is_unverified = |url: &String| has_endpoint(urls, url) && !(self.is_own)(url);
        is_of_other_server && found.mode == "ANY" && found.destinations.iter().all(is_unverified)
    }
}

pub fn changes(existing: &Inventory, wanted: &SubscriptionSpec<'_>) -> Changes {
    let places = existing.places(wanted.included, wanted.excluded);
    let mut missing: BTreeMap<_, _> = places
        .map(|(database, policy)| ((database, policy), sorted((wanted.destinations)(database, policy))))
        .collect();
    missing.retain(|_, destinations| !destinations.is_empty());

    let mut kept = BTreeSet::new();
    for found in &existing.subscriptions {
        let place = (&found.database, &found.retention_policy);
        let Some(urls) = missing.get_mut(&place).filter(|urls| wanted.yields_to(found, urls)) else {
            continue;
        };

        kept.insert(found.name.clone());
        if urls.iter().any(|url| (wanted.is_own)(url)) {
            // One member's doubtful address must not cut off the others.
            urls.retain(|url| !has_endpoint(&found.destinations, url));
        } else {
            missing.remove(&place);
        }
    }

    let total = missing.len();
    let wanted_urls = missing.clone();

    // A duplicate sends each point a second time. It was left by a Kapacitor that ran here, or by this cluster under an
    // earlier ID.
    let is_duplicate = |found: &Subscription| {
        let urls = wanted_urls.get(&(&found.database, &found.retention_policy));
        let sends_here =
            urls.is_some_and(|urls| found.destinations.iter().any(|url| has_endpoint(urls, url)));
        found.name.starts_with(PREFIX) && sends_here
    };

    let mut drops = Vec::new();
    for found in &existing.subscriptions {
        let place = (&found.database, &found.retention_policy);
        let current = found.name == wanted.name;
        if current && found.mode == "ANY" && missing.get(&place) == Some(&sorted(found.destinations.clone()))
        {
            missing.remove(&place);
        } else if current || wanted.obsolete.contains(&found.name) || is_duplicate(found) {
            drops.push(found.clone());
        }
    }

    let creations = missing.into_iter().map(|((database, policy), destinations)| Subscription {
        database: database.clone(),
        retention_policy: policy.clone(),
        name: wanted.name.to_owned(),
        mode: "ANY".to_owned(),
        destinations,
    });
    Changes { drops, creations: creations.collect(), total, kept }
}

/// Whether one of `urls` leads where `url` does. Only Farad adds a query string, which identifies its cluster.
fn has_endpoint(urls: &[String], url: &str) -> bool {
    urls.iter().any(|other| other.split('?').next() == url.split('?').next())
}

fn sorted(mut urls: Vec<String>) -> Vec<String> {
    urls.sort();
    urls
}

impl Subscription {
    /// The database and retention policy.
    fn place(&self) -> (&str, &str) {
        (&self.database, &self.retention_policy)
    }

    /// Its identifier in statements.
    fn key(&self) -> String {
        subscription_key(&self.name, &self.database, &self.retention_policy)
    }
}

fn subscription_key(subscription: &str, database: &str, policy: &str) -> String {
    format!("{} ON {}.{}", name(subscription), name(database), name(policy))
}

impl Cluster {
    /// Creates and drops subscriptions. Points are missed between a drop and its replacement, so each retention policy is
    /// finished before the next.
    pub async fn change_subscriptions(&self, changes: &Changes) -> Result<(), Error> {
        let mut by_place: BTreeMap<(&str, &str), Changes> = BTreeMap::new();
        for dropped in &changes.drops {
            by_place.entry(dropped.place()).or_default().drops.push(dropped.clone());
        }
        for created in &changes.creations {
            by_place.entry(created.place()).or_default().creations.push(created.clone());
        }

        for changes in by_place.values() {
            self.drop_and_create(changes).await?;
        }
        Ok(())
    }

    async fn drop_and_create(&self, changes: &Changes) -> Result<(), Error> {
        let dropped: BTreeSet<String> = changes.drops.iter().map(Subscription::key).collect();
        for key in &dropped {
            unless_changed(self.execute(&format!("DROP SUBSCRIPTION {key}")).await)?;
        }

        if changes.creations.iter().any(|created| dropped.contains(&created.key())) {
            // Without statistics the subscriptions are still created, because no points arrive until then.
            let _ = tokio::time::timeout(DROP_TIMEOUT, self.wait_until_stopped(&dropped)).await;
        }

        for created in &changes.creations {
            let urls: Vec<String> = created.destinations.iter().map(|url| text(url)).collect();
            let key = created.key();
            let mode = &created.mode;
            let urls = urls.join(", ");
            let statement = format!("CREATE SUBSCRIPTION {key} DESTINATIONS {mode} {urls}");
            unless_changed(self.execute(&statement).await)?;
        }
        Ok(())
    }

    /// InfluxDB applies changes in the background, and compares only names. If a subscription is created again before it has
    /// noticed the drop, it lists the new destinations but keeps sending to the old ones.
    async fn wait_until_stopped(&self, dropped: &BTreeSet<String>) -> Result<(), Error> {
        loop {
            let running = self.execute(SHOW_STATS).await?;
            let mut keys = running.iter().filter_map(|listing| {
                let tag = |name| listing.tags.get(name);
                Some(subscription_key(tag("name")?, tag("database")?, tag("retention_policy")?))
            });
            if !keys.any(|key| dropped.contains(&key)) {
                return Ok(());
            }
            tokio::time::sleep(DROP_POLL_INTERVAL).await;
        }
    }

    /// False from 2.x on, where another program, such as Telegraf, must send the points.
    pub async fn has_subscriptions(&self) -> Result<bool, Error> {
        Ok(self.ping().await?.major().is_none_or(|major| major <= 1))
    }

    /// What the current subscriptions have sent to `host:port` since InfluxDB started.
    pub async fn sent_to(&self, address: &str) -> Result<DestinationStats, Error> {
        let mut sent = DestinationStats::default();
        for listing in self.execute(SHOW_STATS).await? {
            if listing.tags.get("destination").is_some_and(|url| address_of(url) == address) {
                for [points, failures] in listing.rows(["pointsWritten", "writeFailures"]) {
                    sent.points = sent.points.saturating_add(points.as_u64().unwrap_or_default());
                    sent.failures = sent.failures.saturating_add(failures.as_u64().unwrap_or_default());
                }
            }
        }
        Ok(sent)
    }

    /// The databases and subscriptions. `None` if this version of InfluxDB has no subscriptions.
    pub async fn subscriptions(&self) -> Result<Option<Inventory>, Error> {
        if !self.has_subscriptions().await? {
            return Ok(None);
        }

        let mut existing = Inventory::default();
        for databases in self.execute("SHOW DATABASES").await? {
            for [database] in databases.rows(["name"]) {
                let database = string(database);
                let statement = format!("SHOW RETENTION POLICIES ON {}", name(&database));
                for policies in unless_changed(self.execute(&statement).await)? {
                    let names = policies.rows(["name"]).map(|[policy]| (database.clone(), string(policy)));
                    existing.policies.extend(names);
                }
            }
        }

        for listing in self.execute("SHOW SUBSCRIPTIONS").await? {
            let rows = listing.rows(["retention_policy", "name", "mode", "destinations"]);
            existing.subscriptions.extend(rows.map(|[policy, name, mode, destinations]| Subscription {
                database: listing.name.clone(),
                retention_policy: string(policy),
                name: string(name),
                mode: string(mode),
                destinations: destinations.as_array().into_iter().flatten().map(string).collect(),
            }));
        }
        Ok(Some(existing))
    }
}

/// An operator or another member may create or drop the same thing at the same time.
fn unless_changed<T: Default>(result: Result<T, Error>) -> Result<T, Error> {
    match result {
        Err(Error::Query(reason)) if reason.contains("already exists") || reason.contains("not found") => {
            Ok(T::default())
        }
        other => other,
    }
}

fn string(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map(text: &str) -> BTreeMap<String, Vec<String>> {
        let mut map = BTreeMap::<_, Vec<_>>::new();
        for (database, policy) in text.split_whitespace().filter_map(|pair| pair.split_once('.')) {
            map.entry(database.to_owned()).or_default().push(policy.to_owned());
        }
        map
    }

    /// `database.policy name MODE url,url`
    fn subscription(text: &str) -> Subscription {
        let [place, name, mode, urls] = text.split(' ').collect::<Vec<_>>()[..] else { panic!("{text}") };
        let (database, policy) = place.split_once('.').expect("a point");
        Subscription {
            database: database.to_owned(),
            retention_policy: policy.to_owned(),
            name: name.to_owned(),
            mode: mode.to_owned(),
            destinations: urls.split(',').map(str::to_owned).collect(),
        }
    }

    #[test]
    fn a_contested_address_leaves_the_verified_members_subscribed() {
        let existing = Inventory {
            policies: vec![("t".to_owned(), "auto".to_owned())],
            subscriptions: ["t.auto k-1 ANY http://a", "t.auto kapacitor-2 ANY http://b"]
                .map(subscription)
                .to_vec(),
        };

        let wanted = SubscriptionSpec {
            name: "k-1",
            obsolete: &[],
            included: &map(""),
            excluded: &map(""),
            destinations: &|_, _| vec!["http://a".to_owned(), "http://b".to_owned()],
            is_own: &|url| url == "http://a",
        };

        let kept = BTreeSet::from(["kapacitor-2".to_owned()]);
        assert_eq!(changes(&existing, &wanted), Changes { total: 1, kept, ..Changes::default() });
    }

    #[test]
    fn a_destination_with_another_query_is_the_same_server() {
        let replacement = subscription("t.auto kapacitor-1 ANY http://a?subscription=1");
        for (found, is_own, is_replaced) in [
            ("t.auto kapacitor-1 ANY http://a", false, true),
            ("t.auto kapacitor-2 ANY http://a", true, true),
            ("t.auto kapacitor-2 ANY http://a?subscription=2", true, true),
            ("t.auto kapacitor-2 ANY http://a", false, false),
            ("t.auto kapacitor-1 ANY http://a?subscription=1", true, false),
        ] {
            let existing = Inventory {
                policies: vec![("t".to_owned(), "auto".to_owned())],
                subscriptions: vec![subscription(found)],
            };
            let wanted = SubscriptionSpec {
                name: "kapacitor-1",
                obsolete: &[],
                included: &map(""),
                excluded: &map(""),
                destinations: &|_, _| replacement.destinations.clone(),
                is_own: &|_| is_own,
            };

            let Changes { drops, creations, .. } = changes(&existing, &wanted);
            let expected = if is_replaced {
                (existing.subscriptions, vec![replacement.clone()])
            } else {
                Default::default()
            };
            assert_eq!((drops, creations), expected, "{found}");
        }
    }

    #[test]
    fn changes_lead_to_what_is_wanted() {
        let create = |place: &str| format!("+{place} k-1 ANY http://a,http://b");
        let drop = |name: &str| format!("-t.auto {name}");
        let steps = |changes: &Changes| -> Vec<String> {
            let named = |subscription: &Subscription| {
                format!("{}.{} {}", subscription.database, subscription.retention_policy, subscription.name)
            };
            let created = |subscription: &Subscription| {
                format!(
                    "+{} {} {}",
                    named(subscription),
                    subscription.mode,
                    subscription.destinations.join(",")
                )
            };
            let drops = changes.drops.iter().map(|subscription| format!("-{}", named(subscription)));
            drops.chain(changes.creations.iter().map(created)).collect()
        };

        for (existing, included, excluded, expected, total) in [
            (&[][..], "", "", vec![create("t.auto"), create("t.year"), create("u.auto")], 3),
            (&[], "t.auto x.auto", "", vec![create("t.auto")], 1),
            (&[], "", "t.auto t.year u.year", vec![create("u.auto")], 1),
            (&[], "t.auto", "t.auto", vec![], 0),
            // Destinations in any order.
            (&["t.auto k-1 ANY http://b,http://a"], "t.auto", "", vec![], 1),
            (&["t.auto k-1 ALL http://a,http://b"], "t.auto", "", vec![drop("k-1"), create("t.auto")], 1),
            // A member joined.
            (&["t.auto k-1 ANY http://a"], "t.auto", "", vec![drop("k-1"), create("t.auto")], 1),
            // No longer included.
            (&["t.auto k-1 ANY http://a,http://b"], "u.auto", "", vec![drop("k-1"), create("u.auto")], 1),
            (&["t.auto other ANY http://a", "t.auto left ANY http://c"], "u.no", "", vec![drop("left")], 0),
            // Each point would come twice.
            (
                &["t.auto k-1 ANY http://a,http://b", "t.auto kapacitor-2 ANY http://b"],
                "t.auto",
                "",
                vec![drop("kapacitor-2")],
                1,
            ),
            (
                &["t.auto k-1 ANY http://a,http://b", "t.auto kapacitor-2 ANY http://b,http://c"],
                "t.auto",
                "",
                vec![drop("kapacitor-2")],
                1,
            ),
            (
                &["t.auto k-1 ANY http://a,http://b", "t.auto kapacitor-2 ANY http://c"],
                "t.auto",
                "",
                vec![],
                1,
            ),
        ] {
            let existing = Inventory {
                policies: ["t.auto", "t.year", "u.auto"]
                    .map(|place| place.split_once('.').expect("a point"))
                    .map(|(database, policy)| (database.to_owned(), policy.to_owned()))
                    .to_vec(),
                subscriptions: existing.iter().map(|text| subscription(text)).collect(),
            };

            let wanted = SubscriptionSpec {
                name: "k-1",
                obsolete: &["left".to_owned()],
                included: &map(included),
                excluded: &map(excluded),
                destinations: &|_, _| vec!["http://a".to_owned(), "http://b".to_owned()],
                is_own: &|_| true,
            };
            let found = changes(&existing, &wanted);

            assert_eq!(
                (steps(&found), found.total, found.kept),
                (expected, total, BTreeSet::new()),
                "{existing:?}"
            );

            let none = SubscriptionSpec { destinations: &|_, _| Vec::new(), ..wanted };
            let gone = |found: &&Subscription| ["k-1", "left"].contains(&found.name.as_str());
            let dropped = existing.subscriptions.iter().filter(gone).count();
            assert_eq!(steps(&changes(&existing, &none)).len(), dropped);
        }
    }
}
