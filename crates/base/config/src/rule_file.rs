//! Reads Prometheus' rule files, and Kubernetes manifests with PrometheusRule objects.

use prometheus_rules::{Group, Rule, RuleFile};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_saphyr::Spanned;

/// Comments that choose a file's settings, so that promtool and Prometheus still accept the file.
const STORE_COMMENT: &str = "# farad-store:";
const SHADOW_COMMENT: &str = "# farad-shadow:";

type PlacedGroup = Spanned<Group<Spanned<Rule>>>;

/// A rule file, a PrometheusRule, or a list of those.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Document {
    groups: Option<Vec<PlacedGroup>>,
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
    groups: Option<Vec<PlacedGroup>>,
}

/// An error has the line and the cause.
pub fn read(text: &str) -> Result<RuleFile, String> {
    let mut file = settings(text)?;
    for document in files::yaml::parse_documents::<Document>(text).map_err(|error| error.to_string())? {
        add_document(&mut file.groups, document)?;
    }
    Ok(file)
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

fn add_document(all: &mut Vec<Group>, document: Document) -> Result<(), String> {
    if let Some(kind) = &document.kind
        && !["PrometheusRule", "PrometheusRuleList", "List"].contains(&kind.value.as_str())
    {
        return Err(at(kind, format!("a {} is no PrometheusRule", kind.value)));
    }

    let earlier = all.len();
    let in_spec = document.spec.and_then(|spec| spec.groups);
    for placed in document.groups.into_iter().chain(in_spec).flatten() {
        check(&placed)?;
        let repeated = at(&placed, format!("another group has the name {:?}", placed.value.name));
        let mut group = placed.value.map_rules(|rule| rule.value);

        // Names need to be unique only within an object.
        if let Some(Metadata { namespace, name: Some(object) }) = &document.metadata
            && all[..earlier].iter().any(|other| other.name == group.name)
        {
            let parts: Vec<&str> =
                namespace.iter().chain([object, &group.name]).map(String::as_str).collect();
            group.name = parts.join(".");
        }

        if all.iter().any(|other| other.name == group.name) {
            return Err(repeated);
        }
        all.push(group);
    }

    document.items.into_iter().flatten().try_for_each(|item| add_document(all, item))
}

fn check(group: &PlacedGroup) -> Result<(), String> {
    group.value.check().map_err(|why| at(group, why))?;
    group.value.rules.iter().try_for_each(|rule| rule.value.check().map_err(|why| at(rule, why)))
}

fn at<T>(placed: &Spanned<T>, why: String) -> String {
    format!("line {}: {why}", placed.referenced.line())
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
