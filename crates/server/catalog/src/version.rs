//! The cluster version, which determines what commands, messages and stored types may be used. It rises once
//! every member supports the next one, and never falls (`docs/internals/formats.md`).

/// The version of the one release that neither advertises nor stores a version.
pub const UNADVERTISED: u32 = 2;

/// The oldest version in which this build runs tasks: that of the previous release.
pub const OLDEST: u32 = 5;

/// The newest version that this build supports.
pub const SUPPORTED: u32 = 6;

/// Separates the release from the supported cluster version in what a member advertises.
pub(crate) const SEPARATOR: &str = "+cluster.";

/// The string that a member of this build advertises as its version, in gossip and in [`Member::version`].
pub fn advertise(release: &str) -> String {
    format!("{release}{SEPARATOR}{SUPPORTED}")
}

/// Splits an advertised version into the release and the newest cluster version that it supports.
pub fn split(advertised: &str) -> (&str, u32) {
    let parts = advertised.rsplit_once(SEPARATOR);
    parts
        .and_then(|(release, number)| Some((release, number.parse().ok()?)))
        .unwrap_or((advertised, UNADVERTISED))
}
