//! How a client reaches a receiver: TLS, proxy and redirects.

use crate::blocked::Target;
use crate::{Tls, Versions, root_cause};
use reqwest::header::{HeaderMap, HeaderName, HeaderValue};
use reqwest::{ClientBuilder, NoProxy, Url};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Connection {
    pub tls: Tls,
    pub versions: Versions,
    pub proxy: Proxy,
    pub ignores_redirects: bool,
}

impl From<Tls> for Connection {
    fn from(tls: Tls) -> Connection {
        Connection { tls, ..Connection::default() }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Proxy {
    /// `HTTPS_PROXY` and its relatives, except for loopback addresses.
    #[default]
    FromEnvironment,
    None,
    Url {
        url: String,
        /// Hosts, domains and networks, separated by commas.
        exceptions: String,
        headers: Vec<(String, String)>,
    },
}

impl Proxy {
    /// Errors do not quote the URL, which may have a password.
    pub(crate) fn configure(&self, builder: ClientBuilder) -> Result<ClientBuilder, String> {
        let Proxy::Url { url, exceptions, headers } = self else {
            return Ok(if *self == Proxy::None { builder.no_proxy() } else { builder });
        };
        if let Ok(url) = Url::parse(url) {
            Target::Receiver.check_url(&url).map_err(|refusal| format!("the proxy: {refusal}"))?;
        }

        let proxy = reqwest::Proxy::all(url)
            .map_err(|error| format!("the proxy's URL: {}", root_cause(&error.without_url())))?;
        let header = |(name, value): &(String, String)| {
            Some((HeaderName::try_from(name).ok()?, HeaderValue::try_from(value).ok()?))
        };
        let headers: Option<HeaderMap> = headers.iter().map(header).collect();
        let headers = headers.ok_or("a header for the proxy has an invalid name or value")?;
        Ok(builder.no_proxy().proxy(proxy.no_proxy(NoProxy::from_string(exceptions)).headers(headers)))
    }
}
