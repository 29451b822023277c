//! Finds the shared library that `tools/ci/rocksdb.py` installs.

use crate::{Result, cache, instruct, variable};
use std::env;
use std::path::PathBuf;
use std::process::Command;

/// The version that librocksdb-sys bundles, whose header the bindings are generated from.
const VERSION: &str = "11.8.1";

/// The path of the library, if this build may use it and it is intact.
pub fn library() -> Result<Option<PathBuf>> {
    // Release builds are installed and shipped, so they must not depend on a cache.
    let is_release = variable("PROFILE")? == "release";
    let is_cross_build = variable("HOST")? != variable("TARGET")?;
    let is_declined = env::var("FARAD_ROCKSDB").as_deref() == Ok("compiled");
    if is_release || is_cross_build || is_declined {
        return Ok(None);
    }

    // The installer writes the checksums last.
    let prefix = cache()?.join(format!("tools/rocksdb-{VERSION}"));
    let checksums = prefix.join(".complete");
    if !checksums.exists() {
        return Ok(None);
    }

    let check = Command::new("sha256sum").arg("-c").arg(&checksums).current_dir(&prefix).output();
    if !check.is_ok_and(|output| output.status.success()) {
        instruct(&format!("warning={} is damaged, so RocksDB is compiled instead", prefix.display()));
        return Ok(None);
    }
    Ok(Some(prefix.join("lib/librocksdb.so")))
}
