//! Segment files. A new one is written and flushed under a temporary name before it gets its
//! number, so a numbered file always has a whole header.

use std::fs::{self, File, OpenOptions};
use std::hash::{BuildHasher, Hasher, RandomState};
use std::io::IoSlice;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use super::disk::Disk;
use super::format::{self, SEGMENT_HEADER, SegmentHeader};
use crate::error::{Error, Result};
use crate::files;

const SUFFIX: &str = ".seg";
const SPARE_PREFIX: &str = "spare-";

#[derive(Debug)]
pub(crate) struct Segment {
    pub number: u32,
    pub salt: u64,
    pub path: PathBuf,
    pub file: File,
}

pub(crate) fn path_of(dir: &Path, number: u32) -> PathBuf {
    dir.join(format!("{number:010}{SUFFIX}"))
}

/// The path of a freed segment that is kept for reuse, and of a new one until it is ready.
pub(crate) fn spare_path(dir: &Path, number: u32) -> PathBuf {
    dir.join(format!("{SPARE_PREFIX}{number:010}"))
}

impl Segment {
    /// Creates segment `number` with `size` bytes, out of the freed file `spare` when there is one.
    pub(crate) fn create(
        dir: &Path,
        number: u32,
        size: u64,
        disk: &Disk,
        spare: Option<PathBuf>,
    ) -> Result<Segment> {
        let temporary = spare.unwrap_or_else(|| spare_path(dir, number));
        let salt = random();
        match fill(&temporary, number, salt, size, disk) {
            Ok(file) => {
                let path = path_of(dir, number);
                fs::rename(&temporary, &path).map_err(|source| Error::io("rename", &path, 0, source))?;
                files::sync_dir(dir)?;
                Ok(Segment { number, salt, path, file })
            }
            Err(source) => {
                // A partial file is of no use, and others may be waiting for its space.
                let _ = fs::remove_file(&temporary);
                Err(Error::io("create", &path_of(dir, number), size, source))
            }
        }
    }

    pub(crate) fn open(dir: &Path, number: u32) -> Result<Segment> {
        let path = path_of(dir, number);
        let failed = |source| Error::io("open", &path, 0, source);
        let file = OpenOptions::new().read(true).write(true).open(&path).map_err(failed)?;
        let mut bytes = [0u8; SEGMENT_HEADER as usize];

        if file.metadata().map_err(failed)?.len() < SEGMENT_HEADER {
            return Err(Error::corrupt(&path, 0, "the segment is shorter than its header"));
        }

        file.read_exact_at(&mut bytes, 0).map_err(failed)?;
        match format::decode_segment(&bytes) {
            SegmentHeader::Ours { number: own, salt } if own == number => {
                Ok(Segment { number, salt, path, file })
            }
            SegmentHeader::Ours { number: own, .. } => {
                let reason = format!("the segment says that it is number {own}");
                Err(Error::corrupt(&path, 0, reason))
            }
            SegmentHeader::Version(found) => {
                Err(Error::Version { path, found: found.to_string(), wanted: format::VERSION })
            }
            SegmentHeader::Damaged => Err(Error::corrupt(&path, 0, "the header of the segment is damaged")),
        }
    }

    pub(crate) fn len(&self) -> Result<u64> {
        let metadata = self.file.metadata();
        metadata.map(|m| m.len()).map_err(|source| Error::io("read", &self.path, 0, source))
    }

    /// Makes everything from `offset` on read as zeros again, and gives the file `size` bytes.
    pub(crate) fn cut(&self, offset: u64, size: u64, disk: &Disk) -> Result<()> {
        let failed = |source| Error::io("truncate", &self.path, size, source);
        self.file.set_len(offset).map_err(failed)?;
        if disk.allocate(&self.file, size).is_err() {
            // There is no space to reserve now. Later writes ask for it.
            self.file.set_len(size).map_err(failed)?;
        }
        Ok(())
    }
}

fn fill(path: &Path, number: u32, salt: u64, size: u64, disk: &Disk) -> std::io::Result<File> {
    let mut options = OpenOptions::new();
    options.read(true).write(true).create(true).truncate(false).mode(files::FILE_MODE);
    let file = options.open(path)?;
    if file.metadata()?.len() != size {
        file.set_len(0)?;
        disk.allocate(&file, size)?;
    }

    let header = format::encode_segment(number, salt);
    disk.write(&file, &mut [IoSlice::new(&header)], 0)?;
    file.sync_all()?;
    Ok(file)
}

/// Removes everything after a position in the log.
pub(crate) fn cut_after(dir: &Path, number: u32, offset: u64) -> Result<()> {
    for later in list(dir)?.into_iter().filter(|later| *later > number).rev() {
        let path = path_of(dir, later);
        fs::remove_file(&path).map_err(|source| Error::io("remove", &path, 0, source))?;
    }
    let segment = Segment::open(dir, number)?;
    segment.cut(offset, segment.len()?, &Disk::default())
}

/// Returns the numbers of the segments in the directory, ascending. Removes spare and unfinished files.
pub(crate) fn list(dir: &Path) -> Result<Vec<u32>> {
    let failed = |source| Error::io("list", dir, 0, source);
    let mut numbers = Vec::new();
    for entry in fs::read_dir(dir).map_err(failed)? {
        let name = entry.map_err(failed)?.file_name();
        let Some(name) = name.to_str() else { continue };
        if name.starts_with(SPARE_PREFIX) {
            let path = dir.join(name);
            fs::remove_file(&path).map_err(|source| Error::io("remove", &path, 0, source))?;
        } else if let Some(number) = name.strip_suffix(SUFFIX).and_then(|n| n.parse().ok()) {
            numbers.push(number);
        }
    }

    numbers.sort_unstable();
    for &[number, next] in numbers.array_windows() {
        if number + 1 != next {
            let path = path_of(dir, number + 1);
            return Err(Error::corrupt(&path, 0, "the segment is missing"));
        }
    }
    Ok(numbers)
}

/// 64 random bits from the process's hash keys: enough to distinguish segments, and nothing that a
/// client can guess.
fn random() -> u64 {
    let mut hasher = RandomState::new().build_hasher();
    hasher.write_u128(std::time::UNIX_EPOCH.elapsed().map_or(0, |d| d.as_nanos()));
    hasher.finish()
}
