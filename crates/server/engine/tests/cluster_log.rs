//! The log of a cluster, as clients of one member follow it.

use engine::cluster_log::{LogQuery, MemberLog};
use std::sync::Arc;

struct Log(&'static str);

impl MemberLog for Log {
    fn lines(&self, query: &LogQuery) -> Vec<String> {
        vec![format!("{} for {} {:?}", self.0, query.reader, query.tags.get("task"))]
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn each_member_has_the_lines_of_the_others() {
    let dirs = [(); 3].map(|()| tempfile::tempdir().expect("a directory"));
    let members = test_engine::three(&dirs, |_| {}).await;
    let query = LogQuery { reader: 7, tags: [("task".to_owned(), "cpu".to_owned())].into(), json: false };
    assert!(members[0].engine.other_log_lines(&query).await.is_empty(), "nobody serves an API yet");

    let logs = ["one", "two", "three"].map(|name| Arc::new(Log(name)));
    for (member, log) in members.iter().zip(&logs) {
        assert!(member.engine.is_clustered());
        member.engine.share_log(log);
    }

    let mut lines = members[0].engine.other_log_lines(&query).await;
    lines.sort();
    assert_eq!(lines, ["three for 7 Some(\"cpu\")", "two for 7 Some(\"cpu\")"]);

    for member in members {
        member.stop().await;
    }
}
