//! Sessions of the console. A token names the user, signed with a key that all members have. The server only keeps which
//! sessions have ended before their time. A new password ends all sessions of its user.
//! The token of an OpenID Connect user also has their groups, since no member stores them.

use crate::authenticator::Authenticator;
use crate::error::AuthError;
use crate::settings::SessionLimits;
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use catalog::User;
use engine::TaskError;
use engine::clock::wall;
use model::Time;
use ring::hmac;
use std::sync::Arc;
use std::time::Duration;

/// A session gets a new token after 1/`RENEWALS` of its idle time.
const RENEWALS: Time = 12;

#[derive(Clone)]
pub struct Session {
    pub user: Arc<User>,
    /// Set for a user of the OpenID provider, who is unrelated to a stored user of the same name.
    external: Option<ExternalIdentity>,
    /// Distinguishes it from the other sessions of the user.
    pub begun: Time,
    until: Time,
}

#[derive(Clone)]
struct ExternalIdentity {
    issuer: String,
    groups: Vec<String>,
}

fn nanos(duration: Duration) -> Time {
    Time::try_from(duration.as_nanos()).unwrap_or(Time::MAX)
}

impl Authenticator {
    pub fn begin_session(&self, user: Arc<User>) -> Session {
        let begun = wall();
        Session { user, external: None, begun, until: self.idle_deadline(begun) }
    }

    /// A session of a user of the OpenID provider, with the permissions that their groups have in the configuration.
    pub fn begin_external_session(&self, name: &str, groups: Vec<String>) -> Session {
        let settings = &self.settings;
        let user = Arc::new(settings.groups.user(name, &groups));
        let issuer = settings.oidc.as_ref().map_or_default(|oidc| oidc.issuer().to_owned());
        let external = Some(ExternalIdentity { issuer, groups: settings.groups.relevant(groups) });
        Session { external, ..self.begin_session(user) }
    }

    /// `None` unless the token is valid.
    pub async fn session(&self, token: &str) -> Result<Option<Session>, AuthError> {
        let (Some(key), Some((name, groups))) = (self.engine.session_key(), claimed(token)) else {
            return Ok(None);
        };
        let unverified = match groups {
            Some(groups) => {
                self.engine.know_users().await.map_err(AuthError::unavailable)?;
                Some(self.begin_external_session(&name, groups))
            }
            None => self.user(&name).await?.map(|user| self.begin_session(user)),
        };
        let session = unverified.and_then(|session| session.verified(token, &key, wall()));

        // The lifetime may have been shortened since the token was signed.
        Ok(session.filter(|session| wall() < self.end_of_life(session.begun) && !self.is_logged_out(session)))
    }

    /// The token after a login. Just after the first start, the key may not exist yet.
    pub async fn first_token(&self, session: &Session) -> Result<String, TaskError> {
        self.engine.make_subscription_key().await?;
        Ok(self.engine.session_key().map_or_default(|key| session.token(&key)))
    }

    /// A token that lasts longer, if one is due.
    pub fn renewed_token(&self, session: &Session) -> Option<String> {
        let until = self.idle_deadline(session.begun);
        let is_due = until - session.until >= nanos(self.settings.sessions.idle) / RENEWALS;
        if !is_due {
            return None;
        }

        let key = self.engine.session_key()?;
        Some(Session { until, ..session.clone() }.token(&key))
    }

    pub fn is_logged_out(&self, session: &Session) -> bool {
        self.engine.catalog().is_session_ended(&session.user.name, session.begun)
    }

    /// No member accepts the session's tokens afterwards.
    pub async fn log_out(&self, session: &Session) -> Result<(), TaskError> {
        let expired_before = wall() - nanos(SessionLimits::LIFETIME_MAX);
        self.engine.end_session(&session.user.name, session.begun, expired_before).await
    }

    /// When a session ends at the latest.
    pub fn end_of_life(&self, begun: Time) -> Time {
        begun.saturating_add(nanos(self.settings.sessions.lifetime))
    }

    /// When a session ends unless it is used again.
    fn idle_deadline(&self, begun: Time) -> Time {
        wall().saturating_add(nanos(self.settings.sessions.idle)).min(self.end_of_life(begun))
    }
}

impl Session {
    pub fn is_external(&self) -> bool {
        self.external.is_some()
    }

    /// This session with the times of `token`, if that is signed for its user and has not expired.
    fn verified(self, token: &str, key: &hmac::Key, now: Time) -> Option<Session> {
        let (text, tag) = token.rsplit_once('.')?;
        let mut times = text.split('.').map(str::parse);
        let begun = times.next()?.ok()?;
        let until = times.next()?.ok()?;
        let tag = BASE64_URL_SAFE_NO_PAD.decode(tag).ok()?;
        hmac::verify(key, self.signed(text).as_bytes(), &tag).ok()?;
        (now < until).then_some(Session { begun, until, ..self })
    }

    /// `BEGUN.UNTIL.NAME.TAG`, with `.GROUPS` before the tag for an external user.
    fn token(&self, key: &hmac::Key) -> String {
        let mut text =
            format!("{}.{}.{}", self.begun, self.until, BASE64_URL_SAFE_NO_PAD.encode(&*self.user.name));
        if let Some(ExternalIdentity { groups, .. }) = &self.external {
            text.push('.');
            BASE64_URL_SAFE_NO_PAD.encode_string(serde_json::json!(groups).to_string(), &mut text);
        }
        let tag = hmac::sign(key, self.signed(&text).as_bytes());
        format!("{text}.{}", BASE64_URL_SAFE_NO_PAD.encode(tag))
    }

    /// The password hash or the issuer is signed but not sent, so that changing it ends the session.
    fn signed(&self, text: &str) -> String {
        match &self.external {
            Some(ExternalIdentity { issuer, .. }) => format!("{text}\0{issuer}"),
            None => format!("{text}.{}", self.user.hash),
        }
    }
}

/// The user and the groups that a token claims, without verifying it.
fn claimed(token: &str) -> Option<(String, Option<Vec<String>>)> {
    let decode = |part: &str| String::from_utf8(BASE64_URL_SAFE_NO_PAD.decode(part).ok()?).ok();
    match token.split('.').collect::<Vec<_>>()[..] {
        [_, _, name, _] => Some((decode(name)?, None)),
        [_, _, name, groups, _] => Some((decode(name)?, Some(serde_json::from_str(&decode(groups)?).ok()?))),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn session(hash: &str) -> Session {
        let user =
            Arc::new(User { name: "ann.ö".into(), hash: hash.into(), admin: false, permissions: [].into() });
        Session { user, external: None, begun: 100, until: 200 }
    }

    #[test]
    fn a_session_ends_with_its_time_its_user_and_the_password() {
        let key = |text: &str| hmac::Key::new(hmac::HMAC_SHA256, text.as_bytes());
        let token = session("a").token(&key("k"));
        let read = |token: &str, secret: &str, now, hash: Option<&str>| {
            assert_eq!(claimed(token), Some(("ann.ö".to_owned(), None)));
            hash.and_then(|hash| session(hash).verified(token, &key(secret), now)).is_some()
        };
        assert!(read(&token, "k", 199, Some("a")));

        for (secret, now, hash) in
            [("k", 200, Some("a")), ("k", 199, Some("b")), ("k", 199, None), ("l", 199, Some("a"))]
        {
            assert!(!read(&token, secret, now, hash), "{secret} {now} {hash:?}");
        }

        let longer = token.replacen("200", "900", 1);
        assert!(!read(&longer, "k", 199, Some("a")), "the time is signed");

        for token in ["", ".", "..", "1.2.3.4", "a.b.c.d"] {
            assert!(session("a").verified(token, &key("k"), 1).is_none(), "{token}");
        }
    }
}
