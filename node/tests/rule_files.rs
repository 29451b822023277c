//! Prometheus rule files in real servers. The store is a fake whose results the tests set, or a real Prometheus.

mod clock;
mod doubt;
mod edits;
mod fake_store;
mod prometheus;
mod requests;
mod seeded;
mod trial;

use crate::moving::kapacitorctl;
use crate::support::{Server, Site, until};
use fake_store::FakeStore;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use test_support::http::{self, Response};

const HOSTS: &str = r#"
groups:
  - name: hosts
    interval: 200ms
    rules:
      - alert: DiskFull
        expr: disk_used > 90
        labels: {severity: warning}
        annotations: {summary: '{{ $labels.host }} is at {{ $value }}'}
"#;

const DB1_FULL: &str = "DiskFull:dc=eu,host=db1,severity=warning";

/// The only receiver of the routing tree.
struct Pager(http::Server);

impl Pager {
    fn start() -> Pager {
        Pager(http::Server::start(|_| Response::status(200)))
    }

    fn connect(&self, site: &Site) {
        let route =
            json!({"receiver": "pager", "group_by": ["..."], "group_wait": "0s", "group_interval": "200ms"});
        let receiver = json!({"name": "pager", "webhook_configs": [{"url": self.0.url()}]});
        let file = site.save("routes.yml", &json!({"route": route, "receivers": [receiver]}).to_string());
        site.kapacitor(&["routes", "apply", &file]);
    }

    fn alerts(&self) -> Vec<Value> {
        self.0
            .requests()
            .iter()
            .flat_map(|request| request.json()["alerts"].as_array().cloned().unwrap())
            .collect()
    }

    /// For each `RULE HOST`, `F` for each notification that it fires and `R` for each that it is resolved.
    fn stories(&self) -> BTreeMap<String, String> {
        let mut stories: BTreeMap<String, String> = BTreeMap::new();
        for alert in self.alerts() {
            let [rule, host] =
                ["alertname", "host"].map(|label| alert["labels"][label].as_str().unwrap_or_default());
            stories.entry(format!("{rule} {host}")).or_default().push(if alert["status"] == "firing" {
                'F'
            } else {
                'R'
            });
        }
        stories
    }

    fn expect(&self, alert: &str, story: &str) {
        until(&format!("{story} for {alert}"), || {
            let stories = self.stories();
            (stories.get(alert).is_some_and(|found| found == story))
                .then_some(())
                .ok_or_else(|| format!("{stories:?}"))
        });
    }
}

/// A single server with a fake store, a routing tree and the rules of [`HOSTS`].
struct Setup {
    site: Site,
    server: Server,
    store: FakeStore,
    pager: Pager,
}

impl Setup {
    /// `farad` has the keys of that section, and `flags` are those of `rules apply`.
    fn start(farad: &str, flags: &[&str]) -> Setup {
        let store = FakeStore::start();
        let site = Site::new();
        site.configure(&format!("{}[farad]\n{farad}\n", store.section()));
        let setup = Setup { server: site.start(), site, store, pager: Pager::start() };
        setup.pager.connect(&setup.site);
        setup.apply(HOSTS, flags);
        setup
    }

    fn apply(&self, text: &str, flags: &[&str]) -> String {
        self.site.kapacitor(&[&["rules", "apply", &self.site.save("node.yml", text)], flags].concat())
    }

    fn get(&self, path: &str) -> Value {
        serde_json::from_str(&self.server.request("GET", path, "").body).unwrap()
    }

    /// Waits until `why` and `rules list` say that a rule's recoveries are held for an unwritten input.
    fn await_held_recoveries(&self, rule: &str) {
        for arguments in [["why", rule], ["rules", "list"]] {
            until(&format!("{arguments:?} to show the hold"), || {
                let text = self.site.kapacitor(&arguments);
                let is_held = text.contains("is held") || text.contains("are held");
                (is_held && text.contains("could not be written")).then_some(()).ok_or(text)
            });
        }
    }

    fn fire_db1(&self) {
        self.store.set("disk_used > 90", &[("db1", 95.5)]);
        until("the alert", || self.get("/api/v1/alerts")["data"]["alerts"][0]["state"] == "firing");
    }
}

#[test]
fn a_group_without_an_interval_has_that_of_its_store() {
    let store = FakeStore::start();
    let site = Site::new();
    let section = store.section();
    site.configure(&format!("{section}evaluation-interval = '300ms'\n"));
    let mut setup = Setup { server: site.start(), site, store, pager: Pager::start() };
    let interval = |setup: &Setup| setup.get("/api/v1/rules")["data"]["groups"][0]["interval"].clone();
    let warns = |setup: &Setup| {
        setup.site.kapacitor(&["show", "node.hosts"]).contains("although evaluation-interval is 1s")
    };

    let rules = HOSTS.replace("    interval: 200ms\n", "");
    setup.apply(&rules, &[]);
    assert_eq!(interval(&setup), 0.3);
    assert_eq!(setup.get("/kapacitor/v1/rules/node")["groups"][0].get("interval"), None);
    setup.fire_db1();

    drop(setup.server);
    setup.site.configure(&format!("{section}evaluation-interval = '1s'\n"));
    setup.server = setup.site.start();
    assert!(warns(&setup));

    setup.apply(&rules, &[]);
    assert_eq!(interval(&setup), 1.0);
    assert!(!warns(&setup));

    setup.apply(HOSTS, &[]);
    assert_eq!(interval(&setup), 0.2);
}

#[test]
fn an_alert_has_the_labels_and_annotations_of_prometheus() {
    let setup = Setup::start("", &[]);
    setup.fire_db1();
    setup.pager.expect("DiskFull db1", "F");

    let alert = &setup.pager.alerts()[0];
    assert_eq!(
        alert["labels"],
        json!({"alertname": "DiskFull", "dc": "eu", "host": "db1", "severity": "warning"})
    );
    assert_eq!(alert["annotations"], json!({"summary": "db1 is at 95.5"}));
    assert_eq!(
        alert["generatorURL"],
        format!("{}/graph?g0.expr=disk_used+%3E+90&g0.tab=1", setup.store.url())
    );
    assert_eq!(setup.store.last_header("X-Scope-OrgID").as_deref(), Some("tenant"));

    let rule = &setup.get("/api/v1/rules?type=alert&match[]=%7Bseverity=%22warning%22%7D")["data"]["groups"]
        [0]["rules"][0];
    assert_eq!(
        (&rule["state"], &rule["health"], &rule["alerts"][0]["value"]),
        (&json!("firing"), &json!("ok"), &json!("9.55e+01"))
    );
    assert_eq!(
        rule["alerts"][0]["labels"],
        json!({"alertname": "DiskFull", "host": "db1", "severity": "warning"})
    );
    assert_eq!(setup.get("/api/v1/rules?type=record")["data"]["groups"], json!([]));

    assert!(setup.site.kapacitor(&["alerts"]).contains(DB1_FULL));
    until("the count of the rule", || {
        setup.get("/kapacitor/v1/alerts/noisy")["rules"][0]["rule"] == "DiskFull"
    });

    setup.store.set("disk_used > 90", &[]);
    setup.pager.expect("DiskFull db1", "FR");
}

#[test]
fn a_store_that_fails_resolves_nothing_and_raises_one_alert() {
    let setup = Setup::start("self-alert-delay = '300ms'", &[]);
    let operator = http::Server::start(|_| Response::status(200));
    let handler = json!({"id": "operator", "kind": "post", "options": {"url": operator.url()}});
    setup.server.request("POST", "/kapacitor/v1/alerts/topics/farad/handlers", &handler.to_string());
    let built_in =
        || operator.requests().iter().map(|request| request.json()["id"].clone()).collect::<Vec<_>>();

    setup.apply(
        &format!("{HOSTS}  - {{name: other, interval: 200ms, rules: [{{alert: Other, expr: other}}]}}\n"),
        &[],
    );
    setup.fire_db1();
    setup.pager.expect("DiskFull db1", "F");

    setup.store.fail_queries(Some(503));
    until("the built-in alert", || !built_in().is_empty());
    assert!(
        setup
            .site
            .kapacitor(&["list", "tasks", "-warnings"])
            .contains("DiskFull fails: the store responds with 503")
    );

    setup.store.fail_queries(None);
    until("its recovery", || built_in().len() > 1);
    assert_eq!(built_in(), ["store-failing:store=default"; 2]);
    assert_eq!(setup.pager.stories()["DiskFull db1"], "F");

    setup.store.fail_queries(Some(422));
    until("the alert about the rules", || built_in().last().is_some_and(|id| id == "rules-failing"));
}

#[test]
fn recorded_series_are_written_and_end_with_a_stale_marker() {
    let setup = Setup::start("", &[]);
    // The search for orphans learns a group's interval within a second. `for` keeps the deletion later than that.
    let recording =
        "      - {record: 'host:load', expr: load}\n      - {alert: Busy, expr: 'host:load > 1', for: 2s}\n";
    setup.store.set("load", &[("db1", 2.0), ("db2", 0.5)]);
    setup.apply(&format!("{HOSTS}{recording}"), &[]);
    setup.store.expect_written("host:load{host=db2}", "0.5");
    setup.store.expect_written("ALERTS{alertname=Busy,alertstate=firing,host=db1}", "1");

    setup.store.set("load", &[("db1", 2.0)]);
    setup.store.expect_written("host:load{host=db2}", "stale");

    setup.pager.expect("Busy db1", "F");
    setup.site.kapacitor(&["rules", "delete", "node"]);
    setup.store.expect_written("host:load{host=db1}", "stale");
    setup.store.expect_written("ALERTS{alertname=Busy,alertstate=firing,host=db1}", "stale");
    setup.pager.expect("Busy db1", "FR");
}

#[test]
fn a_series_with_the_labels_level_rule_and_value_pages() {
    let setup = Setup::start("", &[]);
    let labels = [("host", "db1"), ("level", "error"), ("rule", "deny"), ("value", "high")];
    setup.store.set_labeled("disk_used > 90", &[(&labels, 95.5)]);
    setup.pager.expect("DiskFull db1", "F");

    let alert = &setup.pager.alerts()[0];
    for (name, value) in labels {
        assert_eq!(alert["labels"][name], value);
    }
    assert_eq!(alert["annotations"], json!({"summary": "db1 is at 95.5"}));

    setup.store.set("disk_used > 90", &[]);
    setup.pager.expect("DiskFull db1", "FR");
}

#[test]
fn removing_a_rule_resolves_no_alert_of_a_twin_that_stays_pending() {
    remove_a_twin("1h");
}

#[test]
fn removing_a_rule_resolves_no_alert_of_a_twin_that_fires_again() {
    remove_a_twin("3s");
}

fn remove_a_twin(pending: &str) {
    let setup = Setup::start("", &[]);
    let file = |rules: &str| format!("groups: [{{name: hosts, interval: 200ms, rules: [{rules}]}}]");
    setup.store.set("second", &[("db2", 1.0)]);
    setup.apply(&file("{alert: Twin, expr: first}, {alert: Twin, expr: second}"), &[]);
    setup.pager.expect("Twin db2", "F");

    setup.apply(&file(&format!("{{alert: Twin, expr: second, for: {pending}}}")), &[]);
    setup.store.await_evaluations("second", 40);
    assert_eq!(setup.pager.stories()["Twin db2"], "F");

    setup.store.set("second", &[]);
    setup.pager.expect("Twin db2", "FR");
}

#[test]
fn a_script_that_uses_the_topic_of_the_rules_is_not_routed() {
    let setup = Setup::start("", &[]);
    let script = "dbrp \"db\".\"rp\"\nstream|from()|alert().crit(lambda: TRUE).topic('prometheus:rules')";
    setup.site.kapacitor(&["define", "own", "-tick", &setup.site.save("own.tick", script)]);
    setup.site.kapacitor(&["enable", "own"]);
    setup.server.write("db", "rp", "cpu value=1");
    until("its alert", || setup.site.kapacitor(&["alerts"]).contains("cpu:nil"));

    setup.fire_db1();
    setup.pager.expect("DiskFull db1", "F");
    assert_eq!(setup.pager.alerts().len(), 1);
}

#[test]
fn a_removed_rule_resolves_and_a_renamed_group_continues() {
    // This setting keeps only the alerts of scripts.
    let setup = Setup::start("orphan-grace = '0s'", &[]);
    setup.store.set("other", &[("db2", 1.0)]);
    setup.apply(&format!("{HOSTS}      - {{alert: Other, expr: other}}\n"), &[]);
    setup.fire_db1();
    setup.pager.expect("Other db2", "F");
    setup.pager.expect("DiskFull db1", "F");

    setup.apply(HOSTS, &[]);
    setup.pager.expect("Other db2", "FR");

    setup.apply(&HOSTS.replace("name: hosts", "name: disks"), &[]);
    setup.store.await_evaluations("disk_used > 90", 15);
    setup.store.set("disk_used > 90", &[]);
    setup.pager.expect("DiskFull db1", "FR");
}

#[test]
fn a_moved_rule_fires_throughout_its_new_pending_period() {
    let setup = Setup::start("", &[]);
    let moved = "{alert: Moved, expr: moved, for: 3s}";
    setup.store.set("moved", &[("db2", 1.0)]);
    setup.apply(&format!("{HOSTS}      - {moved}\n"), &[]);
    setup.pager.expect("Moved db2", "F");

    setup.apply(&format!("{HOSTS}  - {{name: other, interval: 200ms, rules: [{moved}]}}\n"), &[]);
    setup.store.await_evaluations("moved", 40);
    let why = setup.site.kapacitor(&["why", "Moved"]);
    assert!(why.contains("pager") && !why.contains("has not got it"), "{why}");

    setup.store.set("moved", &[]);
    setup.pager.expect("Moved db2", "FR");
}

#[test]
fn a_rule_that_moves_again_during_its_new_pending_period_keeps_firing() {
    let setup = Setup::start("", &[]);
    let move_to = |group: &str| {
        let rule = "{alert: Moved, expr: moved, for: 4s}";
        setup.apply(&format!("groups: [{{name: {group}, interval: 500ms, rules: [{rule}]}}]"), &[]);
    };
    setup.store.set("moved", &[("db2", 1.0)]);
    move_to("a");
    setup.pager.expect("Moved db2", "F");

    for group in ["b", "c", "d", "e"] {
        move_to(group);
        setup.store.await_evaluations("moved", 6);
    }
    assert_eq!(setup.pager.stories()["Moved db2"], "F");

    setup.store.set("moved", &[]);
    setup.pager.expect("Moved db2", "FR");
}

#[test]
fn a_moved_rule_resolves_during_its_new_pending_period() {
    let setup = Setup::start("", &[]);
    setup.fire_db1();
    setup.pager.expect("DiskFull db1", "F");

    let moved = HOSTS.replace("name: hosts", "name: disks").replace("labels:", "for: 1h\n        labels:");
    setup.apply(&moved, &[]);
    setup.store.await_evaluations("disk_used > 90", 15);
    assert_eq!(setup.pager.stories()["DiskFull db1"], "F");

    setup.store.set("disk_used > 90", &[]);
    setup.pager.expect("DiskFull db1", "FR");
}

/// Moves a firing rule out of a group that remains, so that it is pending again. `keys` are its new ones.
fn move_firing_rule(interval: &str, keys: &str) -> Setup {
    let setup = Setup::start("", &[]);
    let group = |name: &str, rule: &str| format!("{{name: {name}, interval: {interval}, rules: [{rule}]}}");
    setup.store.set("moved", &[("db2", 1.0)]);
    setup.apply(&format!("groups: [{}]", group("a", "{alert: Moved, expr: moved}")), &[]);
    setup.pager.expect("Moved db2", "F");

    let old = group("a", "{alert: Other, expr: other}");
    let new = group("b", &format!("{{alert: Moved, expr: moved, for: 1h, {keys}}}"));
    setup.apply(&format!("groups: [{old}, {new}]"), &[]);
    setup
}

#[test]
fn a_moved_rule_resolves_although_its_condition_returns_within_the_grace_period() {
    let setup = move_firing_rule("1s", "");
    until("the recovery", || {
        for series in [&[("db2", 1.0)][..], &[]] {
            setup.store.set("moved", series);
            setup.store.await_evaluations("moved", 2);
        }
        setup.pager.stories()["Moved db2"] == "FR"
    });
}

#[test]
fn a_moved_rule_observes_keep_firing_for() {
    let setup = move_firing_rule("200ms", "keep_firing_for: 1h");
    setup.store.await_evaluations("moved", 25);
    setup.store.set("moved", &[]);
    setup.store.await_evaluations("moved", 25);
    assert_eq!(setup.pager.stories()["Moved db2"], "F");
}

#[test]
fn a_removed_rule_resolves_although_one_with_its_name_and_other_labels_fails() {
    let setup = Setup::start("", &[]);
    let rule = "{alert: DiskFull, expr: many, labels: {severity: page}}";
    let broken = format!("  - {{name: broken, interval: 200ms, limit: 1, rules: [{rule}]}}\n");
    setup.store.set("many", &[("a", 1.0), ("b", 1.0)]);
    setup.apply(&format!("{HOSTS}{broken}"), &[]);
    setup.fire_db1();
    setup.pager.expect("DiskFull db1", "F");

    setup.apply(&format!("{}{broken}", HOSTS.replace("DiskFull", "Other")), &[]);
    setup.pager.expect("DiskFull db1", "FR");
}

#[test]
fn a_rule_that_moves_while_the_store_is_down_keeps_firing() {
    let setup = Setup::start("", &[]);
    setup.fire_db1();
    setup.pager.expect("DiskFull db1", "F");

    setup.store.fail_queries(Some(503));
    let moved = HOSTS.replace("groups:", "").replace("name: hosts", "name: disks");
    setup.apply(&format!("{}{moved}", HOSTS.replace("DiskFull", "Other").replace("disk_used", "other")), &[]);
    setup.store.await_evaluations("disk_used > 90", 25);
    assert_eq!(setup.pager.stories()["DiskFull db1"], "F");
}

#[test]
fn a_pending_period_continues_after_shadow_mode() {
    let setup = Setup::start("", &["-shadow"]);
    let file = "groups: [{name: hosts, interval: 200ms, rules: [{alert: Slow, expr: slow, for: 1h}]}]";
    let active_at = || {
        until("a pending alert", || {
            setup.get("/api/v1/alerts")["data"]["alerts"][0]["activeAt"].as_str().map(str::to_owned)
        })
    };
    setup.store.set("slow", &[("db2", 1.0)]);
    setup.apply(file, &["-shadow"]);
    let before = active_at();

    setup.apply(file, &[]);
    setup.store.await_evaluations("slow", 3);
    assert_eq!(active_at(), before);
}

#[test]
fn a_wrong_file_changes_nothing() {
    let setup = Setup::start("", &[]);
    let before = setup.site.kapacitor(&["rules", "show", "node"]);
    let good = setup.site.save("good.yml", HOSTS);

    for (text, flags, expected) in [
        (HOSTS.replace("labels:", "lables:"), &[][..], "line 8"),
        (HOSTS.replace("90", "80"), &["-store", "none"], "no store is called"),
    ] {
        let wrong = setup.site.save("node.yml", &text);
        let refused = setup.site.try_kapacitor(&[&["rules", "apply", &good, &wrong], flags].concat());
        assert!(!refused.success && refused.stderr.contains(expected), "{refused:?}");
    }

    assert_eq!(setup.site.kapacitor(&["rules", "show", "node"]), before);
    assert_eq!(
        setup.get("/kapacitor/v1/rules")["files"],
        json!([{"name": "node", "shadow": false, "tasks": ["node.hosts"]}])
    );
}

#[test]
fn rule_files_are_code_of_their_own_directory() {
    let setup = Setup::start("", &["-shadow"]);
    let site = &setup.site;
    let directory = site.path("exported").display().to_string();
    site.kapacitor(&["export", &directory]);
    assert_eq!(std::fs::read_dir(site.path("exported/tasks")).unwrap().count(), 0);
    assert!(
        std::fs::read_to_string(site.path("exported/rules/node.yaml"))
            .unwrap()
            .starts_with("# farad-shadow: true\n")
    );
    assert_eq!(site.kapacitor(&["vet", "-pedantic", &format!("{directory}/rules")]), "");
    assert!(site.kapacitor(&["show", "node.hosts"]).contains("alert: DiskFull"));

    // The exported routing tree lacks its secrets.
    std::fs::remove_dir_all(site.path("exported/routes")).unwrap();
    assert_eq!(site.kapacitor(&["apply", "-f", &directory]), "nothing to change\n");

    std::fs::remove_file(site.path("exported/rules/node.yaml")).unwrap();
    assert_eq!(site.kapacitor(&["apply", "-f", &directory, "-prune", "tasks/*"]), "nothing to change\n");
    assert!(
        site.kapacitor(&["apply", "-f", &directory, "-prune", "rules/*"])
            .ends_with("deleted rule file node\n")
    );
}

#[test]
fn the_load_directory_has_rules_only_with_a_store() {
    let store = FakeStore::start();
    let site = Site::new();
    site.save("load/rules/node.yml", HOSTS);
    site.save("load/rules/node-tests.yml", "rule_files: [node.yml]\ntests: []\n");
    site.save("load/tasks/.keep", "");
    let load = format!("[load]\nenabled = true\ndir = {:?}\n", site.path("load"));
    let has_group = || site.kapacitor(&["list", "tasks"]).contains("node.hosts");

    site.configure(&format!("{}{load}", store.section()));
    let server = site.start();
    until("the group", has_group);
    server.terminate();

    // Without its store the directory is not read, which must not delete the group.
    site.configure(&load);
    let server = site.start();
    until("the load", || site.log().contains("Prometheus rule files need a [[prometheus]] section"));
    assert!(has_group());
    let applied = site.try_kapacitor(&["apply", "-f", &site.path("load").display().to_string()]);
    assert!(applied.success && applied.stderr.contains("it is not loaded"), "{applied:?}");
    server.terminate();

    std::fs::remove_file(site.path("load/rules/node.yml")).unwrap();
    site.configure(&format!("{}{load}", store.section()));
    let _server = site.start();
    until("the deletion", || !has_group());
}

#[test]
fn why_and_the_console_ask_the_store() {
    let setup = Setup::start("", &[]);
    setup.store.set_history("disk_used", &[("db1", 95.5), ("<b>db2", 71.0)]);
    setup.fire_db1();
    setup.pager.expect("DiskFull db1", "F");

    for (arguments, expected) in [
        (&["DiskFull", "host=db1"][..], "is still firing"),
        (
            &["node.hosts", "host=<b>db2"],
            r#"The value of {host="<b>db2"} is 71, so the condition > 90 does not hold."#,
        ),
        (&["host=<b>db2"], "is 71"),
        (&["DiskFull", "host=db3"], "The store has no current series of disk_used with these labels."),
    ] {
        let text = setup.site.kapacitor(&[&["why"], arguments].concat());
        assert!(text.contains(expected), "{arguments:?}: {text}");
    }

    let group = setup.server.request("GET", "/console/tasks/node.hosts", "").body;
    assert!(
        group.contains("disk_used &gt; 90") && group.contains("1 firing") && !group.contains("ruleGroup"),
        "{group}"
    );
    let rule = setup.server.request("GET", "/console/tasks/node.hosts/1", "").body;
    assert!(rule.contains("<svg") && rule.contains("&lt;b&gt;db2") && !rule.contains("<b>db2"), "{rule}");
}

#[test]
fn shadow_mode_neither_notifies_nor_writes() {
    let setup = Setup::start("", &["-shadow"]);
    setup.fire_db1();
    setup.store.await_evaluations("disk_used > 90", 5);
    assert!(setup.pager.alerts().is_empty() && !setup.store.has_writes());

    let warnings = || setup.site.try_kapacitor(&["rules", "list"]).stderr;
    assert!(warnings().contains("node is in shadow mode"), "{}", warnings());
    assert!(setup.site.kapacitor(&["why", "DiskFull"]).contains("in shadow mode"));

    setup.apply(HOSTS, &[]);
    setup.pager.expect("DiskFull db1", "F");
    assert_eq!(warnings(), "");

    setup.site.kapacitor(&["disable", "node.hosts"]);
    until("a warning", || warnings().contains("node.hosts is not running"));
}

#[test]
fn compare_waits_for_a_server_that_is_briefly_unavailable() {
    let setup = Setup::start("", &["-shadow"]);
    setup.store.set_firing("DiskFull", &[]);
    setup.store.refuse_rules_once();

    let (code, compared) = kapacitorctl(&setup.site, &["compare", "-for", "100ms", &setup.store.url()]);
    assert!(code != 1 && compared.contains("DiskFull"), "{compared}");
}
