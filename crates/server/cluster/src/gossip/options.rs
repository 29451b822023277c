//! Options of gossip and their validation.

use super::about::About;
use super::address::{self, Target};
use super::error::Error;
use super::names::{Resolve, SystemResolver};
use super::packet;
use std::sync::Arc;
use std::time::Duration;

/// Intervals and time-outs. The defaults suit a local network: all members see a killed process as down after
/// about three seconds.
#[derive(Clone, Debug)]
pub struct Timing {
    /// Interval between two probes. Each goes to one other member.
    pub probe_period: Duration,
    /// Time for the response to a probe before others are asked to probe too; less than half a period.
    pub probe_rtt: Duration,
    /// Time for a suspected member to refute the suspicion before it counts as down.
    pub suspicion: Duration,
    /// Interval at which pending updates are disseminated.
    pub spread: Duration,
    /// Interval of greetings to peers that have not responded, and to members that are down.
    pub hello: Duration,
    /// Interval of greetings to peers that have responded.
    pub hello_again: Duration,
    /// Time that the address of a name is used before it is looked up again.
    pub resolve_ttl: Duration,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            probe_period: Duration::from_millis(500),
            probe_rtt: Duration::from_millis(200),
            suspicion: Duration::from_secs(2),
            spread: Duration::from_millis(150),
            hello: Duration::from_secs(1),
            hello_again: Duration::from_secs(10),
            resolve_ttl: Duration::from_secs(3),
        }
    }
}

#[derive(Clone)]
pub struct Options {
    /// Address to listen on: `host:port`, or `:port` for all addresses.
    pub bind: String,
    /// Address at which the others reach this member: `host:port`. The default port is that of `bind`.
    pub advertise: String,
    /// Addresses of other members: `host:port`. The default port is that of `bind`. A name may stand for many
    /// addresses.
    pub peers: Vec<String>,
    /// Must be the same on all members of the cluster.
    pub secret: String,
    /// Id of this member's cluster; empty until it has been bootstrapped or joined.
    pub cluster: String,
    pub timing: Timing,
    pub resolver: Arc<dyn Resolve>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            bind: ":9090".to_owned(),
            advertise: String::new(),
            peers: Vec::new(),
            secret: String::new(),
            cluster: String::new(),
            timing: Timing::default(),
            resolver: Arc::new(SystemResolver),
        }
    }
}

/// Leaves the secret out.
impl std::fmt::Debug for Options {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("Options")
            .field("bind", &self.bind)
            .field("advertise", &self.advertise)
            .field("peers", &self.peers)
            .field("cluster", &self.cluster)
            .field("timing", &self.timing)
            .finish_non_exhaustive()
    }
}

/// Options that passed [`check`].
pub(super) struct ValidOptions {
    pub bind: String,
    pub peers: Vec<Target>,
    pub secret: String,
    pub cluster: String,
    pub timing: Timing,
    pub resolver: Arc<dyn Resolve>,
    /// This member's description, whose `gossip` is the advertised address.
    pub about: About,
}

pub(super) fn check(options: Options, mut about: About) -> Result<ValidOptions, Error> {
    if options.secret.is_empty() {
        return Err(Error::NoSecret);
    }

    check_cluster(&options.cluster)?;
    check_timing(&options.timing)?;
    let port = address::port_of(&options.bind)?;
    let advertise = Target::parse("advertise-address", &options.advertise, port)?;

    let peers = options
        .peers
        .iter()
        .map(|peer| peer.trim())
        .filter(|peer| !peer.is_empty())
        .map(|peer| Target::parse("peers", peer, port))
        .collect::<Result<Vec<_>, _>>()?;

    about.gossip = advertise.to_string();
    if !about.is_bounded() || !packet::card_fits(&about) {
        return Err(Error::AboutTooLong);
    }

    Ok(ValidOptions {
        bind: options.bind,
        peers,
        secret: options.secret,
        cluster: options.cluster,
        timing: options.timing,
        resolver: options.resolver,
        about,
    })
}

pub(super) fn check_cluster(id: &str) -> Result<(), Error> {
    if id.len() > packet::CLUSTER_BYTES_MAX {
        return Err(Error::ClusterIdTooLong { length: id.len(), max: packet::CLUSTER_BYTES_MAX });
    }
    Ok(())
}

/// Foca needs time for a probe's response within the period, and with a zero some loops would never end.
fn check_timing(timing: &Timing) -> Result<(), Error> {
    let all = [
        timing.probe_period,
        timing.probe_rtt,
        timing.suspicion,
        timing.spread,
        timing.hello,
        timing.hello_again,
        timing.resolve_ttl,
    ];

    if all.iter().any(Duration::is_zero) {
        return Err(Error::Timing("no duration may be zero"));
    }
    if timing.probe_rtt.saturating_mul(2) > timing.probe_period {
        return Err(Error::Timing("probe_rtt must be at most half of probe_period"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn good() -> (Options, About) {
        let options = Options {
            advertise: "kapacitor-1".to_owned(),
            peers: vec!["kapacitor-2".to_owned(), " ".to_owned(), "[::1]:7".to_owned()],
            secret: "s".to_owned(),
            ..Options::default()
        };
        (options, About { id: 1, name: "kapacitor-1".to_owned(), ..About::default() })
    }

    fn refused(change: impl FnOnce(&mut Options, &mut About)) -> String {
        let (mut options, mut about) = good();
        change(&mut options, &mut about);
        check(options, about).err().map_or_default(|error| error.to_string())
    }

    #[test]
    fn a_missing_port_is_that_of_the_socket() {
        let (options, about) = good();
        let checked = check(options, about).unwrap();
        assert_eq!(checked.about.gossip, "kapacitor-1:9090");
        let peers: Vec<_> = checked.peers.iter().map(Target::to_string).collect();
        assert_eq!(peers, ["kapacitor-2:9090", "[::1]:7"]);
    }

    #[test]
    fn errors_name_the_invalid_option() {
        assert!(refused(|options, _| options.secret.clear()).contains("KAPACITOR_CLUSTER_SHARED_SECRET"));
        assert!(refused(|options, _| options.advertise.clear()).contains("advertise-address"));
        assert!(refused(|options, _| options.peers.push("a:b".to_owned())).contains("[cluster] peers"));
        assert!(refused(|options, _| options.bind = "9090".to_owned()).contains("bind-address"));
        assert!(refused(|options, _| options.cluster = "x".repeat(65)).contains("65"));
        assert!(refused(|options, _| options.timing.hello = Duration::ZERO).contains("zero"));
        assert!(refused(|options, _| options.timing.probe_rtt = Duration::from_secs(9)).contains("half"));
        assert!(refused(|_, about| about.name = "n".repeat(264)).contains("does not fit"));

        let long = "l".repeat(250);
        let all_long = |options: &mut Options, about: &mut About| {
            options.advertise = long.clone();
            let About { name, rpc, api, uuid, .. } = about;
            for text in [name, rpc, api, uuid] {
                text.clone_from(&long);
            }
        };
        assert!(refused(all_long).contains("does not fit"));
    }
}
