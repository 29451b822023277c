//! Reads the file that defines a task from a template, with the template and the tables next to it in a load directory.

use crate::{Script, WatchList, library, rows};
use config::load_dir::File;
use files::Document;
use serde_json::Value;
use std::io;
use std::path::{Path, PathBuf};

impl Script {
    /// Reads a task's file. Its template is `../templates/ID.tick`, `ID.tick` beside it, or else that of the library.
    pub fn of_task(
        path: &str,
        text: &str,
        read: impl Fn(&str) -> io::Result<String>,
    ) -> Result<Script, String> {
        let wrong = |why: &str| format!("cannot use {path}: {why}");
        let file =
            config::task_file::read(Document::from_yaml(text).map_err(|error| wrong(&error.to_string()))?);
        let field = |name: &str| {
            let found = file.values.iter().find(|(key, _)| key.eq_ignore_ascii_case(name));
            found.map_or(&Value::Null, |(_, value)| value)
        };
        let template = field("template-id").as_str().ok_or_else(|| wrong("it has no template-id"))?;

        let directory = Path::new(path).parent().unwrap_or(Path::new(""));
        let places = [directory.join("../templates"), directory.to_owned()];
        let found =
            places.iter().map(|place| place.join(format!("{template}.tick"))).find(|file| file.is_file());

        let script = match (found, library::template(template)) {
            (Some(file), _) => {
                let path = file.display().to_string();
                let text = read(&path).map_err(|error| format!("cannot read {path}: {error}"))?;
                Script { path, text, ..Script::default() }
            }
            (None, Some(text)) => {
                Script { path: format!("{template}.tick"), text: text.to_owned(), ..Script::default() }
            }
            (None, None) => {
                return Err(format!(
                    "neither templates/ nor the library has the template {template} of {path}"
                ));
            }
        };

        let pair = |pair: &Value| Some((pair["db"].as_str()?.to_owned(), pair["rp"].as_str()?.to_owned()));
        let stem = Path::new(path).file_stem().and_then(|stem| stem.to_str());
        Ok(Script {
            task: field("id").as_str().or(stem).map(str::to_owned),
            vars: field("vars")
                .as_object()
                .into_iter()
                .flatten()
                .map(|(name, var)| (name.clone(), var.clone()))
                .collect(),
            dbrps: field("dbrps").as_array().into_iter().flatten().filter_map(pair).collect(),
            tables: tables_beside(path),
            ..script
        })
    }

    /// Warns about the variables of a task: values that the script does not declare, and those with which it does not compile.
    pub fn var_warnings(&self) -> Vec<String> {
        let undeclared = catalog::vars::undeclared(&self.text, self.vars.keys());
        // User-defined functions are unknown here.
        let is_checked = undeclared.is_empty() && !self.text.contains('@');
        let error = is_checked.then(|| self.prepare(&WatchList::default()).err()).flatten();
        undeclared.into_iter().chain(error.map(|error| error.to_string())).collect()
    }
}

/// The directory `tables` of the load directory, if this is a file in its `tasks`.
pub(crate) fn tables_beside(path: &str) -> Option<PathBuf> {
    let directory = std::path::absolute(path).ok()?.parent()?.to_owned();
    (directory.file_name()? == "tasks").then(|| directory.with_file_name("tables"))
}

/// The rows of a table in that directory. `None` if it has no such file.
pub(crate) fn table(directory: &Path, name: &str) -> Result<Option<Value>, String> {
    let is_table = |path: &PathBuf| {
        let file =
            File::new(&format!("tables/{}", path.file_name().unwrap_or_default().display()), String::new());
        file.is_some_and(|file| file.stem == name)
    };

    let all = std::fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path());
    let Some(file) = all.filter(is_table).min() else { return Ok(None) };
    let text = files::read_text(&file, files::BYTES_MAX).map_err(|error| error.to_string());
    let rows = text.and_then(|text| rows::read(&file, &text, &mut Vec::new()));
    rows.map(|rows| Some(rows.into())).map_err(|why| format!("cannot use {}: {why}", file.display()))
}
