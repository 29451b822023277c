//! From an empty server to a notification for a fleet, and the pages with the library's alerts.

use super::{Browser, LAPTOP, PHONE, Result, start_driver};
use crate::support::{Server, Site};
use serde_json::json;
use std::time::{SystemTime, UNIX_EPOCH};
use test_support::http::{self, Response};
use test_support::until;

const HOSTS: [&str; 8] = ["api1", "api2", "api3", "db1", "db2", "web1", "web2", "web3"];

/// The targets that are not links within a sentence, and are less than 44 px high.
const SMALL_TARGETS: &str = "[...document.querySelectorAll('button, summary, select, input:not([type=checkbox]), label.pick, \
    nav a, a.chip, a.button, a.title, .segments a, .actions > a, .stack :is(th, td) > a')]
    .filter(one => one.checkVisibility() && one.getBoundingClientRect().height < 44).map(one => one.outerHTML)";

/// What Telegraf writes in the last `minutes`. Some hosts are busy or short of disk space, and one is busy now and then.
fn write_fleet(server: &Server, minutes: u64) {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_secs();
    for age in (0..minutes).rev() {
        let mut lines = String::new();
        for (number, host) in (0..).zip(HOSTS) {
            let tags = format!("dc={},env=prod,host={host}", ["eu", "us"][number as usize % 2]);
            let time = now - age * 60;
            let busy = match host {
                "api1" if age < 30 => 99.0,
                "api2" | "api3" if age < 25 => 93.5 + number as f64,
                "web1" if (3..12).contains(&age) => 94.0,
                "web2" if age < 6 => 92.0,
                _ => (30 + 5 * number + age % 7) as f64,
            };

            let used = match host {
                "db1" => 96.4 - age as f64 * 0.05,
                "db2" => 88.0,
                "web3" if age % 12 > 3 => 86.0,
                _ => 40.0,
            };

            lines += &format!("system,{tags} load5=1.5,n_cpus=4i {time}\n");
            lines += &format!("cpu,cpu=cpu-total,{tags} usage_idle={} {time}\n", 100.0 - busy);
            lines += &format!(
                "disk,device=sda1,fstype=ext4,mode=rw,path=/var,{tags} used_percent={used},inodes_total=100i,inodes_used=9i,free=9000000000i,used=9000000000i {time}\n"
            );
        }

        server.write("telegraf", "autogen", &lines);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn three_actions_lead_from_an_empty_server_to_a_notification() -> Result {
    let Some(driver) = start_driver() else { return Ok(()) };
    let site = Site::new();
    let slack = http::Server::start(|_| Response::new(200, &[], "ok"));
    let server = site.start();
    let browser = Browser::start(&driver, &site).await;
    browser.resize(LAPTOP).await?;
    browser.open("/").await?;
    browser.sees("[role=status]", "No data has arrived yet").await;
    write_fleet(&server, 1);

    browser.click("a.button", "Set up 7 rules").await?;
    browser.sees("h2", "Who is notified?").await;
    browser.picture("setup").await?;
    browser.type_in("input[name=option-url]", &slack.url()).await?;
    browser.click("button", "Enable the rules").await?;

    browser.sees(".notice", "The rules are set up").await;
    write_fleet(&server, 60);
    until("the notification", || {
        slack.requests().iter().any(|request| request.text().contains("/var on db1 is"))
    })
    .await;

    browser.open("/console").await?;
    browser.sees(".shared", "env=prod").await;
    browser.sees("li.alert", "CPU usage on api1").await;
    browser.picture("alerts").await?;
    browser.click("li.alert .chip", "dc=us").await?;
    browser.sees(".summary", "1 critical 1 warning").await;
    browser.open("/console/tasks/telegraf-cpu").await?;
    browser.sees("#groups tr", "PENDING 5 min of 15 min").await;
    browser.sees(".highlighted .c0", "alert").await;
    browser.picture("task").await?;
    browser.click("#groups a[href*=web1]", "Why").await?;
    browser.sees(".way .stop", "pending for 9m of 15m").await;
    browser.picture("why").await?;
    browser.open("/console/noisy").await?;
    browser.sees("th", "host=web3").await;
    browser.picture("noisy").await?;

    browser.open("/console/history").await?;
    browser.sees(".strips li", "host=web3").await;
    browser.open("/console/tasks").await?;
    browser.sees("tr", "1 critical 2 warning 1 pending").await;

    browser.open("/console/alert?id=telegraf-cpu%20host%3Dapi2").await?;
    browser.click("a", "Change the threshold").await?;
    browser.sees("option", "cpu/api2").await;
    browser.evaluate("document.querySelector('input[name=value]').value = '96'").await?;
    browser.click("button", "Save").await?;
    browser.sees(".notice", "Saved").await;
    let table = server.request("GET", "/kapacitor/v1/tables/thresholds", "").body;
    assert!(table.contains("cpu/api2") && table.contains("96"), "{table}");

    browser.open("/console/alert?id=telegraf-cpu%20host%3Dapi3").await?;
    browser.click("button", "This host").await?;
    browser.sees("main", "api3").await;
    browser.open("/console/host?tag=host&name=api3").await?;
    browser.sees("#alerts", "Silenced").await;
    browser.sees("#silences", "api3").await;
    browser.sees("#rules tr", "telegraf-disk").await;

    browser.resize(PHONE).await?;
    browser.open("/console").await?;
    assert!(browser.on_screen("li.alert").await? > 0);
    let alert = "/console/alert?id=telegraf-cpu%20host%3Dapi1";
    let why = "/console/why?task=telegraf-cpu&q=host%3Dweb1";
    for page in [
        "/console",
        alert,
        "/console/tasks/telegraf-cpu",
        why,
        "/console/noisy",
        "/console/history",
        "/console/host?tag=host&name=db1",
        "/console/tasks",
        "/console/receivers",
        "/console/targets",
    ] {
        browser.open(page).await?;
        assert_eq!(browser.on_screen("header nav a").await?, 4, "{page}");
        assert_eq!(browser.evaluate("document.documentElement.scrollWidth").await?, PHONE.0, "{page}");
        assert_eq!(browser.evaluate(SMALL_TARGETS).await?, json!([]), "{page}");
    }
    browser.driver.quit().await
}
