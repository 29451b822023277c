//! `[farad] allow`: the networks whose clients count as local, the link-local ones that handlers may reach, and the programs
//! and files that any client may name.

use ipnet::IpNet;
use std::net::IpAddr;
use std::path::{Component, Path, PathBuf};

/// Any client may log below these directories, and below `TMPDIR`. Chronograf's rules and Kapacitor's examples do.
const LOG_DIRECTORIES: [&str; 2] = ["/tmp", "/var/log/kapacitor"];

#[derive(Clone, Debug, Default)]
pub struct AllowList {
    clients: Vec<IpNet>,
    /// The link-local networks, which are destinations and not networks of clients.
    pub destinations: Vec<IpNet>,
    /// Programs and directories. They are absolute, and have no `..`.
    paths: Vec<PathBuf>,
}

impl AllowList {
    /// The error names the configuration key and the entry.
    pub fn new(entries: &[String]) -> Result<AllowList, String> {
        let mut list = AllowList::default();
        for entry in entries {
            if is_plain(Path::new(entry)) {
                list.paths.push(entry.into());
                continue;
            }

            let network = entry.parse::<IpNet>().or_else(|_| entry.parse::<IpAddr>().map(IpNet::from));
            let network = network.map_err(|_| {
                format!(
                    "farad.allow: {entry:?} is not an absolute path without \"..\", an IP address or a network such as 10.0.0.0/24"
                )
            })?;

            if http_client::is_link_local(network.network()) {
                list.destinations.push(network);
            } else {
                list.clients.push(network);
            }
        }
        Ok(list)
    }

    /// Whether the address is loopback, or in a listed network.
    pub fn is_local(&self, address: IpAddr) -> bool {
        let address = address.to_canonical();
        address.is_loopback() || self.clients.iter().any(|network| network.contains(&address))
    }

    /// A program must be listed itself. One below a listed directory could have been written by a `log` handler.
    pub fn may_run(&self, program: &Path) -> bool {
        self.paths.iter().any(|listed| listed == program)
    }

    pub fn may_read(&self, path: &Path) -> bool {
        self.paths.iter().any(|directory| is_within(path, directory))
    }

    /// Listed programs are never writable, wherever they are.
    pub fn may_write(&self, path: &Path) -> bool {
        let temporary = std::env::temp_dir();
        let listed = self.paths.iter().map(PathBuf::as_path);
        let mut directories = listed.chain(LOG_DIRECTORIES.map(Path::new)).chain([temporary.as_path()]);
        if !directories.any(|directory| is_within(path, directory)) {
            return false;
        }

        let target = resolve(path);
        self.paths.iter().all(|listed| resolve(listed) != target)
    }
}

fn is_plain(path: &Path) -> bool {
    path.is_absolute() && path.components().all(|part| part != Component::ParentDir)
}

/// Whether a path is the directory or below it, both as written and with its symbolic links resolved. The written form
/// counts too, because the links of another member may differ.
fn is_within(path: &Path, directory: &Path) -> bool {
    if !is_plain(path) || !path.starts_with(directory) {
        return false;
    }
    match (resolve(path), resolve(directory)) {
        (Some(path), Some(directory)) => path.starts_with(directory),
        _ => false,
    }
}

/// Resolves the symbolic links of a path whose end need not exist. `None` for a dangling link, through which a write
/// would create the link's target.
fn resolve(path: &Path) -> Option<PathBuf> {
    let existing = path.ancestors().find(|ancestor| ancestor.symlink_metadata().is_ok())?;
    let missing = path.strip_prefix(existing).ok()?;
    Some(existing.canonicalize().ok()?.join(missing))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(entries: &[&str]) -> Result<AllowList, String> {
        AllowList::new(&entries.iter().map(|entry| (*entry).to_owned()).collect::<Vec<_>>())
    }

    #[test]
    fn invalid_entries_are_named() {
        for entry in ["", "page.sh", "./page.sh", "/opt/../etc", "10.0.0.0/33", "example.com"] {
            let error = list(&["/opt/page", entry]).expect_err(entry);
            assert!(error.starts_with(&format!("farad.allow: {entry:?} is not")), "{error}");
        }
    }

    #[test]
    fn loopback_and_listed_networks_are_local() {
        let list =
            list(&["10.1.0.0/16", "192.0.2.7", "2001:db8::/32", "169.254.0.0/16", "fe80::/10"]).unwrap();
        for address in ["127.0.0.2", "::1", "::ffff:127.0.0.1", "10.1.2.3", "::ffff:192.0.2.7", "2001:db8::1"]
        {
            assert!(list.is_local(address.parse().unwrap()), "{address}");
        }
        for address in ["10.2.0.1", "192.0.2.8", "0.0.0.0", "169.254.1.1", "fe80::1"] {
            assert!(!list.is_local(address.parse().unwrap()), "{address}");
        }
        assert_eq!(list.destinations.len(), 2);
    }

    #[test]
    fn programs_and_directories() {
        let list = list(&["/srv/farad/page", "/srv/farad", "/opt/notify"]).unwrap();
        for (path, may_run, may_read, may_write) in [
            ("/opt/notify", true, true, false),
            ("/srv/farad/page", true, true, false),
            ("/srv/farad/./page", true, true, false),
            ("/srv/farad/other", false, true, true),
            ("/srv/farad/a/b.log", false, true, true),
            ("/srv/farad2/a", false, false, false),
            ("/srv/farad/../a", false, false, false),
            ("notify", false, false, false),
            ("/tmp/alerts.log", false, false, true),
            ("/tmp/../etc/alerts.log", false, false, false),
            ("/var/log/kapacitor/alerts.log", false, false, true),
            ("/var/log/alerts.log", false, false, false),
        ] {
            let path = Path::new(path);
            let found = (list.may_run(path), list.may_read(path), list.may_write(path));
            assert_eq!(found, (may_run, may_read, may_write), "{}", path.display());
        }
    }
}
