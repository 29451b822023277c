//! The values of the Helm chart, and the variables and outputs of the Terraform modules.

use super::source::{captures, files, read};
use super::{Facts, add_fields};
use serde_json::{Map, Value};

pub fn chart_values() -> Facts {
    let chart = "deploy/kubernetes/chart";
    let templates: String = files(&format!("{chart}/templates"), "").iter().map(|file| read(file)).collect();
    let mut values: Map<String, Value> =
        serde_saphyr::from_str(&read(&format!("{chart}/values.yaml"))).expect("values.yaml is a mapping");
    // A value that no template reads is as good as removed.
    values.retain(|name, _| templates.contains(&format!(".Values.{name}")));
    let mut facts = Facts::new();
    add_fields(&mut facts, "value", &Value::Object(values));
    facts
}

pub fn terraform() -> Facts {
    let mut facts = Facts::new();
    for file in files("deploy/terraform", ".tf") {
        let (module, _) = file.trim_start_matches("deploy/terraform/").rsplit_once('/').expect("a module");
        for [kind, name, body] in captures(r#"(?ms)^(variable|output) "([^"]+)" \{(.*?)^\}"#, &read(&file)) {
            facts.insert(format!("{module} {kind} {name}"));
            if !captures::<0>(r"(?m)^  default\s*=", &body).is_empty() {
                facts.insert(format!("{module} {kind} {name} is optional"));
            }
        }
    }

    // User data and image builds of the modules call these scripts.
    for script in
        ["deploy/run-kapacitor/run-kapacitor", "deploy/terraform/modules/install-kapacitor/install-kapacitor"]
    {
        let name = script.rsplit('/').next().expect("a name");
        for [flags] in captures(r"(?m)^\s+(--[a-z| -]+)\)", &read(script)) {
            facts.extend(flags.split(" | ").map(|flag| format!("{name} flag {flag}")));
        }
    }
    facts
}
