//! Follows pages of the manual as a reader does: in one shell, in its own directory, with the real binaries.
//!
//! | Block | |
//! |---|---|
//! | `console` | `$ ` begins a command, which `> ` continues. Below stands what it prints in the end; `…` is anything within a line, and other times will do |
//! | `LANGUAGE NAME` | is saved as the file `NAME`, or added to it: `+NAME` |
//!
//! Other blocks are only read. If a page does not start a server, there is one, with the page's `kapacitor.conf`.
//! A page that says "This tutorial continues" with a link runs after the linked page, in the same shell.

use super::receiver;
use super::script::{Block, blocks_of, fits};
use crate::support::{LIMIT, client};
use regex::{Captures, Regex};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead, BufReader, Write};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

/// One test for each page with commands, or for the last page of a sequence, and the list of them.
macro_rules! pages {
    ($($name:ident: $page:literal)*) => {
        $(#[test]
        fn $name() {
            follow($page);
        })*

        #[test]
        fn every_page_with_commands_is_followed() {
            let pages = [$($page),*].into_iter().flat_map(|name| sequence_up_to(&path_of(name)));
            let listed: BTreeSet<String> = pages.map(|page| name_of(&page)).collect();
            assert_eq!(with_commands(), listed);
        }
    };
}

pages! {
    backup: "operate/backup-and-restore"
    flux: "rules/flux-tasks"
    guarantees: "operate/guarantees"
    library: "rules/library"
    node_exporter: "inputs/node-exporter"
    on_call: "on-call/manage-alerts"
    recipes: "notify/email-slack-teams-pagerduty"
    routing_tree: "notify/routing-tree"
    rule_recipes: "rules/recipes"
    rule_tests: "rules/rule-tests"
    sizing: "operate/sizing"
    task_templates: "rules/task-templates"
    tickscript: "rules/tickscript"
    threshold_tables: "rules/threshold-tables"
    tutorials: "start/try-a-cluster"
    vet: "rules/vet"
    why_no_alert: "on-call/why-an-alert-did-not-fire"
}

pub const MANUAL_DIR: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/manual");

/// The Markdown files in a directory and its subdirectories.
fn pages_in(directory: &Path) -> Vec<PathBuf> {
    let mut pages = Vec::new();
    for entry in std::fs::read_dir(directory).expect("a manual") {
        let path = entry.expect("a readable directory").path();
        if path.is_dir() {
            pages.extend(pages_in(&path));
        } else if path.extension().is_some_and(|extension| extension == "md") {
            pages.push(path);
        }
    }
    pages
}

/// The path of a page within the manual, without its extension.
fn name_of(page: &Path) -> String {
    page.strip_prefix(MANUAL_DIR).expect("a page of the manual").with_extension("").display().to_string()
}

fn path_of(name: &str) -> PathBuf {
    Path::new(MANUAL_DIR).join(format!("{name}.md"))
}

/// The contents of all pages, by name.
fn manual() -> BTreeMap<String, String> {
    let page = |path: PathBuf| (name_of(&path), std::fs::read_to_string(&path).expect("a text"));
    pages_in(Path::new(MANUAL_DIR)).into_iter().map(page).collect()
}

/// The pages that `page` continues, from the first one on, and then `page` itself.
fn sequence_up_to(page: &Path) -> Vec<PathBuf> {
    static CONTINUES: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"This tutorial continues \[[^\]]+\]\(([\w-]+\.md)\)").expect("a valid pattern")
    });

    let text = std::fs::read_to_string(page).expect("a page");
    let mut pages = match CONTINUES.captures(&text) {
        Some(link) => sequence_up_to(&page.with_file_name(&link[1])),
        None => Vec::new(),
    };
    pages.push(page.to_owned());
    pages
}

/// The blocks of a page, after those of the pages that it continues.
fn blocks_up_to(page: &Path) -> Vec<Block> {
    sequence_up_to(page).iter().flat_map(|page| blocks_of(page)).collect()
}

/// Whether a new task is warned of missing points depends on what has arrived by then, such as the first scrape.
fn without_early_warnings(printed: &str) -> String {
    static WARNING: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"^\S+: warning: \w+ receives no points: ").expect("a pattern"));
    printed.split('\n').filter(|line| !WARNING.is_match(line)).collect::<Vec<_>>().join("\n")
}

fn with_commands() -> BTreeSet<String> {
    manual().into_iter().filter(|(_, page)| page.contains("\n```console\n")).map(|(name, _)| name).collect()
}

#[test]
fn the_index_links_to_every_page() {
    let pages = manual();
    // These pages keep the paths that released programs print, and only link to the new ones.
    let has_moved = |name: &str| pages[name].starts_with("# Moved\n");
    let is_listed = |name: &str| name == "README" || pages["README"].contains(&format!("({name}.md)"));
    let missing: Vec<&String> = pages.keys().filter(|name| !is_listed(name) && !has_moved(name)).collect();
    assert!(missing.is_empty(), "not in the index: {missing:?}");
}

/// `links.rs` checks links, but would miss a page that is only named in a code span.
#[test]
fn cross_references_are_links() {
    let bare = Regex::new(r"`([a-z./-]+\.md)`[^\]]").expect("a valid pattern");
    let mut wrong = Vec::new();
    for (name, page) in manual() {
        wrong.extend(bare.captures_iter(&page).map(|found| format!("{name}.md: {}", &found[1])));
    }
    assert!(wrong.is_empty(), "make these links: {wrong:#?}");
}

/// Hosts whose memory is full. `db1` stops reporting and `web1` cannot be scraped, while `web2` is up.
const SILENT_HOSTS: &str = r#"$ kapacitor library install -yes telegraf > /dev/null 2>&1
$ kapacitor library install -yes node-exporter > /dev/null 2>&1
$ echo '{template-id: silent_host, vars: {period: {type: duration, value: 1s}}}' > silent.yaml
$ kapacitor define telegraf-silent -file silent.yaml > /dev/null 2>&1
$ report() {
>     for age in $(seq 360 -10 0); do for line in "${@:2}"; do echo "$line $(($(date +%s) - age))"; done; done |
>         curl "localhost:9092/write?db=$1&rp=autogen&precision=s" --data-binary @-
> }
$ report telegraf 'mem,host=db1 available_percent=1' 'system,host=db1 load5=0,n_cpus=1i'
$ report prometheus 'up,instance=web1 value=0' 'up,instance=web2 value=1' \
>     node_memory_MemAvailable_bytes,instance=web{1,2}' value=1' node_memory_MemTotal_bytes,instance=web{1,2}' value=100'
$ kapacitor alerts 'task=~.+-memory' | awk 'NR > 1 { print $1, $2, /inhibited/ ? "inhibited" : "sent" }' | sort
node-memory instance=web1 inhibited
node-memory instance=web2 sent
telegraf-memory host=db1 inhibited
"#;

#[test]
fn the_recommended_routing_file_inhibits_the_alerts_of_silent_hosts() {
    let mut blocks = blocks_up_to(&path_of("rules/recipes"));
    blocks.push(Block {
        words: vec!["console".into()],
        text: SILENT_HOSTS.into(),
        place: "SILENT_HOSTS".into(),
    });
    follow_blocks(&blocks);
}

fn follow(name: &str) {
    follow_blocks(&blocks_up_to(&path_of(name)));
}

fn follow_blocks(blocks: &[Block]) {
    let needs_curl = blocks.iter().any(|block| block.text.contains("curl "));
    if needs_curl && !test_support::has_program("curl", "curl", &["--version"]) {
        return;
    }

    let mut reader = Reader::new();
    if blocks.iter().any(|block| block.text.contains(" -pidfile server.pid &")) {
        // The page starts its own server, whose data is where a reader's would be.
        reader.run("unset KAPACITOR_DATA_DIR");
    } else {
        for block in blocks {
            if block.words.last().is_some_and(|word| word == "+kapacitor.conf") {
                reader.save(block);
            }
        }

        reader.must_print(
            "start",
            "touch kapacitor.conf; kapacitord -config kapacitor.conf -log-file server.log &",
            "",
        );

        reader.must_print(
            "start",
            "kapacitor list tasks",
            "ID Type Status Executing Databases and Retention Policies",
        );
    }
    for block in blocks {
        match &*block.words {
            [kind] if kind == "console" => reader.type_all(block),
            [_, name] if name != "+kapacitor.conf" => reader.save(block),
            _ => (),
        }
    }
}

pub struct Reader {
    shell: Child,
    printed: Receiver<String>,
    pub directory: tempfile::TempDir,
    /// What a page says, and what stands for it here.
    here: BTreeMap<&'static str, String>,
}

/// The shell prints it behind the output of each command.
const END: &str = "the command has ended";

impl Reader {
    pub fn new() -> Reader {
        let directory = tempfile::tempdir().expect("a directory");
        // A network of this page alone, so that a port that is free stays free.
        static PAGES: AtomicU32 = AtomicU32::new(0);

        let number = std::process::id().wrapping_mul(31).wrapping_add(PAGES.fetch_add(1, Relaxed));
        let net = format!("127.{}.{}.", 1 + number / 250 % 250, 1 + number % 250);
        let receiver = format!("http://{}/", receiver::http().0);
        let mut here = BTreeMap::from([
            ("localhost", format!("{net}1")),
            ("127.0.0.", net.clone()),
            ("https://", receiver.clone()),
            ("/tmp/", format!("{}/", directory.path().display())),
        ]);

        for port in ["8080", "9090", "9091", "9092"] {
            here.insert(port, test_support::free_port().to_string());
        }

        let url = format!("{net}1:{}", here["9092"]);
        std::fs::write(directory.path().join(".curlrc"), "silent\nshow-error\n").expect("written");
        let programs = client().parent().expect("a directory").display().to_string();
        let (host, port) = receiver::mail();

        let mut shell = Command::new("bash")
            .current_dir(directory.path())
            .env_clear()
            .env("PATH", format!("{programs}:/usr/local/bin:/usr/bin:/bin"))
            .env("HOME", directory.path())
            .envs([("USER", "ann"), ("KAPACITOR_DATA_DIR", "data")])
            .envs([("KAPACITOR_URL", format!("http://{url}")), ("KAPACITOR_HTTP_BIND_ADDRESS", url)])
            .envs([
                ("KAPACITOR_INFLUXDB_0_ENABLED", "false"),
                ("KAPACITOR_PAGERDUTY2_URL", receiver.as_str()),
            ])
            .envs([("KAPACITOR_SMTP_HOST", host), ("KAPACITOR_SMTP_PORT", port)])
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("bash starts");
        let output = BufReader::new(shell.stdout.take().expect("a pipe"));

        let (sender, printed) = channel();
        std::thread::spawn(move || {
            output.lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
        });

        let mut reader = Reader { shell, printed, directory, here };
        reader.run("exec 2>&1");
        reader
    }

    fn put_here(&self, text: &str) -> String {
        static THERE: LazyLock<Regex> = LazyLock::new(|| {
            Regex::new(r"localhost|127\.0\.0\.|https://|/tmp/|8080|909[012]").expect("a valid pattern")
        });
        THERE.replace_all(text, |found: &Captures<'_>| self.here[&found[0]].clone()).into_owned()
    }

    fn save(&self, block: &Block) {
        let name = block.words.last().expect("a name");
        let path = self.directory.path().join(name.trim_start_matches('+'));
        let before = if name.starts_with('+') {
            std::fs::read_to_string(&path).unwrap_or_default()
        } else {
            String::new()
        };
        std::fs::write(path, before + self.put_here(&block.text).as_str()).expect("written");
    }

    fn type_all(&mut self, block: &Block) {
        let text = self.put_here(&block.text);
        let commands = text.strip_prefix("$ ").unwrap_or_else(|| panic!("{}: no command", block.place));
        for command in commands.split("\n$ ") {
            let lines: Vec<&str> = command.lines().collect();
            let typed = 1 + lines[1..].iter().take_while(|line| line.starts_with("> ")).count();
            self.must_print(
                &block.place,
                &lines[..typed].join("\n").replace("\n> ", "\n"),
                &lines[typed..].join("\n"),
            );
        }
    }

    /// Types the command until it prints what it should, because alerts take their time.
    fn must_print(&mut self, place: &str, command: &str, expected: &str) {
        let begun = Instant::now();
        loop {
            let (printed, succeeded) = self.run(command);
            let printed = without_early_warnings(&printed);
            if fits(&timeless(expected), &timeless(&printed)) && (succeeded || !expected.is_empty()) {
                return;
            }

            let log = std::fs::read_to_string(self.directory.path().join("server.log")).unwrap_or_default();
            let log = &log[log.floor_char_boundary(log.len().saturating_sub(4000))..];
            assert!(
                begun.elapsed() < 3 * LIMIT,
                "{place}: {command}\nexpected:\n{expected}\nprinted:\n{printed}\n{log}"
            );
            std::thread::sleep(Duration::from_millis(50));
        }
    }

    /// Returns what the command prints, and whether it succeeds.
    pub fn run(&mut self, command: &str) -> (String, bool) {
        let stdin = self.shell.stdin.as_mut().expect("a pipe");
        // Otherwise the shell reports its exit among the output of a later command.
        let disown = if command.ends_with('&') { "\ndisown" } else { "" };
        writeln!(stdin, "{command}{disown}\nprintf '\\n%s %s\\n' '{END}' $?").expect("the shell reads");

        let mut printed = Vec::new();
        loop {
            // A failover is slow while all tests run concurrently.
            let line = self.printed.recv_timeout(4 * LIMIT);
            let line =
                line.unwrap_or_else(|_| panic!("{command}\ndoes not end, and has printed {printed:#?}"));
            if let Some(status) = line.strip_prefix(END) {
                return (printed.join("\n").trim_end().to_owned(), status == " 0");
            }
            printed.push(line);
        }
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        let group = libc::pid_t::try_from(self.shell.id()).expect("a process id");
        // SAFETY: a plain system call; the group is ours, and the shell in it has not been waited for.
        unsafe { libc::kill(-group, libc::SIGKILL) };
        let _ = self.shell.wait();
    }
}

/// Without times and ids, and with single spaces: columns are as wide as what is in them.
pub fn timeless(text: &str) -> String {
    static CHANGING: LazyLock<Regex> = LazyLock::new(|| {
        let date = r"\d{1,2} [A-Z][a-z]{2} \d\d \d\d:\d\d UTC";
        Regex::new(&format!(
            r"{date}|\b\d{{4}}-\d\d-\d\dT[\d:.]+Z|\b(\d+(\.\d+)?(ms|µs|s|m|h))+\b|\b[0-9a-f]{{8}}\b"
        ))
        .expect("a valid pattern")
    });
    let lines = text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "));
    lines.map(|line| CHANGING.replace_all(&line, "…").into_owned() + "\n").collect()
}
