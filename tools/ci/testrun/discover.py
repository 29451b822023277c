"""Turns targets into runnable programs, and lists their tests."""

import json
import os
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from typing import Any

from .build import cargo_test
from .model import Program
from .targets import CARGO, CI, DOCTESTS, ROOT, Target, Workspace


def programs(workspace: Workspace, targets: list[Target], artifacts: Path) -> list[Program]:
    """Returns the program of each target, with the names of its tests."""
    lines = artifacts.read_text().splitlines() if artifacts.exists() else []
    executables = [message for message in map(json.loads, lines) if message.get("executable")]

    def program(target: Target) -> Program:
        if target.kind == "doc":
            return Program(target.program, cargo_test([target]), ROOT, tests=[DOCTESTS], selectable=False)
        if target.kind == "python":
            return with_tests(python_program(workspace, target))
        return with_tests(rust_program(workspace, target, executables))

    with ThreadPoolExecutor(4) as pool:
        return list(pool.map(program, targets))


def rust_program(workspace: Workspace, target: Target, executables: list[dict[str, Any]]) -> Program:
    """The test binary, with the directory and environment that `cargo test` gives it."""
    tests = {Path(each["target"]["src_path"]): each for each in executables if each["profile"]["test"]}
    if target.source not in tests:
        sys.exit(f"{target.program} is not built: run without --no-build.")
    artifact = tests[target.source]

    manifest = Path(artifact["manifest_path"])
    environment = {
        "CARGO": CARGO,
        "CARGO_MANIFEST_DIR": str(manifest.parent),
        "CARGO_MANIFEST_PATH": str(manifest),
        "CARGO_PKG_NAME": target.package,
        "CARGO_PKG_VERSION": workspace.version,
        "PROPTEST_RNG_SEED": os.environ.get("PROPTEST_RNG_SEED", "1"),
    }
    for other in executables:
        if other["package_id"] == artifact["package_id"] and not other["profile"]["test"]:
            environment[f"CARGO_BIN_EXE_{other['target']['name']}"] = other["executable"]
    return Program(target.program, [artifact["executable"]], manifest.parent, environment)


def python_program(workspace: Workspace, target: Target) -> Program:
    binaries = str(workspace.target_directory / os.environ.get("CARGO_BUILD_TARGET", "") / "debug")
    environment = {"FARAD_BIN": binaries, "FARAD_BINARIES": binaries, "PYTHONDONTWRITEBYTECODE": "1"}
    command = [sys.executable, str(CI / "unittest_harness.py"), str(target.source)]
    return Program(target.program, command, ROOT, environment)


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
