//! The commands of docs/manual/inputs/docker-stats-exporter.md with real containers. Needs a Docker engine, or root and Debian's packages
//! to start one. Without it the test says why it is skipped.

use crate::farad::Farad;
use crate::format;
use crate::manual::example;
use crate::program::{LIMIT, TestDir};
use cluster_tests::docker::command::{run, within};
use cluster_tests::docker::{Engine, REQUIRED};
use cluster_tests::{Failure, Outcome, http, wait};
use std::time::Duration;

const PROGRAM: &str = env!("CARGO_BIN_EXE_docker-stats-exporter");
const IMAGE: &str = "farad-docker-stats:test";
const RUNTIME: &str = "farad-docker-stats-runtime:test";
const HUNGRY: &str = "farad-test-hungry";

/// Building the image and starting a container are slow on a busy machine.
const DOCKER: Duration = Duration::from_mins(2);

#[test]
fn docker_stats_exporter() {
    match attempt() {
        Ok(()) => {}
        Err(Failure::Skipped(why)) => test_support::skip_unless_required(REQUIRED, &why),
        Err(failure) => panic!("{failure}"),
    }
}

fn attempt() -> Outcome {
    let engine = Engine::get()?;
    let base = engine.base()?;
    build(&engine, &base)?;
    // One of a test that was killed.
    run(engine.docker_within(DOCKER).args(["rm", "-f", HUNGRY]))?;
    let mut running = Containers { engine: &engine, containers: Vec::new() };
    let hungry = example("--name hungry");
    let hungry = hungry.lines().find(|line| line.starts_with("docker run")).unwrap_or_default();
    running.start(&hungry.replace("hungry", HUNGRY).replace("debian:bookworm-slim", &base))?;

    let of_api = example("curl localhost:8081/metrics").replace("curl localhost:8081/metrics", "");
    running.serves(&of_api, "docker_stats_memory_stats_usage")?;
    running.serves(&example("USE_PSEUDO_FILES=1"), "docker_stats_memory_usage_in_bytes")?;

    // With the host's network, so 8081 may be taken.
    let farad = Farad::start("docker_container_mem", "");
    let pushing = example("PUSH_URL").replace("127.0.0.1:9092", &farad.address.to_string());
    running.start(&pushing.replace("--name docker-stats", "-e LISTEN_ADDRESS=127.0.0.1:0"))?;
    farad.alerts(&format!("{HUNGRY} is CRITICAL: it uses 9"));
    Ok(())
}

/// Builds the image as its Dockerfile does, with the program of this test.
fn build(engine: &Engine, base: &str) -> Outcome {
    let context = TestDir::new();
    std::fs::copy(PROGRAM, context.path("docker-stats-exporter")).expect("a copy");
    let docker = |arguments: &[&str]| run(engine.docker_within(DOCKER).args(["build", "-q"]).args(arguments));
    docker(&[
        "-f",
        "exporter/Dockerfile",
        "--target",
        "runtime",
        "--build-arg",
        &format!("BASE={base}"),
        "-t",
        RUNTIME,
        ".",
    ])?;

    let runtime = format!("RUNTIME={RUNTIME}");
    let directory = context.path("").display().to_string();
    docker(&["-f", "deploy/docker/prebuilt.Dockerfile", "--build-arg", &runtime, "-t", IMAGE, &directory])?;
    Ok(())
}

/// Dropping it removes its containers, and the images.
struct Containers<'a> {
    engine: &'a Engine,
    containers: Vec<String>,
}

impl Containers<'_> {
    /// Runs a `docker run` of the manual in the background, with this engine's socket and a free port.
    fn start(&mut self, command: &str) -> Outcome<String> {
        let socket = self.engine.host.trim_start_matches("unix://");
        let command = command
            .replace("docker run", "docker run -d")
            .replace("-d -d", "-d")
            .replace("-p 8081:8081", "-p 127.0.0.1::8081")
            .replace("/var/run/docker.sock:/var", &format!("{socket}:/var"))
            .replace("farad-docker-stats-exporter", IMAGE);
        let id = run(within(DOCKER, "sh").args(["-c", &command]).env("DOCKER_HOST", &self.engine.host))?;
        self.containers.push(id.clone());
        Ok(id)
    }

    /// Starts an exporter, and waits until it reports the hungry container's memory under this name.
    fn serves(&mut self, command: &str, name: &str) -> Outcome {
        let id = self.start(command)?;
        let port = run(self.engine.docker_within(DOCKER).args(["port", &id, "8081/tcp"]))?;
        let address = port.lines().next().unwrap_or_default().parse();
        let address = address.map_err(|_| Failure::broken(format!("no port was published: {port}")))?;
        let metrics = wait::until("the exporter in a container", LIMIT, || {
            let response = http::request(address, "GET", "/metrics", "", LIMIT)?;
            if response.status == 200 { Ok(response.body) } else { Err(response.body) }
        })?;
        format::check(&metrics);

        let sample = format!("{name}{{container=\"{HUNGRY}\"}} ");
        let bytes = metrics.lines().find_map(|line| line.strip_prefix(&sample)?.parse::<u64>().ok());
        let plausible = bytes.is_some_and(|bytes| (93 << 20..=100 << 20).contains(&bytes));

        let whole = metrics.contains("docker_stats_exporter_containers_failed 0\n");
        if plausible
            && whole
            && metrics.contains(&format!("container_network_receive_bytes_total{{name=\"{HUNGRY}\""))
        {
            return Ok(());
        }

        Err(Failure::broken(format!("{command}\n{metrics}")))
    }
}

impl Drop for Containers<'_> {
    fn drop(&mut self) {
        // The next test reports anything that cannot be removed now.
        let _ = run(self.engine.docker_within(DOCKER).args(["rm", "-f"]).args(&self.containers));
        let _ = run(self.engine.docker_within(DOCKER).args(["rmi", "-f", IMAGE, RUNTIME]));
    }
}
