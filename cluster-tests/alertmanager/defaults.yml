# Every integration with only the keys that it requires. The first segment of a path names the integration.
global:
  smtp_smarthost: SMTP
  smtp_from: pager@example.com
  smtp_require_tls: false
route: {receiver: all, group_by: [alertname], group_wait: 1s, group_interval: 1s}
receivers:
  - name: all
    discord_configs: [{webhook_url: 'http://HTTP/discord'}]
    email_configs: [{to: email@example.com}]
    incidentio_configs: [{url: 'http://HTTP/incidentio', alert_source_token: token}]
    jira_configs: [{api_url: 'http://HTTP/jira/rest/api/2/', project: OPS, issue_type: Bug}]
    mattermost_configs: [{webhook_url: 'http://HTTP/mattermost'}]
    msteams_configs: [{webhook_url: 'http://HTTP/msteams'}]
    msteamsv2_configs: [{webhook_url: 'http://HTTP/msteamsv2'}]
    opsgenie_configs: [{api_url: 'http://HTTP/opsgenie/', api_key: key}]
    pagerduty_configs:
      - {url: 'http://HTTP/pagerduty', routing_key: key}
      - service_key: key
        http_config: &fixed_address {proxy_url: 'http://HTTP', tls_config: {insecure_skip_verify: true}}
    pushover_configs: [{token: token, user_key: user, http_config: *fixed_address}]
    rocketchat_configs: [{api_url: 'http://HTTP/rocketchat/', token: token, token_id: id}]
    slack_configs: [{api_url: 'http://HTTP/slack'}]
    sns_configs:
      - api_url: http://HTTP/sns
        topic_arn: arn:aws:sns:us-east-1:123456789012:alerts
        sigv4: {region: us-east-1, access_key: id, secret_key: secret}
    telegram_configs: [{api_url: 'http://HTTP/telegram', bot_token: '1:token', chat_id: -5}]
    victorops_configs: [{api_url: 'http://HTTP/victorops/', api_key: key, routing_key: ops}]
    webex_configs: [{api_url: 'http://HTTP/webex', room_id: room, http_config: {authorization: {credentials: token}}}]
    webhook_configs: [{url: 'http://HTTP/webhook'}]
    wechat_configs: [{api_url: 'http://HTTP/wechat/', api_secret: secret, corp_id: corp}]
