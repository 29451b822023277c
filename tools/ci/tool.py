#!/usr/bin/env python3
"""Runs a pinned development tool, and installs it into the user's cache on first use.

usage: tool.py NAME [ARGUMENT...]    run it
       tool.py --install NAME...     print the directory of each program
       tool.py --find NAME           print the tool's installation directory; exit status 1 if it is not installed
"""

import asyncio
import fcntl
import hashlib
import importlib
import os
import platform
import re
import shutil
import subprocess
import sys
from pathlib import Path

FROM_PYPI = {"ruff": "0.17.9", "mypy": "2.5.0", "py-rattler": "0.30.2", "moto": "5.2.7"}
PYPI_EXTRAS = {"moto": "[server]"}
# Native programs that Debian lacks, or has in too old a version. These builds need no compiling.
FROM_CONDA_FORGE = {
    "actionlint": "1.7.12",
    "biome": "2.4.10",
    "cargo-deny": "0.19.0",
    "etcd": "3.4.16",
    "gcc": "12.4.0",
    "kubernetes-client": "1.34.3",
    "kubernetes-helm": "4.2.0",
    "kubernetes-server": "1.34.3",
    "nodejs": "26.10.0",
    "rocksdb": "11.8.1",
    "terraform": "1.15.5",
    "terraform-provider-aws": "6.46.0",
}
CONDA_PLATFORM = "linux-64" if platform.machine() == "x86_64" else f"linux-{platform.machine()}"
# Tools that are not one package of the same name.
CONDA_PACKAGES = {
    # The compiler of releases links to the oldest glibc that they support.
    "gcc": [f"gxx_impl_{CONDA_PLATFORM}=={FROM_CONDA_FORGE['gcc']}", f"sysroot_{CONDA_PLATFORM}==2.28"],
    # The other variant replaces the allocator.
    "rocksdb": [f"rocksdb =={FROM_CONDA_FORGE['rocksdb']} *_default", "patchelf==0.19.2"],
}
# Files that builds link, and whose checksums are therefore verified before each use.
VERIFIED_FILES = {"rocksdb": "lib/*.so*"}

CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "farad/tools"


def prefix_of(name: str) -> Path:
    """The directory into which the tool is installed."""
    if name in FROM_PYPI:
        return CACHE / f"{name}-{FROM_PYPI[name]}-{sys.implementation.cache_tag}"
    if name in FROM_CONDA_FORGE:
        return CACHE / f"{name}-{FROM_CONDA_FORGE[name]}"
    sys.exit(f"{name} is not a pinned tool; these are: {', '.join(FROM_PYPI | FROM_CONDA_FORGE)}")


def checksums(name: str) -> str:
    """The checksums of the tool's VERIFIED_FILES, in the format of sha256sum."""
    prefix = prefix_of(name)
    paths = sorted(prefix.glob(VERIFIED_FILES[name])) if name in VERIFIED_FILES else []
    return "".join(
        f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.relative_to(prefix)}\n" for path in paths if path.is_file()
    )


def is_installed(name: str) -> bool:
    marker = prefix_of(name) / ".complete"
    return marker.exists() and marker.read_text() == checksums(name)


def install(name: str) -> Path:
    """Installs the tool if necessary, and returns its directory."""
    prefix, version = prefix_of(name), (FROM_PYPI | FROM_CONDA_FORGE)[name]
    CACHE.mkdir(parents=True, exist_ok=True)
    with (CACHE / f"{name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not is_installed(name):
            print(f"Installing {name} {version} into {prefix}", file=sys.stderr)
            shutil.rmtree(prefix, ignore_errors=True)
            if name in FROM_PYPI:
                install_from_pypi(f"{name}{PYPI_EXTRAS.get(name, '')}=={version}", prefix)
            else:
                install_from_conda_forge(CONDA_PACKAGES.get(name, [f"{name}=={version}"]), prefix)
            if name == "gcc":
                make_output_portable(prefix)
            if name == "rocksdb":
                make_linkable(prefix)
            (prefix / ".complete").write_text(checksums(name))
    return prefix


def install_from_pypi(requirement: str, prefix: Path) -> None:
    command = [sys.executable, "-m", "pip", "install", "--quiet", "--no-warn-conflicts", "--target", str(prefix), requirement]
    subprocess.run(command, env=os.environ | {"PIP_ROOT_USER_ACTION": "ignore"}, stdout=sys.stderr, check=True)


def install_from_conda_forge(requirements: list[str], prefix: Path) -> None:
    """Uses micromamba, with the user's mirrors, if it is there; otherwise conda's client library from PyPI.

    Both verify the checksums of downloads, but trust what they have unpacked earlier. Each installation therefore
    starts with an empty package cache.
    """
    downloads = prefix.with_name(f"{prefix.name}.downloads")
    shutil.rmtree(downloads, ignore_errors=True)
    if shutil.which("micromamba"):
        install_with_micromamba(requirements, prefix, downloads)
    else:
        install_with_rattler(requirements, prefix, downloads)
    shutil.rmtree(downloads, ignore_errors=True)


def install_with_micromamba(requirements: list[str], prefix: Path, downloads: Path) -> None:
    command = ["micromamba", "create", "--yes", "--quiet", "--override-channels", "--channel", "conda-forge"]
    environment = os.environ | {"CONDA_PKGS_DIRS": str(downloads)}
    subprocess.run([*command, "--prefix", str(prefix), *requirements], env=environment, stdout=sys.stderr, check=True)


def install_with_rattler(requirements: list[str], prefix: Path, downloads: Path) -> None:
    sys.path.append(str(install("py-rattler")))
    rattler = importlib.import_module("rattler")

    async def solve_and_install() -> None:
        records = await rattler.solve(["conda-forge"], requirements, virtual_packages=rattler.VirtualPackage.detect())
        await rattler.install(records, prefix, cache_dir=downloads, show_progress=False)

    asyncio.run(solve_and_install())


def make_output_portable(prefix: Path) -> None:
    """Makes conda's GCC link libstdc++ statically, and keeps it from recording its own directory as a search path."""
    for shared_library in prefix.rglob("libstdc++.so"):
        shared_library.unlink()
    for specs in prefix.glob("lib/gcc/*/*/specs"):
        specs.write_text(re.sub(r"%\{!static:-rpath [^}]*\}", "", specs.read_text()))


def make_linkable(prefix: Path) -> None:
    """Lets programs find RocksDB without a search path, and checks that this machine can link and run one."""
    # The linker copies a library's SONAME into each program, and the loader accepts a path there.
    library = (prefix / "lib/librocksdb.so").resolve()
    subprocess.run([prefix / "bin/patchelf", "--set-soname", library, library], check=True)

    source = "void *rocksdb_options_create(void); int main(void) { return !rocksdb_options_create(); }"
    probe = prefix / "bin/probe"
    command = ["cc", "-x", "c", "-", f"-L{library.parent}", "-lrocksdb", "-lstdc++", "-o", str(probe)]
    subprocess.run(command, input=source, text=True, check=True)
    subprocess.run([probe], check=True)


def run(name: str, arguments: list[str], directory: Path | None = None) -> int:
    """Runs the tool and returns its exit status."""
    prefix = install(name)
    environment = os.environ | ({"PYTHONPATH": str(prefix)} if name in FROM_PYPI else {})
    return subprocess.call([str(prefix / "bin" / name), *arguments], cwd=directory, env=environment)


def main(arguments: list[str]) -> int:
    if not arguments or arguments[0] in ("-h", "--help"):
        print(__doc__, file=sys.stderr)
        return 2
    if arguments[0] == "--find" and len(arguments) == 2:
        print(prefix_of(arguments[1]))
        return 0 if is_installed(arguments[1]) else 1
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
