//! The page of the manual that lists all kinds of handlers. It is made of their descriptions.

mod settings;

use crate::{KINDS, Kind};
use std::fmt::Write;

const HEAD: &str = "# Handler reference

A handler sends notifications for an alert. It is attached to an alert node in a script, or to a [topic](routing.md). Options
that are left empty default to the configuration. [Delivery](delivery.md) explains retries and what happens when a receiver is down.

## Set up a handler

Enable the service in `kapacitor.conf` or with environment variables, and restart the server. [Configuration overrides](overrides.md)
do the same without a restart.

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

Or for all alerts of a topic:

    $ cat chat.yaml
    topic: cpu
    id: chat
    kind: slack
    match: level() == CRITICAL
    options:
      channel: '#db'
    $ kapacitor define-topic-handler chat.yaml

While a service is disabled, tasks that use it still run, but their notifications are dropped. `kapacitor define` and `enable` warn about it:

    $ kapacitor enable cpu
    cpu: warning: alerts for slack are dropped: service is not enabled; set enabled = true in [slack] of the configuration

`global = true` sends the service the events of every alert that has no handler of that kind;
with `state-changes-only = true` as well, all alerts of all tasks behave as with `.stateChangesOnly()`.

A topic handler with the option `repeat-interval` sends [reminders](routing.md#reminders).

Options that are [templates](../reference/templates.md) can use `.ID .Message .Details .Level .Time .Duration .Name .TaskName .Group .Tags .Fields`.
";

pub fn manual() -> String {
    let mut page = HEAD.to_owned();
    for kind in KINDS {
        // Writing to a text cannot fail.
        let _ = section(&mut page, kind);
    }
    page
}

fn section(page: &mut String, kind: &Kind) -> std::fmt::Result {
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
    settings::write(page, kind.table)
}
