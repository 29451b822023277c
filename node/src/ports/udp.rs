//! `[[udp]]`: line protocol in datagrams.

use super::size;
use config::Config;
use engine::UdpSettings;
use listeners::Listeners;
use listeners::Source;
use std::sync::Arc;

pub fn open(config: &Config, listeners: &Listeners) -> Result<(), String> {
    for table in config.udp.iter().filter(|table| table.enabled) {
        let source = Source {
            kind: "udp",
            address: table.bind_address.clone(),
            place: (table.database.clone(), table.retention_policy.clone()),
            decode: Arc::new(|datagram, lines| {
                lines.extend_from_slice(datagram);
                Ok(None)
            }),
        };

        let settings = UdpSettings {
            datagrams_max: size(table.buffer),
            read_buffer: size(table.read_buffer),
            ..UdpSettings::default()
        };
        listeners.listen_udp(&source, &settings)?;
    }
    Ok(())
}
