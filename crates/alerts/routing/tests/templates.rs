//! Alertmanager's template data and functions.

use crate::labels;
use model::{Identity, Level};
use routing::templates::{Data, library};
use routing::{Notification, RoutedAlert};
use std::assert_matches;
use template::Template;

fn notification() -> Notification {
    let alert = |host: &str, ends| {
        let labels = labels(&format!("alertname=Down host={host} team=db"));
        let annotations = crate::labels(&format!("summary={host}-is-down generatorURL=http://p/{host}"));
        let alert =
            RoutedAlert { labels, annotations, level: Level::Warning, starts: 3_600_000_000_000, ends };
        (("t".into(), host.into()), alert)
    };
    let alerts = vec![alert("a", None), alert("b", None), alert("c", Some(7_200_000_000_000))];

    Notification {
        receiver: "ops".into(),
        key: "{}:{}".into(),
        labels: labels("alertname=Down"),
        alerts,
        time: 9,
        ..Notification::default()
    }
}

#[test]
fn a_notification_survives_the_outbox() {
    let event = notification().summary(Identity { shard: 0, index: 1, sequence: 0 }, Level::Ok);
    assert_eq!(event.state.level, Level::Warning);
}

#[test]
fn default_titles_message_gives_a_task_its_message_and_the_color_of_its_level() {
    let render = |titles: &str, notification: &Notification| {
        let file = serde_json::json!({"default_titles": titles, "route": {"receiver": "a"}, "receivers": [{"name": "a"}]});
        let library = routing::Routes::read(file).0.library;
        let source = r#"{{ template "slack.default.title" . }}|{{ template "slack.default.color" . }}"#;
        let template = Template::with_library(source, "t", &library).unwrap();
        template.render_marked(&Data::new(notification, "")).unwrap().text().to_string()
    };

    let mut group = notification();
    assert_eq!(render("labels", &group), "[FIRING:2] Down (db)|danger");
    assert_eq!(render("message", &group), "a-is-down (and 1 more)|warning");
    assert_eq!(
        render("message", &Notification { is_prometheus: true, ..group.clone() }),
        "[FIRING:2] Down (db)|danger"
    );

    group.alerts[1].1.level = Level::Critical;
    group.alerts[1].1.annotations = model::TagSet::new([("summary", "first line\nsecond line")]);
    assert_eq!(render("message", &group), "first line (and 1 more)|danger");

    group.alerts.drain(..2);
    assert_eq!(render("message", &group), "[RESOLVED] c-is-down|good");
}

#[test]
fn templates_render_as_in_alertmanager() {
    let library = std::sync::Arc::new(library());
    let data = Data::new(&notification(), "http://f");
    for (source, expected) in [
        (r#"{{ template "__subject" . }}"#, "[FIRING:2] Down (db)"),
        ("{{ .Receiver }} {{ .Status }} {{ .ExternalURL }} {{ len .Alerts }}", "ops firing http://f 3"),
        (
            "{{ range .Alerts.Firing }}{{ .Labels.host }} {{ .GeneratorURL }};{{ end }}",
            "a http://p/a;b http://p/b;",
        ),
        ("{{ .CommonLabels }}; {{ .NotificationReason }}", "alertname=Down, team=db; first notification"),
        (
            r#"{{ list "disk" 95 1.5 true | join " " }} {{ .CommonLabels.Values.Join ":" }}"#,
            "disk 95 1.5 true Down:db",
        ),
        (r#"{{ title "db1.example.com ISN'T up" }}"#, "Db1.example.com Isn't Up"),
        (r#"{{ base64encode "a?b>>" }} {{ base64decode "YT9iPj4=" }}"#, "YT9iPj4= a?b>>"),
        (r#"{{ base64encode "???" }}"#, "Pz8_"),
        (r#"{{ (toDate "2006" "2027").Unix }} {{ (toDate "2006" "soon").IsZero }}"#, "1798761600 true"),
        (r#"{{ mustToDate "2006-01-02" "2027-01-09" | date "Monday" }}"#, "Saturday"),
        (
            r#"{{ range list "-30m" "1h0.5s" "0" }}{{ addDuration . (index $.Alerts 0).StartsAt }} {{ end }}"#,
            "1800000 7200500 3600000 ",
        ),
        (r#"[{{ routeLabels "team" }}{{ .RouteLabels.team }}]"#, "[]"),
        ("{{ len (slice .Alerts 1 3).Firing }}", "1"),
        (r#"{{ dict "a" (append (list 1) "b") | toJson }}"#, r#"{"a":[1,"b"]}"#),
        ("{{ (index .Alerts.Resolved 0).Annotations.summary }}", "c-is-down"),
        ("[{{ .CommonLabels.host }}{{ .CommonAnnotations.summary }}]", "[]"),
        (
            "{{ range .CommonLabels.SortedPairs }}{{ .Name }}={{ .Value }} {{ end }}",
            "alertname=Down team=db ",
        ),
        (r#"{{ (.CommonLabels.Remove .GroupLabels.Names).Values | join "," | toUpper }}"#, "DB"),
        (r#"{{ reReplaceAll "(.+):\\d+" "$1" "db1:9100" | title }} {{ match "^o" .Receiver }}"#, "Db1 true"),
        (r#"{{ (index .Alerts 0).StartsAt | tz "Asia/Tokyo" | date "15:04 MST" }}"#, "10:00 JST"),
        (
            r#"{{ with index .Alerts 2 }}{{ .EndsAt.Sub .StartsAt }} {{ .StartsAt.Unix }}{{ end }}"#,
            "1h0m0s 3600",
        ),
        (
            r#"{{ humanizeDuration 3725 }} {{ trimSpace " a " }} {{ toJson .GroupLabels }}"#,
            r#"1h 2m 5s a {"alertname":"Down"}"#,
        ),
    ] {
        let template = Template::with_library(source, "text", &library).expect(source);
        assert_eq!(template.render_marked(&data).expect(source).text(), expected, "{source}");
    }
}

#[test]
fn invalid_arguments_fail_a_template() {
    let library = std::sync::Arc::new(library());
    let data = Data::new(&notification(), "");
    for (call, cause) in [
        (r#"mustToDate "2006" "soon""#, "not a valid time"),
        (r#"addDuration "30" now"#, "not a duration"),
        (r#"base64decode "a""#, "not URL-safe base64"),
        (r#"join "," "a""#, "expected a list"),
    ] {
        let template = Template::with_library(&format!("{{{{ {call} }}}}"), "text", &library).expect(call);
        let error = data.render(&template).expect_err(call).to_string();
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn no_function_gets_around_the_limits() {
    let library = std::sync::Arc::new(library());
    let mut group = notification();
    group.labels = model::TagSet::new([("long", "x".repeat(60_000).as_str())]);
    let data = Data::new(&group, "");

    let limits = template::Limits { output_bytes: 100_000, steps: 50_000 };
    let many = format!("{{{{ $many := stringSlice{} }}}}", r#" "a""#.repeat(1000));
    let nested = "{{ $list := list }}{{ range 60 }}{{ $list = list $list $list }}{{ end }}";
    for (setup, action) in [
        (many.as_str(), "join $.GroupLabels.long $many"),
        (many.as_str(), "$many.Join $.GroupLabels.long"),
        ("", r#"reReplaceAll "x" $.GroupLabels.long $.GroupLabels.long"#),
        ("", "$.GroupLabels.SortedPairs"),
        ("", "$.GroupLabels.Values"),
        ("", "$.GroupLabels.Remove stringSlice"),
        ("", "dict $.GroupLabels.long 1"),
        (nested, "toJson $list"),
        (nested, "print $list"),
    ] {
        let source = format!("{setup}{{{{ range 100 }}}}{{{{ $x := {action} }}}}{{{{ end }}}}");
        let template = Template::with_library(&source, "text", &library).expect(action).with_limits(limits);
        assert_matches!(template.render_marked(&data), Err(template::Error::Limit { .. }), "{action}");
    }
}

#[test]
fn the_default_templates_and_patterns_fit_a_large_group() {
    let mut group = notification();
    group.alerts = vec![group.alerts[0].clone(); 10_000];
    let source = r#"{{ template "__text_alert_list" .Alerts }}
        {{ range .Alerts }}{{ reReplaceAll "(.+)-is-down" "<$1>" .Annotations.summary }}{{ end }}"#;
    let template = Template::with_library(source, "text", &std::sync::Arc::new(library())).unwrap();

    let text = template.render_marked(&Data::new(&group, "")).unwrap();
    assert_eq!(text.text().matches("<a>").count(), 10_000);
}
