//! The clusters in which autoscale nodes can scale resources, as configured.

use config::Config;
use engine::Scalers;
use files::SettingError;
use pipeline::nodes::autoscale::Platform;
use scaler::kubernetes::SERVICE_ACCOUNT;
use scaler::{Ec2, Kubernetes, Scaler, Swarm, Tls};
use std::collections::BTreeMap;
use std::path::Path;

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// The scalers of all enabled sections.
pub fn all(config: &Config) -> Result<Scalers, SettingError> {
    let mut scalers = Scalers::default();
    for section in config.kubernetes.iter().filter(|section| section.enabled) {
        let kubernetes = if section.in_cluster {
            Kubernetes::in_cluster(Path::new(SERVICE_ACCOUNT), &variable)
        } else {
            Kubernetes::new(&section.api_servers, section.token.clone(), section.ca_path.clone())
        };
        scalers.add(Platform::Kubernetes, section.id.clone(), Scaler::Kubernetes(kubernetes));
    }

    for section in config.swarm.iter().filter(|section| section.enabled) {
        let tls = Tls {
            ca: section.ssl_ca.clone(),
            cert: section.ssl_cert.clone(),
            key: section.ssl_key.clone(),
            insecure_skip_verify: section.insecure_skip_verify,
            ..Tls::default()
        };

        let swarm = Swarm::new(&section.servers, &tls)
            .map_err(|why| why.context(format!("cannot use the [[swarm]] section {:?}", section.id)))?;
        scalers.add(Platform::Swarm, section.id.clone(), Scaler::Swarm(swarm));
    }

    for section in config.ec2.iter().filter(|section| section.enabled) {
        let settings = aws::Settings {
            region: section.region.clone(),
            access_key: section.access_key.clone(),
            secret_key: section.secret_key.clone(),
            profile: section.profile.clone(),
        };
        let group = Ec2::new(settings, Box::new(variable))
            .map_err(|why| format!("cannot use the [[ec2]] section {:?}: {why}", section.id))?;
        scalers.add(Platform::Ec2, section.id.clone(), Scaler::Ec2(Box::new(group)));
    }
    Ok(scalers)
}

/// The namespaces for scripts that name none, by section ID. A script may omit the ID if there is one section.
pub fn namespaces(config: &Config) -> BTreeMap<String, String> {
    let sections = config.kubernetes.iter().filter(|section| section.enabled);
    let all: Vec<(String, String)> =
        sections.map(|section| (section.id.clone(), section.namespace.clone())).collect();
    let only = match &all[..] {
        [(_, namespace)] => Some((String::new(), namespace.clone())),
        _ => None,
    };
    all.into_iter().chain(only).filter(|(_, namespace)| !namespace.is_empty()).collect()
}
