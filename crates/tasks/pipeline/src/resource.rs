//! Identifies the workloads that autoscale nodes scale.

use serde::{Deserialize, Serialize};
use std::fmt;

/// A platform that runs replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Platform {
    Kubernetes,
    Swarm,
    Ec2,
}

impl Platform {
    /// Name of its sections in the configuration.
    pub fn section(self) -> &'static str {
        match self {
            Platform::Kubernetes => "kubernetes",
            Platform::Swarm => "swarm",
            Platform::Ec2 => "ec2",
        }
    }
}

/// Something that runs as a number of equal replicas.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Resource {
    pub platform: Platform,
    /// Id of a section in the configuration. Empty for the only one.
    pub cluster: String,
    /// Empty outside of Kubernetes, as is `kind`.
    pub namespace: String,
    pub kind: String,
    pub name: String,
}

impl fmt::Display for Resource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.platform {
            Platform::Kubernetes => write!(f, "{}/{}/{}", self.namespace, self.kind, self.name),
            Platform::Swarm | Platform::Ec2 => f.write_str(&self.name),
        }
    }
}
