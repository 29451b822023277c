"""The released commits, and builds of them."""

import fcntl
import os
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path

from servers import REPOSITORY

# The tests run only the server of a release. The profile `quick` is unoptimized.
BUILD = ("cargo", "build", "--locked", "--profile=quick", "--package=farad-node", "--bin=kapacitord")


@dataclass(frozen=True)
class Release:
    commit: str
    storage_format: int


def releases() -> list[Release]:
    """Oldest first."""
    lines = Path(__file__).with_name("releases.txt").read_text().splitlines()
    rows = [line.split() for line in lines if line.strip() and not line.startswith("#")]
    return [Release(commit, int(storage_format)) for commit, storage_format in rows]


def build(release: Release) -> Path:
    """Returns the directory with a release's kapacitord, building it into the user's cache the first time."""
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "farad/releases" / release.commit
    binaries, source, target = cache / "bin", cache / "source", cache / "target"
    source.mkdir(parents=True, exist_ok=True)
    with (cache / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if binaries.exists():
            return binaries
        print(f"Building {release.commit} in {cache}", flush=True)
        tree = subprocess.run(["git", "archive", release.commit], cwd=REPOSITORY, stdout=subprocess.PIPE, check=False)
        if tree.returncode != 0:
            raise SystemExit(f"Cannot read commit {release.commit}. In a shallow clone, run `git fetch --unshallow`.")
        subprocess.run(["tar", "-x"], cwd=source, input=tree.stdout, check=True)
        subprocess.run(BUILD, cwd=source, env=os.environ | {"CARGO_TARGET_DIR": str(target)}, check=True)
        # Renamed into place, so that an interrupted build is never taken for a complete one.
        staging = cache / "bin.partial"
        staging.mkdir(exist_ok=True)
        shutil.copy(target / "quick/kapacitord", staging)
        staging.rename(binaries)
        shutil.rmtree(target)
        return binaries
