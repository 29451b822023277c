//! The silence form: its preview, its schedule, and editing.

use super::{Form, call, fire, shows, text};
use crate::fixture::Fixture;
use alert_types::SilenceSpec;
use catalog::Catalog;
use console_pages::url::page;
use serde_json::json;

fn specs(server: &Fixture) -> Vec<SilenceSpec> {
    server.engine.catalog().silences().iter().map(|silence| silence.spec.clone()).collect()
}

fn time(text: &str) -> i64 {
    text.parse::<jiff::Timestamp>().expect("a time").as_nanosecond() as i64
}

#[tokio::test(flavor = "multi_thread")]
async fn a_silence_is_not_saved_with_a_stale_count() {
    let server = Fixture::start(0).await;
    fire(&server).await;
    let opened = server.get(&page(&["silences"], &[("match", "host=web1"), ("match", "topic=disk")])).await;
    shows(&opened, &["Currently matches 1 alert.", "disk/web1"]);
    let form = Form::of(&opened);
    assert_eq!(form.get("match"), "host=web1\ntopic=disk");

    let edited = form.with(&[("match", "dc=eu"), ("comment", "new switch")]).submit(&server).await;
    shows(&edited, &["Not saved: It now matches 3 alerts", "disk/web2", "disk/web3"]);
    // Another alert starts while the form is open.
    assert_eq!(server.post("/write?db=d&rp=r", "m,dc=eu,host=web4 v=1").await.status, 204);
    server.settle().await;
    let grown = Form::of(&edited).submit(&server).await;
    shows(&grown, &["Not saved: It now matches 4 alerts"]);
    assert!(specs(&server).is_empty());

    shows(&Form::of(&grown).save(&server).await, &["Saved. The silence matches 4 alerts now."]);
    let [spec] = &specs(&server)[..] else { panic!("one silence") };
    assert_eq!((spec.matchers.join(" "), &*spec.comment), ("dc=eu".to_owned(), "new switch"));
    assert_eq!(spec.end - spec.start, 7_200_000_000_000);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_preview_explains_matchers_that_cannot_work() {
    let server = Fixture::start(0).await;
    fire(&server).await;
    for (matcher, expected) in [
        ("web15", "write it as host=db1"),
        ("host=~(", "missing closing )"),
        ("host!=web1", "would match every alert"),
        ("task=disk_used", "Currently matches 4 alerts."),
        ("hots=web1", "No alert has the label \"hots\"."),
        ("host=web*", "* is not a wildcard. Use host=~web.*"),
        ("dc=us,role=db", "Put each matcher on its own line"),
        ("id=~disk/web1|disk/db1", "Currently matches 2 alerts."),
    ] {
        shows(&server.get(&page(&["silences"], &[("match", matcher)])).await, &[expected]);
    }

    let future = server.get("/console/silences?match=host%3Dweb9").await;
    shows(&future, &["Currently matches no alerts."]);
    assert!(!text(&future).contains("No alert has the label"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invalid_schedule_keeps_the_form() {
    let server = Fixture::start(0).await;
    let form = Form::open(&server, "/console/silences?match=a%3Db&comment=kept").await;
    for (values, expected) in [
        (&[("duration", "soon")][..], "duration must be a duration such as 90m"),
        (&[("duration", "")], "either a duration or an end"),
        (&[("end", "2200-01-01T00:00")], "either a duration or an end"),
        (&[("start", "tomorrow")], "is not a date and time"),
        (&[("start", "9999-01-01T00:00")], "is not a date and time"),
        (&[("start", "2001-01-01T00:00")], "already expired"),
        (&[("zone", "Mars/Olympus")], "is not a time zone"),
        (&[("until", "2200-01-01T00:00")], "Choose how often"),
        (&[("duration", "2d"), ("every", "1d")], "overlap"),
    ] {
        let refused = form.clone().with(values).submit(&server).await;
        shows(&refused, &["Not saved: ", expected]);
        let kept = Form::of(&refused);
        assert_eq!((kept.get("comment"), kept.get(values[0].0)), ("kept", values[0].1));
    }

    assert!(specs(&server).is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_silence_repeats_in_local_time_and_is_stored_with_its_zone() {
    let server = Fixture::start(0).await;
    let weekly = [("start", "2090-03-19T09:00"), ("every", "1w"), ("zone", "Europe/Berlin")];
    let saved =
        Form::open(&server, "/console/silences?match=dc%3Deu").await.with(&weekly).save(&server).await;
    shows(&saved, &["scheduled", "weekly, Europe/Berlin"]);
    let [spec] = &specs(&server)[..] else { panic!("one silence") };
    for (now, start) in [
        ("2090-01-01T00:00:00Z", "2090-03-19T08:00:00Z"),
        ("2090-04-01T00:00:00Z", "2090-04-02T07:00:00Z"),
        ("2090-11-01T00:00:00Z", "2090-11-05T08:00:00Z"),
    ] {
        assert_eq!(spec.window(time(now)).0, time(start), "{now}");
    }
    let reloaded = |server: &Fixture| {
        let catalog = Catalog::load(server.engine.catalog().entries()).expect("a catalog");
        catalog.silences().iter().map(|silence| silence.spec.clone()).collect::<Vec<_>>()
    };
    assert_eq!(reloaded(&server), specs(&server));
    let path = format!("alerts/silences/{}", spec.id);
    assert_eq!(call(&server, "GET", &path, json!(null)).await["time-zone"], "Europe/Berlin");

    let form = Form::of(&saved);
    assert!(
        weekly.iter().all(|(name, value)| form.get(name) == *value) && form.get("end") == "2090-03-19T11:00"
    );
    form.with(&[("every", "")]).save(&server).await;
    assert_eq!(reloaded(&server), [SilenceSpec { every: 0, zone: None, ..spec.clone() }]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_silence_is_edited_and_ended() {
    let server = Fixture::start(0).await;
    shows(&server.get("/console/silences").await, &["There are no silences."]);
    let legacy = Form::new("/console/silence", &[("match", "a=1\r\nb=2"), ("duration", "1h")]);
    let form = Form::of(&legacy.save(&server).await);
    let [first] = &specs(&server)[..] else { panic!("one silence") };

    // The times keep their seconds.
    form.clone().with(&[("comment", "one")]).save(&server).await;
    assert_eq!(specs(&server), [SilenceSpec { comment: "one".into(), ..first.clone() }]);
    let conflict = form.with(&[("comment", "two")]).submit(&server).await;
    shows(&conflict, &["Someone has changed this silence"]);
    let form = Form::of(&Form::of(&conflict).save(&server).await);
    assert_eq!(specs(&server)[0].comment, "two");

    let ended = Form::new("/console/end-silence", &[("id", &first.id)]).save(&server).await;
    shows(&ended, &["0 active, 0 scheduled, 1 expired", "Silence again"]);
    shows(&form.submit(&server).await, &["The silence has ended since you opened it"]);
    assert_eq!(specs(&server)[0].state(engine::clock::wall()), alert_types::SilenceState::Expired);
    assert_eq!(server.get("/console/silences/unknown").await.status, 404);
}
