//! Makes all members agree on one converted catalog. Each has converted its own checkpoint, so their catalogs can differ. One
//! member sends its catalog through the log, in parts, and all replace theirs with it (`docs/internals/formats.md`).

use crate::members::version::check_support;
use crate::version::OLDEST;
use crate::{Catalog, Outcome, Rejection, codec};

impl Catalog {
    /// Whether this catalog comes from a version below [`OLDEST`], and its conversion is not confirmed. It must not be stored.
    pub fn awaits_conversion(&self) -> bool {
        self.roster.awaits_conversion()
    }

    /// Only for a conversion. All members must agree on any other change of the version.
    pub fn set_version(&mut self, version: u32) {
        *self.roster.version.edit() = Some(version);
    }

    /// Confirms the conversion of a catalog that no other member shares. All of it must be stored then.
    pub fn confirm_conversion(&mut self) {
        self.set_version(OLDEST);
        self.mark_all();
    }

    /// The bytes that the parts of [`crate::Command::ReplaceCatalog`] carry.
    pub fn encode_for_replacement(&self) -> Vec<u8> {
        codec::compress(codec::encode(&self.entries()))
    }

    /// `follows` says that no other command has come since the proposer read its catalog, or since its previous part.
    pub(crate) fn add_replacement_part(
        &mut self,
        follows: bool,
        is_first: bool,
        bytes: &[u8],
        version: Option<u32>,
    ) -> Result<Outcome, Rejection> {
        if !self.awaits_conversion() {
            return Err(Rejection::Retired);
        }
        if !follows {
            return Err(Rejection::InterruptedConversion);
        }

        if is_first {
            self.replacement.clear();
        }
        self.replacement.extend_from_slice(bytes);
        let Some(version) = version else { return Ok(Outcome::Done) };

        self.members().try_for_each(|member| check_support(member, version))?;
        let entries = codec::decode::<Vec<(Vec<u8>, Vec<u8>)>>("a catalog", &self.replacement);
        let mut converted = entries
            .and_then(Catalog::load)
            .map_err(|error| Rejection::UnreadableConversion(error.to_string()))?;
        converted.set_version(version);
        converted.advance(self.applied);
        self.replace(converted);
        Ok(Outcome::Done)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Command;
    use crate::version::SUPPORTED;

    /// A catalog that has applied the command at index 1. Its result differs for each `table`.
    fn converted(table: &str) -> Catalog {
        let mut catalog = Catalog::new();
        catalog.set_version(OLDEST - 1);
        let command = Command::ChangeTable { name: table.into(), rows: "{}".into(), replaces: true };
        catalog.apply(1, &command).unwrap();
        catalog
    }

    fn parts(catalog: &Catalog, after: u64) -> [Command; 2] {
        let bytes = catalog.encode_for_replacement();
        let (first, last) = bytes.split_at(bytes.len() / 2);
        [
            Command::ReplaceCatalog { after, is_first: true, bytes: first.to_vec(), version: None },
            Command::ReplaceCatalog {
                after: after + 1,
                is_first: false,
                bytes: last.to_vec(),
                version: Some(SUPPORTED),
            },
        ]
    }

    fn apply(catalog: &mut Catalog, command: &Command) -> Result<(), Rejection> {
        catalog.apply(catalog.applied() + 1, command).map(drop)
    }

    #[test]
    fn all_members_adopt_one_catalog_once() {
        let mut members = [converted("a"), converted("b")];
        let commands = parts(&members[0], 1);
        for catalog in &mut members {
            for command in &commands {
                assert!(catalog.awaits_conversion());
                apply(catalog, command).unwrap();
            }
            assert_eq!((catalog.version(), catalog.applied()), (SUPPORTED, 3));
            assert_eq!(Vec::from_iter(catalog.tables().keys().map(|name| &**name)), ["a"]);
            assert_eq!(apply(catalog, &parts(&converted("c"), 3)[0]), Err(Rejection::Retired));
        }
        assert_eq!(members[0].digest(), members[1].digest());
    }

    #[test]
    fn a_command_between_the_parts_is_not_lost() {
        let mut catalog = converted("a");
        let [first, last] = parts(&catalog, 1);
        apply(&mut catalog, &first).unwrap();
        apply(&mut catalog, &Command::DeleteTable { name: "a".into() }).unwrap();
        assert_eq!(apply(&mut catalog, &last), Err(Rejection::InterruptedConversion));

        for command in parts(&catalog, 4) {
            apply(&mut catalog, &command).unwrap();
        }
        assert!(!catalog.awaits_conversion() && catalog.tables().is_empty());
    }

    #[test]
    fn only_a_replacement_ends_the_wait() {
        let mut catalog = converted("a");
        let raised = apply(&mut catalog, &Command::RaiseVersion { version: OLDEST });
        assert_eq!(raised, Err(Rejection::ConvertedByEarlierRelease(OLDEST - 1)));
        assert!(catalog.awaits_conversion());
    }
}
