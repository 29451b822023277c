//! Editing tables: types, concurrent edits and invalid values.

use super::{Form, attribute, call, shows};
use crate::fixture::Fixture;
use serde_json::{Value, json};

const PAGE: &str = "/console/tables/limits";

impl Form {
    fn with_cell(mut self, row: &str, key: &str, text: &str) -> Form {
        let prefix = format!("[{},{},", json!(row), json!(key));
        let at = self.fields.iter().position(|(_, token)| token.starts_with(&prefix)).expect("a cell");
        self.fields[at + 1].1 = text.to_owned();
        self
    }

    fn adding(self, row: &str, key: &str, value: &str) -> Form {
        self.with(&[("new-row", row), ("new-key", key), ("new-value", value)])
    }
}

async fn start() -> Fixture {
    let server = Fixture::start(0).await;
    let rows = json!({"cpu": {"crit": 90.0, "warn": 80, "team": "7"}, "db1": {"crit": 95.5, "note": "a\nb"}});
    call(&server, "PUT", "tables/limits", json!({ "rows": rows })).await;
    server
}

fn rows(server: &Fixture) -> Value {
    json!(*server.engine.catalog().tables()["limits"])
}

#[tokio::test(flavor = "multi_thread")]
async fn edits_keep_types_and_the_changes_of_others() {
    let server = start().await;
    let form = Form::open(&server, PAGE).await;
    call(&server, "PATCH", "tables/limits", json!({"rows": {"cpu": {"warn": 70}, "web": {"warn": 1}}})).await;

    let form = form.with_cell("cpu", "crit", "92").with_cell("cpu", "team", "8").with_cell("db1", "crit", "");
    shows(&form.with_cell("db1", "warn", "60").adding("db2", "crit", "99").save(&server).await, &["Saved."]);
    let expected = json!({
        "cpu": {"crit": 92.0, "warn": 70, "team": "8"},
        "db1": {"warn": 60, "note": "a\nb"},
        "db2": {"crit": 99.0},
        "web": {"warn": 1},
    });
    assert_eq!(rows(&server), expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edit_of_the_same_cell_or_row_is_a_conflict() {
    let server = start().await;
    let opened = server.get(PAGE).await;
    let mut form = Form::of(&opened).with_cell("cpu", "crit", "92");
    let checkbox = opened.text().rsplit_once("type=\"checkbox\"").expect("the checkbox of db1").1;
    form.fields.push(("delete".to_owned(), attribute(checkbox, "value")));
    call(&server, "PATCH", "tables/limits", json!({"rows": {"cpu": {"crit": 91.0}, "db1": {"warn": 1}}}))
        .await;

    let before = rows(&server);
    let conflict = form.submit(&server).await;
    shows(&conflict, &["\"crit\" of \"cpu\" was changed to 91.0", "Someone has changed the row \"db1\""]);
    assert_eq!(rows(&server), before);

    Form::of(&conflict).save(&server).await;
    assert_eq!(rows(&server), json!({"cpu": {"crit": 92.0, "warn": 80, "team": "7"}}));
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_values_save_nothing_and_stay_in_the_form() {
    let server = start().await;
    let form = Form::open(&server, PAGE).await.with_cell("cpu", "warn", "81");
    let before = rows(&server);
    for (form, expected) in [
        (form.clone().with_cell("cpu", "crit", "9O"), "\"9O\" is not a number"),
        (form.clone().adding("db2", "crit", "high"), "\"high\" is not a number"),
        (form.clone().adding("db2", "", "1"), "needs a row, a key and a value"),
        (form.clone().adding("cpu", "crit", "1"), "is already 90.0"),
        (form.clone().adding("db2", "text", &"x".repeat(1 << 20)), "Nothing was saved."),
    ] {
        let refused = form.submit(&server).await;
        shows(&refused, &["Nothing was saved.", expected]);
        assert!(Form::of(&refused).fields == form.fields, "{expected}");
        assert_eq!(rows(&server), before);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_is_created_paged_and_deleted() {
    let server = Fixture::start(0).await;
    shows(&server.get("/console/tables").await, &["There are no tables."]);
    let script = "stream|from()|sideload().source('table://limits').order('cpu').field('crit', 1.0)";
    let task = json!({"id": "cpu", "dbrps": [{"db": "d", "rp": "r"}], "script": script, "status": "enabled"});
    call(&server, "POST", "tasks", task).await;
    shows(&server.get("/console/tables").await, &["limits", "Does not exist"]);
    let create = |name| Form::new("/console/tables", &[("name", name)]);
    shows(&create("a/b").submit(&server).await, &["only letters, numbers"]);
    shows(&create("limits").save(&server).await, &["The table has no rows.", "Read by cpu"]);
    shows(&create("limits").submit(&server).await, &["already exists"]);

    let many: Value = (0..120).map(|at| (format!("host{at:03}"), json!({ "crit": at }))).collect();
    call(&server, "PUT", "tables/limits", json!({ "rows": many })).await;
    let form = Form::open(&server, &format!("{PAGE}?page=3")).await.with_cell("host119", "crit", "1");
    shows(&form.save(&server).await, &["Page 3 of 3", "host100"]);
    assert_eq!(rows(&server)["host119"]["crit"], 1);
    shows(&server.get(&format!("{PAGE}?q=HOST11")).await, &["10 rows"]);

    Form::new(PAGE, &[("do", "delete")]).save(&server).await;
    assert_eq!(form.submit(&server).await.status, 404);
    assert!(server.engine.catalog().tables().is_empty());
}
