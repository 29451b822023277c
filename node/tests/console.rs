//! The main ways through the console in a real browser: Debian's `chromium` and `chromium-driver`. With
//! `FARAD_PICTURES=1`, the manual's screenshots are taken again.

mod alerts;
mod first_run;
mod login;
mod notifications;
mod tasks;

use crate::support::{Server, Site, free_port};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};
use test_support::until_async;
use thirtyfour::common::command::FormatRequestData;
use thirtyfour::prelude::*;
use thirtyfour::{RequestData, SessionId};

const PHONE: (u32, u32) = (375, 667);
const LAPTOP: (u32, u32) = (1366, 768);

/// Calls the API, which must accept the request.
fn call(server: &Server, method: &str, path: &str, body: Value) -> Value {
    let body = if body.is_null() { String::new() } else { body.to_string() };
    let response = server.request(method, &format!("/kapacitor/v1/{path}"), &body);
    assert!(response.status < 300, "{method} {path}: {}", response.body);
    serde_json::from_str(&response.body).unwrap_or_default()
}

/// A command of the Chrome DevTools Protocol.
#[derive(Debug)]
struct DevTools(Value);

impl FormatRequestData for DevTools {
    fn format_request(&self, session: &SessionId) -> RequestData {
        RequestData::new("POST".parse().expect("a method"), format!("session/{session}/goog/cdp/execute"))
            .add_body(self.0.clone())
    }
}

/// One browser runs at a time. Several would starve the servers of CPU until their clusters lose quorum.
static BROWSER: Mutex<()> = Mutex::new(());

/// Ends with the test.
struct Driver {
    process: Child,
    url: String,
    _turn: MutexGuard<'static, ()>,
}

impl Drop for Driver {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// `None` if there is no browser and this machine may do without.
fn start_driver() -> Option<Driver> {
    let turn = BROWSER.lock().unwrap_or_else(PoisonError::into_inner);
    let port = free_port();
    let found =
        Command::new("chromium").arg("--version").stdout(Stdio::null()).stderr(Stdio::null()).status();
    let started = found.and_then(|_| {
        let mut command = Command::new("chromedriver");
        command.arg(format!("--port={port}")).stdout(Stdio::null()).stderr(Stdio::null()).spawn()
    });

    match started {
        Ok(process) => Some(Driver { process, url: format!("http://127.0.0.1:{port}"), _turn: turn }),
        Err(error) => {
            let missing = format!("there is no browser ({error}): apt-get install chromium chromium-driver");
            test_support::skip(&missing);
            None
        }
    }
}

struct Browser {
    driver: WebDriver,
    address: String,
}

type Result<T = ()> = WebDriverResult<T>;

impl Browser {
    async fn start(driver: &Driver, site: &Site) -> Browser {
        // The client of the driver speaks no TLS here, but cannot be made without a provider.
        http_client::install_crypto_provider();
        let mut wanted = DesiredCapabilities::chrome();
        for argument in
            ["--headless=new", "--no-sandbox", "--disable-dev-shm-usage", "--hide-scrollbars", "--lang=en-GB"]
        {
            wanted.add_arg(argument).expect("an argument");
        }

        let driver =
            until_async("the browser to start", async || WebDriver::new(&driver.url, wanted.clone()).await)
                .await;
        driver.set_window_rect(0, 0, 1100, 900).await.expect("a window");
        Browser { driver, address: format!("http://127.0.0.1:{}", site.port()) }
    }

    async fn emulate(&self, command: &str, parameters: Value) -> Result {
        let command = DevTools(json!({"cmd": format!("Emulation.{command}"), "params": parameters}));
        self.driver.cmd(command).await.map(drop)
    }

    async fn open(&self, page: &str) -> Result {
        self.driver.goto(format!("{}{page}", self.address)).await
    }

    /// Waits until an element has a text. The page may change meanwhile, so errors only count in the end.
    async fn sees(&self, css: &str, text: &str) -> WebElement {
        until_async(&format!("{text:?} in {css}"), async || {
            for element in self.driver.find_all(By::Css(css)).await.unwrap_or_default() {
                if element.text().await.is_ok_and(|found| found.contains(text)) {
                    return Ok(element);
                }
            }
            Err(async { self.driver.find(By::Css("body")).await?.text().await }.await)
        })
        .await
    }

    async fn click(&self, css: &str, text: &str) -> Result {
        self.sees(css, text).await.click().await
    }

    async fn type_in(&self, css: &str, text: &str) -> Result {
        self.driver.find(By::Css(css)).await?.send_keys(text).await
    }

    async fn resize(&self, (width, height): (u32, u32)) -> Result {
        let size = json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false});
        self.emulate("setDeviceMetricsOverride", size).await
    }

    async fn evaluate(&self, expression: &str) -> Result<Value> {
        Ok(self.driver.execute(format!("return {expression}"), Vec::new()).await?.json().clone())
    }

    /// The number of elements that are visible without scrolling.
    async fn on_screen(&self, css: &str) -> Result<u64> {
        let is_visible = "box => box.height > 0 && box.bottom <= innerHeight && box.right <= innerWidth";
        let boxes =
            format!("[...document.querySelectorAll({css:?})].map(one => one.getBoundingClientRect())");
        Ok(self.evaluate(&format!("{boxes}.filter({is_visible}).length")).await?.as_u64().unwrap_or_default())
    }

    /// Takes a screenshot for the manual, if it is wanted.
    async fn picture(&self, name: &str) -> Result {
        if std::env::var("FARAD_PICTURES").as_deref() != Ok("1") {
            return Ok(());
        }
        let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/manual/pictures");
        std::fs::create_dir_all(&directory).expect("a directory");
        let path: PathBuf = directory.join(format!("{name}.png"));
        self.driver.find(By::Css("body")).await?.screenshot(&path).await
    }
}
