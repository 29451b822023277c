//! The settings, which are environment variables.

use reqwest::Url;
use std::path::PathBuf;
use std::time::Duration;

/// Name, default and meaning of each variable. The first six are those of the original docker-stats-exporter.
const VARIABLES: &[(&str, &str, &str)] = &[
    ("REFRESH_INTERVAL", "60", "seconds for which the /metrics response is cached"),
    ("CONTAINER_REFRESH_INTERVAL", "120", "seconds between refreshes of the container list"),
    ("DOCKER_CLIENT_URL", "unix://var/run/docker.sock", "the Docker API; defaults to DOCKER_HOST"),
    ("USE_PSEUDO_FILES", "false", "read control groups and /proc instead of Docker's statistics"),
    ("CGROUP_DIRECTORY", "/sys/fs/cgroup", "where the host's control groups are mounted"),
    ("PROC_DIRECTORY", "/proc", "where the host's /proc is mounted"),
    ("LISTEN_ADDRESS", ":8081", "HOST:PORT, or :PORT for all interfaces"),
    ("METRIC_NAMES", "all", "original, typed or all"),
    (
        "CONTAINER_LABELS",
        "com.docker.compose.project,com.docker.compose.service",
        "labels of containers to show",
    ),
    ("LOG_LEVEL", "info", "error, warn, info or debug"),
    (
        "PUSH_URL",
        "",
        "URL of Farad, or comma-separated URLs of its members: http://farad:9092. Nothing is pushed without it",
    ),
    ("PUSH_DATABASE", "telegraf", "the database of the points"),
    ("PUSH_RETENTION_POLICY", "autogen", "the retention policy of the points"),
    ("PUSH_INTERVAL", "10", "seconds between two pushes"),
];

#[derive(Debug)]
pub struct Settings {
    pub refresh_interval: Duration,
    pub container_refresh_interval: Duration,
    pub docker: DockerAddress,
    /// The directories of control groups and processes, if they are to be read.
    pub pseudo_files: Option<(PathBuf, PathBuf)>,
    pub listen_address: String,
    pub names: Names,
    pub container_labels: Vec<String>,
    pub log_level: tracing::Level,
    pub push: Option<Push>,
}

#[derive(Debug, PartialEq, Eq)]
pub enum DockerAddress {
    Socket(PathBuf),
    /// The directory holds `ca.pem`, `cert.pem` and `key.pem`.
    Http {
        url: String,
        certificates: Option<PathBuf>,
    },
}

/// Which metrics `/metrics` has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Names {
    pub original: bool,
    pub typed: bool,
}

#[derive(Debug)]
pub struct Push {
    /// The write endpoint of each member.
    pub urls: Vec<Url>,
    pub interval: Duration,
}

/// Looks up the value of an environment variable.
type Environment<'a> = &'a dyn Fn(&str) -> Option<String>;

impl Settings {
    /// Reads the settings. The error names the variable that cannot be used.
    pub fn read(environment: Environment<'_>) -> Result<Settings, String> {
        let value = |name| value(environment, name);
        let pseudo_files = flag(environment, "USE_PSEUDO_FILES")?
            .then(|| (value("CGROUP_DIRECTORY").into(), value("PROC_DIRECTORY").into()));
        Ok(Settings {
            refresh_interval: seconds(environment, "REFRESH_INTERVAL")?,
            container_refresh_interval: seconds(environment, "CONTAINER_REFRESH_INTERVAL")?,
            docker: docker(environment)?,
            pseudo_files,
            listen_address: value("LISTEN_ADDRESS"),
            names: names(&value("METRIC_NAMES"))?,
            container_labels: list(&value("CONTAINER_LABELS")),
            log_level: value("LOG_LEVEL")
                .parse()
                .map_err(|_| wrong("LOG_LEVEL", &value("LOG_LEVEL"), "error, warn, info or debug"))?,
            push: push(environment)?,
        })
    }
}

/// The variables, their defaults and meanings, for `--help`.
pub fn help() -> String {
    let line = |(name, default, meaning): &(&str, &str, &str)| {
        let default = if default.is_empty() { String::new() } else { format!(" [{default}]") };
        format!("  {name}{default}\n      {meaning}\n")
    };
    VARIABLES.iter().map(line).collect()
}

/// The value of a variable, or its default if it is missing or empty.
fn value(environment: Environment<'_>, name: &str) -> String {
    let default = || VARIABLES.iter().find(|variable| variable.0 == name).map_or("", |variable| variable.1);
    given(environment, name).unwrap_or_else(|| default().to_owned())
}

fn given(environment: Environment<'_>, name: &str) -> Option<String> {
    environment(name).map(|value| value.trim().to_owned()).filter(|value| !value.is_empty())
}

fn wrong(name: &str, value: &str, expected: &str) -> String {
    format!("{name}={value}: set it to {expected}")
}

fn seconds(environment: Environment<'_>, name: &str) -> Result<Duration, String> {
    let value = value(environment, name);
    let seconds: Result<u32, _> = value.parse();
    seconds
        .map(|seconds| Duration::from_secs(seconds.into()))
        .map_err(|_| wrong(name, &value, "a whole number of seconds, such as 60"))
}

fn flag(environment: Environment<'_>, name: &str) -> Result<bool, String> {
    let value = value(environment, name);
    match value.to_ascii_lowercase().as_str() {
        "1" | "true" | "yes" | "on" => Ok(true),
        "0" | "false" | "no" | "off" => Ok(false),
        _ => Err(wrong(name, &value, "1 or 0")),
    }
}

fn list(value: &str) -> Vec<String> {
    value.split(',').map(str::trim).filter(|entry| !entry.is_empty()).map(str::to_owned).collect()
}

fn names(value: &str) -> Result<Names, String> {
    match value {
        "all" => Ok(Names { original: true, typed: true }),
        "original" => Ok(Names { original: true, typed: false }),
        "typed" => Ok(Names { original: false, typed: true }),
        _ => Err(wrong("METRIC_NAMES", value, "original, typed or all")),
    }
}

fn docker(environment: Environment<'_>) -> Result<DockerAddress, String> {
    let name =
        if given(environment, "DOCKER_CLIENT_URL").is_some() { "DOCKER_CLIENT_URL" } else { "DOCKER_HOST" };
    let url = given(environment, name).unwrap_or_else(|| value(environment, "DOCKER_CLIENT_URL"));
    let verified = given(environment, "DOCKER_TLS_VERIFY").is_some();
    let certificates = given(environment, "DOCKER_CERT_PATH").map(PathBuf::from);
    let (scheme, rest) = url.split_once("://").unwrap_or_default();
    let rest = rest.trim_end_matches('/');
    let http = |scheme: &str, port: &str| {
        let port = if rest.rsplit(']').next().is_some_and(|end| end.contains(':')) { "" } else { port };
        DockerAddress::Http { url: format!("{scheme}://{rest}{port}"), certificates: certificates.clone() }
    };

    match scheme {
        _ if rest.is_empty() => {}
        // The original's default has two slashes where three are meant.
        "unix" => return Ok(DockerAddress::Socket(format!("/{}", rest.trim_start_matches('/')).into())),
        "tcp" if verified => return Ok(http("https", ":2376")),
        "tcp" => return Ok(http("http", ":2375")),
        "http" | "https" => return Ok(http(scheme, "")),
        _ => {}
    }

    Err(wrong(name, &url, "unix:///var/run/docker.sock, tcp://HOST:2375 or https://HOST:2376"))
}

fn push(environment: Environment<'_>) -> Result<Option<Push>, String> {
    let bases = list(&value(environment, "PUSH_URL"));
    let database = value(environment, "PUSH_DATABASE");
    let policy = value(environment, "PUSH_RETENTION_POLICY");
    let endpoint = |base: &String| {
        let url =
            Url::parse(base).ok().filter(|url| matches!(url.scheme(), "http" | "https") && url.has_host());
        let mut url = url.ok_or_else(|| {
            wrong(
                "PUSH_URL",
                base.rsplit('@').next().unwrap_or_default(),
                "the address of Farad, such as http://farad:9092",
            )
        })?;
        url.set_path(&format!("{}/write", url.path().trim_end_matches('/')));
        url.query_pairs_mut().clear().append_pair("db", &database).append_pair("rp", &policy);
        Ok(url)
    };
    let urls = bases.iter().map(endpoint).collect::<Result<Vec<_>, String>>()?;

    let interval = seconds(environment, "PUSH_INTERVAL")?;
    if interval.is_zero() {
        return Err(wrong("PUSH_INTERVAL", "0", "a second or more"));
    }
    Ok((!urls.is_empty()).then_some(Push { urls, interval }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(variables: &[(&str, &str)]) -> Result<Settings, String> {
        Settings::read(&|name| {
            variables.iter().find(|variable| variable.0 == name).map(|variable| variable.1.to_owned())
        })
    }

    #[test]
    fn defaults_are_those_of_the_document() {
        let settings = read(&[("REFRESH_INTERVAL", "")]).expect("defaults");
        assert_eq!(settings.refresh_interval, Duration::from_mins(1));
        assert_eq!(settings.container_refresh_interval, Duration::from_mins(2));
        assert_eq!(settings.docker, DockerAddress::Socket("/var/run/docker.sock".into()));
        assert_eq!(settings.pseudo_files, None);
        assert_eq!(settings.listen_address, ":8081");
        assert!(settings.push.is_none());
        let directories = read(&[("USE_PSEUDO_FILES", "1")]).expect("good").pseudo_files;
        assert_eq!(directories, Some(("/sys/fs/cgroup".into(), "/proc".into())));
    }

    #[test]
    fn false_is_false() {
        for (value, expected) in [("0", false), ("False", false), ("True", true), ("on", true)] {
            let settings = read(&[("USE_PSEUDO_FILES", value)]).expect("good");
            assert_eq!(settings.pseudo_files.is_some(), expected, "{value}");
        }
    }

    #[test]
    fn docker_has_many_addresses() {
        let http = |url: &str| DockerAddress::Http { url: url.to_owned(), certificates: None };
        for (name, value, expected) in [
            (
                "DOCKER_CLIENT_URL",
                "unix:///run/docker.sock",
                DockerAddress::Socket("/run/docker.sock".into()),
            ),
            (
                "DOCKER_HOST",
                "unix://run/user/1000/docker.sock",
                DockerAddress::Socket("/run/user/1000/docker.sock".into()),
            ),
            ("DOCKER_HOST", "tcp://box:2375", http("http://box:2375")),
            ("DOCKER_HOST", "tcp://[::1]", http("http://[::1]:2375")),
            ("DOCKER_CLIENT_URL", "https://box:2376/", http("https://box:2376")),
        ] {
            assert_eq!(read(&[(name, value)]).expect(value).docker, expected, "{value}");
        }

        let verified =
            [("DOCKER_HOST", "tcp://box"), ("DOCKER_TLS_VERIFY", "1"), ("DOCKER_CERT_PATH", "/certs")];
        let expected =
            DockerAddress::Http { url: "https://box:2376".to_owned(), certificates: Some("/certs".into()) };
        assert_eq!(read(&verified).expect("good").docker, expected);
    }

    #[test]
    fn points_go_to_the_write_endpoint() {
        let push = read(&[("PUSH_URL", "http://a:9092, https://u:p@b/farad/"), ("PUSH_DATABASE", "my db")]);
        let urls = push.expect("good").push.expect("a push").urls;
        let urls: Vec<&str> = urls.iter().map(Url::as_str).collect();
        let expected =
            ["http://a:9092/write?db=my+db&rp=autogen", "https://u:p@b/farad/write?db=my+db&rp=autogen"];
        assert_eq!(urls, expected);
    }

    #[test]
    fn errors_name_the_variable_and_what_it_takes() {
        for (name, value, expected) in [
            ("REFRESH_INTERVAL", "1m", "REFRESH_INTERVAL=1m: set it to a whole number of seconds"),
            ("CONTAINER_REFRESH_INTERVAL", "-1", "a whole number of seconds"),
            ("USE_PSEUDO_FILES", "maybe", "set it to 1 or 0"),
            ("DOCKER_CLIENT_URL", "ssh://box", "set it to unix:///var/run/docker.sock"),
            ("DOCKER_HOST", "/var/run/docker.sock", "DOCKER_HOST=/var/run/docker.sock: set it to unix://"),
            ("METRIC_NAMES", "new", "original, typed or all"),
            ("LOG_LEVEL", "loud", "error, warn, info or debug"),
            ("PUSH_URL", "farad:9092", "such as http://farad:9092"),
            ("PUSH_INTERVAL", "0", "a second or more"),
        ] {
            let error = read(&[(name, value)]).expect_err(value);
            assert!(error.contains(expected), "{error}");
        }
    }
}
