"""Builds the Rust tests and finds all test programs: Rust binaries, doctests and Python files."""

import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from .model import Program

CI = Path(__file__).resolve().parent.parent
ROOT = CI.parent.parent
CARGO = os.environ.get("CARGO") or shutil.which("cargo") or "cargo"
PYTHON_DIRECTORIES = "cluster-tests", "deploy", "tools"


@dataclass(frozen=True)
class Workspace:
    """The output of `cargo metadata`; packages by id."""

    target: Path
    packages: dict[str, Any]

    @staticmethod
    def load() -> "Workspace":
        command = [CARGO, "metadata", "--format-version", "1", "--no-deps"]
        metadata = json.loads(subprocess.check_output(command, cwd=ROOT))
        return Workspace(Path(metadata["target_directory"]), {each["id"]: each for each in metadata["packages"]})


def build(artifacts: Path) -> None:
    """Builds all tests, and writes cargo's messages about the artifacts to a file."""
    artifacts.unlink(missing_ok=True)
    command = [CARGO, "test", "--workspace", "--no-run", "--message-format", "json-render-diagnostics"]
    artifacts.write_bytes(subprocess.check_output(command, cwd=ROOT))


def programs(workspace: Workspace, artifacts: Path) -> list[Program]:
    """Returns every test program with the names of its tests."""
    if not artifacts.exists():
        sys.exit("The tests are not built: run without --no-build.")
    messages = map(json.loads, artifacts.read_text().splitlines())
    executables = [message for message in messages if message.get("executable")]
    binaries = next(Path(each["executable"]).parent for each in executables if each["target"]["name"] == "kapacitord"
                    and not each["profile"]["test"])
    found = [*rust_programs(workspace, executables), *python_programs(binaries)]
    with ThreadPoolExecutor(4) as pool:
        return [*pool.map(with_tests, found), *doctest_programs(workspace)]


def short_name(package: dict[str, Any]) -> str:
    return str(package["name"]).removeprefix("farad-")


def rust_programs(workspace: Workspace, executables: list[dict[str, Any]]) -> Iterator[Program]:
    """Yields the test binaries, with the directory and environment that `cargo test` gives them."""
    for artifact in executables:
        if not artifact["profile"]["test"]:
            continue
        package, target = workspace.packages[artifact["package_id"]], artifact["target"]
        manifest = Path(package["manifest_path"])
        environment = {
            "CARGO": CARGO,
            "CARGO_MANIFEST_DIR": str(manifest.parent),
            "CARGO_MANIFEST_PATH": str(manifest),
            "CARGO_PKG_NAME": package["name"],
            "CARGO_PKG_VERSION": package["version"],
            "PROPTEST_RNG_SEED": os.environ.get("PROPTEST_RNG_SEED", "1"),
        }
        for other in executables:
            if other["package_id"] == artifact["package_id"] and not other["profile"]["test"]:
                environment[f"CARGO_BIN_EXE_{other['target']['name']}"] = other["executable"]
        name = {"test": target["name"], "bin": f"bin-{target['name']}"}.get(target["kind"][0], target["kind"][0])
        yield Program(f"{short_name(package)}/{name}", [artifact["executable"]], manifest.parent, environment)


def python_programs(binaries: Path) -> Iterator[Program]:
    environment = {"FARAD_BIN": str(binaries), "FARAD_BINARIES": str(binaries), "PYTHONDONTWRITEBYTECODE": "1"}
    for directory in PYTHON_DIRECTORIES:
        for path in sorted((ROOT / directory).rglob("test_*.py")):
            if "node_modules" not in path.parts:
                command = [sys.executable, str(CI / "unittest_harness.py"), str(path)]
                yield Program(str(path.relative_to(ROOT)), command, ROOT, environment)


def doctest_programs(workspace: Workspace) -> Iterator[Program]:
    for package in workspace.packages.values():
        sources = (Path(package["manifest_path"]).parent / "src").rglob("*.rs")
        has_library = any(target["doctest"] for target in package["targets"])
        if has_library and any(has_doctest(path.read_text()) for path in sources):
            # With `-p`, cargo would select other features and compile the dependencies again.
            environment = {"RUSTDOC": str(CI / "rustdoc-one-package.sh"), "FARAD_DOCTEST_PACKAGE": package["name"]}
            command = [CARGO, "test", "--workspace", "--doc"]
            yield Program(f"{short_name(package)}/doc", command, ROOT, environment, ["doctests"], selectable=False)


def has_doctest(source: str) -> bool:
    """Whether a doc comment has a fenced block of Rust."""
    opening_fences = re.findall(r"^\s*//[/!]\s*```+(\w*)", source, re.MULTILINE)[::2]
    return any(word in ("", "rust", "no_run", "should_panic", "compile_fail", "ignore") for word in opening_fences)


def with_tests(program: Program) -> Program:
    listing = subprocess.check_output(
        [*program.command, "--list"],
        cwd=program.directory,
        env=os.environ | program.environment,
        stdin=subprocess.DEVNULL,
        text=True,
        timeout=120,
    )
    return replace(program, tests=re.findall(r"^(.+): test$", listing, re.MULTILINE))
