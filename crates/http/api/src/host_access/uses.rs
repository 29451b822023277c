//! Finds the programs and files that a script, a handler, a routing tree or a section of the configuration names.

use pipeline::graph::Graph;
use pipeline::nodes::alert::Alert;
use pipeline::nodes::http_post::Endpoint;
use pipeline::nodes::sideload::{SideloadDefinition, Source};
use serde_json::{Map, Value};
use std::fmt;

/// The options of overridable sections that hold paths.
const PATH_OPTIONS: [&str; 10] = [
    "alert-template-file",
    "bearer-token-file",
    "ca-path",
    "files",
    "row-template-file",
    "sasl-gssapi-kerberos-config-path",
    "sasl-gssapi-key-tab-path",
    "ssl-ca",
    "ssl-cert",
    "ssl-key",
];

/// The keys of a routing tree's `tls_config` that hold paths. The client and the load directory replace a tree's other files by
/// their content.
const TLS_KEYS: [&str; 6] = ["ca", "ca_file", "cert", "cert_file", "key", "key_file"];

/// Something that a request makes the server do on its machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HostUse {
    Run {
        program: String,
        arguments: Vec<Value>,
    },
    Write {
        path: String,
    },
    Read {
        path: String,
        /// The node or key that names the path. Another one might disclose the file's content, so that is another use.
        reader: String,
    },
    /// A backup has all stored secrets.
    Backup,
}

impl HostUse {
    pub fn is_read(&self) -> bool {
        matches!(self, HostUse::Read { .. })
    }
}

impl fmt::Display for HostUse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            HostUse::Run { program, .. } => write!(f, "run the program {program:?} (exec)"),
            HostUse::Write { path } => write!(f, "write the file {path:?} (log)"),
            HostUse::Read { path, reader } => write!(f, "read {path:?} ({reader})"),
            HostUse::Backup => write!(f, "download a backup"),
        }
    }
}

/// The uses of a compiled script. `server` has the endpoints that a `sideload` node may name.
pub fn of_graph(graph: &Graph, server: &pipeline::Server) -> Vec<HostUse> {
    let mut uses = Vec::new();
    for node in &graph.nodes {
        if let Some(alert) = node.downcast::<Alert>() {
            uses.extend(
                alert.inline_handlers().flat_map(|handler| of_handler(handler.kind, &handler.options)),
            );
        }
        if let Some(sideload) = node.downcast::<SideloadDefinition>() {
            uses.extend(of_source(&sideload.source, server));
        }
    }
    uses
}

fn of_source(source: &str, server: &pipeline::Server) -> Option<HostUse> {
    match Source::of(source, server) {
        Ok(Source::Directory(path)) => Some(HostUse::Read { path, reader: "sideload".to_owned() }),
        Ok(Source::Table(_) | Source::Http { .. }) | Err(_) => None,
    }
}

/// An empty program or path is no use: no handler starts with it, and a template has it for a variable without a value.
pub fn of_handler(kind: &str, options: &Map<String, Value>) -> Vec<HostUse> {
    let names = |option| option_values(kind, options, option).into_iter().flat_map(strings);
    match kind {
        "exec" => {
            let lists = option_values(kind, options, "args").into_iter().filter_map(Value::as_array);
            let arguments: Vec<Value> = lists.flatten().cloned().collect();
            names("prog").map(|program| HostUse::Run { program, arguments: arguments.clone() }).collect()
        }
        "log" => names("path").map(|path| HostUse::Write { path }).collect(),
        _ => Vec::new(),
    }
}

/// The values of a handler's option. A definition may have it in several spellings.
fn option_values<'o>(kind: &str, options: &'o Map<String, Value>, option: &str) -> Vec<&'o Value> {
    let declared = handler::KINDS.iter().filter(|known| known.name == kind).flat_map(|known| known.options);
    let spellings = declared.filter(|declared| declared.name == option);
    spellings
        .flat_map(|declared| options.iter().filter(move |(key, _)| declared.is_named(key)))
        .map(|(_, value)| value)
        .collect()
}

/// The uses of a routing tree, or of a part of it.
pub fn of_routes(document: &Value) -> Vec<HostUse> {
    match document {
        Value::Array(items) => items.iter().flat_map(of_routes).collect(),
        Value::Object(members) => {
            let of_member = |(key, member): (&String, &Value)| {
                if key.ends_with("tls_config") { of_tls_config(member) } else { of_routes(member) }
            };
            members.iter().flat_map(of_member).collect()
        }
        _ => Vec::new(),
    }
}

/// The use of a file that a routing tree has a secret from.
pub fn of_secret_file(path: &str) -> HostUse {
    HostUse::Read { path: path.to_owned(), reader: routing::secret_files::KEY.to_owned() }
}

fn of_tls_config(section: &Value) -> Vec<HostUse> {
    // The placeholder of a private key stands for the stored one.
    let given = TLS_KEYS.into_iter().filter(|key| *key != "key" || section[key] != routing::secrets::HIDDEN);
    given.flat_map(|key| files(key, &section[key])).collect()
}

/// The uses of the options of one element of the configuration.
pub fn of_settings<'o>(section: &str, options: impl Iterator<Item = (&'o str, &'o Value)>) -> Vec<HostUse> {
    let mut uses = Vec::new();
    for (option, value) in options {
        if PATH_OPTIONS.contains(&option) {
            uses.extend(files(option, value));
        }
        if section == "httppost" && option == "url" {
            uses.extend(strings(value).into_iter().filter_map(of_endpoint));
        }
    }
    uses
}

/// A `sideload` node reads a directory if the endpoint that it names has a `file:` URL.
fn of_endpoint(url: String) -> Option<HostUse> {
    const NAME: &str = "endpoint";
    let mut server = pipeline::Server::default();
    server.endpoints.insert(NAME.to_owned(), Endpoint { url, ..Endpoint::default() });
    of_source(NAME, &server)
}

/// The files that a setting names. A certificate or key may be given as PEM text instead.
fn files(key: &str, value: &Value) -> Vec<HostUse> {
    let accepts_pem = key.starts_with("ssl-") || TLS_KEYS.contains(&key);
    let paths = strings(value).into_iter().filter(|text| !(accepts_pem && text.contains("-----BEGIN")));
    paths.map(|path| HostUse::Read { path, reader: key.to_owned() }).collect()
}

/// The non-empty strings of a value or a list. A routing tree reads a number as a string too.
fn strings(value: &Value) -> Vec<String> {
    match value {
        Value::Array(items) => items.iter().flat_map(strings).collect(),
        Value::String(text) if !text.is_empty() => vec![text.clone()],
        Value::Number(_) | Value::Bool(_) => vec![value.to_string()],
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use config::{Config, Table};

    /// Options whose names suggest a file, but that name something else.
    const NO_PATHS: [&str; 5] = ["metrics-path", "paths", "profile", "ssl-server-name", "subscription-path"];

    #[test]
    fn every_overridable_option_that_names_a_file_is_listed() {
        let mut config = Config::default();
        let sections = config.fields();
        let mut found = Vec::new();
        for (section, setting) in sections.iter().zip(config.settings_mut()) {
            if section.overridable {
                setting.add_table();
                found.extend(
                    setting.tables_mut().iter().flat_map(|table| table.fields()).map(|field| field.option()),
                );
            }
        }

        found.retain(|option| {
            ["file", "path", "dir", "ssl-", "socket", "prog"].iter().any(|word| option.contains(word))
        });
        found.retain(|option| !NO_PATHS.contains(option));
        found.sort_unstable();
        found.dedup();
        assert_eq!(found, PATH_OPTIONS);
    }
}
