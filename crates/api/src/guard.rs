//! Checks requests to the API: credentials, permissions, and a line in the log for each change.

pub mod cookies;
mod session;

pub use session::Session;

use crate::auth::credentials::{self, Credentials};
use crate::auth::{Client, permissions, refusal, token, unauthorized, unavailable};
use crate::body;
use crate::pages;
use crate::query;
use crate::reply::Reply;
use crate::state::Server;
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use catalog::{Permission, User};
use engine::clock::wall;
use engine::{SUBSCRIBER, TaskError};
use http::request::Parts;
use http::{Method, StatusCode};
use model::Time;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

/// The administrator that `[auth] admin-password` makes.
const FIRST_ADMIN: &str = "admin";

/// Paths to which InfluxDB sends the points of its subscriptions.
const SUBSCRIBED: [&str; 2] = ["/write", "/kapacitor/v1/write"];

const RETRY: Duration = Duration::from_secs(1);

/// Interval at which the user of an answer that goes on is checked again.
const REVOKED_CHECK: Duration = Duration::from_secs(1);

/// Marks the request of a single sign-on user. This server cannot see a change to their account, so a streaming
/// response ends at the latest when a session would.
#[derive(Clone, Copy)]
struct SignedOn {
    at: Time,
}

/// Lets a request through to its route when its user may make it.
pub async fn guard(State(server): State<Arc<Server>>, request: Request, next: Next) -> Response {
    let (mut parts, mut body) = request.into_parts();
    let client = parts.extensions.get::<Client>().cloned().unwrap_or_else(Client::unknown);
    let user = match admit(&server, &mut parts, &client).await {
        Ok(user) => user,
        Err(reply) => {
            body::drain_unasked(&parts.headers, &mut body).await;
            // Browsers send a password that they remember with every page, also when it is an old one.
            let asks = reply.status == StatusCode::UNAUTHORIZED && pages::is_page(parts.uri.path());
            let reply = if asks { pages::log_in_first(&parts) } else { reply };
            return reply.closing().into_response();
        }
    };
    let path = parts.uri.path();
    let is_silent = permissions::resource(path) == permissions::WRITE || pages::is_typing(path);
    let place = (!is_silent).then(|| (parts.method.clone(), path.to_owned()));
    let (client, session) = (client.address(), parts.extensions.get::<Session>().cloned());
    let signed_on = parts.extensions.get::<SignedOn>().copied();
    let mut response = next.run(Request::from_parts(parts, body)).await;
    let (Some(user), Some((method, path))) = (user, place) else { return response };
    let Some(reply) = response.extensions_mut().get_mut::<Reply>() else { return response };
    if !method.is_safe() {
        let status = reply.status.as_u16();
        tracing::info!(service = "audit", user = &*user.name, %client, %method, path, status, "a user's change");
    }
    if reply.stream.is_some() {
        reply.end_stream_after(async move {
            let is_over = || session.as_ref().is_some_and(|session| session.is_ended(&server));
            while !is_over() && is_still_allowed(&server, &user, signed_on, &method, &path).await {
                tokio::time::sleep(REVOKED_CHECK).await;
            }
        });
    }
    response
}

/// False once the user is gone, has another password or has lost the permission.
async fn is_still_allowed(
    server: &Server,
    user: &User,
    signed_on: Option<SignedOn>,
    method: &Method,
    path: &str,
) -> bool {
    if let Some(SignedOn { at }) = signed_on {
        return wall() < at + session::AGE_MAX;
    }
    // Without an answer nothing is known to have changed.
    let Ok(now) = known(server, &user.name).await else { return true };
    now.is_some_and(|now| now.hash == user.hash && permissions::check(&now, method, path).is_ok())
}

/// Checks credentials and permissions. `None` is somebody unknown who may ask for the health.
async fn admit(server: &Server, parts: &mut Parts, client: &Client) -> Result<Option<Arc<User>>, Reply> {
    let is_page = pages::is_page(parts.uri.path());
    if is_page && pages::is_open_page(parts.uri.path()) {
        return Ok(None);
    }
    if let Some(user) = proxy_user(server, parts)? {
        parts.extensions.insert(SignedOn { at: wall() });
        let method = if is_page { &Method::GET } else { &parts.method };
        return permit(client, Arc::new(user), method, parts.uri.path()).map(Some);
    }
    if is_page && let Some(session) = Session::of(server, parts).await? {
        let user = session.user.clone();
        if session.is_external() {
            parts.extensions.insert(SignedOn { at: session.begun });
        }
        parts.extensions.insert(session);
        return permit(client, user, &Method::GET, parts.uri.path()).map(Some);
    }
    let path = parts.uri.path();
    let credentials = match credentials::of(parts) {
        Ok(credentials) => credentials,
        Err(_)
            if matches!(path, "/health" | "/ready" | "/-/healthy" | "/-/ready")
                || is_open_profile(server, path) =>
        {
            return Ok(None);
        }
        Err(error) => return Err(unauthorized(&error)),
    };
    let user = match credentials {
        Credentials::Password { name, password } => login(server, &name, &password, client.address()).await?,
        Credentials::Bearer(token) => {
            let now = wall() / 1_000_000_000;
            let name = token::user_of(&token, &server.settings.auth.shared_secret, now)
                .map_err(|error| unauthorized(&error))?;
            known(server, &name).await?.ok_or_else(|| unauthorized("no user exists"))?
        }
        Credentials::Subscription(token) => {
            return permit(client, subscriber(server, parts, &token)?, &parts.method, path).map(Some);
        }
    };
    // What a page changes is permitted with the call of the API that it stands for.
    let user = permit(client, user, if is_page { &Method::GET } else { &parts.method }, path)?;
    if let Some(enterprise) = &server.settings.auth.enterprise {
        enterprise.check_database(&user, parts).await?;
    }
    Ok(Some(user))
}

/// The user that a trusted proxy names. Its header from any other address is an error.
pub fn proxy_user(server: &Server, parts: &Parts) -> Result<Option<User>, Reply> {
    let auth = &server.settings.auth;
    let (Some(proxy), Some(client)) = (&auth.proxy, parts.extensions.get::<Client>()) else {
        return Ok(None);
    };
    let user = proxy.user(&parts.headers, client.address(), &auth.groups);
    user.map_err(|error| refusal(StatusCode::FORBIDDEN, &error))
}

/// True if the user of a page may make a call of the API. Without users, everybody may.
pub fn may_call(server: &Server, user: Option<&User>, method: &Method, path: &str) -> Result<(), Reply> {
    let checked = match user {
        Some(user) => permissions::check(user, method, path),
        None if server.settings.auth.required => Err("log in first".to_owned()),
        None => Ok(()),
    };
    checked.map_err(|error| refusal(StatusCode::FORBIDDEN, &error))
}

fn is_open_profile(server: &Server, path: &str) -> bool {
    server.settings.auth.pprof_is_open && permissions::resource(path).starts_with("/debug/pprof/")
}

pub async fn login(server: &Server, name: &str, password: &str, client: IpAddr) -> Result<Arc<User>, Reply> {
    if name.is_empty() {
        return Err(unauthorized("username required"));
    }
    let mut user = known(server, name).await?;
    let enterprise = server.settings.auth.enterprise.as_deref();
    let verify = async |user: Option<&User>| server.passwords.verify(user, name, password, client).await;
    let checked = enterprise.and_then(|enterprise| enterprise.checked(name));
    let mut verified = verify(checked.as_deref().or(user.as_deref())).await;
    if let (Some(enterprise), Some(_), Ok(false)) = (enterprise, &user, &verified)
        && let Some(renewed) = enterprise.renewed(name, password, &server.passwords).await?
    {
        verified = verify(Some(&renewed)).await;
        user = known(server, name).await?;
    }
    match verified.map(|is_right| user.filter(|_| is_right)) {
        Ok(Some(user)) => Ok(user),
        Ok(None) => Err(unauthorized("authorization failed")),
        Err(busy) => {
            let text = "too many concurrent failed logins: check the password, and try again later";
            Err(refusal(StatusCode::TOO_MANY_REQUESTS, text).retry_after(busy.retry_after))
        }
    }
}

async fn know_users(server: &Server) -> Result<(), Reply> {
    server.engine.know_users().await.map_err(|error| unavailable(&error.to_string()))
}

/// The user of this name, the same on all members. A member that does not know the users of its cluster yet says so.
async fn known(server: &Server, name: &str) -> Result<Option<Arc<User>>, Reply> {
    know_users(server).await?;
    if let Some(enterprise) = &server.settings.auth.enterprise {
        return enterprise.user(name).await;
    }
    let find = || server.engine.catalog().user(name).cloned();
    if let Some(user) = find() {
        return Ok(Some(user));
    }
    let ready = server.engine.ready().await;
    ready.map_err(|error| unavailable(&error.to_string()))?;
    Ok(find())
}

/// InfluxDB may write to the database that its token is for.
fn subscriber(server: &Server, parts: &Parts, token: &str) -> Result<Arc<User>, Reply> {
    let database = query::get(parts.uri.query().unwrap_or_default(), "db").unwrap_or_default();
    // Other routes for points name their database in another way.
    let writes = parts.method == Method::POST && SUBSCRIBED.contains(&parts.uri.path());
    if !writes || !server.engine.is_subscription_token(token, &database) {
        return Err(unauthorized("invalid subscription token"));
    }
    let permissions = [Permission::WritePoints].into();
    Ok(Arc::new(User { name: SUBSCRIBER.into(), hash: String::new(), admin: false, permissions }))
}

/// Checks the user's permissions. The user is recorded even if they fail, for the log and so that logging out works.
fn permit(client: &Client, user: Arc<User>, method: &Method, path: &str) -> Result<Arc<User>, Reply> {
    client.set_user(user.clone());
    let checked = permissions::check(&user, method, path).map_err(|error| match pages::is_page(path) {
        true => {
            format!("{} may not use the console: this needs the permission read_api or on_call", user.name)
        }
        false => error,
    });
    checked.map(|()| user).map_err(|error| refusal(StatusCode::FORBIDDEN, &error))
}

/// Creates what logins need. It cannot be created later, when quorum is lost.
pub async fn prepare_logins(server: Arc<Server>) {
    make_first_admin(server.clone()).await;
    while server.engine.ready().await.is_err() || server.engine.make_subscription_key().await.is_err() {
        tokio::time::sleep(RETRY).await;
    }
}

/// Makes the first administrator, when there is none and the configuration has a password.
async fn make_first_admin(server: Arc<Server>) {
    let settings = &server.settings.auth;
    if settings.enterprise.is_some() || settings.admin_password.is_empty() && settings.groups.has_admin() {
        return;
    }
    loop {
        if server.engine.ready().await.is_ok() {
            if server.engine.catalog().users().any(|user| user.admin) {
                return;
            }
            if settings.admin_password.is_empty() {
                return tracing::warn!("no administrator exists: set [auth] admin-password and restart");
            }
            let hash = server.passwords.hash(&settings.admin_password).await;
            let user = User { name: FIRST_ADMIN.into(), hash, admin: true, permissions: [].into() };
            match server.engine.create_user(user).await {
                Ok(()) => return tracing::info!(user = FIRST_ADMIN, "created the first administrator"),
                Err(TaskError::Invalid(error)) => {
                    // Usually another member was faster.
                    return tracing::info!(
                        user = FIRST_ADMIN,
                        error,
                        "did not create the first administrator"
                    );
                }
                Err(error) => tracing::warn!(%error, "cannot create the first administrator; retrying"),
            }
        }
        tokio::time::sleep(RETRY).await;
    }
}
