//! Reads `alertmanager.yml` with the files that it refers to, into one document that a cluster can store.

use crate::Secrets;
use files::{Document, Lines};
use routing::secret_files::{self, SecretFiles};
use routing::secrets::{COMPANIONS, is_secret, pointer};
use routing::{Findings, Problem, Routes};
use serde_json::{Map, Value, json};
use std::path::Path;

/// Reads and checks a routing file. `path` locates its templates and secrets, whose files the document
/// [records](secret_files). The error has one line for each problem.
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
    let mut inliner = Inliner { secrets, findings: Findings::default(), files: SecretFiles::new() };
    let directory = path.parent().unwrap_or(Path::new(""));
    inliner.inline_secrets(&mut document, &mut Vec::new());
    secret_files::put(&mut document, inliner.files);
    warnings.extend(located(text, &inliner.findings.warnings));
    let mut problems = inliner.findings.errors;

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

/// Replaces `password_file` and `password_env` by `password`, and so on.
struct Inliner<'a> {
    secrets: Secrets<'a>,
    findings: Findings,
    /// The files that were read.
    files: SecretFiles,
}

impl Inliner<'_> {
    fn inline_secrets(&mut self, value: &mut Value, path: &mut Vec<String>) {
        let children: Vec<(String, &mut Value)> = match value {
            Value::Array(items) => {
                items.iter_mut().enumerate().map(|(at, item)| (at.to_string(), item)).collect()
            }
            Value::Object(fields) => {
                if path.first().is_some_and(|top| top == "global" || top == "receivers") {
                    self.inline_settings(fields, path);
                    self.inline_header(fields, path);
                }
                fields.iter_mut().map(|(key, field)| (key.clone(), field)).collect()
            }
            _ => return,
        };

        for (key, child) in children {
            path.push(key);
            self.inline_secrets(child, path);
            path.pop();
        }
    }

    fn inline_settings(&mut self, fields: &mut Map<String, Value>, path: &[String]) {
        let list = path.iter().rev().find(|key| key.parse::<usize>().is_err()).map_or("", String::as_str);
        for key in fields.keys().cloned().collect::<Vec<_>>() {
            let Some(setting) = key.strip_suffix("_file").or(key.strip_suffix("_env")) else { continue };
            let is_companion =
                COMPANIONS.contains(&setting) && ["telegram_configs", "basic_auth"].contains(&list);
            // Only members read the files of TLS.
            let is_uploaded = is_companion || (is_secret(list, setting) && !list.ends_with("tls_config"));
            if !is_uploaded {
                continue;
            }

            let reference = fields.shift_remove(&key).unwrap_or_default();
            let Some(reference) = reference.as_str().filter(|reference| !reference.is_empty()) else {
                continue;
            };
            let place = below(path, &[setting]);
            let secret = self.resolve(below(path, &[&key]), reference, &place);
            if fields.insert(setting.to_owned(), secret).is_some_and(|value| !value.is_null() && value != "")
            {
                self.findings
                    .warnings
                    .push(Problem { path: place, message: format!("ignored: {key} replaces it") });
            }
        }
    }

    /// Appends the content of a header's `files` to its `secrets`.
    fn inline_header(&mut self, fields: &mut Map<String, Value>, path: &[String]) {
        if path.iter().rev().nth(1).is_some_and(|key| key == "http_headers")
            && let Some(Value::Array(files)) = fields.shift_remove("files")
            && let Value::Array(values) = fields.entry("secrets").or_insert(json!([]))
        {
            for file in files {
                let place = below(path, &["secrets", &values.len().to_string()]);
                values.push(self.resolve(below(path, &["files"]), file.as_str().unwrap_or_default(), &place));
            }
        }
    }

    /// The secret that the key at `path` refers to. `place` is where the document will have it.
    fn resolve(&mut self, path: Vec<String>, reference: &str, place: &[String]) -> Value {
        let text = if path.last().is_some_and(|key| key.ends_with("_env")) {
            self.files.remove(&pointer(place));
            self.secrets.environment(reference)
        } else {
            // Symbolic links stay unresolved, because Kubernetes rotates a secret by replacing one.
            let file = self.secrets.locate(reference).and_then(|file| std::path::absolute(file).ok());
            self.files.extend(file.map(|file| (pointer(place), file.to_string_lossy().into_owned())));
            self.secrets.file(reference)
        };

        Value::from(text.unwrap_or_else(|message| {
            self.findings.errors.push(Problem { path, message });
            routing::secrets::HIDDEN.to_owned()
        }))
    }
}

fn below(path: &[String], keys: &[&str]) -> Vec<String> {
    path.iter().cloned().chain(keys.iter().map(|key| (*key).to_owned())).collect()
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
