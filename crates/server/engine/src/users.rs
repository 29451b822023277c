//! Users of the API, and the tokens with which InfluxDB sends points.

use crate::engine::Engine;
use crate::error::TaskError;
use catalog::{Command, User, UserPatch};
use model::Time;
use ring::hmac;
use std::time::{Duration, Instant};

/// The user name in the URLs of subscriptions, as in Kapacitor. The password is a token.
pub const SUBSCRIBER: &str = "~subscriber";

/// How long a login waits for a member that has just started to catch up.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);

const POLL_INTERVAL: Duration = Duration::from_millis(20);

impl Engine {
    /// Waits until this member knows which users and sessions were removed while it was down.
    pub async fn know_users(&self) -> Result<(), TaskError> {
        let begun = Instant::now();
        while !self.membership.has_caught_up() && !self.is_isolated() {
            if begun.elapsed() >= CATCH_UP_TIMEOUT {
                let text = "this server has just started, and does not know yet who may use it: try again in a few seconds, or ask another member";
                return Err(TaskError::Unavailable(text.to_owned()));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    pub async fn create_user(&self, user: User) -> Result<(), TaskError> {
        self.propose(Command::CreateUser { user }).await.map(|_| ())
    }

    pub async fn update_user(&self, name: &str, patch: UserPatch) -> Result<(), TaskError> {
        self.propose(Command::UpdateUser { name: name.into(), patch }).await.map(|_| ())
    }

    /// Deletes a user; a missing one is no error.
    pub async fn delete_user(&self, name: &str) -> Result<(), TaskError> {
        self.propose(Command::DeleteUser { name: name.into() }).await.map(|_| ())
    }

    /// Commits a key for the tokens of subscriptions, if there is none.
    pub async fn make_subscription_key(&self) -> Result<(), TaskError> {
        if self.catalog().subscription_key().is_some() {
            return Ok(());
        }
        let key = rand::random::<[u8; 32]>().to_vec();
        self.propose(Command::SetSubscriptionKey { key }).await.map(|_| ())
    }

    /// The token that allows writing to a database. `None` until there is a key.
    pub fn subscription_token(&self, database: &str) -> Option<String> {
        let tag = hmac::sign(&self.subscription_key()?, database.as_bytes());
        Some(tag.as_ref().iter().map(|byte| format!("{byte:02x}")).collect())
    }

    /// True if a token allows writing to a database. The comparison takes the same time for all wrong tokens.
    pub fn is_subscription_token(&self, token: &str, database: &str) -> bool {
        let byte = |at| u8::from_str_radix(token.get(at..at + 2)?, 16).ok();
        let tag: Option<Vec<u8>> = (0..token.len()).step_by(2).map(byte).collect();
        let verified = |key, tag: Vec<u8>| hmac::verify(&key, database.as_bytes(), &tag).is_ok();
        self.subscription_key().zip(tag).is_some_and(|(key, tag)| verified(key, tag))
    }

    /// The key that signs console sessions, valid on all members. `None` until [`Self::make_subscription_key`] was called in
    /// the cluster.
    pub fn session_key(&self) -> Option<hmac::Key> {
        // No database has such a name.
        let tag = hmac::sign(&self.subscription_key()?, b"\0sessions of the console");
        Some(hmac::Key::new(hmac::HMAC_SHA256, tag.as_ref()))
    }

    /// Ends a console session on all members. Sessions that began before `oldest` have expired.
    pub async fn end_session(&self, user: &str, begun: Time, oldest: Time) -> Result<(), TaskError> {
        self.propose(Command::EndSession { user: user.into(), begun, oldest }).await.map(|_| ())
    }

    fn subscription_key(&self) -> Option<hmac::Key> {
        self.catalog().subscription_key().map(|key| hmac::Key::new(hmac::HMAC_SHA256, key))
    }
}
