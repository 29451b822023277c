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
    for (index, section) in config.graphite.iter().enumerate().filter(|(_, section)| section.enabled) {
        let templates = templates(index, section)?;
        let source = Source {
            kind: "graphite",
            address: section.bind_address.clone(),
            place: (section.database.clone(), section.retention_policy.clone()),
            decode: Arc::new(move |input, lines| {
                let text = String::from_utf8_lossy(input);
                let mut read = Ok(None);
                // A datagram has several lines. One that cannot be read must not drop the others.
                for line in text.lines().filter(|line| !line.trim().is_empty()) {
                    if let Err(error) = append(lines, |lines| templates.line(line, lines)) {
                        read = Err(error);
                    }
                }
                read
            }),
        };

        if section.protocol.eq_ignore_ascii_case("udp") {
            let settings = UdpSettings {
                datagrams_max: size(section.batch_size),
                read_buffer: size(section.udp_read_buffer),
                ..UdpSettings::default()
            };
            listeners.listen_udp(&source, &settings)?;
        } else {
            listeners.listen_tcp(&source, None, None)?;
        }
    }
    Ok(())
}

pub fn templates(index: usize, section: &Graphite) -> Result<Templates, String> {
    let templates = Templates::new(&section.templates, &section.separator, &section.tags);
    templates.map_err(|error| format!("graphite[{index}]: {error}"))
}
