//! The rule that protects the server's machine: while authentication is disabled, only a local client may make the server
//! run a program, read or write a file, or hand out its secrets.
//!
//! The member that receives a request decides, before it proposes a change or calls a peer. Stored definitions and the load
//! directory never get here. `operations/host_access.rs` applies the rule to each kind of request.

mod locality;
pub mod uses;

pub use locality::Locality;
use locality::RemoteReason;
pub use uses::HostUse;

use crate::error::ApiError;
use auth::AllowList;
use std::path::Path;

/// Refuses a remote client the `wanted` uses, except those that are allowed or that the `stored` definition has already.
pub fn check(
    client: &Locality,
    allowed: &AllowList,
    mut wanted: Vec<HostUse>,
    stored: impl FnOnce() -> Vec<HostUse>,
) -> Result<(), ApiError> {
    let Locality::Remote(reason) = client else { return Ok(()) };
    wanted.retain(|wanted| !is_allowed(wanted, allowed));
    if wanted.is_empty() {
        return Ok(());
    }

    let stored = stored();
    let Some(refused) = wanted.iter().find(|wanted| !stored.contains(wanted)) else { return Ok(()) };
    Err(ApiError::NotLocal(format!(
        "only a local client may {refused} while authentication is disabled, and {reason}: {}",
        remedies(refused, reason)
    )))
}

fn is_allowed(wanted: &HostUse, allowed: &AllowList) -> bool {
    match wanted {
        HostUse::Run { program, .. } => allowed.may_run(Path::new(program)),
        HostUse::Write { path } => allowed.may_write(Path::new(path)),
        HostUse::Read { path, .. } => allowed.may_read(Path::new(path)),
        HostUse::Backup => false,
    }
}

fn remedies(refused: &HostUse, reason: &RemoteReason) -> String {
    const ANYWHERE: &str =
        "enable [http] auth-enabled, send the request to localhost on the server's machine";
    let for_client = match reason {
        RemoteReason::Address(_) => ", or add the client's network to [farad] allow",
        RemoteReason::UnknownHost(_) => {
            ", use the server's IP address, or set hostname or [farad] external-url to that name"
        }
        RemoteReason::Proxy | RemoteReason::Server => "",
    };
    let entry = match refused {
        HostUse::Run { .. } => "the program's absolute path",
        HostUse::Write { .. } | HostUse::Read { .. } => "the directory",
        HostUse::Backup => return format!("{ANYWHERE}{for_client}"),
    };
    format!(
        "{ANYWHERE}, define it in the load directory or the configuration file, add {entry} to [farad] allow{for_client}"
    )
}
