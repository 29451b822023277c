//! The `__meta_` labels of discovered targets. A target keeps only those that its scraper reads.

use super::Target;
use crate::relabel::{Labels, Rules};
use std::sync::Arc;

/// Selects the metadata that a scraper reads.
#[derive(Clone, Debug, Default)]
pub struct Wanted {
    pub rules: Arc<Rules>,
    pub kubernetes_tags: bool,
}

impl Wanted {
    fn includes(&self, label: &str) -> bool {
        let is_tag = self.kubernetes_tags && KUBERNETES_TAGS.iter().any(|(_, source)| *source == label);
        is_tag || self.rules.read(label)
    }
}

/// The metadata of one target.
#[derive(Clone)]
pub struct Meta<'a> {
    wanted: &'a Wanted,
    prefix: &'static str,
    labels: Labels,
}

impl<'a> Meta<'a> {
    pub fn new(wanted: &'a Wanted, prefix: &'static str) -> Meta<'a> {
        Meta { wanted, prefix, labels: Labels::new() }
    }

    /// Adds the label `__meta_` + prefix + name.
    pub fn label(mut self, name: &str, value: &str) -> Meta<'a> {
        let name = name.replace(|char: char| !char.is_ascii_alphanumeric(), "_");
        let label = format!("__meta_{}{name}", self.prefix);
        if !value.is_empty() && self.wanted.includes(&label) {
            self.labels.insert(label, value.to_owned());
        }
        self
    }

    /// Adds a label for each entry of a map, such as the tags of an instance.
    pub fn map(self, prefix: &str, map: &Labels) -> Meta<'a> {
        map.iter().fold(self, |meta, (name, value)| meta.label(&format!("{prefix}_{name}"), value))
    }

    /// False if the scraper has no rules, and so reads no more than names.
    pub fn is_relabelled(&self) -> bool {
        !self.wanted.rules.is_empty()
    }

    /// Adds the labels of a related object.
    pub fn including(mut self, labels: Option<&Labels>) -> Meta<'a> {
        self.labels.extend(labels.cloned().unwrap_or_default());
        self
    }

    pub fn at(self, address: String) -> Target {
        Target { address, labels: self.labels }
    }
}

/// The metadata that a discovery can supply.
#[derive(Default)]
pub struct Supplied(Vec<String>);

impl Supplied {
    /// `names` follow `__meta_` and `prefix`. One that ends in `_` stands for all that begin with it.
    pub fn new(prefix: &str, names: &[&str]) -> Supplied {
        Supplied(names.iter().map(|name| format!("__meta_{prefix}{name}")).collect())
    }

    /// For targets whose labels the user writes.
    pub fn any() -> Supplied {
        Supplied::new("", &[""])
    }

    pub fn includes(&self, label: &str) -> bool {
        self.0.iter().any(|name| name == label || (name.ends_with('_') && label.starts_with(name)))
    }

    /// The `__meta_` labels that rules read, and that are always empty.
    pub fn missing<'r>(&self, rules: &'r Rules) -> Vec<&'r str> {
        rules.inputs().filter(|label| label.starts_with("__meta_") && !self.includes(label)).collect()
    }
}

#[cfg(test)]
impl Wanted {
    pub fn all() -> Wanted {
        Wanted::by("[{action: labelmap, regex: '__meta_(.+)'}]")
    }

    pub fn by(rules: &str) -> Wanted {
        Wanted { rules: Arc::new(Rules::parse("rules", rules).expect("valid rules")), kubernetes_tags: false }
    }
}

/// The tags that `kubernetes-tags` adds, and the labels that they come from.
pub const KUBERNETES_TAGS: [(&str, &str); 4] = [
    ("namespace", "__meta_kubernetes_namespace"),
    ("pod", "__meta_kubernetes_pod_name"),
    ("service", "__meta_kubernetes_service_name"),
    ("node", "__meta_kubernetes_node_name"),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_that_are_never_supplied_are_found() {
        let wanted = Wanted::by(
            "[{source_labels: [__address__, __meta_ec2_tag_Name, __meta_ec2_tags], target_label: __meta_own},
              {source_labels: [__meta_own, __meta_ec2_ami, __meta_consul_dc], target_label: a}]",
        );
        let missing = Supplied::new("ec2_", &["ami", "tag_"]).missing(&wanted.rules);
        assert_eq!(missing, ["__meta_ec2_tags", "__meta_consul_dc"]);
    }
}
