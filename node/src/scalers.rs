//! The clusters in which autoscale nodes can scale resources, as configured.

use config::Config;
use engine::Scalers;
use pipeline::nodes::autoscale::Platform;
use scaler::kubernetes::SERVICE_ACCOUNT;
use scaler::{Ec2, Kubernetes, Scaler, Swarm, Tls};
use std::collections::BTreeMap;
use std::path::Path;

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// Everything that is switched on.
pub fn all(config: &Config) -> Result<Scalers, String> {
    let mut scalers = Scalers::default();
    for table in config.kubernetes.iter().filter(|table| table.enabled) {
        let kubernetes = if table.in_cluster {
            Kubernetes::in_cluster(Path::new(SERVICE_ACCOUNT), &variable)
        } else {
            Kubernetes::new(&table.api_servers, table.token.clone(), table.ca_path.clone())
        };
        scalers.add(Platform::Kubernetes, table.id.clone(), Scaler::Kubernetes(kubernetes));
    }

    for table in config.swarm.iter().filter(|table| table.enabled) {
        let tls = Tls {
            ca: table.ssl_ca.clone(),
            cert: table.ssl_cert.clone(),
            key: table.ssl_key.clone(),
            insecure_skip_verify: table.insecure_skip_verify,
            ..Tls::default()
        };

        let swarm = Swarm::new(&table.servers, &tls)
            .map_err(|why| format!("cannot use the [[swarm]] section {:?}: {why}", table.id))?;
        scalers.add(Platform::Swarm, table.id.clone(), Scaler::Swarm(swarm));
    }

    for table in config.ec2.iter().filter(|table| table.enabled) {
        let settings = aws::Settings {
            region: table.region.clone(),
            access_key: table.access_key.clone(),
            secret_key: table.secret_key.clone(),
            profile: table.profile.clone(),
        };
        let group = Ec2::new(settings, Box::new(variable))
            .map_err(|why| format!("cannot use the [[ec2]] section {:?}: {why}", table.id))?;
        scalers.add(Platform::Ec2, table.id.clone(), Scaler::Ec2(Box::new(group)));
    }
    Ok(scalers)
}

/// The namespaces for scripts that name none, by the id of the table. A script need not name the only table.
pub fn namespaces(config: &Config) -> BTreeMap<String, String> {
    let tables = config.kubernetes.iter().filter(|table| table.enabled);
    let all: Vec<(String, String)> =
        tables.map(|table| (table.id.clone(), table.namespace.clone())).collect();
    let only = match &all[..] {
        [(_, namespace)] => Some((String::new(), namespace.clone())),
        _ => None,
    };
    all.into_iter().chain(only).filter(|(_, namespace)| !namespace.is_empty()).collect()
}
