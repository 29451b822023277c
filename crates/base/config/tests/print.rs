//! Printing: what is printed loads again, and the defaults are what they have always been.

use std::path::Path;

use config::{
    Config, Environment, Error, GivenKeys, LoadedConfig, Search, format_duration, parse_duration, sample,
    to_toml,
};
use proptest::prelude::*;

fn load(text: &str, variables: &[(&str, &str)]) -> LoadedConfig {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, text).unwrap();
    let environment: Environment = variables.iter().copied().collect();
    Config::load(&Search::new(Some(file.path()), &environment, None))
        .unwrap_or_else(|error| panic!("{error}\n{text}"))
}

fn print(loaded: &LoadedConfig) -> String {
    to_toml(&loaded.config, &loaded.given)
}

/// The printed defaults are kept as a file, so that no default changes unseen. `UPDATE=1` rewrites it.
#[test]
fn defaults_are_unchanged() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/defaults.toml");
    let printed = to_toml(&Config::default(), &GivenKeys::default());
    if std::env::var_os("UPDATE").is_some() {
        std::fs::write(&path, &printed).unwrap();
    }
    assert_eq!(printed, std::fs::read_to_string(&path).unwrap());
}

#[test]
fn sections_can_be_added_to_a_printed_configuration() {
    let printed = to_toml(&Config { data_dir: "/d".into(), ..Config::default() }, &GivenKeys::default());
    let added = "[[udp]]\n[[slack]]\nenabled=true\nurl='http://s'\n[[mqtt]]\nname='m'\nenabled=true\nurl='tcp://m:1'\n";
    let (config, _) = Config::from_toml(&(printed + added)).unwrap_or_else(|error| panic!("{error}"));
    assert_eq!((config.udp.len(), config.slack.len(), config.mqtt.len()), (1, 1, 1));
    assert!(config.slack[0].enabled && config.mqtt[0].enabled);
}

#[test]
fn a_printed_configuration_loads_again() {
    for text in [
        "data_dir='/d'",
        "data_dir='/d'\nmqtt=[]\nslack=[]\nhttppost=[]\ndiscord=[]\nkafka=[]\ninfluxdb=[]",
        "data_dir='/d\"\\\\'\n[deadman]\nmessage='''a\n\"b\"'''\nthreshold=1e300\n[stats]\ntiming-sample-rate=0.001",
        "data_dir='/d'\n[[influxdb]]\nname='a'\nurls=['http://a']\n[influxdb.subscriptions]\n'a b'=['c']\n[[influxdb]]\nname='b'\nurls=['http://b']\ntimeout='1h0.5s'",
        "data_dir='/d'\n[udf.functions.'a.b']\nprog='p'\ntimeout='1s'\nargs=['x y']\n[udf.functions.'a.b'.env]\n'K L'='v'",
        "data_dir='/d'\n[[kafka]]\nsasl-version=0\n[kubernetes]\nid='x'\n[zenoss.severity-map]\nok=5",
        "data_dir='/d'\n[[static-discovery]]\nid='s'\n[static-discovery.labels]\na='b'\n[[azure]]\nid='a'\n[[udp]]\n[[graphite]]\n[farad]\nmax-body-bytes=12345",
    ] {
        let loaded = load(text, &[]);
        let printed = print(&loaded);
        let again = load(&printed, &[]);
        assert_eq!(again.config, loaded.config, "{printed}");
        assert_eq!(again.warnings, []);
        assert_eq!(print(&again), printed);
    }
}

#[test]
fn own_keys_are_comments_unless_they_are_set() {
    let text = "data_dir='/d'\n[farad]\npartial-writes=true\n[[prometheus]]\nurl='http://p'";
    let variables = [("KAPACITOR_CLUSTER_SHARDS", "0"), ("KAPACITOR_PROMETHEUS_0_TIMEOUT", "1s")];
    let loaded = load(text, &variables);
    let printed = print(&loaded);
    for line in [
        "partial-writes = true",
        "shards = 0",
        "timeout = \"1s\"",
        "# write-timeout = \"30s\"",
        "# concurrency = 32",
        "# max-connections-per-client = 4096",
        "log-enabled = true",
    ] {
        assert!(printed.contains(&format!("\n  {line}\n")), "{line} is missing from:\n{printed}");
    }
    assert_eq!(load(&printed, &[]).config, loaded.config);
}

#[test]
fn the_sample_is_the_defaults() {
    let (config, warnings) = Config::from_toml(&sample()).unwrap();
    let expected = Config { data_dir: "/var/lib/kapacitor".to_owned(), ..Config::default() };
    assert_eq!(config, expected);
    assert_eq!(warnings, []);
    assert!(sample().contains(
        "# Address to listen on, host:port; an empty host means all.\n  bind-address = \":9092\"\n"
    ));
}

proptest! {
    // A failing case belongs in a separate test, not in a file of seeds.
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn durations_survive(nanos in 0..=i64::MAX as u64) {
        let duration = std::time::Duration::from_nanos(nanos);
        prop_assert_eq!(parse_duration(&format_duration(duration)), Ok(duration));
    }

    #[test]
    fn no_input_makes_the_reader_panic(text in "\\PC{0,200}", at in 0..20_000_usize, key in "[a-z-]{1,12}") {
        // Alone, as a duration, and in the middle of a good file.
        let _ = Config::from_toml(&text);
        let _ = parse_duration(&text);
        let mut file = to_toml(&Config::default(), &GivenKeys::default());
        let mut at = at.min(file.len());
        while !file.is_char_boundary(at) {
            at -= 1;
        }
        file.insert_str(at, &text);
        if let Err(Error::Invalid { problems, .. }) = Config::from_toml(&file) {
            prop_assert!(!problems.is_empty());
        }
        let _ = Config::from_toml(&format!("[{key}]\n{key} = {text}"));
    }
}
