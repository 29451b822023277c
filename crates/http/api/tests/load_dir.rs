//! Load directories of a standalone server and of the members of a cluster.

use std::assert_matches;
use test_cluster::options as cluster_options;

use api::load_dir::LoadDir;
use catalog::{Status, load_dir};
use cluster_options::{Address, clustered, three};
use engine::{Engine, Options, TaskChange};
use jobs::{FluxChange, NewFluxTask};
use std::fs;
use std::sync::Arc;
use store::DataDir;
use tempfile::TempDir;
use test_support::{LIMIT, until, until_async};

const TEMPLATE: &str = "var level = 90\nstream|from().measurement('cpu')|alert().crit(lambda: \"v\" > level)";
const OF_TEMPLATE: &str = "template-id: limits\ndbrps:\n  - db: telegraf\n    rp: autogen\nvars:\n  level:\n    type: int\n    value: 70\n";
const HANDLER: &str =
    "{\"id\": \"log\", \"topic\": \"cpu\", \"kind\": \"log\", \"options\": {\"path\": \"/tmp/cpu.log\"}}";

fn script(endpoint: &str) -> String {
    format!("dbrp \"telegraf\".\"autogen\"\nstream|from()|httpOut('{endpoint}')\n")
}

/// A member with its load directory.
struct Member {
    engine: Arc<Engine>,
    jobs: Arc<jobs::Jobs>,
    files: TempDir,
    load_dir: LoadDir,
}

impl Member {
    async fn open(change: impl FnOnce(&mut Options)) -> Member {
        let data = test_support::data_dir();
        let files = tempfile::tempdir().expect("a directory");
        let mut options = Options { shards: 2, workers: 1, ..Options::new(&data) };
        change(&mut options);

        let data_dir = DataDir::open(&data).expect("a data directory");
        let engine = tokio::task::block_in_place(|| Engine::open(options, data_dir)).expect("an engine");

        // Otherwise it reconciles in the background, and may start a task that another member has just loaded once more.
        until_async("an up-to-date catalog", async || engine.ready().await.is_ok()).await;
        engine.reconcile().await;

        let load_dir = LoadDir::new(files.path().to_owned());
        Member { jobs: jobs::Jobs::start(&engine).await, engine, files, load_dir }
    }

    fn put(&self, path: &str, text: &str) {
        let path = self.files.path().join(path);
        fs::create_dir_all(path.parent().expect("a directory")).expect("made");
        fs::write(path, text).expect("written");
    }

    fn remove(&self, path: &str) {
        fs::remove_file(self.files.path().join(path)).expect("it was there");
    }

    /// As at the start of a server.
    async fn start(&self) {
        self.load_dir.load(&self.jobs, false).await;
    }

    /// As on SIGHUP.
    async fn hang_up(&self) {
        self.load_dir.load(&self.jobs, true).await;
    }

    /// All templates, tasks and handlers. Of a task, its template or its endpoint.
    fn defined(&self) -> Vec<String> {
        let catalog = self.engine.catalog();
        let templates = catalog.templates().map(|template| format!("template {}", template.id));
        let tasks = catalog.tasks().map(|task| {
            let endpoint = task.script.split('\'').nth(1).unwrap_or_default();
            let does = task.template_id.as_deref().unwrap_or(endpoint);
            format!("task {} {does} {}", task.id, task.status.name())
        });

        let topics = catalog.topics().flat_map(|(name, topic)| {
            let defined = topic.handlers().iter().filter(|handler| handler.defined);
            defined.map(move |handler| format!("handler {name}/{}", handler.spec.id))
        });
        templates.chain(tasks).chain(topics).collect()
    }

    async fn switch(&self, task: &str, status: Status) {
        let change = TaskChange { status: Some(status), ..TaskChange::default() };
        self.engine.update_task(task, change).await.expect("the task is there");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_follows_its_files() {
    let server = Member::open(|_| {}).await;
    // Nothing is there yet.
    server.start().await;
    server.put("tasks/own.tick", &script("one"));
    server.put("tasks/low.yaml", OF_TEMPLATE);
    server.put("templates/limits.tick", TEMPLATE);
    server.put("handlers/any name.json", HANDLER);
    server.put("tasks/bad.tick", "stream|nonsense()");
    server.put("tasks/without_databases.tick", "stream|from()");
    server.put("tasks/without_template.yaml", "id: x");
    server.put("tasks/own.yml", &format!("id: own\n{OF_TEMPLATE}"));
    server.put("handlers/bad.yaml", "id: h\ntopic: cpu\nkind: none");
    server.start().await;
    let all = ["template limits", "task low limits enabled", "task own one enabled", "handler cpu/log"];
    assert_eq!(server.defined(), all);
    let low = server.engine.catalog().task("low").cloned().expect("it is there");
    assert_eq!(low.vars["level"].value, 70);

    // Manual changes are reverted, and definitions that match their files are untouched.
    server.switch("own", Status::Disabled).await;
    server.engine.delete_handler("cpu", "log").await.expect("it is there");
    let run = server.engine.catalog().run("low").cloned();
    server.hang_up().await;
    assert_eq!(server.defined(), all);
    assert_eq!(server.engine.catalog().run("low").cloned(), run);

    // A file with an error keeps its earlier definition.
    server.put("tasks/own.tick", "stream|nonsense()");
    server.remove("tasks/own.yml");
    server.put("tasks/bad.tick", &script("fixed"));
    server.put("handlers/any name.json", &HANDLER.replace("\"log\", \"topic", "\"renamed\", \"topic"));
    server.hang_up().await;
    let now =
        ["template limits", "task bad fixed enabled", "task low limits enabled", "task own one enabled"];
    assert_eq!(server.defined(), [&now[..], &["handler cpu/renamed"]].concat());

    // A task with a script replaces one with a template, a file is renamed, and others are deleted.
    server.put("tasks/own.tick", &script("two"));
    server.remove("tasks/low.yaml");
    server.put("tasks/low.tick", &script("low"));
    server.remove("tasks/bad.tick");
    server.remove("handlers/any name.json");
    server.put("handlers/other.json", &HANDLER.replace("\"log\", \"topic", "\"renamed\", \"topic"));
    server.remove("templates/limits.tick");
    server.hang_up().await;
    let now = ["task low low enabled", "task own two enabled", "handler cpu/renamed"];
    assert_eq!(server.defined(), now);
    assert!(server.engine.endpoint("own", "two").await.is_some(), "it runs as the file says");

    // A volume that is not mounted deletes nothing.
    for directory in ["tasks", "templates", "handlers"] {
        fs::remove_dir_all(server.files.path().join(directory)).expect("removed");
    }
    server.hang_up().await;
    assert_eq!(server.defined(), now);
    server.put("tasks/own.tick", &script("two"));
    server.hang_up().await;
    assert_eq!(server.defined(), ["task own two enabled"]);
    server.engine.stop(LIMIT).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn flux_tasks_have_the_names_in_their_scripts() {
    let server = Member::open(|options| {
        let mut config = config::Config::default();
        config.fluxtask.enabled = true;
        options.services.config = Arc::new(config);
    })
    .await;
    let script =
        |name: &str, every: &str| format!("option task = {{name: \"{name}\", every: {every}}}\nx()\n");
    let defined = || -> Vec<String> {
        let catalog = server.engine.catalog();
        let tasks = catalog.flux_tasks().map(|(task, _)| task);
        tasks.map(|task| format!("{} {} {}", task.name, task.every, task.active)).collect()
    };
    let load = async || {
        let failed = server.load_dir.load(&server.jobs, true).await.failed;
        failed.into_iter().map(|failure| format!("{}: {}", failure.file, failure.error)).collect::<Vec<_>>()
    };
    server.put("tasks/hourly.flux", &script("cpu / hour", "1h"));
    server.put("tasks/bad.flux", "x()");
    server.put("tasks/cpu.tick", &self::script("one"));
    let failed = load().await;
    assert_matches!(&failed[..], [failure] if failure.starts_with("tasks/bad.flux: invalid options: no task options defined;"),
        "{failed:?}");
    assert_eq!(defined(), ["cpu / hour 1h true"]);
    assert_eq!(server.defined(), ["task cpu one enabled"]);

    // A new script keeps the task, with its runs. A disabled task is enabled again.
    let id = || server.engine.catalog().flux_tasks().next().map(|(task, _)| task.id);
    let before = id().expect("a task");
    let off = FluxChange { active: Some(false), ..FluxChange::default() };
    server.jobs.update_flux_task(before, off).await.expect("the task is there");
    server.put("tasks/hourly.flux", &script("cpu / hour", "2h"));
    server.put("tasks/bad.flux", &script("mem", "1h"));
    assert_eq!(load().await, [""; 0]);
    assert_eq!(
        (defined(), id()),
        (vec!["cpu / hour 2h true".to_owned(), "mem 1h true".to_owned()], Some(before))
    );

    // A new name means a new task, and two tasks with one name are ambiguous.
    server.put("tasks/hourly.flux", &script("cpu", "2h"));
    server.remove("tasks/bad.flux");
    assert_eq!(load().await, [""; 0]);
    assert_eq!(defined(), ["cpu 2h true"]);
    let twin = NewFluxTask { flux: script("cpu", "1m"), ..NewFluxTask::default() };
    server.jobs.create_flux_task(twin).await.expect("a task");
    let failed = load().await;
    assert!(failed.len() == 1 && failed[0].contains("are both called cpu: delete one of them"), "{failed:?}");
    assert_eq!(defined().len(), 2);
    server.engine.stop(LIMIT).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_without_flux_tasks_refuses_their_files() {
    let server = Member::open(|_| {}).await;
    server.put("tasks/a.flux", "option task = {name: \"a\", every: 1h}\nx()\n");
    let failed = server.load_dir.load(&server.jobs, true).await.failed;
    assert!(failed[0].error.contains("set enabled = true in the [fluxtask] section"), "{failed:?}");
    server.engine.stop(LIMIT).await;
}

async fn cluster() -> Vec<Member> {
    let addresses: Vec<Address> = three();
    let open = |number: usize| {
        Member::open({
            let addresses = addresses.clone();
            move |options| clustered(options, number, &addresses)
        })
    };
    futures::future::join_all((1..=3).map(open)).await
}

#[tokio::test(flavor = "multi_thread")]
async fn members_load_once_and_undo_nothing() {
    let members = cluster().await;
    for member in &members {
        member.put("templates/limits.tick", TEMPLATE);
        member.put("tasks/low.yaml", OF_TEMPLATE);
        member.put("tasks/own.tick", &script("one"));
    }

    // They start together.
    futures::future::join_all(members.iter().map(Member::start)).await;
    let all = ["template limits", "task low limits enabled", "task own one enabled"];
    assert_eq!(members[0].defined(), all);

    for task in ["low", "own"] {
        let run = members[0].engine.catalog().run(task).cloned().expect("it runs");
        assert_eq!(run.revision, run.since, "{task} was started once");
    }

    // One after the other gets a new version. Those that start meanwhile have the old one.
    members[1].put("tasks/own.tick", &script("two"));
    members[1].remove("tasks/low.yaml");
    members[1].hang_up().await;
    members[0].start().await;
    members[2].hang_up().await;
    known(&members).await;

    let now = ["template limits", "task own two enabled"];
    for member in &members {
        assert_eq!(member.defined(), now);
    }

    // A restart keeps an operator's changes; SIGHUP reverts them.
    members[0].switch("own", Status::Disabled).await;
    members[1].start().await;
    assert_eq!(members[1].defined(), ["template limits", "task own two disabled"]);

    members[0].put("tasks/own.tick", &script("two"));
    members[0].remove("tasks/low.yaml");
    members[0].hang_up().await;
    assert_eq!(members[0].defined(), now);

    let has = |path: &str| members[0].engine.catalog().load_dir().definition(path).cloned();
    assert_eq!(has("tasks/own.tick"), Some(load_dir::Definition::Task("own".into())));
    assert_eq!(has("tasks/low.yaml"), None);
}

/// Waits until all members know what the others have changed.
async fn known(members: &[Member]) {
    let last = members.iter().map(|member| member.engine.catalog().applied()).max().expect("members");
    until("all members to catch up", || {
        members.iter().all(|member| member.engine.catalog().applied() >= last)
    })
    .await;
}
