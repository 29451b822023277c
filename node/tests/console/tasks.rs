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
    let server = site.start();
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
    browser.click("button", "Preview the rule").await?;
    browser.sees("[role=alert]", "90% is not a number").await;
    browser.type_in("input[name=limit]", "\u{e003}").await?;
    browser.click("button", "Preview the rule").await?;
    browser.sees("#next h2", "Preview and enable").await;
    browser.sees("#next .empty", "no data to chart yet").await;
    browser.click("summary", "Show and edit the script").await?;
    browser.click("button", "Enable this alert").await?;
    let command = browser.sees("#next pre", "used_percent=91").await.text().await?;
    let end = browser.sees("#next pre", "used_percent=90").await.text().await?;

    // The commands fire and resolve the alert, and the chart follows on the open page.
    for (command, level) in [(command, "CRITICAL"), (end, "OK")] {
        let sent = Command::new("sh").args(["-c", &command]).output().expect("a shell");
        assert!(sent.status.success(), "{command}: {sent:?}");
        until_async(level, async || {
            let events = server.request("GET", "/kapacitor/v1/alerts/topics/alerts/events", "");
            events.body.contains(&format!("is {level}: used_percent"))
        })
        .await;
    }
    browser.sees("#tried h2", "1 alert").await;
    browser.sees("#tried figcaption", "used_percent").await;
    browser.click("#next a", "disk_used_percent").await?;
    browser.click("summary", "Delete").await?;
    browser.click("button", "Delete this task").await?;
    browser.sees(".summary", "0 tasks").await;
    browser.driver.quit().await
}

/// WebDriver accepts the real prompt by itself, so this sends the event that precedes it.
async fn asks_before_leaving(browser: &Browser) -> Result<bool> {
    let script = "return !dispatchEvent(new Event('beforeunload', {cancelable: true}))";
    browser.driver.execute(script, Vec::new()).await?.convert()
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
    for second in 0..30 {
        write_points(&server, second);
    }

    // The results of a node appear on the open page.
    browser.open("/console/tasks/cpu").await?;
    browser.sees(".graph text", "eval2").await;
    browser.click(".graph a", "eval2").await?;
    browser.sees("td", "host=web").await;
    for second in 30..60 {
        write_points(&server, second);
    }
    browser.sees("p", "The last 100 points").await;
    browser.sees("td", "host=web4").await;
    browser.sees(".charts figcaption", "share").await;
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

    // The browser asks before it leaves the unsaved script.
    assert!(asks_before_leaving(&browser).await?);

    // A template of the library is previewed on the same data.
    browser.open("/console/start").await?;
    browser.click("th a", "cpu").await?;
    browser.click(".rules a", "above a threshold for some time").await?;
    browser.sees(".variable label", "Warning at").await;
    for (name, value) in
        [("value", "usage"), ("warn", "90"), ("crit", "97"), ("pending", "\u{e003}\u{e003}5s")]
    {
        let input = browser.driver.find(By::Name(format!("var.{name}"))).await?;
        input.send_keys(format!("\u{e010}{value}")).await?;
    }
    browser.click("button", "Preview the rule").await?;
    browser.sees("#tried figcaption", "Values").await;
    browser.sees("#tried th", "web4").await;
    browser.sees("#tried figure", "critical 97").await.scroll_into_view().await?;
    browser.picture("builder").await?;
    browser.type_in("[name='var.warn']", "0").await?;
    assert!(!browser.sees("button.primary", "Preview the changed rule first").await.is_enabled().await?);
    browser.click("#tried summary", "4 groups").await?;
    for host in ["web1", "web2"] {
        browser.click("#tried label", host).await?;
    }
    browser.click("#tried button", "Chart these groups").await?;
    until_async("the chart of two groups", async || {
        let text = async { browser.driver.find(By::Css("#tried figure")).await?.text().await }.await;
        text.is_ok_and(|text| text.contains("web1") && !text.contains("web4"))
    })
    .await;

    // An error is marked while somebody types. What is typed stays when the rest of the page changes.
    browser.open("/console/tasks/cpu").await?;
    assert!(!asks_before_leaving(&browser).await?);
    browser.sees(".graph text", "eval2").await;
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
    assert!(asks_before_leaving(&browser).await?);
    script.clear().await?;
    script.send_keys("stream\n    |from()\n    |log()").await?;
    script.send_keys("\u{e00c}").await?;
    browser.click("#edit button", "Save").await?;
    browser.sees("#edit .notice", "Saved").await;
    browser.sees(".graph text", "log2").await;
    assert!(!asks_before_leaving(&browser).await?);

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
