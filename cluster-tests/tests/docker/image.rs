//! The image, with the binaries that cargo made for the tests.

use cluster_tests::docker::Engine;
use cluster_tests::docker::command::{root, run, within};
use cluster_tests::failure::IoContext;
use cluster_tests::{Failure, Outcome, binary};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// The environment variable that names another directory with the binaries, such as that of the demo's build.
const BINARIES_OVERRIDE: &str = "FARAD_IMAGE_BINARIES";

const BINARIES: [&str; 3] = ["kapacitord", "kapacitor", "farad-demo"];

/// Symbolic links to `kapacitor`.
const LINKS: [&str; 2] = ["kapacitorctl", "tickfmt"];

const RUNTIME: &str = "farad-runtime:test";
const RUNTIME_WITH_LIBRARIES: &str = "farad-runtime:test-libraries";

/// The packages of these binaries.
const PACKAGES: [&str; 3] = ["farad-node", "farad-cli", "farad-demo"];

const LIMIT: Duration = Duration::from_mins(2);

/// Dropping it removes the image.
pub struct Image<'a> {
    pub engine: &'a Engine,
    pub name: String,
}

impl Image<'_> {
    /// Builds the image from `deploy/docker/prebuilt.Dockerfile`.
    pub fn build(engine: &Engine) -> Outcome<Image<'_>> {
        let binaries = binary_directory()?;
        build_runtime(engine)?;
        add_libraries(engine, &binaries.join("kapacitord"))?;

        let context =
            tempfile::tempdir_in(&binaries).trying("create a directory for the image's binaries")?;
        for name in BINARIES {
            place(&binaries.join(name), &context.path().join(name))?;
        }
        for name in LINKS {
            symlink("kapacitor", context.path().join(name)).trying("create a link to kapacitor")?;
        }

        let image = Image { engine, name: "farad:test".to_owned() };
        let runtime = format!("RUNTIME={RUNTIME_WITH_LIBRARIES}");
        let dockerfile = "deploy/docker/prebuilt.Dockerfile";
        let args = ["build", "-q", "-f", dockerfile, "--build-arg", &runtime, "-t", &image.name];
        run(engine.docker_within(LIMIT).args(args).arg(context.path()))?;
        Ok(image)
    }

    /// Makes an image of a root file system.
    pub fn import<'e>(engine: &'e Engine, archive: &Path, name: &str) -> Outcome<Image<'e>> {
        run(engine.docker_within(LIMIT).arg("import").arg(archive).arg(name))?;
        Ok(Image { engine, name: name.to_owned() })
    }
}

impl Drop for Image<'_> {
    fn drop(&mut self) {
        // An image that stays costs a hundred megabytes; nothing depends on its being gone.
        let _ = run(self.engine.docker_within(LIMIT).args(["rmi", "-f", &self.name]));
    }
}

fn binary_directory() -> Outcome<PathBuf> {
    if let Some(directory) = std::env::var_os(BINARIES_OVERRIDE) {
        return root().join(directory).canonicalize().trying(&format!("find {BINARIES_OVERRIDE}"));
    }

    let directory = binary::profile_directory()?;
    if BINARIES.iter().any(|name| !directory.join(name).is_file()) {
        compile()?;
    }
    Ok(directory)
}

/// Builds [`RUNTIME`], which has everything but the binaries.
fn build_runtime(engine: &Engine) -> Outcome {
    let base = format!("BASE={}", engine.base()?);
    let mut command = engine.docker_within(LIMIT);
    command.args(["build", "-q", "-f", "deploy/docker/Dockerfile", "--target", "runtime"]);
    run(command.args(["--build-arg", &base, "-t", RUNTIME, "."]))?;
    Ok(())
}

/// Builds [`RUNTIME_WITH_LIBRARIES`], which also has the prebuilt RocksDB if `server` links it.
fn add_libraries(engine: &Engine, server: &Path) -> Outcome {
    let context = tempfile::tempdir().trying("create a directory for the image's libraries")?;
    let libraries = context.path().join("libraries");
    std::fs::create_dir(&libraries).trying("create a directory for the image's libraries")?;
    run(within(LIMIT, "deploy/tests/copy-libraries.sh").arg(server).arg(&libraries))?;

    // The libraries may be in root's cache, and the server runs as another user.
    let dockerfile = format!("FROM {RUNTIME}\nCOPY libraries /\nRUN chmod a+x /root\n");
    std::fs::write(context.path().join("Dockerfile"), dockerfile).trying("write a Dockerfile")?;
    run(engine.docker_within(LIMIT).args(["build", "-q", "-t", RUNTIME_WITH_LIBRARIES]).arg(context.path()))?;
    Ok(())
}

/// Testing the whole workspace has built them; testing this package alone may not have.
fn compile() -> Outcome {
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let mut command = Command::new(cargo);
    command.arg("build").args(PACKAGES.iter().flat_map(|package| ["-p", package]));
    if command.status().trying("run cargo build")?.success() {
        Ok(())
    } else {
        Err(Failure::broken("cargo build did not make the image's binaries"))
    }
}

/// Links the file, or copies it when it is on another file system.
fn place(from: &Path, to: &Path) -> Outcome {
    if std::fs::hard_link(from, to).is_err() {
        std::fs::copy(from, to).trying(&format!("copy {} for the image", from.display()))?;
    }
    Ok(())
}
