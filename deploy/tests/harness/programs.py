"""Finds the programs under test, and the tools that `make test-all` installs."""

import json
import os
import shutil
import subprocess
import sys
import unittest
from functools import cache
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[3]
DEPLOY = REPOSITORY / "deploy"
PATH = f"{os.environ['PATH']}:/usr/sbin:/sbin"


@cache
def binaries() -> Path:
    """The directory with kapacitord and the other programs of the debug build."""
    if directory := os.environ.get("FARAD_BINARIES") or os.environ.get("FARAD_BIN"):
        return Path(directory).resolve()
    command = ["cargo", "metadata", "--format-version", "1", "--no-deps"]
    return Path(json.loads(subprocess.check_output(command, cwd=REPOSITORY))["target_directory"]) / "debug"


@cache
def tool(name: str) -> Path:
    """The installation directory of a pinned tool. Skips the test if the tool is not installed."""
    command = [sys.executable, "-B", str(REPOSITORY / "tools/ci/tool.py"), "--find", name]
    found = subprocess.run(command, stdout=subprocess.PIPE, text=True)
    if not found.stdout:
        raise LookupError(f"{name} is not a pinned tool")
    if found.returncode:
        raise unittest.SkipTest(f"{name} is missing; make prerequisites-test-all installs it")
    return Path(found.stdout.strip())


def system_program(name: str) -> str:
    """The path of a program from the distribution. Skips the test if it is not installed."""
    if path := shutil.which(name, path=f"/usr/bin:{PATH}"):
        return path
    raise unittest.SkipTest(f"{name} is missing; make prerequisites-test-all installs it")


def last_release() -> str:
    """The commit of the last release."""
    lines = (REPOSITORY / "tools/upgrade/releases.txt").read_text().splitlines()
    return [line.split()[0] for line in lines if line.strip() and not line.startswith("#")][-1]


def released_server() -> Path:
    """The last release's kapacitord. Skips the test if it has not been built."""
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    server = cache / "farad/releases" / last_release() / "bin/kapacitord"
    if not server.exists():
        raise unittest.SkipTest(f"{server} is missing; make upgrade-test builds it")
    return server


def released_directory(path: str, destination: Path) -> Path:
    """Extracts a directory of the last release from git, and returns its copy."""
    commit = last_release()
    command = ["git", "-c", "safe.directory=*", "archive", commit, path]
    archive = subprocess.run(command, cwd=REPOSITORY, capture_output=True)
    if archive.returncode:
        raise unittest.SkipTest(f"this checkout does not have commit {commit}")
    destination.mkdir(parents=True, exist_ok=True)
    subprocess.run(["tar", "-x", "-C", destination], input=archive.stdout, check=True)
    return destination / path
