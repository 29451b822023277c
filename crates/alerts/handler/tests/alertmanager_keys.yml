# Every key of Alertmanager 0.35's configuration, by its place. Each is tried alone, beside `required`, where `X_file` replaces `X`.
# A key in `keys` must be accepted without a word, and one in `ignored` with a warning. URL, FILE and PEM stand for valid values.
places:
- place: ''
  keys: {templates: [], inhibit_rules: [], time_intervals: [], mute_time_intervals: []}
  ignored: {tracing: {endpoint: 'localhost:4317'}, event_recorder: {file_outputs: [{path: events}]}}
- place: global
  keys: {
    resolve_timeout: 5m, http_config: {}, jira_api_url: URL, smtp_from: a@example.com, smtp_hello: host, smtp_smarthost: 'host:25',
    smtp_auth_username: a, smtp_auth_password: a, smtp_auth_password_file: FILE, smtp_auth_secret: a, smtp_auth_secret_file: FILE,
    smtp_auth_identity: a, smtp_require_tls: false, smtp_tls_config: {}, smtp_force_implicit_tls: true, slack_api_url: URL,
    slack_api_url_file: FILE, slack_app_token: a, slack_app_token_file: FILE, slack_app_url: URL, pagerduty_url: URL,
    opsgenie_api_url: URL, opsgenie_api_key: a, opsgenie_api_key_file: FILE, wechat_api_url: URL, wechat_api_secret: a,
    wechat_api_secret_file: FILE, wechat_api_corp_id: a, victorops_api_url: URL, victorops_api_key: a, victorops_api_key_file: FILE,
    telegram_api_url: URL, telegram_bot_token: a, telegram_bot_token_file: FILE, webex_api_url: URL, rocketchat_api_url: URL,
    rocketchat_token: a, rocketchat_token_file: FILE, rocketchat_token_id: a, rocketchat_token_id_file: FILE,
    mattermost_webhook_url: URL, mattermost_webhook_url_file: FILE }
- place: route.routes.0
  keys: {
    receiver: r, group_by: [a], match: {a: b}, match_re: {a: b}, matchers: [a=b], mute_time_intervals: [], active_time_intervals: [],
    continue: true, routes: [], group_wait: 1s, group_interval: 1s, repeat_interval: 1h, labels: {a: b} }
- place: inhibit_rules.0
  keys: {
    name: a, source_match: {a: b}, source_match_re: {a: b}, source_matchers: [a=b], target_match: {a: b}, target_match_re: {a: b},
    target_matchers: [a=b], equal: [a] }
- place: time_intervals.0
  required: {name: a}
  keys:
    time_intervals:
      - {times: [{start_time: '09:00', end_time: '17:00'}], weekdays: ['friday:monday'], days_of_month: ['1'], months: [may], years: ['2030'], location: UTC}
- place: receivers.0
  ignored: {labels: {team: db}}
- place: receivers.0.webhook_configs.0
  required: {url: URL}
  keys: {send_resolved: false, url_file: FILE, max_alerts: 5, timeout: 2.5s, payload: {a: b}}
- place: receivers.0.webhook_configs.0.http_config
  above: {url: URL}
  keys: {
    basic_auth: {username: a, password: b}, authorization: {type: Token, credentials_file: FILE}, bearer_token: a,
    bearer_token_file: FILE, enable_http2: false, follow_redirects: false, proxy_from_environment: true,
    http_headers: {X-A: {values: [a], secrets: [b], files: [FILE]}} }
  ignored: {enable_http2: true}
- place: receivers.0.webhook_configs.0.http_config
  above: {url: URL}
  required: {proxy_url: 'socks5://proxy.example:1080'}
  keys: {no_proxy: .example, proxy_connect_header: {X-A: [a]}, basic_auth: {username_file: FILE, password_file: FILE}}
- place: receivers.0.webhook_configs.0.http_config.oauth2
  above: {url: URL}
  required: {client_id: a, token_url: URL, proxy_url: URL}
  keys: {
    client_secret: a, client_secret_file: FILE, scopes: [a], endpoint_params: {a: b}, tls_config: {}, no_proxy: a,
    proxy_from_environment: false, proxy_connect_header: {X-A: [a]}, grant_type: client_credentials }
  ignored: {client_certificate_key: PEM, client_certificate_key_id: a, signature_algorithm: RS512, iss: a, audience: a, claims: {a: b}}
- place: receivers.0.webhook_configs.0.http_config.oauth2
  above: {url: URL}
  required: {client_id: a, token_url: URL, grant_type: 'urn:ietf:params:oauth:grant-type:jwt-bearer', client_certificate_key: PEM}
  keys: {client_certificate_key_file: FILE, client_certificate_key_id: a, signature_algorithm: RS512, iss: a, audience: a, claims: {a: b}}
  ignored: {client_secret: a}
- place: receivers.0.webhook_configs.0.http_config.tls_config
  above: {url: URL}
  keys: {
    ca: PEM, cert: PEM, key: PEM, ca_file: FILE, cert_file: FILE, key_file: FILE, server_name: a, insecure_skip_verify: true,
    min_version: TLS13, max_version: TLS12 }
- place: receivers.0.discord_configs.0
  required: {webhook_url: URL}
  keys: {http_config: {}, webhook_url_file: FILE, content: a, title: a, message: a, username: a, avatar_url: URL}
- place: receivers.0.email_configs.0
  required: {to: a@example.com, from: b@example.com, smarthost: 'host:25', auth_username: a}
  keys: {
    hello: a, auth_username: a, auth_password: a, auth_password_file: FILE, auth_secret: a, auth_secret_file: FILE, auth_identity: a,
    headers: {Subject: a, Cc: c@example.com}, html: a, text: a, require_tls: false, tls_config: {server_name: a},
    force_implicit_tls: true, threading: {enabled: true, thread_by_date: daily} }
- place: receivers.0.incidentio_configs.0
  required: {url: URL}
  keys: {http_config: {}, url_file: FILE, alert_source_token: a, alert_source_token_file: FILE, max_alerts: 1, timeout: 1s, metadata: {a: b}}
- place: receivers.0.jira_configs.0
  required: {api_url: URL, project: A, issue_type: Bug, reopen_transition: a, reopen_duration: 1d}
  keys: {
    http_config: {}, api_type: cloud, summary: {template: a, enable_update: false}, description: a, labels: [a], priority: a,
    reopen_transition: a, resolve_transition: a, wont_fix_resolution: a, reopen_duration: 1d, fields: {a: {b: c}} }
- place: receivers.0.mattermost_configs.0
  required: {webhook_url: URL}
  keys: {
    http_config: {}, webhook_url_file: FILE, channel: a, username: a, text: a, fallback: a, color: a, pretext: a, author_name: a,
    author_link: a, author_icon: a, title: a, title_link: a, fields: [{title: a, value: a, short: true}], thumb_url: a, footer: a,
    footer_icon: a, image_url: a, icon_url: a, icon_emoji: a, type: a, props: {card: a},
    priority: {priority: urgent, requested_ack: true, persistent_notifications: true},
    attachments: [{
      fallback: a, color: a, pretext: a, text: a, author_name: a, author_link: a, author_icon: a, title: a, title_link: a, fields: [],
      thumb_url: a, footer: a, footer_icon: a, image_url: a }] }
- place: receivers.0.msteams_configs.0
  required: {webhook_url: URL}
  keys: {http_config: {}, webhook_url_file: FILE, title: a, summary: a, text: a}
- place: receivers.0.msteamsv2_configs.0
  required: {webhook_url: URL}
  keys: {http_config: {}, webhook_url_file: FILE, title: a, text: a}
- place: receivers.0.opsgenie_configs.0
  required: {api_key: a, api_url: URL}
  keys: {
    http_config: {}, api_key_file: FILE, api_url: URL, message: a, description: a, source: a, details: {a: b}, entity: a,
    responders: [{id: a, type: team}, {name: a, type: schedule}, {username: a, type: user}], actions: a, tags: a, note: a, priority: P1,
    update_alerts: true }
- place: receivers.0.pagerduty_configs.0
  required: {routing_key: a}
  keys: {
    http_config: {}, routing_key_file: FILE, url: URL, client: a, client_url: a, description: a,
    details: {a: b}, images: [{src: a, alt: a, href: a}], links: [{href: a, text: a}], source: a, severity: info, class: a, component: a,
    group: a, timeout: 1s }
- place: receivers.0.pagerduty_configs.0
  required: {service_key: a}
  keys: {service_key_file: FILE, client: a, client_url: a, description: a, details: {a: b}}
  ignored: {url: URL, routing_key: a, severity: info, source: a, class: a, component: a, group: a, links: [{href: a}], images: [{src: a}]}
- place: receivers.0.pushover_configs.0
  required: {user_key: a, token: a}
  keys: {
    http_config: {}, user_key_file: FILE, token_file: FILE, title: a, message: a, url: a, url_title: a, device: a, sound: a, priority: '1',
    retry: 1m, expire: 1h, ttl: 1h, html: true, monospace: true }
- place: receivers.0.rocketchat_configs.0
  required: {token: a, token_id: a}
  keys: {
    http_config: {}, api_url: URL, token_id_file: FILE, token_file: FILE, channel: a, color: a, title: a, title_link: a, text: a,
    fields: [{title: a, value: a, short: true}], short_fields: true, emoji: a, icon_url: a, image_url: a, thumb_url: a,
    message_text: a, actions: [{type: button, text: a, url: a, msg: a}] }
  ignored: {link_names: true}
- place: receivers.0.slack_configs.0
  required: {api_url: 'https://slack.example/api/chat.postMessage'}
  keys: {
    http_config: {}, api_url_file: FILE, channel: a, username: a, color: a, title: a,
    title_link: a, pretext: a, text: a, message_text: a, fields: [{title: a, value: a, short: true}], short_fields: true, footer: a,
    fallback: a, callback_id: a, icon_emoji: a, icon_url: a, image_url: a, thumb_url: a, link_names: true, mrkdwn_in: [text],
    update_message: true, post_updates_to_thread: true, timeout: 1s,
    actions: [
      {type: button, text: a, url: a},
      {type: button, text: a, style: a, name: a, value: a, confirm: {text: a, title: a, ok_text: a, dismiss_text: a}}] }
  ignored: {app_url: URL}
- place: receivers.0.slack_configs.0
  required: {app_token: a}
  keys: {app_token_file: FILE, app_url: URL}
  ignored: {api_url: URL, http_config: {bearer_token: a}, actions: [{type: button, text: a, url: a, name: a}]}
- place: receivers.0.sns_configs.0
  required: {topic_arn: a}
  keys: {
    http_config: {}, api_url: URL, subject: a, message: a, attributes: {a: b},
    sigv4: {region: a, access_key: a, secret_key: a, profile: a, role_arn: a, external_id: a, use_fips_sts_endpoint: true} }
  ignored: {use_aws_http_client: true, timeout: 1s, http_config: {bearer_token: a}, sigv4: {external_id: a}}
- place: receivers.0.sns_configs.0
  keys: {phone_number: '+1', target_arn: a}
- place: receivers.0.sns_configs.0.sigv4
  above: {topic_arn: a}
  required: {role_arn: a}
  ignored: {session_name: a, tags: {a: b}, service_name: a}
- place: receivers.0.telegram_configs.0
  required: {bot_token: a, chat_id: 1}
  keys: {
    http_config: {}, api_url: URL, bot_token_file: FILE, chat_id_file: NUMBER_FILE, message_thread_id: 1, message: a,
    disable_notifications: true, parse_mode: MarkdownV2, timeout: 1s }
- place: receivers.0.victorops_configs.0
  required: {api_key: a, routing_key: a}
  keys: {
    http_config: {}, api_key_file: FILE, api_url: URL, message_type: INFO, state_message: a, entity_display_name: a, monitoring_tool: a,
    custom_fields: {a: b} }
- place: receivers.0.webex_configs.0
  required: {room_id: a, http_config: {authorization: {credentials: a}}}
  keys: {api_url: URL, message: a}
- place: receivers.0.wechat_configs.0
  required: {api_secret: a, corp_id: a}
  keys: {
    http_config: {}, api_secret_file: FILE, message: a, api_url: URL, to_user: a, to_party: a, to_tag: a, agent_id: a,
    message_type: markdown }
