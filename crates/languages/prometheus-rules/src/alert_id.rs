//! The ID of an alert that its labels identify.

use model::TagSet;

/// Such as `HostDown:instance=db1,job=node`: different for different labels.
pub fn alert_id(labels: &TagSet) -> String {
    let name = labels.get("alertname").unwrap_or_default();
    let mut id = String::with_capacity(labels.as_bytes().len());

    // A name such as `job:errors` has no `=`, so it cannot be confused with a name that is followed by labels.
    push_escaped(&mut id, name, if name.contains('=') { &[':'] } else { &[] });
    for (at, (name, value)) in labels.iter().filter(|(name, _)| *name != "alertname").enumerate() {
        id.push(if at == 0 { ':' } else { ',' });
        push_escaped(&mut id, name, &[':', ',', '=']);
        id.push('=');
        push_escaped(&mut id, value, &[',']);
    }
    id
}

/// Writes a backslash before some characters, and before each backslash.
fn push_escaped(out: &mut String, text: &str, special: &[char]) {
    for char in text.chars() {
        if char == '\\' || special.contains(&char) {
            out.push('\\');
        }
        out.push(char);
    }
}
