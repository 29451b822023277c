//! The two browser requests of an OpenID Connect sign-on: leaving for the provider, and returning from it.

use api::guard::cookies;
use api::reply::Reply;
use api::{Call, pages};
use auth::oidc::{Attempt, CALLBACK, Oidc};
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use console_pages::login::Login;
use http::StatusCode;
use http::header::SET_COOKIE;

/// How long a user may take at the provider, in seconds.
const ATTEMPT_SECONDS: u32 = 900;

/// The longest address to return to that fits in a cookie.
const BACK_BYTES_MAX: usize = 2500;

/// GET /console/login/sso
pub async fn start(call: Call) -> Result<Reply, Reply> {
    let back = call.param("back");
    let back = pages::own_page(if back.len() <= BACK_BYTES_MAX { &back } else { "" });
    let attempt = Attempt::random();
    let url = provider(&call)?.authorization_url(&attempt, &call.base_url()).await;
    let url = url.map_err(|error| failed(&call, StatusCode::BAD_GATEWAY, back, &error))?;
    let value = format!("{}.{}", attempt.secret, BASE64_URL_SAFE_NO_PAD.encode(back));
    Ok(Reply::see_other(&url).header(SET_COOKIE, &cookie(&call, &attempt, &value, ATTEMPT_SECONDS)))
}

/// GET /console/login/callback
pub async fn finish(call: Call) -> Result<Reply, Reply> {
    let provider = provider(&call)?;
    let Some((attempt, back)) = attempt(&call) else {
        let why = "it took too long, or was started in another browser or at another address";
        return Err(failed(&call, StatusCode::FORBIDDEN, "", why));
    };
    let back = pages::own_page(&back);
    let reply = match sign_on(&call, provider, &attempt).await {
        Ok(session) => Reply::see_other(back).header(SET_COOKIE, &session),
        Err(error) => failed(&call, StatusCode::FORBIDDEN, back, &error),
    };
    Ok(reply.header(SET_COOKIE, &cookie(&call, &attempt, "", 0)))
}

/// Returns the session's cookie.
fn sign_on<'a>(
    call: &Call,
    provider: &'a Oidc,
    attempt: &'a Attempt,
) -> impl Future<Output = Result<String, String>> + use<'a> {
    // A call cannot be shared between threads, so the future must not borrow it.
    let [error, description, code] =
        ["error", "error_description", "code"].map(|name| call.param(name).to_string());
    let server = call.server.clone();
    let origin = call.base_url();
    let client = call.address();
    let is_secure = call.is_secure();

    async move {
        if !error.is_empty() {
            return Err(format!("the provider reported {error} {description}").trim_end().to_owned());
        }

        let identity = provider.identify(attempt, &origin, &code).await?;
        let groups = identity.describe_groups();
        let session = server.auth.begin_external_session(&identity.name, identity.groups.clone());
        let name = &*session.user.name;
        if !session.user.admin && session.user.permissions.is_empty() {
            return Err(format!("{name} is in no group that has a permission in [auth.groups]; {groups}"));
        }

        let token = server.auth.first_token(&session).await.map_err(|error| error.to_string())?;
        tracing::info!(service = "audit", user = name, %client, "single sign-on");
        Ok(cookies::set_session(&token, is_secure))
    }
}

fn provider(call: &Call) -> Result<&Oidc, Reply> {
    call.server.settings.auth.oidc.as_deref().ok_or_else(Reply::not_found)
}

/// Each attempt has its own cookie, so that links in several tabs return to their own pages.
fn cookie_name(state: &str) -> String {
    format!("farad-sso-{}", state.get(..12).unwrap_or_default())
}

fn cookie(call: &Call, attempt: &Attempt, value: &str, seconds: u32) -> String {
    let is_secure = call.is_secure();
    format!("{}; Max-Age={seconds}", cookies::set(&cookie_name(&attempt.state()), value, CALLBACK, is_secure))
}

/// The attempt of this browser that has the request's state, and the page to return to.
fn attempt(call: &Call) -> Option<(Attempt, String)> {
    let state = call.param("state");
    let (secret, back) = cookies::get(&call.parts, &cookie_name(&state))?.split_once('.')?;
    let attempt = Attempt { secret: secret.to_owned() };
    let back = String::from_utf8(BASE64_URL_SAFE_NO_PAD.decode(back).ok()?).ok()?;
    (attempt.state() == *state).then_some((attempt, back))
}

fn failed(call: &Call, status: StatusCode, back: &str, error: &str) -> Reply {
    tracing::warn!(client = %call.address(), error, "single sign-on failed");
    let problem = format!("Single sign-on failed: {error}.");
    pages::login(status, &Login { back, name: "", problem: Some(&problem), has_sso: true })
}
