//! Templates and their tasks change together or not at all.

use crate::common::{Member, handler, task, template};
use catalog::{
    Catalog, Command, Dbrp, Rejection, Status, TaskPatch, TaskStart, Template, TemplateChange, TemplateTask,
    TemplateUpdate,
};
use model::{Name, Time};
use proptest::prelude::*;
use std::assert_matches;

const SCRIPTS: [&str; 2] = ["stream|from()", "stream|from()|log()"];

fn create(id: &str, now: Time) -> Command {
    Command::CreateTemplate { template: template(id, SCRIPTS[0]), now }
}

/// A task with the first script.
fn instance(id: &str, template: &str, status: Status) -> Command {
    Command::CreateTask {
        task: catalog::Task { template_id: Some(template.into()), ..task(id, status) },
        now: 0,
    }
}

fn patch(id: &str, patch: TaskPatch) -> Command {
    Command::UpdateTask { id: id.into(), patch, now: 0 }
}

/// A change of a template as an engine derives it from its catalog.
fn update(seen: &Catalog, id: &str, new: Template) -> Command {
    let start = |task: &catalog::Task| TaskStart {
        continues: Some(Vec::new()),
        definition: new.script.clone().into_bytes(),
        topics: vec![(catalog::Task::anonymous_topic(&task.id, "alert2").into(), vec![handler("log0")])],
    };

    let tasks = seen.tasks_of_template(id).map(|task| TemplateTask {
        id: task.id.clone(),
        modified: task.modified,
        start: (task.status == Status::Enabled).then(|| start(task)),
    });

    let modified = seen.template(id).map_or(0, |template| template.modified);
    let update =
        TemplateUpdate { id: id.into(), modified, tasks: tasks.collect(), template: new, dbrps: Vec::new() };
    Command::UpdateTemplate { update, now: 50 }
}

/// All but the counters, which every command changes.
fn content(catalog: &Catalog) -> Vec<(Vec<u8>, Vec<u8>)> {
    catalog.entries().into_iter().filter(|(key, _)| key != b"m").collect()
}

/// Every task that has a template has its script.
fn is_consistent(catalog: &Catalog) -> bool {
    catalog.tasks().all(|task| {
        let template = task.template_id.as_deref().map(|id| catalog.template(id));
        template.is_none_or(|template| template.is_some_and(|template| template.script == task.script))
    })
}

#[test]
fn tasks_follow_their_template() {
    let mut member = Member::default();
    member.apply(&create("t", 10)).expect("it is new");
    assert_eq!(member.apply(&create("t", 10)).unwrap_err().to_string(), "template t already exists");
    let text = "template ID must contain only letters, numbers, '-', '.' and '_'. \"a b\"";
    assert_eq!(member.apply(&create("a b", 10)).unwrap_err().to_string(), text);
    let text = "unknown template x: err: no template exists";
    assert_eq!(member.apply(&instance("a", "x", Status::Disabled)).unwrap_err().to_string(), text);

    member.apply(&instance("a", "t", Status::Disabled)).expect("it is new");
    member.apply(&instance("b", "t", Status::Enabled)).expect("it is new");
    member.apply(&Command::CreateTask { task: task("c", Status::Enabled), now: 0 }).expect("it is new");
    let Command::UpdateTemplate { mut update, now } = update(&member.catalog, "t", template("u", SCRIPTS[1]))
    else {
        unreachable!()
    };
    update.dbrps = vec![Dbrp { db: "d".into(), rp: "r".into() }];
    member.apply(&Command::UpdateTemplate { update: update.clone(), now }).expect("nothing has changed");
    member.restart();
    let catalog = &member.catalog;
    assert!(catalog.template("t").is_none());
    let renamed = catalog.template("u").expect("it has a new id");
    assert_eq!((renamed.created, renamed.modified, renamed.script.as_str()), (10, 50, SCRIPTS[1]));
    for (id, script, dbrps) in [("a", SCRIPTS[1], "d"), ("b", SCRIPTS[1], "d"), ("c", SCRIPTS[0], "telegraf")]
    {
        let task = catalog.task(id).expect("it exists");
        assert_eq!((task.script.as_str(), &*task.dbrps[0].db), (script, dbrps), "{id}");
    }
    assert_eq!(catalog.runs().map(|(id, _)| &**id).collect::<Vec<_>>(), ["b"]);
    assert!(catalog.topic("main:b:alert2").is_some());

    for _ in 0..2 {
        member.apply(&Command::DeleteTemplate { id: "u".into() }).expect("a missing template is no error");
    }
    member.restart();
    let orphan = member.catalog.task("b").expect("it stays");
    assert_eq!((orphan.script.as_str(), &orphan.template_id), (SCRIPTS[1], &None));
    assert!(member.catalog.run("b").is_some());
}

#[test]
fn a_change_that_was_checked_with_something_else_is_refused() {
    let other_vars = TaskPatch { vars: Some([].into()), ..TaskPatch::default() };
    let disabled = TaskPatch { status: Some(Status::Disabled), ..TaskPatch::default() };
    let meanwhile = [
        patch("a", other_vars),
        patch("b", disabled),
        instance("c", "t", Status::Disabled),
        Command::DeleteTask { id: "a".into() },
        Command::DeleteTemplate { id: "t".into() },
    ];

    for command in meanwhile {
        let mut member = Member::default();
        for command in
            [create("t", 0), instance("a", "t", Status::Disabled), instance("b", "t", Status::Enabled)]
        {
            member.apply(&command).expect("it is new");
        }

        let update = update(&member.catalog, "t", template("t", SCRIPTS[1]));
        member.apply(&command).expect("nothing is in its way");
        let before = content(&member.catalog);
        let refused = member.apply(&update).unwrap_err();
        assert_matches!(refused, Rejection::TemplateChanged(_) | Rejection::NoTemplate(_), "{command:?}");
        assert_eq!(content(&member.catalog), before, "{command:?}");
    }
}

#[test]
fn a_task_that_was_checked_with_an_earlier_script_is_refused() {
    let mut member = Member::default();
    member.apply(&create("t", 0)).expect("it is new");
    member.apply(&Command::CreateTask { task: task("a", Status::Enabled), now: 0 }).expect("it is new");

    let update = update(&member.catalog, "t", template("t", SCRIPTS[1]));
    member.apply(&update).expect("nothing has changed");
    let text = "template t or one of its tasks was changed concurrently: review it and try again";

    let join = TaskPatch { template_id: Some(TemplateChange::Set("t".into())), ..TaskPatch::default() };
    for command in [instance("b", "t", Status::Enabled), patch("a", join.clone())] {
        assert_eq!(member.apply(&command).unwrap_err().to_string(), text);
    }

    let join = TaskPatch { script: Some(SCRIPTS[1].into()), ..join };
    member.apply(&patch("a", join)).expect("it is the template's script");
}

/// A step of the random test. Ids are few, so that steps often collide.
#[derive(Clone, Debug)]
enum Step {
    Command(Command),
    /// Changes a template as it was so many steps ago.
    Update {
        id: Name,
        new: Name,
        script: &'static str,
        ago: usize,
    },
}

fn step() -> impl Strategy<Value = Step> {
    let id = || prop::sample::select(&["a", "b", "c"]).prop_map(Name::from);
    let script = || prop::sample::select(&SCRIPTS);
    let status = || prop::sample::select(&[Status::Enabled, Status::Disabled]);
    let command = prop_oneof![
        2 => (id(), 0..9i64).prop_map(|(id, now)| create(&id, now)),
        1 => id().prop_map(|id| Command::DeleteTemplate { id }),
        3 => (id(), id(), status()).prop_map(|(id, template, status)| instance(&id, &template, status)),
        1 => id().prop_map(|id| Command::DeleteTask { id }),
        2 => (id(), prop::option::of(id()), prop::option::of(prop::option::of(id())), prop::option::of(script()))
            .prop_map(|(id, new, template_id, script)| {
                let script = script.map(str::to_owned);
                let template_id = template_id.map(|id| id.map_or(TemplateChange::Remove, TemplateChange::Set));
                patch(&id, TaskPatch { id: new, template_id, script, ..TaskPatch::default() })
            }),
    ];

    prop_oneof![
        2 => command.prop_map(Step::Command),
        1 => (id(), id(), script(), 0..3usize).prop_map(|(id, new, script, ago)| Step::Update { id, new, script, ago }),
    ]
}

proptest! {
    #[test]
    fn tasks_always_have_the_script_of_their_template(steps in prop::collection::vec(step(), 0..40)) {
        let mut member = Member::default();
        let mut past = vec![member.catalog.clone()];
        for step in steps {
            let command = match &step {
                Step::Command(command) => command.clone(),
                Step::Update { id, new, script, ago } => {
                    update(&past[past.len().saturating_sub(1 + ago)], id, template(new, script))
                }
            };
            let before = content(&member.catalog);
            if member.apply(&command).is_err() {
                prop_assert_eq!(content(&member.catalog), before, "{:?}", step);
            }
            prop_assert!(is_consistent(&member.catalog), "{:?}", step);
            prop_assert_eq!(Catalog::load(&member.store).expect("it loads").digest(), member.catalog.digest());
            past.push(member.catalog.clone());
        }
    }
}
