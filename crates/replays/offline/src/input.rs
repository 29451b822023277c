//! Opens the files that a run plays.

use crate::table::{Columns, is_table};
use flate2::read::MultiGzDecoder;
use memchr::memrchr;
use recording::{QueryReader, StreamReader};
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::{RecvTimeoutError, sync_channel};
use std::time::Duration;

/// Bytes of text that enter the pipeline together.
const CHUNK_BYTES: usize = 512 << 10;

/// Maximum bytes of a chunk without a line end. The parser's own limit is lower.
const LINE_BYTES_MAX: usize = 32 << 20;

/// A table is read as a whole, because any row may decide how the others are read.
const TABLE_BYTES_MAX: u64 = 256 << 20;

/// Chunks that are buffered while the pipeline is busy.
const CHUNKS_WAITING: usize = 4;

/// How often a run without input checks whether it has been stopped.
const STOP_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// How much of a file has been read.
#[derive(Clone, Debug, Default)]
pub struct Progress {
    read: Arc<AtomicU64>,
    /// The size of the file, or 0 if it is unknown.
    pub bytes: u64,
}

impl Progress {
    /// From 0 to 1.
    pub fn done(&self) -> Option<f64> {
        (self.bytes > 0).then(|| self.read.load(Relaxed) as f64 / self.bytes as f64)
    }
}

pub enum Source {
    Stream(Box<StreamReader>),
    Batches(Vec<QueryReader>),
    Lines {
        /// For messages.
        name: String,
        input: Box<dyn Read + Send>,
        progress: Progress,
        /// The input is a pipe that may block, so available lines are played immediately.
        waits: bool,
    },
    Table {
        name: String,
        text: String,
        columns: Columns,
    },
}

impl Source {
    /// Opens a recording (`.srpl`, `.brpl`), a table (`.csv`, `.tsv`) or line protocol. gzip or zstd may have compressed text.
    pub fn open(path: &Path, columns: &Columns) -> Result<Source, String> {
        let mut extension = files::extension(path);
        match extension.as_str() {
            "gz" | "zst" => extension = files::extension(path.with_extension("")),
            "srpl" => {
                let reader = StreamReader::open(path).map_err(|error| error.to_string())?;
                return Ok(Source::Stream(Box::new(reader)));
            }
            "brpl" => {
                return QueryReader::open_all(path).map(Source::Batches).map_err(|error| error.to_string());
            }
            _ => {}
        }

        let failed = |error: io::Error| format!("cannot open {}: {error}", path.display());
        let file = File::open(path).map_err(failed)?;
        let data = file.metadata().map_err(failed)?;
        if data.is_dir() {
            return Err(format!("{} is a directory: specify the files in it", path.display()));
        }

        let bytes = if data.is_file() { data.len() } else { 0 };
        match Source::of_file(file, path.display().to_string(), bytes) {
            Source::Lines { name, input, .. } if is_table(&extension) => {
                let text = files::up_to(input, TABLE_BYTES_MAX).and_then(|bytes| Ok(files::decode(&bytes)?));
                let text = text.map_err(|error| format!("cannot read {name}: {error}"))?;
                Ok(Source::Table { name, text, columns: columns.clone() })
            }
            lines => Ok(lines),
        }
    }

    /// Standard input, which may come slowly.
    pub fn of_input(file: File) -> Source {
        let bytes = file.metadata().ok().filter(std::fs::Metadata::is_file).map_or(0, |data| data.len());
        Source::of_file(file, "standard input".to_owned(), bytes)
    }

    fn of_file(file: File, name: String, bytes: u64) -> Source {
        let progress = Progress { read: Arc::default(), bytes };
        let counted = CountingReader { file, read: progress.read.clone() };
        let input = Box::new(files::utf8_reader(DecompressingReader {
            packed: Some(counted),
            text: Box::new(io::empty()),
        }));
        Source::Lines { name, input, progress, waits: bytes == 0 }
    }
}

/// Reads a file that may be compressed with gzip or zstd. The format is detected at the first read, because a pipe may
/// stay empty for a long time.
struct DecompressingReader {
    /// `None` once something was read.
    packed: Option<CountingReader>,
    text: Box<dyn Read + Send>,
}

impl Read for DecompressingReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if let Some(mut packed) = self.packed.take() {
            let mut magic = Vec::new();
            packed.by_ref().take(4).read_to_end(&mut magic)?;
            let is_gzip = magic.starts_with(&[0x1f, 0x8b]);
            let is_zstd = magic.starts_with(&[0x28, 0xb5, 0x2f, 0xfd]);
            let whole = io::Cursor::new(magic).chain(packed);

            self.text = if is_gzip {
                Box::new(MultiGzDecoder::new(whole))
            } else if is_zstd {
                Box::new(zstd::Decoder::new(whole)?)
            } else {
                Box::new(whole)
            };
        }
        self.text.read(buffer)
    }
}

struct CountingReader {
    file: File,
    read: Arc<AtomicU64>,
}

impl Read for CountingReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read(buffer)?;
        self.read.fetch_add(count as u64, Relaxed);
        Ok(count)
    }
}

/// Reads on a separate thread until `stopped` is true. Chunks end at a line end. With `waits`, they may be short.
pub(crate) fn chunks(
    mut input: Box<dyn Read + Send>,
    waits: bool,
    stopped: &'static AtomicBool,
) -> impl Iterator<Item = io::Result<Vec<u8>>> {
    let (sender, chunks) = sync_channel(CHUNKS_WAITING);
    std::thread::spawn(move || {
        let mut rest = Vec::new();
        loop {
            let read = read_chunk(&mut *input, &mut rest, waits);
            let ends = !matches!(&read, Ok(chunk) if !chunk.is_empty());
            // The receiver has been dropped, or the input has ended.
            if sender.send(read).is_err() || ends {
                return;
            }
        }
    });

    std::iter::from_fn(move || {
        while !stopped.load(Relaxed) {
            match chunks.recv_timeout(STOP_POLL_INTERVAL) {
                Err(RecvTimeoutError::Timeout) => {}
                received => return received.ok(),
            }
        }
        None
    })
}

/// Returns whole lines, and leaves the beginning of another in `rest`. Empty at the end.
fn read_chunk(mut input: &mut dyn Read, rest: &mut Vec<u8>, waits: bool) -> io::Result<Vec<u8>> {
    let mut chunk = std::mem::take(rest);
    loop {
        let begin = chunk.len();
        let ended = if waits {
            chunk.resize(begin + CHUNK_BYTES, 0);
            let count = read_once(input, &mut chunk[begin..])?;
            chunk.truncate(begin + count);
            count == 0
        } else {
            (&mut input).take(CHUNK_BYTES as u64).read_to_end(&mut chunk)? == 0
        };

        if ended || chunk.len() > LINE_BYTES_MAX {
            return Ok(chunk);
        }

        if let Some(end) = memrchr(b'\n', &chunk[begin..]) {
            *rest = chunk.split_off(begin + end + 1);
            return Ok(chunk);
        }
    }
}

fn read_once(input: &mut dyn Read, buffer: &mut [u8]) -> io::Result<usize> {
    loop {
        match input.read(buffer) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            read => return read,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use flate2::Compression;
    use flate2::write::GzEncoder;
    use std::io::Write;
    use std::os::fd::OwnedFd;

    #[test]
    fn compressed_text_comes_through_a_pipe() {
        let text = b"cpu usage=1 1\n";
        let mut gzip = GzEncoder::new(Vec::new(), Compression::fast());
        gzip.write_all(text).expect("compressed");
        for sent in [
            text.to_vec(),
            gzip.finish().expect("compressed"),
            zstd::encode_all(&text[..], 0).expect("compressed"),
        ] {
            let (reader, mut writer) = io::pipe().expect("a pipe");
            writer.write_all(&sent).expect("it fits in the pipe");
            drop(writer);

            let Source::Lines { mut input, waits, .. } = Source::of_input(OwnedFd::from(reader).into())
            else {
                panic!("no lines")
            };
            let mut read = Vec::new();
            input.read_to_end(&mut read).expect("text");
            assert!(waits && read == text, "{read:?}");
        }
    }

    #[test]
    fn chunks_end_with_lines() {
        let text: String =
            (0..100_000).map(|n| format!("cpu,host=a usage={n} {n}\n")).collect::<String>() + "cpu";
        for waits in [false, true] {
            let input = Box::new(io::Cursor::new(text.clone().into_bytes()));
            let read: Vec<Vec<u8>> =
                chunks(input, waits, &crate::run::NEVER).map(|chunk| chunk.expect("text")).collect();
            assert!(read.len() > 3 && read.concat() == text.as_bytes());
            let whole = read.iter().filter(|chunk| chunk.ends_with(b"\n")).count();
            assert_eq!(whole, read.len() - 2, "the last line has no end, and an empty chunk follows");
        }
    }
}
