//! Tests of the templates of labels and annotations.

use super::*;

fn sample(host: &str, value: f64) -> Sample {
    Sample { labels: TagSet::new([("__name__", "up"), ("host", host)]), value, is_histogram: false }
}

fn context() -> Context {
    Context::new(1_500_000_000, &TagSet::new([("dc", "eu")]), "http://prometheus:9090/prefix")
}

fn expand(text: &str, value: f64, context: &Context) -> String {
    let expanded =
        Expander::new("A", [("text", text)]).expand(&sample("db1.example.org:9100", value), context);
    expanded["text"].clone()
}

#[test]
fn functions_give_the_results_of_prometheus() {
    for (text, expected) in [
        ("{{ $value }} {{ .Value | printf \"%.2f\" }}", "1.234567891e+06 1234567.89"),
        ("{{ $labels }}", "map[__name__:up host:db1.example.org:9100]"),
        (
            "[{{ $labels.none }}] {{ $externalLabels.dc }} {{ $externalURL }}",
            "[] eu http://prometheus:9090/prefix",
        ),
        (
            "{{ humanize $value }} {{ humanize 0.00123 }} {{ humanize 0 }} {{ humanize \"1500\" }}",
            "1.235M 1.23m 0 1.5k",
        ),
        ("{{ humanize1024 $value }} {{ humanize1024 0.5 }}", "1.177Mi 0.5"),
        ("{{ humanizePercentage 0.12345 }} {{ humanizePercentage 1234.5 }}", "12.35% 1.234e+05%"),
        (
            "{{ humanizeDuration $value }}, {{ humanizeDuration 0 }}, {{ humanizeDuration 0.0015 }}",
            "14d 6h 56m 7s, 0s, 1.5ms",
        ),
        ("{{ humanizeTimestamp $value }}", "1970-01-15 06:56:07.891 +0000 UTC"),
        ("{{ (toTime $value).Format \"2006-01-02\" }} {{ toDuration 90 }}", "1970-01-15 1m30s"),
        ("{{ parseDuration \"1h30m\" }} {{ now }}", "5400 1.5"),
        (
            "{{ stripPort $labels.host }} {{ stripPort \"[::1]:80\" }} {{ stripPort \"::1\" }}",
            "db1.example.org ::1 ::1",
        ),
        ("{{ stripDomain $labels.host }} {{ stripDomain \"10.0.0.1:80\" }}", "db1:9100 10.0.0.1:80"),
        ("{{ title \"slow IO\" }} {{ reReplaceAll \"([a-z]+).*\" \"$1\" $labels.host }}", "Slow IO db"),
        ("{{ title \"db1.example.com isn't up\" }}", "Db1.example.com Isn't Up"),
        ("{{ stripDomain \"[fe80::1%eth0.7]:80\" }}", "[fe80::1%eth0.7]:80"),
        ("{{ graphLink \"a > 1\" }} {{ pathPrefix }}", "/graph?g0.expr=a+%3E+1&g0.tab=0 /prefix"),
        ("{{ with args 1 \"b\" }}{{ .arg1 }}{{ end }} {{ urlQueryEscape \"a&b\" }}", "b a%26b"),
    ] {
        assert_eq!(expand(text, 1234567.891, &context()), expected, "{text}");
    }
}

#[test]
fn special_values_are_written_as_in_go() {
    let text = "{{ humanize $value }} {{ humanize1024 $value }} {{ humanizeDuration $value }} {{ humanizeTimestamp $value }}";
    assert_eq!(expand(text, f64::NAN, &context()), "NaN NaN NaN NaN");
    assert_eq!(expand(text, f64::NEG_INFINITY, &context()), "-Inf -Inf -Inf -Inf");
}

#[test]
fn a_failure_becomes_the_text() {
    let expanded = expand("{{ humanize $labels.host }}", 1.0, &context());
    assert!(expanded.starts_with("<error expanding template: "), "{expanded}");
    assert!(check("{{ $activeAt }}", "A").unwrap_err().contains("$activeAt"));
}

#[test]
fn queries_are_requested_and_then_used() {
    let text =
        "{{ range query \"quota\" | sortByLabel \"host\" }}{{ label \"host\" . }}={{ value . }};{{ end }}";
    let mut context = context();
    expand(text, 1.0, &context);
    assert_eq!(context.take_missing_queries(), ["quota".to_owned()].into());

    context.add_query("quota".to_owned(), Ok(vec![sample("b", 2.0), sample("a", 7.0)]));
    assert_eq!(expand(text, 1.0, &context), "a=7;b=2;");
    assert_eq!(expand("{{ query \"quota\" | first | value }}", 1.0, &context), "2");
    assert!(context.take_missing_queries().is_empty());
}

#[test]
fn no_function_gets_around_the_limits() {
    let mut context = context();
    context.add_query("long".to_owned(), Ok(vec![sample(&"x".repeat(1 << 20), 1.0); 70]));
    let spaces = r#"{{ $a := printf "%60000s" "" }}"#;
    let nested = "{{ $m := 1 }}{{ range 60 }}{{ $m = args $m $m }}{{ end }}";
    let groups = "(a)".repeat(2000);

    for (setup, action, limit) in [
        (spaces, r#"reReplaceAll " " $a $a"#, "65536 bytes"),
        (spaces, r#"reReplaceAll "^ *" (reReplaceAll "  " "$$0" $a) $a"#, "1000000 steps"),
        (spaces, r#"reReplaceAll "x+| " "" $a"#, "1000000 steps"),
        (spaces, r#"match "a{900}b{900}c{900}d{900}e{900}" $a"#, "1000000 steps"),
        (spaces, r#"range 1000 }}{{ query (print . $a) }}{{ end"#, "1000000 steps"),
        ("", r#"range 3000 }}{{ if match (print .) "" }}{{ end }}{{ end"#, "1000000 steps"),
        ("", &format!(r#"match "{groups}" "a""#), "1000000 steps"),
        ("", r#"query "long" | sortByLabel "host" | len"#, "1000000 steps"),
        (nested, "$m", "65536 bytes"),
        (nested, "html $m", "65536 bytes"),
        (nested, r#"printf "%v" $m"#, "65536 bytes"),
    ] {
        let expanded = expand(&format!("{setup}{{{{ {action} }}}}"), 1.0, &context);
        assert!(expanded.contains(&format!("stopped after {limit}")), "{action:.50}: {expanded:.200}");
    }

    let compared = expand(&format!("{nested}{{{{ eq $m $m }}}}"), 1.0, &context);
    assert!(compared.contains("non-comparable type") && compared.len() < 10_000);
}

#[test]
fn a_pattern_is_charged_once() {
    let text = r#"{{ range 3000 }}{{ $x := reReplaceAll "(.*):\\d+" "$1" $labels.host }}{{ end }}done"#;
    assert_eq!(expand(text, 1.0, &context()), "done");
}

#[test]
fn a_costly_template_uses_up_only_its_own_share_of_the_steps() {
    // 64 MB of comparisons are a million steps.
    let costly = format!(
        r#"{{{{ range 30 }}}}{{{{ if eq "{0}" "{0}" }}}}{{{{ end }}}}{{{{ end }}}}done"#,
        "x".repeat(1 << 20)
    );
    let expander = Expander::new("A", [("costly", costly.as_str()), ("cheap", "{{ $value }}")]);
    let context = context();
    let alerts: Vec<_> = (0..12).map(|_| expander.expand(&sample("a", 7.0), &context)).collect();

    assert_eq!(alerts.iter().filter(|alert| alert["costly"] == "done").count(), 10);
    assert_eq!(
        alerts[11]["costly"],
        "<error expanding template: it takes too many steps for this many alerts>"
    );
    assert!(alerts.iter().all(|alert| alert["cheap"] == "7"));
}

#[test]
fn many_labels_are_read_like_a_few() {
    let pairs: Vec<_> = (100..200).map(|number| (format!("l{number}"), number.to_string())).collect();
    let labels = TagSet::new(pairs.iter().map(|(name, value)| (name.as_str(), value.as_str())));
    let text = "{{ len $labels }} {{ $labels.l150 }}[{{ $labels.none }}]{{ range $labels }}{{ . }}{{ break }}{{ end }}";
    let expanded =
        Expander::new("A", [("text", text)]).expand(&Sample { labels, ..sample("", 1.0) }, &context());
    assert_eq!(expanded["text"], "100 150[]100");
}
