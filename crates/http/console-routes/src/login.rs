//! Logging in and out.

use super::form::{Submission, back};
use super::{Page, PageRequest};
use api::Server;
use api::guard::{self, cookies, proxy_user};
use api::pages::{self, LOGIN};
use api::reply::Reply;
use auth::AuthError;
use console_pages::Place;
use console_pages::login::Login;
use http::StatusCode;
use http::header::SET_COOKIE;
use http::request::Parts;

pub fn show(server: &Server, request: &PageRequest) -> Page {
    let has_sso = server.settings.auth.oidc.is_some();
    let login = Login { back: request.query.get("back"), name: "", problem: None, has_sso };
    Page::new(Place::Other, "Log in", console_pages::login::form(&login))
}

impl Submission {
    pub async fn log_in(&self) -> Result<Reply, Reply> {
        let back = back(&self.form);
        let name = self.form.get("name");
        if !self.server.settings.auth.required {
            return Ok(Reply::see_other(back));
        }

        let auth = &self.server.auth;
        match auth.login(name, self.form.get("password"), self.client).await {
            Ok(user) => {
                let token = auth.first_token(&auth.begin_session(user)).await;
                let token = token
                    .map_err(|error| Reply::error(StatusCode::SERVICE_UNAVAILABLE, &error.to_string()))?;
                Ok(Reply::see_other(back).header(SET_COOKIE, &cookies::set_session(&token, self.is_secure)))
            }
            Err(error) => {
                let (status, problem) = match error {
                    // With 401, the browser would show its own password prompt.
                    AuthError::Unauthenticated(_) => {
                        (StatusCode::FORBIDDEN, "Incorrect user name or password.".to_owned())
                    }
                    other => {
                        let problem = other.to_string();
                        (Reply::from(other).status, problem)
                    }
                };

                let has_sso = self.server.settings.auth.oidc.is_some();
                Ok(pages::login(status, &Login { back, name, problem: Some(&problem), has_sso }))
            }
        }
    }
}

/// Ends the session on all members. The browser's cookie is deleted even if that fails.
pub async fn log_out(server: &Server, parts: &Parts) -> Reply {
    if matches!(proxy_user(server, parts), Ok(Some(_))) {
        return pages::anonymous(StatusCode::OK, "Log out", &console_pages::login::log_out_at_proxy());
    }

    let ended = match guard::session(server, parts).await {
        Ok(Some(session)) => server.auth.log_out(&session).await.map_err(|error| error.to_string()),
        Ok(None) => Ok(()),
        Err(error) => Err(error.to_string()),
    };

    let reply = match ended {
        Ok(()) => Reply::see_other(LOGIN),
        Err(error) => {
            let text = format!(
                "You are logged out in this browser, but the server could not record it: {error}. If someone may have a copy of your cookie, change your password: this ends all your sessions."
            );
            Reply::error(StatusCode::SERVICE_UNAVAILABLE, &text)
        }
    };
    reply.header(SET_COOKIE, &cookies::delete_session())
}
