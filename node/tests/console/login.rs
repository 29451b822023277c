//! Logins and single sign-on.

use super::{Browser, Result, start_driver};
use crate::support::{Site, until};

#[tokio::test(flavor = "multi_thread")]
async fn who_is_not_logged_in_is_asked_first() -> Result {
    let Some(driver) = start_driver() else { return Ok(()) };
    let site = Site::new();
    site.configure(
        "auth-enabled = true\n[auth]\nenabled = true\nadmin-password = \"secret\"\nbcrypt-cost = 4\n",
    );
    let server = site.start();
    until("the first administrator", || {
        server.request("GET", "/kapacitor/v1/ping?u=admin&p=secret", "").status == 204
    });
    let browser = Browser::start(&driver, &site).await;
    browser.open("/console/tasks").await?;
    browser.type_in("input[name=name]", "admin").await?;
    browser.type_in("input[name=password]", "wrong").await?;
    browser.click("main button", "Log in").await?;
    browser.sees("[role=alert]", "Incorrect user name or password").await;
    browser.type_in("input[name=name]", "admin").await?;
    browser.type_in("input[name=password]", "secret").await?;
    browser.click("main button", "Log in").await?;
    browser.sees("h1", "Tasks").await;
    // A page that is open elsewhere says so.
    let first = browser.driver.window().await?;
    let second = browser.driver.new_tab().await?;
    browser.driver.switch_to_window(second.clone()).await?;
    browser.open("/console").await?;
    browser.click("header button", "Log out").await?;
    browser.sees("h1", "Log in").await;
    browser.driver.switch_to_window(first).await?;
    browser.sees("#connection", "You are logged out").await;
    browser.driver.quit().await
}
