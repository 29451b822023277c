//! The context of a running command, and the ways in which it can fail.

use super::Command;
use super::shapes::Cluster;
use crate::client::{Cause, Client, ClientError};
use crate::surroundings::Surroundings;
use reqwest::{StatusCode, Url};
use serde_json::Value;
use std::io::Write;
use std::time::Duration;

pub const BASE: &str = "/kapacitor/v1/cluster";

pub struct Session<'a> {
    pub client: Client,
    /// For clients of other servers.
    pub tls: http_client::Tls,
    /// For the result.
    pub out: &'a mut dyn Write,
    /// For progress and errors.
    pub err: &'a mut dyn Write,
    pub surroundings: &'a Surroundings,
    /// Print the result as JSON.
    pub json: bool,
    /// The longest wait for a new member.
    pub timeout: Duration,
}

pub enum Failure {
    /// The arguments are wrong: the text, then the usage. Exit code 1.
    Usage(String),
    /// `-h` was given: the usage of the command, or of the program. Exit code 0.
    Help(Option<&'static Command>),
    /// The command could not do its work. Exit code 1.
    Failed(String),
    /// The cluster is not healthy, or differs from another server. Exit code 2.
    Unhealthy,
    /// A comparison is not conclusive. Exit code 3.
    Undecided,
    /// Nobody reads the output any more.
    Closed,
}

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Self {
        match &error {
            // Kapacitor has no such routes.
            ClientError::Refused { status: StatusCode::NOT_FOUND, cause: Cause::UnknownRoute, .. } => {
                Failure::Failed("the server has no cluster API: it is not Farad".to_owned())
            }
            _ => Failure::Failed(error.to_string()),
        }
    }
}

impl Session<'_> {
    /// The cluster's status, as JSON and decoded.
    pub fn cluster(&self) -> Result<(Value, Cluster), Failure> {
        let value: Value = self.client.get(BASE, &[])?;
        let cluster = Cluster::read(value.clone())?;
        Ok((value, cluster))
    }

    pub fn print(&mut self, value: &Value) -> Result<(), Failure> {
        serde_json::to_writer_pretty(&mut self.out, value).map_err(std::io::Error::from)?;
        Ok(writeln!(self.out)?)
    }

    /// Writes a line to standard error. A write error does not stop the command.
    pub fn progress(&mut self, line: &str) {
        let _ = writeln!(self.err, "{line}");
    }
}

/// Moves credentials from `?u=USER&p=PASSWORD`, as Kapacitor Enterprise took them, to the user part
/// of each URL of a list. An invalid URL stays as it is: the client reports it.
pub fn server_url(list: &str) -> String {
    Vec::from_iter(crate::client::split_urls(list).into_iter().map(with_user_part)).join(",")
}

fn with_user_part(text: &str) -> String {
    let Ok(mut url) = Url::parse(text) else { return text.to_owned() };
    let parameter =
        |name: &str| url.query_pairs().find(|(key, _)| key == name).map(|(_, value)| value.into_owned());
    let user = parameter("u");
    let password = parameter("p");

    if let Some(user) = user {
        let _ = url.set_username(&user);
    }
    if let Some(password) = password {
        let _ = url.set_password(Some(&password));
    }

    url.set_query(None);
    url.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials() {
        for (given, expected) in [
            ("http://h:9092", "http://h:9092/"),
            ("http://h:9092?u=bob&p=a%26b", "http://bob:a&b@h:9092/"),
            ("https://x:y@h/?u=bob", "https://bob:y@h/"),
            ("no url", "no url"),
        ] {
            assert_eq!(server_url(given), expected);
        }
    }
}
