//! The page of the manual that lists all kinds of handlers. It is made of their descriptions.

use crate::{HandlerKind, KINDS};
use std::fmt::Write;

const HEAD: &str = "<!-- Generated from crates/alerts/handler. Do not edit. -->

# Handler reference

A handler sends notifications for an alert. It is attached to an alert node in a script, or to a [topic](../manual/notify/topic-handlers.md). Options
that are left empty default to the configuration. [Delivery](../manual/notify/delivery.md) explains retries and what happens when a receiver is down.

## Set up a handler

Enable the service in `kapacitor.conf` or with environment variables, and restart the server. [Configuration overrides](../manual/operate/runtime-overrides.md)
do the same without a restart, for [most services](../manual/operate/runtime-overrides.md#supported-sections).

    [[slack]]
      enabled = true
      url = \"https://hooks.slack.com/services/T0/B0/secret\"
      channel = \"#alerts\"

    KAPACITOR_SLACK_0_ENABLED=true
    KAPACITOR_SLACK_0_URL=https://hooks.slack.com/services/T0/B0/secret
    KAPACITOR_SLACK_0_CHANNEL='#alerts'

Send a test alert:

    $ kapacitor service-tests slack
    Service             Success   Message
    slack               true

Use it in a script:

    |alert().crit(lambda: \"usage_idle\" < 10).slack().channel('#db')

Or on a topic. This handler gets critical alerts and, through the second half of `match`, recoveries:

    $ cat chat.yaml
    topic: cpu
    id: chat
    kind: slack
    match: level() == CRITICAL OR level() == OK
    options:
      channel: '#db'
    $ kapacitor define-topic-handler chat.yaml

While a service is disabled, tasks that use it still run, but their notifications are dropped. `kapacitor define` and `enable` warn about it:

    $ kapacitor enable cpu
    cpu: warning: alerts for slack are dropped: service is not enabled; set enabled = true in [slack] of the configuration

`global = true` sends the service the events of every alert that has no handler of that kind;
with `state-changes-only = true` as well, all alerts of all tasks behave as with `.stateChangesOnly()`.

A topic handler with the option `repeat-interval` sends [reminders](../manual/notify/topic-handlers.md#reminders). With `catch-up: true`, it gets
[the alerts that are already firing](../manual/notify/topic-handlers.md#catch-up-on-firing-alerts).

A handler whose `url` has another host than its service's section [needs secrets of its own](../manual/operate/security.md#stored-secrets).

Options that are [templates](templates.md) can use `.ID .Message .Details .Level .Time .Duration .Name .TaskName .Group .Tags .Fields`.

## Links and charts

Notifications can link to the alert's page in the [console](../manual/on-call/web-console.md), and carry its chart. Both are off by default, because they
change what receivers get. Use the same settings on all members.

    [farad]
      external-url = \"https://farad.example.com\"
      chart-handlers = [\"smtp\", \"telegram\"]

`external-url` is the address that people open, usually that of a load balancer. A link has the form
`https://farad.example.com/console/alert?topic=cpu&id=cpu%2Fdb1`. The summary of an `aggregate` links to the list of its alerts.
A service test, and a link that would exceed 512 bytes, lead to the list of all alerts.

| Handlers | Where the link is |
|---|---|
| `slack` | The title, which is the alert's ID |
| `googlechat`, `ntfy`, `teams` | A button |
| `smtp` | At the top of the body |
| `discord`, `jira`, `sns`, `telegram`, `webex` | The last line of the message |
| `pushover` | The URL; or the last line, if the option `url` or a runbook is set |
| `pagerduty`, `pagerduty2` | `client_url`; for `pagerduty2` also a link |
| `alerta`, `alertmanager`, `incidentio` | The attribute `moreInfo`; `generatorURL`; `source_url` |
| `bigpanda`, `opsgenie`, `opsgenie2`, `sensu`, `servicenow`, `victorops`, `zenoss` | The custom field `alert_url` |

Other handlers get no link, so the event JSON of `post`, `tcp`, `exec`, `log` and `kafka` stays the same. A receiver can build the
link from the event's `id`, since `topic` is optional. For the routing tree, see [its templates](../manual/notify/routing-tree.md#receivers).

`chart-handlers` may list `discord`, `ntfy`, `pushover`, `smtp`, `telegram` and `webex`. They upload the chart as a PNG with the
message, so the service needs no access to Farad. Slack's and Teams' webhooks accept no uploads. A notification is sent without its
chart if:

* The alert has none, as with alerts from Prometheus and the summaries of an `aggregate`.
* The chart takes longer than `chart-timeout`, 500 ms by default. The member then attaches no charts for 30 seconds.
* The notification is a retry, or has been queued for 3 seconds longer than `chart-timeout`.
* The member has used up its allowance of 20 charts, which refills at one every 2 seconds.
* The service refuses the upload, as an ntfy server without attachments does. The notification is sent again immediately.
* A Telegram message exceeds the 1,024 characters of a caption.
";

pub fn manual() -> String {
    let mut page = HEAD.to_owned();
    for kind in KINDS {
        // Writing to a `String` cannot fail.
        let _ = section(&mut page, kind);
    }
    page
}

fn section(page: &mut String, kind: &HandlerKind) -> std::fmt::Result {
    write!(page, "\n## {}\n\n{}", kind.name, kind.about)?;
    match &kind.method {
        Some(method) => write!(page, " In a script: `.{}()`.", method.name)?,
        None => write!(page, " Only for topics.")?,
    }

    writeln!(page)?;
    if !kind.options.is_empty() {
        writeln!(page, "\n| Option | In a script | Description |\n|---|---|---|")?;
    }

    for option in kind.options {
        let properties: Vec<String> = option.properties.iter().map(|name| format!("`.{name}()`")).collect();
        writeln!(page, "| `{}` | {} | {} |", option.name, properties.join(" "), option.about)?;
    }

    if !kind.section.is_empty() {
        writeln!(page, "\nSettings: [`{0}`](configuration.md#{0}).", kind.section)?;
    }
    Ok(())
}
