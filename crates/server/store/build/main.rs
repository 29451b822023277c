//! Provides the RocksDB library: a prebuilt one for development builds if it is installed, and otherwise one that is
//! compiled here (docs/internals/dependencies.md).

mod compiled;
mod prebuilt;
mod units;

use std::env;
use std::error::Error;
use std::path::{Path, PathBuf};

type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

/// The value of `ROCKSDB_LIB_DIR` in `.cargo/config.toml`. Any other value is a library of the user's own.
const PROVIDED_HERE: &str = "compiled-by-farad-store";

fn main() {
    instruct("rerun-if-changed=build");
    for name in ["ROCKSDB_LIB_DIR", "ROCKSDB_COMPILE", "FARAD_ROCKSDB"] {
        instruct(&format!("rerun-if-env-changed={name}"));
    }

    // With ROCKSDB_COMPILE=1 librocksdb-sys compiles it after all.
    let by_crate =
        env::var("ROCKSDB_COMPILE").is_ok_and(|value| value == "1" || value.to_lowercase() == "true");
    if by_crate || env::var("ROCKSDB_LIB_DIR").as_deref() != Ok(PROVIDED_HERE) {
        return;
    }

    if let Err(error) = provide() {
        #[allow(clippy::print_stderr, reason = "cargo shows it when a build script fails")]
        {
            eprintln!("RocksDB cannot be compiled: {error}");
        }
        std::process::exit(1);
    }
}

fn provide() -> Result<()> {
    if let Some(library) = prebuilt::library()? {
        link(&library);
        return Ok(());
    }

    link(&compiled::library()?);
    // RocksDB needs LZ4. GNU's linker finds it only behind RocksDB, where lz4-sys does not put it.
    instruct(&format!("rustc-link-search=native={}", variable("DEP_LZ4_ROOT")?));
    instruct("rustc-link-lib=dylib=lz4");
    Ok(())
}

fn link(library: &Path) {
    // The cache may be emptied between builds.
    instruct(&format!("rerun-if-changed={}", library.display()));
    let directory = library.parent().expect("the library is in a directory");
    instruct(&format!("rustc-link-search=native={}", directory.display()));
    instruct("rustc-link-lib=dylib=rocksdb");
}

fn instruct(instruction: &str) {
    #[allow(clippy::print_stdout, reason = "a build script talks to cargo by its output")]
    {
        println!("cargo::{instruction}");
    }
}

fn variable(name: &str) -> Result<String> {
    env::var(name).map_err(|error| format!("{name}: {error}").into())
}

fn cache() -> Result<PathBuf> {
    let of_user = env::var_os("XDG_CACHE_HOME").map(PathBuf::from);
    let of_home = env::home_dir().map(|home| home.join(".cache"));
    // Cargo runs this program and the linker in different directories, so that a relative path would name two.
    let cache = of_user.into_iter().chain(of_home).find(|path| path.is_absolute());
    Ok(cache.ok_or("there is no home directory to keep it in: set XDG_CACHE_HOME")?.join("farad"))
}
