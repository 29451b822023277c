//! Programs written against a release keep working: every line under `interface/COMMIT/` must still hold. Additions
//! pass; removals, renames and changed types fail.

use crate::surface::{ANY, Facts, commands, deploy, keys, metrics, routes, scenario, source};

const SNAPSHOTS: &str = "node/tests/interface";

/// The facts of this build, by the name of their snapshot file.
fn current() -> [(&'static str, Facts); 10] {
    let variables = [keys::variables(), source::environment_variables(), commands::exporter_variables()];
    [
        ("routes", routes::facts()),
        ("declared-fields", routes::declared_fields()),
        ("responses", scenario::observed().responses.clone()),
        ("commands", commands::facts()),
        ("command-results", scenario::observed().results.clone()),
        ("configuration", keys::facts()),
        ("environment", variables.into_iter().flatten().collect()),
        ("metrics", metrics::facts()),
        ("chart", deploy::chart_values()),
        ("terraform", deploy::terraform()),
    ]
}

/// The pinned facts that no longer hold.
fn broken<'a>(pinned: &'a str, current: &Facts) -> Vec<&'a str> {
    let holds = |fact: &str| match fact.strip_suffix(ANY) {
        Some(subject) => {
            current.iter().any(|fact| fact.strip_prefix(subject).is_some_and(|rest| rest.starts_with(' ')))
        }
        None => current.contains(fact),
    };
    pinned.lines().filter(|fact| !holds(fact)).collect()
}

#[test]
fn nothing_that_a_release_offered_is_removed() {
    let current = current();
    let mut report = String::new();
    let snapshots = source::files(SNAPSHOTS, ".txt");
    for file in &snapshots {
        let area = current.iter().position(|(area, _)| file.ends_with(&format!("/{area}.txt")));
        let area = area.unwrap_or_else(|| panic!("nothing extracts the facts of {file}"));
        let pinned = source::read(file);
        let broken = broken(&pinned, &current[area].1);
        if !broken.is_empty() {
            report.push_str(&format!("\n{file}:\n    {}\n", broken.join("\n    ")));
        }
    }

    assert!(
        report.is_empty(),
        "This build breaks programs written against a release. These lines no longer hold:\n{report}\n\
         Restore them. If users gain from the change, delete the lines, and put the upgrade step in the changelog."
    );

    for (area, _) in &current {
        let is_pinned = snapshots.iter().any(|file| file.ends_with(&format!("/{area}.txt")));
        assert!(is_pinned, "{SNAPSHOTS} has no snapshot of {area}");
    }
}

#[test]
fn removals_and_changed_types_break_a_snapshot_and_additions_do_not() {
    let facts = |json| {
        let mut facts = Facts::new();
        crate::surface::add_fields(&mut facts, "GET /a 200", &json);
        facts
    };
    let released = facts(serde_json::json!({"id": "a", "link": null, "items": [{"size": 1}]}));
    let pinned = released.into_iter().collect::<Vec<_>>().join("\n");
    let extended = facts(serde_json::json!({"id": "b", "link": {}, "items": [{"size": 2.5, "new": true}]}));
    assert_eq!(broken(&pinned, &extended), [""; 0]);

    let changed = facts(serde_json::json!({"id": 1, "links": {}, "items": [{}]}));
    assert_eq!(
        broken(&pinned, &changed),
        ["GET /a 200 .id string", "GET /a 200 .items[].size number", "GET /a 200 .link any"]
    );
}
