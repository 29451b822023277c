//! Runs the commands of the documentation of Kapacitor's Docker image as they stand there.

use crate::image::Image;
use cluster_tests::docker::Engine;
use cluster_tests::docker::command::run;
use cluster_tests::failure::IoContext;
use cluster_tests::{Failure, Outcome, http, wait};
use serde_json::{Value, json};
use std::fs::File;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::PathBuf;
use std::time::Duration;
use tempfile::TempDir;

const DEFAULTS: &str = "docker run -p 9092:9092 kapacitor";

const BIND_MOUNT: &str = r"docker run -p 9092:9092 \
      -v $PWD:/var/lib/kapacitor \
      kapacitor";

const VOLUME: &str = r"docker run -p 9092:9092 \
      -v kapacitor:/var/lib/kapacitor \
      kapacitor";

const MAKE_CONFIG: &str = "docker run --rm kapacitor kapacitord config > kapacitor.conf";

const CONFIG: &str = r"docker run -p 9092:9092 \
      -v $PWD/kapacitor.conf:/etc/kapacitor/kapacitor.conf:ro \
      kapacitord";

const VARIABLES: &str = "KAPACITOR_HOSTNAME=kapacitor
KAPACITOR_LOGGING_LEVEL=INFO
KAPACITOR_REPORTING_ENABLED=false
KAPACITOR_INFLUXDB_0_URLS_0=http://influxdb:8086
";

const NETWORK: &str = "docker network create influxdb";

const INFLUXDB: &str = r"docker run -d --name=influxdb \
      --net=influxdb \
      influxdb";

const SUBSCRIBED: &str = r"docker run -p 9092:9092 \
    --name=kapacitor \
    -h kapacitor \
    --net=influxdb \
    -e KAPACITOR_INFLUXDB_0_URLS_0=http://influxdb:8086 \
    kapacitor";

/// The document also has `-p 9092:9092` here. Docker refuses that together with the network of a container.
const BESIDE_INFLUXDB: &str = r"docker run \
      --name=kapacitor \
      --net=container:influxdb \
      kapacitor";

const SERVER: &str = "docker run --name=kapacitor -d -p 9092:9092 kapacitor";

const CLIENT: &str = r"docker run --rm --net=container:kapacitor \
      -v $PWD:/root -w=/root -it \
      kapacitor bash -l";

/// Typed into the client's shell. Tab completes `enable`.
const TYPED: &str =
    "kapacitor define cpu -tick cpu.tick\nkapacitor enab\tcpu\nkapacitor list tasks > tasks\nexit\n";

const SCRIPT: &str = r#"dbrp "telegraf"."autogen"
stream
    |from()
        .measurement('cpu')
    |alert()
        .crit(lambda: "idle" < 10)
        .topic('cpu')
"#;

/// Everything that has a name from the document. Another engine's user may have the same.
const IN_USE: &str = "docker ps -aq -f name='^/?(kapacitor|influxdb)$'
    for image in kapacitor kapacitord influxdb; do docker images -q $image; done
    docker volume ls -q -f name='^kapacitor$'
    docker network ls -q -f name='^influxdb$'";

const REMOVE: &str = "docker rm -fv $(docker ps -aq -f ancestor=kapacitor -f ancestor=influxdb)
    docker volume rm kapacitor
    docker network rm influxdb
    docker rmi -f kapacitor kapacitord influxdb
    true";

/// Ends the servers, as the next command may want their name or port.
const STOP: &str = "docker stop -t 40 $(docker ps -q -f ancestor=kapacitor) &&
    docker rm -v $(docker ps -aq -f ancestor=kapacitor)";

/// A small image with this machine's influxd, in place of InfluxDB's own.
const MAKE_INFLUXDB: &str = r#"influxd=$(command -v influxd) ||
        { echo "there is no influxd: apt-get install influxdb" >&2; exit 69; }
    mkdir influxdb && cp $influxd influxdb &&
    printf 'FROM %s\nCOPY influxd /usr/bin/\nENV INFLUXDB_REPORTING_DISABLED=true\nCMD ["influxd"]\n' "$0" >influxdb/Dockerfile &&
    docker build -q -t influxdb influxdb"#;

/// For a server to start and to do what it was asked for.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);

pub fn works(engine: &Engine) -> Outcome {
    let image = Image::build(engine)?;
    let shell = Shell::open(engine)?;
    shell.run(&format!("docker tag {0} kapacitor && docker tag {0} kapacitord", image.name))?;

    shell.serve(DEFAULTS, || Ok(()))?;
    data_stays(&shell, VOLUME)?;
    data_stays_beside_other_files(&shell)?;
    configuration(&shell)?;
    influxdb(&shell)?;
    client(&shell)
}

/// Two containers, one after the other, have the same data.
fn data_stays(shell: &Shell<'_>, command: &str) -> Outcome {
    shell.serve(command, define)?;
    shell.serve(command, || wait::until("the task of the last container", RESPONSE_TIMEOUT, task_runs))
}

/// The directory is closed to everybody else, as root's home is. What the server makes belongs to the directory's owner.
fn data_stays_beside_other_files(shell: &Shell<'_>) -> Outcome {
    std::fs::write(shell.path("notes.txt"), "mine").trying("write a file")?;
    std::fs::create_dir(shell.path("work")).trying("make a directory")?;
    data_stays(shell, BIND_MOUNT)?;

    let notes = std::fs::read_to_string(shell.path("notes.txt")).trying("read the file again")?;
    let owner = |name| std::fs::metadata(shell.path(name)).trying("look for a file").map(|file| file.uid());
    let owners = (owner(".")?, owner("server.id")?);
    if notes == "mine" && owners.0 == owners.1 {
        Ok(())
    } else {
        Err(Failure::broken(format!("the directory is not as it was: {notes}, {owners:?}")))
    }
}

fn configuration(shell: &Shell<'_>) -> Outcome {
    shell.run(MAKE_CONFIG)?;
    let file = shell.path("kapacitor.conf");
    let text = std::fs::read_to_string(&file).trying("read the configuration")?;
    let changed = text.replace("default-retention-policy = \"\"", "default-retention-policy = \"mine\"");
    std::fs::write(&file, changed).trying("change the configuration")?;
    shell.serve(CONFIG, || {
        call_api("POST", "/write?db=telegraf", "cpu idle=5").map_err(Failure::broken)?;
        let metrics = call_api("GET", "/metrics", "").map_err(Failure::broken)?;
        let is_changed = metrics.contains("retention_policy=\"mine\"");
        is_changed.then_some(()).ok_or_else(|| Failure::broken("the changed configuration is not used"))
    })?;

    std::fs::write(shell.path("variables"), VARIABLES).trying("write variables")?;
    let config = shell.run("docker run --rm --env-file variables kapacitor kapacitord config")?;
    for expected in [
        "hostname = \"kapacitor\"",
        "level = \"INFO\"",
        "[reporting]\n  enabled = false",
        "http://influxdb:8086",
    ] {
        if !config.contains(expected) {
            return Err(Failure::broken(format!("there is no {expected} in {config}")));
        }
    }
    Ok(())
}

fn influxdb(shell: &Shell<'_>) -> Outcome {
    shell.run(NETWORK)?;
    shell.run(INFLUXDB)?;
    wait::until("a database", RESPONSE_TIMEOUT, || {
        shell.call_influxdb("/query?q=CREATE%20DATABASE%20telegraf", "")
    })?;
    shell.serve(SUBSCRIBED, || {
        define()?;
        shell.is_subscribed("http://kapacitor:9092")?;
        // InfluxDB may take a moment to use a new subscription.
        wait::until("an alert about a point of InfluxDB", RESPONSE_TIMEOUT, || {
            shell.call_influxdb("/write?db=telegraf", "cpu idle=5")?;
            is_critical()
        })
    })?;

    let refused = shell.run(&BESIDE_INFLUXDB.replace("run", "run -p 9092:9092"));
    if !refused.is_err_and(|why| why.to_string().contains("conflicting options")) {
        return Err(Failure::broken(
            "Docker takes -p with --net=container: deploy/README.md says that it does not",
        ));
    }

    shell.run(&BESIDE_INFLUXDB.replace("run", "run -d"))?;
    let host = shell.run("docker exec influxdb hostname")?;
    shell.is_subscribed(&format!("http://{host}:9092"))?;
    shell.run(STOP).map(|_| ())
}

/// A terminal in a second container.
fn client(shell: &Shell<'_>) -> Outcome {
    shell.run(SERVER)?;
    wait::until("the server", RESPONSE_TIMEOUT, || call_api("GET", "/kapacitor/v1/ping", ""))?;
    std::fs::write(shell.path("cpu.tick"), SCRIPT).trying("write a script")?;
    std::fs::write(shell.path("typed"), TYPED).trying("write what is typed")?;
    std::fs::write(shell.path("client"), CLIENT).trying("write a command")?;

    let shown = shell.run("script -qec \"$(cat client)\" /dev/null <typed")?;
    let tasks = std::fs::read_to_string(shell.path("tasks")).trying("read the list of tasks")?;
    if tasks.contains("cpu stream    enabled") {
        Ok(())
    } else {
        Err(Failure::broken(format!("{shown}\n{tasks}")))
    }
}

/// A shell in its own directory. Dropping it removes everything that the commands have made.
struct Shell<'a> {
    engine: &'a Engine,
    directory: TempDir,
}

impl<'a> Shell<'a> {
    fn open(engine: &'a Engine) -> Outcome<Shell<'a>> {
        TcpListener::bind((Ipv4Addr::UNSPECIFIED, 9092))
            .map_err(|error| Failure::Skipped(format!("port 9092 is not free: {error}")))?;
        let directory = tempfile::tempdir().trying("make a directory")?;
        std::fs::set_permissions(directory.path(), PermissionsExt::from_mode(0o700))
            .trying("close the directory")?;

        let in_use = run(&mut engine.bash(IN_USE, directory.path()))?;
        if !engine.ours && !in_use.is_empty() {
            return Err(Failure::Skipped(format!(
                "the engine has containers, images, volumes or networks with the names of the document: {}",
                in_use.replace('\n', ", ")
            )));
        }

        let shell = Shell { engine, directory };
        // Remove the leftovers of a killed test.
        shell.run(REMOVE)?;
        run(engine.bash(MAKE_INFLUXDB, shell.directory.path()).arg(engine.base()?))?;
        Ok(shell)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn run(&self, command: &str) -> Outcome<String> {
        run(&mut self.engine.bash(command, self.directory.path()))
    }

    /// Runs a server in the foreground, calls `then` when it responds, and ends it.
    fn serve(&self, command: &str, then: impl FnOnce() -> Outcome) -> Outcome {
        let output = File::create(self.path("output")).trying("make a file for the output")?;
        let errors = output.try_clone().trying("make a file for the output")?;
        let mut server = self.engine.bash(command, self.directory.path());
        let mut server = server.stdout(output).stderr(errors).spawn().trying("run bash")?;
        let done = wait::until("the server", RESPONSE_TIMEOUT, || call_api("GET", "/kapacitor/v1/ping", ""))
            .and_then(|_| then());
        let stopped = self.run(STOP);
        let status = server.wait().trying("wait for the server")?;

        let failure = match (done, stopped) {
            (Ok(()), Ok(_)) if status.success() => return Ok(()),
            (Err(failure), _) | (_, Err(failure)) => failure.to_string(),
            _ => status.to_string(),
        };

        let output = std::fs::read_to_string(self.path("output")).unwrap_or_default();
        let output: Vec<&str> = output.lines().filter(|line| !line.contains("http request")).collect();
        Err(Failure::broken(format!("{command}: {failure}\n{}", output.join("\n"))))
    }

    /// Sends a request from within the container `influxdb`, which publishes no port.
    fn call_influxdb(&self, path: &str, body: &str) -> Result<String, String> {
        let length = body.len();
        let request = format!("POST {path} HTTP/1.0\\r\\nContent-Length: {length}\\r\\n\\r\\n{body}");
        let command = format!("exec 3<>/dev/tcp/localhost/8086; printf '%b' '{request}' >&3; cat <&3");
        let response = self
            .run(&format!("docker exec influxdb bash -c \"{command}\""))
            .map_err(|why| why.to_string())?;
        if response.starts_with("HTTP/1.0 20") { Ok(response) } else { Err(response) }
    }

    /// Waits until InfluxDB sends its points to this address.
    fn is_subscribed(&self, address: &str) -> Outcome {
        wait::until("a subscription", RESPONSE_TIMEOUT, || {
            let found = self.call_influxdb("/query?q=SHOW%20SUBSCRIPTIONS", "")?;
            if found.contains(&format!("{address}?subscription=")) { Ok(()) } else { Err(found) }
        })
    }
}

impl Drop for Shell<'_> {
    fn drop(&mut self) {
        // The next test removes what stays.
        let _ = self.run(REMOVE);
    }
}

fn call_api(method: &str, path: &str, body: &str) -> Result<String, String> {
    let response =
        http::request(SocketAddr::from((Ipv4Addr::LOCALHOST, 9092)), method, path, body, RESPONSE_TIMEOUT)?;
    if response.status < 300 {
        Ok(response.body)
    } else {
        Err(format!("{path}: {} {}", response.status, response.body))
    }
}

fn define() -> Outcome {
    let task = json!({"id": "cpu", "script": SCRIPT, "status": "enabled"});
    call_api("POST", "/kapacitor/v1/tasks", &task.to_string()).map_err(Failure::broken)?;
    wait::until("the task", RESPONSE_TIMEOUT, task_runs)
}

fn task_runs() -> Result<(), String> {
    let response = call_api("GET", "/kapacitor/v1/tasks/cpu", "")?;
    let task: Value = serde_json::from_str(&response).map_err(|error| error.to_string())?;
    if task["executing"] == true { Ok(()) } else { Err(response) }
}

fn is_critical() -> Result<(), String> {
    let topics = call_api("GET", "/kapacitor/v1/alerts/topics", "")?;
    if topics.contains("CRITICAL") { Ok(()) } else { Err(topics) }
}
