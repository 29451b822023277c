//! From a container's memory to an alert, with a real `kapacitord`.

use crate::fake::Fake;
use crate::farad::Farad;
use crate::manual::example;
use crate::program::TestDir;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};

/// An engine with the container `hungry`, which uses so many percent of its memory.
fn engine(used: &Arc<AtomicU64>) -> Arc<Fake> {
    let used = used.clone();
    Fake::new(move |request| {
        let response = match request.path.split('?').next().unwrap_or_default() {
            "/containers/json" => "[{\"Id\": \"a1\"}]".to_owned(),
            "/containers/a1/json" => "{\"Name\": \"/hungry\", \"State\": {\"Running\": true}}".to_owned(),
            _ => format!("{{\"memory_stats\": {{\"usage\": {}, \"limit\": 100}}}}", used.load(SeqCst)),
        };
        Some((200, response))
    })
}

fn follow(used: &AtomicU64, farad: &Farad) {
    for (percent, level) in [(75, "WARNING"), (95, "CRITICAL"), (40, "OK")] {
        used.store(percent, SeqCst);
        farad.alerts(&format!("hungry is {level}: it uses {percent} % of its memory"));
    }
}

#[test]
fn memory_that_grows_becomes_an_alert() {
    let used = Arc::new(AtomicU64::new(40));
    let farad = Farad::start("docker_container_mem", "");
    let directory = TestDir::new();
    let url = format!("http://{}", farad.address);
    let _exporter = directory.start(&engine(&used), &[("PUSH_URL", &url), ("PUSH_INTERVAL", "1")]);
    follow(&used, &farad);
}

#[test]
fn scraped_memory_becomes_an_alert() {
    let used = Arc::new(AtomicU64::new(40));
    let directory = TestDir::new();
    let exporter = directory.start(&engine(&used), &[("REFRESH_INTERVAL", "0")]);
    let scraper = example("[[scraper]]").replace("\"10s\"", "\"100ms\"");
    let scraper = scraper.replace("localhost:8081", &exporter.address.to_string());
    follow(&used, &Farad::start("container_spec_memory_limit_bytes", &scraper));
}
