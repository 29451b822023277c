//! Tasks that have their script from a template.

use catalog::{Command, Status, Template, TemplateTask, TemplateUpdate, Var, VarKind};
use engine::{NewTask, TaskChange, TaskError, TemplateEdit};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use test_engine::{Member, until};

/// Counts the points above a threshold, and all points.
const SCRIPT: &str = "dbrp \"db\".\"rp\"
var limit int
var data = stream|from().measurement('m').groupBy('host')
data|stateCount(lambda: \"v\" > limit)|httpOut('above')
data|stateCount(lambda: TRUE)|httpOut('all')";

fn int(value: i64) -> Var {
    Var { kind: VarKind::Int, value: json!(value), description: String::new() }
}

fn vars<const N: usize>(vars: [(&str, Var); N]) -> BTreeMap<String, Var> {
    vars.into_iter().map(|(name, var)| (name.to_owned(), var)).collect()
}

async fn instance(
    member: &Member,
    id: &str,
    status: Status,
    vars: BTreeMap<String, Var>,
) -> Result<(), TaskError> {
    let template_id = Some("t".to_owned());
    let new = NewTask { id: id.into(), template_id, status, vars, ..NewTask::default() };
    member.engine.create_task(new).await.map(drop)
}

/// A template with three tasks, of which `c` is disabled.
async fn three(member: &Member) {
    member.engine.create_template("t".into(), SCRIPT.into()).await.expect("a good script");
    for (id, status) in [("a", Status::Enabled), ("b", Status::Enabled), ("c", Status::Disabled)] {
        instance(member, id, status, vars([("limit", int(5)), ("more", int(1))])).await.expect("it starts");
    }
}

async fn update(member: &Member, script: &str) -> Result<(), TaskError> {
    member
        .engine
        .update_template("t", TemplateEdit { script: Some(script.to_owned()), ..Default::default() })
        .await
        .map(drop)
}

/// The count that an endpoint shows.
async fn count(member: &Member, task: &str, endpoint: &str) -> i64 {
    let rows = member.rows(task, endpoint).await;
    let row: Value = serde_json::from_str(rows.first().expect("one host")).expect("JSON");
    row["values"][0][1].as_i64().expect("a count")
}

/// Everything about templates and tasks that a change could have touched.
fn defined(member: &Member) -> String {
    let catalog = member.engine.catalog();
    let templates = catalog.templates();
    let tasks = catalog.tasks();
    let runs = catalog.runs();

    format!(
        "{:?} {:?} {:?}",
        templates.collect::<Vec<_>>(),
        tasks.collect::<Vec<_>>(),
        runs.collect::<Vec<_>>()
    )
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_script_reaches_all_tasks_and_unchanged_nodes_continue() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open(dir.path()).await;
    three(&member).await;
    member.write("m,host=a v=9 1\n").await;
    update(
        &member,
        &SCRIPT
            .replace("\"v\" > limit", "\"v\" > limit + more")
            .replace("var data", "var more = 0\nvar data"),
    )
    .await
    .expect("all tasks can follow");
    member.write("m,host=a v=9 2\n").await;
    for task in ["a", "b"] {
        assert_eq!(
            (count(&member, task, "above").await, count(&member, task, "all").await),
            (1, 2),
            "{task}"
        );
    }
    let before = defined(&member);
    member.crash().await;

    let member = Member::open(dir.path()).await;
    assert_eq!(defined(&member), before);
    assert_eq!(count(&member, "a", "all").await, 2);
    let change = TaskChange { status: Some(Status::Enabled), ..TaskChange::default() };
    member.engine.update_task("c", change).await.expect("it starts");
    member.write("m,host=a v=6 3\n").await;
    assert_eq!(count(&member, "c", "above").await, -1, "the sum of both variables is the limit");

    member
        .engine
        .update_template("t", TemplateEdit { new_id: Some("u".into()), ..Default::default() })
        .await
        .expect("the id is free");
    assert_eq!(count(&member, "a", "all").await, 3, "a new id restarts nothing");
    member.engine.delete_template("u").await.expect("it is deleted");
    let orphan = member.engine.task("a").await.expect("it stays").task;
    assert!(orphan.template_id.is_none() && orphan.script.contains("limit + more"));
    member.write("m,host=a v=9 4\n").await;
    assert_eq!(count(&member, "a", "all").await, 4);
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_script_that_one_task_cannot_take_changes_nothing() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open(dir.path()).await;
    three(&member).await;

    let without = || TaskChange { vars: Some(vars([("limit", int(5))])), ..TaskChange::default() };
    let needs_more = SCRIPT.replace("var limit int", "var limit int\nvar more int");
    let twice = SCRIPT.replace("'above'", "'all'");
    for (task, script, why) in [
        ("c", &needs_more, "missing value for var \"more\""),
        ("b", &needs_more, "missing value for var \"more\""),
        ("a", &twice, "all"),
    ] {
        member.engine.update_task(task, without()).await.expect("the old script needs one variable");
        member.write("m,host=a v=9 1\n").await;
        let before = (defined(&member), count(&member, "a", "all").await);
        let refused = update(&member, script).await.expect_err("one task cannot follow").to_string();
        assert!(refused.starts_with(&format!("error reloading associated task {task}: ")), "{refused}");
        assert!(refused.contains(why), "{refused}");
        assert_eq!((defined(&member), count(&member, "a", "all").await), before);
    }
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn variables_are_checked_against_the_script() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open(dir.path()).await;
    let script = "dbrp \"db\".\"rp\"
var b bool
var i int
var f float
var s string
var r regex
var d duration
var l lambda
var g list
var x star
stream|from().measurement(s).groupBy(g).where(lambda: \"host\" =~ r AND b)
    |eval(l, lambda: f + float(i)).as('l', 'f')|window().period(d).every(d)|httpOut('n')
stream|from().groupBy(x)|log()";
    member.engine.create_template("t".into(), script.into()).await.expect("variables need no values yet");
    let var = |kind, value| Var { kind, value, description: String::new() };
    let all = || {
        vars([
            ("b", var(VarKind::Bool, json!(true))),
            ("i", int(2)),
            ("f", var(VarKind::Float, json!(0.5))),
            ("s", var(VarKind::String, json!("m"))),
            ("r", var(VarKind::Regex, json!("^a"))),
            ("d", var(VarKind::Duration, json!(1_000_000_000_i64))),
            ("l", var(VarKind::Lambda, json!("\"v\" * 2.0"))),
            ("g", var(VarKind::List, json!([{"type": "string", "value": "host"}]))),
            ("x", var(VarKind::Star, Value::Null)),
            ("unknown", int(1)),
        ])
    };
    instance(&member, "good", Status::Enabled, all())
        .await
        .expect("an unknown variable is ignored, as in Kapacitor");
    member.write("m,host=a v=4 1\nm,host=b v=4 1\nm,host=a v=4 3\n").await;
    let rows = member.rows("good", "n").await;
    assert!(rows.len() == 1 && rows[0].contains("8") && rows[0].contains("2.5"), "{rows:?}");

    for name in all().keys().filter(|name| *name != "unknown") {
        let mut missing = all();
        missing.remove(name);
        let refused =
            instance(&member, "bad", Status::Disabled, missing).await.expect_err("a variable is missing");
        assert!(refused.to_string().contains(&format!("missing value for var \"{name}\".")), "{refused}");

        let mut wrong = all();
        let value = if name == "i" { var(VarKind::String, json!("2")) } else { int(2) };
        wrong.insert(name.clone(), value);

        let refused =
            instance(&member, "bad", Status::Disabled, wrong).await.expect_err("a variable has another type");
        assert!(refused.to_string().contains(&format!("invalid type supplied for {name}")), "{refused}");
    }
    assert!(member.engine.task("bad").await.is_none());
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_script_of_a_task_is_that_of_its_template() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open(dir.path()).await;
    three(&member).await;
    member.define("own", "stream|from()|log()").await;

    let change = |id: &'static str, change: TaskChange| member.engine.update_task(id, change);
    let script = |script: &str| TaskChange { script: Some(script.to_owned()), ..TaskChange::default() };
    let template = |id: &str| TaskChange { template_id: Some(id.to_owned()), ..TaskChange::default() };
    let formatted = tick::format(&tick::parse(SCRIPT).expect("it parses"));
    change("a", script(&formatted)).await.expect("clients send back what they were shown");

    let refused =
        change("a", script("stream|from()|log()")).await.expect_err("it has a template").to_string();
    assert!(refused.starts_with("the script of this task is that of template t"), "{refused}");

    let refused = change("a", template("x")).await.expect_err("there is none").to_string();
    assert_eq!(refused, "unknown template x: err: no template exists");

    let refused = change("own", template("t")).await.expect_err("it has no variable").to_string();
    assert!(refused.contains("missing value for var \"limit\"."), "{refused}");

    let vars = Some(vars([("limit", int(1))]));
    let joined = change("own", TaskChange { vars, ..template("t") }).await.expect("it has all variables");
    assert_eq!((joined.script.as_str(), joined.template_id.as_deref()), (SCRIPT, Some("t")));
    member.stop().await;
}

/// The catalog as another version might leave it: a task lacks a variable of its template.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_task_that_cannot_follow_does_not_keep_the_server_from_starting() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open(dir.path()).await;
    three(&member).await;
    member.define("other", "stream|from().measurement('m')|stateCount(lambda: TRUE)|httpOut('n')").await;
    member.stop().await;

    test_engine::change_catalog(dir.path(), |catalog| {
        let before = catalog.template("t").expect("it is there");
        let script = SCRIPT.replace("var limit int", "var limit int\nvar new int");
        let tasks = catalog.tasks_of_template("t").map(|task| TemplateTask {
            id: task.id.clone(),
            modified: task.modified,
            start: None,
        });

        let update = TemplateUpdate {
            id: "t".into(),
            modified: before.modified,
            tasks: tasks.collect(),
            template: Template { script, ..Template::clone(before) },
            dbrps: Vec::new(),
        };
        vec![Command::UpdateTemplate { update, now: 0 }, Command::StopTask { id: "a".into() }]
    });

    let member = Member::open(dir.path()).await;
    until("the start to fail", || {
        !member.engine.catalog().task("a").is_some_and(|task| task.error.is_empty())
    })
    .await;
    assert_eq!(member.engine.task("a").await.expect("it is there").error(), "missing value for var \"new\".");
    member.write("m,host=a v=9 1\n").await;
    assert_eq!(count(&member, "b", "all").await, 1, "it continues with the script that it had");
    assert_eq!(member.rows("other", "n").await.len(), 1);
    let change =
        TaskChange { vars: Some(vars([("limit", int(5)), ("new", int(1))])), ..TaskChange::default() };
    member.engine.update_task("a", change).await.expect("it starts with the variable");
    member.write("m,host=a v=9 2\n").await;
    assert_eq!(count(&member, "a", "all").await, 1);
    member.stop().await;
}
