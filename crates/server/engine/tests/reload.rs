//! Tasks whose scripts are edited while they run.

use catalog::Command;
use engine::{ReloadSummary, TaskChange};
use pipeline::partition::Placement;
use shard::definition::Definition;
use test_engine::{Member, change_catalog, lines, until};

/// A count, and an alert that notifies only of changes.
fn script(file: &std::path::Path, between: &str, message: &str) -> String {
    format!(
        "var data = stream|from().measurement('m').groupBy('host')
data|stateCount(lambda: TRUE)|httpOut('n')
data{between}|alert().id('a').crit(lambda: \"v\" > 5).stateChangesOnly().message('{message}').log('{}')",
        file.display()
    )
}

async fn edit(member: &Member, script: String) -> ReloadSummary {
    let change = TaskChange { script: Some(script), ..TaskChange::default() };
    member.engine.update_task("t", change).await.expect("a valid script");
    member.engine.reload_task("t", false).await.expect("it starts")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_definition_that_does_not_start_is_stored_with_the_reason() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open(&dir.path().join("data")).await;
    member.define("t", "stream|from()|eval(lambda: count()).as('n')|httpOut('n')").await;
    member.write("m,host=a v=1 1\n").await;
    let twice = "var s = stream|from()\ns|httpOut('n')\ns|httpOut('n')".to_owned();
    let change = TaskChange { script: Some(twice), ..TaskChange::default() };
    member.engine.update_task("t", change).await.expect("a valid script");
    let why = member.engine.reload_task("t", false).await.expect_err("two endpoints of one name").to_string();
    let noted = member.engine.task("t").await.expect("it is there").error();
    assert!(noted.starts_with(&why) && noted.contains("continues with its previous definition"), "{noted}");
    member.write("m,host=a v=1 2\n").await;
    assert!(count(&member).await.ends_with(",2"), "the old definition runs");

    edit(&member, "stream|from()|httpOut('n')".to_owned()).await;
    assert_eq!(member.engine.task("t").await.expect("it is there").error(), "");
    member.stop().await;
}

async fn count(member: &Member) -> String {
    let rows = member.rows("t", "n").await;
    let (_, values) = rows.first().expect("one host").split_once("values").expect("a row");
    values.trim_matches(|c: char| !c.is_ascii_digit()).to_owned()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unchanged_nodes_continue_and_alerts_keep_their_levels() {
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("events");
    let data = dir.path().join("data");
    let member = Member::open(&data).await;
    member.define("t", &script(&file, "", "one")).await;
    member.write("m,host=a v=9 1\n").await;
    let same = member.engine.reload_task("t", false).await.expect("it starts");
    assert!(same.reset.is_empty() && same.kept.len() == 3, "{same:?}");
    member.write("m,host=a v=9 2\n").await;

    // The alert gets another number, text and topic.
    let edited = edit(&member, script(&file, "|stateCount(lambda: FALSE).as('x')|log()", "two")).await;
    assert_eq!(edited.reset.len(), 2, "{edited:?}");
    let edited = edit(&member, script(&file, "|log()", "two")).await;
    assert_eq!(edited.reset.len(), 1, "{edited:?}");
    let edited = edit(&member, script(&file, "", "three")).await;
    assert!(edited.reset.is_empty(), "{edited:?}");
    let topics = || {
        let catalog = member.engine.catalog();
        catalog.topics().map(|(topic, _)| topic.to_string()).collect::<Vec<_>>()
    };
    until("the topics of earlier scripts to go", || topics().len() == 1).await;
    member.write("m,host=a v=9 3\n").await;
    let before = count(&member).await;

    // A replay gives the same.
    member.crash().await;
    let member = Member::open(&data).await;
    assert_eq!(count(&member).await, before);
    member.write("m,host=a v=1 4\n").await;
    member.delivered().await;
    let notified: Vec<serde_json::Value> =
        lines(&file).iter().map(|line| serde_json::from_str(line).expect("JSON")).collect();
    let notified: Vec<_> =
        notified.iter().map(|e| [&e["message"], &e["level"], &e["previousLevel"]]).collect();
    assert_eq!(notified, [["one", "CRITICAL", "OK"], ["three", "OK", "CRITICAL"]]);

    let reset = member.engine.reload_task("t", true).await.expect("it starts");
    assert!(reset.kept.is_empty(), "{reset:?}");
    member.write("m,host=a v=1 5\n").await;
    assert!(count(&member).await.contains("5Z\",1,1"), "{}", count(&member).await);
    member.stop().await;
}

fn shared_id_script(threshold: u32) -> String {
    format!(
        "stream|from().groupBy('service', 'host')|stateCount(lambda: TRUE)|httpOut('n')
|alert().id('{{{{ .Tags.service }}}}').crit(lambda: \"v\" > {threshold}).topic('services')"
    )
}

async fn placement(member: &Member) -> Placement {
    member.engine.task("t").await.expect("it is there").built().expect("it runs").placement.clone()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_run_keeps_its_placement_until_its_state_is_reset() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open(dir.path()).await;
    member.define("t", &shared_id_script(90)).await;
    member.stop().await;
    // A run of cluster version 3 has no stored placement.
    change_catalog(dir.path(), |catalog| {
        let stored =
            Definition::decode(&catalog.run("t").expect("it runs").definition).expect("a definition");
        let definition = Definition { placement: None, ..stored }.encode(catalog::Encoding::Current);
        vec![Command::StartTask { id: "t".into(), continues: None, definition, topics: Vec::new() }]
    });

    let mut member = Member::open(dir.path()).await;
    for (threshold, tags) in [(80, vec!["host".into(), "service".into()]), (70, vec!["service".into()])] {
        member.write("m,host=a,service=s v=99 1\n").await;
        let edited = edit(&member, shared_id_script(threshold)).await;
        assert!(edited.reset.is_empty(), "{edited:?}");
        member.crash().await;
        member = Member::open(dir.path()).await;
        member.write("m,host=a,service=s v=99 2\n").await;
        assert_eq!(placement(&member).await, Placement::Tags(tags));
        assert!(count(&member).await.ends_with(",2,99"), "{}", count(&member).await);
        member.engine.reload_task("t", true).await.expect("it starts");
    }
    member.stop().await;
}
