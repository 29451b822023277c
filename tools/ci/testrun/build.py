"""Builds the selected test programs, and the binaries that they start."""

import subprocess
from pathlib import Path

from .model import Job
from .targets import CARGO, ROOT, Target

# Selecting these gives dependencies the features of a full build, so that they are not compiled again (tools/features).
# None of them has a library, so `--lib` builds nothing of theirs.
FEATURE_PACKAGES = "farad-features", "farad-node", "farad-exporter"
# Programs that start the binaries of other packages, by the start of their names.
USERS_OF_BINARIES = "node/node", "exporter/exporter", "cluster-tests/", "deploy/", "tools/bench/", "tools/upgrade/"


def cargo_test(targets: list[Target]) -> list[str]:
    packages = {*FEATURE_PACKAGES, *(target.package for target in targets)}
    selectors = {
        f"--{target.kind}" if target.kind in ("lib", "doc") else f"--{target.kind}={target.name}" for target in targets
    }
    return [CARGO, "test", *(f"--package={package}" for package in sorted(packages)), *sorted(selectors)]


def build_all_tests(artifacts: Path) -> None:
    compile_tests([CARGO, "test", "--workspace"], artifacts)


def build_tests(targets: list[Target], artifacts: Path) -> None:
    compiled = [target for target in targets if target.kind not in ("doc", "python")]
    if compiled:
        compile_tests(cargo_test(compiled), artifacts)


def compile_tests(cargo_command: list[str], artifacts: Path) -> None:
    """Writes cargo's messages about the artifacts to a file."""
    artifacts.unlink(missing_ok=True)
    command = [*cargo_command, "--no-run", "--message-format", "json-render-diagnostics"]
    artifacts.write_bytes(subprocess.check_output(command, cwd=ROOT))


def build_binaries(jobs: list[Job]) -> None:
    if any(job.program.name.startswith(USERS_OF_BINARIES) for job in jobs):
        subprocess.run([CARGO, "build", "--workspace", "--bins"], cwd=ROOT, check=True)
