//! Signs requests to AWS (version 4 of its signatures). All of them are POSTs.

use gofmt::url::escape;
use jiff::Timestamp;
use reqwest::Url;
use ring::{digest, hmac};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Keys {
    pub access_key: String,
    pub secret_key: String,
    /// Empty for long-term keys.
    pub session_token: String,
}

/// The region and the service for which a signature is valid.
#[derive(Clone, Copy)]
pub struct Scope<'a> {
    pub region: &'a str,
    pub service: &'a str,
}

/// The parts of a POST that a signature covers.
#[derive(Clone, Copy)]
pub struct Post<'a> {
    pub url: &'a Url,
    pub content_type: &'a str,
    pub body: &'a [u8],
}

/// The headers of a signed request.
pub fn headers(
    Post { url, content_type, body }: Post<'_>,
    keys: &Keys,
    scope: Scope<'_>,
    now: Timestamp,
) -> Vec<(&'static str, String)> {
    let time = now.strftime("%Y%m%dT%H%M%SZ").to_string();
    let date = &time[..8];
    let host = url.host_str().unwrap_or_default();
    let host = url.port().map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"));

    // Sorted by name, as the signature needs them.
    let mut headers =
        vec![("content-type", content_type.to_owned()), ("host", host), ("x-amz-date", time.clone())];
    if !keys.session_token.is_empty() {
        headers.push(("x-amz-security-token", keys.session_token.clone()));
    }

    let names: Vec<&str> = headers.iter().map(|(name, _)| *name).collect();
    let names = names.join(";");
    let lines: String = headers.iter().map(|(name, value)| format!("{name}:{value}\n")).collect();
    let request = format!(
        "POST\n{}\n{}\n{lines}\n{names}\n{}",
        canonical_path(url),
        canonical_query(url),
        sha256(body)
    );

    let scope_text = format!("{date}/{}/{}/aws4_request", scope.region, scope.service);
    let to_sign = format!("AWS4-HMAC-SHA256\n{time}\n{scope_text}\n{}", sha256(request.as_bytes()));
    let secret = format!("AWS4{}", keys.secret_key).into_bytes();
    let key =
        [date, scope.region, scope.service, "aws4_request"].iter().fold(secret, |key, part| sign(&key, part));
    let signature = hex(&sign(&key, &to_sign));

    let access_key = &keys.access_key;
    headers.push((
        "authorization",
        format!(
            "AWS4-HMAC-SHA256 Credential={access_key}/{scope_text}, SignedHeaders={names}, Signature={signature}"
        ),
    ));
    headers
}

/// The path without empty segments, percent-encoded a second time.
fn canonical_path(url: &Url) -> String {
    let mut path: Vec<char> = url.path().chars().collect();
    path.dedup_by(|next, previous| (*previous, *next) == ('/', '/'));
    gofmt::url::escape_except(&String::from_iter(path), "/-._~")
}

/// The parameters in one percent-encoding, sorted by name and value.
fn canonical_query(url: &Url) -> String {
    let mut pairs: Vec<_> = url.query_pairs().map(|(name, value)| (escape(&name), escape(&value))).collect();
    pairs.sort();
    pairs.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join("&")
}

fn sign(key: &[u8], text: &str) -> Vec<u8> {
    hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text.as_bytes()).as_ref().to_vec()
}

fn sha256(bytes: &[u8]) -> String {
    hex(digest::digest(&digest::SHA256, bytes).as_ref())
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use http_client::FORM;

    fn keys(session_token: &str) -> Keys {
        Keys {
            access_key: "AKIDEXAMPLE".to_owned(),
            secret_key: "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY".to_owned(),
            session_token: session_token.to_owned(),
        }
    }

    /// The expected signature was made with botocore.
    #[test]
    fn a_signature_covers_parameters_and_binary_bodies() {
        let url = "https://aps.example/workspaces/ws-1/api/v1/remote_write?b=x%20y/z&a-b=1&a=2&a=1&c";
        let url = Url::parse(url).expect("a URL");
        let post = Post { url: &url, content_type: "application/x-protobuf", body: b"\xff\x00" };
        let scope = Scope { region: "us-east-1", service: "aps" };

        let headers = headers(post, &keys(""), scope, "2015-08-30T12:36:00Z".parse().expect("a time"));
        let (_, authorization) = headers.last().expect("headers");
        assert!(authorization.ends_with("=ec7be8c4a352ffb6863d1cf529d7187814bddf3e91fa646aaa478666de5a1675"));
    }

    /// The expected signatures were made with botocore.
    #[test]
    fn signatures() {
        let now: Timestamp = "2015-08-30T12:36:00Z".parse().expect("a time");
        let scope = Scope { region: "us-east-1", service: "autoscaling" };
        for (url, token, expected) in [
            (
                "https://autoscaling.us-east-1.amazonaws.com/",
                "",
                "AWS4-HMAC-SHA256 Credential=AKIDEXAMPLE/20150830/us-east-1/autoscaling/aws4_request, SignedHeaders=content-type;host;x-amz-date, Signature=0bf6913e02f6b4c9508385211151289452b084aeda1ae94180572d3550e56707",
            ),
            (
                "http://127.0.0.1:8080/",
                "token",
                "AWS4-HMAC-SHA256 Credential=AKIDEXAMPLE/20150830/us-east-1/autoscaling/aws4_request, SignedHeaders=content-type;host;x-amz-date;x-amz-security-token, Signature=620f16c2f3d141e098ff162a1fb35048be7d35150364656fd5d0bec9548a9bb7",
            ),
            (
                "http://127.0.0.1:8080/aws//auto%20scaling/",
                "",
                "AWS4-HMAC-SHA256 Credential=AKIDEXAMPLE/20150830/us-east-1/autoscaling/aws4_request, SignedHeaders=content-type;host;x-amz-date, Signature=ac8264e9c235dc355430ebd2363ae1dd7710b8c6c9e37adb85435ff052397d91",
            ),
        ] {
            let url = Url::parse(url).expect("a URL");
            let body = b"Action=DescribeAutoScalingGroups&Version=2011-01-01";
            let headers = headers(Post { url: &url, content_type: FORM, body }, &keys(token), scope, now);
            let (_, authorization) = headers.last().expect("headers");
            assert_eq!(authorization, expected);
        }
    }
}
