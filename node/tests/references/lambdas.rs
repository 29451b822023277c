//! `lambda-functions.md`: the functions of lambda expressions, by the file that declares them.

use super::{check, table};
use crate::surface::source::{captures, code};
use lambda::{Function, Signature};

const HEADER: [&str; 3] = ["Function", "Signatures", "Description"];

fn row(function: &Function) -> [String; 3] {
    let signature = |signature: &Signature| {
        let arguments: Vec<&str> = signature.args.iter().map(|argument| argument.name()).collect();
        format!("`({}) → {}`", arguments.join(", "), signature.result)
    };
    let signatures: Vec<String> = function.signatures.iter().map(signature).collect();
    [format!("`{}`", function.name), signatures.join("<br>"), function.doc.to_owned()]
}

/// The crate does not export the functions of match expressions.
fn match_functions() -> String {
    let code = code("crates/languages/lambda/src/functions/matching.rs");
    let declared = captures(r#"ask!\(\s*"(\w+)",\s*(\w+),\s*\w+,\s*"([^"]*)""#, &code);
    assert_eq!(declared.len(), code.matches("ask!(").count());
    let rows = declared.into_iter().map(|[name, result, doc]| {
        let result = result.replace("Bool", "boolean").replace("Str", "string").to_lowercase();
        [format!("`{name}`"), format!("`() → {result}`"), doc]
    });
    table(HEADER, rows)
}

#[test]
fn the_page_is_current() {
    let mut unlisted: Vec<&Function> = lambda::functions().collect();
    check("lambda-functions", |directive, families| {
        if directive == "match-functions" {
            return match_functions();
        }

        let code: String = families
            .split(' ')
            .map(|family| code(&format!("crates/languages/lambda/src/functions/{family}.rs")))
            .collect();
        let names = captures::<1>(r#"(?:name: |!\(\s*)"(\w+)","#, &code);
        let functions = unlisted.extract_if(.., |function| names.iter().any(|[name]| name == function.name));
        table(HEADER, functions.map(row))
    });
    assert!(unlisted.is_empty(), "lambda-functions.md.in has no section for {unlisted:?}");
}
