//! JSON patches (RFC 6902): a list of changes to a document, each of which must apply.

use json_patch::{AddOperation, PatchOperation};
use serde_json::Value;

/// Limits the operations of a patch, because each may copy the whole document.
const OPERATIONS_MAX: usize = 1000;

#[derive(Debug)]
pub struct Patch(Vec<PatchOperation>);

impl Patch {
    /// Kapacitor's client sends null for a patch without operations.
    pub fn read(patch: Value) -> Result<Patch, String> {
        let operations: Option<Vec<PatchOperation>> =
            serde_json::from_value(patch).map_err(|error| error.to_string())?;
        let operations = operations.unwrap_or_default();

        if operations.len() > OPERATIONS_MAX {
            return Err(format!("a patch may have {OPERATIONS_MAX} operations at most"));
        }
        Ok(Patch(operations))
    }

    pub fn apply(self, document: &mut Value) -> Result<(), String> {
        for (number, operation) in (1..).zip(self.0) {
            let is_missing = document.pointer(operation.path().as_str()).is_none();
            let operation = match operation {
                // As in Kapacitor, `replace` adds a missing member, and `test` takes one for null.
                PatchOperation::Replace(replace) if is_missing => {
                    PatchOperation::Add(AddOperation { path: replace.path, value: replace.value })
                }
                PatchOperation::Test(test) if is_missing && test.value.is_null() => continue,
                other => other,
            };
            json_patch::patch(document, &[operation])
                .map_err(|error| format!("operation {number}, at {}: {}", error.path, error.kind))?;

            // Each copy can double size and depth, so that a check at the end would come too late.
            alert_types::spec::check_bounds(document).map_err(|error| error.to_string())?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn patched(patch: Value) -> Result<Value, String> {
        let mut document = json!({"id": "h", "options": {"path": "/a", "list": [1, 2], "a/b": 0}});
        Patch::read(patch)?.apply(&mut document)?;
        Ok(document["options"].clone())
    }

    #[test]
    fn operations() {
        for (patch, expected) in [
            (json!([]), json!({"path": "/a", "list": [1, 2], "a/b": 0})),
            (json!(null), json!({"path": "/a", "list": [1, 2], "a/b": 0})),
            (
                json!([{"op": "replace", "path": "/options/path", "value": "/b"}]),
                json!({"path": "/b", "list": [1, 2], "a/b": 0}),
            ),
            (
                json!([{"op": "add", "path": "/options/list/-", "value": 3}, {"op": "add", "path": "/options/list/0", "value": 0}]),
                json!({"path": "/a", "list": [0, 1, 2, 3], "a/b": 0}),
            ),
            (
                json!([{"op": "test", "path": "/options/new", "value": null}, {"op": "replace", "path": "/options/new", "value": 1}]),
                json!({"path": "/a", "list": [1, 2], "a/b": 0, "new": 1}),
            ),
            (json!([{"op": "remove", "path": "/options/list"}]), json!({"path": "/a", "a/b": 0})),
            (
                json!([{"op": "move", "from": "/options/list/0", "path": "/options/a~1b"}]),
                json!({"path": "/a", "list": [2], "a/b": 1}),
            ),
            (
                json!([{"op": "copy", "from": "/options/path", "path": "/options/list/1"}]),
                json!({"path": "/a", "list": [1, "/a", 2], "a/b": 0}),
            ),
            (
                json!([{"op": "test", "path": "/id", "value": "h"}, {"op": "replace", "path": "/options", "value": {}}]),
                json!({}),
            ),
        ] {
            assert_eq!(patched(patch.clone()), Ok(expected), "{patch}");
        }
    }

    #[test]
    fn invalid_patches_are_refused() {
        for (patch, expected) in [
            (json!({}), "expected a sequence"),
            (json!([{"op": "replace", "path": "/nosuch/x", "value": 1}]), "at /nosuch/x: path is invalid"),
            (
                json!([{"op": "remove", "path": "/id"}, {"op": "remove", "path": "/id"}]),
                "operation 2, at /id",
            ),
            (json!([{"op": "test", "path": "/id", "value": 1}]), "value did not match"),
            (json!([{"op": "test", "path": "/nosuch", "value": 1}]), "at /nosuch: path is invalid"),
            (json!([{"op": "jump", "path": "/id"}]), "unknown variant `jump`"),
            (json!([{"op": "add", "value": 1}]), "missing field `path`"),
            (json!([{"op": "add", "path": "/options/list/7", "value": 1}]), "path is invalid"),
        ] {
            let error = patched(patch.clone()).expect_err("it is refused");
            assert!(error.contains(expected), "{patch}: {error}");
        }
    }

    #[test]
    fn copies_of_copies_are_bounded() {
        let deepest = |depth| "/0".repeat(depth);
        let deeper = (0..30).map(|power| {
            let path = format!("/options/list{}", deepest((1 << power.min(12)) - 1));
            json!({"op": "copy", "from": "/options/list", "path": format!("{path}/0")})
        });
        let error = patched(deeper.collect()).expect_err("too deep");
        assert!(error.contains("nests more than"), "{error}");

        let longer = (0..30).map(|_| json!({"op": "copy", "from": "/options", "path": "/options/list/-"}));
        let error = patched(longer.collect()).expect_err("too long");
        assert!(error.contains("longer than") || error.contains("nests more than"), "{error}");

        let long = json!({"op": "add", "path": "/options/list/-", "value": "x".repeat(2 << 20)});
        assert!(patched(json!([long])).expect_err("too long").contains("longer than"));
    }

    proptest::proptest! {
        #[test]
        fn nothing_panics(op: String, path in "[/a-z0-9~-]{0,12}", from in "[/a-z0-9~-]{0,12}") {
            let ops = ["add", "remove", "replace", "move", "copy", "test", op.as_str()];
            for op in ops {
                let _ = patched(json!([{"op": op, "path": path, "from": from, "value": [1]}]));
            }
        }
    }
}
