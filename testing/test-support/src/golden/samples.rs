//! Compares the formats that a test declares with the recorded samples, and collects what is wrong or missing.

use super::describe::describe;
use super::file::{Sample, hex};
use super::generate::{Generator, Hint};
use super::source;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt::Display;
use std::path::Path;

/// Separates the name of a format from the name of one of its samples.
const SEPARATOR: &str = " / ";

/// The samples of one file. Each method declares a format under a name, which must never change.
pub struct Samples {
    /// Recorded samples that no format has claimed yet.
    unclaimed: Vec<Sample>,
    formats: BTreeSet<String>,
    pub(super) generator: Generator,
    missing: Vec<Sample>,
    problems: Vec<String>,
}

impl Samples {
    pub(crate) fn new(recorded: Vec<Sample>) -> Samples {
        Samples {
            unclaimed: recorded,
            formats: BTreeSet::new(),
            generator: Generator::default(),
            missing: Vec::new(),
            problems: Vec::new(),
        }
    }

    /// Returns the problems and the missing samples.
    pub(crate) fn finish(mut self) -> (Vec<String>, Vec<Sample>) {
        for sample in std::mem::take(&mut self.unclaimed) {
            self.problem(&sample.name, "is recorded, but nothing reads it any more");
        }
        (self.problems, self.missing)
    }

    /// Constrains the generated values below a field, given as `Struct.field`, `Variant.field` or `Enum.Variant`.
    pub fn hint(&mut self, field: &'static str, hint: Hint) {
        self.generator.hints.push((field, hint));
    }

    /// Declares a type that is encoded with plain postcard.
    pub fn postcard<T: Serialize + Deserialize<'static>>(&mut self, format: &str) {
        let encode = |value: &T| postcard::to_vec(value).expect("the value can be encoded");
        self.generated(format, encode, postcard::from_bytes::<T>);
    }

    /// Declares a serde type with its codec. It needs a sample for each variant of each enum in it. Recorded bytes
    /// must decode to the recorded value, and that must encode to the same bytes.
    pub fn generated<T: Serialize + Deserialize<'static>, B: AsRef<[u8]>, E: Display>(
        &mut self,
        format: &str,
        encode: impl Fn(&T) -> B,
        decode: impl Fn(&'static [u8]) -> Result<T, E>,
    ) {
        let sample = |name: String, value: &T| Sample {
            name,
            value: describe(value),
            bytes: encode(value).as_ref().to_vec(),
        };

        let values = self.generator.values::<T>();
        let current =
            values.map(|values| values.into_iter().map(|(name, value)| sample(name, &value)).collect());
        self.compare(format, current, &|old| {
            // Decoded values may borrow from their bytes.
            let value = decode(old.bytes.clone().leak()).map_err(|error| error.to_string())?;
            Ok(sample(String::new(), &value))
        });
    }

    /// Declares one value of a hand-written codec. It must encode to the recorded bytes, and they must decode to a
    /// value that encodes to them again.
    pub fn example<T, B: AsRef<[u8]>, E: Display>(
        &mut self,
        name: &str,
        value: &T,
        encode: impl Fn(&T) -> B,
        decode: impl Fn(&[u8]) -> Result<T, E>,
    ) {
        let bytes = encode(value).as_ref().to_vec();
        self.bytes(name, &bytes);
        match decode(&bytes) {
            Ok(read) if encode(&read).as_ref() == bytes => {}
            Ok(_) => self.problem(name, "decodes to another value"),
            Err(error) => self.problem(name, format!("does not decode: {error}")),
        }
    }

    /// Declares bytes that must stay as they are, such as a key or a hash.
    pub fn bytes(&mut self, name: &str, bytes: &[u8]) {
        let current = Sample { name: String::new(), value: String::new(), bytes: bytes.to_vec() };
        self.compare(name, Ok(vec![current.clone()]), &|_| Ok(current.clone()));
    }

    /// Declares bytes that differ each time they are written, because of a random salt or nonce. `read` returns
    /// whether the recorded ones still have the expected content.
    pub fn readable(&mut self, name: &str, written: &[u8], read: impl Fn(&[u8]) -> bool) {
        let current = Sample { name: String::new(), value: String::new(), bytes: written.to_vec() };
        let reread =
            |old: &Sample| read(&old.bytes).then(|| old.clone()).ok_or("its content is lost".to_owned());
        self.compare(name, Ok(vec![current]), &reread);
    }

    /// Declares the kinds, versions and keys in a source file below `crates/`: its explicit enum discriminants, and
    /// its constants of type `u8`, `u16`, `u32` or bytes, except `*_MAX` and `*_MIN`.
    pub fn constants(&mut self, format: &str, file: &str) {
        self.constants_in(format, &source::read(Path::new(file)));
    }

    pub(crate) fn constants_in(&mut self, format: &str, code: &str) {
        let sample =
            |(name, value): (String, &str)| Sample { name, value: value.to_owned(), bytes: Vec::new() };
        let current: Vec<Sample> = source::constants(code).into_iter().map(sample).collect();
        if current.is_empty() {
            self.problem(format, "has no constants");
        }

        self.compare(format, Ok(current.clone()), &|old| {
            let same = current.iter().find(|new| full_name(format, &new.name) == old.name);
            same.cloned().ok_or("the constant is gone".to_owned())
        });
    }

    /// Requires that the formats declared so far contain every type in and below `module` that derives
    /// `Deserialize`. `except` has the paths of those that are neither stored nor sent in their own form.
    pub fn require_types(&mut self, module: &str, except: &[&str]) {
        let covered: Vec<&str> = self.generator.types.iter().chain(except).copied().collect();
        self.require(source::serialized_types(module), &covered, "derives Deserialize");
    }

    /// Requires that `covered` has the [`std::any::type_name`] of every implementor of a trait in and below `module`.
    pub fn require_implementors(&mut self, module: &str, of_trait: &str, covered: &[&str]) {
        self.require(source::implementors(module, of_trait), covered, &format!("implements {of_trait}"));
    }

    /// Reports something that needs a sample and is not declared.
    pub fn undeclared(&mut self, what: &str) {
        self.problems.push(format!("{what}, but has no golden sample: declare it in this test"));
    }

    fn require(&mut self, paths: Vec<String>, covered: &[&str], reason: &str) {
        assert!(!paths.is_empty(), "no type was found that {reason}");
        let covered: BTreeSet<String> = covered.iter().map(|name| source::plain(name)).collect();
        for path in paths.iter().filter(|path| !covered.contains(*path)) {
            self.undeclared(&format!("{path} {reason}"));
        }
    }

    /// Checks the recorded samples of a format, and notes those of `current` that are not recorded. `reread`
    /// decodes a sample with the current code.
    pub(super) fn compare(
        &mut self,
        format: &str,
        current: Result<Vec<Sample>, String>,
        reread: &dyn Fn(&Sample) -> Result<Sample, String>,
    ) {
        assert!(!format.contains(SEPARATOR), "the name {format:?} contains {SEPARATOR:?}");
        assert!(self.formats.insert(format.to_owned()), "{format:?} is declared twice");

        let belongs = |sample: &mut Sample| sample.name.split(SEPARATOR).next() == Some(format);
        let recorded: Vec<Sample> = self.unclaimed.extract_if(.., belongs).collect();
        let current = current.unwrap_or_else(|error| {
            self.problem(format, format!("has no valid generated value, give it a `hint`: {error}"));
            Vec::new()
        });
        let named = current.into_iter().map(|new| Sample { name: full_name(format, &new.name), ..new });
        let missing: Vec<Sample> =
            named.filter(|new| recorded.iter().all(|old| old.name != new.name)).collect();

        for old in recorded.iter().chain(&missing) {
            let changed =
                |what, was: &str, is: &str| format!("{what}\n    recorded: {was}\n    now:      {is}");
            let problem = match reread(old) {
                Err(error) => format!("cannot be read: {error}"),
                Ok(new) if new.value != old.value => changed("has another meaning", &old.value, &new.value),
                Ok(new) if new.bytes != old.bytes => {
                    changed("has other bytes", &hex(&old.bytes), &hex(&new.bytes))
                }
                Ok(_) => continue,
            };
            self.problem(&old.name, problem);
        }

        self.missing.extend(missing);
    }

    pub(super) fn problem(&mut self, name: &str, what: impl Display) {
        self.problems.push(format!("`{name}` {what}"));
    }
}

fn full_name(format: &str, sample: &str) -> String {
    if sample.is_empty() { format.to_owned() } else { format!("{format}{SEPARATOR}{sample}") }
}
