//! Sessions of the console. A cookie names the user, signed with a key that all members have. The server only keeps which
//! sessions have ended before their time. A new password ends all sessions of its user.
//! The cookie of an OpenID Connect user also has their groups, since no member stores them.

use super::{cookies, know_users, known};
use crate::reply::Reply;
use crate::state::Server;
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use catalog::User;
use engine::TaskError;
use engine::clock::wall;
use http::request::Parts;
use model::Time;
use ring::hmac;
use std::sync::Arc;

const NAME: &str = "farad-session";

const SECOND: Time = 1_000_000_000;

/// Time that a session lasts after the last page.
const IDLE_MAX: Time = 3600 * SECOND;

/// Time that it lasts at all.
pub const AGE_MAX: Time = 12 * 3600 * SECOND;

/// Time after which a page gets a new cookie.
const RENEWAL: Time = 300 * SECOND;

#[derive(Clone)]
pub struct Session {
    pub user: Arc<User>,
    /// Set for a user of the OpenID provider, who is unrelated to a stored user of the same name.
    external: Option<External>,
    /// Tells it apart from the other sessions of the user.
    pub(super) begun: Time,
    until: Time,
}

#[derive(Clone)]
struct External {
    issuer: String,
    groups: Vec<String>,
}

impl Session {
    pub fn begin(user: Arc<User>) -> Session {
        let now = wall();
        Session { user, external: None, begun: now, until: now + IDLE_MAX }
    }

    /// A session of a user of the OpenID provider, with the permissions that their groups have in the configuration.
    pub fn begin_external(server: &Server, name: &str, groups: Vec<String>) -> Session {
        let auth = &server.settings.auth;
        let user = Arc::new(auth.groups.user(name, &groups));
        let issuer = auth.oidc.as_ref().map(|oidc| oidc.issuer().to_owned()).unwrap_or_default();
        let external = Some(External { issuer, groups: auth.groups.relevant(groups) });
        Session { external, ..Session::begin(user) }
    }

    pub(super) fn is_external(&self) -> bool {
        self.external.is_some()
    }

    /// The session of a request, if it has a valid one.
    pub async fn of(server: &Server, parts: &Parts) -> Result<Option<Session>, Reply> {
        let token = cookies::get(parts, NAME);
        let (Some(key), Some(token)) = (server.engine.session_key(), token) else { return Ok(None) };
        let Some((name, groups)) = claimed(token) else { return Ok(None) };
        let unverified = match groups {
            Some(groups) => {
                know_users(server).await?;
                Some(Session::begin_external(server, &name, groups))
            }
            None => known(server, &name).await?.map(Session::begin),
        };
        let session = unverified.and_then(|session| session.verified(token, &key, wall()));
        Ok(session.filter(|session| !session.is_ended(server)))
    }

    /// This session with the times of `token`, if that is signed for its user and has not expired.
    fn verified(self, token: &str, key: &hmac::Key, now: Time) -> Option<Session> {
        let (text, tag) = token.rsplit_once('.')?;
        let mut times = text.split('.').map(str::parse);
        let (begun, until) = (times.next()?.ok()?, times.next()?.ok()?);
        let tag = BASE64_URL_SAFE_NO_PAD.decode(tag).ok()?;
        hmac::verify(key, self.signed(text).as_bytes(), &tag).ok()?;
        (now < until).then_some(Session { begun, until, ..self })
    }

    /// `BEGUN.UNTIL.NAME.TAG`, with `.GROUPS` before the tag for an external user.
    fn token(&self, key: &hmac::Key) -> String {
        let mut text =
            format!("{}.{}.{}", self.begun, self.until, BASE64_URL_SAFE_NO_PAD.encode(&*self.user.name));
        if let Some(External { groups, .. }) = &self.external {
            text.push('.');
            BASE64_URL_SAFE_NO_PAD.encode_string(serde_json::json!(groups).to_string(), &mut text);
        }
        let tag = hmac::sign(key, self.signed(&text).as_bytes());
        format!("{text}.{}", BASE64_URL_SAFE_NO_PAD.encode(tag))
    }

    /// The password hash or the issuer is signed but not sent, so that changing it ends the session.
    fn signed(&self, text: &str) -> String {
        match &self.external {
            Some(External { issuer, .. }) => format!("{text}\0{issuer}"),
            None => format!("{text}.{}", self.user.hash),
        }
    }

    /// The cookie after a login. Just after the first start, the key may not exist yet.
    pub async fn first_cookie(&self, server: &Server, is_secure: bool) -> Result<String, TaskError> {
        server.engine.make_subscription_key().await?;
        Ok(self.cookie(server, is_secure).unwrap_or_default())
    }

    /// The header that gives the browser the session. `None` while there is no key.
    pub fn cookie(&self, server: &Server, is_secure: bool) -> Option<String> {
        Some(cookie(&self.token(&server.engine.session_key()?), is_secure))
    }

    /// The session with more time, if that is due.
    pub fn renewed(&self) -> Option<Session> {
        let until = (wall() + IDLE_MAX).min(self.begun + AGE_MAX);
        (until >= self.until + RENEWAL).then(|| Session { until, ..self.clone() })
    }

    /// Somebody has logged out.
    pub fn is_ended(&self, server: &Server) -> bool {
        server.engine.catalog().is_session_ended(&self.user.name, self.begun)
    }

    /// Has no member take the cookie again.
    pub async fn end(&self, server: &Server) -> Result<(), TaskError> {
        server.engine.end_session(&self.user.name, self.begun, wall() - AGE_MAX).await
    }

    /// The header that has the browser forget the session.
    pub fn no_cookie() -> String {
        format!("{}; Max-Age=0", cookie("", false))
    }
}

/// The user and the groups that a token names, whoever has made it.
fn claimed(token: &str) -> Option<(String, Option<Vec<String>>)> {
    let decode = |part: &str| String::from_utf8(BASE64_URL_SAFE_NO_PAD.decode(part).ok()?).ok();
    match token.split('.').collect::<Vec<_>>()[..] {
        [_, _, name, _] => Some((decode(name)?, None)),
        [_, _, name, groups, _] => Some((decode(name)?, Some(serde_json::from_str(&decode(groups)?).ok()?))),
        _ => None,
    }
}

fn cookie(token: &str, is_secure: bool) -> String {
    cookies::set(NAME, token, console::url::ROOT, is_secure)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn user(hash: &str) -> Arc<User> {
        Arc::new(User { name: "ann.ö".into(), hash: hash.into(), admin: false, permissions: [].into() })
    }

    #[test]
    fn a_session_ends_with_its_time_its_user_and_the_password() {
        let key = |text: &str| hmac::Key::new(hmac::HMAC_SHA256, text.as_bytes());
        let token = Session { user: user("a"), external: None, begun: 100, until: 200 }.token(&key("k"));
        let read = |token: &str, secret: &str, now, hash: Option<&str>| {
            assert_eq!(claimed(token), Some(("ann.ö".to_owned(), None)));
            hash.and_then(|hash| Session::begin(user(hash)).verified(token, &key(secret), now)).is_some()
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
            assert!(Session::begin(user("a")).verified(token, &key("k"), 1).is_none(), "{token}");
        }
    }
}
