//! Sessions of the console. A cookie names the user, signed with a key that all members have. The server only keeps which
//! sessions have ended before their time. A new password ends all sessions of its user.

use super::known;
use crate::reply::Reply;
use crate::state::Server;
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use catalog::User;
use engine::TaskError;
use engine::clock::wall;
use http::header::COOKIE;
use http::request::Parts;
use model::Time;
use ring::hmac;
use std::sync::Arc;

const NAME: &str = "farad-session";

const SECOND: Time = 1_000_000_000;

/// Time that a session lasts after the last page.
const IDLE_MAX: Time = 3600 * SECOND;

/// Time that it lasts at all.
const AGE_MAX: Time = 12 * 3600 * SECOND;

/// Time after which a page gets a new cookie.
const RENEWAL: Time = 300 * SECOND;

#[derive(Clone)]
pub struct Session {
    pub user: Arc<User>,
    /// Tells it apart from the other sessions of the user.
    begun: Time,
    until: Time,
}

impl Session {
    pub fn begin(user: Arc<User>) -> Session {
        let now = wall();
        Session { user, begun: now, until: now + IDLE_MAX }
    }

    /// The session of a request, if it has a valid one.
    pub async fn of(server: &Server, parts: &Parts) -> Result<Option<Session>, Reply> {
        let (Some(key), Some(token)) = (server.engine.session_key(), token(parts)) else { return Ok(None) };
        let Some(name) = name(token) else { return Ok(None) };
        let user = known(server, &name).await?;
        let session = user.and_then(|user| Session::read(token, &key, wall(), user));
        Ok(session.filter(|session| !session.is_ended(server)))
    }

    fn read(token: &str, key: &hmac::Key, now: Time, user: Arc<User>) -> Option<Session> {
        let (text, tag) = token.rsplit_once('.')?;
        let mut times = text.split('.').map(str::parse);
        let (begun, until) = (times.next()?.ok()?, times.next()?.ok()?);
        let tag = BASE64_URL_SAFE_NO_PAD.decode(tag).ok()?;
        hmac::verify(key, signed(text, &user).as_bytes(), &tag).ok()?;
        (now < until).then_some(Session { user, begun, until })
    }

    fn token(&self, key: &hmac::Key) -> String {
        let text =
            format!("{}.{}.{}", self.begun, self.until, BASE64_URL_SAFE_NO_PAD.encode(&*self.user.name));
        let tag = hmac::sign(key, signed(&text, &self.user).as_bytes());
        format!("{text}.{}", BASE64_URL_SAFE_NO_PAD.encode(tag))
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

fn token(parts: &Parts) -> Option<&str> {
    let cookies = parts.headers.get_all(COOKIE).iter().filter_map(|cookies| cookies.to_str().ok());
    let mut cookies =
        cookies.flat_map(|cookies| cookies.split(';')).filter_map(|one| one.trim().split_once('='));
    cookies.find(|(name, _)| *name == NAME).map(|(_, token)| token)
}

/// The user that a token names, whoever has made it.
fn name(token: &str) -> Option<String> {
    let name = token.split('.').nth(2)?;
    String::from_utf8(BASE64_URL_SAFE_NO_PAD.decode(name).ok()?).ok()
}

/// The hash of the password is signed with the text, and not sent.
fn signed(text: &str, user: &User) -> String {
    format!("{text}.{}", user.hash)
}

fn cookie(token: &str, is_secure: bool) -> String {
    let secure = if is_secure { "; Secure" } else { "" };
    format!("{NAME}={token}; Path=/console; HttpOnly; SameSite=Strict{secure}")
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
        let token = Session { user: user("a"), begun: 100, until: 200 }.token(&key("k"));
        let read = |token: &str, secret: &str, now, hash: Option<&str>| {
            assert_eq!(name(token).as_deref(), Some("ann.ö"));
            hash.and_then(|hash| Session::read(token, &key(secret), now, user(hash))).is_some()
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
            assert!(Session::read(token, &key("k"), 1, user("a")).is_none(), "{token}");
        }
    }
}
