//! Checks each request before its body is read: the caller must belong to this cluster, its certificate must
//! still match its name, and it must be allowed to make this request.

use super::stats::{Counters, RejectReason};
use crate::carrier::kind;
use crate::rpc::handshake::Guest;
use crate::rpc::{Names, metadata, tls};
use crate::{MemberId, Topic};
use arc_swap::ArcSwap;
use parking_lot::Mutex;
use rustls_pki_types::CertificateDer;
use std::fmt;
use std::net::SocketAddr;
use std::str::FromStr;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use tonic::metadata::MetadataMap;
use tonic::service::Interceptor;
use tonic::{Request, Status};

/// The member at the other end of a connection.
#[derive(Clone)]
pub struct Caller(Arc<CallerDetails>);

struct CallerDetails {
    from: MemberId,
    name: String,
    /// True if the caller dialed this member by its id, and not just an address.
    knows_us: bool,
    address: SocketAddr,
    certificate: Option<CertificateDer<'static>>,
    /// The name that the certificate was checked for last.
    checked: Mutex<Option<String>>,
}

impl Caller {
    pub fn new(guest: Guest, address: SocketAddr, certificate: Option<CertificateDer<'static>>) -> Caller {
        let Guest { from, name, knows_us } = guest;
        Caller(Arc::new(CallerDetails {
            from,
            name,
            knows_us,
            address,
            certificate,
            checked: Mutex::new(None),
        }))
    }

    pub fn member(&self) -> MemberId {
        self.0.from
    }

    /// As the caller claims.
    pub fn name(&self) -> &str {
        &self.0.name
    }

    /// Checks the certificate, if there is one, against the member's current name.
    fn certified(&self, name: &str) -> Result<(), String> {
        let Some(certificate) = &self.0.certificate else { return Ok(()) };
        let mut checked = self.0.checked.lock();
        if checked.as_deref() != Some(name) {
            certified(certificate, name)?;
            *checked = Some(name.to_owned());
        }
        Ok(())
    }
}

impl fmt::Display for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "member {} ({:?}, {})", self.0.from, self.0.name, self.0.address)
    }
}

/// Checks that a certificate is for the given name. The error is a message for the peer that showed it.
pub fn certified(certificate: &CertificateDer<'_>, name: &str) -> Result<(), String> {
    tls::names(certificate, name).map_err(|why| format!("{why}; the certificate must hold the member's name"))
}

/// Attached to each request that the [`Gate`] lets through.
#[derive(Clone)]
pub struct RequestContext {
    pub caller: Caller,
    pub topic: Topic,
}

#[derive(Clone)]
pub struct Gate {
    pub names: Names,
    pub cluster: Arc<ArcSwap<String>>,
    pub counters: Arc<Counters>,
}

impl Interceptor for Gate {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        let Some(caller) = request.extensions().get::<Caller>().cloned() else {
            return Err(Status::internal("a connection without a caller"));
        };
        let topic = topic(request.metadata())?;
        if let Err((rejected, why)) = self.check(&caller, topic, request.metadata()) {
            if let Some(rejected) = rejected {
                self.counters.reject(rejected, &caller, &why);
            }
            return Err(Status::permission_denied(why));
        }

        self.counters.requests.fetch_add(1, Relaxed);
        request.extensions_mut().insert(RequestContext { caller, topic });
        Ok(request)
    }
}

/// The counter and the reason of a refusal. A member that is still joining and asks too early is not counted.
type Denial = (Option<RejectReason>, String);

impl Gate {
    fn check(&self, caller: &Caller, topic: Topic, metadata: &MetadataMap) -> Result<(), Denial> {
        if topic.kind != kind::JOIN {
            self.same_cluster(metadata)?;
            if !caller.0.knows_us {
                let why = "a caller that knows only an address may only ask to join";
                return Err((Some(RejectReason::Other), why.to_owned()));
            }
        }

        if caller.0.certificate.is_none() {
            return Ok(());
        }

        let name = match self.names.of(caller.member()) {
            Some(name) => name,
            None if topic.kind == kind::JOIN => caller.name().to_owned(),
            None => return Err((None, "it must join before it may ask for anything else".into())),
        };
        caller.certified(&name).map_err(|why| (Some(RejectReason::Certificate), why))
    }

    /// A member that is joining gets its first orders before it knows its cluster, so it accepts callers from
    /// any. A caller that names no cluster is refused by members of one.
    fn same_cluster(&self, metadata: &MetadataMap) -> Result<(), Denial> {
        let ours = self.cluster.load();
        let theirs = metadata.get(metadata::CLUSTER).map_or_default(|value| value.as_bytes());
        if ours.is_empty() || theirs == ours.as_bytes() {
            return Ok(());
        }
        if theirs.is_empty() {
            return Err((None, "it must join the cluster before it may ask for anything else".to_owned()));
        }
        Err((Some(RejectReason::Cluster), format!("it belongs to another cluster, {}", ours.as_str())))
    }
}

fn topic(metadata: &MetadataMap) -> Result<Topic, Status> {
    Ok(Topic { kind: number(metadata, metadata::KIND)?, group: number(metadata, metadata::GROUP)? })
}

fn number<T: FromStr>(metadata: &MetadataMap, key: &'static str) -> Result<T, Status> {
    let value = metadata.get(key).and_then(|value| value.to_str().ok()).and_then(|value| value.parse().ok());
    value.ok_or_else(|| Status::invalid_argument(format!("{key} must be a number")))
}
