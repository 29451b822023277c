//! Requests a URL periodically, so that an external dead man's switch notices when Farad stops working.

use reqwest::Client;
use std::time::Duration;
use tokio::time::MissedTickBehavior;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Delay before the next attempt when a heartbeat is skipped or fails, unless the interval is shorter.
const RETRY_DELAY: Duration = Duration::from_secs(5);

pub struct Heartbeat {
    client: Client,
    /// A secret: whoever has it can hide an outage. It must not appear in logs or errors.
    url: String,
    interval: Duration,
}

impl Heartbeat {
    /// `interval` must not be zero.
    pub fn new(url: &str, interval: Duration) -> Result<Heartbeat, String> {
        let client = http_client::get_client(&http_client::Tls::default(), "")?;
        Ok(Heartbeat { client, url: url.to_owned(), interval })
    }

    /// Sends heartbeats while `is_working` returns true and `is_withheld` returns false. Never returns.
    pub async fn run(self, is_working: impl Fn() -> bool, is_withheld: impl Fn() -> bool) {
        let mut ticks = tokio::time::interval(self.interval);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            let result = if !is_working() {
                Err("this server accepts no writes, or is stalled; see /health".to_owned())
            } else if is_withheld() {
                Ok(())
            } else {
                self.send().await
            };

            if let Err(why) = result {
                tracing::warn!(why, "no heartbeat was sent");
                ticks.reset_after(RETRY_DELAY.min(self.interval));
            }
        }
    }

    async fn send(&self) -> Result<(), String> {
        let response = http_client::send(self.client.get(&self.url).timeout(REQUEST_TIMEOUT)).await;
        let status = response.map_err(|error| http_client::root_cause(&error.without_url()))?.status();
        if status.is_success() { Ok(()) } else { Err(format!("the response was {status}")) }
    }
}
