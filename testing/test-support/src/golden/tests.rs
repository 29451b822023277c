//! Every way of breaking a format fails. Each module is one revision of the same types.

use super::{Hint, Samples, check_file, source};
use serde::{Deserialize, Serialize};
use std::fs;
use std::path::PathBuf;
use tempfile::TempDir;

macro_rules! revision {
    ($name:ident { $($command:tt)* } { $($level:tt)* } { $($state:tt)* }) => {
        mod $name {
            use super::*;

            #[derive(Serialize, Deserialize)]
            enum Command { $($command)* }
            #[derive(Serialize, Deserialize)]
            enum Level { $($level)* }
            #[derive(Serialize, Deserialize)]
            struct State { $($state)* }

            pub fn declare(samples: &mut Samples) {
                samples.postcard::<Command>("command");
                samples.postcard::<State>("state");
            }
        }
    };
}

type Levels<L> = Vec<Option<L>>;

revision!(released { Start { id: String }, Stop { id: String }, Set(Levels<Level>) } { Ok, Bad } { a: u64, b: u64 });
revision!(swapped { Stop { id: String }, Start { id: String }, Set(Levels<Level>) } { Ok, Bad } { a: u64, b: u64 });
revision!(removed { Start { id: String }, Stop { id: String }, Set(Levels<Level>) } { Ok } { a: u64, b: u64 });
revision!(inserted { Start { id: String }, Stop { id: String }, Set(Levels<Level>) } { Ok, Odd, Bad } { a: u64, b: u64 });
revision!(appended { Start { id: String }, Stop { id: String }, Set(Levels<Level>), End } { Ok, Bad, Odd } { a: u64, b: u64 });
revision!(new_field { Start { id: String }, Stop { id: String }, Set(Levels<Level>) } { Ok, Bad } { a: u64, b: u64, c: bool });
revision!(lost_field { Start { id: String }, Stop { id: String }, Set(Levels<Level>) } { Ok, Bad } { a: u64 });
revision!(reordered { Start { id: String }, Stop { id: String }, Set(Levels<Level>) } { Ok, Bad } { b: u64, a: u64 });
revision!(narrowed { Start { id: String }, Stop { id: String }, Set(Levels<Level>) } { Ok, Bad } { a: u32, b: u64 });

struct SampleFile {
    path: PathBuf,
    text: String,
    _dir: TempDir,
}

impl SampleFile {
    fn new(declare: impl FnOnce(&mut Samples)) -> SampleFile {
        let dir = TempDir::new().unwrap();
        let path = dir.path().join("samples.txt");
        check_file(&path, true, declare).unwrap();
        SampleFile { text: fs::read_to_string(&path).unwrap(), path, _dir: dir }
    }

    /// The check fails with and without the update switch, explains itself and leaves the file alone.
    #[track_caller]
    fn rejects(&self, declare: impl Fn(&mut Samples), expected: &str) {
        for update in [false, true] {
            let message = check_file(&self.path, update, &declare).unwrap_err();
            for part in [expected, "docs/internals/formats.md", "cluster version", "make upgrade-test"] {
                assert!(message.contains(part), "{part:?} is not in:\n{message}");
            }
            assert_eq!(fs::read_to_string(&self.path).unwrap(), self.text);
        }
    }
}

#[test]
fn every_nested_variant_gets_a_readable_sample() {
    let recorded = SampleFile::new(released::declare);
    let expected = r#"
sample: command / Start
value: Start {id: "id"}
bytes: 00026964

sample: command / Stop
value: Stop {id: "id"}
bytes: 01026964

sample: command / Set
value: Set([Some(Ok)])
bytes: 02010100

sample: command / Set.Bad
value: Set([Some(Bad)])
bytes: 02010101

sample: state
value: {a: 128u64, b: 129u64}
bytes: 80018101
"#;
    assert_eq!(recorded.text.strip_prefix(super::file::HEADER), Some(expected));
    assert_eq!(check_file(&recorded.path, false, released::declare), Ok(()));
}

#[test]
fn incompatible_changes_fail() {
    let recorded = SampleFile::new(released::declare);
    recorded.rejects(swapped::declare, "`command / Start` has another meaning");
    recorded.rejects(removed::declare, "`command / Set.Bad` cannot be read");
    recorded.rejects(inserted::declare, "`command / Set.Bad` has another meaning");
    recorded.rejects(new_field::declare, "`state` cannot be read");
    recorded.rejects(lost_field::declare, "`state` has another meaning");
    recorded.rejects(reordered::declare, "`state` has another meaning");
    recorded.rejects(narrowed::declare, "`state` has another meaning");
    recorded.rejects(|_| {}, "`state` is recorded, but nothing reads it any more");
}

#[test]
fn appended_variants_fail_until_their_samples_are_appended() {
    let SampleFile { path, text, _dir } = SampleFile::new(released::declare);
    let message = check_file(&path, false, appended::declare).unwrap_err();
    assert!(message.contains("`command / End` has no golden sample yet"), "{message}");
    assert!(message.contains("`command / Set.Odd` has no golden sample yet"), "{message}");
    assert_eq!(fs::read_to_string(&path).unwrap(), text);

    assert_eq!(check_file(&path, true, appended::declare), Ok(()));
    assert!(fs::read_to_string(&path).unwrap().starts_with(&text));
    assert_eq!(check_file(&path, false, appended::declare), Ok(()));
}

#[test]
fn a_changed_codec_fails() {
    let declare = |encode: fn(u16) -> [u8; 2], decode: fn([u8; 2]) -> u16| {
        move |samples: &mut Samples| {
            samples.example("number", &1, |n| encode(*n), |bytes| bytes.try_into().map(decode));
        }
    };
    let recorded = SampleFile::new(declare(u16::to_le_bytes, u16::from_le_bytes));
    recorded.rejects(declare(u16::to_be_bytes, u16::from_be_bytes), "`number` has other bytes");
    recorded.rejects(declare(u16::to_le_bytes, u16::from_be_bytes), "`number` decodes to another value");

    let recorded = SampleFile::new(|samples| samples.readable("salted", &[1, 7], |bytes| bytes[1] == 7));
    recorded.rejects(|samples| samples.readable("salted", &[7, 2], |bytes| bytes[0] == 7), "cannot be read");
}

#[test]
fn changed_removed_and_new_constants_fail() {
    let code = "pub const A: u8 = 1;\nconst B_MAX: u8 = 9;\npub(crate) enum Op {\n    Put = 1,\n}\n";
    let edited =
        |from, to| move |samples: &mut Samples| samples.constants_in("kind", &code.replace(from, to));
    let recorded = SampleFile::new(|samples| samples.constants_in("kind", code));
    recorded.rejects(edited("u8 = 1", "u8 = 2"), "`kind / A` has another meaning");
    recorded.rejects(edited("Put = 1,", ""), "`kind / Op::Put` cannot be read");
    assert_eq!(check_file(&recorded.path, false, edited("9", "8")), Ok(()));
    let message = check_file(&recorded.path, false, edited("B_MAX", "B")).unwrap_err();
    assert!(message.contains("`kind / B` has no golden sample yet"), "{message}");
}

#[test]
fn undeclared_types_fail() {
    let code = "#[derive(Clone, Deserialize)]\n#[serde(bound = \"\")]\npub(super) struct A<T>(T);\n\
                #[derive(Clone)]\nstruct B;\n#[derive(\n    Deserialize,\n)]\nenum C {}\n";
    assert_eq!(source::serialized(code), ["A", "C"]);
    let recorded = SampleFile::new(released::declare);
    recorded.rejects(|samples| samples.require_types("model", &[]), "derives Deserialize, but has no golden");
    recorded.rejects(
        |samples| samples.require_implementors("model::level", "fmt::Display", &[]),
        "model::level::Level implements fmt::Display, but has no golden sample",
    );
}

#[test]
fn recursive_and_validating_types_have_values() {
    #[derive(Serialize, Deserialize)]
    struct Tree {
        children: Vec<Tree>,
        #[serde(deserialize_with = "zero")]
        offset: u32,
    }

    fn zero<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<u32, D::Error> {
        let offset = u32::deserialize(deserializer)?;
        if offset == 0 { Ok(0) } else { Err(serde::de::Error::custom("not zero")) }
    }

    let recorded = SampleFile::new(|samples| {
        samples.hint("Tree.offset", Hint::Number(0));
        samples.postcard::<Tree>("tree");
    });
    assert!(recorded.text.contains("value: {children: [{children: [], offset: 0u32}], offset: 0u32}"));
    recorded.rejects(|samples| samples.postcard::<Tree>("tree"), "not zero (at Tree.children > Tree.offset)");
}
