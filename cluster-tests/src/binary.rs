//! Finds the `kapacitord` to be tested.

use crate::failure::{Failure, IoContext, Outcome};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Names another `kapacitord` to be tested.
pub const OVERRIDE: &str = "FARAD_KAPACITORD";

/// The directory that cargo builds to, such as `target/debug`: the test's own program is below its `build`.
pub fn profile_directory() -> Outcome<PathBuf> {
    let own = std::env::current_exe().trying("find this test's own program")?;
    let directory = own.ancestors().find(|path| path.ends_with("build")).and_then(Path::parent);
    directory
        .map(Path::to_owned)
        .ok_or_else(|| Failure::broken(format!("{} is not in a build directory of cargo", own.display())))
}

/// Returns the `kapacitord` that [`OVERRIDE`] names, or the one beside this test, which is built when
/// missing. Cargo is not asked each time, because it could build it a second time with other features.
pub fn kapacitord() -> Outcome<PathBuf> {
    if let Some(path) = std::env::var_os(OVERRIDE) {
        let path = PathBuf::from(path);
        let missing = || Failure::broken(format!("{OVERRIDE} names {}, which is no file", path.display()));
        return if path.is_file() { Ok(path) } else { Err(missing()) };
    }

    let path = profile_directory()?.join("kapacitord");
    if !path.is_file() {
        let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
        let built = Command::new(cargo).args(["build", "-p", "farad-node"]).status();
        if !built.trying("run cargo build -p farad-node")?.success() || !path.is_file() {
            return Err(Failure::broken(format!("cargo build -p farad-node gave no {}", path.display())));
        }
    }
    Ok(path)
}
