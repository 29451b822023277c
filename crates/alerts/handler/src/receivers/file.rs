//! Reads `alertmanager.yml` with the files that it refers to, into one document that a cluster can store.

use crate::Secrets;
use files::{Document, Lines};
use routing::secrets::is_secret;
use routing::{Findings, Problem, Routes};
use serde_json::{Map, Value, json};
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
    let mut document = document(text, warnings)?;
    let mut of_secrets = Findings::default();
    let directory = path.parent().unwrap_or(Path::new(""));
    inline_secrets(&mut document, &mut Vec::new(), secrets, &mut of_secrets);
    warnings.extend(located(text, &of_secrets.warnings));
    let mut problems = of_secrets.errors;

    if let Some(Value::Array(entries)) = document.get_mut("templates") {
        *entries = inline_templates(entries, directory, &mut problems, warnings);
    }

    let (routes, mut found) = Routes::read(document);
    // The message names the template's own file and line.
    for problem in &mut found.errors {
        if problem.path.first().is_some_and(|top| top == "templates") {
            problem.path.truncate(1);
        }
    }

    let findings = super::check(&routes, found);
    problems.extend(findings.errors);
    warnings.extend(located(text, &findings.warnings));
    if problems.is_empty() { Ok(routes.document) } else { Err(located(text, &problems).join("\n")) }
}

/// Reads only what decides where alerts go, which needs no other file.
pub fn parse(text: &str) -> Result<Routes, String> {
    let mut document = document(text, &mut Vec::new())?;
    document["templates"] = Value::Null;
    let (routes, Findings { errors: mut problems, .. }) = Routes::read(document);
    problems.retain(|problem| problem.path.first().is_some_and(|top| top == "route"));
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

/// Settings that are not secrets, but may come from files too.
const READ_FROM_FILES: [&str; 2] = ["chat_id", "username"];

/// Replaces `password_file` and `password_env` by `password`, and so on.
fn inline_secrets(value: &mut Value, path: &mut Vec<String>, secrets: Secrets<'_>, findings: &mut Findings) {
    let children: Vec<(String, &mut Value)> = match value {
        Value::Array(items) => {
            items.iter_mut().enumerate().map(|(at, item)| (at.to_string(), item)).collect()
        }
        Value::Object(fields) => {
            if path.first().is_some_and(|top| top == "global" || top == "receivers") {
                resolve_references(fields, path, secrets, findings);
            }
            fields.iter_mut().map(|(key, field)| (key.clone(), field)).collect()
        }
        _ => return,
    };

    for (key, child) in children {
        path.push(key);
        inline_secrets(child, path, secrets, findings);
        path.pop();
    }
}

fn resolve_references(
    fields: &mut Map<String, Value>,
    path: &[String],
    secrets: Secrets<'_>,
    findings: &mut Findings,
) {
    let Findings { errors, warnings } = findings;
    let list = path.iter().rev().find(|key| key.parse::<usize>().is_err()).map_or("", String::as_str);
    let mut resolve = |key: &str, reference: &str| {
        let text =
            if key.ends_with("_env") { secrets.environment(reference) } else { secrets.file(reference) };
        Value::from(text.unwrap_or_else(|message| {
            errors.push(Problem { path: [path, &[key.to_owned()]].concat(), message });
            routing::secrets::HIDDEN.to_owned()
        }))
    };

    for key in fields.keys().cloned().collect::<Vec<_>>() {
        let Some(setting) = key.strip_suffix("_file").or(key.strip_suffix("_env")) else { continue };
        let is_plain =
            READ_FROM_FILES.contains(&setting) && ["telegram_configs", "basic_auth"].contains(&list);

        // Members read the files of TLS themselves, so that certificates can be renewed.
        if is_plain || (is_secret(list, setting) && !list.ends_with("tls_config")) {
            let reference = fields.shift_remove(&key).unwrap_or_default();
            if let Some(reference) = reference.as_str().filter(|reference| !reference.is_empty()) {
                let replaced = fields.insert(setting.to_owned(), resolve(&key, reference));
                if replaced.is_some_and(|value| !value.is_null() && value != "") {
                    let message = format!("ignored: {key} replaces it");
                    warnings.push(Problem { path: [path, &[setting.to_owned()]].concat(), message });
                }
            }
        }
    }

    if path.iter().rev().nth(1).is_some_and(|key| key == "http_headers")
        && let Some(Value::Array(files)) = fields.shift_remove("files")
        && let Value::Array(values) = fields.entry("secrets").or_insert(json!([]))
    {
        values.extend(files.iter().map(|file| resolve("files", file.as_str().unwrap_or_default())));
    }
}

/// Replaces each glob pattern by the names and contents of its files.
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
