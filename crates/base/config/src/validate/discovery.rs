//! Checks of scrapers, discovery and orchestrators.

use super::Checks;
use super::addresses::url;
use crate::tables::{Config, Kubernetes};

/// Resources that Kubernetes can discover. Kapacitor's check has the singular, its manual the plural.
const RESOURCES: [&str; 7] = ["", "node", "pod", "service", "endpoint", "endpoints", "endpointslice"];

const SCHEMES: [&str; 2] = ["http", "https"];

pub(super) fn check(config: &Config, checks: &mut Checks) {
    names(config, checks);
    scrapers(config, checks);
    for (index, dns) in config.dns.iter().enumerate() {
        let key = |name: &str| format!("dns[{index}].{name}");
        checks.one_of(&key("type"), &dns.kind, &["SRV", "A", "AAAA"]);
        let port = dns.kind.eq_ignore_ascii_case("SRV") || dns.port > 0;
        checks.require(port, &key("port"), format!("must be set for type {}", dns.kind));
    }

    for (index, consul) in config.consul.iter().enumerate().filter(|(_, consul)| consul.enabled) {
        checks.one_of(&format!("consul[{index}].scheme"), &consul.scheme, &SCHEMES);
    }
    for (index, ec2) in config.ec2.iter().enumerate() {
        checks.filled(&format!("ec2[{index}].region"), &ec2.region);
    }

    for (index, files) in config.file_discovery.iter().enumerate() {
        for path in &files.files {
            let key = format!("file-discovery[{index}].files");
            checks.require(
                is_target_file(path),
                &key,
                format!("{path:?} must end in .json, .yml or .yaml, with at most one * in the file's name"),
            );
        }
    }

    let nerve = config.nerve.iter().flat_map(|nerve| &nerve.paths).map(|path| ("nerve.paths", path));
    let serverset = config.serverset.iter().flat_map(|set| &set.paths).map(|path| ("serverset.paths", path));
    for (key, path) in nerve.chain(serverset) {
        checks.require(path.starts_with('/'), key, format!("{path:?} must begin with /"));
    }

    kubernetes(&config.kubernetes, checks);
    for (index, swarm) in config.swarm.iter().enumerate().filter(|(_, swarm)| swarm.enabled) {
        checks.require(
            !swarm.servers.is_empty(),
            &format!("swarm[{index}].servers"),
            "must hold at least one URL",
        );
    }
}

/// Every discoverer must have an id, and those of enabled discoverers must be unique.
fn names(config: &Config, checks: &mut Checks) {
    macro_rules! check {
        ($($section:literal $tables:ident),+) => {$(
            for (index, table) in config.$tables.iter().enumerate() {
                checks.filled(&format!("{}[{index}].id", $section), &table.id);
            }
            check!(distinct $section $tables);
        )+};
        (distinct $section:literal $tables:ident) => {
            let enabled = config.$tables.iter().filter(|table| table.enabled);
            checks.distinct($section, "id", enabled.map(|table| table.id.as_str()));
        };
    }

    check!(
        "azure" azure, "consul" consul, "dns" dns, "ec2" ec2, "file-discovery" file_discovery, "gce" gce,
        "marathon" marathon, "nerve" nerve, "serverset" serverset, "static-discovery" static_discovery,
        "triton" triton
    );

    check!(distinct "kubernetes" kubernetes);
    check!(distinct "swarm" swarm);
}

fn scrapers(config: &Config, checks: &mut Checks) {
    for (index, scraper) in config.scraper.iter().enumerate() {
        let key = |name: &str| format!("scraper[{index}].{name}");
        checks.filled(&key("name"), &scraper.name);
        checks.filled(&key("db"), &scraper.db);
        checks.filled(&key("rp"), &scraper.rp);
        checks.one_of(&key("type"), &scraper.kind, &["prometheus"]);

        if scraper.enabled {
            checks.one_of(&key("scheme"), &scraper.scheme, &SCHEMES);
        }

        checks.accept(&key("proxy-url"), url(&scraper.proxy_url));
        checks.require(scraper.target_limit >= 0, &key("target-limit"), "must not be negative");
    }
}

fn kubernetes(clusters: &[Kubernetes], checks: &mut Checks) {
    for (index, cluster) in clusters.iter().enumerate() {
        let key = |name: &str| format!("kubernetes[{index}].{name}");
        let named = clusters.len() == 1 || !cluster.id.is_empty();
        checks.require(named, &key("id"), "must be set when there are several");
        if !cluster.enabled {
            continue;
        }

        if cluster.in_cluster {
            let has_no_external_settings =
                cluster.api_servers.is_empty() && cluster.token.is_empty() && cluster.ca_path.is_empty();
            checks.require(
                has_no_external_settings,
                &key("in-cluster"),
                "cannot be combined with api-servers, token or ca-path",
            );
        } else {
            checks.require(
                !cluster.api_servers.is_empty(),
                &key("api-servers"),
                "must hold at least one URL",
            );
        }

        for server in &cluster.api_servers {
            checks.accept(&key("api-servers"), url(server));
        }
        checks.one_of(&key("resource"), &cluster.resource, &RESOURCES);
    }
}

/// A target file has a known extension, and a `*` only in its file name.
fn is_target_file(path: &str) -> bool {
    let ending = [".json", ".yml", ".yaml", ".JSON", ".YML", ".YAML"]
        .iter()
        .find_map(|ending| path.strip_suffix(ending));
    ending.is_some_and(|stem| match stem.split_once('*') {
        Some((_, after)) => !after.contains('/'),
        None => true,
    })
}

#[cfg(test)]
mod tests {
    use super::{Checks, Kubernetes, is_target_file, kubernetes};

    #[test]
    fn in_cluster_accepts_a_namespace_but_no_credentials() {
        let base = Kubernetes { enabled: true, in_cluster: true, ..Kubernetes::default() };
        for (section, problems) in [
            (Kubernetes { namespace: "shop".into(), ..base.clone() }, 0),
            (Kubernetes { token: "t".into(), ..base }, 1),
        ] {
            let mut checks = Checks { problems: Vec::new() };
            kubernetes(&[section], &mut checks);
            assert_eq!(checks.problems.len(), problems);
        }
    }

    #[test]
    fn target_files() {
        for (path, good) in [
            ("/a/b.json", true),
            ("/a/*.yml", true),
            ("/a/*x*.yaml", true),
            ("/*/b.json", false),
            ("/a/b.txt", false),
            ("x.JSON", true),
        ] {
            assert_eq!(is_target_file(path), good, "{path}");
        }
    }
}
