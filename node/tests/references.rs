//! Generates the pages in `docs/reference/` and checks that they are current. `FARAD_WRITE_MANUAL=1` writes them.
//!
//! `references/PAGE.md.in` has the prose of a page. Each `<% directive arguments %>` in it is replaced with what the
//! code says. Descriptions come from the code, or from `references/descriptions.toml` where the code has none.

mod cli;
mod configuration;
mod lambdas;
mod limits;
mod metrics;
mod routes;
mod templates;

use crate::surface::source;

/// Expands the template of a page, and compares the result with the page. `directive` gets a name and its arguments.
fn check(name: &str, mut directive: impl FnMut(&str, &str) -> String) {
    let template = format!("node/tests/references/{name}.md.in");
    let text = source::read(&template);
    let mut parts = text.split("<% ");
    let mut page = format!("<!-- Generated from {template} and the code. Do not edit. -->\n\n");
    page.push_str(parts.next().unwrap_or_default());

    for part in parts {
        let (call, prose) = part.split_once(" %>").expect("the end of a directive");
        let (name, arguments) = call.split_once(' ').unwrap_or((call, ""));
        page.push_str(directive(name, arguments).trim_end());
        page.push_str(prose);
    }

    let path = format!("docs/reference/{name}.md");
    if std::env::var_os("FARAD_WRITE_MANUAL").is_some() {
        return std::fs::write(source::path(&path), page).expect("written");
    }

    let written = source::read(&path);
    let diff = similar::TextDiff::from_lines(&written, &page);
    assert!(
        written == page,
        "{path} is out of date:\n{}\nRun: cargo build --workspace --bins && \
         FARAD_WRITE_MANUAL=1 cargo test --workspace --test node references::",
        diff.unified_diff().context_radius(0)
    );
}

/// A Markdown table. The first cell of a row names a thing and the last one describes it.
fn table<const N: usize>(header: [&str; N], rows: impl IntoIterator<Item = [String; N]>) -> String {
    let mut text = format!("| {} |\n|{}\n", header.join(" | "), "---|".repeat(N));
    let empty = text.len();
    for row in rows {
        assert!(!row[N - 1].trim().is_empty(), "{} has no description", row[0]);
        text.push_str(&format!("| {} |\n", row.map(|cell| cell.replace('|', "\\|")).join(" | ")));
    }
    assert!(text.len() > empty, "nothing was found for the table {header:?}");
    text
}

/// Formats names as code, separated by commas.
fn code_list(names: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    names.into_iter().map(|name| format!("`{}`", name.as_ref())).collect::<Vec<_>>().join(", ")
}

/// The entries of a section of `descriptions.toml`, which must have exactly these names.
fn descriptions(section: &str, names: &[String]) -> Vec<String> {
    let file = "node/tests/references/descriptions.toml";
    let mut all: toml::Table = source::read(file).parse().expect("valid TOML");
    let mut entries = all.remove(section).and_then(|entries| entries.as_table().cloned()).unwrap_or_default();
    let describe = |name: &String| match entries.remove(name) {
        Some(toml::Value::String(description)) => description,
        _ => panic!("{name} has no description: add it to [{section}] in {file}"),
    };
    let found = names.iter().map(describe).collect();
    assert!(entries.is_empty(), "[{section}] in {file} describes what the code does not have:\n{entries}");
    found
}

#[test]
#[should_panic(expected = "`new` has no description")]
fn a_row_without_a_description_fails() {
    table(["Name", "Description"], [["`new`".to_owned(), " ".to_owned()]]);
}

#[test]
#[should_panic(expected = "NEW_VARIABLE has no description")]
fn a_name_without_a_description_fails() {
    descriptions("environment", &["NEW_VARIABLE".to_owned()]);
}
