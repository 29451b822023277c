//! Derives from a discovered target what is scraped and how its points are tagged, in the same steps as Prometheus.

use crate::discovery::{KUBERNETES_TAGS, Target};
use crate::relabel::{Labels, Rules};
use config::tables::Scraper;
use config::{format_duration, parse_duration};
use reqwest::Url;
use std::collections::BTreeMap;
use std::time::Duration;

/// A target after relabelling.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Endpoint {
    /// `HOST:PORT`.
    pub address: String,
    /// With `instance`, and without the labels that begin with `__`.
    pub tags: Labels,
    scheme: String,
    path: String,
    params: BTreeMap<String, Vec<String>>,
    pub interval: Duration,
    pub timeout: Duration,
}

impl Endpoint {
    /// `None` if the rules or the blacklist exclude the target.
    pub fn new(section: &Scraper, rules: &Rules, target: Target) -> Result<Option<Endpoint>, String> {
        let discovered = target.address.clone();
        let mut labels = initial_labels(section, target);
        if !rules.apply(&mut labels) {
            return Ok(None);
        }

        let invalid = |why: String| format!("{discovered}: {why}");
        let get = |name: &str, default: &String| labels.get(name).unwrap_or(default).clone();
        let scheme = get("__scheme__", &section.scheme);
        if !["http", "https"].contains(&&*scheme) {
            return Err(invalid(format!("__scheme__ is {scheme:?}: use http or https")));
        }

        let given = labels.get("__address__").ok_or_else(|| invalid("__address__ is empty".to_owned()))?;
        let address = with_port(given, &scheme);
        let spellings = [&discovered, &with_port(&discovered, &scheme), &address];
        if spellings.iter().any(|name| section.blacklist.contains(name)) {
            return Ok(None);
        }

        let duration =
            |name: &str, default: Duration| match labels.get(name).map(|text| (text, parse_duration(text))) {
                None => Ok(default),
                Some((_, Ok(duration))) if duration == default || !duration.is_zero() => Ok(duration),
                Some((text, _)) => Err(invalid(format!("{name} is {text:?}: use a duration such as 30s"))),
            };
        let interval = duration("__scrape_interval__", section.scrape_interval)?;
        let timeout = duration("__scrape_timeout__", section.scrape_timeout)?;

        let path = get("__metrics_path__", &section.metrics_path);
        let mut params = section.params.clone();
        for (name, value) in &labels {
            let Some(name) = name.strip_prefix("__param_") else { continue };
            let values = params.entry(name.to_owned()).or_default();
            match values.first_mut() {
                Some(first) => first.clone_from(value),
                None => values.push(value.clone()),
            }
        }

        labels.retain(|name, _| !name.starts_with("__"));
        labels.entry("instance".to_owned()).or_insert_with(|| address.clone());
        Ok(Some(Endpoint { address, tags: labels, scheme, path, params, interval, timeout }))
    }

    pub fn url(&self) -> Result<Url, String> {
        let Endpoint { scheme, address, .. } = self;
        if address.contains(['/', '?', '#', '@']) {
            return Err("the address is not HOST:PORT".to_owned());
        }

        let mut url = Url::parse(&format!("{scheme}://{address}")).map_err(|error| error.to_string())?;
        // Adds the slash at the beginning where it is missing.
        url.set_path(&self.path);
        for (name, values) in &self.params {
            url.query_pairs_mut().extend_pairs(values.iter().map(|value| (name, value)));
        }
        Ok(url)
    }

    /// Selects the member that scrapes the endpoint, and when. Members of all versions must agree on it, and the
    /// probes of one exporter should not all run on one member at the same moment.
    pub fn key(&self, section: &Scraper) -> String {
        match self.url() {
            Ok(url) if self.path != section.metrics_path || self.params != section.params => url.into(),
            _ => self.address.clone(),
        }
    }
}

/// The labels that the rules see. Those of the target take precedence over the scraper's settings.
fn initial_labels(section: &Scraper, Target { address, mut labels }: Target) -> Labels {
    let mut defaults = vec![
        ("job".to_owned(), section.job.clone()),
        ("__scheme__".to_owned(), section.scheme.clone()),
        ("__metrics_path__".to_owned(), section.metrics_path.clone()),
        ("__scrape_interval__".to_owned(), format_duration(section.scrape_interval)),
        ("__scrape_timeout__".to_owned(), format_duration(section.scrape_timeout)),
    ];

    let params = section.params.iter();
    defaults.extend(
        params.filter_map(|(name, values)| Some((format!("__param_{name}"), values.first()?.clone()))),
    );

    if section.kubernetes_tags {
        let tag = |(tag, label): &(&str, &str)| Some(((*tag).to_owned(), labels.get(*label)?.clone()));
        defaults.extend(KUBERNETES_TAGS.iter().filter_map(tag));
    }

    labels.retain(|name, value| !value.is_empty() || !name.starts_with("__"));
    for (name, value) in defaults.into_iter().filter(|(_, value)| !value.is_empty()) {
        labels.entry(name).or_insert(value);
    }

    labels.insert("__address__".to_owned(), address);
    labels
}

fn with_port(address: &str, scheme: &str) -> String {
    let has_port = address.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    if has_port {
        return address.to_owned();
    }
    let port = if scheme == "https" { 443 } else { 80 };
    format!("{address}:{port}")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The endpoint of the target `web` with labels such as `a=b c=d`.
    fn endpoint(section: &Scraper, labels: &str) -> Result<Option<Endpoint>, String> {
        let labels = labels.split(' ').filter_map(|label| label.split_once('='));
        let labels = labels.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        Endpoint::new(
            section,
            &Rules::parse("relabel-configs", &section.relabel_configs)?,
            Target { address: "web".to_owned(), labels },
        )
    }

    fn shown(section: &Scraper, labels: &str) -> String {
        let endpoint = endpoint(section, labels).expect("valid").expect("kept");
        let tags: String = endpoint.tags.iter().map(|(name, value)| format!(" {name}={value}")).collect();
        format!("{}{tags}", endpoint.url().expect("a URL"))
    }

    #[test]
    fn ports() {
        for (address, scheme, expected) in [
            ("web01:9100", "http", "web01:9100"),
            ("web01", "http", "web01:80"),
            ("web01", "https", "web01:443"),
            ("[::1]:9100", "http", "[::1]:9100"),
            ("[::1]", "http", "[::1]:80"),
        ] {
            assert_eq!(with_port(address, scheme), expected);
        }
    }

    #[test]
    fn labels_decide_the_url() {
        let params = BTreeMap::from([("m".to_owned(), vec!["a".to_owned(), "b".to_owned()])]);
        let section = Scraper { params, ..Scraper::default() };
        for (labels, expected) in [
            ("zone=a __meta_x=y __scheme__=", "http://web/metrics?m=a&m=b instance=web:80 zone=a"),
            ("__metrics_path__=/own __scheme__=https", "https://web/own?m=a&m=b instance=web:443"),
            (
                "__param_m=c __param_target=x&y instance=i",
                "http://web/metrics?m=c&m=b&target=x%26y instance=i",
            ),
        ] {
            assert_eq!(shown(&section, labels), expected);
        }

        let get = |labels| endpoint(&section, labels).expect("valid").expect("kept");
        let own = get("__scrape_interval__=5s __scrape_timeout__=2s");
        assert_eq!(
            (own.interval.as_secs(), own.timeout.as_secs(), own.key(&section)),
            (5, 2, "web:80".to_owned())
        );
        assert_ne!(get("__param_target=a").key(&section), get("__param_target=b").key(&section));

        for labels in ["__scheme__=ftp", "__scrape_interval__=0s", "__scrape_timeout__=soon"] {
            let error = endpoint(&section, labels).expect_err(labels);
            assert!(error.starts_with("web: __sc"), "{error}");
        }
    }

    #[test]
    fn job_and_kubernetes_tags_are_opt_in() {
        let labels = "__meta_kubernetes_namespace=shop __meta_kubernetes_pod_name=p";
        assert_eq!(shown(&Scraper::default(), labels), "http://web/metrics instance=web:80");
        let section = Scraper { job: "node".into(), kubernetes_tags: true, ..Scraper::default() };
        assert_eq!(
            shown(&section, labels),
            "http://web/metrics instance=web:80 job=node namespace=shop pod=p"
        );
        assert_eq!(shown(&section, "job=own"), "http://web/metrics instance=web:80 job=own");
    }

    #[test]
    fn rules_route_targets_through_a_blackbox_exporter() {
        let rules = "
            - source_labels: [skip]
              regex: yes
              action: drop
            - source_labels: [__address__]
              target_label: __param_target
            - source_labels: [__param_target]
              target_label: instance
            - target_label: __address__
              replacement: exporter:9115
        ";

        let section =
            Scraper { relabel_configs: rules.into(), metrics_path: "/probe".into(), ..Scraper::default() };
        assert_eq!(shown(&section, ""), "http://exporter:9115/probe?target=web instance=web");
        assert_eq!(endpoint(&section, "skip=yes"), Ok(None));
    }
}
