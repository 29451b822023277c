//! Logging in and out.

use super::form::{Sent, back};
use super::{Asked, Page};
use crate::guard::{Session, login};
use crate::pages::LOGIN;
use crate::reply::{Content, Reply};
use crate::state::Server;
use console::{Frame, Place};
use http::StatusCode;
use http::header::SET_COOKIE;
use http::request::Parts;

pub fn show(asked: &Asked) -> Page {
    Page::new(Place::Other, "Log in", console::login::login(asked.query.get("back"), None))
}

impl Sent {
    pub async fn log_in(&self) -> Result<Reply, Reply> {
        let back = back(&self.form);
        if !self.server.settings.auth.required {
            return Ok(Reply::see_other(back));
        }
        match login(&self.server, self.form.get("name"), self.form.get("password"), self.client).await {
            Ok(user) => {
                let made = self.server.engine.make_subscription_key().await;
                made.map_err(|error| Reply::error(StatusCode::SERVICE_UNAVAILABLE, &error.to_string()))?;
                let cookie = Session::begin(user).cookie(&self.server, self.is_secure);
                Ok(Reply::see_other(back).header(SET_COOKIE, &cookie.unwrap_or_default()))
            }
            Err(refusal) => {
                let (status, problem) = match refusal.status {
                    // With its own status, the browser would ask for a password by itself.
                    StatusCode::UNAUTHORIZED => {
                        (StatusCode::FORBIDDEN, "Incorrect user name or password.".to_owned())
                    }
                    other => (other, refusal.error_text()),
                };
                let frame = Frame { title: "Log in", place: Place::Other, user: None, is_live: false };
                let content = console::login::login(back, Some(&problem));
                Ok(Reply::new(status, Content::Page, console::page(&frame, &content)))
            }
        }
    }
}

/// Ends the session on all members. The browser forgets it whatever becomes of that.
pub async fn log_out(server: &Server, parts: &Parts) -> Reply {
    let ended = match Session::of(server, parts).await {
        Ok(Some(session)) => session.end(server).await.map_err(|error| error.to_string()),
        Ok(None) => Ok(()),
        Err(refusal) => Err(refusal.error_text()),
    };
    let reply = ended.map_or_else(
        |error| {
            let text = format!(
                "You are logged out in this browser, but the server could not record it: {error}. If someone may have a copy of your cookie, change your password: this ends all your sessions."
            );
            Reply::error(StatusCode::SERVICE_UNAVAILABLE, &text)
        },
        |()| Reply::see_other(LOGIN),
    );
    reply.header(SET_COOKIE, &Session::no_cookie())
}
