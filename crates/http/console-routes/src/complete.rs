//! Completion for the editor.

use super::script::units;
use api::reply::Reply;
use engine::Engine;
use ide::{Completion, Measurement};
use serde_json::json;
use std::collections::BTreeMap;

/// Characters of the manual beside a choice.
const ABOUT_CHARS_MAX: usize = 300;

/// Responds with the completions at a position, which browsers count in UTF-16 code units.
pub async fn complete(engine: &Engine, text: &str, at: usize) -> Reply {
    let at = offset(text, at);
    let arriving = if ide::is_name(text, at) { arriving(engine).await } else { Vec::new() };
    let found = match engine.check_script(|| ide::complete(text, at, &arriving)).await {
        Ok(found) => found,
        Err(error) => return Reply::from(error),
    };
    let choices: Vec<_> = found.items.iter().map(choice).collect();
    Reply::compact(&json!({"start": units(text, found.replaces.start as usize), "choices": choices}))
}

fn choice(item: &Completion) -> serde_json::Value {
    let about = item.about.split("\n\n").next().unwrap_or_default().replace('\n', " ").replace('`', "");
    json!({
        "name": item.name,
        "detail": item.detail.lines().next().unwrap_or_default(),
        "about": console_pages::text::short(&about, ABOUT_CHARS_MAX),
    })
}

/// The byte at which a unit of UTF-16 begins.
fn offset(text: &str, units: usize) -> usize {
    let mut passed = 0;
    let mut starts = text.char_indices();
    let found = starts.find(|(_, char)| {
        passed += char.len_utf16();
        passed > units
    });
    found.map_or(text.len(), |(at, _)| at)
}

/// The measurements that arrive, whatever their database. A server's own statistics are left out.
async fn arriving(engine: &Engine) -> Vec<Measurement> {
    let mut all: BTreeMap<String, Measurement> = BTreeMap::new();
    for ((db, _, name), known) in engine.arrivals().await {
        if !db.starts_with('_') {
            let measurement = all.entry(name.to_string()).or_default();
            measurement.name = name.to_string();
            measurement.fields.extend(known.fields.keys().map(ToString::to_string));
            measurement.tags.extend(known.tags.keys().map(ToString::to_string));
        }
    }

    all.into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn places_in_utf_16() {
        let text = "ä😀b";
        for (at, byte) in [(0, 0), (1, 2), (2, 2), (3, 6), (4, 7), (usize::MAX, 7)] {
            assert_eq!(offset(text, at), byte, "{at}");
        }
    }
}
