//! The rule builder and the editor.

use super::{Browser, Result, start_driver};
use crate::support::{Server, Site};
use std::process::Command;
use test_support::until_async;
use thirtyfour::prelude::*;

#[tokio::test(flavor = "multi_thread")]
async fn a_person_gets_from_the_first_page_to_an_alert() -> Result {
    let Some(driver) = start_driver() else { return Ok(()) };
    let site = Site::new();
    let _server = site.start();
    let browser = Browser::start(&driver, &site).await;

    // The page shows data as soon as it arrives, and writes the script.
    browser.open("/").await?;
    browser.sees("h1", "From data to an alert").await;
    let command = browser.sees("pre", "curl").await.text().await?;
    let sent = Command::new("sh").args(["-c", &command]).output().expect("a shell");
    assert!(sent.status.success(), "{command}: {sent:?}");
    browser.click("th a", "disk").await?;
    browser.sees("option", "used_percent (last 42.5)").await;
    browser.type_in("input[name=limit]", "90").await?;
    browser.picture("start").await?;
    browser.type_in("input[name=limit]", "%").await?;
    browser.click("button", "Generate the script").await?;
    browser.sees("[role=alert]", "90% is not a number").await;
    browser.type_in("input[name=limit]", "\u{e003}").await?;
    browser.click("button", "Generate the script").await?;
    browser.sees("#next h2", "Review and enable the script").await;
    browser.picture("script").await?;
    browser.click("button", "Enable this alert").await?;
    let command = browser.sees("#next pre", "used_percent=91").await.text().await?;
    let end = browser.sees("#next pre", "used_percent=90").await.text().await?;
    browser.open("/console").await?;
    browser.sees(".summary", "No alerts.").await;

    // An alert appears on the open page.
    let sent = Command::new("sh").args(["-c", &command]).output().expect("a shell");
    assert!(sent.status.success(), "{command}: {sent:?}");
    browser.sees(".alert h2", "used_percent is 91").await;
    browser.sees(".why", "used_percent was 91").await;
    browser.click(".alert button", "Acknowledge").await?;
    browser.sees(".badge", "Acknowledged").await;
    browser.click(".alert a", "Silence").await?;
    browser.click("button", "Silence").await?;
    browser.click("nav a", "Alerts").await?;
    browser.sees(".badge", "Silenced").await;
    browser.click(".alert a", "History").await?;
    browser.sees("td", "CRITICAL").await;
    let sent = Command::new("sh").args(["-c", &end]).output().expect("a shell");
    assert!(sent.status.success(), "{end}: {sent:?}");
    browser.sees("td", "CRITICAL → OK").await;
    browser.click("[data-label=Task] a", "disk_used_percent").await?;
    browser.click("summary", "Delete").await?;
    browser.click("button", "Delete this task").await?;
    browser.sees(".summary", "0 tasks").await;
    browser.driver.quit().await
}

/// Some hosts of which one is in trouble.
fn write_points(server: &Server, second: i64) {
    let now =
        std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).expect("a clock").as_secs() as i64;
    let line = |host: i64| {
        let wave = ((second + 7 * host) % 30 - 15).abs();
        let usage = ((45 + 12 * host + wave) as f64).min(99.5);
        format!("cpu,host=web{host} usage={usage} {}\n", now - 60 + second)
    };
    server.write("telegraf", "autogen", &(1..=4).map(line).collect::<String>());
}

const CPU: &str = "stream
    |from()
        .measurement('cpu')
        .groupBy('host')
    |eval(lambda: \"usage\" / 100.0)
        .as('share')
        .keep('usage', 'share')
    |alert()
        .id('{{ index .Tags \"host\" }}')
        .message('{{ .ID }} is busy: {{ index .Fields \"usage\" }} %')
        .warn(lambda: \"usage\" > 85)
        .crit(lambda: \"usage\" > 95)
        .topic('cpu')
";

#[tokio::test(flavor = "multi_thread")]
async fn a_task_is_watched_and_changed() -> Result {
    let Some(driver) = start_driver() else { return Ok(()) };
    let site = Site::new();
    let server = site.start();
    let browser = Browser::start(&driver, &site).await;
    let task = serde_json::json!({
        "id": "cpu", "dbrps": [{"db": "telegraf", "rp": "autogen"}], "script": CPU, "status": "enabled",
    });
    assert_eq!(server.request("POST", "/kapacitor/v1/tasks", &task.to_string()).status, 200);
    (0..30).for_each(|second| write_points(&server, second));

    // The results of a node appear on the open page.
    browser.open("/console/tasks/cpu").await?;
    browser.sees(".graph text", "eval2").await;
    browser.click(".graph a", "eval2").await?;
    browser.sees("td", "host=web").await;
    (30..60).for_each(|second| write_points(&server, second));
    browser.sees("p", "The last 100 points").await;
    browser.sees("td", "host=web4").await;
    browser.sees(".plot figcaption", "share").await;
    browser.picture("node").await?;

    // A new script is tried over what another task has received.
    browser.open("/console/edit").await?;
    browser.type_in("input[name=id]", "new").await?;
    browser.type_in("input[name=dbrp]", "telegraf.autogen").await?;
    let script = browser.driver.find(By::Css("#script")).await?;
    script.clear().await?;
    script.send_keys(CPU).await?;
    script.send_keys("\u{e00c}").await?;
    browser.click("button", "Try").await?;
    browser.sees("#tried th", "web4").await;

    browser.open("/console").await?;
    browser.sees(".alert", "web4 is busy").await;
    browser.picture("alerts").await?;

    // A mistake is marked while somebody types. What is typed stays when the rest of the page changes.
    browser.click(".alert a", "cpu").await?;
    browser.sees(".graph text", "eval2").await;
    browser.picture("task").await?;
    let script = browser.driver.find(By::Css("#script")).await?;
    script.clear().await?;
    script.send_keys("stream\n    |from()\n    |lag()").await?;
    browser.sees("#problems button", "Line 3").await;
    write_points(&server, 60);
    script.clear().await?;
    script.send_keys("stream|from()|log()").await?;
    browser.click("#edit button", "Format").await?;
    until_async("the script to be formatted", async || match script.prop("value").await {
        Ok(Some(text)) if text == "stream\n    |from()\n    |log()\n" => Ok(()),
        other => Err(other),
    })
    .await;

    // Words are completed with the keyboard alone.
    script.clear().await?;
    script.send_keys("stream\n    |fr").await?;
    browser.sees("[role=option][aria-selected=true]", "from").await;
    script.send_keys("\u{e004}()\n        .meas").await?;
    browser.sees("[role=option]", "measurement").await;
    script.send_keys("\u{e007}('").await?;
    browser.sees("[role=option]", "cpu").await;
    script.send_keys("\u{e00c}cpu')\n").await?;
    let typed = "stream\n    |from()\n        .measurement('cpu')\n";
    assert_eq!(script.prop("value").await?.as_deref(), Some(typed));

    // A change is tried over what has just arrived. Nothing is saved, and the editor stays as it is.
    let changed = CPU.replace("> 85", "> 75");
    script.clear().await?;
    script.send_keys(&changed).await?;
    // The list would take the next key.
    script.send_keys("\u{e00c}").await?;
    browser.click("#edit button", "Try").await?;
    browser.sees("#tried h2", "alert").await;
    browser.sees("#tried th", "web2").await;
    browser.picture("try").await?;
    assert_eq!(script.prop("value").await?, Some(changed));
    script.clear().await?;
    script.send_keys("stream\n    |from()\n    |log()").await?;
    script.send_keys("\u{e00c}").await?;
    browser.click("#edit button", "Save").await?;
    browser.sees("#edit .notice", "Saved").await;
    browser.sees(".graph text", "log2").await;

    browser.open("/console/tasks").await?;
    browser.sees("th a", "cpu").await;
    browser.open("/console/cluster").await?;
    browser.sees(".summary", "healthy").await;
    // Nothing of the page needs a mouse: the first key leads to the content.
    browser.type_in("body", "\u{e004}").await?;
    let skip = browser.driver.active_element().await?;
    assert_eq!(skip.attr("href").await?.as_deref(), Some("#main"));
    browser.driver.quit().await
}
