//! `[collectd]`: the packets of collectd's network plugin.

use super::{append, size};
use config::Config;
use config::tables::Collectd;
use engine::UdpSettings;
use files::SettingError;
use inputs::collectd::{Reader, Security, Types, Users};
use limits::Failure;
use listeners::{Listeners, Source};
use std::fs::ReadDir;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Longest list of types, and most of all lists together. That of collectd has 20 KB.
const TYPES_BYTES_MAX: u64 = 1 << 20;

/// Most files in a directory of lists.
const FILES_MAX: usize = 1000;

pub fn open(config: &Config, listeners: &Listeners) -> Result<(), String> {
    let section = &config.collectd;
    if !section.enabled {
        return Ok(());
    }

    let reader = reader(section)?;
    let source = Source {
        kind: "collectd",
        address: section.bind_address.clone(),
        place: (section.database.clone(), section.retention_policy.clone()),
        decode: Arc::new(move |packet, lines| {
            let mut dropped = None;
            append(lines, |lines| {
                dropped = reader.packet(packet, lines)?;
                Ok(())
            })?;
            dropped.map_or(Ok(None), |why| Err(Failure::permanent(why)))
        }),
    };

    let settings = UdpSettings {
        datagrams_max: size(section.batch_size),
        read_buffer: size(section.read_buffer),
        ..UdpSettings::default()
    };
    Ok(listeners.listen_udp(&source, &settings)?)
}

pub fn reader(section: &Collectd) -> Result<Reader, SettingError> {
    let types = types(Path::new(&section.typesdb)).map_err(|error| {
        SettingError::from(error).map_message(|why| {
            format!("collectd.typesdb: cannot read {}: {why}; it comes with collectd", section.typesdb)
        })
    })?;
    if types.is_empty() {
        let path = &section.typesdb;
        tracing::warn!(path, "collectd.typesdb has no types: all values of collectd will be dropped");
    }

    let security = Security::parse(&section.security_level.to_lowercase()).unwrap_or_default();
    let users = match files::read_text(&section.auth_file, files::BYTES_MAX) {
        Ok(text) => Users::parse(&text),
        Err(_) if security == Security::None => Users::default(),
        Err(error) => {
            let context = format!("collectd.auth-file: cannot read {}", section.auth_file);
            return Err(SettingError::from(error).context(context));
        }
    };

    let join = section.parse_multivalue_plugin.eq_ignore_ascii_case("join");
    Ok(Reader { types, users, security, join })
}

/// Reads a list of types, or all lists below a directory. Skips other files, which collectd's own directory has.
fn types(path: &Path) -> io::Result<Types> {
    let mut types = Types::default();
    if !path.is_dir() {
        types.add(&files::read_text(path, TYPES_BYTES_MAX)?);
        return Ok(types);
    }

    let mut paths = Vec::new();
    let mut bytes_left = TYPES_BYTES_MAX;
    add_files(std::fs::read_dir(path)?, &mut paths)?;
    paths.sort();

    for path in paths {
        let read = files::read_text(&path, bytes_left).and_then(|text| match types.add(&text) {
            0 => Err(io::Error::other("it has no types")),
            _ => Ok(text.len() as u64),
        });

        match read {
            Ok(bytes) => bytes_left -= bytes,
            Err(error) => {
                tracing::info!(path = %path.display(), %error, "skipped a file in the directory collectd.typesdb");
            }
        }
    }
    Ok(types)
}

/// Adds the paths of all files below a directory, and of directories that cannot be read.
fn add_files(entries: ReadDir, paths: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in entries {
        let path = entry?.path();
        // Links to directories are not followed, because they may form a cycle.
        let below = if path.is_symlink() { None } else { std::fs::read_dir(&path).ok() };
        match below {
            Some(entries) => add_files(entries, paths)?,
            None if paths.len() < FILES_MAX => paths.push(path),
            None => return Err(io::Error::other(format!("it has more than {FILES_MAX} files"))),
        }
    }
    Ok(())
}
