//! Checks requests to the API: credentials, permissions, and a line in the log for each change.

pub mod cookies;
mod credentials;

use crate::body;
use crate::host_access::Locality;
use crate::pages;
use crate::query;
use crate::reply::Reply;
use crate::state::Server;
use auth::{AuthError, Client, Session, permissions};
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use catalog::{Permission, User};
use credentials::Credentials;
use engine::SUBSCRIBER;
use engine::clock::wall;
use http::Method;
use http::request::Parts;
use model::Time;
use std::sync::Arc;
use std::time::Duration;

/// Paths to which InfluxDB sends the points of its subscriptions.
const SUBSCRIBED: [&str; 2] = ["/write", "/kapacitor/v1/write"];

/// How often the user of a streaming response is authorized again.
const REVOKED_CHECK: Duration = Duration::from_secs(1);

/// Marks the request of a single sign-on user. This server cannot see a change to their account, so a streaming
/// response ends at the latest when a session would.
#[derive(Clone, Copy)]
struct SignOn {
    at: Time,
}

/// Serves only local clients, because nobody has to log in while a password is reset.
pub async fn during_password_reset(
    State(server): State<Arc<Server>>,
    request: Request,
    next: Next,
) -> Response {
    let (parts, mut body) = request.into_parts();
    let client = parts.extensions.get::<Client>().cloned().unwrap_or_else(Client::unknown);
    let settings = &server.settings;
    let Locality::Remote(reason) = Locality::of(&parts, client.address(), &settings.auth, &settings.origins)
    else {
        return next.run(Request::from_parts(parts, body)).await;
    };

    body::drain_refused(&parts.headers, &mut body).await;
    let why = format!(
        "only local clients are served while admin-password is set without auth-enabled, and {reason}"
    );
    Reply::from(AuthError::Forbidden(why)).closing().into_response()
}

/// Lets a request through to its route when its user may make it.
pub async fn guard(State(server): State<Arc<Server>>, request: Request, next: Next) -> Response {
    let (mut parts, mut body) = request.into_parts();
    let client = parts.extensions.get::<Client>().cloned().unwrap_or_else(Client::unknown);
    let user = match admit(&server, &mut parts, &client).await {
        Ok(user) => user,
        Err(error) => {
            body::drain_refused(&parts.headers, &mut body).await;
            // Browsers send a password that they remember with every page, also when it is an old one.
            let needs_login =
                matches!(error, AuthError::Unauthenticated(_)) && pages::is_page(parts.uri.path());
            let reply = if needs_login { pages::log_in_first(&parts) } else { Reply::from(error) };
            return reply.closing().into_response();
        }
    };

    let path = parts.uri.path();
    let is_silent = permissions::resource(path) == permissions::WRITE
        || permissions::is_posted_query(&parts.method, path)
        || pages::is_typing(path);
    let audited = (!is_silent).then(|| (parts.method.clone(), path.to_owned()));
    let client = client.address();
    let session = parts.extensions.get::<Session>().cloned();
    let signed_on = parts.extensions.get::<SignOn>().copied();

    let mut response = next.run(Request::from_parts(parts, body)).await;
    let (Some(user), Some((method, path))) = (user, audited) else { return response };

    let Some(reply) = response.extensions_mut().get_mut::<Reply>() else { return response };
    if !method.is_safe() {
        let status = reply.status.as_u16();
        tracing::info!(service = "audit", user = &*user.name, %client, %method, path, status, "a user's change");
    }

    if reply.stream.is_some() {
        reply.end_stream_after(async move {
            let is_logged_out = || session.as_ref().is_some_and(|session| server.auth.is_logged_out(session));
            while !is_logged_out() && is_still_allowed(&server, &user, signed_on, &method, &path).await {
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
    signed_on: Option<SignOn>,
    method: &Method,
    path: &str,
) -> bool {
    if let Some(SignOn { at }) = signed_on {
        return wall() < server.auth.end_of_life(at);
    }
    // If the lookup fails, nothing is known to have changed, so the stream continues.
    let Ok(current) = server.auth.user(&user.name).await else { return true };
    current.is_some_and(|current| {
        current.hash == user.hash && permissions::check(&current, method, path).is_ok()
    })
}

/// Checks credentials and permissions. `None` is an anonymous client on a path that needs no login.
async fn admit(server: &Server, parts: &mut Parts, client: &Client) -> Result<Option<Arc<User>>, AuthError> {
    let is_page = pages::is_page(parts.uri.path());
    if is_page && pages::is_open_page(parts.uri.path()) {
        return Ok(None);
    }

    if let Some(user) = proxy_user(server, parts)? {
        parts.extensions.insert(SignOn { at: wall() });
        let method = if is_page { &Method::GET } else { &parts.method };
        return permit(client, Arc::new(user), method, parts.uri.path()).map(Some);
    }

    if is_page && let Some(session) = session(server, parts).await? {
        let user = session.user.clone();
        if session.is_external() {
            parts.extensions.insert(SignOn { at: session.begun });
        }
        parts.extensions.insert(session);
        return permit(client, user, &Method::GET, parts.uri.path()).map(Some);
    }

    let path = parts.uri.path();
    let credentials = match credentials::of(parts) {
        Ok(credentials) => credentials,
        Err(_) if is_health_path(path) || is_open_profile(server, path) => {
            return Ok(None);
        }
        Err(error) => return Err(AuthError::Unauthenticated(error)),
    };

    let user = match credentials {
        Credentials::Password { name, password } => {
            server.auth.login(&name, &password, client.address()).await?
        }
        Credentials::Bearer(token) => server.auth.bearer(&token).await?,
        Credentials::Subscription(token) => {
            return permit(client, subscriber(server, parts, &token)?, &parts.method, path).map(Some);
        }
    };

    // A page needs only read access here. A form's operation checks the permission of its API route.
    let user = permit(client, user, if is_page { &Method::GET } else { &parts.method }, path)?;
    if let Some(enterprise) = &server.settings.auth.enterprise
        && permissions::resource(path) == permissions::WRITE
    {
        enterprise.check_database(&user, &database(parts)).await?;
    }
    Ok(Some(user))
}

/// The user that a trusted proxy names. Its header from any other address is an error.
pub fn proxy_user(server: &Server, parts: &Parts) -> Result<Option<User>, AuthError> {
    let auth = &server.settings.auth;
    let (Some(proxy), Some(client)) = (&auth.proxy, parts.extensions.get::<Client>()) else {
        return Ok(None);
    };
    let user = proxy.user(&parts.headers, client.address(), &auth.groups);
    user.map_err(AuthError::Forbidden)
}

/// The session of a request, if it has a valid one.
pub async fn session(server: &Server, parts: &Parts) -> Result<Option<Session>, AuthError> {
    match cookies::get(parts, cookies::SESSION) {
        Some(token) => server.auth.session(token).await,
        None => Ok(None),
    }
}

/// The database that a request names. Empty if it names none.
fn database(parts: &Parts) -> String {
    let query = parts.uri.query().unwrap_or_default();
    let value = |key| query::get(query, key).unwrap_or_default();
    let without_policy = |key| value(key).split('/').next().unwrap_or_default().to_owned();
    match parts.uri.path() {
        "/api/v2/write" => without_policy("bucket"),
        "/api/v3/write_lp" => without_policy("db"),
        _ => value("db").into_owned(),
    }
}

pub(crate) fn is_health_path(path: &str) -> bool {
    matches!(path, "/health" | "/ready" | "/-/healthy" | "/-/ready")
}

fn is_open_profile(server: &Server, path: &str) -> bool {
    server.settings.auth.pprof_is_open && permissions::resource(path).starts_with("/debug/pprof/")
}

/// InfluxDB may write to the database that its token is for.
fn subscriber(server: &Server, parts: &Parts, token: &str) -> Result<Arc<User>, AuthError> {
    let database = query::get(parts.uri.query().unwrap_or_default(), "db").unwrap_or_default();
    // Other routes for points name their database in another way.
    let writes = parts.method == Method::POST && SUBSCRIBED.contains(&parts.uri.path());
    if !writes || !server.engine.is_subscription_token(token, &database) {
        return Err(AuthError::unauthenticated("invalid subscription token"));
    }
    let permissions = [Permission::WritePoints].into();
    Ok(Arc::new(User { name: SUBSCRIBER.into(), hash: String::new(), admin: false, permissions }))
}

/// Checks the user's permissions. The user is recorded even if they fail, for the log and so that logging out works.
fn permit(client: &Client, user: Arc<User>, method: &Method, path: &str) -> Result<Arc<User>, AuthError> {
    client.set_user(user.clone());
    let checked = permissions::check(&user, method, path).map_err(|error| {
        if pages::is_page(path) {
            format!("{} may not use the console: this needs the permission read_api or on_call", user.name)
        } else {
            error
        }
    });
    checked.map(|()| user).map_err(AuthError::Forbidden)
}
