//! Explains certificates that Go accepts and rustls does not, and how to replace them.

use crate::der::{Fields, values};
use crate::listed::{is_marked_as_authority, lacks_alternative_names};
use rustls::pki_types::{CertificateDer, alg_id};
use rustls::{AlertDescription, CertificateError, Error, OtherError};
use std::sync::Arc;

const RSA_BYTES_MIN: usize = 2048 / 8;

/// The object identifiers of SHA-1 with RSA, and with ECDSA.
const SHA_1: [&[u8]; 2] =
    [&[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x01, 0x05], &[0x2a, 0x86, 0x48, 0xce, 0x3d, 0x04, 0x01]];

const REMEDY: &str = "make a new one with `openssl req -x509 -newkey rsa:2048 -sha256 -nodes -days 365 -subj /CN=HOST \
    -addext subjectAltName=DNS:HOST -keyout HOST.key -out HOST.pem`, and to sign it with your authority, add \
    `-CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE`";

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Flaw {
    #[error("has an RSA key of fewer than 2048 bits, which is insecure")]
    ShortRsaKey,
    #[error("has a P-521 key, which is not supported")]
    P521Key,
    #[error("is signed with SHA-1, which is insecure")]
    Sha1Signature,
    #[error("has X.509 version 1, which cannot be verified")]
    Version1,
    #[error("has no subject alternative name")]
    NoAlternativeName,
    #[error("is marked as an authority (CA:TRUE), so it is trusted only if it is itself in the CA file")]
    Authority,
}

#[derive(Debug, thiserror::Error)]
#[error("{certificate} {flaw}; {REMEDY}")]
pub struct Unsupported {
    certificate: &'static str,
    flaw: Flaw,
}

impl Unsupported {
    /// Why the key of a certificate cannot be loaded, if the certificate shows it.
    pub fn own(cert: &CertificateDer<'_>) -> Option<Unsupported> {
        Some(Unsupported { certificate: "the certificate", flaw: key_flaw(&Fields::of(cert)?)? })
    }
}

/// Replaces the error of a server's verification by one that names the cause. `issuers` may have signed `cert`.
pub fn explain<'a>(
    error: Error,
    cert: &CertificateDer<'_>,
    mut issuers: impl Iterator<Item = &'a CertificateDer<'a>>,
) -> Error {
    let own_flaw = if lacks_alternative_names(&error) {
        Some(Flaw::NoAlternativeName)
    } else {
        flaw(cert).or(is_marked_as_authority(&error).then_some(Flaw::Authority))
    };

    let cause = if let Some(flaw) = own_flaw {
        Unsupported { certificate: "the server's certificate", flaw }
    } else if is_about_a_signature(&error)
        && let Some(flaw) = issuers.find_map(|issuer| key_flaw(&Fields::of(issuer)?))
    {
        Unsupported { certificate: "the certificate of the server's authority", flaw }
    } else {
        return error;
    };
    Error::Other(OtherError(Arc::new(cause)))
}

/// Adds the usual causes to the error of a server that ended the handshake, because TLS transmits no reason.
pub fn with_handshake_advice(error: String) -> String {
    if !error.ends_with(&Error::AlertReceived(AlertDescription::HandshakeFailure).to_string()) {
        return error;
    }
    format!(
        "{error}: the server requires a client certificate, offers only obsolete ciphers, or its certificate {}; \
         in that case, {REMEDY}",
        Flaw::P521Key
    )
}

fn is_about_a_signature(error: &Error) -> bool {
    matches!(
        error,
        Error::InvalidCertificate(
            CertificateError::BadSignature
                | CertificateError::UnsupportedSignatureAlgorithmContext { .. }
                | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. }
        )
    )
}

fn flaw(cert: &CertificateDer<'_>) -> Option<Flaw> {
    let fields = Fields::of(cert)?;
    if fields.is_version_1 {
        return Some(Flaw::Version1);
    }
    if SHA_1.contains(&values(fields.signature_algorithm).next()?) {
        return Some(Flaw::Sha1Signature);
    }
    key_flaw(&fields)
}

fn key_flaw(fields: &Fields<'_>) -> Option<Flaw> {
    let mut parts = values(fields.public_key);
    let algorithm = parts.next()?;
    if algorithm == &*alg_id::ECDSA_P521 {
        return Some(Flaw::P521Key);
    }
    if algorithm != &*alg_id::RSA_ENCRYPTION {
        return None;
    }

    // A bit string begins with its number of unused bits. The key in it is the modulus and the exponent.
    let key = values(parts.next()?.get(1..)?).next()?;
    let modulus = values(key).next()?;
    (modulus.len() < RSA_BYTES_MIN).then_some(Flaw::ShortRsaKey)
}
