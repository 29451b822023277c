#!/usr/bin/env python3
"""Lints the Python, JavaScript and workflow files that lint-exempt.txt does not list.

ruff checks all Python, mypy the Python that is not a test, Biome the JavaScript, and actionlint GitHub's workflows.
"""

import subprocess
import sys
from collections import defaultdict
from pathlib import Path

import tool

CI = Path(__file__).resolve().parent
ROOT = CI.parent.parent


def source_files() -> list[Path]:
    """The tracked and the new files, relative to the root. The checkout may belong to another user."""
    command = ["git", "-c", "safe.directory=*", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    names = subprocess.check_output(command, cwd=ROOT, text=True).split("\0")
    return sorted({Path(name) for name in names if (ROOT / name).is_file()})


def is_python(path: Path) -> bool:
    if path.suffix:
        return path.suffix == ".py"
    with (ROOT / path).open("rb") as file:
        first_line = file.readline(200)
    return first_line.startswith(b"#!") and b"python" in first_line


def is_test(path: Path) -> bool:
    is_among_tests = "tests" in path.parts and "harness" not in path.parts
    return path.stem.startswith("test_") or path.stem.endswith("_test") or is_among_tests


def import_root(path: Path) -> Path:
    """The directory from which the file's module is imported."""
    return next(parent for parent in path.parents if not (ROOT / parent / "__init__.py").exists())


def main() -> int:
    lines = (CI / "lint-exempt.txt").read_text().splitlines()
    exempt = {Path(line) for line in lines if line and not line.startswith("#")}
    files = source_files()
    if missing := sorted(exempt.difference(files)):
        sys.exit(f"tools/ci/lint-exempt.txt lists files that do not exist: {' '.join(map(str, missing))}")
    python = [path for path in files if path not in exempt and is_python(path)]
    javascript = [path for path in files if path not in exempt and path.suffix in (".js", ".mjs", ".cjs")]
    workflows = [path for path in files if path.parent == Path(".github/workflows")]
    # One run of mypy for each directory of scripts, because two of them may have modules of the same name.
    typed = defaultdict(list)
    for path in python:
        if not is_test(path):
            typed[import_root(path)].append(path)

    mypy = ["--config-file", str(CI / "mypy.ini"), "--cache-dir", str(tool.CACHE / "mypy-cache")]
    runs = [
        ("ruff", ["check", "--no-cache", "--config", str(CI / "ruff.toml")], python),
        *(("mypy", mypy, paths) for paths in typed.values()),
        ("biome", ["lint", "--error-on-warnings", f"--config-path={CI / 'biome-rules.json'}"], javascript),
        ("actionlint", [], workflows),
    ]
    failed = []
    for name, arguments, paths in runs:
        print(f"{name}: {len(paths)} files", flush=True)
        if paths and tool.run(name, [*arguments, *map(str, paths)], ROOT) != 0:
            failed.append(name)
    if failed:
        print(f"FAILED: {', '.join(dict.fromkeys(failed))}")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
