//! The commands that only earlier versions have proposed.

use catalog::version::OLDEST;
use catalog::{Command, Error, codec};

/// The numbers of the variants that need no successor in a converted catalog.
///
/// Planning closes windows (24) and flushes groups (71), and the capacity for alerts replaces their eviction (61). A member whose
/// merge (48, 65 and 76) is in no checkpoint has not seen its rejoin end, so it still has its data and merges again.
const DROPPED: [u32; 6] = [24, 71, 61, 48, 65, 76];

/// [`Command::decode`] for a log of any version.
pub fn decode_command(bytes: &[u8]) -> Result<Command, Error> {
    Command::decode(bytes).or_else(|error| {
        let plain = codec::decompress("a command", bytes)?;
        match postcard::from_bytes::<(u8, u32)>(&plain) {
            Ok((_, variant)) if DROPPED.contains(&variant) => Ok(no_change()),
            _ => Err(error),
        }
    })
}

/// Whether a control log whose first command this is has entries of an outdated version.
pub fn begins_outdated(first: &Command) -> bool {
    !matches!(first, Command::RaiseVersion { version } if *version >= OLDEST)
}

pub(crate) fn no_change() -> Command {
    Command::RenewReceived { deadlines: Vec::new() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_that_no_release_has_had_is_an_error() {
        let of_variant = |variant: u32| postcard::to_vec(&(1u8, variant, "x")).unwrap();
        assert_eq!(decode_command(&of_variant(DROPPED[0])), Ok(no_change()));
        assert!(decode_command(&of_variant(1000)).is_err());
    }
}
