//! Reads the few parts of a certificate that webpki does not expose, or not for the certificates that it refuses.

use rustls::pki_types::CertificateDer;

/// The tag of the version field, which version 1 lacks.
const VERSION_TAG: u8 = 0xa0;
/// The object identifier 2.5.4.3.
const COMMON_NAME: [u8; 3] = [0x55, 4, 3];

/// The contents of a certificate's fields. Nothing about them is verified.
pub struct Fields<'a> {
    pub is_version_1: bool,
    pub signature_algorithm: &'a [u8],
    subject: &'a [u8],
    /// The key's algorithm, followed by the key.
    pub public_key: &'a [u8],
}

impl<'a> Fields<'a> {
    pub fn of(cert: &'a CertificateDer<'_>) -> Option<Fields<'a>> {
        let signed_part = values(values(cert).next()?).next()?;
        let is_version_1 = signed_part.first() != Some(&VERSION_TAG);

        let fields: Vec<&[u8]> = values(signed_part).skip(usize::from(!is_version_1)).collect();
        let [_serial, signature_algorithm, _issuer, _validity, subject, public_key, ..] = fields[..] else {
            return None;
        };
        Some(Fields { is_version_1, signature_algorithm, subject, public_key })
    }

    pub fn has_common_name(&self, host: &str) -> bool {
        // A subject is a list of sets of attributes, each an identifier and a value.
        values(self.subject).flat_map(values).any(|attribute| {
            let mut parts = values(attribute);
            parts.next().is_some_and(|id| id == COMMON_NAME)
                && parts.next().is_some_and(|name| name.eq_ignore_ascii_case(host.as_bytes()))
        })
    }
}

/// The contents of consecutive DER values, up to the first malformed one.
pub fn values(mut der: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let (length, rest) = match der {
            [_, length @ 0..=0x7f, rest @ ..] | [_, 0x81, length, rest @ ..] => (u16::from(*length), rest),
            [_, 0x82, high, low, rest @ ..] => (u16::from_be_bytes([*high, *low]), rest),
            _ => return None,
        };
        let (value, rest) = rest.split_at_checked(length.into())?;
        der = rest;
        Some(value)
    })
}
