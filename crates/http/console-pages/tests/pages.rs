//! The pages of tasks and the cluster, with names that would be markup, leave an attribute or turn a line around.

use console_pages::cluster::{Cluster, Lane, Member, Problem as Fault, Shard};
use console_pages::editor::Problem;
use console_pages::graph::Node;
use console_pages::login::Login;
use console_pages::node::History;
use console_pages::start::{Draft, Measurement, Start};
use console_pages::task::{Detail, Reason, Script, Task, TaskEditor};
use console_pages::tasks::{Row, State, Tasks, Trend};
use console_pages::template::Template;
use console_pages::trial::{Choice, Comparison, TrialResult};
use console_pages::url::Query;
use console_pages::{Frame, Html, Place, page};
use jiff::tz::TimeZone;
use model::{Level, TagSet, Value};
use std::collections::BTreeMap;
use std::sync::Arc;
use timeline::{AlertComparison, Difference, Episode, Plot};

/// Ends a script, a text area, an attribute and a tag, and has a control character and one that turns the direction around.
const EVIL: &str = "</textarea></script><script>alert(1)</script>\" onload=\"x' &lt;\u{1b}[31m\u{202e}\0";

fn evil() -> String {
    EVIL.to_owned()
}

fn query() -> Query {
    let names =
        ["match", "q", "task", "topic", "id", "db", "rp", "measurement", "field", "group", "url", "limit"];
    Query(names.iter().map(|name| ((*name).to_owned(), evil())).collect())
}

fn script() -> Script {
    let problems = vec![
        Problem { place: Some((1, 1)), message: evil(), is_warning: false },
        Problem { place: None, message: evil(), is_warning: true },
    ];
    Script { text: evil(), problems, notice: evil(), is_unsaved: true }
}

fn row() -> console_pages::alerts::Alert {
    console_pages::alerts::Alert {
        topic: evil(),
        id: evil(),
        key: evil(),
        level: Level::Critical,
        message: evil(),
        tags: vec![(evil(), evil())],
        values: vec![(evil(), evil())],
        ..Default::default()
    }
}

fn alerts() -> Html {
    console_pages::alerts::alerts(&console_pages::alerts::Alerts {
        query: query(),
        search: evil(),
        problems: vec![evil()],
        tags: vec![evil()],
        groups: vec![console_pages::alerts::Group {
            name: evil(),
            term: evil(),
            counts: [0, 0, 2],
            shared: vec![(evil(), "a".to_owned())],
            shown: vec![row()],
        }],
        may_act: true,
        ..Default::default()
    })
}

fn change() -> console_pages::history::Change {
    let from = Level::Ok;
    let to = Level::Info;
    let remarks = vec![evil()];
    console_pages::history::Change {
        id: evil(),
        topic: evil(),
        time: 1,
        from,
        to,
        message: evil(),
        task: evil(),
        lasted: 1,
        remarks,
    }
}

fn history() -> Html {
    let problems = vec![evil()];
    let shown = vec![change()];
    let history = console_pages::history::History {
        query: query(),
        search: evil(),
        problems,
        total: 1,
        page: 1,
        shown,
        period: 0..10,
        strips: vec![console_pages::history::Strip {
            id: evil(),
            topic: evil(),
            firing: vec![(Level::Critical, 1..20)],
        }],
    };
    console_pages::history::history(&history)
}

fn timeline() -> api_types::Timeline {
    let entry = api_types::TimelineEntry {
        time: evil(),
        kind: evil(),
        text: evil(),
        level: Some(evil()),
        receiver: Some(evil()),
        count: 2,
        last: Some(evil()),
    };
    let occurrence =
        api_types::Occurrence { task: evil(), start: evil(), end: Some(evil()), entries: vec![entry] };
    api_types::Timeline { id: evil(), since: evil(), total: 2, occurrences: vec![occurrence] }
}

fn alert() -> Html {
    let lines = vec![chart::Line { name: evil(), points: vec![(1, 1.0), (1_000_000_000, 2.0)] }];
    let topic = evil();
    let handler = evil();
    let name = evil();
    let status = evil();
    let error = evil();

    let page = console_pages::alert::alert(&console_pages::alert::Detail {
        rule_number: None,
        alert: row(),
        since: 1,
        task: evil(),
        is_stopped: true,
        condition: evil(),
        chart: Some(chart::Chart { title: evil(), lines, ..Default::default() }),
        query: query(),
        range: None,
        details: evil(),
        runbook: "javascript:alert(2)".to_owned(),
        annotations: vec![(evil(), format!("https://{EVIL}")), (evil(), "javascript:alert(2)".to_owned())],
        acknowledged: Some((evil(), evil(), 1)),
        pager_warnings: vec![evil()],
        silences: vec![console_pages::alert::Silence {
            id: evil(),
            author: evil(),
            comment: evil(),
            until: 1,
        }],
        receivers: vec![console_pages::alert::Receiver { topic, handler, name, sent: None, status, error }],
        timeline: timeline(),
        quick_silences: vec![("This alert", vec![evil()])],
        group: evil(),
        related: vec![row()],
        may_act: true,
    });
    assert!(!page.clone().into_string().contains("href=\"javascript:"));
    page
}

fn trend() -> Trend {
    Trend { points: vec![1.0; 120], errors: vec![1.0; 120], interval: 30, end: 0 }
}

fn tasks() -> Html {
    let row =
        Row { id: evil(), state: State::Fails, error: evil(), firing: [1, 0, 2], pending: 1, trend: trend() };
    let templates = vec![evil()];
    let counts = [1, 2, 3, 4];
    let shown = vec![row];

    console_pages::tasks::tasks(&Tasks {
        query: query(),
        counts,
        page: 1,
        shown,
        templates,
        may_change: true,
    })
}

fn choices() -> Vec<Choice> {
    vec![Choice { value: evil(), name: evil() }]
}

fn plots() -> Vec<Plot> {
    let mut plot = Plot::new(EVIL);
    for group in [EVIL, "other"] {
        plot.add(group, 1, 1.5);
    }
    vec![plot]
}

fn tried(is_new: bool) -> TrialResult {
    let episode = Episode { from: 1, to: None, levels: vec![(1, Level::Warning)] };
    let alert =
        AlertComparison { id: evil(), old: None, new: Some(episode), difference: Difference::Appears };
    TrialResult {
        data: evil(),
        outcome: Ok(Comparison {
            needs: Some(std::time::Duration::from_hours(2)),
            is_new,
            is_without_data: false,
            counts: BTreeMap::from([(Difference::Appears, 2)]),
            alerts: vec![alert],
            remark: evil(),
            zone: TimeZone::UTC,
            plots: plots(),
            groups: vec![evil()],
        }),
    }
}

fn groups() -> console_pages::rule::Groups {
    let state = console_pages::rule::State::Firing(Level::Warning);
    let group = |title| console_pages::rule::Group {
        unit: chart::Unit::None,
        tags: vec![(evil(), evil())],
        search: evil(),
        title,
        value: Some(1.0),
        thresholds: vec![(Level::Warning, 0.5)],
        state,
        pending: Some((1, 2)),
        silent_since: Some(1),
        alert: Some((evil(), evil())),
        hold: Some(evil()),
    };
    let shown = vec![group(evil()), group(String::new())];
    console_pages::rule::Groups { query: query(), problems: vec![evil()], counts: vec![(state, 3)], shown }
}

fn why() -> Html {
    let time = "2026-12-24T18:00:00Z";
    let step = api_types::Step {
        stage: evil(),
        stop: Some(evil()),
        text: format!("{EVIL}{time}{EVIL}"),
        time: Some(time.to_owned()),
    };
    let steps = vec![api_types::Step { time: None, ..step.clone() }, step];

    let group = BTreeMap::from([(evil(), evil())]);
    let notes = vec![evil()];
    let why = api_types::Why { task: evil(), alert: evil(), group, steps, notes, ..Default::default() };
    console_pages::why::why(&console_pages::why::Question {
        query: query(),
        tasks: vec![evil()],
        explanation: Some(Ok(api_types::WhyAll { rules: vec![why], notes: vec![evil()] })),
    })
}

fn host() -> Html {
    let step = api_types::Step { stage: evil(), stop: Some(evil()), text: evil(), time: None };
    let why = api_types::Why { task: evil(), steps: vec![step], ..Default::default() };
    let silence = console_pages::silences::Silence {
        id: evil(),
        state: console_pages::silences::State::Active,
        matchers: vec![evil()],
        start: 1,
        end: 2,
        repeat: None,
        author: evil(),
        comment: evil(),
    };

    console_pages::host::host(&console_pages::host::Host {
        name: evil(),
        matcher: evil(),
        alerts: vec![row()],
        rules: api_types::WhyAll { rules: vec![why], notes: vec![evil()] },
        silences: vec![silence],
        changes: Vec::new(),
        may_silence: true,
    })
}

fn thresholds() -> Html {
    use console_pages::threshold::{Field, Form, Thresholds};
    let fields = vec![Field { level: Level::Critical, key: evil(), value: evil() }];
    let forms = vec![Form { table: evil(), rows: vec![evil()], fields, may_change: true }];
    let query = query().with("task", EVIL).with("q", EVIL);
    console_pages::threshold::thresholds(&Thresholds { query, forms, refused: Some(evil()) })
}

fn noisy() -> Html {
    let rows = vec![api_types::Noise { rule: evil(), id: evil(), ..Default::default() }];
    let report = api_types::NoiseReport {
        rules: rows.clone(),
        alerts: rows,
        notes: vec![evil()],
        ..Default::default()
    };
    console_pages::noisy::noisy(&query(), &report, |_| true)
}

fn targets() -> Html {
    let scraper = evil();
    let address = evil();
    let member = evil();
    let error = evil();
    let tags = vec![(evil(), format!("a{EVIL}"))];
    let shown =
        vec![console_pages::targets::Target { scraper, address, tags, member, time: 1, nanos: 1, error }];

    console_pages::targets::targets(&console_pages::targets::Targets {
        query: query(),
        total: 1,
        down: 1,
        page: 1,
        shown,
        missing: vec![evil()],
    })
}

fn offer() -> console_pages::setup::Offer {
    console_pages::setup::Offer { set: "telegraf", database: evil(), rules: vec!["cpu"] }
}

fn setup(is_installed: bool) -> Html {
    console_pages::setup::setup(&console_pages::setup::Setup {
        query: query().with("kind", console_pages::setup::EXISTING),
        offer: offer(),
        is_installed,
        handlers: vec![evil()],
        databases: vec![evil(), evil()],
        testable: vec![console_pages::setup::Testable { topic: evil(), id: evil(), name: evil() }],
        address: Some(evil()),
        kinds: vec![("slack", "Slack")],
        fields: Vec::new(),
        refused: Some(evil()),
        may_change: true,
    })
}

fn task() -> Html {
    let node = |parents| Node { name: evil(), parents, sent: 1, errors: 1 };
    let detail = || Detail { collected: 1, groups: 1, takes: 1 };
    console_pages::task::task(&Task {
        id: evil(),
        state: State::Runs,
        error: evil(),
        kind: "stream",
        dbrps: vec![evil()],
        trend: trend(),
        nodes: vec![node(vec![]), node(vec![0])],
        details: vec![detail(), detail()],
        reasons: vec![Reason { node: evil(), what: evil(), last: evil(), points: 1, at: 0 }],
        lost: vec![(evil(), evil(), evil())],
        warnings: vec![evil()],
        modified: 0,
        template: Some(evil()),
        groups: Some(groups()),
        variables: console_pages::variable::all(
            &format!("// {EVIL}\nvar a = '''{EVIL}'''\nstream|from()"),
            &BTreeMap::new(),
        ),
        sent: query().with("var.a", EVIL),
        script: Some(script()),
        trials: choices(),
        tried: Some(tried(false)),
        may_change: true,
        missing: vec![evil()],
    })
}

fn template() -> Html {
    console_pages::template::template(&Template {
        id: evil(),
        kind: "stream",
        modified: 0,
        tasks: vec![evil(); 60],
        script: script(),
        given: evil(),
        trials: choices(),
        tried: Some(tried(false)),
        may_change: true,
    })
}

fn node(history: Option<Result<History, String>>) -> Html {
    let row = model::Row {
        name: EVIL.into(),
        tags: TagSet::new([(EVIL, EVIL)]),
        columns: vec!["time".into(), EVIL.into(), "z".into()],
        values: vec![vec![Some(Value::Time(5)), Some(Value::str(EVIL)), Some(Value::Float(1.5))]],
    };

    let names = || vec![evil()];
    let parents = names();
    let children = names();
    let results = vec![(1, Arc::new(row))];

    console_pages::node::node(&console_pages::node::Node {
        task: evil(),
        name: evil(),
        parents,
        children,
        results,
        thresholds: vec![(evil(), vec![(Level::Warning, 1.0)])],
        query: query().with("line", EVIL),
        periods: choices(),
        history,
    })
}

fn cluster() -> Html {
    console_pages::cluster::cluster(&Cluster {
        is_standalone: false,
        problems: vec![Fault { is_critical: true, what: evil(), advice: evil() }],
        members: vec![Member {
            name: evil(),
            status: "alive",
            since: Some(1),
            role: "leader",
            leads: 1,
            replicas: 1,
            lag: 1,
            address: evil(),
            version: evil(),
            is_this: true,
        }],
        shards: vec![Shard {
            number: 0,
            leader: evil(),
            members: vec![evil()],
            behind: 1,
            queue_bytes: 1,
            series: 1,
        }],
        waiting: vec![("points", 1)],
        waiting_max: 1,
        handlers: vec![Lane { receiver: evil(), queued: 1, oldest: 1, error: evil() }],
    })
}

fn start(rule: &str, made: &str) -> Html {
    let measurement = Measurement {
        db: evil(),
        rp: evil(),
        name: evil(),
        points: 1,
        tags: vec![(evil(), evil())],
        fields: vec![(evil(), Value::str(EVIL))],
    };

    console_pages::start::start(&Start {
        address: evil(),
        user: Some(evil()),
        measurements: vec![measurement],
        offers: vec![offer()],
        query: query().with("made", made).with("rule", rule).with("set", "yes").with("var.topic", EVIL),
        templates: &[("t", "// About.\nvar topic string\nvar field = 'x'\nstream|from()|alert()\n")],
        is_retained: true,
        receivers: vec!["slack"],
        problems: script().problems,
        draft: Some(Draft { id: evil(), script: evil(), refusal: Some(evil()) }),
        trials: choices(),
        tried: Some(tried(true)),
        may_change: false,
        may_write: false,
    })
}

#[test]
fn hostile_names_are_escaped_on_every_page() {
    let not_tried = TrialResult { data: evil(), outcome: Err(evil()) };
    let new = console_pages::task::new(&TaskEditor {
        id: evil(),
        dbrp: evil(),
        script: script(),
        trials: choices(),
        tried: Some(tried(true)),
        may_change: true,
    });

    for (name, content) in [
        ("tasks", tasks()),
        ("task", task()),
        ("new", new),
        ("template", template()),
        ("not tried", console_pages::trial::tried(&not_tried)),
        ("node", node(None)),
        ("history of a node", node(Some(Ok(History { plots: plots(), remark: evil() })))),
        ("no history", node(Some(Err(evil())))),
        ("cluster", cluster()),
        ("why", why()),
        ("noisy", noisy()),
        ("host", host()),
        ("thresholds", thresholds()),
        ("targets", targets()),
        ("setup", setup(false)),
        ("installed", setup(true)),
        ("alerts", alerts()),
        ("alert", alert()),
        ("history", history()),
        ("start", start("", "")),
        ("library", start("t", "")),
        ("made", start("", EVIL)),
        (
            "login",
            console_pages::login::form(&Login { back: EVIL, name: EVIL, problem: Some(EVIL), has_sso: true }),
        ),
        ("failed", console_pages::frame::failed(EVIL, EVIL)),
    ] {
        let frame = Frame { title: EVIL, place: Place::Other, user: Some(EVIL), is_live: true };
        let page = page(&frame, &content);
        assert!(page.contains("alert(1)"), "{name}: the names are not there at all");

        // One script is ours.
        assert_eq!(page.matches("<script").count(), 1, "{name}");
        assert_eq!(page.matches("</textarea").count(), page.matches("<textarea").count(), "{name}");
        assert!(!page.contains("\" onload=\""), "{name}: a name leaves its attribute");

        // The parts that the reader may send back, and the scripts, have to stay as they are.
        let shown =
            page.split("<textarea").map(|part| part.split_once("</textarea>").map_or(part, |(_, rest)| rest));
        let shown: String = shown
            .flat_map(|part| {
                part.split("value=\"").enumerate().map(|(at, part)| {
                    if at == 0 { part } else { part.split_once('"').map_or("", |(_, rest)| rest) }
                })
            })
            .collect();

        for hidden in ['\u{1b}', '\u{202e}', '\0'] {
            assert!(!shown.contains(hidden), "{name} has {hidden:?}");
        }
    }
}

#[test]
fn files_of_pages_have_an_address_for_each_version() {
    let page = page(
        &Frame { title: "", place: Place::Alerts, user: None, is_live: false },
        &console_pages::login::form(&Login::default()),
    );
    let (_, rest) = page.split_once("/console/assets/").expect("a file");
    let version = rest.split('/').next().expect("a version");

    for name in ["console.css", "console.js", "live.js", "editor.js", "complete.js", "trial.js", "icon.svg"] {
        assert!(console_pages::asset(version, name).is_some_and(|(_, is_current)| is_current), "{name}");
        assert!(console_pages::asset("other", name).is_some_and(|(_, is_current)| !is_current), "{name}");
    }
    assert!(console_pages::asset(version, "../Cargo.toml").is_none());
}
