//! Checks the YAML and JSON files that define handlers, tasks, the routing tree, tables, silences and Prometheus rules.

use crate::definition::{Definition, rules};
use crate::vars::{self, Format};
use config::load_dir::Kind;
use files::Document;
use handler::Secrets;
use ide::Severity;
use offline::Script;
use std::path::Path;

pub(super) struct Finding {
    pub severity: Severity,
    pub message: String,
}

/// The findings in a file. A file that was found in a directory (`is_named` is false) may belong to another program, so it
/// is checked only if it has the keys of a definition.
pub(super) fn findings(path: &str, text: &str, is_named: bool) -> Vec<Finding> {
    let finding = |severity, message| Finding { severity, message };
    if config::rule_file::is_rule_file(text) {
        return rule_file_findings(text, is_named);
    }

    let is_csv = Format::of(path).is_none();
    let document = if is_csv { Ok(Document::default()) } else { Document::from_yaml(text) };
    let file = match document {
        Ok(file) => file,
        Err(error) => return Vec::from_iter(is_named.then(|| finding(Severity::Error, error.to_string()))),
    };

    let has = |name: &str| file.values.keys().any(|key| key.eq_ignore_ascii_case(name));
    let is_handler = has("topic") && has("kind");
    let table_or_silence = crate::definition::files::by_directory(path, text)
        .filter(|file| matches!(file.kind, Kind::Table | Kind::Silence) && !is_handler);

    // Without an ID, `topic` and `kind` may be the keys of another program.
    let mut is_certain = is_named || has("template-id") || has("id");
    let mut warnings = Vec::new();
    let mut of_template = Vec::new();

    let checked = if has("template-id") {
        let script = Script::of_task(path, text, |file| files::read_given(file));
        of_template = script.map(|script| script.var_warnings()).unwrap_or_else(|why| vec![why]);
        match vars::read_task_file(text, Format::Yaml) {
            Ok(task) => {
                warnings = task.warnings;
                Ok(())
            }
            Err(error) => Err(error),
        }
    } else if has("route") && has("receivers") && !is_handler {
        is_certain = is_named;
        handler::alertmanager::read_with(text, Path::new(path), Secrets::Hidden, &mut warnings).map(drop)
    } else if let Some(file) = table_or_silence {
        is_certain = is_named;
        Definition::read(&file, &mut warnings).map(drop)
    } else if is_named || is_handler {
        check_handler(handler::definition::read(file), &mut warnings)
    } else {
        Ok(())
    };

    let severity = if is_certain { Severity::Error } else { Severity::Warning };
    let errors = checked.err().into_iter().map(|error| finding(severity, error));
    let warnings = warnings.into_iter().chain(of_template).map(|warning| finding(Severity::Warning, warning));
    errors.chain(warnings).collect()
}

/// In a directory, an error is only a warning: the file may be meant for another ruler, or be a template of Helm.
fn rule_file_findings(text: &str, is_named: bool) -> Vec<Finding> {
    let finding = |severity, message| Finding { severity, message };
    match config::rule_file::read(text) {
        Ok(file) => rules::expression_warnings(&file)
            .into_iter()
            .map(|message| finding(Severity::Warning, message))
            .collect(),
        Err(why) => vec![finding(if is_named { Severity::Error } else { Severity::Warning }, why)],
    }
}

fn check_handler(mut file: Document, warnings: &mut Vec<String>) -> Result<(), String> {
    handler::definition::resolve_secrets(&mut file, Secrets::Hidden)?;
    let (_, spec) = handler::definition::spec(&file)?;
    spec.check().map_err(|error| error.to_string())?;
    let spec_warnings = handler::definition::warnings(&spec);
    warnings.extend(file.warnings);
    warnings.extend(spec_warnings);
    Ok(())
}
