//! `[[udp]]`: line protocol in datagrams.

use super::size;
use config::Config;
use engine::UdpSettings;
use listeners::Listeners;
use listeners::Source;
use std::sync::Arc;

pub fn open(config: &Config, listeners: &Listeners) -> Result<(), String> {
    for section in config.udp.iter().filter(|section| section.enabled) {
        let source = Source {
            kind: "udp",
            address: section.bind_address.clone(),
            place: (section.database.clone(), section.retention_policy.clone()),
            decode: Arc::new(|datagram, lines| {
                lines.extend_from_slice(datagram);
                Ok(None)
            }),
        };

        let settings = UdpSettings {
            datagrams_max: size(section.buffer),
            read_buffer: size(section.read_buffer),
            ..UdpSettings::default()
        };
        listeners.listen_udp(&source, &settings)?;
    }
    Ok(())
}
