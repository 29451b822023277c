//! Authentication of members by a shared secret, by certificates, or by both.

use super::Error;
use super::tls::{self, Configs, Tls};
use ring::hmac;
use std::sync::Arc;

/// At least one of the two is set. Clones share them.
#[derive(Clone)]
pub struct Security {
    secret: Option<Arc<hmac::Key>>,
    tls: Option<Arc<Tls>>,
}

impl Security {
    /// An empty secret counts as none.
    ///
    /// # Errors
    /// [`Error::Unprotected`] with neither a secret nor TLS, and errors of the files.
    pub fn new(secret: Option<&str>, tls: Option<tls::TlsFiles>) -> Result<Security, Error> {
        let secret = secret.filter(|secret| !secret.is_empty());
        if secret.is_none() && tls.is_none() {
            return Err(Error::Unprotected);
        }
        Ok(Security {
            secret: secret.map(|secret| Arc::new(hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()))),
            tls: tls.map(tls::load).transpose()?.map(Arc::new),
        })
    }

    /// Reads the certificates again immediately. New connections use them. If they cannot be used, the
    /// old ones stay. Without this call, changed files are noticed when a connection is made, at
    /// most every ten seconds.
    pub fn reload(&self) -> Result<(), Error> {
        self.tls.as_ref().map_or(Ok(()), |tls| tls.reload())
    }

    pub(super) fn secret(&self) -> Option<&hmac::Key> {
        self.secret.as_deref()
    }

    pub(super) fn tls(&self) -> Option<Arc<Configs>> {
        self.tls.as_ref().map(|tls| tls.current())
    }
}

impl std::fmt::Debug for Security {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Security")
            .field("secret", &self.secret.is_some())
            .field("tls", &self.tls.is_some())
            .finish()
    }
}
