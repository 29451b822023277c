//! `guides/load_directory`: tasks, templates and handlers from files, loaded at the start and on SIGHUP.

use crate::support::{Site, until};
use std::fs;

const TEMPLATE: &str = "dbrp \"telegraf\".\"autogen\"
var measurement string
var crit lambda
stream
    |from()
        .measurement(measurement)
    |alert()
        .crit(crit)
        .topic('cpu')
";

const TASK: &str = "template-id: implicit
vars:
  measurement:
    type: string
    value: cpu
  crit:
    type: lambda
    value: '\"usage_idle\" < 10'
";

#[test]
fn files_are_loaded_at_the_start_and_on_a_signal() {
    let site = Site::new();
    let dir = site.path("load");
    let put = |path: &str, text: &str| {
        let path = dir.join(path);
        fs::create_dir_all(path.parent().expect("a directory")).expect("a directory");
        fs::write(path, text).expect("written");
    };
    site.configure(&format!("[load]\nenabled = true\ndir = {dir:?}\n"));
    let log = site.path("alerts.log").display().to_string();
    put("templates/implicit.tick", TEMPLATE);
    put("tasks/cpu_alert.yaml", TASK);
    put(
        "tasks/mem.tick",
        "dbrp \"telegraf\".\"autogen\"\n\nstream\n    |from()\n        .measurement('mem')\n",
    );
    put("tasks/wrong.tick", "dbrp \"telegraf\".\"autogen\"\n\nstream\n    |frm()\n");
    put("handlers/log.yaml", &format!("id: log\ntopic: cpu\nkind: log\noptions:\n  path: {log}\n"));
    let server = site.start();
    // All is there when the server responds for the first time.
    let tasks = site.kapacitor(&["list", "tasks"]);
    let row = |id: &str| tasks.lines().find(|line| line.starts_with(id)).unwrap_or_default().to_owned();
    assert!(row("cpu_alert").contains("enabled   true") && row("mem").contains("enabled   true"), "{tasks}");
    assert!(row("wrong").is_empty(), "{tasks}");
    let line = site.log().lines().find(|line| line.contains("tasks/wrong.tick")).map(str::to_owned);
    let line = line.unwrap_or_else(|| panic!("{}", site.log()));
    assert!(line.contains("lvl=error") && line.contains("frm"), "{line}");
    server.write("telegraf", "autogen", "cpu usage_idle=5 1\n");
    until("the alert", || {
        fs::read_to_string(site.path("alerts.log")).is_ok_and(|text| text.contains("CRITICAL"))
    });

    put("tasks/wrong.tick", "dbrp \"telegraf\".\"autogen\"\n\nstream\n    |from()\n");
    fs::remove_file(dir.join("tasks/mem.tick")).expect("it was there");
    server.signal(libc::SIGHUP);
    let shown = || site.kapacitor(&["list", "tasks"]);
    until("the changes", || shown().contains("wrong") && !shown().contains("mem"));
    until("the end of the reload", || site.log().contains("reloaded the sources of sideload nodes"));
    assert!(!site.log().contains("certificates"), "a server without a peer port has none: {}", site.log());
    server.terminate();
    let server = site.start();
    assert!(shown().contains("cpu_alert") && shown().contains("wrong") && !shown().contains("mem"));
    server.terminate();
}
