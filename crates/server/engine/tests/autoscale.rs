//! Autoscaling by a member that dies and comes back.

use catalog::Status;
use engine::{Scalers, TaskChange};
use pipeline::nodes::autoscale::Platform;
use scaler::Scaler;
use std::path::Path;
use test_engine::kubernetes::Kubernetes;
use test_engine::{Member, until};
use test_support::until_async;

const SCRIPT: &str = "stream|from().measurement('m').groupBy('app')
    |k8sAutoscale().resourceNameTag('app').increaseCooldown(1m).replicas(lambda: int(\"v\"))|httpOut('n')";

async fn open(dir: &Path, kubernetes: &Kubernetes) -> Member {
    let mut scalers = Scalers::default();
    let client = scaler::Kubernetes::new(std::slice::from_ref(&kubernetes.url), String::new(), String::new());
    scalers.add(Platform::Kubernetes, "k".to_owned(), Scaler::Kubernetes(client));
    Member::open_with(dir, |options| options.scalers = scalers).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_change_is_made_and_counted_once_and_its_cooldown_outlives_the_process() {
    let dir = tempfile::tempdir().expect("a directory");
    let kubernetes = Kubernetes::start(1);
    let member = open(dir.path(), &kubernetes).await;
    member.define("t", SCRIPT).await;

    // The member dies after the change was made, and before it knows that.
    kubernetes.deployment().silent = true;
    member.write("m,app=web v=3 100\n").await;
    until("a change", || kubernetes.deployment().changes == [3]).await;
    member.crash().await;
    kubernetes.deployment().silent = false;
    let member = open(dir.path(), &kubernetes).await;
    until_shown(&member, "[\"1970-01-01T00:01:40Z\",3,1]").await;

    // The next one knows of the cooldown, which ends at 160 s. The last point shows that the others were judged.
    member.checkpoint().await;
    member.crash().await;
    let member = open(dir.path(), &kubernetes).await;
    member.write("m,app=web v=4 159\n").await;
    member.write("m,app=web v=2 159\n").await;
    until_shown(&member, "[\"1970-01-01T00:02:39Z\",2,3]").await;
    member.write("m,app=web v=5 160\n").await;
    until_shown(&member, "[\"1970-01-01T00:02:40Z\",5,2]").await;
    assert_eq!(kubernetes.deployment().changes, [3, 2, 5]);
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_workload_that_was_set_to_zero_stays_there_when_the_task_starts_again() {
    let dir = tempfile::tempdir().expect("a directory");
    let kubernetes = Kubernetes::start(1);
    let member = open(dir.path(), &kubernetes).await;
    member.define("t", SCRIPT).await;
    member.write("m,app=web v=3 100\n").await;
    until_shown(&member, "[\"1970-01-01T00:01:40Z\",3,1]").await;

    let status = |status| TaskChange { status: Some(status), ..TaskChange::default() };
    member.engine.update_task("t", status(Status::Disabled)).await.expect("it is disabled");
    kubernetes.deployment().replicas = 0;
    member.checkpoint().await;
    member.crash().await;

    let member = open(dir.path(), &kubernetes).await;
    member.engine.update_task("t", status(Status::Enabled)).await.expect("it is enabled");
    write_until_other_is_scaled(&member, 200).await;
    assert_eq!(kubernetes.deployment().changes, [3, 7]);

    // This edit resets the node.
    let script = format!("dbrp \"db\".\"rp\"\n{}", SCRIPT.replace("int(\"v\")", "int(\"v\") + 1"));
    let edit = TaskChange { script: Some(script), ..TaskChange::default() };
    member.engine.update_task("t", edit).await.expect("it is edited");
    member.engine.reload_task("t", false).await.expect("it is reloaded");
    kubernetes.deployment().replicas = 0;
    write_until_other_is_scaled(&member, 300).await;
    assert_eq!(kubernetes.deployment().changes, [3, 7, 8]);
    member.stop().await;
}

/// Asks for replicas of `web`, and then of a new resource. The fake has one number for all names, and calls keep their order.
async fn write_until_other_is_scaled(member: &Member, time: u32) {
    member.write(&format!("m,app=web v=5 {time}\nm,app=new{time} v=7 {time}\n")).await;
    until_shown(member, &format!("new{time}")).await;
}

async fn until_shown(member: &Member, row: &str) {
    until_async(row, async || {
        let rows = member.rows("t", "n").await.concat();
        rows.contains(row).then_some(()).ok_or(rows)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_task_for_a_cluster_that_is_not_configured_does_not_start() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = open(dir.path(), &Kubernetes::start(1)).await;
    for (id, node, expected) in [
        (
            "a",
            "k8sAutoscale().resourceName('a').cluster('x')",
            "cluster \"x\" is not the id of any [[kubernetes]] section",
        ),
        ("b", "swarmAutoscale().serviceName('a')", "no swarm is configured"),
    ] {
        let script = format!("stream|from()|{node}.replicas(lambda: 1)");
        let error = member.try_define(id, &script).await.expect_err(node).to_string();
        assert!(error.contains(expected), "{error}");
    }
    member.stop().await;
}
