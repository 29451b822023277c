//! The handlers that a script attaches to an alert have the options that topic handlers have.

use pipeline::compile::compile_with;
use pipeline::nodes::alert::handlers::GlobalHandlers;
use pipeline::nodes::deadman;
use pipeline::task::{InlineHandler, Task};
use serde_json::json;
use std::collections::BTreeMap;
use tick::{Mode, TaskType};

pub fn task(script: &str) -> Task {
    task_on(script, GlobalHandlers::default())
}

fn task_on(script: &str, global_handlers: GlobalHandlers) -> Task {
    let program = tick::parse(script).expect("a good script");
    let vars = BTreeMap::new();
    let deadman = deadman::Settings::default();
    let handlers = handler::inline_kinds();
    let compiled =
        compile_with(&program, TaskType::Stream, &vars, Mode::Task, &deadman, &handlers, &BTreeMap::new());
    let server =
        pipeline::Server { task_master: "main".into(), global_handlers, ..pipeline::Server::default() };
    let dbrps = vec![("db".into(), "rp".into())];
    Task::build("T".into(), dbrps, compiled.expect("a good script").graph, &server, 1).expect("it builds")
}

#[test]
fn the_address_of_tcp_is_also_a_property() {
    let task = task("stream|from()|alert().tcp('a:1').address('b:2')");
    assert_eq!(task.alerts[0].handlers[0].options["address"], "b:2");
}

#[test]
fn topics_and_handlers() {
    let script = "stream|from()|alert().topic('t').log('/tmp/x').mode(0644).crit(lambda: TRUE)
        .exec('prog', 'a', 'b').tcp('host:1').post('http://x', 'ignored').header('A', 'b').header('C', 'd')
        .captureResponse().timeout(5s).skipSSLVerification().post().endpoint('example')";
    let task = task(script);
    let [alert] = &task.alerts[..] else { panic!("one alert: {:?}", task.alerts) };
    assert_eq!(alert.node, "alert2");
    assert_eq!(alert.anonymous.as_deref(), Some("main:T:alert2"));
    assert_eq!(alert.named.as_deref(), Some("t"));

    let handlers: Vec<(&str, serde_json::Value)> =
        alert.handlers.iter().map(|h: &InlineHandler| (h.kind, h.options.clone().into())).collect();
    assert_eq!(
        handlers,
        [
            ("log", json!({"path": "/tmp/x", "mode": 0o644})),
            ("exec", json!({"prog": "prog", "args": ["a", "b"]})),
            ("tcp", json!({"address": "host:1"})),
            (
                "post",
                json!({"url": "http://x", "headers": {"A": "b", "C": "d"}, "capture-response": true,
                    "timeout": 5_000_000_000_i64, "skip-ssl-verification": true})
            ),
            ("post", json!({"endpoint": "example"})),
        ]
    );
}

#[test]
fn services() {
    let script = "stream|from()|alert().slack().workspace('w').channel('#a').email('a@b').to('c@d').toTemplates('{{ .ID }}')
        .pagerDuty2().serviceKey('k').link('http://a').link('http://b', 'b')
        .alerta().services('x', 'y').attribute('n', 1).attribute('t', 'u').timeout(1h)
        .opsGenie2().teams('t').details().talk().teams().channelURL('http://c').snmpTrap('1.1').data('1.2', 's', 'v')";
    let task = task(script);
    let handlers = task.alerts[0].handlers.iter().map(|h| (h.kind, h.options.clone().into()));

    assert_eq!(
        handlers.collect::<Vec<(&str, serde_json::Value)>>(),
        [
            ("slack", json!({"workspace": "w", "channel": "#a"})),
            ("smtp", json!({"to": ["a@b", "c@d"], "to-field": ["{{ .ID }}"]})),
            (
                "pagerduty2",
                json!({"routing-key": "k", "links": [{"href": "http://a", "text": ""}, {"href": "http://b", "text": "b"}]})
            ),
            (
                "alerta",
                json!({"service": ["x", "y"], "attributes": {"n": 1, "t": "u"}, "timeout": 3_600_000_000_000_i64})
            ),
            ("opsgenie2", json!({"teams-list": ["t"], "details": true})),
            ("talk", json!({})),
            ("teams", json!({"channel-url": "http://c"})),
            (
                "snmptrap",
                json!({"trap-oid": "1.1", "data-list": [{"oid": "1.2", "type": "s", "value": "v"}]})
            ),
        ]
    );
}

#[test]
fn global_handlers_are_added_where_a_script_has_none_of_the_kind() {
    let mut config = config::Config::default();
    config.slack[0].enabled = true;
    config.slack[0].global = true;
    config.slack[0].state_changes_only = true;
    config.smtp.enabled = true;
    config.smtp.global = true;

    // It is disabled.
    config.teams.global = true;
    let global = handler::global(&config);
    assert_eq!(global, GlobalHandlers { kinds: vec!["slack", "smtp"], state_changes_only: true });

    for (script, expected) in [
        ("stream|from()|alert()", "slack smtp"),
        ("stream|from()|alert().slack().channel('#a').tcp('a:1')", "slack tcp smtp"),
    ] {
        let task = task_on(script, global.clone());
        let kinds: Vec<&str> = task.alerts[0].handlers.iter().map(|handler| handler.kind).collect();
        assert_eq!(kinds.join(" "), expected, "{script}");
        assert!(task.alerts[0].anonymous.is_some());
    }
}

#[test]
fn a_method_without_arguments_names_its_properties() {
    let program = tick::parse("stream|from()|alert().slack('#a')").expect("a good script");
    let vars = BTreeMap::new();
    let deadman = deadman::Settings::default();
    let handlers = handler::inline_kinds();
    let compiled =
        compile_with(&program, TaskType::Stream, &vars, Mode::Task, &deadman, &handlers, &BTreeMap::new());
    let error = compiled.map(drop).expect_err("it takes none").to_string();
    let expected = "reflect: Call with too many input arguments; write .slack().workspace(…). \
                    It has: workspace, channel, username, iconEmoji";
    assert!(error.contains(expected), "{error}");
}
