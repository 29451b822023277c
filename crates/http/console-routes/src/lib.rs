//! The console's routes. They gather the data that the crate `console-pages` renders, and carry out forms with the operations of `api`.

mod act;
mod alert;
mod alerts;
mod banner;
mod cluster;
mod complete;
mod firing;
mod form;
mod history;
mod host;
mod login;
mod noisy;
mod notices;
mod receivers;
mod routing;
mod rule;
mod rule_group;
mod script;
mod search;
mod setup;
mod silences;
mod sso;
mod start;
mod tables;
mod targets;
mod task_state;
mod tasks;
mod templates;
mod threshold;
mod trial;
mod variables;
mod why;

use api::guard::cookies;
use api::pages::{CHECK, COMPLETE, LOGOUT};
use api::reply::{Content, Reply};
use api::{Call, Route, Server, query};
use auth::Session;
use banner::Banner;
use catalog::User;
use console_pages::url::Query;
use console_pages::{Frame, Html, Place};
use form::Submission;
use http::header::{ACCEPT, SET_COOKIE};
use http::{Method, StatusCode};
use std::sync::Arc;
use std::time::Duration;

/// How long a page, and a request for the banner alone, wait for current notices.
const PAGE_PATIENCE: Duration = Duration::from_millis(10);
const BANNER_PATIENCE: Duration = Duration::from_secs(5);

/// The routes for one server.
pub fn routes() -> Vec<Route> {
    let banner = Arc::new(Banner::default());
    let for_pages = banner.clone();
    let for_forms = banner;
    let show = move |call| show(call, for_pages.clone());

    vec![
        Route::new(Method::GET, "/", root),
        Route::new(Method::GET, "/console", show.clone()),
        Route::new(Method::GET, "/console/", show),
        Route::new(Method::POST, "/console/", move |call| act(call, for_forms.clone())),
        Route::new(Method::GET, "/console/login/sso", sso::start),
        Route::new(Method::GET, "/console/login/callback", sso::finish),
    ]
}

/// A request for a console page.
#[derive(Clone)]
struct PageRequest {
    /// The parts of the path below `/console`.
    path: Vec<String>,
    query: Query,
    user: Option<Arc<User>>,
    may_change: bool,
    /// Where clients reach this server.
    address: String,
    /// The browser has the page already, and wants what has changed.
    is_update: bool,
    /// A link on another site led here, with the session's cookie.
    is_cross_site: bool,
    /// `None` on pages that need no login.
    notices: Option<Vec<console_pages::frame::Notice>>,
}

impl PageRequest {
    fn of(call: &Call, banner: &Banner) -> PageRequest {
        let user = call.user().cloned();
        let change = call.server.auth.authorize(user.as_deref(), &Method::POST, "/tasks");
        let path = call.path.strip_prefix("/console").unwrap_or_default();
        let query = query::pairs(call.query()).map(|(name, value)| (name.into_owned(), value.into_owned()));

        PageRequest {
            path: path.split('/').filter(|part| !part.is_empty()).map(str::to_owned).collect(),
            query: Query(query.collect()),
            may_change: change.is_ok(),
            user,
            address: call.base_url(),
            notices: (!api::pages::is_open_page(&call.path)).then(|| banner.last()),
            is_cross_site: call.parts.headers.get("sec-fetch-site").is_some_and(|site| site == "cross-site"),
            is_update: call.header(ACCEPT).contains("text/event-stream"),
        }
    }

    /// The number of the page of a long list, from 1.
    fn page(&self) -> usize {
        self.query.get("page").parse().unwrap_or(1).clamp(1, 1_000_000)
    }

    /// Whether the user may make a call of the API. `path` is below [`api_types::BASE`].
    fn may(&self, server: &Server, method: &Method, path: &str) -> bool {
        server.auth.authorize(self.user.as_deref(), method, path).is_ok()
    }

    fn user_name(&self) -> String {
        self.user.as_ref().map_or_else(String::new, |user| user.name.to_string())
    }
}

struct Page {
    title: String,
    place: Place,
    is_live: bool,
    content: Html,
}

impl Page {
    fn new(place: Place, title: &str, content: Html) -> Page {
        Page { title: title.to_owned(), place, is_live: false, content }
    }

    /// The page is kept up to date while it is open.
    fn live(self) -> Page {
        Page { is_live: true, ..self }
    }

    fn reply(&self, request: &PageRequest) -> Reply {
        let user = request.user.as_ref().map(|user| &*user.name);
        let frame = Frame { title: &self.title, place: self.place, user, is_live: self.is_live };
        Reply::new(
            StatusCode::OK,
            Content::Page,
            console_pages::frame::page_with_banner(&frame, request.notices.as_deref(), &self.content),
        )
    }
}

/// GET /
async fn root(_: Call) -> Reply {
    Reply::see_other(console_pages::url::ROOT)
}

/// GET /console and below
async fn show(call: Call, banner: Arc<Banner>) -> Reply {
    if let Some(file) = call.path.strip_prefix("/console/assets/") {
        return asset(file);
    }

    // Polling does not renew a session.
    if call.path == "/console/banner" {
        let notices = banner.get(BANNER_PATIENCE, notices::find(call.server.clone())).await;
        return Reply::new(
            StatusCode::OK,
            Content::Page,
            console_pages::frame::banner(&notices).into_string(),
        );
    }

    if !api::pages::is_open_page(&call.path) {
        banner.get(PAGE_PATIENCE, notices::find(call.server.clone())).await;
    }

    let request = PageRequest::of(&call, &banner);
    let renewed =
        call.parts.extensions.get::<Session>().and_then(|session| call.server.auth.renewed_token(session));
    let cookie = renewed.map(|token| cookies::set_session(&token, call.is_secure()));
    let cookie = cookie.unwrap_or_default();
    let first = page(&call.server, &request).await;

    // A page in place of events makes the browser notice that its session has ended.
    let reply = if request.is_update && first.as_ref().is_ok_and(|page| page.is_live) {
        let server = call.server.clone();
        call.server.live_pages.open(call.address(), move || {
            let server = server.clone();
            let request = request.clone();
            async move {
                let page = page(&server, &request).await.ok().filter(|page| page.is_live)?;
                Some(server.settings.prefix.added_to_page(page.content.into_string()))
            }
        })
    } else {
        first.map_or_else(|refusal| refusal, |page| page.reply(&request))
    };
    reply.header(SET_COOKIE, &cookie)
}

const FORM_BYTES_MAX: usize = 4 << 20;

/// POST below /console
async fn act(mut call: Call, banner: Arc<Banner>) -> Result<Reply, Reply> {
    let text = call.read_body(FORM_BYTES_MAX).await?;
    let text = String::from_utf8_lossy(&text);
    if call.path == CHECK {
        let engine = &call.server.engine;
        let task = engine.catalog().task(&call.param("task")).cloned();
        let vars = task.map_or_default(|task| task.vars.clone());
        let is_task = call.param("template").is_empty();
        return act::check(engine, is_task.then_some(&vars), &text).await;
    }

    if call.path == LOGOUT {
        return Ok(login::log_out(&call.server, &call.parts).await);
    }

    if call.path == COMPLETE {
        let at = call.param("at").parse().unwrap_or(usize::MAX);
        return Ok(complete::complete(&call.server.engine, &text, at).await);
    }

    let form = query::pairs(&text).map(|(name, value)| (name.into_owned(), value.into_owned()));
    let request = PageRequest::of(&call, &banner);
    let form = Query(form.collect());
    let is_on_call = match request.path.first().map(String::as_str) {
        Some("silence" | "end-silence" | "silences") => true,
        Some("alerts") => form.get("do") != "resolve",
        _ => false,
    };

    let client = call.address();
    let is_secure = call.is_secure();
    if is_on_call {
        call.prepare_on_call().await?;
    }

    let submission = Submission {
        server: call.server.clone(),
        actor: call.into_actor(),
        request,
        form,
        client,
        is_secure,
    };
    match submission.request.path.first().map(String::as_str) {
        Some("login") => submission.log_in().await,
        Some("alerts") => alerts::act(&submission).await,
        Some("silence" | "end-silence" | "silences") => silences::act(&submission).await,
        Some("receivers") => receivers::act(&submission).await,
        Some("setup") => setup::install(&submission).await,
        Some("tables") => tables::act(&submission).await,
        Some("threshold") => threshold::save(&submission).await,
        _ => submission.carry_out().await,
    }
}

fn asset(file: &str) -> Reply {
    use console_pages::frame::AssetKind::{Image, Script, Style};

    let found = file.split_once('/').and_then(|(version, name)| console_pages::asset(version, name));
    match found {
        Some((asset, true)) => {
            let kind = match asset.kind {
                Style => "text/css; charset=utf-8",
                Script => "text/javascript; charset=utf-8",
                Image => "image/svg+xml",
            };
            Reply::new(StatusCode::OK, Content::Asset(kind), asset.content)
        }
        // A page of another version of this server, in a cluster that is being upgraded: loading it again helps.
        Some((_, false)) | None => Reply::not_found(),
    }
}

async fn page(server: &Arc<Server>, request: &PageRequest) -> Result<Page, Reply> {
    // While this member is isolated, its current tasks and alerts are in a separate engine.
    let own = server;
    let server = &server.clone().for_reading();

    let path: Vec<&str> = request.path.iter().map(String::as_str).collect();
    match path[..] {
        [] if start::is_fresh(server) => start::start(server, request, None, None).await,
        [] => alerts::alerts(server, request).await,
        ["alert"] => alert::alert(server, request).await,
        ["history"] => history::history(server, request).await,
        ["host"] => host::host(server, request).await,
        ["threshold"] => threshold::show(server, request, None).await,
        ["noisy"] => noisy::noisy(server, request).await,
        ["why"] => Ok(why::why(server, request).await),
        ["targets"] => Ok(targets::targets(own, request).await),
        ["setup"] => setup::show(server, request, &Query::default(), None).await,
        ["silences", ..] => silences::show(server, request).await,
        ["receivers", ..] => receivers::show(server, request).await,
        ["routes"] => routing::show(server, request).await,
        ["tables", ..] => tables::show(server, request).await,
        ["tasks"] => tasks::tasks(server, request).await,
        ["tasks", id] => tasks::task(server, request, id, None).await,
        ["tasks", id, node] => tasks::node(server, request, id, node).await,
        ["edit"] => Ok(tasks::new(console_pages::task::TaskEditor {
            id: String::new(),
            dbrp: String::new(),
            script: script::unchanged("stream\n    |from()\n"),
            trials: trial::choices(server, None),
            tried: None,
            may_change: request.may_change,
        })),
        ["templates", id] => templates::template(server, request, id).await,
        ["cluster"] => cluster::cluster(own).await,
        ["start"] => start::start(server, request, None, None).await,
        ["login"] => Ok(login::show(server, request)),
        _ => Err(Reply::not_found()),
    }
}
