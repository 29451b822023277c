//! Each cause of a missing notification is planted in a cluster, and every member names it.

mod mistakes;
mod past;

use engine::{InfluxClusters, Options};
use futures::future::join_all;
use influx::{Cluster, Settings};
use model::Time;
use model::units::SECOND;
use serde_json::json;
use test_engine::receivers::{handler, silence};
use test_engine::{Member, cluster, formed};
use test_support::http::{Response, Server};
use test_support::until_async;

const CPU: &str = r#"stream|from().measurement('cpu').where(lambda: "core" == 'all').groupBy('host')
    |where(lambda: "role" != 'test')
    |alert().id('{{ .TaskName }}/{{ index .Tags "host" }}').warn(lambda: "usage" > 90.0).for(15m).stateChangesOnly()"#;

const OTHERS: [(&str, &str); 9] = [
    (
        "unused-level",
        r#"stream|from().groupBy('host')|alert().warn(lambda: FALSE).crit(lambda: "usage" == 0.0)"#,
    ),
    (
        "forecast",
        r#"stream|from().groupBy('host')|linearRegression('usage').period(10m).every(1m).unit(1h).risesTo(100.0)
        |alert().crit(lambda: "time_to_threshold" < 4.0)"#,
    ),
    (
        "shared",
        r#"stream|from()|alert().id('{{ index .Tags "host" }}').crit(lambda: "host" == 'high').topic('shared')"#,
    ),
    (
        "two",
        r#"var hosts = stream|from().groupBy('host')
        hosts|alert().warn(lambda: "usage" > 80.0)
        hosts|alert().crit(lambda: "usage" > 99.0)"#,
    ),
    (
        "eval",
        r#"stream|from().groupBy('host')|eval(lambda: "usage" * 2.0).as('x')|alert().crit(lambda: "x" > 900.0)"#,
    ),
    (
        "window",
        r#"stream|from().groupBy('host')|window().period(1h).every(1h)|mean('usage')|alert().crit(lambda: "mean" > 1.0)"#,
    ),
    ("inline", r#"stream|from().groupBy('host')|alert().crit(lambda: "usage" > 90.0)"#),
    ("falling", r#"stream|from().groupBy('host')|alert().crit(lambda: "usage" < 10.0)"#),
    (
        "batch",
        r#"batch|query('SELECT v FROM db.rp.m').period(1m).every(1s).groupBy('host')|alert().crit(lambda: "v" > 90.0)"#,
    ),
];

/// The task, the host, the stop, and part of the text.
type Cause = (&'static str, &'static str, Option<&'static str>, &'static str);

/// Those that the summaries and the history record.
const RECORDED: [Cause; 13] = [
    ("cpu", "absent", Some("no-points"), "No such points of cpu have arrived"),
    ("cpu", "one-core", Some("filtered"), "\"core\" == 'all' drops"),
    ("cpu", "tester", Some("filtered"), "\"role\" != 'test' drops"),
    ("cpu", "renamed", Some("missing-field"), "usage is missing"),
    ("cpu", "low", Some("below-threshold"), "usage peaked at 88 against a threshold of 90"),
    ("cpu", "dipped", Some("pending-reset"), "pending for 9m of 15m"),
    ("cpu", "silenced", Some("silenced"), "silence silenced (host=silenced; ann; maintenance)"),
    ("cpu", "high", None, "delivered to pager (post) on cpu"),
    ("unheard", "high", Some("no-receiver"), "the topic unheard needs a handler"),
    ("inline", "high", Some("no-receiver"), "neither a handler nor a topic"),
    ("falling", "low", Some("below-threshold"), "fell to 50 against a threshold of 10"),
    ("window", "low", Some("waiting"), "|mean() waits"),
    ("batch", "low", Some("below-threshold"), "v peaked at 88 against a threshold of 90"),
];

const CURRENT: [Cause; 11] = [
    ("unused-level", "low", Some("below-threshold"), "never held: \"usage\" == 0.0"),
    ("routed", "high", Some("held"), "rule 1 of inhibit_rules: routed/silenced"),
    ("forecast", "high", Some("below-threshold"), "no trend toward the threshold"),
    ("shared", "low", Some("unknown"), "no alert has these tags"),
    ("two", "high", Some("no-receiver"), "peaked at 95 against a threshold of 99"),
    ("summarized", "high", Some("queued"), "goes to the topic summaries, which has no handler"),
    ("refused", "recovered", Some("refused"), "503"),
    ("cpu", "rising", Some("pending"), "of 15m"),
    ("eval", "renamed", Some("missing-field"), "|eval()"),
    ("refused", "high", Some("refused"), "503"),
    ("batch", "absent", Some("no-points"), "The query returns no rows"),
];

/// Twenty minutes of points.
fn points(now: Time) -> String {
    let mut lines = String::new();
    for minute in 0..=20 {
        let time = now / SECOND - 60 * (20 - minute);
        let usage = |from: i64, to: i64, value: u32| if (from..to).contains(&minute) { value } else { 50 };
        let hosts = [
            ("low", usage(10, 11, 88)),
            ("dipped", usage(5, 14, 95)),
            ("rising", usage(12, 21, 95)),
            ("recovered", usage(0, 18, 95)),
            ("silenced", 95),
            ("high", 95),
        ];

        for (host, usage) in hosts {
            lines += &format!("cpu,core=all,host={host},role=web usage={usage} {time}\n");
        }

        lines += &format!("cpu,core=0,host=one-core,role=web usage=95 {time}\n");
        lines += &format!("cpu,core=all,host=tester,role=test usage=95 {time}\n");
        lines += &format!("cpu,core=all,host=renamed,role=web load=95 {time}\n");
    }
    lines
}

async fn expect(members: &[Member], (task, host, stop, text): Cause, at: Option<Time>) {
    for member in members {
        until_async(&format!("{host} in {task} to stop with {stop:?}"), async || {
            let why = insight::why(&member.engine, task, &[format!("host={host}")], at)
                .await
                .expect("an explanation");
            let is_named =
                why.stop.as_deref() == stop && why.steps.iter().any(|step| step.text.contains(text));
            is_named.then_some(()).ok_or(why)
        })
        .await;
    }
}

fn influxdb() -> Server {
    Server::start(|_| {
        let values = [json!([jiff::Timestamp::now().to_string(), 88.0])];
        let series =
            json!({"name": "m", "tags": {"host": "low"}, "columns": ["time", "v"], "values": values});
        Response::new(200, &[], json!({"results": [{"statement_id": 0, "series": [series]}]}).to_string())
    })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_member_names_each_cause_and_still_does_after_a_restart() {
    let dirs = [(); 3].map(|()| tempfile::tempdir().expect("a directory"));
    let addresses = cluster::three();
    let accepting = Server::start(|_| Response::status(200));
    let refusing = Server::start(|_| Response::status(503));
    let influxdb = influxdb();
    let configure = |options: &mut Options, number: usize, offset: i64| {
        cluster::clustered(options, number + 1, &addresses);
        options.clock.set_offset(offset);
        options.influx = InfluxClusters::new("here".into());
        let settings = Settings { urls: vec![influxdb.url()], ..Settings::default() };
        options.influx.add("here".into(), Cluster::new(settings).expect("settings"), None);
    };
    let start = async |offset: i64| {
        let open = |number: usize| {
            Member::open_with(dirs[number].path(), move |options| configure(options, number, offset))
        };
        let members = join_all((0..3).map(open)).await;
        formed(&members).await;
        for member in &members {
            test_support::until("a version that runs tasks", || !member.engine.catalog().is_outdated()).await;
        }
        members
    };

    let members = start(0).await;
    let first = &members[0];
    let now = engine::clock::wall();
    for (topic, receiver) in [("cpu", &accepting), ("refused", &refusing)] {
        let post = handler("pager", "post", json!({ "url": receiver.url() }));
        first.engine.define_handler(topic, post).await.expect("a valid handler");
    }
    let aggregate = handler("sum", "aggregate", json!({"interval": "1h", "topic": "summaries"}));
    first.engine.define_handler("summarized", aggregate).await.expect("a valid handler");
    let tree = json!({
        "route": {"receiver": "ops", "group_wait": "1h"},
        "receivers": [{"name": "ops", "webhook_configs": [{"url": accepting.url()}]}],
        "inhibit_rules": [{"source_matchers": ["host=silenced"], "target_matchers": ["host=high"]}],
    });
    first.engine.set_routes(tree, false).await.expect("a valid tree");
    first
        .engine
        .define_handler("routed", handler("tree", "route", json!({})))
        .await
        .expect("a valid handler");
    first.engine.put_silence(silence("silenced"), None).await.expect("a valid silence");
    for task in ["cpu", "unheard", "refused", "summarized", "routed"] {
        first.define(task, &format!("{CPU}.topic('{task}')")).await;
    }
    for (task, script) in OTHERS {
        first.define(task, script).await;
    }
    members[1].write(&points(now)).await;
    for cause in RECORDED.into_iter().chain(CURRENT) {
        expect(&members, cause, None).await;
    }

    // An edit above the alert keeps its pending periods.
    let script = format!("{CPU}.topic('unheard')").replace("'test'", "'staging'");
    let edit = engine::TaskChange { script: Some(script), ..Default::default() };
    first.engine.update_task("unheard", edit).await.expect("a valid script");
    first.engine.reload_task("unheard", false).await.expect("it starts");
    expect(&members, ("unheard", "rising", Some("pending"), "of 15m"), None).await;

    first.engine.put_silence(silence("high"), None).await.expect("a valid silence");
    expect(&members, ("cpu", "high", None, "Further notifications are held by the silence high"), None).await;

    let last_night = engine::clock::wall();
    join_all(members.iter().map(Member::checkpoint)).await;
    join_all(members.into_iter().map(Member::stop)).await;
    let members = start(8 * 3600 * SECOND).await;
    for cause in RECORDED {
        expect(&members, cause, Some(last_night)).await;
    }
    expect(&members, ("cpu", "low", Some("no-points"), "have arrived since 2"), None).await;
    expect(&members, ("cpu", "high", None, "No point has reached the alert since 2"), None).await;
    expect(&members, ("cpu", "low", Some("unknown"), "records begin at"), Some(now - 7200 * SECOND)).await;
    join_all(members.into_iter().map(Member::stop)).await;
}
