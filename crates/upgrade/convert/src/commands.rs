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
    fn only_the_dropped_variants_become_commands_without_effect() {
        let with_text = |variant: u32| codec::compress(codec::encode(&(variant, "x".repeat(1000))));
        for variant in DROPPED {
            let name = format!("{:?}", Command::decode(&codec::encode(&variant)).unwrap());
            assert_eq!(name, format!("Unused{variant}"));
            assert_eq!(decode_command(&with_text(variant)), Ok(no_change()));
        }
        assert!(decode_command(&with_text(1000)).is_err());
    }
}
