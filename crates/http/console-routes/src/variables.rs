//! Applies the variables that the form of a task has changed.

use api::var_json;
use catalog::Task;
use console_pages::url::Query;
use console_pages::variable::{self, Variable};
use std::cmp::Reverse;

/// The variables of a script, with the values of a task.
pub fn of(task: &Task, script: &str) -> Vec<Variable> {
    variable::all(script, &catalog::vars::values(&task.vars).unwrap_or_default())
}

/// The task with another script and the changed variables. A value that the task's own script gives is changed there, so that
/// the script stays true. The error is for the reader.
pub fn apply(task: &Task, script: &str, form: &Query) -> Result<Task, String> {
    let mut changed = Task { script: script.to_owned(), ..task.clone() };
    let current = of(task, script);
    let mut edits = Vec::new();
    for saved in of(task, &task.script) {
        let Some(value) = saved.changed(form)? else { continue };
        if task.template_id.is_some() || task.vars.contains_key(&saved.name) {
            changed.vars.extend(var_json::of_value(&value).map(|var| (saved.name, var)));
            continue;
        }
        let default = current
            .iter()
            .find(|variable| variable.name == saved.name)
            .and_then(|variable| variable.default.clone());
        let lost = || format!("The changed script has an error, or no plain value for {}.", saved.name);
        edits.push((default.ok_or_else(lost)?, variable::literal(&value)));
    }

    edits.sort_by_key(|(place, _)| Reverse(place.start));
    for (place, literal) in edits {
        changed.script.replace_range(place, &literal);
    }
    Ok(changed)
}
