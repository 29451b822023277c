//! The few calls that use the bytes of a segment file, in one place so that tests and simulations can make them fail.

use std::fs::File;
use std::io::{self, IoSlice};
use std::os::fd::AsRawFd;
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU32, AtomicU64, Ordering::SeqCst};
use std::time::Duration;

use bytes::Bytes;

use crate::flushes::Flushes;

/// The most slices that one system call takes (`IOV_MAX` on Linux).
const SLICES_MAX: usize = 1024;

#[derive(Debug, Clone, Default)]
pub(crate) struct Disk {
    pub(crate) faults: Arc<Faults>,
    pub(crate) flushes: Arc<Flushes>,
}

impl Disk {
    /// Writes all slices, one after the other, from `offset` on.
    pub(crate) fn write(&self, file: &File, slices: &mut [IoSlice<'_>], offset: u64) -> io::Result<()> {
        if let Some(budget) = self.faults.refuse(slices) {
            let whole: Vec<u8> = slices.iter().flat_map(|slice| slice.to_vec()).collect();
            file.write_all_at(&whole[..budget], offset)?;
            return Err(io::Error::from_raw_os_error(libc::ENOSPC));
        }
        match slices {
            [slice] => file.write_all_at(slice, offset),
            many => write_vectored(file, many, offset),
        }
    }

    /// Reserves `size` bytes for the file, so that writes inside it need no more space. Where the
    /// file system cannot do that, the file only gets its length.
    pub(crate) fn allocate(&self, file: &File, size: u64) -> io::Result<()> {
        self.faults.allocating()?;
        match fallocate(file, size) {
            Err(error) if cannot_allocate(&error) => file.set_len(size),
            result => result,
        }
    }

    pub(crate) fn sync(&self, file: &File) -> io::Result<()> {
        self.flushes.track(|| {
            self.faults.syncing()?;
            file.sync_data()
        })
    }

    /// Reads `len` bytes at `offset`, or fewer where the file ends.
    pub(crate) fn read(&self, file: &File, offset: u64, len: usize) -> io::Result<Bytes> {
        self.faults.reading()?;
        let mut bytes = vec![0u8; len];
        let mut read = 0;
        while read < len {
            match file.read_at(&mut bytes[read..], offset + read as u64) {
                Ok(0) => break,
                Ok(count) => read += count,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }

        bytes.truncate(read);
        Ok(bytes.into())
    }
}

fn write_vectored(file: &File, slices: &mut [IoSlice<'_>], mut offset: u64) -> io::Result<()> {
    let mut rest = slices;
    while !rest.is_empty() {
        let count = rest.len().min(SLICES_MAX);
        // SAFETY: `IoSlice` has the layout of `iovec`, the slices outlive the call, and `count`
        // slices are there.
        let written = unsafe {
            libc::pwritev(file.as_raw_fd(), rest.as_ptr().cast(), count as libc::c_int, offset as libc::off_t)
        };

        match written {
            -1 => {
                let error = io::Error::last_os_error();
                if error.kind() != io::ErrorKind::Interrupted {
                    return Err(error);
                }
            }
            0 => return Err(io::ErrorKind::WriteZero.into()),
            written => {
                offset += written as u64;
                IoSlice::advance_slices(&mut rest, written as usize);
            }
        }
    }
    Ok(())
}

#[cfg(target_os = "linux")]
fn fallocate(file: &File, size: u64) -> io::Result<()> {
    loop {
        // SAFETY: a plain system call on an open descriptor.
        if unsafe { libc::fallocate(file.as_raw_fd(), 0, 0, size as libc::off_t) } == 0 {
            return Ok(());
        }
        let error = io::Error::last_os_error();
        if error.kind() != io::ErrorKind::Interrupted {
            return Err(error);
        }
    }
}

#[cfg(not(target_os = "linux"))]
fn fallocate(_: &File, _: u64) -> io::Result<()> {
    Err(io::Error::from_raw_os_error(libc::EOPNOTSUPP))
}

fn cannot_allocate(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(libc::EOPNOTSUPP | libc::ENOSYS | libc::EINVAL))
}

/// Faults of the disk that tests and simulations inject.
#[derive(Debug)]
pub(crate) struct Faults {
    /// Bytes that may still be written; a write that goes past them is cut short.
    pub(crate) space: AtomicI64,
    /// No file can be given space.
    pub(crate) no_allocation: AtomicBool,
    /// `fdatasync` fails.
    pub(crate) no_sync: AtomicBool,
    /// Microseconds that `fdatasync` takes longer.
    pub(crate) sync_delay: AtomicU64,
    /// Number of reads that fail from now on.
    pub(crate) bad_reads: AtomicU32,
}

impl Default for Faults {
    fn default() -> Self {
        Faults {
            space: i64::MAX.into(),
            no_allocation: false.into(),
            no_sync: false.into(),
            sync_delay: 0.into(),
            bad_reads: 0.into(),
        }
    }
}

impl Faults {
    /// Returns how many bytes of a write still fit, if not all do.
    fn refuse(&self, slices: &[IoSlice<'_>]) -> Option<usize> {
        let space = self.space.load(SeqCst);
        if space == i64::MAX {
            return None;
        }
        let wanted: usize = slices.iter().map(|slice| slice.len()).sum();
        let left = space - wanted as i64;
        self.space.store(left.max(0), SeqCst);
        (left < 0).then_some(space as usize)
    }

    fn allocating(&self) -> io::Result<()> {
        if self.no_allocation.load(SeqCst) { Err(io::Error::from_raw_os_error(libc::ENOSPC)) } else { Ok(()) }
    }

    fn syncing(&self) -> io::Result<()> {
        std::thread::sleep(Duration::from_micros(self.sync_delay.load(SeqCst)));
        if self.no_sync.load(SeqCst) { Err(io::Error::from_raw_os_error(libc::EIO)) } else { Ok(()) }
    }

    fn reading(&self) -> io::Result<()> {
        match self.bad_reads.try_update(SeqCst, SeqCst, |left| left.checked_sub(1)) {
            Ok(_) => Err(io::Error::from_raw_os_error(libc::EIO)),
            Err(_) => Ok(()),
        }
    }
}
