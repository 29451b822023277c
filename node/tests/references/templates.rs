//! `templates.md`: the variables, functions and methods of templates.

use super::{check, descriptions, table};
use crate::surface::source::{captures, code, files};
use std::collections::BTreeMap;

/// The fields of each type that templates can read, by the name of the type in Rust.
fn objects() -> BTreeMap<String, Vec<String>> {
    let mut objects = BTreeMap::new();
    for file in files("crates", ".rs").iter().filter(|file| file.contains("/src/")) {
        for [name, body] in captures(r"(?ms)^impl (?:template::)?Object for (\w+)(.*?)^\}", &code(file)) {
            let fields = captures::<1>(r#""(\w+)" =>"#, &body).into_iter().flatten().collect();
            assert!(objects.insert(name, fields).is_none(), "{file}: two template objects have one name");
        }
    }
    objects
}

fn variables(object: &str, fields: &[String]) -> String {
    let rows = fields.iter().zip(descriptions(object, fields)).map(|(field, description)| {
        let (kind, about) = description.split_once(": ").expect("TYPE: DESCRIPTION");
        [format!("`.{field}`"), kind.to_owned(), about.to_owned()]
    });
    table(["Variable", "Type", "Description"], rows)
}

fn functions() -> String {
    let declared: Vec<[String; 3]> = captures(
        r#"\("(\w+)", Function::\w+, (\d+), ([\w:]+)\)"#,
        &code("crates/languages/template/src/function.rs"),
    );
    let names: Vec<String> = declared.iter().map(|[name, ..]| name.clone()).collect();

    let rows =
        declared.into_iter().zip(descriptions("functions", &names)).map(|([name, min, max], about)| {
            let arguments = match max.as_str() {
                "usize::MAX" => format!("{min} or more"),
                _ if min == max => min,
                _ => format!("{min} to {max}"),
            };
            [format!("`{name}`"), arguments, about]
        });
    table(["Function", "Arguments", "Description"], rows)
}

/// Methods with several results are left out, because a template cannot call them.
fn methods(list: &str) -> String {
    let code = code("crates/languages/template/src/method.rs");
    let [body] = captures(&format!(r"(?ms)^const {list}: &\[Method\] = (.*?)^\];"), &code).pop().expect(list);
    let names: Vec<String> = captures::<1>(r#"\bof\(\s*"(\w+)""#, &body).into_iter().flatten().collect();
    let rows =
        names.iter().zip(descriptions(list, &names)).map(|(name, about)| [format!("`.{name}`"), about]);
    table(["Method", "Description"], rows)
}

#[test]
fn the_page_is_current() {
    let mut unlisted = objects();
    check("templates", |directive, argument| match directive {
        "variables" => variables(argument, &unlisted.remove(argument).expect(argument)),
        "functions" => functions(),
        "methods" => methods(argument),
        _ => panic!("unknown directive {directive}"),
    });
    assert!(unlisted.is_empty(), "templates.md.in has no section for {unlisted:?}");
}
