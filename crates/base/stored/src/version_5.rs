//! Translates between the current encoding and that of cluster versions 2 to 5, which is postcard.
//!
//! Postcard has only positions, so a crate keeps the [`Layouts`] of its released values in a JSON file, which never changes. The
//! live types are free to change: they are matched with a layout by the names of fields and variants.

mod layout;
mod read;
mod write;

use crate::{Error, HEADER};
use layout::Layout;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;

/// The layouts of stored values and of the types in them, by name.
pub struct Layouts(BTreeMap<String, Layout>);

impl Layouts {
    /// # Panics
    /// If the text is not a file of layouts.
    pub fn parse(json: &str) -> Layouts {
        Layouts(serde_json::from_str(json).expect("the layouts are valid"))
    }

    /// Takes one value of version 5 from the start of `input`, and returns it in the current encoding.
    pub fn upgrade(&self, name: &str, input: &mut &[u8]) -> Result<Vec<u8>, Error> {
        let value = self.read(self.get(name)?, input)?;
        let mut bytes = crate::buffer();
        rmpv::encode::write_value(&mut bytes, &value).expect("a vector accepts all bytes");
        Ok(bytes)
    }

    /// Translates the result of [`crate::encode`], and drops the fields that version 5 lacks. Returns `None` if version 5 lacks the
    /// whole layout or a variant. Such a value is only used once all members can read the current encoding.
    pub fn downgrade(&self, name: &str, current: &[u8]) -> Option<Vec<u8>> {
        let layout = self.0.get(name)?;
        let value = rmpv::decode::read_value(&mut current.strip_prefix(&HEADER)?).ok()?;
        let mut bytes = Vec::with_capacity(current.len());
        self.write(layout, &value, &mut bytes)?;
        Some(bytes)
    }

    /// Takes one value of version 5 from the start of `input`.
    pub fn take<T: DeserializeOwned>(&self, name: &str, input: &mut &[u8]) -> Result<T, Error> {
        crate::decode(&self.upgrade(name, input)?)
    }

    /// Encodes a value as version 5 does. See [`Self::downgrade`].
    pub fn encode<T: Serialize + ?Sized>(&self, name: &str, value: &T) -> Option<Vec<u8>> {
        self.downgrade(name, &crate::encode(value))
    }

    fn get(&self, name: &str) -> Result<&Layout, Error> {
        self.0.get(name).ok_or_else(|| Error::Version5(format!("version 5 has no {name}")))
    }
}

#[cfg(test)]
mod tests;
