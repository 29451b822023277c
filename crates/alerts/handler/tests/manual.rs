//! The handler reference matches the handlers' descriptions.

#[test]
fn the_manual_lists_all_handlers() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/reference/handlers.md");
    let page = handler::manual();
    if std::env::var_os("FARAD_WRITE_MANUAL").is_some() {
        std::fs::write(path, &page).expect("the page is written");
    }

    let written = std::fs::read_to_string(path).unwrap_or_default();
    assert!(written == page, "docs/reference/handlers.md is old: run this test with FARAD_WRITE_MANUAL=1");
}
