//! Commands as bytes.

use crate::version::SUPPORTED;
use crate::{Command, Error, codec, version_5};
use stored::Encoding;

impl Command {
    /// `encoding` is the [catalog's](crate::Catalog::encoding).
    pub fn encode(&self, encoding: Encoding) -> Vec<u8> {
        let released = if encoding == Encoding::Version5 { version_5::write_command(self) } else { None };
        released.unwrap_or_else(|| codec::encode(self))
    }

    /// Fails for a command that this build must not apply.
    pub fn decode(bytes: &[u8]) -> Result<Command, Error> {
        const WHAT: &str = "a command";

        let plain = codec::decompress(WHAT, bytes)?;
        let command = match Encoding::of(&plain) {
            Encoding::Version5 => version_5::read_command(&plain)?,
            Encoding::Current => codec::decode(WHAT, &plain)?,
        };

        match command {
            Command::RaiseVersion { version } | Command::ReplaceCatalog { version: Some(version), .. }
                if version > SUPPORTED =>
            {
                Err(Error::ClusterVersion(version))
            }
            command => Ok(command),
        }
    }
}
