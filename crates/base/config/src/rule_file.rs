//! Reads Prometheus' rule files, and Kubernetes manifests with PrometheusRule objects.

use prometheus_rules::{FileSize, Group, Rule, RuleFile};
use serde::de::{Error, IgnoredAny, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_saphyr::Spanned;
use std::collections::HashMap;
use std::fmt;

/// Comments that choose a file's settings, so that promtool and Prometheus still accept the file.
const STORE_COMMENT: &str = "# farad-store:";
const SHADOW_COMMENT: &str = "# farad-shadow:";

/// The limit on keys, values, lists and mappings. An empty rule has three bytes, and takes hundreds in memory.
const NODES_MAX: usize = 1_000_000;

type PlacedGroup = Spanned<Group<Spanned<Rule>>>;

/// A rule file, a PrometheusRule, or a list of those.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Document {
    groups: Option<GroupList>,
    kind: Option<Spanned<String>>,
    metadata: Option<Metadata>,
    spec: Option<Spec>,
    items: Option<Vec<Document>>,
    #[serde(rename = "apiVersion")]
    _api_version: Option<IgnoredAny>,
    #[serde(rename = "status")]
    _status: Option<IgnoredAny>,
    /// Mimir's name for the file.
    #[serde(rename = "namespace")]
    _namespace: Option<IgnoredAny>,
}

#[derive(Deserialize)]
struct Metadata {
    namespace: Option<String>,
    name: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Spec {
    groups: Option<GroupList>,
}

/// A list that is too large by itself is refused before the rest of the file is parsed.
struct GroupList(Vec<PlacedGroup>);

impl<'de> Deserialize<'de> for GroupList {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<GroupList, D::Error> {
        input.deserialize_seq(GroupList(Vec::new()))
    }
}

impl<'de> Visitor<'de> for GroupList {
    type Value = GroupList;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list of groups")
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut items: A) -> Result<GroupList, A::Error> {
        let mut size = FileSize::new("");
        while let Some(placed) = items.next_element::<PlacedGroup>()? {
            let group = placed.value.clone().map_rules(|rule| rule.value);
            size.add(&group).map_err(|why| A::Error::custom(format!("group {:?}: {why}", group.name)))?;
            self.0.push(placed);
        }
        Ok(self)
    }
}

/// An error has the line and the cause.
pub fn read(text: &str) -> Result<RuleFile, String> {
    let file = settings(text)?;
    let documents = files::yaml::parse_documents(text, NODES_MAX).map_err(|error| error.to_string())?;

    let mut groups = Groups { all: Vec::new(), indexes: HashMap::new(), size: FileSize::new(&file.store) };
    for document in documents {
        groups.add_document(document)?;
    }
    Ok(RuleFile { groups: groups.all, ..file })
}

/// Whether a YAML file is meant as a rule file, even if it has errors.
pub fn is_rule_file(text: &str) -> bool {
    // Another definition can quote such lines in a string.
    let has_other_keys = files::Document::from_yaml(text)
        .is_ok_and(|file| !["groups", "spec", "items"].iter().any(|key| file.values.contains_key(*key)));
    if has_other_keys {
        return false;
    }

    let has_rules = text.lines().any(|line| line.trim_start_matches([' ', '-']).starts_with("expr:"));
    let has_groups = text.lines().any(|line| line.trim_start().starts_with("groups:"));
    let is_manifest = text.contains("PrometheusRule") && text.contains("apiVersion");
    (has_rules && has_groups) || is_manifest || text.trim() == "groups: []"
}

/// The comments with which a file states its settings.
pub fn header(file: &RuleFile) -> String {
    let mut header = String::new();
    if !file.store.is_empty() {
        header.push_str(&format!("{STORE_COMMENT} {}\n", file.store));
    }
    if file.shadow {
        header.push_str(&format!("{SHADOW_COMMENT} true\n"));
    }
    header
}

fn settings(text: &str) -> Result<RuleFile, String> {
    let mut file = RuleFile::default();
    for (number, line) in (1..).zip(text.lines()) {
        if let Some(name) = line.strip_prefix(STORE_COMMENT) {
            name.trim().clone_into(&mut file.store);
        } else if let Some(value) = line.strip_prefix(SHADOW_COMMENT) {
            file.shadow = value
                .trim()
                .parse()
                .map_err(|_| format!("line {number}: farad-shadow must be true or false"))?;
        }
    }
    Ok(file)
}

/// The groups that have been read.
struct Groups {
    all: Vec<Group>,
    /// The place of each name in `all`.
    indexes: HashMap<String, usize>,
    size: FileSize,
}

impl Groups {
    fn add_document(&mut self, document: Document) -> Result<(), String> {
        if let Some(kind) = &document.kind
            && !["PrometheusRule", "PrometheusRuleList", "List"].contains(&kind.value.as_str())
        {
            return Err(at(kind.referenced.line(), format!("a {} is no PrometheusRule", kind.value)));
        }

        let earlier = self.all.len();
        let in_spec = document.spec.and_then(|spec| spec.groups);
        for mut placed in document.groups.into_iter().chain(in_spec).flat_map(|list| list.0) {
            let name = &mut placed.value.name;
            // Names need to be unique only within an object.
            if let Some(Metadata { namespace, name: Some(object) }) = &document.metadata
                && self.indexes.get(name).is_some_and(|index| *index < earlier)
            {
                let parts: Vec<&str> = namespace.iter().chain([object, &*name]).map(String::as_str).collect();
                *name = parts.join(".");
            }
            self.add_group(placed)?;
        }

        document.items.into_iter().flatten().try_for_each(|item| self.add_document(item))
    }

    fn add_group(&mut self, placed: PlacedGroup) -> Result<(), String> {
        let line = placed.referenced.line();
        let rule_lines: Vec<u64> = placed.value.rules.iter().map(|rule| rule.referenced.line()).collect();
        let group = placed.value.map_rules(|rule| rule.value);

        self.size.add(&group).and_then(|()| group.check()).map_err(|why| at(line, why))?;
        for (rule, line) in group.rules.iter().zip(rule_lines) {
            rule.check().map_err(|why| at(line, why))?;
        }

        if self.indexes.insert(group.name.clone(), self.all.len()).is_some() {
            return Err(at(line, format!("another group has the name {:?}", group.name)));
        }
        self.all.push(group);
        Ok(())
    }
}

fn at(line: u64, why: String) -> String {
    format!("line {line}: {why}")
}

#[cfg(test)]
mod tests {
    use super::*;

    const RULE: &str = "groups:\n- name: g\n  rules:\n  - alert: A\n    expr: up == 0\n";

    fn group_names(text: &str) -> Vec<String> {
        read(text).unwrap().groups.into_iter().map(|group| group.name).collect()
    }

    #[test]
    fn values_are_strings_as_they_were_written() {
        let text = "groups:\n- name: 007\n  rules:\n  - &base\n    alert: A\n    expr: 1\n    for: 0\n    annotations:\n    \
                    labels: {page: yes, version: 1.10, none: }\n  - <<: *base\n    alert: B\n";
        let group = read(text).unwrap().groups.remove(0);

        assert_eq!(
            (group.name.as_str(), group.rules[1].alert.as_str(), group.rules[1].expr.as_str()),
            ("007", "B", "1")
        );
        assert_eq!(Vec::from_iter(group.rules[1].labels.values()), ["", "yes", "1.10"]);
    }

    #[test]
    fn manifests_may_have_lists_and_several_documents() {
        let object = |name: &str| {
            format!(
                r#"{{"kind": "PrometheusRule", "metadata": {{"name": "{name}", "labels": {{}}}}, "spec": {{"groups": [{{"name": "g"}}]}}}}"#
            )
        };
        assert_eq!(
            group_names(&format!("---\n{}\n---\n# nothing\n---\n{}\n---\n", object("a"), object("b"))),
            ["g", "b.g"]
        );
        assert_eq!(group_names(&format!("kind: List\nitems: [{}]", object("a"))), ["g"]);
        assert!(group_names("# no rules yet\n").is_empty() && group_names("groups:\n").is_empty());
    }

    #[test]
    fn a_rule_file_is_recognized_despite_errors_but_not_in_a_string() {
        assert!(is_rule_file(RULE) && is_rule_file(&format!("{RULE}   for: [")));
        assert!(!is_rule_file("topic: t\nkind: post\nbody: |\n  groups:\n  - expr: up\n"));
        assert!(!is_rule_file("route: {}\nreceivers: []\n# See the PrometheusRule and its apiVersion.\n"));
    }

    #[test]
    fn keys_without_effect_are_not_stored() {
        let plain = "groups:\n- name: g\n  rules:\n  - record: r\n    expr: up\n";
        let more = "    metadata: {help: Targets that are up., type: gauge}\n  type: prometheus\n  debug: true\n  \
                    concurrency: 2\n  eval_alignment: false\n  params: {}\n  headers: []\n  notifier_headers:\n";
        let script = |text: &str| read(text).unwrap().into_tasks("f")[0].script();
        assert_eq!(script(&format!("{plain}{more}")), script(plain));
        assert!(script(plain).contains(r#""group":{"name":"g","rules":[{"record":"r","expr":"up"}]}"#));
    }

    #[test]
    fn settings_survive_in_comments() {
        let file = RuleFile { store: "thanos".to_owned(), shadow: true, ..read(RULE).unwrap() };
        assert_eq!(read(&format!("{}{RULE}", header(&file))), Ok(file));
    }

    #[test]
    fn the_limits_of_a_file_count_all_its_documents_and_aliases() {
        let groups = |numbers: std::ops::Range<usize>| {
            format!("groups:\n{}", numbers.map(|number| format!("- name: g{number}\n")).collect::<String>())
        };
        let error = read(&format!("{}---\n{}", groups(0..3000), groups(3000..5002))).unwrap_err();
        assert_eq!(error, "line 5004: the file has more than 5000 groups: split it");

        // The parser never reaches the invalid end.
        let error = read(&format!("{}- [", groups(0..5100))).unwrap_err();
        assert!(error.contains("more than 5000 groups"), "{error}");

        let aliases: String = (0..90).map(|number| format!("      a{number}: *long\n")).collect();
        let text = format!("{RULE}    annotations:\n      a: &long {}\n{aliases}", "x".repeat(200_000));
        assert!(read(&text).unwrap_err().contains("more than 16 MiB"));
    }

    #[test]
    fn an_error_has_the_line_and_the_cause() {
        for (more, line, cause) in [
            ("    for: 5 minutes\n", 6, "is not a duration"),
            ("    lables: {}\n", 6, "lables"),
            ("  source_tenants: [a]\n", 6, "source_tenants"),
            ("  type: graphite\n", 6, "type must be prometheus"),
            ("  eval_alignment: true\n", 6, "eval_alignment must be false"),
            ("  eval_offset: 5m\n", 6, "eval_offset is not supported"),
            ("  params: {nocache: ['1']}\n", 6, "params is not supported"),
            ("  headers: ['A: b']\n", 6, "headers is not supported"),
            ("  notifier_headers: ['A: b']\n", 6, "notifier_headers is not supported"),
            ("  tenant: '1:2'\n", 6, "tenant is not supported"),
            ("    annotations: {summary: '{{ $labels.host'}\n", 4, "annotation summary"),
            ("  - record: r\n", 6, "expr is missing"),
            ("  - {record: r, expr: up, for: 1m}\n", 6, "a recording rule cannot have"),
            ("- name: g\n", 6, "another group has the name"),
        ] {
            let error = read(&format!("{RULE}{more}")).unwrap_err();
            assert!(error.starts_with(&format!("line {line}")) && error.contains(cause), "{error}");
        }
        assert!(read("kind: Service\n").unwrap_err().contains("a Service is no PrometheusRule"));
    }
}
