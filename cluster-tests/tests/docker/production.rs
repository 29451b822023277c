//! The production form in `deploy/compose`: exact sums at its one address, through a rolling update and a killed member.

use crate::image::Image;
use cluster_tests::docker::Engine;
use cluster_tests::docker::command::{root, run, within};
use cluster_tests::failure::IoContext;
use cluster_tests::http::{self, WriteLimits, WriteOutcome};
use cluster_tests::{Failure, Outcome, wait};
use serde_json::Value;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::Duration;

const PROXY_IMAGE: &str = "farad-proxy:test";

/// It has characters that a URL must escape.
const PASSWORD: &str = "p@ss/word";
const LOGIN: &str = "u=admin&p=p%40ss%2Fword";

const RULE: &str = "dbrp \"d\".\"r\"\nstream|from().measurement('m').groupBy('host')|cumulativeSum('v').as('sum')|httpOut('sums')";

const HOSTS: u64 = 6;

const LIMIT: Duration = Duration::from_mins(10);
const RECOVERY: Duration = Duration::from_secs(90);
const WRITE: WriteLimits = WriteLimits { wanted: Duration::from_secs(10), response: Duration::from_secs(10) };

/// A copy of the directory, whose services are removed when it is dropped.
struct Deployment<'a> {
    engine: &'a Engine,
    directory: tempfile::TempDir,
    address: SocketAddr,
}

impl Deployment<'_> {
    fn compose(&self, args: &[&str]) -> Outcome<String> {
        run(self.engine.compose(LIMIT)?.current_dir(self.directory.path()).args(args))
    }

    fn update(&self) -> Outcome<String> {
        let mut script = within(LIMIT, "./update.sh");
        run(script.current_dir(self.directory.path()).env("DOCKER_HOST", &self.engine.host))
    }

    fn save(&self, name: &str, text: &str) -> Outcome {
        std::fs::write(self.directory.path().join(name), text).trying(name)
    }

    fn get(&self, path: &str) -> Result<Value, String> {
        let response =
            http::request(self.address, "GET", &format!("/kapacitor/v1{path}?{LOGIN}"), "", RECOVERY)?;
        let body = serde_json::from_str(&response.body).ok().filter(|_| response.status == 200);
        body.ok_or_else(|| format!("{path}: {} {}", response.status, response.body))
    }

    /// Repeats each write under its key until it is acknowledged.
    fn feed(&self, acknowledged: &AtomicU64, is_done: &AtomicBool) -> Outcome {
        while !is_done.load(Relaxed) {
            let number = acknowledged.load(Relaxed) + 1;
            let lines: String = (0..HOSTS).map(|host| format!("m,host=h{host} v=1i {number}\n")).collect();
            let path = format!("/write?db=d&rp=r&precision=s&{LOGIN}");
            wait::until("a write", RECOVERY, || {
                match http::write(self.address, &path, &number.to_string(), &lines, WRITE) {
                    WriteOutcome::Acknowledged => Ok(()),
                    other => Err(format!("{other:?}")),
                }
            })?;

            acknowledged.store(number, Relaxed);
            std::thread::sleep(Duration::from_millis(50));
        }
        Ok(())
    }

    fn disturb(&self, acknowledged: &AtomicU64) -> Outcome {
        let continues = || {
            let wanted = acknowledged.load(Relaxed) + 20;
            wait::until("more writes", RECOVERY, || {
                (acknowledged.load(Relaxed) >= wanted).then_some(()).ok_or_else(String::new)
            })
        };
        continues()?;

        let configuration =
            std::fs::read_to_string(root().join("deploy/compose/config/kapacitor.conf")).trying("read it")?;
        let containers = self.compose(&["ps", "-q"])?;
        self.save("config/kapacitor.conf", &format!("{configuration}[slak]\n"))?;

        if self.update().is_ok() || self.compose(&["ps", "-q"])? != containers {
            return Err(Failure::broken("an invalid configuration was rolled out"));
        }

        self.save("config/kapacitor.conf", &configuration)?;
        self.save("rules/tasks/added.tick", RULE)?;
        self.update()?;
        wait::until("the added rule", RECOVERY, || self.get("/tasks/added").map(drop))?;
        self.compose(&["kill", "kapacitor-1"])?;
        continues()
    }

    fn check(&self) -> Outcome {
        wait::until("the rule", RECOVERY, || {
            self.get("/tasks/sum")
                .and_then(|task| (task["executing"] == true).then_some(()).ok_or(task.to_string()))
        })?;

        let anonymous = http::request(self.address, "GET", "/kapacitor/v1/tasks", "", RECOVERY)
            .map_err(Failure::broken)?;
        if anonymous.status != 401 {
            return Err(Failure::broken("the API needs no password"));
        }

        let acknowledged = AtomicU64::new(0);
        let is_done = AtomicBool::new(false);
        std::thread::scope(|scope| {
            let feeder = scope.spawn(|| self.feed(&acknowledged, &is_done));
            let disturbed = self.disturb(&acknowledged);
            is_done.store(true, Relaxed);
            feeder.join().expect("it does not panic").and(disturbed)
        })?;

        let expected = vec![acknowledged.into_inner(); HOSTS as usize];
        wait::until("exact sums", RECOVERY, || {
            let shown = self.get("/tasks/sum/sums")?;
            let series = shown["series"].as_array().into_iter().flatten();
            let sums: Vec<u64> = series.filter_map(|series| series["values"][0][1].as_u64()).collect();
            (sums == expected).then_some(()).ok_or_else(|| format!("{sums:?} instead of {expected:?}"))
        })
    }
}

impl Drop for Deployment<'_> {
    fn drop(&mut self) {
        // The next test removes what stays.
        let _ = self.compose(&["down", "-v", "-t", "10"]);
    }
}

pub fn keeps_exact_sums(engine: &Engine) -> Outcome {
    let image = Image::build(engine)?;
    let debian = run(within(LIMIT, "tools/ci/small-debian.sh").arg("haproxy"))?;
    let _proxy = Image::import(engine, Path::new(&debian), PROXY_IMAGE)?;
    let address = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
        .and_then(|port| port.local_addr())
        .trying("find a port")?;
    let deployment =
        Deployment { engine, directory: tempfile::tempdir().trying("make a directory")?, address };
    run(within(LIMIT, "cp").args(["-R", "deploy/compose/."]).arg(deployment.directory.path()))?;
    deployment.save("rules/tasks/sum.tick", RULE)?;

    let settings = format!(
        "COMPOSE_PROJECT_NAME=farad-test-production\nFARAD_ADMIN_PASSWORD='{PASSWORD}'\nFARAD_URL=http://{address}\n\
         FARAD_PORT={}\nFARAD_IMAGE={}\nFARAD_PROXY_IMAGE={PROXY_IMAGE}\n",
        address.port(),
        image.name
    );
    deployment.save(".env", &settings)?;
    deployment.compose(&["down", "-v", "-t", "10"])?;
    deployment.compose(&["up", "-d"])?;
    deployment.check().map_err(|failure| {
        let logs = deployment.compose(&["logs", "--no-color", "--tail", "40"]);
        Failure::broken(format!("{failure}\n{}", logs.unwrap_or_default()))
    })
}
