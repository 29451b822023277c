//! Marks of what each shard is working on, in a memory-mapped file that outlives the process.
//!
//! Setting a mark is a store to memory, without a system call. The kernel keeps the page when the process is
//! killed, so that the next process can see which entries the last one was processing. After a power cut the file
//! may hold older marks or none.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::ptr::NonNull;
use std::sync::atomic::{AtomicPtr, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use crate::error::{Error, Result};

/// First word of the file: its kind and version.
const MAGIC: u64 = u64::from_le_bytes(*b"farmark1");

/// Words before the marks: [`MAGIC`], and how the process ended.
const HEADER: usize = 2;

/// The process exited cleanly. 0 means that it is running, or was killed.
const CLEAN_EXIT: u64 = 1;

/// The process crashed.
const FAULT: u64 = 2;

/// The signals of a crash. Failed allocations and stack overflows end in `SIGABRT`.
const FAULTS: [libc::c_int; 5] = [libc::SIGABRT, libc::SIGSEGV, libc::SIGBUS, libc::SIGILL, libc::SIGFPE];

/// The handlers that these signals had before.
static PREVIOUS_HANDLERS: [OnceLock<libc::sigaction>; FAULTS.len()] =
    [const { OnceLock::new() }; FAULTS.len()];

/// The word for [`FAULT`], or null.
static EXIT_WORD: AtomicPtr<AtomicU64> = AtomicPtr::new(std::ptr::null_mut());

/// Words of a mark: the index plus one (0 for no mark), the task, and the clock.
const WORDS: usize = 3;

/// The entry that a shard was working on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mark {
    pub shard: u32,
    /// The entry's index in the log of the shard.
    pub index: u64,
    /// The task that ran, by a number of the caller's choice; 0 when none did.
    pub task: u64,
    /// The clock of the entry; 0 when it has none.
    pub clock: i64,
}

/// The marks of all shards. Cloning shares them.
#[derive(Clone, Debug)]
pub struct Marks(Arc<Mapping>);

impl Marks {
    /// Opens the marks of a data directory, and returns those that the last process left behind when it died.
    /// They stay until [`Self::clear`], which must be called before any mark is set.
    ///
    /// # Errors
    /// [`Error::Io`] and [`Error::DiskFull`]; also when the file system cannot map files.
    pub fn open(data_dir: &Path, shards: u32) -> Result<(Marks, Vec<Mark>)> {
        let path = path_in(data_dir);
        let length = (HEADER + shards as usize * WORDS) * 8;
        let failed = |source| Error::io("map", &path, length as u64, source);
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(false).mode(0o600);

        let file = options.open(&path).map_err(failed)?;
        fill(&file, length).map_err(failed)?;
        let marks = Marks(Arc::new(Mapping::new(Some(&file), length).map_err(failed)?));
        let found = marks.found();
        Ok((marks, found))
    }

    /// Marks that die with the process, for a file system that cannot map files.
    ///
    /// # Errors
    /// When there is no memory.
    pub fn in_memory(shards: u32) -> io::Result<Marks> {
        Ok(Marks(Arc::new(Mapping::new(None, (HEADER + shards as usize * WORDS) * 8)?)))
    }

    fn found(&self) -> Vec<Mark> {
        let (header, marks) = self.0.words().split_at(HEADER);
        if header[0].load(Ordering::Relaxed) != MAGIC || header[1].load(Ordering::Relaxed) == CLEAN_EXIT {
            return Vec::new();
        }

        let marks = marks.as_chunks::<WORDS>().0.iter().zip(0..).filter_map(|(words, shard)| {
            let index = words[0].load(Ordering::Relaxed).checked_sub(1)?;
            let [task, clock] = [1, 2].map(|word: usize| words[word].load(Ordering::Relaxed));
            Some(Mark { shard, index, task, clock: clock.cast_signed() })
        });
        marks.collect()
    }

    /// True if the last process crashed, rather than being killed. Call this before
    /// [`Self::clear`].
    pub fn ended_by_fault(&self) -> bool {
        self.0.words()[1].load(Ordering::Relaxed) == FAULT
    }

    /// Installs signal handlers that record a crash in these marks.
    pub fn watch_faults(&self) {
        EXIT_WORD.store((&raw const self.0.words()[1]).cast_mut(), Ordering::Release);
        for (signal, before) in FAULTS.into_iter().zip(&PREVIOUS_HANDLERS) {
            before.get_or_init(|| {
                // SAFETY: all zeros is a value of this plain structure.
                let (mut action, mut before): (libc::sigaction, libc::sigaction) =
                    unsafe { std::mem::zeroed() };
                action.sa_sigaction = note_fault as *const () as usize;
                // The crash may be a stack overflow.
                action.sa_flags = libc::SA_ONSTACK;
                // SAFETY: both structures outlive the call, and the handler only uses atomics and `sigaction`.
                unsafe { libc::sigaction(signal, &action, &mut before) };
                before
            });
        }
    }

    pub fn clear(&self) {
        let (magic, rest) = self.0.words().split_first().expect("the file has a header");
        for word in rest.iter() {
            word.store(0, Ordering::Release);
        }
        magic.store(MAGIC, Ordering::Release);
    }

    /// Records a clean exit, so that the next process does not blame a marked entry for a crash.
    ///
    /// # Errors
    /// [`Error::Io`], also when there are no marks.
    pub fn end(data_dir: &Path) -> Result<()> {
        let path = path_in(data_dir);
        let written = OpenOptions::new()
            .write(true)
            .open(&path)
            .and_then(|file| file.write_all_at(&CLEAN_EXIT.to_le_bytes(), 8));
        written.map_err(|source| Error::io("write", &path, 1, source))
    }

    /// Marks the entry that the shard begins to work on. None of its tasks runs yet.
    pub fn begin(&self, shard: u32, index: u64, clock: i64) {
        let [entry, task, time] = self.words_of(shard);
        // In this order no moment shows the new entry with the last task of the one before.
        task.store(0, Ordering::Release);
        time.store(clock.cast_unsigned(), Ordering::Release);
        entry.store(index.wrapping_add(1), Ordering::Release);
    }

    /// Marks the task that runs the entry.
    pub fn task(&self, shard: u32, task: u64) {
        self.words_of(shard)[1].store(task, Ordering::Release);
    }

    /// Removes the mark of the shard.
    pub fn done(&self, shard: u32) {
        self.words_of(shard)[0].store(0, Ordering::Release);
    }

    fn words_of(&self, shard: u32) -> &[AtomicU64; WORDS] {
        let from = HEADER + shard as usize * WORDS;
        self.0.words()[from..].first_chunk().expect("the shard has a mark")
    }
}

/// Records the crash and restores the previous handler, which runs when the fault recurs.
extern "C" fn note_fault(signal: libc::c_int) {
    // SAFETY: the word stays mapped until the pointer is null.
    if let Some(ended) = unsafe { EXIT_WORD.load(Ordering::Acquire).as_ref() } {
        ended.store(FAULT, Ordering::Release);
    }
    let at = FAULTS.iter().position(|fault| *fault == signal);
    if let Some(before) = at.and_then(|at| PREVIOUS_HANDLERS[at].get()) {
        // SAFETY: it is what the kernel gave for this signal.
        unsafe { libc::sigaction(signal, before, std::ptr::null_mut()) };
    }
}

/// The file is stored with the log that it refers to.
fn path_in(data_dir: &Path) -> PathBuf {
    data_dir.join("log").join("marks")
}

/// Fills the file up to `length`, because a store into a hole of it would crash the process when the disk is full.
fn fill(file: &File, length: usize) -> io::Result<()> {
    let current_length = usize::try_from(file.metadata()?.len()).unwrap_or(usize::MAX);
    if current_length < length {
        file.write_all_at(&vec![0; length - current_length], current_length as u64)?;
    }
    Ok(())
}

/// A memory mapping, of a file or anonymous.
#[derive(Debug)]
struct Mapping {
    address: NonNull<AtomicU64>,
    length: usize,
}

// SAFETY: the memory is only used through atomics, and stays mapped until the value is dropped.
unsafe impl Send for Mapping {}
// SAFETY: as above.
unsafe impl Sync for Mapping {}

impl Mapping {
    fn new(file: Option<&File>, length: usize) -> io::Result<Mapping> {
        let (flags, fd) = match file {
            Some(file) => (libc::MAP_SHARED, file.as_raw_fd()),
            None => (libc::MAP_PRIVATE | libc::MAP_ANONYMOUS, -1),
        };
        let access = libc::PROT_READ | libc::PROT_WRITE;

        // SAFETY: the kernel chooses the address, so nothing that is mapped is replaced.
        let address = unsafe { libc::mmap(std::ptr::null_mut(), length, access, flags, fd, 0) };
        if address == libc::MAP_FAILED {
            return Err(io::Error::last_os_error());
        }

        let address = NonNull::new(address.cast()).expect("nothing is mapped at zero");
        Ok(Mapping { address, length })
    }

    fn words(&self) -> &[AtomicU64] {
        // SAFETY: a mapping begins at a page, so its words are aligned; `length` bytes of it are mapped for
        // as long as `self` lives, and the file has as many.
        unsafe { std::slice::from_raw_parts(self.address.as_ptr(), self.length / 8) }
    }
}

impl Drop for Mapping {
    fn drop(&mut self) {
        let ended = (&raw const self.words()[1]).cast_mut();
        let _ = EXIT_WORD.compare_exchange(ended, std::ptr::null_mut(), Ordering::AcqRel, Ordering::Relaxed);
        // SAFETY: nobody can have a reference into the mapping any more.
        unsafe { libc::munmap(self.address.as_ptr().cast(), self.length) };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn temporary_dir() -> tempfile::TempDir {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir(dir.path().join("log")).unwrap();
        dir
    }

    #[test]
    fn unfinished_entries_are_found_by_the_next_process() {
        let dir = temporary_dir();
        let path = dir.path();
        let (marks, found) = Marks::open(path, 3).unwrap();
        assert_eq!(found, []);

        marks.clear();
        marks.begin(0, 7, 70);
        marks.task(0, 99);
        marks.done(0);
        marks.begin(1, 0, 0);
        marks.begin(2, 5, -50);
        marks.task(2, 42);

        // `marks` is not dropped, as when the process is killed.
        let (next, found) = Marks::open(path, 4).unwrap();
        let expected = [
            Mark { shard: 1, index: 0, task: 0, clock: 0 },
            Mark { shard: 2, index: 5, task: 42, clock: -50 },
        ];
        assert_eq!(found, expected);

        next.clear();
        assert_eq!(Marks::open(path, 3).unwrap().1, []);
    }

    #[test]
    fn a_process_that_ends_on_purpose_leaves_no_marks() {
        let dir = temporary_dir();
        let path = dir.path();
        let (marks, _) = Marks::open(path, 1).unwrap();
        marks.clear();
        marks.begin(0, 7, 70);
        Marks::end(path).unwrap();

        let (marks, found) = Marks::open(path, 1).unwrap();
        assert_eq!(found, []);

        marks.clear();
        marks.begin(0, 8, 80);
        assert_eq!(Marks::open(path, 1).unwrap().1, [Mark { shard: 0, index: 8, task: 0, clock: 80 }]);
    }

    #[test]
    fn a_foreign_file_has_no_marks() {
        let dir = temporary_dir();
        let path = dir.path();
        std::fs::write(path_in(path), [7; 100]).unwrap();
        assert_eq!(Marks::open(path, 2).unwrap().1, []);
        assert!(Marks::open(&path.join("missing"), 2).is_err());
        Marks::in_memory(2).unwrap().begin(1, 1, 1);
    }
}
