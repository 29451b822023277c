//! The task files of a set, with what the user has changed in the installed tasks.

use crate::definition::{Definition, plain, server, write_yaml};
use crate::session::{Failure, Session};
use config::load_dir::{File, Kind};
use offline::library::{SUPERSEDED, Set};
use serde_json::{Map, Value, json};

/// An empty `dbrp` leaves installed tasks with theirs.
pub(super) fn tasks(session: &mut Session<'_>, set: &Set, dbrp: &str) -> Result<Vec<File>, Failure> {
    let found = set.tasks.iter().map(|(id, _)| server::find(&session.client, Kind::Task, id));
    let installed: Vec<_> =
        found.map(|task| Ok(task?.map(|task| task.request))).collect::<Result<_, Failure>>()?;
    let given = match dbrp {
        "" => None,
        dbrp => Some(json!([crate::dbrp::parse(dbrp).map_err(|why| Failure::Arguments(why.to_string()))?])),
    };

    let usual = json!([{"db": set.database, "rp": "autogen"}]);
    let of_set = installed.iter().flatten().find_map(|task| task.get("dbrps")).unwrap_or(&usual);

    let mut files = Vec::new();
    for ((id, text), installed) in set.tasks.iter().zip(&installed) {
        let Some(file) = File::new(&format!("tasks/{id}.yaml"), (*text).to_owned()) else { continue };
        let mut task = Definition::read(&file, &mut Vec::new()).map_err(Failure::Failed)?.request;
        if let Some(installed) = installed {
            let template = installed.get("template-id").unwrap_or(&Value::Null);
            if *template != task["template-id"] && !is_superseded(id, "template-id", template) {
                writeln!(session.err, "{id} is left as it is: it does not use the library's template")?;
                continue;
            }

            keep_overrides(id, &mut task, installed);
            if *template != task["template-id"]
                && let Some(name) = undeclared_variable(&task)
            {
                writeln!(
                    session.err,
                    "{id} is left as it is: you have set {name}, which its new template lacks"
                )?;
                continue;
            }
        }

        let own = installed.as_ref().and_then(|installed| installed.get("dbrps"));
        task.insert("dbrps".to_owned(), given.as_ref().or(own).unwrap_or(of_set).clone());
        files.push(File { text: write_yaml(&task.into()), ..file });
    }
    Ok(files)
}

fn keep_overrides(id: &str, task: &mut Map<String, Value>, installed: &Map<String, Value>) {
    for (name, var) in installed.get("vars").and_then(Value::as_object).into_iter().flatten() {
        if !is_superseded(id, name, &plain(var)["value"]) {
            task.entry("vars").or_insert(json!({}))[name] = var.clone();
        }
    }
}

fn undeclared_variable(task: &Map<String, Value>) -> Option<&String> {
    let program = tick::parse(offline::library::template(task.get("template-id")?.as_str()?)?).ok()?;
    let declared = tick::declared_vars(&program);
    task.get("vars")?.as_object()?.keys().find(|name| declared.iter().all(|var| var.name.name != **name))
}

fn is_superseded(id: &str, name: &str, value: &Value) -> bool {
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    SUPERSEDED.contains(&(id, name, &text))
}
