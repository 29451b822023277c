//! `post`: sends the event as JSON in an HTTP POST.

use super::{HandlerKind, Method, Start, Target};
use crate::client::{AttemptFuture, BuildResult, Limits, ReceiverClient, Retry};
use crate::destination::Destination;
use crate::options::{CheckedOptions, duration, map, switch, text, url};
use crate::view::EventView;
use crate::{BuildError, DeliveryError, Endpoint, Services, http};
use alert_types::Delivery;
use reqwest::Client;
use reqwest::header::{AUTHORIZATION, CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue};
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use template::Template;

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "post",
    config: "httppost.HandlerConfig",
    about: "Sends the event as JSON in an HTTP POST.",
    method: Some(Method {
        name: "post",
        go: "AlertHTTPPostHandler",
        failed: "failed to create HTTPPostService.Handler",
        // As in Kapacitor, only the first URL counts.
        open: |a| Ok(a.rest::<String>(0)?.into_iter().take(1).map(|url| ("url", url.into())).collect()),
        validate,
        check,
    }),
    options: &[
        url("url", &[], "Target URL; a template over the event.").template(),
        text("endpoint", &["endpoint"], "Name of an `[[httppost]]` section, used instead of the URL."),
        map("headers", &["header"], "Request headers.").secret(),
        switch("capture-response", &["captureResponse"], "Log the response if the request fails."),
        duration("timeout", &["timeout"], "Timeout of each attempt; 30 s by default."),
        switch("skip-ssl-verification", &["skipSSLVerification"], "Accept any certificate. Insecure."),
    ],
    section: "httppost",
    test: &[
        ("endpoint", Target::Option("endpoint"), Start::Json("\"example\"")),
        ("url", Target::Option("url"), Start::Json("\"http://localhost:3000/\"")),
        ("headers", Target::Option("headers"), Start::Json("{\"Auth\":\"secret\"}")),
        ("timeout", Target::Option("timeout"), Start::Json("0")),
    ],
    build,
};

fn validate(options: &Map<String, Value>) -> Result<(), String> {
    let headers = options.get("headers").and_then(Value::as_object);
    if headers.is_some_and(|headers| headers.keys().any(|name| name.to_uppercase() == "AUTHENTICATE")) {
        return Err("invalid post: cannot set 'authenticate' header".into());
    }
    Ok(())
}

fn check(options: &Map<String, Value>) -> Result<(), String> {
    let empty = |option| options.get(option).and_then(Value::as_str).unwrap_or("").is_empty();
    if empty("url") && empty("endpoint") {
        return Err("Either URL or endpoint must be non-empty".into());
    }
    Ok(())
}

const TIMEOUT: Duration = Duration::from_secs(30);
const IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");

fn build(options: &CheckedOptions<'_>, services: &Services) -> BuildResult {
    let name = options.text("endpoint")?;
    let endpoint = match services.endpoints.get(&name) {
        Some(endpoint) => endpoint.clone(),
        None => Endpoint { url: options.text("url")?, ..Endpoint::default() },
    };

    if endpoint.url.is_empty() {
        let hint = if name.is_empty() {
            String::new()
        } else {
            format!(": the configuration has no [[httppost]] with endpoint = {name:?}")
        };
        return Err(BuildError::Invalid(format!(
            "An appropriately formatted url must be specified if an endpoint is not specified{hint}"
        )));
    }

    let mut headers = HeaderMap::new();
    put_headers(&mut headers, &endpoint.headers)?;
    put_headers(&mut headers, &options.map("headers")?)?;

    let authentication = (!endpoint.username.is_empty() && !endpoint.password.is_empty())
        .then(|| (endpoint.username.clone(), endpoint.password.clone()));
    let credentials = headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let destination =
        services.destinations.get(&["post", &endpoint.url, &endpoint.username, credentials], false);

    Ok(Arc::new(Post {
        destination,
        client: services.clients.get(options.flag("skip-ssl-verification")?)?,
        url: parse(&endpoint.url)?,
        body: endpoint.alert_template.as_deref().map(parse).transpose()?,
        headers,
        authentication,
        capture: options.flag("capture-response")?,
        timeout: options.duration("timeout")?.filter(|timeout| !timeout.is_zero()).unwrap_or(TIMEOUT),
    }))
}

fn parse(source: &str) -> Result<Template, BuildError> {
    Template::text_with_json(source, "body")
        .map_err(|error| BuildError::Invalid(format!("failed to parse template: {error}")))
}

fn put_headers(headers: &mut HeaderMap, given: &BTreeMap<String, String>) -> Result<(), BuildError> {
    for (name, value) in given {
        let wrong = || {
            BuildError::Invalid(format!(
                "invalid header {name:?} of handler kind post: check its name and value"
            ))
        };
        let name = HeaderName::from_bytes(name.as_bytes()).map_err(|_| wrong())?;
        headers.insert(name, HeaderValue::from_bytes(value.as_bytes()).map_err(|_| wrong())?);
    }
    Ok(())
}

struct Post {
    destination: Arc<Destination>,
    client: Client,
    url: Template,
    body: Option<Template>,
    headers: HeaderMap,
    authentication: Option<(String, String)>,
    capture: bool,
    timeout: Duration,
}

impl ReceiverClient for Post {
    fn limits(&self) -> Limits {
        Limits { timeout: self.timeout, concurrency_max: 8, attempts_max: None }
    }

    fn destination(&self) -> Option<&Arc<Destination>> {
        Some(&self.destination)
    }

    fn deliver<'a>(&'a self, delivery: &'a Delivery, _: &'a Retry) -> AttemptFuture<'a> {
        Box::pin(async move {
            let mut headers = self.headers.clone();
            let (url, body) = self.render(delivery, &mut headers)?;
            if let Ok(key) = HeaderValue::from_str(&delivery.key()) {
                headers.insert(IDEMPOTENCY_KEY, key);
            }

            let mut request = self.client.post(url);
            if let Some((username, password)) = &self.authentication {
                request = request.basic_auth(username, Some(password));
            }

            let response = http_client::send_to_receiver(request.headers(headers).body(body)).await;
            http::check(response.map_err(http::no_response)?, self.capture).await
        })
    }
}

impl Post {
    /// Renders the URL and the body. Sets the content type when the body is the event's JSON.
    fn render(
        &self,
        delivery: &Delivery,
        headers: &mut HeaderMap,
    ) -> Result<(String, Vec<u8>), DeliveryError> {
        let view = EventView::new(&delivery.event, delivery.previous_level);
        let url = self
            .url
            .render_marked(&view)
            .map(|url| url.to_url())
            .map_err(|error| DeliveryError::permanent("failed to execute url template", error))?;

        let Some(template) = &self.body else {
            headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
            let mut body = delivery.payload();
            body.push(b'\n');
            return Ok((url, body));
        };

        let mut body = String::new();
        template
            .render(&view, &mut body)
            .map_err(|error| DeliveryError::permanent("failed to execute alert template", error))?;
        Ok((url, body.into_bytes()))
    }
}
