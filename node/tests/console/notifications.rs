//! Silences, receivers, routes and tables in a browser.

use super::{Browser, Result, call, start_driver};
use crate::support::{Server, Site};
use serde_json::{Value, json};
use test_support::http::{self, Response};
use thirtyfour::prelude::*;

/// Fires an alert for each of 24 hosts, of which 23 are in `dc=eu`.
fn fire(server: &Server) {
    let script = "stream|from().groupBy(*)|alert().id('disk/{{ index .Tags \"host\" }}').crit(lambda: TRUE).topic('disk')";
    let task =
        json!({"id": "disk_used", "dbrps": [{"db": "d", "rp": "r"}], "script": script, "status": "enabled"});
    call(server, "POST", "tasks", task);
    let line = |host| format!("disk,dc={},host=web{host} used=99\n", if host == 0 { "us" } else { "eu" });
    server.write("d", "r", &(0..24).map(line).collect::<String>());
}

impl Browser {
    async fn replace_in(&self, css: &str, text: &str) -> Result {
        let field = self.driver.find(By::Css(css)).await?;
        field.clear().await?;
        field.send_keys(text).await
    }

    async fn value_of(&self, css: &str) -> Result<String> {
        Ok(self.driver.find(By::Css(css)).await?.value().await?.unwrap_or_default())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_silence_form_previews_while_typing_and_uses_the_local_zone() -> Result {
    let Some(driver) = start_driver() else { return Ok(()) };
    let site = Site::new();
    let server = site.start();
    fire(&server);
    let count = || call(&server, "GET", "alerts", Value::Null)["total"].clone();
    test_support::until("the alerts", || count() == 24).await;
    let browser = Browser::start(&driver, &site).await;
    browser.emulate("setTimezoneOverride", json!({"timezoneId": "Asia/Tokyo"})).await?;

    browser.open("/console/silences?match=host%3Dweb0").await?;
    browser.sees("#preview-status", "matches 1 alert.").await;
    for (matchers, expected) in [("web15", "invalid matcher"), ("hots=web1", "No alert has the label")] {
        browser.replace_in("[name=match]", matchers).await?;
        browser.sees("#preview-status", expected).await;
    }
    browser.replace_in("[name=match]", "dc=eu").await?;
    browser.sees("#preview-status", "matches 23 alerts.").await;
    browser.sees("#preview-alerts", "disk/web17").await;
    browser.click(".durations button", "8h").await?;
    browser.click("#silence summary", "Schedule").await?;
    browser.click("[name=every] option", "Weekly").await?;
    browser.type_in("[name=comment]", "Replacing the switch").await?;
    browser.picture("silence").await?;
    browser.click("#silence button.primary", "Silence 23 alerts").await?;
    browser.sees("main .notice", "The silence matches 23 alerts").await;
    let saved = &call(&server, "GET", "alerts/silences", Value::Null)["silences"][0];
    assert_eq!((&saved["every"], &saved["time-zone"]), (&json!("1w"), &json!("Asia/Tokyo")));
    browser.click("main button", "End").await?;
    browser.sees("main .summary", "1 expired").await;

    // A silence from the API is edited in local time, and keeps the moments that it had.
    let start = "2090-01-01T20:00:30Z";
    let end = "2090-01-01T22:00:00Z";
    call(
        &server,
        "POST",
        "alerts/silences",
        json!({"id": "later", "matchers": ["dc=us"], "start": start, "end": end}),
    );
    browser.open("/console/silences/later").await?;
    assert_eq!(browser.value_of("[name=start]").await?, "2090-01-02T05:00");
    browser.type_in("[name=comment]", "edited\n").await?;
    browser.sees("main .notice", "Saved.").await;
    let saved = call(&server, "GET", "alerts/silences/later", Value::Null);
    assert_eq!([&saved["start"], &saved["end"], &saved["comment"]], [start, end, "edited"]);
    browser.driver.quit().await
}

#[tokio::test(flavor = "multi_thread")]
async fn receivers_routes_and_tables_are_used_with_their_forms() -> Result {
    let Some(driver) = start_driver() else { return Ok(()) };
    let site = Site::new();
    let server = site.start();
    let receiver = http::Server::start(|_| Response::status(200));
    let browser = Browser::start(&driver, &site).await;

    browser.open("/console/receivers").await?;
    browser.click("main button", "Add handler").await?;
    browser.click(".kinds a", "Webhook").await?;
    browser.sees("h1", "New Webhook handler").await;
    browser.type_in("[name=topic]", "disk").await?;
    browser.type_in("[name=id]", "hook").await?;
    browser.type_in("[name=option-url]", &format!("{}\n", receiver.url())).await?;
    browser.click("main button", "Send test notification").await?;
    browser.sees("main .notice", "was delivered").await;
    browser.open("/console/receivers/new-service?kind=post").await?;
    browser.type_in("[name=option-endpoint]", "hook").await?;
    browser.type_in("[name=option-url]", &format!("{}\n", receiver.url())).await?;
    browser.click("main button", "Send test notification").await?;
    browser.sees("main .notice", "was delivered").await;
    assert_eq!(receiver.requests().len(), 2);

    let config = json!({
        "route": {"receiver": "ops", "routes": [{"matchers": ["team=db"], "receiver": "db"}]},
        "receivers": [{"name": "ops"}, {"name": "db", "webhook_configs": [{"url": receiver.url()}]}],
    });
    call(&server, "PUT", "alerts/routes", json!({ "config": config }));
    browser.open("/console/routes").await?;
    browser.type_in("[name=labels]", "team=db severity=critical\n").await?;
    browser.sees(".route.destination", "team=\"db\"").await;
    browser.click("#outcome a", "db").await?;
    browser.sees("th a", "db").await;

    browser.open("/console/tables").await?;
    browser.type_in("main [name=name]", "thresholds\n").await?;
    browser.sees("h1", "Table thresholds").await;
    for (field, text) in [("new-row", "cpu"), ("new-key", "crit"), ("new-value", "90.0\n")] {
        browser.type_in(&format!("[name={field}]"), text).await?;
    }
    browser.sees(".cells th", "cpu").await;
    browser.replace_in("[name=value]", "high\n").await?;
    browser.sees("main [role=alert]", "is not a number").await;
    browser.replace_in("[name=value]", "95\n").await?;
    browser.sees("main .notice", "Saved.").await;
    assert_eq!(browser.value_of("[name=value]").await?, "95.0");
    browser.driver.quit().await
}
