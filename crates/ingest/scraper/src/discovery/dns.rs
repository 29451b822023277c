//! `[[dns]]`: targets from DNS. Addresses (A, AAAA) come from the system's resolver, services (SRV) directly from the
//! name servers.

use super::{Discoverer, address};
use config::tables::Dns;
use hickory_resolver::TokioResolver;
use hickory_resolver::config::{ResolverConfig, ResolverOpts};
use hickory_resolver::net::runtime::TokioRuntimeProvider;
use hickory_resolver::proto::rr::{Name, RData, Record};
use hickory_resolver::system_conf::read_system_conf;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use tokio::net::lookup_host;
use tokio::sync::Mutex;

/// The messages of glibc, musl and the BSDs for a name without addresses. The standard library reports no error code.
const NOT_FOUND: [&str; 4] = ["not known", "No address associated", "does not resolve", "no usable address"];

struct Names {
    section: Dns,
    /// The last successful result for each name.
    known: Mutex<BTreeMap<String, Vec<String>>>,
}

pub fn discoverer(section: &Dns) -> Discoverer {
    Discoverer::new(
        section.refresh_interval,
        Names { section: section.clone(), known: Mutex::default() },
        find,
    )
}

async fn find(names: Arc<Names>) -> Result<Vec<String>, String> {
    let section = &names.section;
    let look_up = |name: String| async move {
        match section.kind.to_uppercase().as_str() {
            "SRV" => {
                let (config, options) = read_system_conf().map_err(io::Error::other)?;
                services(&name, config, options).await
            }
            kind => addresses(&name, section.port, kind == "A").await,
        }
    };
    Ok(names.refresh(look_up).await)
}

impl Names {
    /// Looks up each name by itself. One whose lookup fails keeps its targets.
    async fn refresh<F>(&self, look_up: impl Fn(String) -> F) -> Vec<String>
    where
        F: Future<Output = io::Result<Vec<String>>>,
    {
        let mut known = self.known.lock().await;
        for name in &self.section.record_names {
            match look_up(name.clone()).await {
                Ok(found) => {
                    if found.is_empty() {
                        tracing::warn!(name, "a DNS name has no targets");
                    }
                    known.insert(name.clone(), found);
                }
                Err(error) => tracing::warn!(name, %error, "cannot look up a DNS name; its targets are kept"),
            }
        }

        known.values().flatten().cloned().collect()
    }
}

async fn addresses(name: &str, port: i64, is_v4: bool) -> io::Result<Vec<String>> {
    let port = u16::try_from(port).unwrap_or_default();
    match lookup_host((name, port)).await {
        Ok(found) => Ok(found
            .filter(|address| address.is_ipv4() == is_v4)
            .map(|address| address.to_string())
            .collect()),
        Err(error) if NOT_FOUND.iter().any(|text| error.to_string().contains(text)) => Ok(Vec::new()),
        Err(error) => Err(error),
    }
}

/// The targets of the first candidate that has any. The list is empty only if no lookup failed. The resolver's own search
/// reports only the outcome of the last candidate, so a failure could remove all targets.
async fn services(name: &str, config: ResolverConfig, options: ResolverOpts) -> io::Result<Vec<String>> {
    let candidates = candidates(name, &config, options.ndots);
    let builder = TokioResolver::builder_with_config(config, TokioRuntimeProvider::default());
    let resolver = builder.with_options(options).build().map_err(io::Error::other)?;

    let mut outcome = Ok(Vec::new());
    for candidate in candidates {
        // The strict form refuses an underscore within a label, as in `node_exporter.service.consul`.
        let candidate = Name::from_str_relaxed(&candidate).map_err(io::Error::other)?;
        match resolver.srv_lookup(candidate).await {
            Ok(found) => return Ok(found.answers().iter().filter_map(target).collect()),
            Err(error) if error.is_no_records_found() => {}
            Err(error) => outcome = Err(io::Error::other(error)),
        }
    }
    outcome
}

/// The fully qualified names to try, in order. A name with fewer than `ndots` dots is first tried in the search domains.
fn candidates(name: &str, config: &ResolverConfig, ndots: usize) -> Vec<String> {
    if name.ends_with('.') {
        return vec![name.to_owned()];
    }

    let domains = config.search().iter().filter(|domain| !domain.is_root());
    let mut names: Vec<String> =
        domains.map(|domain| format!("{name}.{}.", domain.to_ascii().trim_end_matches('.'))).collect();
    let place = if name.matches('.').count() >= ndots { 0 } else { names.len() };
    names.insert(place, format!("{name}."));
    names
}

fn target(record: &Record) -> Option<String> {
    let RData::SRV(service) = &record.data else { return None };
    Some(address(service.target.to_ascii().trim_end_matches('.'), service.port))
}

#[cfg(test)]
mod tests {
    use super::*;
    use hickory_resolver::system_conf::parse_resolv_conf;
    use tokio::net::UdpSocket;

    /// `SRV 0 5 9100 web01.a.`, for the name in the question.
    const RECORD: &[u8] = b"\xc0\x0c\0\x21\0\x01\0\0\0\x3c\0\x0f\0\0\0\x05\x23\x8c\x05web01\x01a\0";

    #[test]
    fn search_domains() {
        for (options, name, expected) in [
            ("", "a", "a.x. a.y. a."),
            ("", "a.b", "a.b. a.b.x. a.b.y."),
            ("options edns0 ndots:5", "a.b", "a.b.x. a.b.y. a.b."),
            ("options ndots:5", "a.b.", "a.b."),
        ] {
            let text = format!("nameserver 127.0.0.1\ndomain old\nsearch x y. # comment\n{options}");
            let (config, options) = parse_resolv_conf(text).expect("settings");
            assert_eq!(candidates(name, &config, options.ndots).join(" "), expected);
        }
    }

    #[tokio::test]
    async fn each_name_is_looked_up_by_itself() {
        let section =
            Dns { record_names: ["failing", "gone", "moving"].map(str::to_owned).into(), ..Dns::default() };
        let names = Names { section, known: Mutex::default() };
        assert_eq!(names.refresh(|name| async { Ok(vec![name]) }).await, ["failing", "gone", "moving"]);

        let later = |name: String| async move {
            match &*name {
                "failing" => Err(io::Error::other("timed out")),
                "gone" => Ok(Vec::new()),
                _ => Ok(vec!["moved".to_owned()]),
            }
        };
        assert_eq!(names.refresh(later).await, ["failing", "moved"]);
    }

    /// Returns the port of a name server that knows `_http._tcp.a` and `my_app.a`, and fails for `_failing._tcp.a`.
    async fn name_server() -> u16 {
        let socket = UdpSocket::bind("127.0.0.1:0").await.expect("a socket");
        let port = socket.local_addr().expect("an address").port();

        tokio::spawn(async move {
            let mut query = [0; 512];
            while let Ok((length, client)) = socket.recv_from(&mut query).await {
                let question = &query[12..length];
                let (code, records, answer): (u8, u8, &[u8]) = match &question[..question.len() - 4] {
                    b"\x05_http\x04_tcp\x01a\0" | b"\x06my_app\x01a\0" => (0, 1, RECORD),
                    b"\x08_failing\x04_tcp\x01a\0" => (2, 0, b""),
                    _ => (3, 0, b""),
                };
                let header = [0x81, 0x80 | code, 0, 1, 0, records, 0, 0, 0, 0];
                socket
                    .send_to(&[&query[..2], &header, question, answer].concat(), client)
                    .await
                    .expect("sent");
            }
        });
        port
    }

    #[tokio::test]
    async fn a_name_has_no_targets_only_if_no_lookup_failed() {
        let (mut config, options) = parse_resolv_conf("nameserver 127.0.0.1\nsearch a b").expect("settings");
        let port = name_server().await;
        for connection in &mut config.name_servers[0].connections {
            connection.port = port;
        }

        let look_up = async |name| services(name, config.clone(), options.clone()).await;
        assert_eq!(look_up("_http._tcp").await.expect("records"), ["web01.a:9100"]);
        assert_eq!(look_up("my_app").await.expect("records"), ["web01.a:9100"]);
        assert_eq!(look_up("_other._tcp").await.expect("no such name"), [""; 0]);
        assert!(look_up("_failing._tcp").await.is_err());
    }
}
