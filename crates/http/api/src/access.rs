//! Writes the access log: one line per request, with Kapacitor's keys.

use crate::query::unescape;
use http::header::{REFERER, USER_AGENT};
use http::{HeaderName, Request, StatusCode, Uri};
use std::net::SocketAddr;
use std::time::{Instant, SystemTime, UNIX_EPOCH};
use template::number::format_time_rfc3339nano;

/// The user agent of the container's health check (`deploy/docker/healthcheck.sh`).
const HEALTH_CHECK: &str = "farad-healthcheck";

/// The user agent of the Helm chart's readiness probe.
const READINESS_PROBE: &str = "farad-readiness";

/// Farad's own probes are not logged: one every few seconds would fill the log.
pub fn is_health_check<B>(request: &Request<B>) -> bool {
    let path = request.uri().path();
    let agent = request.headers().get(USER_AGENT);
    agent.is_some_and(|agent| {
        (path.ends_with("/ping") && agent == HEALTH_CHECK) || (path == "/ready" && agent == READINESS_PROBE)
    })
}

/// The facts about a request that are logged once its status is known.
pub struct Access {
    host: String,
    method: String,
    uri: String,
    protocol: String,
    referer: String,
    user_agent: String,
    started: Instant,
}

impl Access {
    pub fn of<B>(request: &Request<B>, peer: SocketAddr) -> Access {
        let header = |name: HeaderName| {
            let value = request.headers().get(name).and_then(|value| value.to_str().ok());
            value.filter(|value| !value.is_empty()).unwrap_or("-").to_owned()
        };

        Access {
            host: peer.ip().to_string(),
            method: request.method().to_string(),
            uri: without_password(request.uri()),
            protocol: format!("{:?}", request.version()),
            referer: header(REFERER).parse().map_or_else(|_| "-".to_owned(), |uri: Uri| without_query(&uri)),
            user_agent: header(USER_AGENT),
            started: Instant::now(),
        }
    }

    pub fn log(self, status: StatusCode, request_id: &str, user: Option<&str>) {
        let took = self.started.elapsed();
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let mut start = String::new();
        format_time_rfc3339nano(&mut start, nanos(now.saturating_sub(took)));

        let duration = gofmt::duration(nanos(took));
        tracing::info!(
            service = "http",
            host = self.host,
            username = user.unwrap_or("-"),
            start,
            method = self.method,
            uri = self.uri,
            protocol = self.protocol,
            status = status.as_u16(),
            referer = self.referer,
            "user-agent" = self.user_agent,
            "request-id" = request_id,
            duration,
            "http request"
        );
    }
}

fn nanos(duration: std::time::Duration) -> i64 {
    i64::try_from(duration.as_nanos()).unwrap_or(i64::MAX)
}

/// Clients of InfluxDB send their password in the query. It must not reach the log.
fn without_password(uri: &Uri) -> String {
    // The query of a sign-on has a one-time code.
    if uri.path() == auth::oidc::CALLBACK {
        return without_query(uri);
    }

    let Some(query) = uri.query() else {
        return without_query(uri);
    };

    // Some clients write `;` for `&`.
    let is_password = |pair: &str| {
        let mut names = pair.split(';').map(|pair| pair.split('=').next().unwrap_or_default());
        names.any(|name| unescape(name, true).is_some_and(|name| name == "p"))
    };
    let shown = query.split('&').map(|pair| if is_password(pair) { "p=[REDACTED]" } else { pair });
    format!("{}?{}", without_query(uri), shown.collect::<Vec<_>>().join("&"))
}

/// A URI without its query, and without the user before the host.
fn without_query(uri: &Uri) -> String {
    let host =
        uri.authority().and_then(|authority| authority.as_str().rsplit('@').next()).unwrap_or_default();
    let scheme = uri.scheme_str().map_or_default(|scheme| format!("{scheme}://"));
    format!("{scheme}{host}{}", uri.path())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_own_probes_are_left_out() {
        for (path, agent, expected) in [
            ("/kapacitor/v1/ping", HEALTH_CHECK, true),
            ("/kapacitor/v1/ping", "curl/7.88.1", false),
            ("/ready", READINESS_PROBE, true),
            ("/kapacitor/v1/tasks", HEALTH_CHECK, false),
        ] {
            let request = Request::get(path).header(USER_AGENT, agent).body(()).expect("a request");
            assert_eq!(is_health_check(&request), expected, "{path} by {agent}");
        }
    }

    #[test]
    fn passwords_are_not_logged() {
        for (uri, expected) in [
            ("/write?db=a", "/write?db=a"),
            ("/write?p=secret&db=a", "/write?p=[REDACTED]&db=a"),
            ("/write?rp=a", "/write?rp=a"),
            ("/write?db=a&%70=secret", "/write?db=a&p=[REDACTED]"),
            ("/write?db=a;p=secret&rp=b", "/write?p=[REDACTED]&rp=b"),
            ("http://ann:secret@h:9092/write?p=secret", "http://h:9092/write?p=[REDACTED]"),
            ("ann:secret@h:9092", "h:9092"),
            ("*", "*"),
        ] {
            assert_eq!(without_password(&Uri::from_static(uri)), expected);
        }

        for (referer, expected) in [
            ("https://ann:secret@dash.example/a?token=secret", "https://dash.example/a"),
            ("/a?p=secret", "/a"),
            ("http://a b/?p=secret", "-"),
            ("", "-"),
        ] {
            let request = Request::get("/").header(REFERER, referer).body(()).expect("a request");
            assert_eq!(Access::of(&request, ([127, 0, 0, 1], 1).into()).referer, expected, "{referer}");
        }
    }
}
