//! Signed and encrypted packets.

use super::invalid;
use crate::Error;
use crate::error::shown;
use aes::Aes256;
use aes::cipher::{BlockCipherEncrypt, KeyInit};
use ring::{digest, hmac};
use std::collections::BTreeMap;
use std::fmt;

/// How a packet is protected, from weak to strong.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Security {
    #[default]
    None,
    Sign,
    Encrypt,
}

impl Security {
    /// Reads the key `security-level`.
    pub fn parse(text: &str) -> Option<Security> {
        match text {
            "none" => Some(Security::None),
            "sign" => Some(Security::Sign),
            "encrypt" => Some(Security::Encrypt),
            _ => None,
        }
    }

    pub(super) fn missing(self) -> Error {
        let must = if self == Security::Encrypt { "encrypted" } else { "signed" };
        Error::new(format!("the packet is not {must}, which security-level asks for"))
    }
}

/// Passwords by user.
#[derive(Clone, Default)]
pub struct Users(BTreeMap<String, String>);

impl fmt::Debug for Users {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_set().entries(self.0.keys()).finish()
    }
}

/// Why a packet is not trusted.
pub(super) enum Refusal {
    UnknownUser(String),
    Invalid(&'static str),
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Error {
        match refusal {
            Refusal::UnknownUser(user) => Error::new(format!("the auth-file has no user {}", shown(&user))),
            Refusal::Invalid(what) => invalid(what),
        }
    }
}

impl Users {
    /// Reads an `auth-file`: lines of `USER: PASSWORD`. A `#` begins a comment.
    pub fn parse(file: &str) -> Users {
        let lines = file.lines().filter(|line| !line.trim_start().starts_with('#'));
        let users = lines.filter_map(|line| line.split_once(':'));
        Users(users.map(|(user, password)| (user.trim().to_owned(), password.trim().to_owned())).collect())
    }

    fn password(&self, user: &[u8]) -> Result<&[u8], Refusal> {
        let user = String::from_utf8_lossy(user);
        let password = self.0.get(&*user).map(String::as_bytes);
        password.ok_or_else(|| Refusal::UnknownUser(user.into_owned()))
    }

    /// Checks a signature: HMAC-SHA256 of the user and the parts that follow.
    pub(super) fn verify(&self, signature: &[u8], signed: &[u8]) -> Result<(), Refusal> {
        let (tag, user) =
            signature.split_at_checked(32).ok_or(Refusal::Invalid("the signature is too short"))?;
        let key = hmac::Key::new(hmac::HMAC_SHA256, self.password(user)?);
        hmac::verify(&key, &[user, signed].concat(), tag)
            .map_err(|_| Refusal::Invalid("the signature is wrong: the passwords differ"))
    }

    /// Decrypts AES-256 in output feedback mode: length of the user, user, initial vector, and encrypted the SHA-1 of the
    /// parts and the parts.
    pub(super) fn decrypt(&self, part: &[u8]) -> Result<Vec<u8>, Error> {
        let split = || {
            let (length, rest) = part.split_first_chunk()?;
            let (user, rest) = rest.split_at_checked(u16::from_be_bytes(*length).into())?;
            let (vector, encrypted) = rest.split_first_chunk::<16>()?;
            (encrypted.len() >= digest::SHA1_OUTPUT_LEN).then_some((user, *vector, encrypted))
        };

        let (user, mut block, encrypted) =
            split().ok_or_else(|| invalid("an encrypted part is too short"))?;
        let key = digest::digest(&digest::SHA256, self.password(user)?);
        let cipher =
            Aes256::new_from_slice(key.as_ref()).map_err(|_| invalid("the key has a wrong length"))?;

        let mut plain = encrypted.to_vec();
        for chunk in plain.chunks_mut(block.len()) {
            cipher.encrypt_block((&mut block).into());
            for (byte, key) in chunk.iter_mut().zip(block) {
                *byte ^= key;
            }
        }

        let content = plain.split_off(digest::SHA1_OUTPUT_LEN);
        if digest::digest(&digest::SHA1_FOR_LEGACY_USE_ONLY, &content).as_ref() != plain {
            return Err(invalid("it cannot be decrypted: the passwords differ"));
        }
        Ok(content)
    }
}
