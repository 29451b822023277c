//! Runs the real binaries: a server in a temporary directory on a free port, and the command line client.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::OnceLock;
use std::time::{Duration, Instant};
pub use test_support::blocking::until;
pub use test_support::{LIMIT, free_port};

/// An installation: a data directory, a configuration and a port.
pub struct Site {
    dir: tempfile::TempDir,
    port: u16,
}

/// Dropping it kills the server.
pub struct Server {
    child: Child,
    port: u16,
}

#[derive(Debug)]
pub struct Response {
    pub status: u16,
    /// Chunks are joined.
    pub body: String,
}

/// The output of a process that has ended.
#[derive(Debug)]
pub struct ProcessOutput {
    pub success: bool,
    pub stdout: String,
    pub stderr: String,
}

impl Site {
    /// Its servers have the ids with which the cases were recorded.
    pub fn new() -> Site {
        let dir = tempfile::tempdir().expect("a directory");
        let site = Site { port: free_port(), dir };
        std::fs::create_dir(site.data()).expect("a directory");
        for (file, id) in [
            ("cluster.id", "7fdb259b-e2ab-497b-8c1d-5b219034b28d"),
            ("server.id", "3ccae5df-ccd0-4892-ad14-cca5a15216ca"),
        ] {
            std::fs::write(site.data().join(file), id).expect("written");
        }

        site.configure("");
        site
    }

    /// Three members of one cluster. `more` and `cluster` are added to the configuration and to its `[cluster]`.
    pub fn cluster(more: &str, cluster: &str) -> [Site; 3] {
        let gossip = [(); 3].map(|()| format!("127.0.0.1:{}", free_port()));
        gossip.each_ref().map(|own| {
            let site = Site::new();
            // Every site starts with the same ids.
            std::fs::remove_dir_all(site.data()).expect("removed");
            site.configure(&format!(
                "{more}[rpc]\nbind-address = '127.0.0.1:{}'\n[cluster]\nenabled = true\nbind-address = '{own}'\n\
                 peers = {gossip:?}\nbootstrap-expect = 3\nshared-secret = '0f7b1c9d2e8a4536b7c8d9e0f1a2b3c4'\n{cluster}",
                free_port()
            ));
            site
        })
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Writes a file of the site, and returns its path.
    pub fn save(&self, name: &str, text: &str) -> String {
        let path = self.path(name);
        std::fs::create_dir_all(path.parent().expect("a directory"))
            .and_then(|()| std::fs::write(&path, text))
            .expect("written");
        path.display().to_string()
    }

    pub fn data(&self) -> PathBuf {
        self.path("data")
    }

    pub fn port(&self) -> u16 {
        self.port
    }

    /// Writes the configuration, with `more` at the end.
    pub fn configure(&self, more: &str) {
        let data = self.data();
        let port = self.port;
        let text = format!(
            "hostname = \"localhost\"\ndata_dir = {data:?}\n[http]\nbind-address = \"127.0.0.1:{port}\"\nshutdown-timeout = \"1s\"\n{more}"
        );
        std::fs::write(self.path("kapacitor.conf"), text).expect("written");
    }

    /// `kapacitord` with this configuration, not started yet.
    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_kapacitord"));
        command.args(arguments).arg("-config").arg(self.path("kapacitor.conf"));
        command.env_clear().current_dir(self.dir.path()).stdin(Stdio::null());
        command
    }

    /// Starts a server and waits until it responds. Its log goes to `server.log`.
    pub fn start(&self) -> Server {
        self.start_with(&[])
    }

    pub fn start_with(&self, arguments: &[&str]) -> Server {
        self.start_in(&[], arguments)
    }

    pub fn start_in(&self, environment: &[(&str, &str)], arguments: &[&str]) -> Server {
        let log = std::fs::OpenOptions::new().create(true).append(true).open(self.path("server.log"));
        let log = log.expect("a log file");
        let mut command = self.command(&[&["run"], arguments].concat());
        let child = command.envs(environment.iter().copied()).stderr(log).stdout(Stdio::null()).spawn();
        let mut server = Server { child: child.expect("kapacitord starts"), port: self.port };

        until("the server to respond", || {
            assert!(
                server.child.try_wait().expect("its state").is_none(),
                "the server has exited:\n{}",
                self.log()
            );
            let ping = server.try_request("GET", "/kapacitor/v1/ping", "");
            ping.filter(|response| [204, 401].contains(&response.status)).ok_or_else(|| self.log())
        });
        server
    }

    /// Runs `kapacitord`, which must exit by itself.
    pub fn fails(&self, arguments: &[&str], environment: &[(&str, &str)]) -> ProcessOutput {
        let mut command = self.command(arguments);
        command.envs(environment.iter().copied()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().expect("kapacitord starts");
        let begun = Instant::now();
        while child.try_wait().expect("its state").is_none() {
            if begun.elapsed() > LIMIT {
                let _ = child.kill();
                panic!("kapacitord {arguments:?} with {environment:?} does not end");
            }
            std::thread::sleep(Duration::from_millis(5));
        }

        ended(child.wait_with_output().expect("its output"))
    }

    pub fn log(&self) -> String {
        std::fs::read_to_string(self.path("server.log")).unwrap_or_default()
    }

    /// Runs `kapacitor`, which must succeed, and returns its output.
    pub fn kapacitor(&self, arguments: &[&str]) -> String {
        let ran = self.try_kapacitor(arguments);
        assert!(ran.success, "kapacitor {arguments:?}: {ran:?}");
        ran.stdout
    }

    /// Runs `kapacitor`, which may fail.
    pub fn try_kapacitor(&self, arguments: &[&str]) -> ProcessOutput {
        let url = format!("http://127.0.0.1:{}", self.port);
        let output = Command::new(client()).args(["-url", &url]).args(arguments).env_clear().output();
        ended(output.expect("kapacitor runs"))
    }

    /// Writes a script of the cases, with its alerts in a file of this directory. Returns the paths of both.
    pub fn script(&self, name: &str) -> (PathBuf, PathBuf) {
        let tick = self.path(&format!("{name}.tick"));
        let alerts = self.path(&format!("{name}.alerts"));
        let text = case(&format!("{name}.tick")).replace("/tmp/alerts.log", &alerts.display().to_string());
        std::fs::write(&tick, text).expect("written");
        (tick, alerts)
    }
}

impl Server {
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Panics when there is no response.
    pub fn request(&self, method: &str, path: &str, body: &str) -> Response {
        self.try_request(method, path, body).unwrap_or_else(|| panic!("no response to {method} {path}"))
    }

    /// `None` when there is no response.
    pub fn try_request(&self, method: &str, path: &str, body: &str) -> Option<Response> {
        try_request(self.port, method, path, body)
    }

    /// Writes lines with times in seconds, which must be accepted.
    pub fn write(&self, db: &str, rp: &str, lines: &str) {
        let path = format!("/kapacitor/v1/write?db={db}&rp={rp}&precision=s");
        let response = self.request("POST", &path, lines);
        assert_eq!(response.status, 204, "{}", response.body);
    }

    pub fn endpoint(&self, task: &str, endpoint: &str) -> String {
        let response = self.request("GET", &format!("/kapacitor/v1/tasks/{task}/{endpoint}"), "");
        assert_eq!(response.status, 200, "{}", response.body);
        response.body
    }

    pub fn kill(mut self) {
        self.child.kill().expect("it runs");
        self.child.wait().expect("it ends");
    }

    pub fn signal(&self, signal: libc::c_int) {
        let pid = libc::pid_t::try_from(self.child.id()).expect("a process id");
        // SAFETY: a plain system call; the process is ours and has not been waited for.
        assert_eq!(unsafe { libc::kill(pid, signal) }, 0);
    }

    /// Sends SIGTERM, and waits for the exit, which must be a success.
    pub fn terminate(mut self) {
        self.signal(libc::SIGTERM);
        let mut status = None;
        until("the server to stop", || {
            status = self.child.try_wait().expect("its state");
            status.is_some()
        });
        assert!(status.is_some_and(|status| status.success()), "{status:?}");
    }
}

/// Starts the members of [`Site::cluster`], and waits until they are ready.
pub fn start_members(sites: &[Site; 3]) -> [Server; 3] {
    let members = [0, 1, 2].map(|at| sites[at].start_in(&[("KAPACITOR_HOSTNAME", &format!("m{at}"))], &[]));
    for member in &members {
        until("readiness", || member.request("GET", "/ready", "").status == 200);
    }
    members
}

impl Drop for Server {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Ends the process when it is dropped.
pub struct ChildGuard(pub Child);

impl Drop for ChildGuard {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Starts a program. Returns `None` where it is missing.
pub fn start(program: &str, package: &str, arguments: &[String]) -> Option<ChildGuard> {
    let spawned = Command::new(program).args(arguments).stdout(Stdio::null()).stderr(Stdio::null()).spawn();
    match spawned {
        Ok(child) => Some(ChildGuard(child)),
        Err(error) => {
            test_support::skip(&format!(
                "cannot start {program}: {error}; install it (apt-get install {package})"
            ));
            None
        }
    }
}

/// Sends a request to a loopback port. Returns `None` when there is no response.
pub fn try_request(port: u16, method: &str, path: &str, body: &str) -> Option<Response> {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).ok()?;
    stream.set_read_timeout(Some(LIMIT)).ok()?;
    let head = format!(
        "{method} {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: {}\r\n\r\n",
        body.len()
    );
    stream.write_all(head.as_bytes()).and_then(|()| stream.write_all(body.as_bytes())).ok()?;

    let mut bytes = Vec::new();
    stream.read_to_end(&mut bytes).ok()?;
    parse(&String::from_utf8_lossy(&bytes))
}

fn parse(text: &str) -> Option<Response> {
    let (head, body) = text.split_once("\r\n\r\n")?;
    let status = head.split(' ').nth(1)?.parse().ok()?;
    let chunked = head.to_ascii_lowercase().contains("transfer-encoding: chunked");
    let body = if chunked { unchunk(body)? } else { body.to_owned() };
    Some(Response { status, body })
}

fn unchunk(mut rest: &str) -> Option<String> {
    let mut body = String::new();
    loop {
        let (size, after) = rest.split_once("\r\n")?;
        let size = usize::from_str_radix(size.trim(), 16).ok()?;
        if size == 0 {
            return Some(body);
        }
        body.push_str(after.get(..size)?);
        rest = after.get(size + 2..)?;
    }
}

fn ended(output: Output) -> ProcessOutput {
    ProcessOutput {
        success: output.status.success(),
        stdout: String::from_utf8_lossy_owned(output.stdout),
        stderr: String::from_utf8_lossy_owned(output.stderr),
    }
}

/// The client's binary, which is next to `kapacitorctl`. They belong to another package: testing the whole workspace
/// builds them, testing this package alone does not.
pub fn client() -> &'static Path {
    static CLIENT: OnceLock<PathBuf> = OnceLock::new();
    CLIENT.get_or_init(|| {
        let path = Path::new(env!("CARGO_BIN_EXE_kapacitord")).with_file_name("kapacitor");
        if !path.exists() || !path.with_file_name("kapacitorctl").exists() {
            let built = Command::new(env!("CARGO")).args(["build", "-p", "farad-cli", "--bins"]).status();
            assert!(built.is_ok_and(|status| status.success()), "cargo build -p farad-cli failed");
        }
        path
    })
}

pub fn case(name: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cases").join(name);
    std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// The complete lines of a file; none when there is no file.
pub fn lines(path: &Path) -> Vec<String> {
    let text = std::fs::read_to_string(path).unwrap_or_default();
    text.split_inclusive('\n').filter_map(|line| line.strip_suffix('\n')).map(str::to_owned).collect()
}
