//! Charts for notifications. A chart is optional, and is omitted whenever it could delay a notification.

use crate::Retry;
use crate::clock::{span, wall_clock};
use crate::origins::is_summary;
use alert_types::{Delivery, EventKey};
use config::Config;
use parking_lot::Mutex;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

pub(crate) const FILE_NAME: &str = "chart.png";
pub(crate) const MEDIA_TYPE: &str = "image/png";

/// Charts that a member attaches in a burst.
const BURST: u32 = 20;
/// The interval between charts after a burst.
const INTERVAL: Duration = Duration::from_secs(2);
/// How long no chart is requested after one has missed its deadline.
const PAUSE: Duration = Duration::from_secs(30);
/// A delivery that has been queued for this much longer than the deadline of a chart is part of a backlog.
const QUEUED_MAX: Duration = Duration::from_secs(3);

/// Resolves to a PNG, or to `None` if the alert has no chart. It is dropped at its deadline.
pub type Rendering = Pin<Box<dyn Future<Output = Option<Vec<u8>>> + Send>>;

type Render = dyn Fn(EventKey) -> Rendering + Send + Sync;

/// Where charts come from, and the rate limit that all handlers share. Cheap to clone.
#[derive(Clone, Default)]
pub struct ChartSource {
    render: Arc<OnceLock<Box<Render>>>,
    allowance: Arc<Mutex<Allowance>>,
}

impl ChartSource {
    /// Only the first call has an effect.
    pub(crate) fn set(&self, render: Box<Render>) {
        let _ = self.render.set(render);
    }

    /// `None` unless `chart-handlers` lists the kind.
    pub(crate) fn for_kind(&self, kind: &str, config: &Config) -> Option<Charts> {
        let is_listed = config.farad.chart_handlers.iter().any(|listed| listed.eq_ignore_ascii_case(kind));
        is_listed.then(|| Charts { source: self.clone(), timeout: config.farad.chart_timeout })
    }
}

impl std::fmt::Debug for ChartSource {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ChartSource").finish_non_exhaustive()
    }
}

/// The charts of one handler.
pub(crate) struct Charts {
    source: ChartSource,
    timeout: Duration,
}

impl Charts {
    /// Only a first attempt gets a chart, since the chart may be why it fails.
    pub async fn png(&self, delivery: &Delivery, retry: &Retry) -> Option<Vec<u8>> {
        let ChartSource { render, allowance } = &self.source;
        let render = render.get()?;
        let alert = match &delivery.group {
            Some(group) => group.only_alert()?.clone(),
            None => (delivery.topic.clone(), delivery.event.state.id.as_str().into()),
        };
        let is_late = span(delivery.created, wall_clock()) > QUEUED_MAX.saturating_add(self.timeout);

        let is_first = delivery.attempts == 0 && !retry.is_plain();
        if !is_first || is_late || is_summary(&delivery.event) || !allowance.lock().take(Instant::now()) {
            return None;
        }

        let rendered = tokio::time::timeout(self.timeout, render(alert)).await;
        rendered.unwrap_or_else(|_| {
            allowance.lock().pause(Instant::now());
            tracing::warn!(timeout = ?self.timeout, pause = ?PAUSE, "a chart missed chart-timeout; sending notifications without charts during the pause");
            None
        })
    }
}

pub(crate) fn log_refusal(kind: &str, error: &crate::DeliveryError) {
    tracing::warn!(kind, err = %error, "a notification with a chart was refused; sending it without the chart");
}

/// A token bucket.
#[derive(Default)]
struct Allowance {
    /// When the bucket is full again.
    full_at: Option<Instant>,
    paused_until: Option<Instant>,
}

impl Allowance {
    fn take(&mut self, now: Instant) -> bool {
        let full_at = self.full_at.map_or(now, |at| at.max(now)) + INTERVAL;
        let is_allowed = full_at <= now + INTERVAL * BURST && self.paused_until.is_none_or(|end| end <= now);
        if is_allowed {
            self.full_at = Some(full_at);
        }
        is_allowed
    }

    fn pause(&mut self, now: Instant) {
        self.paused_until = Some(now + PAUSE);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_burst_is_followed_by_a_steady_rate() {
        let mut allowance = Allowance::default();
        let start = Instant::now();
        let mut granted = |after: Duration| (0..1000).filter(|_| allowance.take(start + after)).count();
        assert_eq!(granted(Duration::ZERO), 20);
        assert_eq!(granted(INTERVAL / 2), 0);
        assert_eq!(granted(INTERVAL * 3), 3);
        assert_eq!(granted(INTERVAL * 1000), 20);
    }

    #[test]
    fn a_pause_ends() {
        let mut allowance = Allowance::default();
        let start = Instant::now();
        allowance.pause(start);
        assert!(!allowance.take(start + PAUSE / 2));
        assert!(allowance.take(start + PAUSE));
    }
}
