//! The keys with which members authenticate each other and encrypt their connections.

use super::tls::{self, Configs, Tls};
use super::{ClearText, Error, secret_tls};
use ring::hmac;
use std::sync::Arc;

/// A shared secret, certificates, or both. Clones share them.
#[derive(Clone)]
pub struct Security {
    secret: Option<Arc<hmac::Key>>,
    keys: Keys,
    clear_text: ClearText,
}

/// The source of the keys for TLS.
#[derive(Clone)]
enum Keys {
    Secret(Arc<Configs>),
    Certificates(Arc<Tls>),
}

impl Security {
    /// An empty secret counts as none.
    ///
    /// # Errors
    /// [`Error::Unprotected`] with neither a secret nor TLS, and errors of the files.
    pub fn new(secret: Option<&str>, tls: Option<tls::TlsFiles>) -> Result<Security, Error> {
        let secret = secret.filter(|secret| !secret.is_empty());
        let keys = match (tls, secret) {
            (Some(files), _) => Keys::Certificates(Arc::new(tls::load(files)?)),
            (None, Some(secret)) => Keys::Secret(Arc::new(secret_tls::configs(secret).map_err(Error::Key)?)),
            (None, None) => return Err(Error::Unprotected),
        };
        Ok(Security {
            secret: secret.map(|secret| Arc::new(hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()))),
            keys,
            clear_text: ClearText::default(),
        })
    }

    /// Lets `clear_text` make exceptions to encryption. Members with certificates need none.
    #[must_use]
    pub fn with_clear_text(self, clear_text: ClearText) -> Security {
        if self.has_certificates() { self } else { Security { clear_text, ..self } }
    }

    /// Reads the certificates again immediately. New connections use them. If they cannot be used, the
    /// old ones stay. Without this call, changed files are noticed when a connection is made, at
    /// most every ten seconds.
    pub fn reload(&self) -> Result<(), Error> {
        match &self.keys {
            Keys::Secret(_) => Ok(()),
            Keys::Certificates(tls) => tls.reload(),
        }
    }

    pub(super) fn secret(&self) -> Option<&hmac::Key> {
        self.secret.as_deref()
    }

    pub(super) fn tls(&self) -> Arc<Configs> {
        match &self.keys {
            Keys::Secret(configs) => configs.clone(),
            Keys::Certificates(tls) => tls.current(),
        }
    }

    pub(super) fn has_certificates(&self) -> bool {
        matches!(self.keys, Keys::Certificates(_))
    }

    pub(super) fn clear_text(&self) -> &ClearText {
        &self.clear_text
    }
}

impl std::fmt::Debug for Security {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Security")
            .field("secret", &self.secret.is_some())
            .field("certificates", &self.has_certificates())
            .finish()
    }
}
