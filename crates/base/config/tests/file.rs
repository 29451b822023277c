//! Reading files: shapes that Kapacitor accepts, unknown keys, wrong values, checks.

use crate::probe::probe;
use config::{Config, Error};

/// Loads a file that needs no more than a data directory to be valid.
fn load(text: &str) -> Result<(Config, Vec<String>), Vec<String>> {
    let text = format!("data_dir = \"/d\"\n{text}");
    match Config::from_toml(&text) {
        Ok((config, warnings)) => Ok((config, warnings.iter().map(ToString::to_string).collect())),
        Err(Error::Invalid { problems, .. }) => Err(problems.iter().map(ToString::to_string).collect()),
        Err(other) => panic!("{other}"),
    }
}

#[test]
fn the_keys_of_the_flush_interval_load_without_an_effect() {
    let (config, warnings) = load("[farad]\nsync = 'interval'\nsync-interval = '1s'").unwrap();
    assert_eq!(config, load("").unwrap().0);
    assert!(
        warnings.len() == 2 && warnings.iter().all(|warning| warning.contains("has no effect")),
        "{warnings:?}"
    );
}

#[test]
fn a_password_needs_authentication_unless_it_is_being_reset() {
    for (auth, http, starts) in [
        ("", "auth-enabled = true", true),
        ("", "", false),
        ("enabled = true", "", false),
        ("enabled = true", "auth-enabled = false", false),
        ("enabled = true", "bind-address = '127.0.0.1:9092'", false),
        ("", "auth-enabled = false\nbind-address = '127.0.0.1:9092'", false),
        ("enabled = true", "auth-enabled = false\nbind-address = '127.0.0.1:9092'", true),
    ] {
        let text = format!("[auth]\nadmin-password = 'secret'\n{auth}\n[http]\n{http}");
        match load(&text) {
            Ok(_) => assert!(starts, "{text}"),
            Err(problems) => {
                assert!(!starts && problems[0].contains("auth-enabled = true"), "{text}: {problems:?}")
            }
        }
    }
}

#[test]
fn a_store_has_one_url_or_one_for_each_replica() {
    let replicas = |keys: &str| {
        load(&format!("[[prometheus]]\n{keys}")).map(|(config, _)| config.prometheus[0].url.0.len())
    };
    assert_eq!(replicas("url = 'http://a?extra_filters={x=\"1\",y=\"2\"}'"), Ok(1));
    assert_eq!(replicas("url = ['http://a', 'http://b']\nremote-write-url = 'http://c/write'"), Ok(2));

    for (keys, expected) in [
        ("url = []", "url"),
        ("url = ['http://a', 'b']", "must start with http://"),
        (
            "url = 'http://a'\nremote-write-url = ['http://a/write', 'http://b/write']",
            "one for each entry of url",
        ),
    ] {
        assert!(replicas(keys).unwrap_err()[0].contains(expected), "{keys}");
    }
}

#[test]
fn shapes_that_load() {
    let cases: &[(&str, &[(&str, &str)])] = &[
        (
            "",
            &[
                ("influxdb[0].urls", r#"["http://localhost:8086"]"#),
                ("slack[0].default", "true"),
                ("mqtt[0].name", "\"default\""),
            ],
        ),
        // Lists: none, the default element changed, more than the default has.
        ("mqtt = []", &[("mqtt", "0 elements")]),
        (
            "[[influxdb]]\nname = 'a'",
            &[
                ("influxdb[0].name", "\"a\""),
                ("influxdb[0].enabled", "true"),
                ("influxdb[0].excluded-subscriptions._kapacitor", r#"["autogen"]"#),
            ],
        ),
        (
            "[[influxdb]]\nname='a'\nurls=['http://a']\n[[influxdb]]\nname='b'\nurls=['http://b']",
            &[
                ("influxdb", "2 elements"),
                ("influxdb[1].enabled", "false"),
                ("influxdb[1].excluded-subscriptions", "0 entries"),
                ("influxdb[1].startup-timeout", "\"5m0s\""),
                ("influxdb[1].compression", "\"gzip\""),
            ],
        ),
        // One table for a list.
        (
            "[slack]\nenabled=true\nurl='http://s'",
            &[("slack", "1 elements"), ("slack[0].enabled", "true"), ("slack[0].default", "false")],
        ),
        ("[discord]\nurl='http://d'", &[("discord[0].url", "\"http://d\"")]),
        ("[kubernetes]\nid='k'", &[("kubernetes[0].id", "\"k\"")]),
        ("[[kubernetes]]\nid='k'\n[[kubernetes]]\nid='l'", &[("kubernetes[1].id", "\"l\"")]),
        // Letter case of keys does not matter; free keys keep theirs.
        ("[HTTP]\nBind-Address=':1'", &[("http.bind-address", "\":1\"")]),
        (
            "[[httppost]]\nendpoint='e'\nurl='http://e'\n[httppost.headers]\nAuthorization='x'",
            &[("httppost[0].headers.Authorization", "\"x\""), ("httppost[0].endpoint", "\"e\"")],
        ),
        (
            "[[httppost]]\nheaders={A='b'}\nbasic-auth={username='u',password='p'}",
            &[("httppost[0].basic-auth.username", "\"u\"")],
        ),
        // A map adds to the default's entries.
        (
            "[[influxdb]]\n[influxdb.excluded-subscriptions]\nx=['y']",
            &[("influxdb[0].excluded-subscriptions", "2 entries")],
        ),
        // Numbers and durations.
        (
            "[[influxdb]]\ntimeout=0\nstartup-timeout='1h'",
            &[("influxdb[0].timeout", "\"0s\""), ("influxdb[0].startup-timeout", "\"1h0m0s\"")],
        ),
        (
            "[stats]\nstats-interval=''\ntiming-sample-rate=1",
            &[("stats.stats-interval", "\"10s\""), ("stats.timing-sample-rate", "1.0")],
        ),
        ("[smtp]\nport=2.5e1\ntoTemplates=['x']", &[("smtp.port", "25"), ("smtp.toTemplates", "[\"x\"]")]),
        ("[farad]\ngroup-ttl='1d'", &[("farad.group-ttl", "\"24h0m0s\"")]),
        // Forms in Kapacitor's documentation.
        (
            "[[kafka]]\nsasl-version=''\nsasl-oauth-scopes=''\nsasl-oauth-token-expiry-margin=5000000000",
            &[
                ("kafka[0].sasl-version", "absent"),
                ("kafka[0].sasl-oauth-scopes", "[]"),
                ("kafka[0].sasl-oauth-token-expiry-margin", "\"5s\""),
            ],
        ),
        ("[[kafka]]\nsasl-oauth-scopes='a, b'", &[("kafka[0].sasl-oauth-scopes", r#"["a", "b"]"#)]),
        ("[pushover]\nuser_key='k'", &[("pushover.user-key", "\"k\"")]),
        ("[http]\nauth-enabled=true\n[auth]\nmeta-addr='m:1'", &[("auth.enabled", "true")]),
        ("[auth]\nmeta-addr='m:1'", &[("auth.enabled", "false")]),
        ("[[kafka]]\nsasl-version=0", &[("kafka[0].sasl-version", "0")]),
        (
            "[[kafka]]\nsasl-extensions={a='b'}",
            &[("kafka[0].sasl-version", "absent"), ("kafka[0].sasl_extensions.a", "\"b\"")],
        ),
        (
            "[zenoss.severity-map]\nOK=0\ncritical='Bad'",
            &[
                ("zenoss.severity-map.OK", "0"),
                ("zenoss.severity-map.Critical", "\"Bad\""),
                ("zenoss.severity-map.Info", "\"Info\""),
            ],
        ),
        (
            "[udf.functions.f]\nprog='p'\ntimeout='10s'\n[udf.functions.f.env]\nA='b'",
            &[("udf.functions.f.env.A", "\"b\"")],
        ),
        // Zero values written by a program.
        (
            "[auth]\nenabled=false\nbcrypt-cost=0\ncache-expiration='0s'",
            &[("auth.bcrypt-cost", "10"), ("auth.cache-expiration", "\"0s\"")],
        ),
        ("[logging]\nlevel=''", &[("logging.level", "\"INFO\"")]),
        ("[pagerduty]\nenabled=false\nurl=''\nservice-key=''", &[("pagerduty.url", "\"\"")]),
        ("[smtp]\nenabled=false\nhost=''\nport=0\nfrom=''", &[("smtp.port", "0")]),
        ("[[udp]]\nenabled=true\nbind-address=':1'", &[("udp[0].buffer", "1000")]),
        ("[farad]\nqueue-bytes-max='1MiB'", &[("farad.queue-bytes-max", "\"1MiB\"")]),
    ];

    for (text, expected) in cases {
        let (config, warnings) = load(text).unwrap_or_else(|problems| panic!("{text}: {problems:?}"));
        assert_eq!(warnings, Vec::<String>::new(), "{text}");
        for (path, value) in *expected {
            assert_eq!(probe(&config, path), *value, "{path} of {text}");
        }
    }
}

#[test]
fn problems_in_a_file() {
    // Lines count from 1; the data directory is on line 1.
    let cases: &[(&str, &[&str])] = &[
        ("hostnam = 'x'", &["line 2: unknown key hostnam (did you mean hostname?)"]),
        (
            "[http]\nbind_adress = ':1'",
            &["line 3: unknown key http.bind_adress (did you mean bind-address?)"],
        ),
        ("[[influxdb]]\nzzzzzz = 1", &["line 3: unknown key influxdb[0].zzzzzz"]),
        ("[htttp]\nx = 1", &["line 2: unknown key htttp (did you mean http?)"]),
        ("[http]\nlog-enabled = 'yes'", &["line 3: http.log-enabled must be true or false, found a string"]),
        ("[smtp]\nport = '25'", &["line 3: smtp.port must be a whole number, found a string"]),
        ("[smtp]\nport = 2.5", &["line 3: smtp.port must be a whole number, found the number 2.5"]),
        (
            "[smtp]\nport = 99999999999999999999",
            &["line 3: smtp.port cannot be \"99999999999999999999\": the number is too large"],
        ),
        (
            "[stats]\nstats-interval = '10'",
            &[
                "line 3: stats.stats-interval cannot be \"10\": the duration lacks a unit (ns, us, ms, s, m or h)",
            ],
        ),
        (
            "[stats]\nstats-interval = 10",
            &[
                "line 3: stats.stats-interval cannot be \"10\": the duration lacks a unit (ns, us, ms, s, m or h)",
            ],
        ),
        (
            "[stats]\nstats-interval = '-1s'",
            &["line 3: stats.stats-interval cannot be \"-1s\": a duration must not be negative"],
        ),
        (
            "[influxdb]\nname='x'",
            &["line 2: influxdb must be a list of tables (write [[influxdb]] instead of [influxdb])"],
        ),
        ("http = 1", &["line 2: http must be a table, found the number 1"]),
        (
            "[[influxdb]]\nurls = 'http://a'",
            &["line 3: influxdb[0].urls must be a list of strings, found a string"],
        ),
        (
            "[[influxdb]]\nurls = ['a', 1]",
            &["line 3: influxdb[0].urls must be a list of strings, found the number 1"],
        ),
        (
            "[[influxdb]]\nsubscription-mode = 'x'",
            &["line 3: influxdb[0].subscription-mode cannot be \"x\": it must be \"cluster\" or \"server\""],
        ),
        (
            "[http]\nshutdown-timeout='1s'\nShutdown-Timeout='2s'",
            &[
                "line 3: http.shutdown-timeout is set twice, as Shutdown-Timeout and as shutdown-timeout (keep one of them)",
            ],
        ),
        ("[telegram]\ntoken = 5", &["line 3: telegram.token must be a string, found the number 5"]),
        // All problems are reported together.
        (
            "a = 1\n[http]\nb = 2\nlog-enabled = 3",
            &[
                "line 2: unknown key a",
                "line 4: unknown key http.b",
                "line 5: http.log-enabled must be true or false, found the number 3",
            ],
        ),
        (
            "hostname =\u{a0}\"a\"",
            &[
                "line 2: not valid TOML: missing opening quote, expected `\"` (this line or one next to it has a non-breaking space, as from a web page: use ordinary spaces)",
            ],
        ),
        ("[http\nx", &["line 2: not valid TOML: unclosed table, expected `]`"]),
    ];

    for (text, expected) in cases {
        let problems = load(text).expect_err(text);
        assert_eq!(problems, *expected, "{text}");
    }
}

#[test]
fn text_without_quotes_is_recognised() {
    for value in ["127.0.0.1:19092", "/var/lib/kapacitor", ":9092", "localhost"] {
        let problems = load(&format!("[http]\nbind-address = {value}\n")).expect_err(value);
        assert_eq!(problems.len(), 1, "{problems:?}");
        let hint = "(a string needs quotes: bind-address = \"…\")";
        assert!(problems[0].starts_with("line 3: ") && problems[0].ends_with(hint), "{problems:?}");
    }

    for text in ["[http]\nlog-enabled = True", "hostname = 'a'\nhostname = 5"] {
        let problems = load(text).expect_err(text);
        assert!(!problems[0].contains("quotes: "), "{problems:?}");
    }
}

#[test]
fn warnings() {
    for (text, warning) in [
        (
            "[teams]\ndefault=true",
            "line 3: teams.default has no effect: there is only one [teams] section (remove it)",
        ),
        (
            "[[kafka]]\nsasl-oauth-token-expiry-margin=10",
            "line 3: kafka[0].sasl-oauth-token-expiry-margin is 10 nanoseconds (add a unit, as in sasl-oauth-token-expiry-margin = \"10s\")",
        ),
        (
            "[[dns]]\nid='d'\ntype='A'",
            "dns[0].port: must be set for type A (the section is disabled; fix this before you enable it)",
        ),
        (
            "[http]\nauth-enabled=true\n[auth]\nenabled=false\nmeta-addr='m:1'",
            "auth.meta-addr has no effect: [auth] is disabled, so only this server's own users can log in (set enabled = true to use the meta node)",
        ),
        (
            "[[marathon]]\nid='m'\ntimeout='30s'",
            "line 4: marathon[0].timeout has no effect: Kapacitor no longer uses it (remove it)",
        ),
        (
            "[[static-discovery]]\nid='s'\n[static.labels]\na='b'",
            "line 4: static has no effect: the labels of a [[static-discovery]] belong in [static-discovery.labels] (remove it)",
        ),
    ] {
        let (_, warnings) = load(text).unwrap_or_else(|problems| panic!("{text}: {problems:?}"));
        assert_eq!(warnings, [warning], "{text}");
    }
}

#[test]
fn a_store_has_one_complete_kind_of_credentials() {
    for (keys, expected) in [
        ("username='a'\npassword='b'\ntoken='c'", None),
        ("username='a'\npassword-file='/b'", None),
        ("oauth-token-url='https://a'\noauth-client-id='b'\noauth-client-secret-file='/c'", None),
        ("sigv4-region='a'\nsigv4-role-arn='b'", None),
        ("token='a'\ntoken-file='/b'", Some("token-file: cannot be combined with token")),
        ("username='a'\nsigv4-region='b'", Some("sigv4-region: cannot be combined with username")),
        ("password-file='/a'", Some("password-file: needs username")),
        ("oauth-token-url='https://a'", Some("oauth-token-url: needs oauth-client-id")),
        ("sigv4-role-arn='a'", Some("sigv4-role-arn: needs sigv4-region")),
    ] {
        let problems = load(&format!("[[prometheus]]\nurl='http://p'\n{keys}")).err().unwrap_or_default();
        let found: Vec<_> =
            problems.iter().filter_map(|problem| problem.split("prometheus[0].").last()).collect();
        assert_eq!(found, expected.as_slice(), "{keys}");
    }
}

#[test]
fn checks_of_values() {
    let cases: &[(&str, &[&str])] = &[
        ("hostname=''", &["hostname: must be set"]),
        (
            "[http]\nbind-address='9092'",
            &["http.bind-address: invalid address \"9092\": missing port; write host:port"],
        ),
        (
            "[http]\nbind-address=':99999'",
            &["http.bind-address: invalid address \":99999\": port 99999 is out of range"],
        ),
        ("[load]\nenabled=true\ndir='load'", &["load.dir: must be an absolute path"]),
        ("[auth]\nenabled=true\nbcrypt-cost=3", &["auth.bcrypt-cost: must be from 4 to 31, got 3"]),
        (
            "[logging]\nlevel='LOUD'",
            &["logging.level: \"LOUD\" is not one of \"DEBUG\", \"INFO\", \"WARN\", \"ERROR\", \"OFF\""],
        ),
        ("[[influxdb]]\nname='a/b'", &["influxdb[0].name: may hold only letters, digits, '.', '-' and '_'"]),
        ("[[influxdb]]\nurls=['http://a:b']", &["influxdb[0].urls: invalid url: the port is not a number"]),
        (
            "[[influxdb]]\nname='a'\nenabled=true\nurls=['http://a']\n[[influxdb]]\nname='a'\nenabled=true\nurls=['http://b']",
            &[
                "influxdb: one of the enabled clusters must be marked as default",
                "influxdb: two elements have the name \"a\"",
            ],
        ),
        (
            "[smtp]\nenabled=true\nport=0\nto=['x']",
            &[
                "smtp.from: must be set",
                "smtp.port: invalid port 0",
                "smtp.to: \"x\" is not an e-mail address",
            ],
        ),
        ("[slack]\nenabled=true", &["slack[0].url: must be set when the handler is enabled"]),
        (
            "[[slack]]\nenabled=true\nurl='http://s'\nworkspace='a'\n[[slack]]\nworkspace='b'",
            &["slack: one workspace must be marked as default"],
        ),
        ("[udf.functions.f]\nprog='p'", &["udf.functions.f: timeout must be more than 1ms, such as \"10s\""]),
        (
            "[udf.functions.f]\ntimeout='1s'\nprog='p'\nsocket='s'",
            &["udf.functions.f: both socket and process are configured; keep one"],
        ),
        (
            "[[mqtt]]\nenabled=true\nurl='tcp://m:1'\nname='a'\n[[mqtt]]\nname='b'",
            &["mqtt: no broker is marked as default"],
        ),
        (
            "[[httppost]]\nalert-template='a'\nalert-template-file='b'",
            &[
                "httppost[0].alert-template-file: must be an absolute path",
                "httppost[0].alert-template: only one of alert-template and alert-template-file may be set",
            ],
        ),
        ("[[kafka]]\nenabled=true", &["kafka[0].brokers: must hold at least one broker"]),
        ("[[dns]]\nenabled=true\nid='d'\ntype='A'", &["dns[0].port: must be set for type A"]),
        (
            "[[scraper]]\nenabled=true\nname='s'",
            &["scraper[0].db: must be set", "scraper[0].rp: must be set"],
        ),
        (
            "[[scraper]]\nenabled=true\nname='s'\ndb='d'\nrp='r'\nscheme='htps'",
            &["scraper[0].scheme: \"htps\" is not one of \"http\", \"https\""],
        ),
        (
            "[[static-discovery]]\nid='s'\n[[static-discovery]]\nid='s'\nenabled=true\n[[static-discovery]]\nid='s'\nenabled=true",
            &["static-discovery: two elements have the id \"s\""],
        ),
        (
            "[collectd]\nenabled=true\nparse-multivalue-plugin='merge'",
            &["collectd.parse-multivalue-plugin: \"merge\" is not one of \"split\", \"join\""],
        ),
        ("[kubernetes]\nenabled=true", &["kubernetes[0].api-servers: must hold at least one URL"]),
        (
            "[cluster]\nenabled=true\npeers=['a']",
            &[
                "cluster.peers: invalid address \"a\": missing port; write host:port",
                "cluster.shared-secret: must be set: use 32 random characters or more, the same on all members; kapacitorctl secret prints some",
            ],
        ),
        ("[cluster]\nshards=-1", &["cluster.shards: must be from 0 to 1024"]),
        (
            "[tls]\nmin-version='ssl3'",
            &[
                "tls.min-version: \"ssl3\" is not one of \"TLS1.0\", \"1.0\", \"TLS1.1\", \"1.1\", \"TLS1.2\", \"1.2\", \"TLS1.3\", \"1.3\"",
            ],
        ),
        ("[stats]\nstats-interval='0s'", &["stats.stats-interval: must be more than 0"]),
    ];

    for (text, expected) in cases {
        let problems = load(text).expect_err(text);
        let mut problems: Vec<&str> = problems.iter().map(String::as_str).collect();
        problems.sort_unstable();
        assert_eq!(problems, *expected, "{text}");
    }
}

#[test]
fn files_of_packages_differ_from_the_defaults_only_in_paths_and_addresses() {
    let built_in = load("").unwrap().0;
    for name in ["docker", "packages"] {
        let path = format!("{}/../../../deploy/{name}/kapacitor.conf", env!("CARGO_MANIFEST_DIR"));
        let text = std::fs::read_to_string(path).expect("the file");
        let (mut config, _) = Config::from_toml(&text).expect("a valid file");
        config.data_dir.clone_from(&built_in.data_dir);
        config.replay.dir.clone_from(&built_in.replay.dir);
        config.storage.boltdb.clone_from(&built_in.storage.boltdb);
        config.http.bind_address.clone_from(&built_in.http.bind_address);
        assert_eq!(config, built_in, "{name}");
    }
}

#[test]
fn a_scraper_honors_timestamps_unless_its_section_says_otherwise() {
    let text =
        "data_dir = '/d'\n[[scraper]]\nname = 'a'\n[[scraper]]\nname = 'b'\nhonor-timestamps = false\n";
    let (config, _) = Config::from_toml(text).expect("a valid file");
    assert_eq!(Vec::from_iter(config.scraper.iter().map(|scraper| scraper.honor_timestamps)), [true, false]);
}
