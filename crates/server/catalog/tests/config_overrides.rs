//! Overrides of the configuration.

use catalog::{Catalog, Command, Rejection};

#[test]
fn a_change_must_know_the_one_before() {
    let mut catalog = Catalog::new();
    let set = |before, json: &str| Command::SetConfigOverrides { before, json: json.into() };
    catalog.apply(5, &set(0, "a")).expect("the first one");
    assert_eq!(catalog.apply(6, &set(0, "b")).err(), Some(Rejection::ConfigChanged));
    catalog.apply(7, &set(5, "c")).expect("it knows the first one");
    let loaded = Catalog::load(catalog.entries()).expect("what was stored");
    assert_eq!((loaded.config_overrides().revision, &*loaded.config_overrides().json), (7, "c"));
}
