//! One `[[scraper]]`: keeps a task for each of its targets, which scrapes it at intervals.

use crate::discovery::{Discoverer, Target};
use crate::endpoint::Endpoint;
use crate::history::History;
use crate::memory::{Memory, Share};
use crate::relabel::{Labels, Rules};
use crate::removed::{Histories, TargetId};
use config::tables::Scraper;
use engine::Engine;
use engine::targets::Scrape;
use files::SettingError;
use http_client::Tls;
use inputs::prometheus::{Format, Options, Relabel, scrape};
use inputs::{Lines, Series, Value};
use line::Precision;
use parking_lot::Mutex;
use reqwest::Client;
use reqwest::header::{ACCEPT, ACCEPT_ENCODING, CONTENT_TYPE};
use std::borrow::Cow;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::OwnedSemaphorePermit;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, MissedTickBehavior, interval_at, sleep};
use xxhash_rust::xxh3::xxh3_64;

/// Longest sample: about as long as a series' measurement with its tags can be.
const SAMPLE_BYTES_MAX: usize = 64 << 10;

/// Limit for the line protocol that one response becomes.
const LINES_BYTES_MAX: usize = 512 << 20;

/// The accepted formats, in order of preference.
const FORMATS: &str = "text/plain;version=0.0.4,application/openmetrics-text;version=1.0.0;q=0.5,*/*;q=0.1";

pub struct Job {
    pub section: Scraper,
    pub client: Client,
    pub rules: Arc<Rules>,
    pub metric_rules: Rules,
    pub engine: Weak<Engine>,
    pub memory: Arc<Memory>,
    pub histories: Arc<Histories>,
}

/// The client for the targets of a scraper.
pub fn client(section: &Scraper) -> Result<Client, SettingError> {
    let tls = Tls {
        ca: section.ssl_ca.clone(),
        cert: section.ssl_cert.clone(),
        key: section.ssl_key.clone(),
        insecure_skip_verify: section.insecure_skip_verify,
        server_name: section.ssl_server_name.clone(),
    };
    http_client::get_client(&tls, &section.proxy_url)
}

/// Looks for targets until the engine is gone.
pub async fn run(job: Arc<Job>, discoverer: Discoverer) {
    let mut scraped = ActiveTargets::default();
    let mut discovering = Some(job.histories.discovering(&job.section.name));
    while job.engine.strong_count() > 0 {
        match (discoverer.find)().await {
            Ok(targets) => {
                scraped.update(&job, targets);
                drop(discovering.take());
            }
            // The known targets are still scraped.
            Err(error) => tracing::warn!(scraper = job.section.name, error, "cannot discover targets"),
        }
        sleep(discoverer.interval).await;
    }
}

/// The targets of a scraper, each with its task and its permit from the server-wide limit.
#[derive(Default)]
struct ActiveTargets {
    targets: BTreeMap<Endpoint, (AbortHandle, OwnedSemaphorePermit)>,
    /// Dropping it ends all tasks.
    tasks: JoinSet<()>,
}

impl ActiveTargets {
    fn update(&mut self, job: &Arc<Job>, targets: Vec<Target>) {
        let Scraper { name, target_limit, .. } = &job.section;
        let mut targets = job.endpoints(targets);
        let found = targets.len();

        // All members of a cluster leave out the same targets.
        let limit = usize::try_from(*target_limit).ok().filter(|limit| *limit > 0);
        targets.truncate(limit.unwrap_or(usize::MAX));
        if targets.len() < found {
            tracing::warn!(
                scraper = name,
                found,
                target_limit,
                "some targets are not scraped: raise target-limit"
            );
        }

        self.targets.retain(|target, (task, _)| {
            // A task that has panicked is removed too, so that it is restarted below.
            let stays = !task.is_finished() && targets.binary_search(target).is_ok();
            if !stays {
                task.abort();
            }
            stays
        });

        let mut left_out = 0;
        for target in targets {
            if self.targets.contains_key(&target) {
                continue;
            }
            let Ok(permit) = job.memory.targets.clone().try_acquire_owned() else {
                left_out += 1;
                continue;
            };
            let task = self.tasks.spawn(scrape_regularly(job.clone(), target.clone()));
            self.targets.insert(target, (task, permit));
        }

        if left_out > 0 {
            let scraped = self.targets.len();
            tracing::warn!(
                scraper = name,
                scraped,
                left_out,
                "some targets are not scraped: the server has too little memory, or too few open files, for more"
            );
        }

        while self.tasks.try_join_next().is_some() {}
    }
}

/// Scrapes a target at intervals, as long as no other member does it.
async fn scrape_regularly(job: Arc<Job>, endpoint: Endpoint) {
    let interval = endpoint.interval.max(Duration::from_millis(1));
    let key = endpoint.key(&job.section);

    // Targets are spread over the interval, each at a fixed offset.
    let share = xxh3_64(key.as_bytes()) as f64 / u64::MAX as f64;
    let mut ticks = interval_at(Instant::now() + interval.mul_f64(share), interval);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);

    let mut labels: Vec<(String, String)> = endpoint.tags.clone().into_iter().collect();
    if !endpoint.tags.contains_key("job") {
        // Points have no tag `job`, but as in Kapacitor that of a metric becomes `exported_job`.
        labels.push(("job".to_owned(), String::new()));
    }

    let url = endpoint.url().map_or_default(String::from);
    let history = job.histories.of(TargetId::new(&job.section, &endpoint.tags, url));

    let Some(result) = job.engine.upgrade().map(|engine| engine.own_targets().add()) else { return };
    loop {
        ticks.tick().await;
        let Some(engine) = job.engine.upgrade() else { return };

        // A member that does not know its cluster yet cannot determine the target's owner.
        let is_own = engine.ready().await.is_ok() && engine.scrapes(&key);
        let member = engine.options().server.hostname.to_string();

        // A slow target must not keep the engine from ending.
        drop(engine);
        if !is_own {
            *result.lock() = None;
            *history.lock() = History::default();
            continue;
        }

        let time = engine::clock::wall();
        let begun = Instant::now();
        let error = job.scrape(&endpoint, &labels, &history).await.err().unwrap_or_default();
        if !error.is_empty() {
            let instance = endpoint.tags.get("instance");
            tracing::warn!(scraper = job.section.name, instance, error, "cannot scrape a target");
        }

        *result.lock() = Some(Scrape {
            scraper: job.section.name.clone(),
            address: endpoint.address.clone(),
            tags: endpoint.tags.clone(),
            member,
            time,
            nanos: begun.elapsed().as_nanos() as i64,
            error,
        });
    }
}

impl Job {
    /// The endpoints of the targets that are to be scraped, sorted and without duplicates.
    fn endpoints(&self, targets: Vec<Target>) -> Vec<Endpoint> {
        let scraper = &self.section.name;
        let found = targets.len();
        let mut endpoints = Vec::new();
        let mut errors = Vec::new();
        for target in targets {
            match Endpoint::new(&self.section, &self.rules, target) {
                Ok(endpoint) => endpoints.extend(endpoint),
                Err(error) => errors.push(error),
            }
        }

        if let Some(example) = errors.first() {
            tracing::warn!(
                scraper,
                count = errors.len(),
                example,
                "targets with invalid labels are not scraped"
            );
        } else if endpoints.is_empty() && found > 0 && !self.rules.is_empty() {
            tracing::warn!(scraper, found, "relabel-configs drops all targets");
        }

        endpoints.sort();
        endpoints.dedup();
        endpoints
    }

    /// Scrapes a target, and writes its samples and the metrics about the scrape.
    async fn scrape(
        &self,
        endpoint: &Endpoint,
        labels: &[(String, String)],
        history: &Mutex<History>,
    ) -> Result<(), String> {
        let begun = Instant::now();
        let now = engine::clock::wall();
        let limit = endpoint.timeout;
        let mut lacks_memory = false;
        let response = tokio::time::timeout(limit, self.get(endpoint, &mut lacks_memory)).await;
        let took = begun.elapsed().as_secs_f64();
        let Some(engine) = self.engine.upgrade() else { return Ok(()) };

        let response = response.unwrap_or_else(|_| {
            Err(if lacks_memory {
                format!("within {limit:?} there was no memory for the response: other targets are using it")
            } else {
                format!("no response within {limit:?}")
            })
        });

        if lacks_memory {
            engine.inputs.count_without_memory("scraper");
        }

        let written = match &response {
            Ok((format, body, _)) => {
                let text = self.without_long_lines(files::decode_lossy(body), &endpoint.address, &engine);
                self.write(&engine, (labels, history), now, took, Some((*format, &text))).await
            }
            Err(_) => Ok(()),
        };

        let outcome = response.map(drop).and(written);
        if outcome.is_err() {
            self.write(&engine, (labels, history), now, took, None).await?;
        }
        outcome
    }

    /// Requests a target's metrics. `lacks_memory` is true while there is no memory for the response.
    async fn get(
        &self,
        endpoint: &Endpoint,
        lacks_memory: &mut bool,
    ) -> Result<(Format, Vec<u8>, Share<'_>), String> {
        let Scraper { username, password, bearer_token, bearer_token_file, .. } = &self.section;
        let mut request = self
            .client
            .get(endpoint.url()?)
            .header(ACCEPT, FORMATS)
            .header(ACCEPT_ENCODING, "gzip")
            .header("X-Prometheus-Scrape-Timeout-Seconds", endpoint.timeout.as_secs_f64().to_string());

        if !username.is_empty() {
            request = request.basic_auth(username, Some(password));
        }

        if !bearer_token_file.is_empty() {
            let token = files::read_text(bearer_token_file, files::BYTES_MAX);
            let token = token.map_err(|error| format!("cannot read {bearer_token_file}: {error}"))?;
            request = request.bearer_auth(token.trim());
        } else if !bearer_token.is_empty() {
            request = request.bearer_auth(bearer_token);
        }

        let response = http_client::send(request).await.map_err(|error| http_client::root_cause(&error))?;
        if !response.status().is_success() {
            return Err(format!("it returned {}", response.status()));
        }

        let content_type = response.headers().get(CONTENT_TYPE).and_then(|value| value.to_str().ok());
        let format = Format::of(content_type.unwrap_or_default());
        let (body, share) = self.memory.body(response, lacks_memory).await?;
        Ok((format, body, share))
    }

    /// Leaves out samples that are longer than the names of a series can be. One of them would fail the whole scrape.
    fn without_long_lines<'t>(&self, text: Cow<'t, str>, instance: &str, engine: &Engine) -> Cow<'t, str> {
        let is_long = |line: &&str| line.len() > SAMPLE_BYTES_MAX && !line.starts_with('#');
        let Some(first) = text.lines().find(is_long) else { return text };
        let metric = first.split(['{', ' ']).next().unwrap_or_default();
        let count = text.lines().filter(is_long).count();

        tracing::warn!(
            scraper = self.section.name,
            instance,
            metric = &metric[..metric.floor_char_boundary(100)],
            count,
            "dropped samples with labels of more than {SAMPLE_BYTES_MAX} bytes"
        );

        engine.inputs.count("scraper", 0, count as u64);
        text.lines().filter(|line| !is_long(line)).flat_map(|line| [line, "\n"]).collect::<String>().into()
    }

    /// Writes a response with the metrics that Prometheus adds to each scrape. `None` means that the target is down.
    async fn write(
        &self,
        engine: &Engine,
        (labels, history): (&[(String, String)], &Mutex<History>),
        now: i64,
        took: f64,
        response: Option<(Format, &str)>,
    ) -> Result<(), String> {
        let Scraper { db, rp, honor_labels, honor_timestamps, .. } = &self.section;
        let watched = engine.expiring_measurements();
        let mut write = engine.write(db, rp, Precision::Nano);
        write.set_client(engine::Client::new(labels, None));
        write.skip_slow_flush();

        let parse = || {
            let mut history = history.lock();
            let mut current = history.begin(&watched, now);
            let mut is_new = |name: &str, series: &[u8], time: Option<i64>| {
                current.is_new(name, series, time.unwrap_or(now))
            };
            let mut sink = |chunk: &[u8]| write.feed(chunk);
            let mut lines = Lines::new(LINES_BYTES_MAX, &mut sink).filtered(&mut is_new);

            let kept = Cell::new(0_u64);
            let relabel: Relabel<'_> = &|labels: &mut Labels| {
                let is_kept = self.metric_rules.apply(labels) && !labels.is_empty();
                kept.set(kept.get() + u64::from(is_kept));
                is_kept
            };
            let relabel = (!self.metric_rules.is_empty()).then_some(relabel);
            let options = Options {
                target: labels,
                honor_labels: *honor_labels,
                ignore_timestamps: !honor_timestamps,
                relabel,
                now,
            };
            let samples = match response {
                Some((format, text)) => scrape(text, format, options, &mut lines)?,
                None => 0,
            };

            let up = f64::from(u8::from(response.is_some()));
            let report =
                [("up", up), ("scrape_duration_seconds", took), ("scrape_samples_scraped", samples as f64)];

            let relabelled = relabel.map(|_| ("scrape_samples_post_metric_relabeling", kept.get() as f64));
            for (name, value) in report.into_iter().chain(relabelled) {
                let mut series = Series::new(name);
                series.tag("__name__", name)?;
                for (key, value) in labels {
                    series.tag(&**key, &**value)?;
                }
                lines.point(&mut series, &[("value", Value::Float(value))], Some(now))?;
            }

            Ok::<_, inputs::Error>((lines.finish(), current.timestamps()))
        };
        let (written, timestamps) = tokio::task::block_in_place(parse).map_err(|error| error.to_string())?;

        write.finish().await.map_err(|error| error.to_string())?;
        if response.is_some() {
            let markers = history.lock().succeed(timestamps, now);
            engine.write_markers((db, rp), &markers).await;
        }

        engine.inputs.count("scraper", written.points, written.dropped - written.infinite);
        engine.inputs.count_infinite("scraper", written.infinite);
        if written.rejected > 0 {
            let instance = labels.iter().find(|(name, _)| name == "instance").map(|(_, value)| value);
            tracing::warn!(
                scraper = self.section.name,
                instance,
                example = written.rejection,
                "dropped samples"
            );
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::discovery::fake;
    use test_support::http::{Response, Server};

    fn job(section: Scraper, places: usize) -> Arc<Job> {
        let client = http_client::get_client(&Tls::default(), "").expect("a client");
        let memory = Arc::new(Memory::new(1 << 20, places));
        Arc::new(Job {
            section,
            client,
            rules: Arc::default(),
            metric_rules: Rules::default(),
            engine: Weak::new(),
            memory,
            histories: Arc::default(),
        })
    }

    async fn get(job: &Job, address: &str) -> Result<Vec<u8>, String> {
        let endpoint = job.endpoints(vec![Target::from(address.to_owned())]).remove(0);
        job.get(&endpoint, &mut false).await.map(|(_, body, _)| body)
    }

    #[tokio::test]
    async fn requests_have_the_timeout_and_the_current_token() {
        let server = Server::start(|_| Response::status(200));
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("token");
        let section = Scraper {
            bearer_token_file: path.display().to_string(),
            scrape_timeout: Duration::from_millis(2500),
            ..Scraper::default()
        };
        let job = job(section, 1);

        let address = server.address().to_string();
        assert!(get(&job, &address).await.is_err_and(|error| error.starts_with("cannot read")));

        for token in ["first", "rotated"] {
            std::fs::write(&path, format!("{token}\n")).expect("written");
            get(&job, &address).await.expect("a response");
            let request = server.requests().pop().expect("a request");
            let headers = ["authorization", "x-prometheus-scrape-timeout-seconds", "accept-encoding"];
            assert_eq!(
                headers.map(|name| request.header(name)),
                [&*format!("Bearer {token}"), "2.5", "gzip"].map(Some)
            );
        }
    }

    #[tokio::test]
    async fn targets_are_bounded() {
        let addresses = |scraped: &ActiveTargets| {
            scraped
                .targets
                .keys()
                .map(|target| target.address.replace(":80", ""))
                .collect::<Vec<_>>()
                .join(" ")
        };

        let targets = |names: &str| names.split(' ').map(|name| Target::from(name.to_owned())).collect();
        let section =
            Scraper { target_limit: 3, blacklist: vec!["a".into(), "b:80".into()], ..Scraper::default() };
        let job = job(section, 4);
        let mut scraped = ActiveTargets::default();
        let mut other = ActiveTargets::default();

        scraped.update(&job, targets("f e d c b a"));
        assert_eq!(addresses(&scraped), "c d e", "a scraper has the first of its targets");

        other.update(&job, targets("g h i"));
        assert_eq!(addresses(&other), "g", "all scrapers share the limit on targets");

        scraped.update(&job, targets("e"));
        other.update(&job, targets("g h i"));
        assert_eq!(addresses(&scraped) + &addresses(&other), "eg h i", "places come back");
    }

    #[tokio::test]
    async fn redirects_are_followed() {
        let responses = [
            ("GET /metrics?a=1 HTTP", 302, "/moved"),
            ("GET /moved HTTP", 200, "m 1\n"),
            ("GET /circle HTTP", 301, "/circle"),
        ];

        let url =
            fake::serve(responses.map(|(start, status, body)| (start.to_owned(), status, body.to_owned())));
        let instance = url.replace("http://", "");
        let params = BTreeMap::from([("a".to_owned(), vec!["1".to_owned()])]);
        let found = job(Scraper { metrics_path: "metrics".into(), params, ..Scraper::default() }, 1);
        let body = get(&found, &instance).await.expect("metrics");
        assert_eq!(body, b"m 1\n");

        let circle = job(Scraper { metrics_path: "/circle".into(), ..Scraper::default() }, 1);
        let mut refused = Vec::new();
        for instance in [&*instance, "user@host:80", "host:80/path"] {
            refused.push(get(&circle, instance).await.expect_err("no metrics"));
        }

        let bad = "the address is not HOST:PORT";
        assert_eq!(refused, ["too many redirects", bad, bad]);
    }
}
