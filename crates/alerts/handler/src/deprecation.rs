//! Services whose API is about to end.

use alert_types::HandlerSpec;
use config::Config;

/// Warns if the configuration sends a handler's alerts to an API whose end has been announced.
pub fn deprecation(spec: &HandlerSpec, config: &Config) -> Option<&'static str> {
    let Config { opsgenie2, sensu, .. } = config;
    match &*spec.kind {
        "opsgenie2" if opsgenie2.enabled && opsgenie2.url.contains(".opsgenie.com/") => Some(
            "Atlassian's end date for Opsgenie is 5 April 2027: set url in [opsgenie2] to Jira Service Management, \
             or use another service",
        ),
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
}
