//! The kinds of Kubernetes resources that can be scaled.

const KINDS: [&str; 4] = ["deployments", "replicasets", "statefulsets", "replicationcontrollers"];

/// The name of a kind in the API's paths: plural, in lower case. Other kinds with replicas are named as `kubectl` names
/// them: `rollouts.v1alpha1.argoproj.io`.
pub fn plural(kind: &str) -> Result<String, String> {
    let name = kind.to_lowercase();
    let known = KINDS.iter().find(|known| **known == name || known.strip_suffix('s') == Some(&name));
    match known {
        Some(known) => Ok((*known).to_owned()),
        None if name.splitn(3, '.').filter(|part| !part.is_empty()).count() == 3 => Ok(name),
        None => Err(format!(
            "unknown kind {kind:?}: use {}, or the name, version and group of another kind with replicas, such as rollouts.v1alpha1.argoproj.io",
            KINDS.join(", ")
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::plural;

    #[test]
    fn kinds() {
        for (kind, expected) in [
            ("deployments", Some("deployments")),
            ("Deployment", Some("deployments")),
            ("replicationcontroller", Some("replicationcontrollers")),
            ("StatefulSet", Some("statefulsets")),
            ("rollouts.v1alpha1.argoproj.io", Some("rollouts.v1alpha1.argoproj.io")),
            ("pods", None),
            ("", None),
            ("a..b", None),
        ] {
            assert_eq!(plural(kind).ok().as_deref(), expected, "{kind}");
        }
    }
}
