//! Migrates a data directory from format 1 to format 2, whose catalog the crate `convert` reads (`docs/internals/formats.md`).
//!
//! A migration writes a converted copy beside the original and commits by raising the directory's format. If the process
//! dies before that, the next start begins again from the original.

mod format1;
mod progress;
mod transcode;

use cluster::MemberId;
use pipeline::Server;
use std::path::PathBuf;
use std::time::Instant;
use store::DataDir;

#[derive(Debug, thiserror::Error)]
#[error(
    "cannot migrate {} from format {from} to format {to}: {cause}. The original data is kept: fix the cause \
     and start again, or run the release that wrote it",
    path.display()
)]
pub struct Error {
    path: PathBuf,
    from: u32,
    to: u32,
    cause: Cause,
}

#[derive(Debug, thiserror::Error)]
enum Cause {
    #[error(transparent)]
    Store(#[from] store::Error),
    #[error(transparent)]
    Catalog(#[from] catalog::Error),
    #[error("cannot read {what} ({why})")]
    Unreadable { what: String, why: String },
}

impl Cause {
    fn unreadable(what: impl ToString, why: impl ToString) -> Cause {
        Cause::Unreadable { what: what.to_string(), why: why.to_string() }
    }
}

/// Brings a data directory to a format that the engine reads. Does nothing if it has one. `me` is the member that owns
/// the directory, and `server` is what its tasks are built with.
pub fn migrate(data_dir: &DataDir, me: MemberId, server: &Server) -> Result<(), Box<Error>> {
    let from = 1;
    let to = 2;
    let run = || -> Result<(), Cause> {
        if data_dir.format().read()? != Some(from) {
            return Ok(());
        }

        let begun = Instant::now();
        tracing::info!(path = %data_dir.path().display(), from, to, "migrating the data directory");
        format1::convert(data_dir, &data_dir.begin_migration()?, me, server)?;

        let original = data_dir.commit_migration(to)?;
        tracing::info!(
            took = ?begun.elapsed(),
            original = %original.display(),
            "migrated the data directory; the copy of the original may be deleted"
        );
        Ok(())
    };
    run().map_err(|cause| Box::new(Error { path: data_dir.path().to_owned(), from, to, cause }))
}
