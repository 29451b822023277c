//! From a notification to its acknowledgement, the alert list and the banner.

use super::{Browser, LAPTOP, PHONE, Result, call, start_driver};
use crate::support::{Server, Site};
use serde_json::json;
use std::time::{SystemTime, UNIX_EPOCH};
use test_support::http::{self, Response};
use test_support::{until, until_async};
use thirtyfour::prelude::*;

const HOSTS: u64 = 50;

const DISK: &str = r#"stream|from().measurement('disk').groupBy('dc', 'host')
    |alert()
        .id('disk/{{ .Tags.host }}')
        .message('The disk of {{ .Tags.host }} is almost full')
        .warn(lambda: "used_percent" > 80.0)
        .crit(lambda: "used_percent" > 90.0)
        .runbook('https://wiki.example/runbooks/disk')
        .stateChangesOnly()
        .topic('disk')
"#;

fn define(server: &Server, script: &str) {
    let task =
        json!({"id": "disk_used", "dbrps": [{"db": "d", "rp": "r"}], "script": script, "status": "enabled"});
    call(server, "POST", "tasks", task);
}

fn line(host: u64, value: f64, age: u64) -> String {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_secs();
    format!(
        "disk,dc={},host=web{host:02} used_percent={value} {}\n",
        ["eu", "us"][host as usize % 2],
        now - age
    )
}

/// Half an hour of values. The disks of the first 30 hosts fill up, and the first eight become critical.
fn fill_disks(server: &Server) {
    for step in 0..=60 {
        let value = |host: u64| {
            let end = match host {
                0..8 => 97.3 - host as f64 * 0.7,
                8..30 => 89.0 - host as f64 * 0.25,
                _ => 62.0,
            };
            60.0 + (end - 60.0) * (step as f64 / 60.0).powi(2)
        };

        server.write(
            "d",
            "r",
            &(0..HOSTS).map(|host| line(host, value(host), 1810 - step * 30)).collect::<String>(),
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_notification_leads_to_an_acknowledgement_in_a_cluster() -> Result {
    let Some(driver) = start_driver() else { return Ok(()) };
    let slack = http::Server::start(|_| Response::new(200, &[], "ok"));
    let configuration = format!(
        "[[influxdb]]\nenabled = false\n[farad]\nexternal-url = 'https://farad.example'\n\
         [[slack]]\nenabled = true\ndefault = true\nurl = '{}'\nchannel = '#ops'\n",
        slack.url()
    );
    let sites = Site::cluster(&configuration, "shards = 6\n");
    let start = |number: usize| sites[number].start_in(&[("KAPACITOR_HOSTNAME", &format!("m{number}"))], &[]);
    let [survivor, second, third] = [0, 1, 2].map(start);
    for server in [&survivor, &second, &third] {
        until("readiness", || server.request("GET", "/ready", "").status == 200).await;
    }
    define(&second, &format!("{DISK}.slack()"));
    fill_disks(&third);
    let browser = Browser::start(&driver, &sites[0]).await;

    for (size, host, value, picture) in
        [(PHONE, "web00", "97.3%", "phone"), (LAPTOP, "web01", "96.6%", "alert")]
    {
        let link = until("the notification", || {
            let text = slack
                .requests()
                .into_iter()
                .map(|request| request.text().to_owned())
                .find(|text| text.contains(host))?;
            let path = text.split_once("https://farad.example")?.1.split(['"', '|', '>']).next()?;
            Some(path.replace("\\u0026", "&").replace("&amp;", "&"))
        })
        .await;

        browser.resize(size).await?;
        browser.open(&link).await?;
        browser.sees("h1", &format!("CRITICAL The disk of {host} is almost full")).await;
        for fact in [value, "90%", "Firing for"] {
            browser.sees(".tiles", fact).await;
        }

        browser.sees("figure", "critical 90%").await;
        browser.sees("td", "Delivered.").await;
        assert_eq!(
            browser.on_screen("h1, .tiles, button.primary, a.button[href^='https://wiki.example']").await?,
            4
        );
        assert_eq!(browser.evaluate("document.documentElement.scrollWidth").await?, size.0);

        browser.picture(picture).await?;
        browser.click("button.primary", "Acknowledge").await?;
        browser.sees("main .notice", "Acknowledged").await;
    }

    browser.open("/console").await?;
    browser.sees(".summary", "8 critical 22 warning").await;
    browser.sees("li.alert:last-child", "Acknowledged").await;
    assert!(browser.on_screen("li.alert").await? >= 20);

    third.kill();
    browser.sees("#banner", "m2").await;
    for host in 0..30 {
        let page = format!("/console/alert?topic=disk&id=disk/web{host:02}");
        until("a chart after the failover", || {
            survivor.request("GET", &page, "").body.contains("critical 90%")
        })
        .await;
    }
    second.kill();
    browser.sees("#banner .critical", "quorum").await;
    survivor.kill();
    browser.sees("#banner .critical", "No connection to the server").await;
    browser.driver.quit().await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_list_holds_still_under_the_focus_and_resolve_asks_first() -> Result {
    let Some(driver) = start_driver() else { return Ok(()) };
    let site = Site::new();
    let server = site.start();
    define(&server, DISK);
    server.write("d", "r", &(1..5).map(|host| line(host, 85.0, 100 + host)).collect::<String>());
    let browser = Browser::start(&driver, &site).await;
    browser.open("/console").await?;
    browser.sees(".summary", "4 warning").await;

    let button = "document.querySelector('li.alert:nth-child(3) button')";
    let focused = "[document.activeElement.ariaLabel, document.activeElement.getBoundingClientRect().top]";
    browser.evaluate(&format!("{button}.focus()")).await?;
    let before = browser.evaluate(focused).await?;
    assert_eq!(before[0], "Ack: The disk of web03 is almost full");
    server.write("d", "r", &[line(0, 99.0, 50), line(1, 10.0, 50), line(4, 99.0, 50)].concat());
    browser.sees(".summary", "2 critical 2 warning").await;
    browser.sees("[data-waiting] li.gone", "web01").await;
    assert_eq!(browser.evaluate(focused).await?, before);
    browser.evaluate("document.activeElement.blur()").await?;
    browser.sees("li.alert:first-child", "CRITICAL").await;

    browser.click("li.alert a", "web04").await?;
    browser.sees("h1", "web04").await;
    assert!(!browser.driver.find(By::Css("button.danger")).await?.is_displayed().await?);
    browser.click("summary", "Resolve").await?;
    browser.click("button.danger", "Resolve this alert").await?;
    browser.sees("h1 .level", "OK").await;
    server.write("d", "r", &line(4, 99.0, 0));
    browser.sees("h1 .level", "CRITICAL").await;

    browser.open("/console").await?;
    browser.driver.find(By::Css("input.all")).await?.click().await?;
    browser.click(".selection button", "Acknowledge").await?;
    browser.click(".summary a", "Hide 4 handled").await?;
    until_async("the list to be empty", async || {
        browser.on_screen("p.empty").await.is_ok_and(|count| count == 1)
    })
    .await;
    browser.driver.quit().await
}

#[tokio::test(flavor = "multi_thread")]
async fn links_to_alertmanagers_pages_lead_to_their_equivalents_below_a_prefix() -> Result {
    let Some(driver) = start_driver() else { return Ok(()) };
    let site = Site::new();
    site.configure("[farad]\nexternal-url = 'http://localhost/farad'\n");
    let server = site.start();
    define(&server, DISK);
    server.write("d", "r", &[line(0, 99.0, 0), line(1, 99.0, 0)].concat());
    let browser = Browser::start(&driver, &site).await;

    browser.open("/farad/#/alerts?receiver=ops&filter=%7Bhost%3D%22web01%22%7D").await?;
    browser.sees(".summary", "1 critical").await;
    // This alert arrives in an update of the open page.
    server.write("d", "r", &line(1, 85.0, 0));
    browser.sees("li.alert:has(a[href^='/farad/console/alert'])", "WARNING").await;

    browser.open("/farad/#/silences/new?filter=%7Bhost%3D%22web00%22%2C%20dc%3D~%22eu%7Ca%2Cb%22%7D").await?;
    browser.sees("main", "web00").await;
    let matchers = browser.evaluate("document.querySelector('textarea[name=match]').value").await?;
    assert_eq!(matchers.as_str().map(|text| text.lines().count()), Some(2), "{matchers}");
    browser.driver.quit().await
}
