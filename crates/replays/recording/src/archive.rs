//! The zip archive of a batch recording: an entry for each query, named by its position in the archive.

use crate::BUFFER_BYTES;
use crate::error::{Error, Result};
use flate2::read::DeflateDecoder;
use flate2::write::DeflateEncoder;
use flate2::{Compression, CrcWriter};
use rawzip::{
    CompressionMethod, DataDescriptorOutput, ErrorKind, FileReader, RangeReader, ZipArchive,
    ZipArchiveWriter, ZipFileHeaderRecord, ZipLocator,
};
use std::fs::File;
use std::io::{self, BufWriter, IntoInnerError, Read, Seek, Write};
use std::path::Path;
use std::sync::Arc;

/// More queries than a task has. Each needs about 100 KB while it is read.
const QUERIES_MAX: usize = 1000;

/// The content of an entry that is to be read.
pub(crate) struct Entry {
    pub(crate) text: Box<dyn Read + Send>,
    pub(crate) text_bytes: u64,
}

/// Opens all entries, in the order of the archive, which is what Kapacitor goes by.
pub(crate) fn open(path: &Path, file: &File) -> Result<Vec<Entry>> {
    let file = file.try_clone().map_err(|source| Error::io("open", path, source))?;
    let file_bytes = file.metadata().map_err(|source| Error::io("open", path, source))?.len();
    entries(file, file_bytes).map_err(|source| Error::reading(path, "in its list of queries", source))
}

fn entries(file: File, file_bytes: u64) -> io::Result<Vec<Entry>> {
    let file = Arc::new(FileReader::from(file));
    let mut buffer = vec![0; rawzip::RECOMMENDED_BUFFER_SIZE];
    let archive = ZipLocator::new().locate_in_reader(file, &mut buffer, file_bytes);
    let archive = archive.map_err(|(_, error)| io_error(error))?;
    let mut records = archive.entries(&mut buffer);
    let mut entries = Vec::new();

    while let Some(record) = records.next_entry().map_err(io_error)? {
        if entries.len() == QUERIES_MAX {
            return Err(io::Error::other("it has more than 1000 entries, and a task has fewer queries"));
        }
        entries.push(entry(&archive, &record)?);
    }
    Ok(entries)
}

fn entry(archive: &ZipArchive<Arc<FileReader>>, record: &ZipFileHeaderRecord<'_>) -> io::Result<Entry> {
    let entry = archive.get_entry(record.wayfinder()).map_err(io_error)?;
    let (start, end) = entry.compressed_data_range();
    let packed = RangeReader::new(archive.get_ref().clone(), start..end);
    let text: Box<dyn Read + Send> = match record.compression_method() {
        CompressionMethod::STORE => Box::new(entry.verifying_reader(packed)),
        CompressionMethod::DEFLATE => Box::new(entry.verifying_reader(DeflateDecoder::new(packed))),
        method => return Err(io::Error::other(format!("compression method {method} is not supported"))),
    };
    Ok(Entry { text, text_bytes: record.uncompressed_size_hint() })
}

fn io_error(error: rawzip::Error) -> io::Error {
    match error.into_kind() {
        ErrorKind::IO(error) => error,
        ErrorKind::Eof | ErrorKind::MissingEndOfCentralDirectory => io::ErrorKind::UnexpectedEof.into(),
        kind => io::Error::other(kind.to_string()),
    }
}

/// The compressed text of an entry that is being written. It is kept in an unnamed temporary file, because only the
/// last entry of an archive can grow.
#[derive(Debug)]
pub(crate) struct Spool(BufWriter<CrcWriter<DeflateEncoder<File>>>);

impl Spool {
    pub(crate) fn create(directory: &Path) -> io::Result<Spool> {
        let encoder = DeflateEncoder::new(tempfile::tempfile_in(directory)?, Compression::fast());
        Ok(Spool(BufWriter::with_capacity(BUFFER_BYTES, CrcWriter::new(encoder))))
    }

    pub(crate) fn write(&mut self, text: &[u8]) -> io::Result<()> {
        self.0.write_all(text)
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.0.get_ref().get_ref().total_out()
    }
}

/// Writes an archive with these entries.
pub(crate) fn pack(output: impl Write, spools: impl Iterator<Item = Spool>) -> io::Result<()> {
    let mut archive = ZipArchiveWriter::new(output);
    for (index, Spool(spool)) in spools.enumerate() {
        let spool = spool.into_inner().map_err(IntoInnerError::into_error)?;
        let descriptor = DataDescriptorOutput::new(spool.crc().sum(), spool.get_ref().total_in());
        let mut packed = spool.into_inner().finish()?;
        packed.rewind()?;

        let name = index.to_string();
        let entry = archive.new_file(name.as_str()).compression_method(CompressionMethod::DEFLATE);
        let (mut entry, _) = entry.start().map_err(io_error)?;
        io::copy(&mut packed, &mut entry)?;
        entry.finish(descriptor).map_err(io_error)?;
    }

    archive.finish().map_err(io_error)?;
    Ok(())
}
