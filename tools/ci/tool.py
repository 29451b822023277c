#!/usr/bin/env python3
"""Runs a pinned development tool, and installs it into the user's cache on first use.

usage: tool.py NAME [ARGUMENT...]    run it
       tool.py --install NAME...     print the directory of each program
"""

import asyncio
import fcntl
import importlib
import os
import shutil
import subprocess
import sys
from pathlib import Path

FROM_PYPI = {"ruff": "0.17.8", "mypy": "2.5.0", "py-rattler": "0.28.0"}
# Native programs that Debian lacks. These builds need neither Node.js nor minutes of compiling.
FROM_CONDA_FORGE = {"biome": "2.4.10", "cargo-deny": "0.19.0", "terraform": "1.15.5"}

CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "farad/tools"


def install(name: str) -> Path:
    """Returns the directory into which the tool is installed."""
    if name in FROM_PYPI:
        version, fetch = FROM_PYPI[name], install_from_pypi
        prefix = CACHE / f"{name}-{version}-{sys.implementation.cache_tag}"
    elif name in FROM_CONDA_FORGE:
        version, fetch = FROM_CONDA_FORGE[name], install_from_conda_forge
        prefix = CACHE / f"{name}-{version}"
    else:
        sys.exit(f"{name} is not a pinned tool; these are: {', '.join(FROM_PYPI | FROM_CONDA_FORGE)}")
    CACHE.mkdir(parents=True, exist_ok=True)
    with (CACHE / f"{name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (prefix / ".complete").exists():
            print(f"Installing {name} {version} into {prefix}", file=sys.stderr)
            shutil.rmtree(prefix, ignore_errors=True)
            fetch(f"{name}=={version}", prefix)
            (prefix / ".complete").touch()
    return prefix


def install_from_pypi(requirement: str, prefix: Path) -> None:
    command = [sys.executable, "-m", "pip", "install", "--quiet", "--target", str(prefix), requirement]
    subprocess.run(command, env=os.environ | {"PIP_ROOT_USER_ACTION": "ignore"}, stdout=sys.stderr, check=True)


def install_from_conda_forge(requirement: str, prefix: Path) -> None:
    """Uses micromamba, with the user's mirrors, if it is there; otherwise conda's client library from PyPI."""
    if shutil.which("micromamba"):
        command = ["micromamba", "create", "--yes", "--quiet", "--override-channels", "--channel", "conda-forge"]
        subprocess.run([*command, "--prefix", str(prefix), requirement], stdout=sys.stderr, check=True)
        return
    sys.path.append(str(install("py-rattler")))
    rattler = importlib.import_module("rattler")

    async def solve_and_install() -> None:
        records = await rattler.solve(["conda-forge"], [requirement], virtual_packages=rattler.VirtualPackage.detect())
        await rattler.install(records, prefix, show_progress=False)

    asyncio.run(solve_and_install())


def run(name: str, arguments: list[str], directory: Path | None = None) -> int:
    """Runs the tool and returns its exit status."""
    prefix = install(name)
    environment = os.environ | ({"PYTHONPATH": str(prefix)} if name in FROM_PYPI else {})
    return subprocess.call([str(prefix / "bin" / name), *arguments], cwd=directory, env=environment)


def main(arguments: list[str]) -> int:
    if not arguments or arguments[0] in ("-h", "--help"):
        print(__doc__, file=sys.stderr)
        return 2
    if arguments[0] != "--install":
        return run(arguments[0], arguments[1:])
    for name in arguments[1:]:
        print(install(name) / "bin")
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except subprocess.CalledProcessError as error:
        sys.exit(f"The installation failed: {error}")
