//! Sections of the handlers for on-call and incident services.

use std::time::Duration;

use crate::setting::tables;

tables! {
    /// The handler that sends alerts to an Alertmanager.
    Alertmanager {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// Base URL, with a user and password if it needs them.
        url "url": String = "", redacted;
        /// Bearer token.
        token "token": String = "", redacted;
        /// Path of the CA certificates (PEM).
        ssl_ca "ssl-ca": String = "";
    }

    /// The incident.io handler.
    Incidentio {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// URL of the default alert source.
        url "url": String = "";
        /// Its token.
        token "token": String = "", redacted;
    }

    /// The Jira handler.
    Jira {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// Base URL, such as https://example.atlassian.net.
        url "url": String = "";
        /// E-mail address for an API token; empty for a personal access token.
        username "username": String = "";
        /// The token.
        token "token": String = "", redacted;
        /// Key of the default project.
        project "project": String = "";
        /// Default issue type.
        issue_type "issue-type": String = "Task";
        /// Default transition at a recovery. If empty, issues only get a comment.
        resolve_transition "resolve-transition": String = "Done";
    }

    /// The Alerta handler.
    Alerta {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// URL of the service.
        url "url": String = "";
        /// Skips verification of the server's certificate. Insecure.
        insecure_skip_verify "insecure-skip-verify": bool = false;
        /// Default token.
        token "token": String = "", redacted;
        /// Authorization scheme: Bearer if empty, or Key for API keys.
        token_prefix "token-prefix": String = "";
        /// Default environment.
        environment "environment": String = "";
        /// Default origin.
        origin "origin": String = "";
        /// Time after which Alerta expires an alert.
        timeout "timeout": Duration = Duration::ZERO;
    }

    /// The BigPanda handler.
    Bigpanda {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// Sends all alerts to this service, even if the script has no handler for it.
        global "global": bool = false;
        /// BigPanda application key.
        app_key "app-key": String = "";
        /// Default token.
        token "token": String = "", redacted;
        /// With global, notifies only when the level changes.
        state_changes_only "state-changes-only": bool = false;
        /// Skips verification of the server's certificate. Insecure.
        insecure_skip_verify "insecure-skip-verify": bool = false;
        /// URL of the service.
        url "url": String = "https://api.bigpanda.io/data/v2/alerts";
        /// Event data to send as attributes: tags, fields, or both separated by a comma.
        auto_attributes "auto-attributes": String = "tags,fields";
    }

    /// The OpsGenie handler, version 1 of its API.
    Opsgenie {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// API key.
        api_key "api-key": String = "", redacted;
        /// Default teams.
        teams "teams": Vec<String> = Vec::new();
        /// Default recipients.
        recipients "recipients": Vec<String> = Vec::new();
        /// URL of the service.
        url "url": String = "https://api.opsgenie.com/v1/json/alert";
        /// URL that a recovery is sent to.
        recovery_url "recovery_url": String = "https://api.opsgenie.com/v1/json/alert/note";
        /// Sends all alerts to this service, even if the script has no handler for it.
        global "global": bool = false;
    }

    /// The OpsGenie handler, version 2 of its API.
    Opsgenie2 {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// API key.
        api_key "api-key": String = "", redacted;
        /// Default teams.
        teams "teams": Vec<String> = Vec::new();
        /// Default recipients.
        recipients "recipients": Vec<String> = Vec::new();
        /// URL of the service.
        url "url": String = "https://api.opsgenie.com/v2/alerts";
        /// Action on recovery: notes (add a note) or close.
        recovery_action "recovery_action": String = "close";
        /// Sends all alerts to this service, even if the script has no handler for it.
        global "global": bool = false;
        /// Uses the event's details as the description.
        details "details": bool = false;
    }

    /// The PagerDuty handler, version 1 of its API.
    Pagerduty {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// URL of the service.
        url "url": String = "https://events.pagerduty.com/generic/2010-04-15/create_event.json";
        /// Default service key.
        service_key "service-key": String = "", redacted;
        /// Sends all alerts to this service, even if the script has no handler for it.
        global "global": bool = false;
    }

    /// The PagerDuty handler, version 2 of its API.
    Pagerduty2 {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// URL of the service.
        url "url": String = "https://events.pagerduty.com/v2/enqueue";
        /// Default routing key.
        routing_key "routing-key": String = "", redacted;
        /// Sends all alerts to this service, even if the script has no handler for it.
        global "global": bool = false;
    }

    /// The Pushover handler.
    Pushover {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// Application token.
        token "token": String = "", redacted;
        /// User or group key.
        user_key "user-key": String = "", redacted, alias("user_key");
        /// URL of the service.
        url "url": String = "https://api.pushover.net/1/messages.json";
    }

    /// The VictorOps (Splunk On-Call) handler.
    Victorops {
        /// Enables this section.
        enabled "enabled": bool = false;
        /// API key.
        api_key "api-key": String = "", redacted;
        /// Default routing key.
        routing_key "routing-key": String = "";
        /// URL of the service.
        url "url": String = "https://alert.victorops.com/integrations/generic/20131114/alert";
        /// Sends all alerts to this service, even if the script has no handler for it.
        global "global": bool = false;
        /// Sends the data as JSON instead of as a string that contains JSON.
        json_data "json-data": bool = false;
    }
}
