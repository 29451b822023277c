//! Stream and batch recordings: any contents in an intact container, and a container with damage.
#![no_main]

use flate2::Compression;
use flate2::write::GzEncoder;
use recording::{QueryReader, StreamReader};
use std::io::Write;
use std::path::Path;

fn gzip(contents: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::none());
    encoder.write_all(contents).expect("written to memory");
    encoder.finish().expect("written to memory")
}

fn zip(contents: &[u8]) -> Result<Vec<u8>, rawzip::Error> {
    let mut archive = rawzip::ZipArchiveWriter::new(Vec::new());
    let (mut entry, config) = archive.new_file("0").start()?;
    let mut writer = config.wrap(&mut entry);
    writer.write_all(contents)?;
    let (_, descriptor) = writer.finish()?;
    entry.finish(descriptor)?;
    archive.finish()
}

fn read_stream(path: &Path) -> recording::Result<()> {
    let mut reader = StreamReader::open(path)?;
    while reader.next_point()?.is_some() {}
    Ok(())
}

fn read_batches(path: &Path) -> recording::Result<()> {
    for mut reader in QueryReader::open_all(path)? {
        while reader.next_batch()?.is_some() {}
    }
    Ok(())
}

/// Flips bits from the end of a container, where a zip archive has its directory.
fn damaged(mut container: Vec<u8>, damage: &[u8]) -> Vec<u8> {
    for (byte, mask) in container.iter_mut().rev().zip(damage) {
        *byte ^= mask;
    }
    container
}

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    let (contents, damage) = input.split_at(input.iter().position(|byte| *byte == 0).unwrap_or(input.len()));
    let damage = damage.get(1..).unwrap_or_default();
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    std::fs::write(file.path(), damaged(gzip(contents), damage)).expect("written");
    let _ = read_stream(file.path());
    std::fs::write(file.path(), damaged(zip(contents).expect("written to memory"), damage)).expect("written");
    let _ = read_batches(file.path());
});
