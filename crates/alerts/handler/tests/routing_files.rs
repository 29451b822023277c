//! Which routing files are accepted, and with which warnings.

use serde_json::{Value, json};
use std::path::Path;

const URL: &str = "https://receiver.example/s3cret";

fn read(text: &str, directory: &Path) -> (Result<Value, String>, Vec<String>) {
    let mut warnings = Vec::new();
    (handler::alertmanager::read(text, &directory.join("alertmanager.yml"), &mut warnings), warnings)
}

/// The mapping at a dotted path, which is created. Lists have one item.
fn place<'a>(file: &'a mut Value, path: &[&str]) -> &'a mut Value {
    path.iter().fold(file, |value, key| {
        if *key != "0" {
            return &mut value[*key];
        }
        if value.is_null() {
            *value = json!([{}]);
        }
        &mut value[0]
    })
}

fn members(mapping: &Value) -> impl Iterator<Item = (&String, &Value)> {
    mapping.as_object().into_iter().flatten()
}

#[test]
fn every_key_of_alertmanager_works_or_is_ignored_with_a_warning() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("FILE"), format!("{URL}\n")).unwrap();
    std::fs::write(directory.path().join("NUMBER_FILE"), "-100\n").unwrap();

    let list = include_str!("alertmanager_keys.yml").replace(": URL", &format!(": '{URL}'"));
    let list = files::Document::from_yaml(&list.replace(": PEM", ": '-----BEGIN'")).unwrap().into_written();
    let mut count = 0;
    for entry in list["places"].as_array().unwrap() {
        let path: Vec<&str> = entry["place"].as_str().unwrap().split_terminator('.').collect();
        let keys = members(&entry["keys"]).map(|key| (key, 0));
        for ((key, value), expected) in keys.chain(members(&entry["ignored"]).map(|key| (key, 1))) {
            let mut file = json!({ "route": { "receiver": "r" }, "receivers": [{ "name": "r" }] });
            for (name, value) in members(&entry["above"]) {
                place(&mut file, &path[..4])[name] = value.clone();
            }
            let replaced = key.strip_suffix("_file");
            let required = members(&entry["required"]).filter(|(name, _)| Some(name.as_str()) != replaced);
            for (name, value) in required.chain([(key, value)]) {
                place(&mut file, &path)[name] = value.clone();
            }

            let (result, warnings) = read(&file.to_string(), directory.path());
            assert_eq!((result.err(), warnings.len()), (None, expected), "{file}: {warnings:?}");
            count += 1;
        }
    }

    assert!(count > 280, "{count}");
}

#[test]
fn a_key_that_another_makes_ineffective_gets_one_warning() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("FILE"), URL).unwrap();

    for (kind, settings, key) in [
        ("pagerduty", "service_key: a", "global.pagerduty_url"),
        ("email", "to: a@b, auth_password: a", "auth_password"),
        ("email", "to: a@b, require_tls: false, tls_config: {server_name: a}", "tls_config"),
        ("email", "to: a@b, threading: {thread_by_date: daily}", "thread_by_date"),
        ("incidentio", "url: URL, alert_source_token: a, http_config: {bearer_token: b}", "bearer_token"),
        ("jira", "api_url: URL, project: A, issue_type: B, reopen_duration: 1h", "reopen_duration"),
        ("jira", "api_url: URL, project: A, issue_type: B, reopen_transition: a", "reopen_transition"),
        ("mattermost", "webhook_url: URL, title: a, attachments: [{text: a}]", "title"),
        ("mattermost", "webhook_url: URL, priority: {requested_ack: true}", "requested_ack"),
        ("opsgenie", "api_key: a, api_url: URL, http_config: {basic_auth: {username: a}}", "basic_auth"),
        ("webhook", "url: URL, url_file: FILE", "0.url:"),
        ("webhook", "url: URL, payload: {a: b}, max_alerts: 1", "max_alerts"),
        ("webhook", "url: URL, http_config: {basic_auth: {password: a}}", "password"),
        ("webhook", "url: URL, http_config: {authorization: {type: a}}", "type"),
        ("webhook", "url: URL, http_config: {authorization: {credentials: a}, bearer_token: b}", "bearer"),
        ("webhook", "url: URL, http_config: {proxy_url: URL, proxy_from_environment: true}", "proxy_from"),
        ("webhook", "url: URL, http_config: {tls_config: {ca: '-----BEGIN', ca_file: a}}", "ca_file"),
        ("webhook", "url: URL, http_config: {tls_config: {min_version: TLS10}}", "min_version"),
    ] {
        let text = format!(
            "global: {{pagerduty_url: URL, smtp_from: a@b, smtp_smarthost: 'a:25'}}
route: {{receiver: r}}
receivers: [{{name: r, {kind}_configs: [{{{settings}}}]}}]"
        );
        let (result, warnings) = read(&text.replace("URL", &format!("'{URL}'")), directory.path());
        assert_eq!((result.err(), warnings.len()), (None, 1), "{settings}: {warnings:?}");
        assert!(warnings[0].contains(key) && warnings[0].contains("ignored"), "{warnings:?}");
    }
}

#[test]
fn typing_errors_that_alertmanager_accepts_are_warnings_with_line_and_cause() {
    for (route, integration, expected) in [
        (r#"matchers: ['team="db" env="prod"']"#, "", "line 3: route.routes.0.matchers.0: the quotes"),
        (r#"matchers: ['team="db']"#, "", "a quote is missing"),
        (r#"matchers: ["team='db'"]"#, "", "values take double quotes"),
        (r#"matchers: ['team~="db"']"#, "", "none of Alertmanager's operators"),
        ("", "email_configs: [{to: a@b, from: pager, smarthost: 'a:25'}]\n---", "is not an e-mail address"),
        ("labels: {a: '{{ routeLabels `a` }}'}", "", "line 3: route.routes.0.labels.a: "),
        ("group_by: ['a, b']", "", "is taken as one label"),
        (
            "",
            "telegram_configs: [{bot_token: a, chat_id: '${CHAT}'}]",
            "line 6: receivers.0.telegram_configs.0.chat_id",
        ),
        ("", "telegram_configs: [{bot_token: '${TOKEN}', chat_id: 1}]", "looks like a placeholder"),
        ("", "pagerduty_configs: [{routing_key: a, links: [{text: a}]}]", "href is missing"),
        ("", "rocketchat_configs: [{token: a, token_id: b, fields: [{title: a}]}]", "value is missing"),
        ("", "pagerduty_configs: [{routing_key: a, severity: high}]", "expected one of critical"),
    ] {
        let text = format!(
            "route:\n  receiver: r\n  routes: [{{{route}}}]\nreceivers:\n  - name: r\n    {integration}\n"
        );
        let (result, warnings) = read(&text, Path::new(""));
        assert!(
            result.is_ok() && warnings.iter().any(|warning| warning.contains(expected)),
            "{text}{result:?} {warnings:?}"
        );
    }
}

#[test]
fn a_misspelt_key_in_a_list_is_refused() {
    for (integration, expected) in [
        ("opsgenie_configs: [{api_key: a, responders: [{type: team, nmae: db}]}]", "did you mean name?"),
        ("slack_configs: [{api_url: 'http://a', fields: [{titel: a, value: b}]}]", "did you mean title?"),
    ] {
        let text = format!("route: {{receiver: r}}\nreceivers:\n  - name: r\n    {integration}\n");
        let (result, _) = read(&text, Path::new(""));
        assert!(result.as_ref().is_err_and(|error| error.contains(expected)), "{text}{result:?}");
    }
}

#[test]
fn a_service_that_ends_gets_a_warning() {
    for (integration, expected) in [
        ("opsgenie_configs: [{api_key: a}]", "5 April 2027"),
        ("opsgenie_configs: [{api_key: a, api_url: 'https://api.eu.opsgenie.com'}]", "5 April 2027"),
        ("msteams_configs: [{webhook_url: 'https://a.webhook.office.com/s3cret'}]", "connectors"),
        ("msteamsv2_configs: [{webhook_url: 'https://a.webhook.office.com/s3cret'}]", "connectors"),
    ] {
        let (result, warnings) =
            read(&format!("route: {{receiver: r}}\nreceivers: [{{name: r, {integration}}}]"), Path::new(""));
        assert_eq!((result.err(), warnings.len()), (None, 1), "{warnings:?}");
        assert!(warnings[0].contains(expected) && !warnings[0].contains("s3cret"), "{warnings:?}");
    }
}

#[test]
fn a_stored_file_shows_none_of_its_secrets() {
    let text = "
route: {receiver: r}
tracing: {headers: {X-A: {secrets: [s3cret]}}}
global: {slack_app_token: s3cret, rocketchat_token: s3cret, rocketchat_token_id: s3cret, wechat_api_secret: s3cret,
  mattermost_webhook_url: 'http://a/s3cret', smtp_auth_secret: s3cret, smtp_tls_config: {key: '-----BEGIN s3cret'}}
receivers:
  - name: r
    sns_configs: [{topic_arn: a, sigv4: {access_key: s3cret, secret_key: s3cret}}]
    webhook_configs:
      - url: 'http://a/s3cret/{{ .Status }}'
        http_config:
          proxy_url: http://me:s3cret@proxy
          proxy_connect_header: {X-A: [s3cret]}
          tls_config: {key: '-----BEGIN s3cret'}
          oauth2: {client_id: a, token_url: 'http://a:s3cret@a', client_secret: s3cret}
      - url: http://a
        http_config:
          oauth2: {client_id: a, token_url: 'http://a', client_certificate_key: s3cret,
            grant_type: 'urn:ietf:params:oauth:grant-type:jwt-bearer'}
";
    let stored = read(text, Path::new("")).0.unwrap();
    let mut shown = routing::secrets::hidden(&stored);

    for text in [shown.to_string(), routing::secrets::for_alertmanager(&stored).to_string()] {
        assert!(!text.contains("s3cret"), "{text}");
    }

    assert_eq!(read(&shown.to_string(), Path::new("")), (Ok(shown.clone()), vec![]));
    assert_eq!((routing::secrets::restore(&mut shown, &stored), shown), (vec![], stored));
}
