//! The division of RocksDB's sources in the build script.

#[path = "../build/units.rs"]
mod build_units;

#[test]
fn each_source_is_in_one_unit_with_its_neighbours() {
    let names = |directory: &str, count: usize| -> Vec<String> {
        (0..count).map(|file| format!("{directory}/{file}.cc")).collect()
    };
    let sources =
        [names("cache", 13), names("db", 54), names("db/wide", 3), names("port", 2), names("util", 16)];
    let sources = sources.concat();
    let sources: Vec<&str> = sources.iter().map(String::as_str).collect();
    let units = build_units::divide(&sources);

    let sizes: Vec<usize> = units.iter().map(Vec::len).collect();
    assert_eq!(sizes, [13, 14, 14, 14, 12, 16, 5]);
    assert_eq!(units[6], ["db/wide/0.cc", "db/wide/1.cc", "db/wide/2.cc", "port/0.cc", "port/1.cc"]);
    let mut divided = units.concat();
    divided.sort_unstable();
    let mut all = sources.clone();
    all.sort_unstable();
    assert_eq!(divided, all);
    assert!(build_units::divide(&[]).is_empty());
}
