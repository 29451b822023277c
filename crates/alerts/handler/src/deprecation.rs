//! Services whose API has ended, or is about to.

use crate::hosts;
use alert_types::HandlerSpec;
use config::Config;
use reqwest::Url;

const OPSGENIE: &str = "Atlassian's end date for Opsgenie is 5 April 2027: use the URL of Jira Service Management, or another service";
const TEAMS_CONNECTOR: &str =
    "Microsoft has retired the connectors of Teams: create a webhook with Workflows, and use its URL";

/// Warns if a URL belongs to a service whose end has been announced.
pub(crate) fn of_url(url: &str) -> Option<&'static str> {
    let url = Url::parse(url).ok()?;
    let host = url.host_str()?;
    if host.ends_with(".opsgenie.com") {
        return Some(OPSGENIE);
    }
    (host.ends_with(".webhook.office.com") || host == "outlook.office.com").then_some(TEAMS_CONNECTOR)
}

/// Warns if the configuration sends a handler's alerts to an API whose end has been announced.
pub fn deprecation(spec: &HandlerSpec, config: &Config) -> Option<&'static str> {
    let Config { opsgenie2, sensu, teams, .. } = config;
    match &*spec.kind {
        "opsgenie2" if opsgenie2.enabled => of_url(&opsgenie2.url),
        "teams" if teams.enabled => of_url(hosts::own_address(spec).unwrap_or(&teams.channel_url)),
        "sensu" if sensu.enabled && !sensu.addr.contains("://") => Some(
            "Sensu Go has deprecated the client socket: set addr in [sensu] to the agent's API, such as \
             http://localhost:3031",
        ),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Map;

    #[test]
    fn deprecation_depends_on_the_configured_address() {
        let warned = |config: &Config| {
            let spec = |kind: &str| HandlerSpec::new("h", kind, Map::new());
            ["opsgenie2", "sensu", "slack"].map(|kind| deprecation(&spec(kind), config).is_some())
        };
        let mut config = Config::default();
        assert_eq!(warned(&config), [false; 3]);

        config.opsgenie2.enabled = true;
        config.sensu.enabled = true;
        config.sensu.addr = "sensu.example:3030".into();
        assert_eq!(warned(&config), [true, true, false]);

        config.opsgenie2.url = "https://jsm.example/v2/alerts".into();
        config.sensu.addr = "http://sensu.example:3031".into();
        assert_eq!(warned(&config), [false; 3]);
    }

    #[test]
    fn a_connector_of_teams_is_found_in_the_section_and_in_the_handler() {
        const CONNECTOR: &str = "https://example.webhook.office.com/webhookb2/a";
        const WORKFLOW: &str = "https://example.logic.azure.com/workflows/a";

        for (configured, own, expected) in [
            (CONNECTOR, "", Some(TEAMS_CONNECTOR)),
            (CONNECTOR, WORKFLOW, None),
            (WORKFLOW, CONNECTOR, Some(TEAMS_CONNECTOR)),
        ] {
            let mut config = Config::default();
            config.teams.enabled = true;
            config.teams.channel_url = configured.into();
            let spec =
                HandlerSpec::new("h", "teams", Map::from_iter([("channel-url".to_owned(), own.into())]));
            assert_eq!(deprecation(&spec, &config), expected, "{configured} {own}");
        }
    }
}
