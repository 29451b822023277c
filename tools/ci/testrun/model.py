"""Test programs, the work that is selected from them, and its results."""

from dataclasses import dataclass, field
from pathlib import Path


@dataclass(frozen=True)
class Program:
    """A command that takes `--list` and `--exact NAME...` and prints results as Rust's test harness does."""

    name: str
    command: list[str]
    directory: Path
    environment: dict[str, str] = field(default_factory=dict)
    tests: list[str] = field(default_factory=list)
    # False for doctests, which can only be run all together and are listed under one name.
    selectable: bool = True


@dataclass(frozen=True)
class Job:
    """One run of a program."""

    program: Program
    tests: list[str]
    # No other job may run at the same time.
    exclusive: bool = False


@dataclass
class Result:
    """The outcome of a job. `failed` and `skipped` map test names to reasons."""

    job: Job
    seconds: float = 0.0
    passed: list[str] = field(default_factory=list)
    failed: dict[str, str] = field(default_factory=dict)
    skipped: dict[str, str] = field(default_factory=dict)
    logs: list[Path] = field(default_factory=list)
