//! What tasks share in a shard, and which groups share a shard.

use pipeline::partition::Placement;
use pipeline_cases::Server;
use pipeline_cases::server::{TASK, build};

fn by(tags: &[&str]) -> Placement {
    Placement::Tags(tags.iter().map(|&tag| tag.into()).collect())
}

fn script(grouping: &str, between: &str, id: &str) -> String {
    format!(
        r#"stream|from().groupBy({grouping}){between}|alert().crit(lambda: "v" > 90).id('{id}').topic('t')"#
    )
}

#[test]
fn only_tags_that_the_alert_id_determines_select_the_shard() {
    let two = "'host', 'service'";
    let both = || by(&["host", "service"]);
    let whole = || Placement::Whole(TASK.into());
    for (grouping, id, expected) in [
        (two, "{{ .Name }}:{{ .Group }}", both()),
        (two, "{{ .Tags }}", both()),
        (two, r#"{{ .Tags.host }}/{{ index .Tags "service" | urlquery }}"#, both()),
        (two, r#"{{ $t := .Tags }}{{ printf "%s/%s" $t.host $t.service }}"#, both()),
        (two, "{{ .Tags.service }}{{ with .Tags.host }}/{{ . }}{{ end }}", both()),
        (two, r#"{{ index .Tags "service" }}"#, by(&["service"])),
        (two, "{{ .Tags.service }}/{{ slice .Tags.host 0 3 }}", by(&["service"])),
        (two, "{{ .Tags.service }}{{/* .Group */}}", by(&["service"])),
        (
            two,
            r#"{{ .Tags.service }}{{ if ne .Tags.service "db" }}/{{ .Tags.host }}{{ end }}"#,
            by(&["service"]),
        ),
        (two, "{{ .Tags.dc }}", whole()),
        (two, "{{ .TaskName }}.Group", whole()),
        ("*", "{{ .Group }}", Placement::AllBut(Vec::new())),
        ("*", r#"{{ printf "%s" .Group }}/{{ .Tags.host }}"#, Placement::AllBut(Vec::new())),
        (
            "*",
            r#"{{ range $k, $v := .Tags }}{{ if ne $k "pod" }}{{ $v }},{{ end }}{{ end }}"#,
            Placement::AllBut(vec!["pod".into()]),
        ),
        ("*", r#"{{ .Tags.service }}/{{ index .Tags "host" }}"#, both()),
        ("*", "disk", whole()),
    ] {
        assert_eq!(build(&script(grouping, "", id), 4).expect(id).placement, expected, "{id}");
    }
}

#[test]
fn an_alert_without_a_topic_does_not_narrow_the_placement() {
    let task = build("stream|from().groupBy('host')|alert().id('disk')", 4).expect("it builds");
    assert_eq!(task.placement, by(&["host"]));
}

#[test]
fn the_locality_tag_applies_only_if_the_id_determines_it() {
    for (id, expected) in [
        ("{{ .Group }}", by(&["host", "service"]).preferring(&"host".into())),
        ("{{ .Tags.service }}", by(&["service"])),
    ] {
        let server = Server::start_local(&script("'host', 'service'", "", id), 4, Some("host")).expect(id);
        assert_eq!(server.task().placement, expected);
    }
}

#[test]
fn an_edited_id_changes_the_placement_only_if_no_state_is_lost() {
    for (between, expected) in [("", by(&["service"])), ("|window().period(1h)", by(&["host", "service"]))] {
        let script = |id| script("'host', 'service'", between, id);
        let mut server = Server::start(&script("{{ .Group }}"), 4).expect("it starts");
        server.edit(&script("{{ .Tags.service }}")).expect("it reloads");
        assert_eq!(server.task().placement, expected);
    }
}

/// The log of a task that started after its neighbor.
fn log_beside(neighbor: &str, script: &str, lines: &str) -> Vec<String> {
    let mut server = Server::start("stream|from()", 1).expect("it starts");
    server.set_neighbor("A", neighbor).expect("it starts");
    server.edit(script).expect("it reloads");
    server.write(lines.as_bytes()).expect("valid lines");
    server.stop().expect("it stops");
    server.observe().logs
}

#[test]
fn filters_that_differ_only_in_precedence_are_not_shared() {
    let neighbor = r#"var hosts = lambda: "h" == 'a' OR "h" == 'b'
        stream|from().where(lambda: hosts AND "v" > 5)|log()"#;
    let script = r#"var always = lambda: "h" == 'a'
        stream|from().where(lambda: always OR "h" == 'b' AND "v" > 5)|log()"#;
    let lines = "m,h=a v=1 1\nm,h=a v=9 2";
    assert_eq!(log_beside(neighbor, script, lines).len(), 2);
    assert_eq!(log_beside(script, neighbor, lines).len(), 1);
}

#[test]
fn a_join_does_not_use_the_groups_of_a_task_with_another_ttl() {
    let neighbor = "stream|from().measurement('other').groupBy('dc').groupTTL(1h)|log()";
    let script = "var site = stream|from().measurement('site').groupBy('dc')
        stream|from().measurement('m').groupBy('dc', 'h')|join(site).as('own', 'all').on('dc')|log()";
    let log = log_beside(neighbor, script, "other,dc=y v=0 1\nsite,dc=x v=7 1\nm,dc=x,h=a v=1 1");
    assert!(log.len() == 1 && log[0].contains("field_all.v=7"), "{log:?}");
}
