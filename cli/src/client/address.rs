//! The addresses at which the client may find its server.

use super::{BASE, ClientError};
use reqwest::Url;

/// The URLs of a list. A password may contain a comma, so only one before a scheme separates them.
pub fn split(list: &str) -> Vec<&str> {
    let is_separator = |at: &usize| {
        ["http://", "https://"].iter().any(|scheme| list[at + 1..].trim_start().starts_with(scheme))
    };
    let mut urls = Vec::new();
    let mut start = 0;
    for at in list.match_indices(',').map(|(at, _)| at).filter(is_separator) {
        urls.push(list[start..at].trim());
        start = at + 1;
    }

    urls.push(list[start..].trim());
    urls
}

/// The base URLs to try, in order. There is at least one.
pub(super) fn candidates(list: &str) -> Result<Vec<Url>, ClientError> {
    let mut found: Vec<Url> = Vec::new();
    for text in split(list) {
        let mut url = parse(text)?;
        if let Some(first) = found.first()
            && url.username().is_empty()
        {
            // These fail only for a URL without a host.
            let _ = url.set_username(first.username());
            let _ = url.set_password(first.password());
        }
        let path = url.path().trim_end_matches('/');
        let prefix = path.trim_suffix(BASE).to_owned();
        url.set_path(&prefix);
        found.push(url);
    }
    Ok(found)
}

fn parse(text: &str) -> Result<Url, ClientError> {
    let mut url = Url::parse(text).map_err(|error| {
        ClientError::Url(if text.contains('@') {
            // It may be the password that makes it unreadable.
            format!(
                "cannot use the URL: {error}; write %2F, %3A, %23 and %40 for /, :, # and @ in a password"
            )
        } else {
            format!("cannot use {text:?} as a URL: {error}; write it as http://host:port")
        })
    })?;

    if !matches!(url.scheme(), "http" | "https") {
        return Err(ClientError::Url(format!(
            "Unsupported protocol scheme: {}, your address must start with http:// or https://",
            url.scheme()
        )));
    }

    url.set_query(None);
    url.set_fragment(None);
    Ok(url)
}

/// `path` is absolute on the server.
pub(super) fn below(base: &Url, path: &str) -> Url {
    let mut url = base.clone();
    url.set_path(&format!("{}{path}", base.path().trim_end_matches('/')));
    url
}

#[cfg(test)]
mod tests {
    #[test]
    fn lists_and_prefixes() {
        for (list, expected) in [
            ("http://a:1", "http://a:1/"),
            ("http://a:1/kapacitor/v1/?x=1", "http://a:1/"),
            ("https://a/farad/", "https://a/farad"),
            (
                "http://u:p,w@a:1, http://b:1,http://v@c:1",
                "http://u:p,w@a:1/ http://u:p,w@b:1/ http://v@c:1/",
            ),
        ] {
            let found: Vec<String> = super::candidates(list).unwrap().into_iter().map(String::from).collect();
            assert_eq!(found.join(" "), expected);
        }
    }
}
