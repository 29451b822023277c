//! Lists, creates, edits and ends silences.

mod preview;
mod schedule;

use super::form::Submission;
use super::{Page, PageRequest};
use alert_types::{Silence, SilenceSpec, SilenceState};
use api::Server;
use api::operations::SILENCES;
use api::reply::Reply;
use api_types::NewSilence;
use console_pages::Place;
use console_pages::silences::{Form, LENGTH, Preview, Repeat, State};
use console_pages::url::{Query, page};
use http::{Method, StatusCode};
use model::Time;
use serde_json::json;
use std::cmp::Reverse;
use std::sync::Arc;
use tick::duration::format_influx;

const DEFAULT_DURATION: &str = "2h";

pub async fn show(server: &Arc<Server>, request: &PageRequest) -> Result<Page, Reply> {
    let query = &request.query;
    match &request.path[1..] {
        [] if query.0.iter().any(|(name, _)| name == "match" || name == "new") => {
            let mut fields = query.with("match", &preview::lines(query.all("match")));
            if query.get("duration").is_empty() && query.get("end").is_empty() {
                fields = fields.with("duration", DEFAULT_DURATION);
            }
            let preview = preview::of(server, fields.get("match")).await;
            Ok(editor(server, request, None, fields, preview, None))
        }
        [] => Ok(list(server, request)),
        [id] => {
            let stored = find(server, id)?;
            let fields = fields(&stored.spec);
            let preview = preview::of(server, fields.get("match")).await;
            Ok(editor(server, request, Some(&stored.spec), fields, preview, None))
        }
        _ => Err(Reply::not_found()),
    }
}

pub async fn act(submission: &Submission) -> Result<Reply, Reply> {
    match submission.request.path.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["end-silence"] => {
            submission.actor.end_silence(submission.form.get("id")).await?;
            Ok(Reply::see_other(&page(&["silences"], &[("ended", "yes")])))
        }
        // Forms that have no preview post here.
        ["silence"] => save(submission, None, false).await,
        ["silences"] => save(submission, None, true).await,
        ["silences", id] => save(submission, Some(&find(&submission.server, id)?.spec), true).await,
        _ => Err(Reply::not_found()),
    }
}

fn find(server: &Server, id: &str) -> Result<Arc<Silence>, Reply> {
    let text = format!("There is no silence {}. Expired silences are removed after 5 days.", tick::quote(id));
    server
        .engine
        .catalog()
        .silences()
        .get(id)
        .cloned()
        .ok_or_else(|| Reply::error(StatusCode::NOT_FOUND, &text))
}

fn list(server: &Server, request: &PageRequest) -> Page {
    let now = engine::clock::wall();
    let mut all: Vec<Arc<Silence>> = server.engine.catalog().silences().iter().cloned().collect();

    // What happens next comes first, and of the expired ones the latest.
    all.sort_by_cached_key(|silence| match (silence.spec.state(now), silence.spec.window(now)) {
        (state @ SilenceState::Active, (_, end)) => (state, end, Reverse(0)),
        (state @ SilenceState::Pending, (start, _)) => (state, start, Reverse(0)),
        (state @ SilenceState::Expired, _) => (state, 0, Reverse(silence.spec.over_at())),
    });

    let states = [SilenceState::Active, SilenceState::Pending, SilenceState::Expired];
    let shown = all.iter().skip((request.page() - 1) * LENGTH).take(LENGTH);
    let silences = console_pages::silences::Silences {
        query: request.query.clone(),
        counts: states.map(|state| all.iter().filter(|silence| silence.spec.state(now) == state).count()),
        page: request.page(),
        shown: shown.map(|silence| view(&silence.spec, now)).collect(),
        may_change: request.may(server, &Method::POST, SILENCES),
    };
    Page::new(Place::Silences, "Silences", console_pages::silences::silences(&silences))
}

pub fn view(spec: &SilenceSpec, now: Time) -> console_pages::silences::Silence {
    let (start, end) = spec.window(now);
    console_pages::silences::Silence {
        id: spec.id.to_string(),
        state: match spec.state(now) {
            SilenceState::Active => State::Active,
            SilenceState::Pending => State::Scheduled,
            SilenceState::Expired => State::Expired,
        },
        matchers: spec.matchers.clone(),
        start,
        end,
        repeat: (spec.every > 0).then(|| Repeat {
            every: format_influx(spec.every),
            zone: schedule::zone_name(spec).to_owned(),
            until: Some(spec.until).filter(|until| *until < Time::MAX),
        }),
        author: spec.author.clone(),
        comment: spec.comment.clone(),
    }
}

/// The form that would save a silence unchanged.
fn fields(spec: &SilenceSpec) -> Query {
    let own = [
        ("match", preview::lines(spec.matchers.iter().map(String::as_str))),
        ("author", spec.author.clone()),
        ("comment", spec.comment.clone()),
        ("version", version(spec)),
    ];
    Query(own.into_iter().chain(schedule::fields(spec)).map(|(name, text)| (name.to_owned(), text)).collect())
}

/// Changes whenever the silence does.
fn version(spec: &SilenceSpec) -> String {
    let text = json!([spec, schedule::zone_name(spec)]).to_string();
    format!("{:x}", xxhash_rust::xxh3::xxh3_64(text.as_bytes()))
}

fn editor(
    server: &Server,
    request: &PageRequest,
    stored: Option<&SilenceSpec>,
    fields: Query,
    preview: Preview,
    refused: Option<String>,
) -> Page {
    let form = Form {
        id: stored.map(|spec| spec.id.to_string()),
        fields,
        preview,
        refused,
        asks_author: request.user.is_none(),
        may_change: request.may(server, &Method::POST, SILENCES),
    };

    let Some(spec) = stored else {
        return Page::new(Place::Silences, "New silence", console_pages::silences::new(&form));
    };
    let is_saved = !request.query.get("saved").is_empty();
    let content = console_pages::silences::silence(&view(spec, engine::clock::wall()), &form, is_saved);
    Page::new(Place::Silences, &format!("Silence {}", spec.id), content)
}

/// Saves the form, or returns it with the reason. `stored` is the silence that it edits.
async fn save(
    submission: &Submission,
    stored: Option<&SilenceSpec>,
    has_preview: bool,
) -> Result<Reply, Reply> {
    let lines = submission.form.all("match").collect::<Vec<_>>().join("\n");
    let preview = preview::of(&submission.server, &lines).await;
    let is_expired = stored.is_some_and(|spec| spec.state(engine::clock::wall()) == SilenceState::Expired);
    let id = stored.map_or_else(api::silence_request::new_id, |spec| spec.id.to_string());

    let body = match &preview.matches {
        None => Err("Enter at least one matcher.".to_owned()),
        Some(Err(_)) => Err("Correct the matchers.".to_owned()),
        _ if is_expired => Err("The silence has ended since you opened it. Saving creates a new one.".to_owned()),
        _ if stored.is_some_and(|spec| version(spec) != submission.form.get("version")) => Err(
            "Someone has changed this silence since you opened it. Their version is above; save again to replace it."
                .to_owned(),
        ),
        Some(Ok(matches)) if has_preview && !preview::is_seen(submission.form.get("seen"), &lines, matches.count) => {
            let alerts = console_pages::text::plural(matches.count, "alert");
            Err(format!("It now matches {alerts}. Check the list, then save again."))
        }
        Some(Ok(_)) => schedule::read(&submission.form, stored),
    };

    let why = match body {
        Err(why) => why,
        Ok(times) => {
            let author =
                submission.request.user.as_ref().map_or(submission.form.get("author"), |user| &*user.name);
            let silence = NewSilence {
                id: id.clone(),
                matchers: preview::matchers(&lines).into_iter().map(str::to_owned).collect(),
                author: author.to_owned(),
                comment: submission.form.get("comment").to_owned(),
                ..times
            };
            let saved = async { submission.actor.put_silence(api::silence_request::spec(silence)?).await };

            match saved.await {
                Ok(()) => return Ok(Reply::see_other(&page(&["silences", &id], &[("saved", "yes")]))),
                Err(error) => error.into_notice()?,
            }
        }
    };

    let stored = if is_expired { None } else { stored };
    let zone = Some(submission.form.get("zone")).filter(|zone| !zone.is_empty()).unwrap_or("UTC");
    let fields = submission.form.with("match", &lines).with("zone", zone);
    let fields = fields.with("version", &stored.map_or_default(version));
    let refused = Some(format!("Not saved: {why}"));
    Ok(editor(&submission.server, &submission.request, stored, fields, preview, refused)
        .reply(&submission.request))
}
