//! The file with the id of the running process.

use std::path::{Path, PathBuf};

/// Removes the file when dropped, unless a successor has written it while this server was stopping.
pub struct Pidfile(PathBuf);

impl Pidfile {
    /// Writes the process id, making the directory if it is missing.
    pub fn write(path: &Path) -> Result<Pidfile, String> {
        let fail = |error: std::io::Error| format!("cannot write the pidfile {}: {error}", path.display());
        if let Some(directory) = path.parent().filter(|directory| !directory.as_os_str().is_empty()) {
            std::fs::create_dir_all(directory).map_err(fail)?;
        }
        std::fs::write(path, std::process::id().to_string()).map_err(fail)?;
        Ok(Pidfile(path.to_owned()))
    }
}

impl Drop for Pidfile {
    fn drop(&mut self) {
        if std::fs::read_to_string(&self.0).is_ok_and(|id| id == std::process::id().to_string()) {
            // The file may be gone already.
            let _ = std::fs::remove_file(&self.0);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_of_a_successor_stays() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("server.pid");
        drop(Pidfile::write(&path).unwrap());
        assert!(!path.exists());
        let stopping = Pidfile::write(&path).unwrap();
        std::fs::write(&path, (std::process::id() + 1).to_string()).unwrap();
        drop(stopping);
        assert!(path.exists());
    }
}
