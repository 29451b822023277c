//! Refuses an administrator's password that would protect nothing.

use std::net::IpAddr;

use crate::problem::{Origin, Problem};
use crate::reading::GivenKeys;
use crate::tables::Config;

/// An operator who sets a password believes that the server is closed, so it must not start open.
pub(crate) fn unused_password(config: &Config, given: &GivenKeys) -> Option<Problem> {
    if config.auth.admin_password.is_empty() || config.http.auth_enabled || is_password_reset(config, given) {
        return None;
    }

    Some(Problem {
        origin: Origin::Check,
        key: "auth.admin-password".to_owned(),
        message: "auth.admin-password is set, but nobody has to log in, because http.auth-enabled is false"
            .to_owned(),
        help: Some("set auth-enabled = true in [http], or remove the password".to_owned()),
    })
}

/// To reset a lost password, an operator disables authentication explicitly, and manages the users over loopback.
fn is_password_reset(config: &Config, given: &GivenKeys) -> bool {
    given.contains("http.auth-enabled") && config.auth.enabled && is_loopback(&config.http.bind_address)
}

fn is_loopback(address: &str) -> bool {
    let host = address.rsplit_once(':').map_or(address, |(host, _port)| host).trim_matches(['[', ']']);
    host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}
