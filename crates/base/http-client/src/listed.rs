//! Accepts a server certificate that is itself in the CA file. By default, `openssl req -x509` marks a certificate as an
//! authority and names the host only in its common name, and webpki refuses both.

use crate::der::Fields;
use rustls::client::verify_server_name;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, Error, OtherError};

/// Reconsiders webpki's `refusal` of a listed certificate. The certificate must still be current and name the host.
pub fn verify(cert: &CertificateDer<'_>, host: &ServerName<'_>, refusal: Error) -> Result<(), Error> {
    // webpki checks the validity period before it reports either of these.
    if !is_marked_as_authority(&refusal) && !lacks_alternative_names(&refusal) {
        return Err(refusal);
    }

    match verify_server_name(&ParsedCertificate::try_from(cert)?, host) {
        Err(error) if lacks_alternative_names(&error) && has_common_name(cert, &host.to_str()) => Ok(()),
        verified => verified,
    }
}

pub fn is_marked_as_authority(error: &Error) -> bool {
    let Error::InvalidCertificate(CertificateError::Other(OtherError(why))) = error else { return false };
    matches!(why.downcast_ref(), Some(webpki::Error::CaUsedAsEndEntity))
}

pub fn lacks_alternative_names(error: &Error) -> bool {
    matches!(
        error,
        Error::InvalidCertificate(CertificateError::NotValidForNameContext { presented, .. }) if presented.is_empty()
    )
}

fn has_common_name(cert: &CertificateDer<'_>, host: &str) -> bool {
    Fields::of(cert).is_some_and(|fields| fields.has_common_name(host))
}
