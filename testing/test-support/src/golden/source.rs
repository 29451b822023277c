//! Finds in the source code what Rust cannot enumerate: serialized types, implementations of a trait, and the
//! constants of hand-written codecs. It relies on rustfmt's layout.

use crate::checkout::{package_directory, root};
use std::fs;
use std::path::{Path, PathBuf};

/// The types of constants that name a kind, a version or a key.
const TAG_TYPES: [&str; 5] = ["u8", "u16", "u32", "&[u8", "[u8;"];

/// The code of a file without its inline tests. A relative `path` starts at `crates/`.
pub(crate) fn read(path: &Path) -> String {
    let text = fs::read_to_string(root().join("crates").join(path));
    let text = text.unwrap_or_else(|error| panic!("cannot read {}: {error}", path.display()));
    text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default().to_owned()
}

/// The path and code of a module, such as `cluster::gossip`, and of all modules below it, except tests.
fn modules(module: &str) -> Vec<(String, String)> {
    let mut parts = module.split("::");
    let package = parts.next().unwrap_or_default().replace('_', "-");
    let directory = package_directory(&package).join("src").join(parts.collect::<PathBuf>());
    let file = if module.contains("::") { directory.with_extension("rs") } else { directory.join("lib.rs") };
    let code = read(&file);
    let mut found = Vec::new();
    let mut is_test = false;

    for line in code.lines() {
        let child = after_visibility(line).strip_prefix("mod ").and_then(|rest| rest.strip_suffix(';'));
        if let Some(child) = child.filter(|_| !is_test) {
            found.extend(modules(&format!("{module}::{}", child.trim_start_matches("r#"))));
        }
        is_test = line == "#[cfg(test)]";
    }

    found.push((module.to_owned(), code));
    found
}

fn after_visibility(line: &str) -> &str {
    let line = line.trim_start();
    line.strip_prefix("pub").and_then(|rest| rest.split_once(' ')).map_or(line, |(_, rest)| rest)
}

fn identifier(text: &str) -> &str {
    text.split(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap_or_default()
}

/// The path of a type as [`std::any::type_name`] gives it, without type arguments.
pub(crate) fn plain(type_name: &str) -> String {
    type_name.split('<').next().unwrap_or_default().replace("r#", "")
}

fn find(module: &str, names: impl Fn(&str) -> Vec<&str>) -> Vec<String> {
    let mut paths = Vec::new();
    for (module, code) in modules(module) {
        paths.extend(names(&code).into_iter().map(|name| format!("{module}::{name}")));
    }
    paths
}

/// Paths of the types in and below a module that derive `Deserialize`.
pub(crate) fn serialized_types(module: &str) -> Vec<String> {
    find(module, serialized)
}

pub(crate) fn serialized(code: &str) -> Vec<&str> {
    let derives = code.split("#[derive(").skip(1).filter_map(|rest| rest.split_once(")]"));
    let items = derives.filter(|(traits, _)| traits.contains("Deserialize")).filter_map(|(_, item)| {
        let mut lines = item.lines().map(after_visibility);
        lines.find_map(|line| line.strip_prefix("struct ").or(line.strip_prefix("enum ")))
    });
    items.map(identifier).collect()
}

/// Paths of the types in and below a module that implement a trait, assuming that they are defined beside it.
pub(crate) fn implementors(module: &str, of_trait: &str) -> Vec<String> {
    let marker = format!(" {of_trait} for ");
    find(module, |code| {
        let lines = code.lines().filter(|line| line.starts_with("impl"));
        lines.filter_map(|line| Some(identifier(line.split_once(&marker)?.1))).collect()
    })
}

/// Names and values of explicit enum discriminants, and of constants of the [`TAG_TYPES`] except limits.
pub(crate) fn constants(code: &str) -> Vec<(String, &str)> {
    let mut found = Vec::new();
    let mut in_enum = None;
    for line in code.lines().map(after_visibility) {
        if let Some(rest) = line.strip_prefix("enum ") {
            in_enum = Some(identifier(rest));
        } else if line == "}" {
            in_enum = None;
        }

        let Some((left, value)) = line.split_once(" = ").filter(|_| !line.starts_with("//")) else {
            continue;
        };
        let value = value.trim_end_matches([';', ',']);
        if let Some((name, declared_type)) =
            left.strip_prefix("const ").and_then(|rest| rest.split_once(": "))
        {
            let is_limit = name.ends_with("_MAX") || name.ends_with("_MIN");
            if !is_limit && TAG_TYPES.iter().any(|tag| declared_type.starts_with(tag)) {
                found.push((name.to_owned(), value));
            }
        } else if let Some(owner) = in_enum.filter(|_| left == identifier(left)) {
            found.push((format!("{owner}::{left}"), value));
        }
    }
    found
}
