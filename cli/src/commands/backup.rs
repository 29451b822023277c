//! `kapacitor backup`: writes a backup of the server to a file.

use super::Command;
use crate::session::{Failure, Session};
use std::fs::{self, OpenOptions};
use std::os::unix::fs::OpenOptionsExt;

pub(super) const BACKUP: Command = Command {
    name: "backup",
    summary: "Backup the Kapacitor database.",
    usage: "Usage: kapacitor backup <FILE>

	Write a backup of the server, or of its cluster, to FILE. The server keeps running.

	'kapacitord restore FILE' restores the backup into an empty data directory.
",
    flags: &[],
    run,
};

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let [file] = args else {
        return Err(Failure::FailedWithUsage("must provide the path of one file".to_owned()));
    };

    // A device or a pipe is written to as it is.
    if fs::metadata(file).is_ok_and(|there| !there.is_file()) {
        return write(session, file, file);
    }

    let file = fs::canonicalize(file).map_or_else(|_| file.clone(), |path| path.display().to_string());
    // An earlier backup stays until this one is whole.
    let unfinished = format!("{file}.part");
    let written = write(session, &unfinished, &file);
    if written.is_err() {
        let _ = fs::remove_file(&unfinished);
    }
    written
}

fn write(session: &mut Session<'_>, unfinished: &str, file: &str) -> Result<(), Failure> {
    let failed = |error| Failure::Failed(format!("cannot write {file}: {error}"));
    let mut response = session.client.backup()?;

    // Options of handlers may be secret.
    let mut out = OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(unfinished)
        .map_err(failed)?;

    let missing =
        response.headers().get("x-farad-missing").and_then(|value| value.to_str().ok()).map(str::to_owned);
    response.copy_to(&mut out).map_err(|error| {
        Failure::Failed(format!("the backup did not complete: {error}; check the server's log and try again"))
    })?;

    if unfinished != file {
        out.sync_all().and_then(|()| fs::rename(unfinished, file)).map_err(failed)?;
    }

    if let Some(missing) = missing {
        writeln!(
            session.err,
            "This member has no replica of {missing}: their windows and counters are reset when the backup is restored."
        )?;
    }
    Ok(())
}
