//! Checks that sibling modules do not depend on each other in a cycle, at any level of a crate's module tree.
//!
//! A module and its children are one unit towards its siblings. A child may use what its parent defines. A name
//! that a parent only imports or re-exports counts as a use of the module that it comes from. Glob imports are not
//! expanded, and test code is ignored.

use crate::repository::{none, read, skip_item};
use std::collections::{BTreeMap, BTreeSet};
use test_support::checkout::{package_directories, package_directory};

/// The crates whose modules still form cycles. The test checks all others in `crates/`.
const WITH_CYCLES: [&str; 6] = ["config", "lambda", "model", "offline", "template", "tick"];

/// The segments of a path. The path of a module is relative to the crate root.
type Segments = Vec<String>;

#[derive(Default)]
struct Module {
    file: String,
    /// The paths in its code, with `use` groups expanded.
    paths: Vec<Segments>,
    /// The path of each name that it imports.
    imports: BTreeMap<String, Segments>,
}

type Modules = BTreeMap<Segments, Module>;

/// The length of the comment, string or character literal with which `code` starts.
fn skipped_len(code: &str) -> Option<usize> {
    let through =
        |from: usize, end: &str| code[from..].find(end).map_or(code.len(), |at| from + at + end.len());
    let raw = code.strip_prefix("br").or(code.strip_prefix('r'));
    if let Some((hashes, text)) = raw.and_then(|rest| rest.split_once('"'))
        && hashes.bytes().all(|byte| byte == b'#')
    {
        return Some(through(code.len() - text.len(), &format!("\"{hashes}")));
    }

    let mut chars = code.chars();
    match (chars.next()?, chars.next()?, chars.next()) {
        ('/', '/', _) => Some(through(2, "\n")),
        ('/', '*', _) => Some(through(2, "*/")),
        ('\'', '\\', _) => Some(through(3, "'")),
        ('\'', c, Some('\'')) => Some(c.len_utf8() + 2),
        ('"', ..) => {
            let mut at = 1;
            while *code.as_bytes().get(at)? != b'"' {
                at += if code.as_bytes()[at] == b'\\' { 2 } else { 1 };
            }
            Some(at + 1)
        }
        _ => None,
    }
}

/// The words and punctuation of a source file, without tests, comments and literals.
fn tokens(text: &str) -> Vec<String> {
    let mut code = String::new();
    let mut lines = text.lines();
    while let Some(line) = lines.next() {
        if line.trim() == "#[cfg(test)]" {
            skip_item(line, &mut lines);
        } else {
            code.extend([line, "\n"]);
        }
    }

    let mut tokens = Vec::new();
    let mut rest = code.trim_start();
    while let Some(first) = rest.chars().next() {
        let len = skipped_len(rest).unwrap_or_else(|| {
            rest = rest.trim_prefix("r#");
            let word = rest.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(rest.len());
            let len = if rest.starts_with("::") { 2 } else { word.max(first.len_utf8()) };
            tokens.push(rest[..len].to_owned());
            len
        });
        rest = rest[len..].trim_start();
    }
    tokens
}

/// Consumes a path or a `use` tree below `path`. Returns each complete path with the name that it would import.
fn use_tree(tokens: &mut &[String], mut path: Segments) -> Vec<(String, Segments)> {
    let mut found = Vec::new();
    while let Some(token) = tokens.split_off_first() {
        if token == "{" {
            while tokens.first().is_some_and(|next| next != "}") {
                found.extend(use_tree(tokens, path.clone()));
                *tokens = tokens.strip_prefix(&[",".to_owned()]).unwrap_or(tokens);
            }
            tokens.split_off_first();
            break;
        }

        if token != "self" || path.is_empty() {
            path.push(token.clone());
        }

        match *tokens {
            [next, rest @ ..] if next == "::" => *tokens = rest,
            [next, alias, rest @ ..] if next == "as" => {
                *tokens = rest;
                return vec![(alias.clone(), path)];
            }
            _ => return vec![(path[path.len() - 1].clone(), path)],
        }
    }
    found
}

/// Adds a module and the modules that it declares. An inline module counts as a part of its file.
fn load(name: &[String], source: &dyn Fn(&str) -> String, modules: &mut Modules) {
    let file = if name.is_empty() { "lib.rs".to_owned() } else { format!("{}.rs", name.join("/")) };
    let tokens = tokens(&source(&file));
    let mut module = Module { file, ..Module::default() };
    let mut rest = &tokens[..];
    while let [first, second, tail @ ..] = rest {
        let is_use = first == "use";
        if first == "mod" && tail.first().is_some_and(|end| end == ";") {
            load(&[name, std::slice::from_ref(second)].concat(), source, modules);
        }
        if is_use || second != "::" {
            rest = &rest[1..];
        }

        if is_use || second == "::" {
            for (alias, path) in use_tree(&mut rest, Vec::new()) {
                module.imports.extend(is_use.then(|| (alias, path.clone())));
                module.paths.push(path);
            }
        }
    }

    modules.insert(name.to_vec(), module);
}

/// The module to which `path`, written in `scope`, leads `user`. Follows the imports of `user` and its ancestors.
fn resolve(modules: &Modules, user: &[String], scope: &[String], path: &[String], depth: usize) -> Segments {
    let mut at = scope.to_vec();
    for (index, segment) in path.iter().enumerate() {
        let child = [&at[..], std::slice::from_ref(segment)].concat();
        match segment.as_str() {
            "crate" => at.clear(),
            "super" => at.truncate(at.len().saturating_sub(1)),
            "self" => {}
            _ if modules.contains_key(&child) => at = child,
            // `use time::time` would lead to itself forever.
            _ => match modules[&at].imports.get(segment).filter(|_| user.starts_with(&at) && depth < 8) {
                Some(import) => {
                    return resolve(modules, user, &at, &[import, &path[index + 1..]].concat(), depth + 1);
                }
                None => break,
            },
        }
    }
    at
}

/// Describes each set of siblings that depend on each other, with one import for each edge. `source` reads a file.
fn cycles(source: &dyn Fn(&str) -> String) -> Vec<String> {
    let mut modules = Modules::new();
    load(&[], source, &mut modules);
    let mut edges: BTreeMap<(String, String), String> = BTreeMap::new();
    for (user, module) in &modules {
        for path in &module.paths {
            let used = resolve(&modules, user, user, path, 0);
            if let Some(level) = user.iter().zip(&used).position(|(a, b)| a != b) {
                let edge = (user[..=level].join("::"), used[..=level].join("::"));
                edges.entry(edge).or_insert_with(|| format!("{} uses {}", module.file, path.join("::")));
            }
        }
    }

    let mut reaches: BTreeSet<(&String, &String)> = edges.keys().map(|(from, to)| (from, to)).collect();
    for via in edges.keys().map(|(from, _)| from).collect::<BTreeSet<_>>() {
        let before: Vec<_> = reaches.iter().filter(|pair| pair.1 == via).map(|pair| pair.0).collect();
        let after: Vec<_> = reaches.iter().filter(|pair| pair.0 == via).map(|pair| pair.1).collect();
        reaches.extend(before.iter().flat_map(|from| after.iter().map(move |to| (*from, *to))));
    }

    let mut found: BTreeMap<String, String> = BTreeMap::new();
    for ((from, to), import) in edges.iter().filter(|((from, to), _)| reaches.contains(&(to, from))) {
        let members = reaches.iter().filter(|&&(a, b)| a == from && reaches.contains(&(b, a)));
        let members: Vec<&str> = members.map(|pair| pair.1.as_str()).collect();
        found.entry(members.join(", ")).or_default().push_str(&format!("\n  {from} -> {to}: {import}"));
    }

    found.into_iter().map(|(members, edges)| format!("cycle of {members}{edges}")).collect()
}

pub(crate) fn cycles_of(package: &str) -> Vec<String> {
    let source = package_directory(package).join("src");
    let found = cycles(&|file| {
        let path = source.join(file);
        read(&if path.exists() { path } else { path.with_extension("").join("mod.rs") })
    });
    found.into_iter().map(|cycle| format!("{package}: {cycle}")).collect()
}

#[test]
fn sibling_modules_form_no_cycle() {
    let mut found = Vec::new();
    for directory in package_directories() {
        if !directory.ancestors().nth(2).is_some_and(|parent| parent.ends_with("crates")) {
            continue;
        }

        let package = directory.file_name().expect("a name").to_string_lossy();
        let cycles = cycles_of(&package);
        if WITH_CYCLES.contains(&&*package) {
            assert!(!cycles.is_empty(), "{package} has no cycle: remove it from WITH_CYCLES");
        } else {
            found.extend(cycles);
        }
    }
    none(&found);
}

#[test]
fn the_check_finds_cycles_and_ignores_what_is_not_a_dependency() {
    let files = BTreeMap::from([
        ("lib.rs", "mod a;\nmod b;\nmod c;\n#[cfg(test)]\nmod absent;\npub use a::A as Renamed;\n"),
        ("a.rs", "mod x;\nmod y;\nuse y::Y;\npub struct A;\n"),
        ("a/x.rs", "use super::{A, Y};\nuse crate::{b::{self, B}, c};\n"),
        ("a/y.rs", "fn f() {\n    super::x::g('\"');\n}\n"),
        ("b.rs", "use crate::Renamed;\n"),
        ("c.rs", "// crate::a\nconst S: &str = \"\\\" crate::a\";\n#[cfg(test)]\nuse crate::a;\n"),
    ]);

    let expected = [
        "cycle of a, b\n  a -> b: a/x.rs uses crate::b\n  b -> a: b.rs uses crate::Renamed",
        "cycle of a::x, a::y\n  a::x -> a::y: a/x.rs uses super::Y\n  a::y -> a::x: a/y.rs uses super::x::g",
    ];
    assert_eq!(cycles(&|file| files[file].to_owned()), expected);
}
