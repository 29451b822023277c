//! Checks that relative links and anchors in Markdown files resolve, and that the documents named in source files exist.

use regex::Regex;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

/// Files whose `docs/` paths are test inputs rather than references.
const FIXTURES: [&str; 2] = ["node/tests/links.rs", "node/tests/repository.rs"];

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("node/ is in the repository")
}

fn regex(pattern: &str) -> Regex {
    Regex::new(pattern).expect("a valid pattern")
}

/// The tracked text files with their contents. Skips the test outside a Git checkout.
fn tracked_files() -> Vec<(PathBuf, String)> {
    if !root().join(".git").exists() {
        test_support::skip("not a Git checkout");
        return Vec::new();
    }

    // The checkout may belong to another user, as in a container.
    let arguments = ["-c", "safe.directory=*", "ls-files", "-z"];
    let output = Command::new("git").args(arguments).current_dir(root()).output().expect("git runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

    let names = String::from_utf8(output.stdout).expect("UTF-8 file names");
    let read = |name: &str| Some((PathBuf::from(name), fs::read_to_string(root().join(name)).ok()?));
    let files: Vec<_> = names.split_terminator('\0').filter_map(read).collect();
    assert!(files.iter().any(|(path, _)| path == Path::new("README.md")), "git does not list README.md");
    files
}

fn is_markdown(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "md")
}

/// The page with fenced and indented code blocks blanked out, so that line numbers are preserved.
fn prose(page: &str) -> String {
    let mut text = String::new();
    let mut fence = 0;
    let mut in_paragraph = false;
    for line in page.lines() {
        let backticks = line.trim_start().bytes().take_while(|&byte| byte == b'`').count();
        if fence > 0 {
            if backticks >= fence && backticks == line.trim().len() {
                fence = 0;
            }
        } else if backticks >= 3 {
            fence = backticks;
            in_paragraph = false;
        } else if in_paragraph || !line.starts_with("    ") {
            text += line;
            in_paragraph = !line.trim().is_empty();
        }
        text.push('\n');
    }
    text
}

/// The anchors that GitHub generates for the page's headings.
fn anchors(page: &str) -> BTreeSet<String> {
    static HEADING: LazyLock<Regex> = LazyLock::new(|| regex(r"(?m)^#{1,6} +(.+)$"));
    static OMITTED: LazyLock<Regex> = LazyLock::new(|| regex(r"\]\([^)]*\)|[^\w -]"));

    let mut anchors = BTreeSet::new();
    for heading in HEADING.captures_iter(&prose(page)) {
        let slug = OMITTED.replace_all(heading[1].trim(), "").to_lowercase().replace(' ', "-");
        let mut anchor = slug.clone();
        let mut repeats = 0;
        while !anchors.insert(anchor) {
            repeats += 1;
            anchor = format!("{slug}-{repeats}");
        }
    }
    anchors
}

/// The targets of the page's relative links and images, with their line numbers.
fn links(page: &str) -> Vec<(usize, String)> {
    // Code spans are matched only to skip the text in them.
    static LINK: LazyLock<Regex> =
        LazyLock::new(|| regex(r"``.*?``|`[^`]*`|\]\(([^)\s]+)[^)]*\)|(?m)^\[[^\]^]+\]: +(\S+)"));

    static ABSOLUTE: LazyLock<Regex> = LazyLock::new(|| regex("^[a-z]+:"));

    let mut links = Vec::new();
    let mut first_line = 1;

    // An unmatched backtick must not hide links in later paragraphs.
    for paragraph in prose(page).split_inclusive("\n\n") {
        let targets = LINK.captures_iter(paragraph).filter_map(|found| found.get(1).or(found.get(2)));
        for target in targets.filter(|target| !ABSOLUTE.is_match(target.as_str())) {
            let line = first_line + paragraph[..target.start()].matches('\n').count();
            links.push((line, target.as_str().to_owned()));
        }
        first_line += paragraph.matches('\n').count();
    }
    links
}

/// The paths under the repository's `docs/` that a source file mentions, with their line numbers.
fn mentions(source: &str) -> Vec<(usize, String)> {
    static PATH: LazyLock<Regex> =
        LazyLock::new(|| regex(r"(?:^|[^\w/.-]|\.\./)(docs/[\w./-]*[\w/](?:#[\w-]+)?)"));
    let in_line = |(index, line)| PATH.captures_iter(line).map(move |found| (index + 1, found[1].to_owned()));
    source.lines().enumerate().flat_map(in_line).collect()
}

/// Why `target`, as a link on the page at `page`, does not resolve.
fn problem(page: &Path, target: &str) -> Option<&'static str> {
    let (file, anchor) = target.split_once('#').unwrap_or((target, ""));
    let path = if file.is_empty() { page.to_owned() } else { page.with_file_name(file) };
    if !path.exists() {
        return Some("no such file");
    }
    let checked = !anchor.is_empty() && is_markdown(&path);
    (checked && !anchors(&fs::read_to_string(&path).expect("a readable page")).contains(anchor))
        .then_some("no such heading")
}

/// One report line for each target in `file` that does not resolve from `page`.
fn broken(file: &Path, page: &Path, targets: Vec<(usize, String)>) -> String {
    let report = |(line, target): (usize, String)| {
        problem(page, &target).map(|why| format!("{}:{line}: {target}: {why}\n", file.display()))
    };
    targets.into_iter().filter_map(report).collect()
}

#[test]
fn markdown_links_resolve() {
    let pages = tracked_files().into_iter().filter(|(path, _)| is_markdown(path));
    let report: String = pages.map(|(path, page)| broken(&path, &root().join(&path), links(&page))).collect();
    assert!(report.is_empty(), "\n{report}");
}

#[test]
fn mentioned_documents_exist() {
    let is_fixture = |path: &Path| FIXTURES.iter().any(|fixture| path == Path::new(fixture));
    let sources = tracked_files().into_iter().filter(|(path, _)| !is_markdown(path) && !is_fixture(path));
    let top = root().join("README.md");
    let report: String = sources.map(|(path, source)| broken(&path, &top, mentions(&source))).collect();
    assert!(report.is_empty(), "\n{report}");
}

#[test]
fn broken_links_are_reported() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let path = directory.path().join("page.md");
    let page = "# The `exec` handler: limits\n## Twice\n## Twice\n\
        [a](#the-exec-handler-limits) [b](page.md#twice-1) [c](https://example.com/gone) `[d](code.md)`\n\
        ```\n# Comment\n[e](fenced.md)\n```\n    [f](indented.md)\n\n\
        ![g](gone.png) [`h`](page.md#comment)\n\n[i]: gone.md\n";
    fs::write(&path, page).expect("the page is written");

    assert_eq!(
        broken(Path::new("page.md"), &path, links(page)),
        "page.md:11: gone.png: no such file\n\
         page.md:11: page.md#comment: no such heading\n\
         page.md:13: gone.md: no such file\n"
    );
}

#[test]
fn mentions_exclude_urls_and_punctuation() {
    let source = "// See docs/a.md.\nread(\"../../docs/b.md#c\"); // https://example.com/docs/d";
    assert_eq!(mentions(source), [(1, "docs/a.md".to_owned()), (2, "docs/b.md#c".to_owned())]);
}
