//! Checks the formats that have two encodings: that of version 5, and the current one of the crate `stored`.

use super::Samples;
use super::describe::describe;
use super::file::Sample;
use serde::{Deserialize, Serialize};
use std::fmt::Display;
use stored::Encoding;

impl Samples {
    /// Declares a type that may gain fields. Its recorded values must keep their meaning, and those of version 5 also their
    /// bytes. A value gets a sample in the current encoding only if version 5 cannot express it.
    pub fn versioned<T: Serialize + Deserialize<'static>, B: AsRef<[u8]>, E: Display>(
        &mut self,
        format: &str,
        encode: impl Fn(&T, Encoding) -> B,
        decode: impl Fn(&'static [u8]) -> Result<T, E>,
    ) {
        let encode = |value: &T, encoding| encode(value, encoding).as_ref().to_vec();
        let decode = |bytes: &[u8]| decode(bytes.to_vec().leak()).map_err(|error| error.to_string());
        let survives =
            |value: &T, bytes: &[u8]| decode(bytes).is_ok_and(|read| describe(&read) == describe(value));

        let mut new = Vec::new();
        let values = self.generator.values::<T>();
        for (name, value) in values.iter().flatten() {
            let sample = Sample {
                name: name.clone(),
                value: describe(value),
                bytes: encode(value, Encoding::Current),
            };
            if !survives(value, &sample.bytes) || sample.value.contains("Some(Some(") {
                self.problem(format, format!("loses information in MessagePack: {}", sample.value));
            }

            let released = encode(value, Encoding::Version5);
            if Encoding::of(&released) == Encoding::Current || !survives(value, &released) {
                new.push(sample);
            }
        }

        self.released(format, |value| encode(value, Encoding::Version5), decode);
        let reread = |old: &Sample| Ok(with_meaning(old, describe(&decode(&old.bytes)?)));
        self.compare(&format!("{format} in version 6"), values.map(|_| new), &reread);
    }

    /// Declares a format that gets no new samples. The recorded ones must keep their meaning and their bytes.
    pub fn released<T: Serialize, E: Display>(
        &mut self,
        format: &str,
        encode: impl Fn(&T) -> Vec<u8>,
        decode: impl Fn(&[u8]) -> Result<T, E>,
    ) {
        self.compare(format, Ok(Vec::new()), &|old| {
            let value = decode(&old.bytes).map_err(|error| error.to_string())?;
            Ok(Sample { bytes: encode(&value), ..with_meaning(old, describe(&value)) })
        });
    }
}

/// A recorded sample as it is read today. Added fields do not count as another meaning.
fn with_meaning(recorded: &Sample, description: String) -> Sample {
    if extends(&description, &recorded.value) {
        recorded.clone()
    } else {
        Sample { value: description, ..recorded.clone() }
    }
}

/// Whether a description has all names and values of a recorded one, in their order.
fn extends(description: &str, recorded: &str) -> bool {
    let mut present = words(description);
    words(recorded).all(|word| present.any(|other| other == word))
}

fn words(description: &str) -> impl Iterator<Item = &str> {
    description.split([' ', ',', ':', '(', ')', '[', ']', '{', '}']).filter(|word| !word.is_empty())
}

#[cfg(test)]
mod tests {
    use super::extends;

    #[test]
    fn a_value_may_gain_fields_but_not_lose_or_change_any() {
        let recorded = "Put {id: 1u8, now: 2u8}";
        assert!(extends("Put {id: 1u8, owner: None, now: 2u8}", recorded));
        for changed in ["Put {id: 1u8}", "Put {id: 2u8, now: 1u8}", "Put {key: 1u8, now: 2u8}"] {
            assert!(!extends(changed, recorded), "{changed}");
        }
    }
}
