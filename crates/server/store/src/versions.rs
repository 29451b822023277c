//! The storage formats that this build supports.

/// The oldest format that this build opens, by migrating it.
pub const OLDEST: u32 = 1;

/// The format of a new data directory: that of the previous release, so that a new member of a partly upgraded cluster can be
/// rolled back too. The format rises with the cluster version.
pub const INITIAL: u32 = 5;

/// The newest format that this build opens.
pub const NEWEST: u32 = 6;
