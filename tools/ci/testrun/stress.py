"""Finds intermittent tests: repeats those that depend on timing beside a CPU load, and counts their failures."""

import re
import shutil
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from . import execute, report
from .model import Job, Program, Result

# Names by which Rust code uses sockets, threads, clocks or other processes.
TIMING = re.compile(r"\b(tokio|thread::|Instant\b|SystemTime|Tcp(Listener|Stream)|UdpSocket|Command::new)")
# Their threads, clocks and network are simulated, so every run is the same.
SIMULATED = {"engine/simulation"}
# Ends when its input is closed, so it cannot outlive the runner, even after SIGKILL.
BUSY_LOOP = "import select\nwhile not select.select([0], [], [], 0)[0]: sum(range(100_000))"


def depends_on_timing(program: Program) -> bool:
    """True for Python tests, and for the Rust tests of a package whose code or tests match TIMING."""
    if program.name in SIMULATED or not program.selectable:
        return False
    if program.name.endswith(".py"):
        return True
    sources = (path for part in ("src", "tests") for path in (program.directory / part).rglob("*.rs"))
    return any(TIMING.search(path.read_text()) for path in sources)


@contextmanager
def cpu_load(processes: int) -> Iterator[list[subprocess.Popen[bytes]]]:
    with ExitStack() as stack:
        # Each has its own session, like the test programs, because Linux may share the CPU by session.
        command = [sys.executable, "-c", BUSY_LOOP]
        yield [
            stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, start_new_session=True))
            for _ in range(processes)
        ]


class Tally:
    """How often each test ran and failed. A skipped test has not run."""

    def __init__(self) -> None:
        self.runs: Counter[str] = Counter()
        self.failures: Counter[str] = Counter()

    def add(self, result: Result) -> None:
        program = result.job.program.name
        self.runs.update(f"{program}::{test}" for test in [*result.passed, *result.failed])
        self.failures.update(f"{program}::{test}" for test in result.failed)

    def table(self) -> str:
        rows = (f"{runs}\t{self.failures[test]}\t{test}\n" for test, runs in sorted(self.runs.items()))
        return "runs\tfailures\ttest\n" + "".join(rows)

    def summary(self) -> str:
        lines = [f"FAILED {count} of {self.runs[test]} runs: {test}" for test, count in self.failures.most_common()]
        lines += [f"{tests} tests ran {runs} times" for runs, tests in sorted(Counter(self.runs.values()).items())]
        return "\n".join([*lines, f"{self.runs.total()} runs, {self.failures.total()} failed"])


def repeat(jobs: list[Job], rounds: int, limits: execute.Limits, logs: Path) -> bool:
    """Returns whether tests ran and none failed. Replaces `logs`. An interrupted run also reports its counts."""
    shutil.rmtree(logs, ignore_errors=True)
    logs.mkdir()
    tally, table = Tally(), logs / "counts.tsv"
    try:
        for number in range(1, rounds + 1):
            directory = logs / f"round-{number}"
            directory.mkdir()
            for result in execute.run(jobs, limits, directory):
                tally.add(result)
                print(f"[round {number}/{rounds}] {report.progress(result)}{report.failures([result])}", flush=True)
    finally:
        table.write_text(tally.table())
        print(f"\nLogs: {logs}\nCounts for each test: {table}\n{tally.summary()}")
    return bool(tally.runs) and not tally.failures
