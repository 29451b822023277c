//! The `[[prometheus]]` sections.

use std::collections::BTreeMap;
use std::time::Duration;

use super::minutes;
use crate::setting::tables;
use crate::urls::Urls;

tables! {
    /// One store with Prometheus' query API.
    Prometheus {
        /// Name that rule files refer to.
        name "name": String = "default", filled;
        /// URL below which the store has /api/v1/query, or a list with one for each replica. In an environment variable,
        /// separate them by spaces.
        url "url": Urls = Urls::default();
        /// URL to which recording rules and ALERTS are written, such as http://prometheus:9090/api/v1/write, or a list in the
        /// order of url. If empty, recording rules are refused.
        remote_write_url "remote-write-url": Urls = Urls::default();
        /// Interval of the groups that have none. They get a changed value when their file is next stored.
        evaluation_interval "evaluation-interval": Duration = minutes(1), filled;
        /// Evaluates rules this far in the past, so that late samples count. A group's query_offset overrides it.
        query_offset "query-offset": Duration = Duration::ZERO;
        /// Labels that notifications get unless their alerts have them; $externalLabels in templates.
        external_labels "external-labels": BTreeMap<String, String> = BTreeMap::new();
        /// URL of the store's web interface, for links to expressions; $externalURL in templates. If empty, url.
        external_url "external-url": String = "";
        /// Headers of all requests, such as X-Scope-OrgID.
        headers "headers": BTreeMap<String, String> = BTreeMap::new(), redacted;
        /// User name.
        username "username": String = "";
        /// Password.
        password "password": String = "", redacted;
        /// Path of a file with the password. It is reread for each request.
        password_file "password-file": String = "";
        /// Bearer token, instead of user name and password.
        token "token": String = "", redacted;
        /// Path of a file with the bearer token. It is reread for each request.
        token_file "token-file": String = "";
        /// OAuth 2 token endpoint. If set, requests have a token from the client credentials flow.
        oauth_token_url "oauth-token-url": String = "";
        /// OAuth client ID.
        oauth_client_id "oauth-client-id": String = "";
        /// OAuth client secret.
        oauth_client_secret "oauth-client-secret": String = "", redacted;
        /// Path of a file with the OAuth client secret. It is reread for each token.
        oauth_client_secret_file "oauth-client-secret-file": String = "";
        /// OAuth scopes.
        oauth_scopes "oauth-scopes": Vec<String> = Vec::new();
        /// Further parameters of the token request, such as audience.
        oauth_parameters "oauth-parameters": BTreeMap<String, String> = BTreeMap::new();
        /// Path of the CA certificates (PEM) for the token endpoint. If empty, those of the system.
        oauth_ssl_ca "oauth-ssl-ca": String = "";
        /// AWS region. If set, requests are signed with Signature Version 4.
        sigv4_region "sigv4-region": String = "";
        /// AWS access key. If empty, the credentials come from the environment, a profile or the machine's role.
        sigv4_access_key "sigv4-access-key": String = "", redacted;
        /// AWS secret key.
        sigv4_secret_key "sigv4-secret-key": String = "", redacted;
        /// AWS profile.
        sigv4_profile "sigv4-profile": String = "";
        /// AWS role to assume.
        sigv4_role_arn "sigv4-role-arn": String = "";
        /// External ID that the role requires.
        sigv4_external_id "sigv4-external-id": String = "";
        /// AWS service for which requests are signed.
        sigv4_service_name "sigv4-service-name": String = "aps", filled;
        /// Path of the CA certificates (PEM).
        ssl_ca "ssl-ca": String = "";
        /// Path of the client certificate (PEM).
        ssl_cert "ssl-cert": String = "";
        /// Path of the client's private key (PEM).
        ssl_key "ssl-key": String = "";
        /// Skips verification of the server's certificate. Insecure.
        insecure_skip_verify "insecure-skip-verify": bool = false;
        /// Timeout of a request.
        timeout "timeout": Duration = minutes(2), filled;
        /// Maximum number of concurrent requests from one member to one replica. A request counts for one second at most.
        concurrency "concurrency": i64 = 32, filled;
    }
}
