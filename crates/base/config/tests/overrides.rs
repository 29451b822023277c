//! Overrides: what they change, what is refused, and what is shown.

use config::{Change, Config, Overrides};
use serde_json::{Value, json};

const FILE: &str = r#"
data_dir = "/d"
[smtp]
  password = "geheim"
  to = ["a@example.com"]
[[slack]]
  workspace = "one"
  default = true
  url = "http://slack/hook"
[[discord]]
  url = "http://discord/hook"
[teams]
  channel-url = "http://teams/hook"
[[httppost]]
  endpoint = "ep"
  url = "http://example.com"
  headers = { a = "b" }
  basic-auth = { username = "ann", password = "wort" }
[[influxdb]]
  name = "db"
  urls = ["http://eve:eins@a:8086", "http://eve:zwei@b:8086", "http://c:8086"]
"#;

fn file() -> Config {
    Config::from_toml(FILE).unwrap_or_else(|error| panic!("{error}")).0
}

/// Makes changes, of `SECTION` or `SECTION/ELEMENT`, and applies the result.
fn overridden(changes: &[(&str, Value)]) -> Result<Config, String> {
    let file = file();
    let mut overrides = Overrides::default();
    for (place, change) in changes {
        let (section, element) =
            place.split_once('/').map_or((*place, None), |(section, element)| (section, Some(element)));
        let change: Change = serde_json::from_value(change.clone()).map_err(|error| error.to_string())?;
        overrides.change(&file, section, element, change)?;
    }

    // As they are stored.
    let json = serde_json::to_string(&overrides).expect("JSON");
    let config = file.with(&serde_json::from_str(&json).expect("overrides"))?;
    config.check(&file)?;
    Ok(config)
}

fn option(config: &Config, section: &str, name: &str, option: &str) -> Value {
    let shown = config.shown();
    let element = shown[section].iter().find(|shown| shown.name == name).expect("an element");
    element.options[option].clone()
}

#[test]
fn options_are_set_and_deleted() {
    for (changes, section, name, key, expected) in [
        (vec![("smtp/", json!({"set": {"port": 26, "password": "geheim"}}))], "smtp", "", "port", json!(26)),
        (vec![("smtp/", json!({"set": {"port": "26", "password": ""}}))], "smtp", "", "port", json!(26)),
        (vec![("smtp/", json!({"set": {"idle-timeout": "1m"}}))], "smtp", "", "idle-timeout", json!("1m0s")),
        (vec![("smtp/", json!({"set": {"to": []}}))], "smtp", "", "to", Value::Null),
        (
            vec![("smtp/", json!({"set": {"to-templates": ["{{ .ID }}"]}}))],
            "smtp",
            "",
            "to-templates",
            json!(["{{ .ID }}"]),
        ),
        (vec![("smtp/", json!({"set": {"password": ""}}))], "smtp", "", "password", json!(false)),
        (
            vec![
                ("smtp/", json!({"set": {"port": 26, "password": "geheim"}})),
                ("smtp/", json!({"delete": ["port", "nosuch"]})),
            ],
            "smtp",
            "",
            "port",
            json!(25),
        ),
        // A map is replaced as a whole.
        (
            vec![("httppost/ep", json!({"set": {"headers": {"c": "d"}}}))],
            "httppost",
            "ep",
            "headers",
            json!({"c": "(hidden)"}),
        ),
        (
            vec![("zenoss/", json!({"set": {"severity-map": {"ok": "Fine", "critical": 5}}}))],
            "zenoss",
            "",
            "severity-map",
            json!({"ok": "Fine", "info": "Info", "warning": "Warning", "critical": 5}),
        ),
        (
            vec![("slack", json!({"add": {"workspace": "two", "url": "http://x"}}))],
            "slack",
            "two",
            "url",
            json!(true),
        ),
        (
            vec![
                ("slack/", json!({"add": {"workspace": "two", "url": "http://x", "channel": "#a"}})),
                ("slack/two", json!({"set": {"channel": "#b", "workspace": "two"}})),
            ],
            "slack",
            "two",
            "channel",
            json!("#b"),
        ),
        // An omitted option has the default where an empty value makes no sense.
        (
            vec![("scraper", json!({"add": {"name": "s", "db": "d", "rp": "r"}}))],
            "scraper",
            "s",
            "scrape-interval",
            json!("1m0s"),
        ),
    ] {
        let config = overridden(&changes).unwrap_or_else(|error| panic!("{changes:?}: {error}"));
        assert_eq!(option(&config, section, name, key), expected, "{changes:?}");
    }
}

#[test]
fn elements_that_were_added_can_be_removed() {
    let add = ("slack", json!({"add": {"workspace": "two", "url": "http://x"}}));
    let removed = overridden(&[add.clone(), ("slack", json!({"remove": ["two", "nosuch"]}))]);
    assert_eq!(removed, Ok(file()));
    let replaced = overridden(&[add, ("slack", json!({"remove": ["two"], "add": {"workspace": "three"}}))]);
    assert_eq!(replaced.expect("both are done").slack[1].workspace, "three");
}

#[test]
fn rejections_give_the_reason() {
    for (place, change, expected) in [
        (
            "smtp/",
            json!({"set": {"enabled": "x"}}),
            "cannot set option enabled: must be true or false, found a string",
        ),
        (
            "smtp/",
            json!({"set": {"port": 26.5}}),
            "cannot set option port: must be a whole number, found the number 26.5",
        ),
        ("smtp/", json!({"set": {"host": null}}), "cannot set option host: must not be null"),
        (
            "smtp/",
            json!({"set": {"to": [1]}}),
            "cannot set option to: must be a list of strings, found the number 1",
        ),
        ("smtp/", json!({"set": {"idle-timeout": "x"}}), "cannot set option idle-timeout: cannot be \"x\""),
        (
            "smtp/",
            json!({"set": {"b": 1, "a": 1}}),
            "failed to override configuration smtp/: unknown options [a b] in section smtp",
        ),
        ("smtp/", json!({"set": {"enabled": true, "port": 0, "password": ""}}), "smtp.port: invalid port 0"),
        (
            "httppost/ep",
            json!({"set": {"headers": {"c": 1}}}),
            "cannot set option headers: c must be a string",
        ),
        (
            "httppost/ep",
            json!({"set": {"basic-auth": {"user": "a"}}}),
            "cannot set option basic-auth: unknown key user",
        ),
        ("http/", json!({"set": {"a": 1}}), "unknown section http"),
        ("slack/two", json!({"set": {"channel": "a"}}), "section slack has no element \"two\""),
        ("slack/one", json!({"set": {"workspace": "two"}}), "cannot override element key workspace"),
        ("slack", json!({"add": {"workspace": "one"}}), "section \"slack\" has duplicate elements: \"one\""),
        ("slack", json!({"remove": ["one"]}), "is in the configuration file"),
        ("slack", json!({"change": {}}), "unknown field `change`"),
    ] {
        let error =
            overridden(&[(place, change.clone())]).err().unwrap_or_else(|| panic!("{change} is taken"));
        assert!(error.contains(expected), "{change}: {error}");
    }
}

#[test]
fn overrides_of_removed_elements_are_ignored() {
    let mut overrides = Overrides::default();
    let change = serde_json::from_value(json!({"set": {"channel": "#a"}})).expect("a change");
    overrides.change(&file(), "slack", Some("one"), change).expect("it is there");
    let without = Config { slack: Vec::new(), ..file() };
    assert_eq!(without.with(&overrides), Ok(without));
}

#[test]
fn secrets_are_hidden() {
    let config = file();
    let shown = format!("{:?}", config.shown());
    for secret in ["geheim", "http://slack/hook", "http://discord/hook", "http://teams/hook", "wort"] {
        assert!(!shown.contains(secret), "{shown}");
        assert_eq!(config.without_secrets(format!("no {secret}!")), "no (hidden)!");
    }

    assert_eq!(option(&config, "httppost", "ep", "basic-auth"), json!(true));
    assert_eq!(option(&config, "httppost", "ep", "headers"), json!({"a": "(hidden)"}));

    // A client that sends back a redacted value keeps the secret.
    let headers = json!({"a": "(hidden)", "c": "d"});
    let config = overridden(&[("httppost/ep", json!({"set": {"headers": headers}}))]).expect("it is taken");
    let headers: Vec<_> =
        config.httppost[0].headers.iter().map(|(name, value)| (&**name, &**value)).collect();
    assert_eq!(headers, [("a", "b"), ("c", "d")]);
}

#[test]
fn passwords_in_urls_are_hidden() {
    let config = file();
    let shown = json!(["http://eve:xxxxx@a:8086", "http://eve:xxxxx@b:8086", "http://c:8086"]);
    assert_eq!(option(&config, "influxdb", "db", "urls"), shown);
    let error = "no response from http://eve:zwei@b:8086".to_owned();
    assert_eq!(config.without_secrets(error), "no response from http://eve:xxxxx@b:8086");
}

#[test]
fn urls_that_were_shown_keep_their_passwords() {
    let a = "http://eve:eins@a:8086";
    let b = "http://eve:zwei@b:8086";
    let refused = "xxxxx in http://eve:xxxxx@a:8087 is a redacted password";
    for (given, expected) in [
        (json!(["http://eve:xxxxx@a:8086", "http://eve:xxxxx@b:8086"]), Ok(vec![a, b])),
        (json!(["http://eve:xxxxx@b:8086", "http://d:8086"]), Ok(vec![b, "http://d:8086"])),
        (json!(["http://eve:drei@a:8086"]), Ok(vec!["http://eve:drei@a:8086"])),
        (json!(["http://eve:xxxxx@a:8087"]), Err(refused)),
        (json!(["http://bob:xxxxx@a:8086"]), Err("specify the password itself")),
    ] {
        let changed = overridden(&[("influxdb/db", json!({"set": {"urls": given}}))]);
        match (changed, expected) {
            (Ok(config), Ok(expected)) => assert_eq!(config.influxdb[0].urls, expected),
            (Err(error), Err(expected)) => assert!(error.contains(expected), "{error}"),
            (changed, _) => panic!("{given}: {changed:?}"),
        }
    }

    let copied = json!({"add": {"name": "copy", "urls": ["http://eve:xxxxx@a:8086"]}});
    let error = overridden(&[("influxdb", copied)]).expect_err("its password is not known");
    assert!(error.contains("specify the password itself"), "{error}");
}

#[test]
fn a_url_that_was_set_here_can_be_sent_back() {
    let set = |url: &str| ("alerta/", json!({"set": {"url": url}}));
    let config = overridden(&[set("http://eve:drei@alerta/x"), set("http://eve:xxxxx@alerta/x")]);
    assert_eq!(config.expect("both are taken").alerta.url, "http://eve:drei@alerta/x");
}

#[test]
fn an_added_influxdb_does_not_subscribe_to_the_servers_own_statistics() {
    let config = overridden(&[("influxdb", json!({"add": {"name": "second"}}))]).unwrap();
    assert_eq!(
        option(&config, "influxdb", "second", "excluded-subscriptions"),
        json!({"_kapacitor": ["autogen"]})
    );
    assert_eq!(option(&config, "influxdb", "second", "enabled"), json!(false));
}

#[test]
fn a_problem_in_a_disabled_section_of_the_file_counts_once_it_is_enabled() {
    let (file, _) = Config::from_toml("data_dir='/d'\n[[dns]]\nid='d'\ntype='A'").unwrap();
    assert_eq!(file.check(&file), Ok(()));
    let mut enabled = file.clone();
    enabled.dns[0].enabled = true;
    assert_eq!(enabled.check(&file), Err("dns[0].port: must be set for type A".to_owned()));
}

#[test]
fn a_secret_that_kapacitor_lacks_is_listed_only_when_set() {
    assert_eq!(file().shown()["smtp"][0].redacted, ["password"]);
    let config = overridden(&[("smtp/", json!({"set": {"oauth-client-secret": "s3cret"}}))]).unwrap();
    assert_eq!(config.shown()["smtp"][0].redacted, ["password", "oauth-client-secret"]);
    assert_eq!(option(&config, "smtp", "", "oauth-client-secret"), json!(true));
}

const WITH_SECRETS: &str = r#"
data_dir = "/d"
[http]
  shared-secret = "shared"
[pagerduty2]
  routing-key = "key"
[hipchat]
  token = "without an address"
[[influxdb]]
  name = "db"
  urls = ["http://a:8086", "http://b:8086"]
  password = "password"
[[httppost]]
  endpoint = "hook"
  url = "https://hook/s3cret?x=1"
  headers = { key = "header" }
[[httppost]]
  endpoint = "login"
  url = "https://login"
  basic-auth = { username = "ann", password = "password" }
[[consul]]
  id = "c"
  scheme = "https"
  token = "token"
[[scraper]]
  name = "s"
  bearer-token = "token"
  discoverer-service = "static-discovery"
  discoverer-id = "d"
[[scraper]]
  name = "f"
  bearer-token-file = "/token"
  discoverer-service = "static-discovery"
  discoverer-id = "f"
[[static-discovery]]
  id = "f"
  targets = ["a:80"]
[[static-discovery]]
  id = "d"
  targets = ["a:80", "b:80"]
[[static-discovery]]
  id = "other"
  targets = ["other:80"]
"#;

/// Makes changes, of which only the last may fail.
fn moved(changes: &[(&str, Value)]) -> Result<Config, String> {
    let (file, _) = Config::from_toml(WITH_SECRETS).unwrap_or_else(|error| panic!("{error}"));
    let mut overrides = Overrides::default();
    let mut result = Ok(());
    for (place, change) in changes {
        assert_eq!(result, Ok(()), "{changes:?}");
        let (section, element) = place.split_once('/').expect("a slash");
        let change = serde_json::from_value(change.clone()).expect("a change");
        result = overrides.change(&file, section, Some(element), change);
    }
    result.and_then(|()| file.with(&overrides))
}

fn set(place: &str, options: Value) -> (&str, Value) {
    (place, json!({ "set": options }))
}

#[test]
fn a_secret_does_not_follow_an_address() {
    let other = "https://other/";
    let own_pager = set("pagerduty2/", json!({"url": other, "routing-key": "own"}));
    let own_alerta = set("alerta/", json!({"url": "https://alerta", "token": "own"}));
    for (changes, secret) in [
        (vec![set("pagerduty2/", json!({"url": other}))], "enter the routing-key again"),
        (vec![own_pager.clone(), ("pagerduty2/", json!({"delete": ["routing-key"]}))], "routing-key"),
        (vec![own_pager.clone(), ("pagerduty2/", json!({"delete": ["url"]}))], "routing-key"),
        (vec![set("hipchat/", json!({"url": other}))], "enter the token again"),
        (vec![own_alerta.clone(), set("alerta/", json!({"url": other}))], "token"),
        // The next change could set any address.
        (vec![own_alerta, set("alerta/", json!({"url": ""}))], "token"),
        (vec![set("smtp/", json!({"password": "p"})), set("smtp/", json!({"host": "other"}))], "password"),
        (vec![set("smtp/", json!({"password": "p"})), set("smtp/", json!({"port": 2525}))], "password"),
        (vec![set("smtp/", json!({"password": "p"})), set("smtp/", json!({"tls": "none"}))], "password"),
        (vec![set("consul/c", json!({"scheme": "http"}))], "enter the token again"),
        (vec![set("influxdb/db", json!({"insecure-skip-verify": true}))], "enter the password again"),
        (vec![set("influxdb/db", json!({"urls": ["http://a:8086", other]}))], "enter the password again"),
        (
            vec![set("influxdb/db", json!({"urls": [other], "password": "", "http-shared-secret": true}))],
            "http-shared-secret applies only",
        ),
        (vec![set("httppost/hook", json!({"url": other, "headers": {"key": "(hidden)"}}))], "headers"),
        (vec![set("httppost/login", json!({"url": other, "basic-auth": {"username": "ann"}}))], "basic-auth"),
        (vec![set("scraper/s", json!({"proxy-url": other}))], "enter the bearer-token again"),
        (vec![set("static-discovery/f", json!({"targets": ["other:80"]}))], "bearer-token-file of scraper/f"),
        (
            vec![
                set("scraper/f", json!({"bearer-token-file": ""})),
                set("static-discovery/f", json!({"targets": ["other:80"]})),
                ("scraper/f", json!({"delete": ["bearer-token-file"]})),
            ],
            "bearer-token-file of scraper/f",
        ),
        (vec![set("scraper/s", json!({"discoverer-id": "other"}))], "bearer-token"),
        (vec![set("scraper/s", json!({"relabel-configs": "[]"}))], "bearer-token"),
        (vec![set("static-discovery/d", json!({"targets": ["other:80"]}))], "bearer-token of scraper/s"),
        (
            vec![set("scraper/f", json!({"proxy-url": other, "bearer-token-file": "/token"}))],
            "bearer-token-file",
        ),
    ] {
        let error = moved(&changes).err().unwrap_or_else(|| panic!("{changes:?} is accepted"));
        assert!(error.contains(secret), "{changes:?}: {error}");
    }
}

#[test]
fn changes_that_move_no_secret_are_accepted() {
    let other = "https://other/";
    let own_pager = set("pagerduty2/", json!({"url": other, "routing-key": "own"}));
    for changes in [
        // Chronograf sends the address again, without the secret.
        vec![set("pagerduty2/", json!({"url": "https://events.pagerduty.com/v2/enqueue", "enabled": true}))],
        vec![own_pager.clone(), set("pagerduty2/", json!({"url": "https://other/v2"}))],
        vec![own_pager, ("pagerduty2/", json!({"delete": ["url", "routing-key"]}))],
        vec![set("pagerduty2/", json!({"url": other, "routing-key": "key"}))],
        vec![set("pagerduty2/", json!({"url": other, "routing-key": ""}))],
        vec![set("alerta/", json!({"url": other})), set("alerta/", json!({"token": "own"}))],
        vec![set("alerta/", json!({"token": "own"})), set("alerta/", json!({"url": other}))],
        vec![set("slack/", json!({"url": "https://first/hook"})), set("slack/", json!({"url": other}))],
        vec![set("smtp/", json!({"password": "p"})), set("smtp/", json!({"port": 25, "tls": "starttls"}))],
        vec![set("scraper/s", json!({"scheme": "https"}))],
        vec![set("snmptrap/", json!({"addr": "other:162"}))],
        vec![set("influxdb/db", json!({"urls": ["http://b:8086"], "http-shared-secret": true}))],
        vec![set("static-discovery/d", json!({"targets": ["b:80"], "enabled": true}))],
        vec![set("static-discovery/other", json!({"targets": ["third:80"]}))],
    ] {
        assert_eq!(moved(&changes).err(), None, "{changes:?}");
    }
}

#[test]
fn the_path_of_an_endpoint_is_hidden_and_can_be_sent_back() {
    let config =
        moved(&[set("httppost/hook", json!({"url": "https://hook/(hidden)"}))]).expect("it is accepted");
    assert_eq!(config.httppost[0].url, "https://hook/s3cret?x=1");
    assert_eq!(option(&config, "httppost", "hook", "url"), "https://hook/(hidden)");
    assert_eq!(config.without_secrets("at https://hook/s3cret?x=1".to_owned()), "at https://hook/(hidden)");

    let error =
        moved(&[set("httppost/hook", json!({"url": "https://other/(hidden)"}))]).expect_err("no such URL");
    assert!(error.contains("specify all of url"), "{error}");
}
