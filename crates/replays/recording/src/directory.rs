//! The directory that holds recordings, where each file is named by its recording's ID.

use crate::error::{Error, Result};
use crate::partial::remove_leftovers;
use crate::{BatchWriter, StreamWriter};
use std::fs::{self, File};
use std::io::{self, Read, Seek};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// With its extension, a name of this length is within the file system's limit.
const ID_BYTES_MAX: usize = 250;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Stream,
    Batch,
}

impl Kind {
    const ALL: [Kind; 2] = [Kind::Stream, Kind::Batch];

    fn extension(self) -> &'static str {
        match self {
            Kind::Stream => ".srpl",
            Kind::Batch => ".brpl",
        }
    }

    /// The first bytes of gzip files, and of zip archives.
    fn magic(self) -> &'static [u8] {
        match self {
            Kind::Stream => b"\x1f\x8b",
            Kind::Batch => b"PK",
        }
    }

    /// Opens a file whose content must be of this kind.
    pub(crate) fn open(self, path: &Path) -> Result<File> {
        let open = || {
            let mut file = File::open(path)?;
            let mut magic = Vec::new();
            file.by_ref().take(2).read_to_end(&mut magic)?;
            file.rewind()?;
            Ok((file, magic))
        };
        let (file, magic) = open().map_err(|source| Error::io("open", path, source))?;

        let reason = match Kind::ALL.into_iter().find(|kind| kind.magic() == magic) {
            Some(kind) if kind == self => return Ok(file),
            Some(kind) => format!("its content is that of a {} file; give it that ending", kind.extension()),
            None if magic.is_empty() => "it is empty; record again".to_owned(),
            None => format!("its content is not that of a {} file; copy it again", self.extension()),
        };
        Err(Error::damaged(path, "at its start", reason))
    }
}

/// A recording that is complete.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recording {
    pub id: String,
    pub kind: Kind,
    pub path: PathBuf,
    pub bytes: u64,
    pub modified: SystemTime,
}

impl Recording {
    /// Returns `None` if there is no such file, or if it is not a recording.
    fn at(path: PathBuf) -> Option<Recording> {
        let name = path.file_name()?.to_str()?;
        let (id, kind) =
            Kind::ALL.into_iter().find_map(|kind| Some((name.strip_suffix(kind.extension())?, kind)))?;
        let metadata = fs::metadata(&path).ok().filter(|metadata| is_id(id) && metadata.is_file())?;
        let id = id.to_owned();
        Some(Recording { id, kind, bytes: metadata.len(), modified: metadata.modified().ok()?, path })
    }
}

/// Returns false for names that escape the directory, and for those of hidden files.
fn is_id(id: &str) -> bool {
    (1..=ID_BYTES_MAX).contains(&id.len()) && !id.starts_with('.') && !id.contains(['/', '\0'])
}

#[derive(Clone, Debug)]
pub struct RecordingDirectory {
    path: PathBuf,
}

impl RecordingDirectory {
    /// Creates the directory if it is missing, and removes the partial files that a crash left there.
    pub fn open(path: impl Into<PathBuf>) -> Result<RecordingDirectory> {
        let path = path.into();
        let opened = fs::create_dir_all(&path).and_then(|()| remove_leftovers(&path));
        opened.map_err(|source| Error::io("open the directory", &path, source))?;
        Ok(RecordingDirectory { path })
    }

    /// The newest first.
    pub fn list(&self) -> Result<Vec<Recording>> {
        let paths = fs::read_dir(&self.path)
            .and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>());
        let paths = paths.map_err(|source| Error::io("list the directory", &self.path, source))?;
        let mut recordings: Vec<Recording> = paths.into_iter().filter_map(Recording::at).collect();
        recordings.sort_by(|a, b| b.modified.cmp(&a.modified).then_with(|| a.path.cmp(&b.path)));
        Ok(recordings)
    }

    pub fn find(&self, id: &str) -> Result<Recording> {
        if !is_id(id) {
            return Err(Error::BadId { id: id.to_owned() });
        }
        let [stream, batch] = Kind::ALL.map(|kind| Recording::at(self.path_of(id, kind)));
        match (stream, batch) {
            (Some(recording), None) | (None, Some(recording)) => Ok(recording),
            (None, None) => Err(Error::NotFound { id: id.to_owned(), directory: self.path.clone() }),
            (Some(_), Some(_)) => Err(Error::Ambiguous { id: id.to_owned(), directory: self.path.clone() }),
        }
    }

    pub fn remove(&self, id: &str) -> Result<()> {
        let path = self.find(id)?.path;
        fs::remove_file(&path).map_err(|source| Error::io("remove", &path, source))
    }

    pub fn record_stream(&self, id: &str) -> Result<StreamWriter> {
        self.check_free(id)?;
        StreamWriter::create(self.path_of(id, Kind::Stream))
    }

    /// `queries` is the number of queries of the task.
    pub fn record_batches(&self, id: &str, queries: usize) -> Result<BatchWriter> {
        self.check_free(id)?;
        BatchWriter::create(self.path_of(id, Kind::Batch), queries)
    }

    fn check_free(&self, id: &str) -> Result<()> {
        match self.find(id) {
            Ok(Recording { path, .. }) => Err(Error::Exists { path }),
            Err(Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }

    fn path_of(&self, id: &str, kind: Kind) -> PathBuf {
        self.path.join(format!("{id}{}", kind.extension()))
    }
}
