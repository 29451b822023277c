//! Logging in and out.

use super::form::{Sent, back};
use super::{Asked, Page};
use crate::guard::{Session, login, proxy_user};
use crate::pages::{self, LOGIN};
use crate::reply::{Content, Reply};
use crate::state::Server;
use console::login::Login;
use console::{Frame, Place};
use http::StatusCode;
use http::header::SET_COOKIE;
use http::request::Parts;

pub fn show(server: &Server, asked: &Asked) -> Page {
    let has_sso = server.settings.auth.oidc.is_some();
    let login = Login { back: asked.query.get("back"), name: "", problem: None, has_sso };
    Page::new(Place::Other, "Log in", console::login::form(&login))
}

impl Sent {
    pub async fn log_in(&self) -> Result<Reply, Reply> {
        let (back, name) = (back(&self.form), self.form.get("name"));
        if !self.server.settings.auth.required {
            return Ok(Reply::see_other(back));
        }
        match login(&self.server, name, self.form.get("password"), self.client).await {
            Ok(user) => {
                let cookie = Session::begin(user).first_cookie(&self.server, self.is_secure).await;
                let cookie = cookie
                    .map_err(|error| Reply::error(StatusCode::SERVICE_UNAVAILABLE, &error.to_string()))?;
                Ok(Reply::see_other(back).header(SET_COOKIE, &cookie))
            }
            Err(refusal) => {
                let (status, problem) = match refusal.status {
                    // With its own status, the browser would ask for a password by itself.
                    StatusCode::UNAUTHORIZED => {
                        (StatusCode::FORBIDDEN, "Incorrect user name or password.".to_owned())
                    }
                    other => (other, refusal.error_text()),
                };
                let has_sso = self.server.settings.auth.oidc.is_some();
                Ok(pages::login(status, &Login { back, name, problem: Some(&problem), has_sso }))
            }
        }
    }
}

/// Ends the session on all members. The browser forgets it whatever becomes of that.
pub async fn log_out(server: &Server, parts: &Parts) -> Reply {
    if matches!(proxy_user(server, parts), Ok(Some(_))) {
        let frame = Frame { title: "Log out", place: Place::Other, user: None, is_live: false };
        return Reply::new(
            StatusCode::OK,
            Content::Page,
            console::page(&frame, &console::login::log_out_at_proxy()),
        );
    }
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
