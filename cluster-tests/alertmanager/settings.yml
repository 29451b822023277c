# Every integration with the keys that change its requests. The first segment of a path names the integration.
route: {receiver: all, group_by: [alertname], group_wait: 1s, group_interval: 1s}
receivers:
  - name: all
    discord_configs:
      - webhook_url: http://HTTP/discord
        title: &title '{{ .Status | title }}: {{ .GroupLabels.alertname }} ({{ .NotificationReason }})'
        message: &text '{{ range .Alerts }}{{ .Labels.host }} since {{ .StartsAt.Format "15:04" }}, {{ .Annotations.summary }}; {{ end }}'
        content: &team '{{ .CommonLabels.team }}'
        username: pager
        avatar_url: &link 'http://wiki.example/{{ .GroupLabels.alertname }}'
    email_configs:
      - send_resolved: true
        to: 'email@example.com, {{ .CommonLabels.team }}@example.com'
        from: Pager <pager@example.com>
        smarthost: SMTP
        require_tls: false
        headers: {subject: *title, Reply-To: help@example.com, X-Team: *team}
        text: *text
        html: '<b>{{ .CommonLabels }}</b>'
        threading: {enabled: true, thread_by_date: none}
    incidentio_configs: [{url: 'http://HTTP/incidentio', http_config: {authorization: {credentials: token}}}]
    jira_configs:
      - api_url: http://HTTP/jira/rest/api/2/
        project: OPS
        issue_type: Bug
        summary: {template: *title, enable_update: false}
        description: {template: *text}
        labels: [pager, *team]
        priority: Low
        resolve_transition: Done
        reopen_transition: Reopen
        reopen_duration: 1h
        wont_fix_resolution: Ignored
        fields: {components: [{name: *team}], customfield_1: 7}
        http_config: {basic_auth: {username: user, password: password}}
    mattermost_configs:
      - webhook_url: http://HTTP/mattermost
        channel: *team
        username: pager
        icon_url: *link
        icon_emoji: bell
        title: *title
        text: *text
        pretext: before
        footer: after
        author_name: author
        fields: [{title: Team, value: *team, short: true}]
        props: {card: *team}
        priority: {priority: urgent, requested_ack: true}
    msteams_configs: [{webhook_url: 'http://HTTP/msteams', title: *title, summary: *team, text: *text}]
    msteamsv2_configs: [{webhook_url: 'http://HTTP/msteamsv2', title: *title, text: *text}]
    opsgenie_configs:
      - api_url: http://HTTP/opsgenie/
        api_key: key
        message: *title
        description: *text
        source: source
        details: {team: overridden, runbook: *link}
        entity: *team
        responders: [{type: teams, name: 'db,web'}, {type: user, username: me@example.com}, {type: team, id: '{{ .CommonLabels.absent }}'}]
        actions: restart, ignore
        tags: 'a,{{ .CommonLabels.team }}'
        note: note
        priority: P2
        update_alerts: true
    pagerduty_configs:
      - url: http://HTTP/pagerduty
        routing_key: '{{ .CommonLabels.team }}-key'
        client: client
        client_url: *link
        description: *title
        severity: warning
        source: source
        class: class
        component: *team
        group: group
        details: {runbook: *link, hosts: '{{ .CommonLabels | toJson }}'}
        links: [{href: *link, text: Runbook}, {href: '{{ .CommonAnnotations.absent }}', text: Absent}]
        images: [{src: *link, alt: chart, href: *link}]
      - service_key: key
        description: *title
        http_config: &fixed_address {proxy_url: 'http://HTTP', tls_config: {insecure_skip_verify: true}}
    pushover_configs:
      - token: token
        user_key: user
        title: *title
        message: *text
        url: *link
        url_title: Runbook
        device: phone
        sound: siren
        priority: '1'
        retry: 2m
        expire: 30m
        ttl: 1h
        html: true
        http_config: *fixed_address
    rocketchat_configs:
      - send_resolved: true
        api_url: http://HTTP/rocketchat/
        token: token
        token_id: id
        channel: *team
        color: blue
        emoji: bell
        icon_url: *link
        title: *title
        title_link: *link
        text: *text
        fields: [{title: Team, value: *team}]
        short_fields: true
        image_url: *link
        thumb_url: *link
        actions: [{text: Runbook, url: *link}]
    slack_configs:
      - send_resolved: true
        app_url: http://HTTP/slack
        app_token: token
        channel: '#{{ .CommonLabels.team }}'
        username: pager
        color: '#123456'
        title: *title
        title_link: *link
        pretext: before
        text: *text
        message_text: *team
        fields: [{title: Team, value: *team}, {title: Long, value: value, short: false}]
        short_fields: true
        footer: after
        fallback: *title
        callback_id: id
        icon_emoji: ':bell:'
        icon_url: *link
        image_url: *link
        thumb_url: *link
        link_names: true
        mrkdwn_in: [text]
        actions:
          - {type: button, text: Runbook, url: *link, style: primary}
          - {type: button, text: Fix, name: fix, value: *team, confirm: {text: Sure, title: Fix, ok_text: 'Yes', dismiss_text: 'No'}}
    sns_configs:
      - api_url: http://HTTP/sns
        topic_arn: arn:aws:sns:us-east-1:123456789012:alerts.fifo
        sigv4: {region: us-east-1, access_key: id, secret_key: secret}
        subject: *title
        message: *text
        attributes: {team: *team}
    telegram_configs:
      - api_url: http://HTTP/telegram
        bot_token: '1:token'
        chat_id: -5
        message_thread_id: 3
        message: *text
        disable_notifications: true
        parse_mode: ''
    victorops_configs:
      - api_url: http://HTTP/victorops/
        api_key: key
        routing_key: *team
        message_type: WARNING
        state_message: *text
        entity_display_name: *title
        monitoring_tool: tool
        custom_fields: {runbook: *link}
    webex_configs:
      - {api_url: 'http://HTTP/webex', room_id: *team, message: *text, http_config: {authorization: {type: Token, credentials: token}}}
    webhook_configs:
      - url: 'http://HTTP/webhook/{{ .CommonLabels.team }}'
        payload: {text: *team, count: '{{ len .Alerts }}', labels: '{{ .CommonLabels | toJson }}', list: [*team, 1]}
        http_config:
          oauth2: {client_id: id, client_secret: secret, token_url: 'http://HTTP/oauth', scopes: [a, b], endpoint_params: {audience: x}}
          http_headers: {X-Tenant: {values: [one]}}
    wechat_configs:
      - send_resolved: true
        api_url: http://HTTP/wechat/
        api_secret: secret
        corp_id: corp
        message: *text
        message_type: markdown
        to_user: *team
        to_party: '2'
        to_tag: '3'
        agent_id: '4'
