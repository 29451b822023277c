#!/usr/bin/env python3
"""Prints the licence notices of the third-party code that is linked into the workspace's packages on this platform.

usage: notices.py PACKAGE...

Licence files are copied verbatim, including those of the C libraries and fonts that crates bundle. `make deny` decides
which licences are acceptable.
"""

import json
import os
import re
import subprocess
import sys
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
LICENCE_FILE = re.compile(r"(^|/)\.?((un)?licen[cs]es?|copying|copyright|notice)\b(?!.*\.(rs|toml)$)", re.IGNORECASE)
# Parts of crates that are not compiled, and the GPL alternative of the dual-licensed RocksDB and Zstandard.
NOT_APPLICABLE = re.compile(r"(^|/)(tests|examples|contrib|programs|range_tree)/|^snappy/|^(rocksdb|zstd)/COPYING$")
# serde's copies of these licences name no copyright holder, so they serve for crates that are published without one.
STANDARD_TEXTS = {"Apache-2.0": "LICENSE-APACHE", "MIT": "LICENSE-MIT"}
RULE = "=" * 100

INTRODUCTION = """Third-party notices

Farad's programs contain the components below, unmodified. The source code of each is available from its repository, and
from Cargo's registry under the same name and version. Components that share a licence text are listed together above it.

The server of a release also contains GCC's C++ library, under the GCC Runtime Library Exception.

RocksDB is Copyright (c) 2011-present, Facebook, Inc., and is used under the Apache License 2.0. It contains xxHash,
Copyright (c) Yann Collet, under the BSD 2-Clause License, whose text is that of LZ4's library below."""


@dataclass(frozen=True)
class Crate:
    name: str
    version: str
    licence: str
    authors: list[str]
    repository: str
    directory: Path

    def label(self) -> str:
        return f"{self.name} {self.version} ({self.licence}) {self.repository}".rstrip()


def cargo(*arguments: str) -> str:
    return subprocess.check_output([os.environ.get("CARGO", "cargo"), *arguments], cwd=ROOT, encoding="utf-8")


def linked_crates(packages: list[str]) -> list[Crate]:
    """The third-party crates in the packages' binaries, without those that only run during the build."""
    selection = [f"--package={package}" for package in packages]
    tree = cargo("tree", "--locked", "--color=never", "--edges=normal,no-proc-macro", "--prefix=none", *selection)
    linked = {tuple(line.split()[:2]) for line in tree.splitlines()}
    host = re.findall(r"^host: (.*)", cargo("-vV"), re.MULTILINE)[0]
    metadata = json.loads(cargo("metadata", "--locked", "--format-version=1", f"--filter-platform={host}"))
    return [
        Crate(each["name"], each["version"], each["license"] or "see its licence file", each["authors"],
              each["repository"] or "", Path(each["manifest_path"]).parent)
        for each in metadata["packages"]
        if each["source"] and (each["name"], f"v{each['version']}") in linked
    ]


def licence_files(crate: Crate) -> list[str]:
    """Paths relative to the crate's directory."""
    paths = (path.relative_to(crate.directory).as_posix() for path in crate.directory.rglob("*") if path.is_file())
    found = sorted(path for path in paths if LICENCE_FILE.search(path) and not NOT_APPLICABLE.search(path))
    # A symbolic link that was packaged on Windows contains only its target's path.
    return [path for path in found if not (crate.directory / path).read_bytes().startswith(b"../")]


def standard_text(crate: Crate) -> str:
    """The name of a file of STANDARD_TEXTS that satisfies the crate's licence expression by itself."""
    alternatives = re.split(r" OR |/", crate.licence)
    for licence, file in STANDARD_TEXTS.items():
        if licence in alternatives and " AND " not in crate.licence:
            return file
    sys.exit(f"{crate.name} {crate.version} has no licence file, and notices.py has no text for {crate.licence}")


def notices(crates: list[Crate]) -> str:
    standard = next(crate.directory for crate in crates if crate.name == "serde")
    components: defaultdict[str, list[str]] = defaultdict(list)

    def add(file: Path, component: str) -> None:
        components[file.read_text(encoding="utf-8", errors="replace").strip("\n")].append(component)

    add(standard / STANDARD_TEXTS["MIT"], "Rust standard library (MIT OR Apache-2.0), by The Rust Project Contributors")
    for crate in crates:
        files = licence_files(crate)
        for file in files:
            add(crate.directory / file, f"{crate.label()}: {file}")
        has_own_file = any("/" not in file for file in files)
        if not has_own_file:
            add(standard / standard_text(crate), f"{crate.label()}, by {', '.join(crate.authors) or 'its contributors'}")
    sections = ("\n".join([RULE, *names, RULE, "", text]) for text, names in components.items())
    return "\n\n".join([INTRODUCTION, *sections]) + "\n"


if __name__ == "__main__":
    if len(sys.argv) < 2 or sys.argv[1].startswith("-"):
        sys.exit(__doc__)
    sys.stdout.buffer.write(notices(linked_crates(sys.argv[1:])).encode())
