//! Autoscaling by a member that dies and comes back.

use engine::Scalers;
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
