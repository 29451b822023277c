//! Prometheus' query API, as far as Grafana needs it.

use super::fixture::Fixture;
use serde_json::{Value, json};

#[tokio::test(flavor = "multi_thread")]
async fn grafanas_test_succeeds_and_a_query_for_series_is_refused() {
    let server = Fixture::start(0).await;
    let form = [("Content-Type", "application/x-www-form-urlencoded")];
    let posted = server.send("POST", "/api/v1/query", &form, b"query=1%2B1&time=4").await;
    let in_url = server.get("/api/v1/query?query=(7-1)/3&time=1970-01-01T00:00:04Z").await;

    for response in [posted, in_url] {
        let body: Value = response.text().parse().expect("JSON");
        assert_eq!(body, json!({"status": "success", "data": {"resultType": "scalar", "result": [4, "2"]}}));
    }

    for (parameters, cause) in [("query=up", "send this query to the store"), ("query=1&time=soon", "time")] {
        let response = server.get(&format!("/api/v1/query?{parameters}")).await;
        assert!(response.status == 400 && response.text().contains(cause), "{}", response.text());
    }
}
