//! Graphite templates, which are the lines before the first empty one, and then metrics.
#![no_main]

use farad_fuzz::check_input;
use inputs::graphite::Templates;

libfuzzer_sys::fuzz_target!(|text: &str| {
    let (templates, metrics) = text.split_once("\n\n").unwrap_or(("", text));
    let templates: Vec<String> = templates.lines().map(str::to_owned).collect();
    if let Ok(templates) = Templates::new(&templates, "_", &["dc=eu".to_owned()]) {
        for metric in metrics.lines() {
            check_input(|lines| templates.line(metric, lines));
        }
    }
});
