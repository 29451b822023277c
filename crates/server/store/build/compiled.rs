//! Compiles RocksDB once for all profiles and checkouts, and keeps the library in the user's cache.
//!
//! The crate librocksdb-sys would compile it for each profile, and each of its 343 sources by itself. Here
//! its sources are compiled in about thirty units, which saves more than half of the time: most of it goes
//! into headers. An interrupted build resumes with the units that are missing.

use crate::{Result, cache, units, variable};
use std::collections::hash_map::DefaultHasher;
use std::fs::{self, File, OpenOptions};
use std::hash::{Hash, Hasher};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::SystemTime;
use std::{env, thread};

/// The path of the library, which is compiled if it is not there yet.
pub fn library() -> Result<PathBuf> {
    let crate_dir = PathBuf::from(variable("DEP_ROCKSDB_CARGO_MANIFEST_DIR")?);
    let compiler = compiler()?;
    let dir = cache()?.join(key(&crate_dir, &compiler)?);
    let library = dir.join("librocksdb.a");

    // A cache that can only be read is good enough once it has the library.
    if library.exists() {
        return Ok(library);
    }

    let lock = fs::create_dir_all(&dir).and_then(|()| File::create(dir.join("lock")));
    let lock = lock.map_err(|error| {
        format!(
            "cannot write to {}: {error}. Set XDG_CACHE_HOME to a directory that you can write to",
            dir.display()
        )
    })?;

    // Other builds wait for the first one.
    lock.lock()?;
    if !library.exists() {
        let units = dir.join("units");
        fs::create_dir_all(&units)?;
        let objects = Units { crate_dir, compiler, dir: units.clone() }.compile()?;
        let archive =
            cc::Build::new().cargo_metadata(false).out_dir(&units).try_create_archive("rocksdb", objects)?;

        // Cargo takes a file that is newer than the start of this program for a change: the next build would
        // compile all that depends on this crate again.
        File::open(&archive)?.set_modified(SystemTime::UNIX_EPOCH)?;
        fs::rename(archive, &library)?;
        fs::remove_dir_all(&units)?;
    }
    Ok(library)
}

/// Names the library after all that it depends on: the version of the crate, the target, the compiler and
/// its flags.
fn key(crate_dir: &Path, compiler: &cc::Tool) -> Result<String> {
    let version = Command::new(compiler.path()).arg("--version").output();
    let version = version.map_err(|error| format!("cannot run {}: {error}", compiler.path().display()))?;
    // `cargo vendor` leaves the version out of the directory's name.
    let rocksdb = fs::read(crate_dir.join("build_version.cc"))?;
    let mut hasher = DefaultHasher::new();
    (compiler.path(), version.stdout, compiler.args(), rocksdb).hash(&mut hasher);
    let name = crate_dir.file_name().unwrap_or_default().to_string_lossy();
    Ok(format!("{name}-{}-{:016x}", variable("TARGET")?, hasher.finish()))
}

/// The compiler with the flags that librocksdb-sys would give it, but for the directories of headers.
fn compiler() -> Result<cc::Tool> {
    if variable("CARGO_CFG_TARGET_OS")? != "linux" {
        return Err(
            "only for Linux is it known how. Set ROCKSDB_COMPILE=1 to leave it to its own crate".into()
        );
    }

    let mut build = cc::Build::new();
    // The same for all profiles.
    build.cpp(true).std("c++20").opt_level(2).debug(false).force_frame_pointer(false).warnings(false);
    build.extra_warnings(false).flag("-w").flag("-include").flag("cstdint");

    for name in [
        "HAVE_ALIGNED_NEW",
        "HAVE_UINT128_EXTENSION",
        "OS_LINUX",
        "ROCKSDB_PLATFORM_POSIX",
        "ROCKSDB_LIB_IO_POSIX",
        "ROCKSDB_SCHED_GETCPU_PRESENT",
        "ROCKSDB_AUXV_GETAUXVAL_PRESENT",
        "ROCKSDB_FALLOCATE_PRESENT",
        "ROCKSDB_RANGESYNC_PRESENT",
    ] {
        build.define(name, None);
    }

    build.define("NDEBUG", "1").define("LZ4", "1");
    let features = env::var("CARGO_CFG_TARGET_FEATURE").unwrap_or_default();
    let has = |feature| features.split(',').any(|present| present == feature);
    match variable("CARGO_CFG_TARGET_ARCH")?.as_str() {
        "x86_64" => {
            for (feature, flag) in [
                ("sse4.1", "-msse4.1"),
                ("sse4.2", "-msse4.2"),
                ("avx2", "-mavx2"),
                ("bmi1", "-mbmi"),
                ("lzcnt", "-mlzcnt"),
                ("pclmulqdq", "-mpclmul"),
            ] {
                if has(feature) {
                    build.flag(flag);
                }
            }
        }
        "aarch64" if has("crc") && has("aes") => {
            build.flag("-march=armv8-a+crc+aes+crypto");
        }
        _ => {}
    }

    Ok(build.try_get_compiler()?)
}

/// Reports progress. Cargo hides the output of build scripts, so `make` names a file to write to.
fn report(line: &str) {
    let file = env::var_os("FARAD_PROGRESS").map(|path| OpenOptions::new().append(true).open(path));
    if let Some(Ok(mut file)) = file {
        // A lost line does not matter.
        let _ = writeln!(file, "{line}");
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

struct Units {
    crate_dir: PathBuf,
    compiler: cc::Tool,
    /// The directory of the objects.
    dir: PathBuf,
}

impl Units {
    /// Compiles all units on as many threads as cargo runs jobs, and returns their objects.
    fn compile(&self) -> Result<Vec<PathBuf>> {
        let sources = fs::read_to_string(self.crate_dir.join("rocksdb_lib_sources.txt"))?;
        let mut sources: Vec<&str> = sources.split_whitespace().collect();
        // The crate has a generated copy of this one in another directory.
        for source in sources.iter_mut().filter(|source| **source == "util/build_version.cc") {
            *source = "build_version.cc";
        }
        let mut units = units::divide(&sources);
        let total = units.len();
        // The largest last, where `pop` begins, so that no processor is idle for long at the end.
        let length = |source: &&str| {
            fs::metadata(self.crate_dir.join("rocksdb").join(source)).map_or(0, |file| file.len())
        };
        units.sort_by_key(|unit| unit.iter().map(length).sum::<u64>());

        let waiting = Mutex::new(units);
        let objects = Mutex::new((0, Vec::new()));
        let work = || -> Result<()> {
            while let Some(unit) = { lock(&waiting).pop() } {
                let compiled = self.compile_unit(&unit).inspect_err(|_| lock(&waiting).clear())?;
                let mut objects = lock(&objects);
                objects.0 += 1;
                objects.1.extend(compiled);
                report(&format!("RocksDB is compiled once for all builds: {} of {total} units", objects.0));
            }
            Ok(())
        };
        let jobs = variable("NUM_JOBS")?.parse::<usize>()?;
        thread::scope(|scope| {
            let workers: Vec<_> = (0..jobs).map(|_| scope.spawn(work)).collect();
            workers.into_iter().try_for_each(|worker| worker.join().expect("a worker does not panic"))
        })?;
        Ok(objects.into_inner().expect("no worker has panicked").1)
    }

    /// Compiles a unit to one object, or to more if the compiler rejects the combined files or runs out
    /// of memory.
    fn compile_unit(&self, sources: &[&str]) -> Result<Vec<PathBuf>> {
        let name = format!("{}-{}", sources[0].replace('/', "-"), sources.len());
        let object = self.dir.join(format!("{name}.o"));
        if object.exists() {
            return Ok(vec![object]);
        }

        let unit = self.dir.join(format!("{name}.cc"));
        let text: String = sources.iter().map(|source| format!("#include \"{source}\"\n")).collect();
        fs::write(&unit, text)?;

        // Renamed when it is whole. A compiler may be interrupted, or outlive an interrupted build.
        let partial = self.dir.join(format!("{name}.{}", std::process::id()));
        let output = self.command()?.arg("-c").arg(&unit).arg("-o").arg(&partial).output()?;
        if output.status.success() {
            fs::rename(partial, &object)?;
            return Ok(vec![object]);
        }

        if sources.len() > 1 {
            let (first, second) = sources.split_at(sources.len() / 2);
            return Ok([self.compile_unit(first)?, self.compile_unit(second)?].concat());
        }

        let errors = String::from_utf8_lossy(&output.stderr);
        Err(format!("the compiler ended with {} at {}\n{errors}", output.status, sources[0]).into())
    }

    fn command(&self) -> Result<Command> {
        let mut command = self.compiler.to_command();
        let headers =
            [self.crate_dir.join("rocksdb/include"), self.crate_dir.join("rocksdb"), self.crate_dir.clone()];

        let lz4 = PathBuf::from(variable("DEP_LZ4_INCLUDE")?);
        for dir in headers.iter().chain([&lz4]) {
            command.arg("-I").arg(dir);
        }
        Ok(command)
    }
}
