//! Reads `alertmanager.yml` with the files that it refers to, into one document that a cluster can store.

use crate::Secrets;
use files::{Document, Lines};
use routing::secrets::is_secret;
use routing::{Problem, Routes};
use serde_json::{Value, json};
use std::path::Path;

/// Reads and checks a routing file. `path` locates its templates and secrets. The error has one line for each problem.
pub fn read(text: &str, path: &Path, warnings: &mut Vec<String>) -> Result<Value, String> {
    read_with(text, path, Secrets::ReadFor(path), warnings)
}

pub fn read_with(
    text: &str,
    path: &Path,
    secrets: Secrets<'_>,
    warnings: &mut Vec<String>,
) -> Result<Value, String> {
    let (mut document, mut problems) = (document(text, warnings)?, Vec::new());
    let directory = path.parent().unwrap_or(Path::new(""));
    inline_secrets(&mut document, &mut Vec::new(), secrets, &mut problems);
    if let Some(Value::Array(entries)) = document.get_mut("templates") {
        *entries = inline_templates(entries, directory, &mut problems, warnings);
    }
    let (routes, mut found) = Routes::read(document);
    // The message names the template's own file and line.
    found
        .iter_mut()
        .filter(|one| one.path.first().is_some_and(|top| top == "templates"))
        .for_each(|one| one.path.truncate(1));
    let findings = super::check(&routes);
    problems.extend(found.into_iter().chain(findings.errors));
    warnings.extend(located(text, &findings.warnings));
    if problems.is_empty() { Ok(routes.document) } else { Err(located(text, &problems).join("\n")) }
}

/// Reads only what decides where alerts go, which needs no other file.
pub fn parse(text: &str) -> Result<Routes, String> {
    let mut document = document(text, &mut Vec::new())?;
    document["templates"] = Value::Null;
    let (routes, mut problems) = Routes::read(document);
    problems.retain(|one| one.path.first().is_some_and(|top| top == "route"));
    if problems.is_empty() { Ok(routes) } else { Err(located(text, &problems).join("\n")) }
}

fn document(text: &str, warnings: &mut Vec<String>) -> Result<Value, String> {
    let file = Document::from_yaml(text).map_err(|error| error.to_string())?;
    warnings.extend(file.warnings.iter().cloned());
    Ok(file.into_written())
}

fn located(text: &str, problems: &[Problem]) -> Vec<String> {
    let lines = if problems.is_empty() { Lines::default() } else { Lines::of(text) };
    let mut problems: Vec<_> = problems.iter().map(|problem| (lines.find(&problem.path), problem)).collect();
    problems.sort_by_key(|(line, _)| *line);
    let describe = |(line, problem): (Option<u64>, &Problem)| match line {
        Some(line) => format!("line {line}: {problem}"),
        None => problem.to_string(),
    };
    problems.into_iter().map(describe).collect()
}

/// Replaces `password_file` and `password_env` by `password`, and so on.
fn inline_secrets(
    value: &mut Value,
    path: &mut Vec<String>,
    secrets: Secrets<'_>,
    problems: &mut Vec<Problem>,
) {
    let list = path.iter().rev().nth(1).cloned().unwrap_or_default();
    let keys: Vec<String> = match &*value {
        Value::Array(items) => (0..items.len()).map(|at| at.to_string()).collect(),
        Value::Object(members) => members.keys().cloned().collect(),
        _ => return,
    };
    let holds_secrets = path.first().is_some_and(|top| top == "global" || top == "receivers");
    for key in keys {
        path.push(key.clone());
        let secret = key.strip_suffix("_file").or(key.strip_suffix("_env"));
        match (&mut *value, secret.filter(|secret| holds_secrets && is_secret(&list, secret))) {
            (Value::Object(members), Some(secret)) => {
                let reference = members.shift_remove(&key).unwrap_or_default();
                let reference = reference.as_str().unwrap_or_default();
                let text = if key.ends_with("_env") {
                    secrets.environment(reference)
                } else {
                    secrets.file(reference)
                };
                let text = text.unwrap_or_else(|message| {
                    problems.push(Problem { path: path.clone(), message });
                    routing::secrets::HIDDEN.to_owned()
                });
                members.insert(secret.to_owned(), text.into());
            }
            (Value::Object(members), None) => inline_secrets(&mut members[&key], path, secrets, problems),
            (items, _) => {
                inline_secrets(&mut items[key.parse::<usize>().unwrap_or_default()], path, secrets, problems)
            }
        }
        path.pop();
    }
}

/// Replaces each glob pattern by the names and texts of its files.
fn inline_templates(
    entries: &[Value],
    directory: &Path,
    problems: &mut Vec<Problem>,
    warnings: &mut Vec<String>,
) -> Vec<Value> {
    let mut inlined = Vec::new();
    for (at, entry) in entries.iter().enumerate() {
        let Some(pattern) = entry.as_str() else {
            inlined.push(entry.clone());
            continue;
        };
        let mut report =
            |message| problems.push(Problem { path: vec!["templates".to_owned(), at.to_string()], message });
        let whole = Path::new(&glob::Pattern::escape(&directory.to_string_lossy())).join(pattern);
        let found = glob::glob(&whole.to_string_lossy()).map_err(|error| report(error.to_string()));
        let before = inlined.len();
        for file in found.into_iter().flatten().flatten().filter(|file| file.is_file()) {
            match files::read_text(&file, files::BYTES_MAX) {
                Ok(text) => inlined.push(
                    json!({ "file": file.file_name().unwrap_or_default().to_string_lossy(), "text": text }),
                ),
                Err(error) => report(format!("cannot read {}: {error}", file.display())),
            }
        }
        if inlined.len() == before {
            warnings.push(format!("templates: no file matches {pattern}"));
        }
    }
    inlined
}
