//! The integration tests of this package, in one binary.

mod files;
mod route_labels;
mod templates;

use model::TagSet;
use routing::Routes;
use serde_json::Value;

fn routes(document: Value) -> Routes {
    let (routes, problems) = Routes::read(document);
    assert_eq!(problems.errors, []);
    routes
}

/// Parses `a=1 b=2`.
fn labels(text: &str) -> TagSet {
    TagSet::new(text.split_whitespace().map(|pair| pair.split_once('=').expect("a pair")))
}
