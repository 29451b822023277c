//! The manual lists the settings of scrapers and of the tables that find their targets, as they are declared.

use config::tables::{
    Azure, Consul, Dns, Ec2, FileDiscovery, Gce, Kubernetes, Marathon, Nerve, Scraper, Serverset,
    StaticDiscovery, Triton,
};
use config::{Config, Shape, Table};
use std::fmt::Write;

fn tables() -> Vec<(&'static str, Box<dyn Table>)> {
    vec![
        ("scraper", Box::new(Scraper::default())),
        ("static-discovery", Box::new(StaticDiscovery::default())),
        ("file-discovery", Box::new(FileDiscovery::default())),
        ("dns", Box::new(Dns::default())),
        ("kubernetes", Box::new(Kubernetes::default())),
        ("consul", Box::new(Consul::default())),
        ("marathon", Box::new(Marathon::default())),
        ("triton", Box::new(Triton::default())),
        ("ec2", Box::new(Ec2::default())),
        ("gce", Box::new(Gce::default())),
        ("azure", Box::new(Azure::default())),
        ("nerve", Box::new(Nerve::default())),
        ("serverset", Box::new(Serverset::default())),
    ]
}

/// The settings of a table: key, type, default and meaning.
fn rows(name: &str, table: &dyn Table) -> String {
    let mut text = format!("\n| `[[{name}]]` | Type | Default | Description |\n|---|---|---|---|\n");
    for (field, setting) in table.fields().iter().zip(table.settings()) {
        let default = match setting.shape() {
            Shape::Plain(value) => format!("`{value}`"),
            _ => String::new(),
        };
        let (key, about) = (field.key, field.doc.concat());
        let kind = setting.wanted().split(" such as").next().unwrap_or_default();
        writeln!(text, "| `{key}` | {kind} | {default} |{about} |").expect("written");
    }
    text
}

/// `FARAD_WRITE_MANUAL=1` rewrites the part of the page behind the first table.
#[test]
fn the_manual_lists_all_settings_of_scrapers() {
    let tables = tables();
    for field in Config::default().fields() {
        let is_listed = tables.iter().any(|(name, _)| *name == field.key);
        assert_eq!(is_listed, field.doc.concat().to_lowercase().contains("scrape"), "{}", field.key);
    }
    let listed: String = tables.iter().map(|(name, table)| rows(name, &**table)).collect();
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/manual/inputs/scraping.md");
    let page = std::fs::read_to_string(path).expect("the page");
    let start = page.find("\n| `[[scraper]]` |").unwrap_or(page.len());
    if std::env::var_os("FARAD_WRITE_MANUAL").is_some() {
        std::fs::write(path, format!("{}{listed}", &page[..start])).expect("written");
    } else {
        assert!(
            page[start..] == listed,
            "docs/manual/inputs/scraping.md is old: run this test with FARAD_WRITE_MANUAL=1"
        );
    }
}
