"""Finds the test programs before anything is built, and decides which of them can match a filter."""

import json
import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any, Literal

CI = Path(__file__).resolve().parent.parent
ROOT = CI.parent.parent
CARGO = os.environ.get("CARGO") or shutil.which("cargo") or "cargo"
PYTHON_DIRECTORIES = "cluster-tests", "deploy", "tools"
# Programs that name their tests after the files in a directory.
CASE_DIRECTORIES = {"pipeline-cases/cases": ROOT / "crates/tasks/pipeline/cases"}
DOCTESTS = "doctests"


@dataclass(frozen=True)
class Target:
    """The source of a test program."""

    program: str
    kind: Literal["lib", "bin", "test", "doc", "python"]
    # The Python file, or the root of the crate.
    source: Path
    # Cargo's names for the package and the target.
    package: str = ""
    name: str = ""

    def may_match(self, pattern: str) -> bool:
        """False if no name PROGRAM::TEST of this program can contain the pattern."""
        parts = re.split("[:.]+", pattern)
        # Only the names of programs have slashes.
        return all(part in self.program or ("/" not in part and part in self.words) for part in parts)

    @cached_property
    def words(self) -> str:
        """Text that contains every part of the names of its tests."""
        if self.kind == "doc":
            return DOCTESTS
        if self.kind == "python":
            return self.source.read_text()
        if self.program in CASE_DIRECTORIES:
            return " ".join(path.stem for path in CASE_DIRECTORIES[self.program].iterdir())
        code = "".join(path.read_text() for path in self.source.parent.rglob("*.rs"))
        return re.sub(r"(?m)^ *//.*", "", code)


@dataclass(frozen=True)
class Workspace:
    target_directory: Path
    version: str
    targets: list[Target]

    @staticmethod
    def load() -> "Workspace":
        command = [CARGO, "metadata", "--format-version", "1", "--no-deps"]
        metadata = json.loads(subprocess.check_output(command, cwd=ROOT))
        rust = [target for package in metadata["packages"] for target in rust_targets(package)]
        return Workspace(Path(metadata["target_directory"]), metadata["packages"][0]["version"], [*rust, *python_targets()])


def rust_targets(package: dict[str, Any]) -> Iterator[Target]:
    prefix = package["name"].removeprefix("farad-")
    for target in package["targets"]:
        kind = target["kind"][0]
        source = Path(target["src_path"])
        if target["test"]:
            suffix = {"lib": "lib", "bin": f"bin-{target['name']}", "test": target["name"]}[kind]
            yield Target(f"{prefix}/{suffix}", kind, source, package["name"], target["name"])
        # rustdoc needs seconds to find that a crate has no doctests.
        if target["doctest"] and any(has_doctest(path.read_text()) for path in source.parent.rglob("*.rs")):
            yield Target(f"{prefix}/doc", "doc", source, package["name"])


def python_targets() -> Iterator[Target]:
    for directory in PYTHON_DIRECTORIES:
        for path in sorted((ROOT / directory).rglob("test_*.py")):
            if "node_modules" not in path.parts:
                yield Target(str(path.relative_to(ROOT)), "python", path)


def has_doctest(source: str) -> bool:
    """Whether a doc comment has a fenced block of Rust."""
    opening_fences = re.findall(r"^\s*//[/!]\s*```+(\w*)", source, re.MULTILINE)[::2]
    return any(word in ("", "rust", "no_run", "should_panic", "compile_fail", "ignore") for word in opening_fences)
