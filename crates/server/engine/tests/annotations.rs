//! The annotations of alerts that Prometheus sends to one member of a cluster.

use model::units::DAY;
use model::{EventState, Level, TagSet, Value};
use test_engine::until;

use std::sync::Arc;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_member_has_the_full_annotations_of_the_last_renewal() {
    let dirs = [(); 3].map(|()| tempfile::tempdir().expect("a directory"));
    let members = test_engine::three(&dirs, |_| {}).await;
    let now = engine::clock::wall();
    for runbook in ["first".to_owned(), "long ".repeat(1000)] {
        let state = EventState {
            id: "Down".into(),
            message: String::new(),
            details: String::new(),
            time: now,
            duration: 0,
            level: Level::Critical,
        };

        let annotations = vec![("runbook".into(), Value::Str(runbook.as_str().into()))];
        let event = Arc::new(catalog::received::event(state, Level::Ok, TagSet::empty(), annotations));
        let send = async || members[0].engine.receive_alerts(vec![(event.clone(), now + DAY)]).await;
        test_support::until_async("the alert to be accepted", send).await;

        let expected = TagSet::new([("runbook", runbook.as_str())]);
        for member in &members {
            let found = || {
                Some(
                    member
                        .engine
                        .catalog()
                        .alerting()
                        .topics
                        .latest("alertmanager", "Down")?
                        .annotations
                        .clone(),
                )
            };
            until("the annotations", || found().as_ref() == Some(&expected)).await;
        }
    }

    for member in members {
        member.stop().await;
    }
}
