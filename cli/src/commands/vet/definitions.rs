//! Checks the YAML and JSON files that define handlers and tasks.

use crate::vars::{self, Format};
use files::Document;
use ide::Severity;

/// The findings in a file. A file that was found in a directory (`is_named` is false) may belong to another program, so it
/// is checked only if it has the keys of a definition.
pub(super) fn findings(text: &str, is_named: bool) -> Vec<(Severity, String)> {
    let file = match Document::from_yaml(text) {
        Ok(file) => file,
        Err(error) => return Vec::from_iter(is_named.then(|| (Severity::Error, error.to_string()))),
    };
    let has = |name: &str| file.values.keys().any(|key| key.eq_ignore_ascii_case(name));
    // Without an ID, `topic` and `kind` may be the keys of another program.
    let is_definition = is_named || has("template-id") || has("id");
    let checked = if has("template-id") {
        vars::read_task_file(text, Format::Yaml).map(|task| task.warnings)
    } else if is_named || has("topic") && has("kind") {
        check_handler(handler::definition::read(file))
    } else {
        Ok(Vec::new())
    };
    match checked {
        Ok(warnings) => warnings.into_iter().map(|warning| (Severity::Warning, warning)).collect(),
        Err(error) if is_definition => vec![(Severity::Error, error)],
        Err(error) => vec![(Severity::Warning, error)],
    }
}

fn check_handler(file: Document) -> Result<Vec<String>, String> {
    let (_, spec) = handler::definition::spec(&file)?;
    spec.check().map_err(|error| error.to_string())?;
    Ok([file.warnings, handler::definition::warnings(&spec)].concat())
}
