//! The files that `-f` names.

use crate::surroundings::Surroundings;
use crate::vars::{self, Format};
use config::load_dir::{self, File};
use serde_json::Value;
use std::path::{self, Path};

/// Reads a directory with the layout of the load directory, one file of such a directory, or the output of `export`.
/// A lone dash stands for standard input. Adds the files that are skipped to `ignored`, each with the reason.
pub fn read(
    given: &str,
    surroundings: &Surroundings,
    has_store: bool,
    ignored: &mut Vec<(String, String)>,
) -> Result<Vec<File>, String> {
    if given == "-" {
        return printed(&surroundings.read_input().map_err(|error| error.to_string())?);
    }

    let place = Path::new(given);
    if place.is_dir() {
        let contents = load_dir::read(place, has_store)?;
        if let Some((file, error)) = contents.unreadable.first() {
            return Err(format!("cannot read {file}: {error}"));
        }
        ignored.extend(
            contents.ignored.into_iter().map(|(path, why)| (place.join(path).display().to_string(), why)),
        );
        let below = |file: File| File { path: place.join(&file.path).display().to_string(), ..file };
        return Ok(contents.files.into_iter().map(below).collect());
    }

    let text = load_dir::text(place)?.ok_or("it is neither a file nor a directory")?;
    match by_directory(given, &text) {
        Some(file) => Ok(Vec::from_iter(Some(file).filter(|file| !file.is_rule_test()))),
        None if files::extension(given) == "flux" => Err("it must be in a tasks directory".to_owned()),
        None if files::extension(given) == "tick" => {
            Err("it must be in a tasks or templates directory".to_owned())
        }
        None => printed(&text),
    }
}

/// A file whose directory determines what it defines. `None` if a load directory has no such file.
pub fn by_directory(path: &str, text: &str) -> Option<File> {
    let whole = path::absolute(path).ok()?;
    let directory = whole.parent()?.file_name()?;
    let name = whole.file_name()?;
    let file = File::new(&format!("{}/{}", directory.display(), name.display()), text.to_owned())?;
    Some(File { path: path.to_owned(), ..file })
}

/// Reads an object with the text of each file under its path.
fn printed(text: &str) -> Result<Vec<File>, String> {
    let files = vars::read_document(text, Format::Yaml)?.values.into_iter().map(|(path, content)| {
        // The content of a YAML file may be inlined as a mapping, because JSON is YAML as well.
        let text = if let Value::String(text) = content { text } else { content.to_string() };
        File::new(&path, text).ok_or_else(|| {
            format!("{path:?} is not a valid path in a load directory, such as tasks/cpu.tick or handlers/chat.yaml")
        })
    });
    files.collect()
}
