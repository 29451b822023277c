//! The bytes of a definition in cluster version 5, which are written until the version rises. Three fields follow those in
//! `version_5.json`: a marker for `keeps_watched`, the locality tag as plain text, and a marker with the placement.

use super::Definition;
use std::sync::LazyLock;
use stored::Error;
use stored::version_5::Layouts;

static LAYOUTS: LazyLock<Layouts> = LazyLock::new(|| Layouts::parse(include_str!("version_5.json")));

// Neither marker can occur in the UTF-8 of the tag.
const WATCHED_MARKER: u8 = 0xfe;
const PLACEMENT_MARKER: u8 = 0xff;

pub(super) fn write(definition: &Definition) -> Option<Vec<u8>> {
    let mut bytes = LAYOUTS.encode("Definition", definition)?;
    bytes.extend(definition.keeps_watched.then_some(WATCHED_MARKER));
    bytes.extend(definition.locality.as_deref().unwrap_or_default().as_bytes());
    if let Some(placement) = &definition.placement {
        bytes.push(PLACEMENT_MARKER);
        bytes.extend(LAYOUTS.encode("Placement", placement)?);
    }
    Some(bytes)
}

pub(super) fn read(mut bytes: &[u8]) -> Result<Definition, Error> {
    let definition = LAYOUTS.take("Definition", &mut bytes)?;
    let keeps_watched = bytes.first() == Some(&WATCHED_MARKER);

    let mut parts = bytes[usize::from(keeps_watched)..].splitn(2, |byte| *byte == PLACEMENT_MARKER);
    let tag = str::from_utf8(parts.next().unwrap_or_default());
    let tag = tag.map_err(|error| Error::Version5(error.to_string()))?;
    let placement = parts.next().map(|mut bytes| LAYOUTS.take("Placement", &mut bytes)).transpose()?;
    Ok(Definition { locality: (!tag.is_empty()).then(|| tag.into()), placement, keeps_watched, ..definition })
}
