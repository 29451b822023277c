//! `[[graphite]]`: Graphite's plaintext protocol over TCP or UDP.

use super::{append, size};
use config::Config;
use config::tables::Graphite;
use engine::UdpSettings;
use inputs::graphite::Templates;
use listeners::Listeners;
use listeners::Source;
use std::sync::Arc;

pub fn open(config: &Config, listeners: &Listeners) -> Result<(), String> {
    for (index, table) in config.graphite.iter().enumerate().filter(|(_, table)| table.enabled) {
        let templates = templates(index, table)?;
        let source = Source {
            kind: "graphite",
            address: table.bind_address.clone(),
            place: (table.database.clone(), table.retention_policy.clone()),
            decode: Arc::new(move |input, lines| {
                let text = String::from_utf8_lossy(input);
                let mut read = Ok(None);
                // A datagram has several lines. One that cannot be read must not take the others along.
                for line in text.lines().filter(|line| !line.trim().is_empty()) {
                    if let Err(error) = append(lines, |lines| templates.line(line, lines)) {
                        read = Err(error);
                    }
                }
                read
            }),
        };

        if table.protocol.eq_ignore_ascii_case("udp") {
            let settings = UdpSettings {
                datagrams_max: size(table.batch_size),
                read_buffer: size(table.udp_read_buffer),
                ..UdpSettings::default()
            };
            listeners.listen_udp(&source, &settings)?;
        } else {
            listeners.listen_tcp(&source, None, None)?;
        }
    }
    Ok(())
}

pub fn templates(index: usize, table: &Graphite) -> Result<Templates, String> {
    let templates = Templates::new(&table.templates, &table.separator, &table.tags);
    templates.map_err(|error| format!("graphite[{index}]: {error}"))
}
