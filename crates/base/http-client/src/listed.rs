//! Accepts a server certificate that is itself in the CA file. By default, `openssl req -x509` marks a certificate as an
//! authority and names the host only in its common name, and webpki refuses both.

use rustls::client::verify_server_name;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, Error, OtherError};

/// The object identifier 2.5.4.3.
const COMMON_NAME: [u8; 3] = [0x55, 4, 3];

/// Reconsiders webpki's `refusal` of a listed certificate. The certificate must still be current and name the host.
pub fn verify(cert: &CertificateDer<'_>, host: &ServerName<'_>, refusal: Error) -> Result<(), Error> {
    // webpki checks the validity period before it reports either of these.
    let is_excused = match &refusal {
        Error::InvalidCertificate(CertificateError::Other(OtherError(why))) => {
            matches!(why.downcast_ref(), Some(webpki::Error::CaUsedAsEndEntity))
        }
        other => lacks_alternative_names(other),
    };

    if !is_excused {
        return Err(refusal);
    }

    match verify_server_name(&ParsedCertificate::try_from(cert)?, host) {
        Err(error) if lacks_alternative_names(&error) && has_common_name(cert, &host.to_str()) => Ok(()),
        verified => verified,
    }
}

fn lacks_alternative_names(error: &Error) -> bool {
    matches!(
        error,
        Error::InvalidCertificate(CertificateError::NotValidForNameContext { presented, .. }) if presented.is_empty()
    )
}

fn has_common_name(cert: &CertificateDer<'_>, host: &str) -> bool {
    let Ok(cert) = webpki::EndEntityCert::try_from(cert) else { return false };
    // A subject is a list of sets of attributes, each an identifier and a value.
    values(cert.subject()).flat_map(values).any(|attribute| {
        let mut parts = values(attribute);
        parts.next().is_some_and(|id| id == COMMON_NAME)
            && parts.next().is_some_and(|name| name.eq_ignore_ascii_case(host.as_bytes()))
    })
}

/// The contents of consecutive DER values, up to the first malformed one.
fn values(mut der: &[u8]) -> impl Iterator<Item = &[u8]> {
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
