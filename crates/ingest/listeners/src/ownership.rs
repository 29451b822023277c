//! Checks that subscription addresses lead to this cluster. A copied configuration names the server that it came from, and a
//! second subscription would send that server every point twice.

use crate::Listeners;
use effects::clusters::{NamedCluster, Subscriptions};
use engine::status::Problem;
use engine::status::problems::format::warning;
use futures::future::join_all;
use influx::{Inventory, Responder, SUBSCRIPTION_PREFIX as PREFIX, address_of};
use std::collections::BTreeSet;

/// The protocol that needs a port for each subscription.
pub(crate) const UDP: &str = "udp";

const ADDRESS_ADVICE: &str = "set kapacitor-hostname and http-port in [[influxdb]] to an address at which InfluxDB reaches this server";

/// Whose server is at an address.
pub(crate) enum Owner {
    ThisCluster,
    /// Describes the server.
    Other(String),
    /// Has the reason. InfluxDB may reach an address that this member cannot.
    Unknown(String),
}

/// The owner of each subscription address.
#[derive(Default)]
pub(crate) struct Owners(Vec<(String, Owner)>);

impl Owners {
    pub(crate) fn is_own(&self, destination: &str) -> bool {
        matches!(self.of(destination), Some(Owner::ThisCluster))
    }

    pub(crate) fn is_foreign(&self, destination: &str) -> bool {
        matches!(self.of(destination), Some(Owner::Other(_)))
    }

    fn of(&self, destination: &str) -> Option<&Owner> {
        let wanted = address_of(destination);
        let is_udp = destination.starts_with(UDP);
        let matches =
            |address: &str| if is_udp { host_of(address) == host_of(wanted) } else { address == wanted };
        self.0.iter().find(|(address, _)| matches(address)).map(|(_, owner)| owner)
    }
}

pub(crate) fn host_of(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host)
}

impl Listeners {
    pub(crate) async fn owners(
        &self,
        named: &NamedCluster,
        settings: &Subscriptions,
        addresses: &[String],
    ) -> Owners {
        let owners = join_all(addresses.iter().map(|address| self.owner(named, settings, address))).await;
        Owners(addresses.iter().cloned().zip(owners).collect())
    }

    async fn owner(&self, named: &NamedCluster, settings: &Subscriptions, address: &str) -> Owner {
        let url = |scheme: &str| format!("{scheme}://{address}{}", settings.path);
        if settings.protocol != UDP {
            return self.classify(named.cluster.responder(&url(&settings.protocol)).await);
        }

        // The UDP ports that this member has opened are its own, whoever has the HTTP port on this machine.
        if named.cluster.sends_to_this_machine(&url("http")).await {
            return Owner::ThisCluster;
        }

        match named.cluster.responder(&url("http")).await {
            Responder::Unknown(_) => self.classify(named.cluster.responder(&url("https")).await),
            known => self.classify(known),
        }
    }

    fn classify(&self, responder: Responder) -> Owner {
        match responder {
            Responder::Kapacitor { .. } => Owner::Other("a Kapacitor".to_owned()),
            Responder::Farad { cluster } if Some(&cluster) == self.engine.identity().1.as_ref() => {
                Owner::ThisCluster
            }
            Responder::Farad { cluster } => Owner::Other(format!("another cluster, {cluster}")),
            Responder::Unknown(why) => Owner::Unknown(why),
        }
    }

    /// Why InfluxDB does not deliver to this member's address, as far as that can be seen.
    pub(crate) async fn address_problem(
        &self,
        influxdb: &str,
        named: &NamedCluster,
        settings: &Subscriptions,
    ) -> Option<Problem> {
        let me = self.engine.member_id();
        let is_witness = self.engine.catalog().members().any(|member| member.id == me && member.is_witness());

        // An InfluxDB that is down is reported elsewhere.
        if is_witness || !named.cluster.has_subscriptions().await.ok()? {
            return None;
        }

        let address = &settings.address;
        let owner = self.owner(named, settings, address).await;
        if let Owner::Other(server) = owner {
            let what = format!(
                "not subscribing to InfluxDB {influxdb} with the address {address}, because it belongs to {server}"
            );
            return Some(warning(what, ADDRESS_ADVICE));
        }

        if settings.protocol == UDP {
            return None;
        }

        // Without statistics, only the ping counts.
        let sent = named.cluster.sent_to(address).await.unwrap_or_default();
        if sent.points > 0 {
            return None;
        }

        let why = match owner {
            Owner::Unknown(why) => format!("this server cannot verify it ({why})"),
            _ if sent.failures > 0 => "its attempts fail".to_owned(),
            _ => return None,
        };

        let what = format!(
            "InfluxDB {influxdb} has delivered no points to the subscription address {address}, and {why}"
        );
        Some(warning(what, ADDRESS_ADVICE))
    }
}

/// Detects that the subscriptions called `name` are those of a running Kapacitor. A copy of its data directory has its IDs.
pub(crate) async fn name_conflict(
    influxdb: &str,
    named: &NamedCluster,
    existing: &Inventory,
    name: &str,
    owners: &Owners,
) -> Option<Problem> {
    let same_name = existing.subscriptions.iter().filter(|found| found.name == name);
    let mut seen = BTreeSet::new();
    let destinations: Vec<&String> = same_name
        .flat_map(|found| &found.destinations)
        .filter(|url| !url.starts_with(UDP) && matches!(owners.of(url), None | Some(Owner::Other(_))))
        .filter(|url| seen.insert(address_of(url)))
        .collect();

    for destination in destinations {
        if let Responder::Kapacitor { ids } = named.cluster.responder(destination).await
            && ids.iter().any(|id| name == format!("{PREFIX}{id}"))
        {
            let address = address_of(destination);
            return Some(warning(
                format!(
                    "not subscribing to InfluxDB {influxdb}, because the Kapacitor at {address} has the same ID and uses the subscription {name}"
                ),
                "stop that Kapacitor, or start this server with an empty data directory instead of a copy of Kapacitor's",
            ));
        }
    }
    None
}

/// Explains an entry of [`influx::Changes::kept`].
pub(crate) fn kept_subscription(influxdb: &str, name: &str) -> Problem {
    warning(
        format!(
            "not replacing the subscription {name} of InfluxDB {influxdb}, because it has this cluster's address, and the server there cannot be identified"
        ),
        format!(
            "if the server that created it is gone, remove it with DROP SUBSCRIPTION; otherwise {ADDRESS_ADVICE}"
        ),
    )
}

pub(crate) fn dropped_subscriptions(influxdb: &str) -> Problem {
    warning(
        format!(
            "InfluxDB {influxdb} sends no points, because kapacitorctl unsubscribe has dropped the subscriptions"
        ),
        "stop all members, or subscribe again with POST /kapacitor/v1/subscriptions",
    )
}
