//! Prometheus' `relabel_configs` and `metric_relabel_configs`: rules that select targets or samples and rewrite their labels.

use md5::{Digest, Md5};
use regex::Regex;
use serde::Deserialize;
use std::collections::BTreeMap;

pub type Labels = BTreeMap<String, String>;

/// The rules of a scraper, in order.
#[derive(Debug, Default)]
pub struct Rules(Vec<(Rule, Regex)>);

#[derive(Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Rule {
    source_labels: Vec<String>,
    separator: String,
    regex: String,
    modulus: u64,
    target_label: String,
    replacement: String,
    action: Action,
}

impl Default for Rule {
    fn default() -> Rule {
        Rule {
            source_labels: Vec::new(),
            separator: ";".to_owned(),
            regex: "(.*)".to_owned(),
            modulus: 0,
            target_label: String::new(),
            replacement: "$1".to_owned(),
            action: Action::Replace,
        }
    }
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(try_from = "String")]
enum Action {
    Replace,
    Keep,
    Drop,
    KeepEqual,
    DropEqual,
    Lowercase,
    Uppercase,
    HashMod,
    LabelMap,
    LabelKeep,
    LabelDrop,
}

const ACTIONS: [(&str, Action); 11] = [
    ("replace", Action::Replace),
    ("keep", Action::Keep),
    ("drop", Action::Drop),
    ("keepequal", Action::KeepEqual),
    ("dropequal", Action::DropEqual),
    ("lowercase", Action::Lowercase),
    ("uppercase", Action::Uppercase),
    ("hashmod", Action::HashMod),
    ("labelmap", Action::LabelMap),
    ("labelkeep", Action::LabelKeep),
    ("labeldrop", Action::LabelDrop),
];

impl TryFrom<String> for Action {
    type Error = String;

    fn try_from(name: String) -> Result<Action, String> {
        let found = ACTIONS.iter().find(|(known, _)| known.eq_ignore_ascii_case(&name));
        found.map(|(_, action)| *action).ok_or_else(|| {
            format!("the action {name:?} is not supported: use {}", ACTIONS.map(|(name, _)| name).join(", "))
        })
    }
}

impl Rules {
    /// Reads a YAML list of rules. Errors begin with the name of the setting.
    pub fn parse(setting: &str, text: &str) -> Result<Rules, String> {
        if text.trim().is_empty() {
            return Ok(Rules::default());
        }
        let rules: Vec<Rule> = files::yaml::parse(text).map_err(|error| format!("{setting}: {error}"))?;
        let compiled = rules.into_iter().zip(1..).map(|(rule, number): (Rule, usize)| {
            let regex = rule.compile().map_err(|why| format!("{setting}: rule {number}: {why}"))?;
            Ok((rule, regex))
        });
        compiled.collect::<Result<_, String>>().map(Rules)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// True if a rule names labels that begin with `prefix`.
    pub fn mention(&self, prefix: &str) -> bool {
        let mut names = self.0.iter().flat_map(|(rule, _)| rule.source_labels.iter().chain([&rule.regex]));
        names.any(|name| name.contains(prefix))
    }

    /// True if a rule reads or copies the label.
    pub fn read(&self, label: &str) -> bool {
        self.0.iter().any(|(rule, regex)| match rule.action {
            Action::LabelMap => regex.is_match(label),
            Action::KeepEqual | Action::DropEqual if rule.target_label == label => true,
            _ => rule.source_labels.iter().any(|source| source == label),
        })
    }

    /// The source labels that no rule sets.
    pub fn inputs(&self) -> impl Iterator<Item = &str> {
        let sources = self.0.iter().flat_map(|(rule, _)| &rule.source_labels).map(String::as_str);
        sources.filter(|source| self.0.iter().all(|(rule, _)| rule.target_label != *source))
    }

    /// Returns false if the target or sample is dropped.
    pub fn apply(&self, labels: &mut Labels) -> bool {
        self.0.iter().all(|(rule, regex)| rule.apply(regex, labels))
    }
}

impl Rule {
    /// Checks the rule and returns its pattern, which must match whole values.
    fn compile(&self) -> Result<Regex, String> {
        use Action::{DropEqual, HashMod, KeepEqual, Lowercase, Replace, Uppercase};

        let needs_target =
            matches!(self.action, Replace | KeepEqual | DropEqual | Lowercase | Uppercase | HashMod);
        if needs_target && self.target_label.is_empty() {
            return Err("target_label must be set".to_owned());
        }
        if matches!(self.action, HashMod) && self.modulus == 0 {
            return Err("hashmod needs a modulus above 0".to_owned());
        }

        tick::re2::check_syntax(&self.regex)
            .and_then(|()| tick::re2::compile(&format!("^(?s:{})$", self.regex)))
            .map_err(|error| format!("invalid regex: {error}"))
    }

    fn apply(&self, regex: &Regex, labels: &mut Labels) -> bool {
        let get = |name: &String| labels.get(name).map_or("", String::as_str);
        let value = self.source_labels.iter().map(get).collect::<Vec<_>>().join(&self.separator);
        let expand = |value: &str, template: &str| {
            let mut expanded = String::new();
            regex.captures(value)?.expand(template, &mut expanded);
            Some(expanded)
        };

        match self.action {
            Action::Keep => return regex.is_match(&value),
            Action::Drop => return !regex.is_match(&value),
            Action::KeepEqual => return value == get(&self.target_label),
            Action::DropEqual => return value != get(&self.target_label),
            Action::Replace => {
                if let Some((name, value)) =
                    expand(&value, &self.target_label).zip(expand(&value, &self.replacement))
                {
                    set(labels, name, value);
                }
            }
            Action::Lowercase => set(labels, self.target_label.clone(), value.to_lowercase()),
            Action::Uppercase => set(labels, self.target_label.clone(), value.to_uppercase()),
            Action::HashMod => {
                // Prometheus uses the last 8 bytes of the digest, and both must select the same targets.
                let hash = u128::from_be_bytes(Md5::digest(&value).into()) as u64;
                set(labels, self.target_label.clone(), (hash % self.modulus).to_string());
            }
            Action::LabelMap => {
                let copies = labels
                    .iter()
                    .filter_map(|(name, value)| Some((expand(name, &self.replacement)?, value.clone())));
                for (name, value) in copies.collect::<Vec<_>>() {
                    set(labels, name, value);
                }
            }
            Action::LabelKeep => labels.retain(|name, _| regex.is_match(name)),
            Action::LabelDrop => labels.retain(|name, _| !regex.is_match(name)),
        }
        true
    }
}

/// An empty value removes the label.
fn set(labels: &mut Labels, name: String, value: String) {
    if name.is_empty() || value.is_empty() {
        labels.remove(&name);
    } else {
        labels.insert(name, value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn actions() {
        let unchanged = Some("a=web:80 m_x=true");
        for (rule, expected) in [
            ("source_labels: [m_x], action: keep, regex: true", unchanged),
            ("source_labels: [a], action: keep, regex: web|db", None),
            ("source_labels: [a], action: Drop, regex: 'web:\\d+'", None),
            ("source_labels: [missing], action: drop, regex: .+", unchanged),
            ("source_labels: [a], action: keepequal, target_label: m_x", None),
            ("source_labels: [a], action: dropequal, target_label: m_x", unchanged),
            ("source_labels: [a, m_x], target_label: b", Some("a=web:80 b=web:80;true m_x=true")),
            ("target_label: a, replacement: 9100", Some("a=9100 m_x=true")),
            ("target_label: a, replacement: ''", Some("m_x=true")),
            ("source_labels: [a], regex: db, target_label: a", unchanged),
            (
                "source_labels: [a], regex: '(?P<host>.+):(.+)', target_label: '${host}_port', replacement: $2",
                Some("a=web:80 m_x=true web_port=80"),
            ),
            ("source_labels: [a], action: uppercase, target_label: a", Some("a=WEB:80 m_x=true")),
            (
                "source_labels: [a, m_x], action: hashmod, modulus: 1000, target_label: b",
                Some("a=web:80 b=547 m_x=true"),
            ),
            ("action: labelmap, regex: m_(.+)", Some("a=web:80 m_x=true x=true")),
            ("action: labeldrop, regex: m_.*", Some("a=web:80")),
            ("action: labelkeep, regex: m_.*", Some("m_x=true")),
        ] {
            let rules = Rules::parse("relabel-configs", &format!("  - {{{rule}}}\n")).expect(rule);
            let mut labels = Labels::from([("a".into(), "web:80".into()), ("m_x".into(), "true".into())]);
            let is_kept = rules.apply(&mut labels);
            let shown: Vec<String> = labels.iter().map(|(name, value)| format!("{name}={value}")).collect();
            assert_eq!(is_kept.then(|| shown.join(" ")).as_deref(), expected, "{rule}");
        }
    }

    #[test]
    fn errors_name_the_cause() {
        for (text, part) in [
            ("- source_label: [a]", "source_label"),
            ("- action: hash", "\"hash\" is not supported: use replace, keep"),
            ("- {action: hashmod, target_label: a}", "rule 1: hashmod needs a modulus"),
            ("- {action: hashmod, modulus: 2}", "rule 1: target_label must be set"),
            ("- action: keep\n- source_labels: [a]", "rule 2: target_label must be set"),
            ("- {action: keep, regex: 'a)|(b'}", "rule 1: invalid regex"),
        ] {
            let error = Rules::parse("relabel-configs", text).expect_err(text);
            assert!(error.starts_with("relabel-configs: ") && error.contains(part), "{error}");
        }
    }
}
