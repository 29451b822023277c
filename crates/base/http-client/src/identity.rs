//! The certificate that Farad presents, as a server or as a client.

use crate::der::{Fields, values};
use crate::unsupported::Unsupported;
use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use std::sync::Arc;

/// Checks that the key belongs to the first certificate. Unlike rustls' own check, this accepts X.509 version 1:
/// whether to trust it is the peer's decision.
pub fn identity(
    chain: Vec<CertificateDer<'static>>,
    key: &PrivateKeyDer<'_>,
) -> Result<Arc<SingleCertAndKey>, String> {
    let cert = chain.first().ok_or("there is no certificate")?;
    let fields = Fields::of(cert).ok_or("the certificate is malformed")?;

    let key = any_supported_type(key).map_err(|error| match Unsupported::own(cert) {
        Some(cause) => cause.to_string(),
        None => error.to_string(),
    })?;

    if key.public_key().is_some_and(|public| values(&public).next() != Some(fields.public_key)) {
        return Err("the key belongs to another certificate".to_owned());
    }
    Ok(Arc::new(CertifiedKey::new(chain, key).into()))
}
