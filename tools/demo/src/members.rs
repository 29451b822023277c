//! Sends requests to the members of a cluster in round-robin order, and fails over to the next one.

use crate::http::{self, Failure};
use crate::say;
use std::time::{Duration, Instant};

/// How long a member that failed is tried only after all others.
const AVOIDED_FOR: Duration = Duration::from_secs(5);

/// The port of a member whose URL names none.
const PORT: u16 = 9092;

/// The members, and whose turn it is.
pub struct Members {
    all: Vec<Member>,
    next: usize,
}

struct Member {
    address: String,
    /// When it last failed; `None` while it responds.
    failed_at: Option<Instant>,
}

impl Members {
    pub fn of<'a>(urls: impl Iterator<Item = &'a str>) -> Result<Members, String> {
        let all = urls
            .map(|url| Ok(Member { address: address(url)?, failed_at: None }))
            .collect::<Result<Vec<_>, String>>()?;
        if all.is_empty() {
            Err("no member is named: add -url http://HOST:9092 for each".to_owned())
        } else {
            Ok(Members { all, next: 0 })
        }
    }

    /// Tries the members in turn until one responds, and returns its host and port. A permanent error is not retried,
    /// because every member would repeat it.
    pub fn request(
        &mut self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: &str,
    ) -> Result<String, Failure> {
        let mut last = Failure::Unreachable("no member was asked".to_owned());
        for at in self.order() {
            let member = &mut self.all[at];
            match http::request(&member.address, method, path, headers, body) {
                Err(failure) if failure.is_transient() => {
                    member.failed(&failure);
                    last = failure;
                }
                result => {
                    member.responded();
                    self.next = (at + 1) % self.all.len();
                    return result.map(|_| self.all[at].address.clone());
                }
            }
        }
        Err(last)
    }

    /// The order in which to try the members. Those that failed recently come last.
    fn order(&self) -> Vec<usize> {
        let mut order: Vec<usize> = (0..self.all.len()).map(|at| (self.next + at) % self.all.len()).collect();
        order.sort_by_key(|at| self.all[*at].is_avoided());
        order
    }
}

impl Member {
    fn is_avoided(&self) -> bool {
        self.failed_at.is_some_and(|since| since.elapsed() < AVOIDED_FOR)
    }

    fn failed(&mut self, failure: &Failure) {
        if self.failed_at.replace(Instant::now()).is_none() {
            say(&format!("{} cannot be used, continuing with the others ({failure})", self.address));
        }
    }

    fn responded(&mut self) {
        if self.failed_at.take().is_some() {
            say(&format!("{} responds", self.address));
        }
    }
}

/// Host and port of a URL.
fn address(url: &str) -> Result<String, String> {
    let rest = url.strip_prefix("http://").ok_or_else(|| format!("{url:?} must begin with http://"))?;
    let rest = rest.trim_end_matches('/');
    let plain = !rest.is_empty() && !rest.contains(['/', '@', '?', '#', ' ']);

    let host_end = rest.rfind(']').map_or(0, |end| end + 1);
    match rest.get(host_end..).and_then(|tail| tail.split_once(':')) {
        _ if !plain => Err(format!("{url:?} must be http://HOST:PORT")),
        None => Ok(format!("{rest}:{PORT}")),
        Some((host, port)) if port.parse::<u16>().is_ok() && host_end + host.len() > 0 => Ok(rest.to_owned()),
        Some(_) => Err(format!("{url:?} must be http://HOST:PORT")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{Read, Write};
    use std::net::TcpListener;

    /// A member that responds to each request with the next of these statuses.
    fn member(statuses: &'static [u16]) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let url = format!("http://{}", listener.local_addr().expect("an address"));
        std::thread::spawn(move || {
            for status in statuses {
                let (mut stream, _) = listener.accept().expect("a connection");
                let mut request = [0; 4096];
                let read = stream.read(&mut request).expect("a request");
                assert!(request[..read].starts_with(b"POST /write"));
                let response = format!("HTTP/1.1 {status} so\r\nContent-Length: 2\r\n\r\nhi");
                stream.write_all(response.as_bytes()).expect("a response");
            }
        });
        url
    }

    fn send(members: &mut Members) -> Result<String, Failure> {
        members.request("POST", "/write", &[], "")
    }

    fn host(url: &str) -> Result<String, Failure> {
        Ok(url.replace("http://", ""))
    }

    #[test]
    fn members_are_used_in_turn() {
        let a = member(&[204, 204]);
        let b = member(&[204]);
        let mut members = Members::of([a.as_str(), b.as_str()].into_iter()).expect("members");
        let responses: Vec<_> = (0..3).map(|_| send(&mut members)).collect();
        assert_eq!(responses, [host(&a), host(&b), host(&a)]);
    }

    #[test]
    fn an_unreachable_or_overloaded_member_is_skipped_and_then_avoided() {
        let gone = {
            let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
            format!("http://{}", listener.local_addr().expect("an address"))
        };
        let full = member(&[503]);
        let good = member(&[204, 204]);
        let mut members = Members::of([gone.as_str(), &full, &good].into_iter()).expect("members");
        assert_eq!([send(&mut members), send(&mut members)], [host(&good), host(&good)]);
    }

    #[test]
    fn a_refusal_is_not_carried_from_member_to_member() {
        let a = member(&[400]);
        let b = member(&[204]);
        let mut members = Members::of([a.as_str(), b.as_str()].into_iter()).expect("members");
        assert_eq!(send(&mut members), Err(Failure::Refused(400, "hi".to_owned())));
        assert_eq!(send(&mut members), host(&b));
    }

    #[test]
    fn urls_become_addresses() {
        let cases = [
            ("http://kapacitor-1:9092", Some("kapacitor-1:9092")),
            ("http://kapacitor-1/", Some("kapacitor-1:9092")),
            ("http://[::1]", Some("[::1]:9092")),
            ("http://[::1]:80", Some("[::1]:80")),
            ("https://a", None),
            ("http://", None),
            ("http://:9092", None),
            ("http://a:b", None),
            ("http://a:70000", None),
            ("http://a/b", None),
            ("http://u@a", None),
        ];

        for (url, expected) in cases {
            assert_eq!(address(url).ok().as_deref(), expected, "{url}");
        }
        assert!(Members::of(std::iter::empty()).is_err());
    }
}
