//! The origins of rendered text, escaping for URLs and MQTT topics, and local times.

use template::{MarkedText, Object, Origin, Template, TimeZone, Value};

struct Data<'a> {
    value: &'a str,
    zone: Option<TimeZone>,
}

impl Object for Data<'_> {
    fn type_name(&self) -> &str {
        "data"
    }

    fn field(&self, name: &str) -> Option<Value<'_>> {
        match name {
            "V" => Some(Value::from(self.value)),
            // 2025-07-01T12:00:00Z
            "Time" => Some(Value::time(1_751_371_200_000_000_000)),
            _ => None,
        }
    }

    fn zone(&self) -> Option<&TimeZone> {
        self.zone.as_ref()
    }
}

fn marked(source: &str, value: &str) -> MarkedText {
    let template = Template::text(source, "t").expect("a valid template");
    template.render_marked(&Data { value, zone: None }).expect("it renders")
}

/// Values stand in guillemets.
fn shown(marked: &MarkedText) -> String {
    let parts = marked.parts().into_iter();
    parts
        .map(|(origin, text)| if origin == Origin::Author { text.into() } else { format!("«{text}»") })
        .collect()
}

#[test]
fn values_are_distinguished_from_literal_text() {
    for (source, expected) in [
        ("*{{ .V }}* a_b", "*«a_b»* a_b"),
        ("{{ raw .V }} {{ .V | len }}", "a_b «3»"),
        ("{{ $v := .V | raw }}{{ $v }}", "a_b"),
        (r#"{{ "<!here>" }} {{ $who := "<@U1>" }}{{ $who }}"#, "<!here> <@U1>"),
        (r#"{{ if eq .V "a_b" }}{{ .V }}{{ end }}"#, "«a_b»"),
        (r#"{{ printf "<%s|%.1f%%>" .V 2.25 }}"#, "<«a_b»|«2.2»%>"),
        (r#"{{ printf "*%s*" .V | printf "_%s_" }}"#, "_*«a_b»*_"),
        (r#"{{ printf .V }}"#, "«a_b»"),
        (r#"{{ slice .V 1 }}"#, "«_b»"),
        (r#"{{ define "x" }}[{{ . }}]{{ end }}{{ template "x" .V }}"#, "[«a_b»]"),
    ] {
        assert_eq!(shown(&marked(source, "a_b")), expected, "{source}");
    }
}

#[test]
fn marks_transfer_to_a_rendering_with_other_values() {
    let pattern = marked("*{{ .V }}* on {{ .V }}!", "x");
    let transferred = |text| pattern.transfer(text).as_ref().map(shown);
    assert_eq!(transferred("*a* on b!!").as_deref(), Some("*«a»* on «b!»!"));
    assert_eq!(transferred("another template"), None);
}

#[test]
fn values_cannot_redirect_a_url() {
    for (source, value, expected) in [
        ("http://h/a/{{ .V }}", "../../admin/drop?x=1#", "http://h/a/__/__/admin/drop%3Fx=1%23"),
        ("http://h/a/{{ .V }}", "%2e%2E/..%2Fb", "http://h/a/__/__%2Fb"),
        ("http://h/a/{{ .V }}", ".\t./..\\b", "http://h/a/.%09./..%5Cb"),
        ("http://h/{{ .V }}", "cpu:host=a,v1..2/ü", "http://h/cpu:host=a,v1..2/ü"),
        ("http://h/{{ .V }}", "a%20b 5%+", "http://h/a%20b%205%25%2B"),
        ("http://h/?q={{ .V }}&b=1", "../a&c=1+2", "http://h/?q=../a%26c=1%2B2&b=1"),
        ("http://h/?q={{ urlquery .V }}", "a b&c", "http://h/?q=a+b%26c"),
        (r#"http://h/?{{ printf "q=%s&b" (urlquery .V) }}"#, "a b", "http://h/?q=a+b&b"),
        ("http://h/a/{{ urlquery .V }}/b", "..", "http://h/a/__/b"),
        ("http://h/{{ raw .V }}", "../a?b", "http://h/../a?b"),
        ("http://{{ .V }}/a", "[::1]:80", "http://[::1]:80/a"),
        ("http://h{{ .V }}", "@other", "http://h%40other"),
        ("{{ .V }}", "http://h/a?b=c", "http://h/a?b=c"),
    ] {
        assert_eq!(marked(source, value).to_url(), expected, "{source} {value}");
    }
}

#[test]
fn values_cannot_invalidate_an_mqtt_topic() {
    for (value, expected) in [("a/b", "t/a/b"), ("c++#?", "t/c____"), ("../a\t\u{ffff}", "t/__/a__")] {
        assert_eq!(marked("t/{{ .V }}", value).to_mqtt_topic(), expected);
    }
}

#[test]
fn raw_inserts_html() {
    let template = Template::html("{{ .V }} {{ raw .V }}", "t").expect("a valid template");
    let mut out = String::new();
    template.render(&Data { value: "<b>", zone: None }, &mut out).expect("it renders");
    assert_eq!(out, "&lt;b&gt; <b>");
}

#[test]
fn local_times_follow_the_zone() {
    let india = Some("Asia/Kolkata");
    let newfoundland = Some("America/St_Johns");
    for (zone, source, expected) in [
        (india, r#".Time.Local.Format "15:04 MST""#, "17:30 IST"),
        (india, ".Time", "2025-07-01 12:00:00 +0000 UTC"),
        (india, ".Time.Local", "2025-07-01 17:30:00 +0530 IST"),
        (india, ".Time.Local.UTC.Hour", "12"),
        (india, ".Time.Local.Equal .Time", "true"),
        (india, ".Time.Local.Unix", "1751371200"),
        (india, "(.Time.Local.Add 25200000000000).Weekday", "Wednesday"),
        (newfoundland, r#".Time.Local.Format "Z07:00 -07 -070000""#, "-02:30 -02 -023000"),
        (newfoundland, ".Time.Local.IsDST", "true"),
        (newfoundland, ".Time.Local.AddDate 0 6 0", "2026-01-01 09:30:00 -0330 NST"),
        (None, r#".Time.Local.Format "15:04 MST Z07:00""#, "12:00 UTC Z"),
    ] {
        let zone = zone.map(|name| TimeZone::get(name).expect("a known zone"));
        let template = Template::text(&format!("{{{{ {source} }}}}"), "t").expect("a valid template");
        let mut out = String::new();
        template.render(&Data { value: "", zone }, &mut out).expect("it renders");
        assert_eq!(out, expected, "{source}");
    }
}
