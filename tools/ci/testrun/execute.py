"""Runs jobs concurrently, each in a process group of its own and with a time limit."""

import os
import signal
import subprocess
import time
from collections import deque
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from . import verdicts
from .model import Job, Result

POLL_INTERVAL = 0.05
# Time between SIGTERM and SIGKILL, in which a program can remove its temporary files.
GRACE_PERIOD = 5.0


@dataclass(frozen=True)
class Limits:
    jobs: int
    threads: int
    seconds: float


class Process:
    """A running job."""

    def __init__(self, job: Job, limits: Limits, logs: Path) -> None:
        program = job.program
        self.job, self.limit, self.began = job, limits.seconds, time.monotonic()
        # Two files, because output on stderr would break up the lines with the results.
        self.logs = [logs / f"{program.name.replace('/', '-')}.{stream}" for stream in ("stdout", "stderr")]
        with self.logs[0].open("wb") as stdout, self.logs[1].open("wb") as stderr:
            self.child = subprocess.Popen(
                [*program.command, "--exact", *job.tests] if program.selectable else program.command,
                cwd=program.directory,
                env=os.environ | program.environment | {"RUST_TEST_THREADS": str(limits.threads)},
                stdin=subprocess.DEVNULL,
                stdout=stdout,
                stderr=stderr,
                start_new_session=True,
            )

    def has_exited(self) -> bool:
        # The process is not reaped here, so that the id of its group cannot be reused before `stop`.
        return os.waitid(os.P_PID, self.child.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT) is not None

    def send(self, number: signal.Signals) -> None:
        with suppress(ProcessLookupError):
            os.killpg(self.child.pid, number)

    def stop(self) -> int:
        """Ends the program and any process that it left behind, and returns its exit status."""
        self.send(signal.SIGTERM)
        deadline = time.monotonic() + GRACE_PERIOD
        while not self.has_exited() and time.monotonic() < deadline:
            time.sleep(POLL_INTERVAL)
        self.send(signal.SIGKILL)
        return self.child.wait()

    def poll(self) -> Result | None:
        seconds, exited = time.monotonic() - self.began, self.has_exited()
        if not exited and seconds < self.limit:
            return None
        status = self.stop()
        error = None
        if not exited:
            error = f"exceeded the time limit of {self.limit:g} s"
        elif status:
            error = f"exited with status {status}" if status > 0 else f"was killed by signal {-status}"
        stdout, stderr = (path.read_text(errors="replace") for path in self.logs)
        result = verdicts.read(self.job, stdout, stderr, error)
        result.seconds, result.logs = seconds, self.logs
        return result


def run(jobs: list[Job], limits: Limits, logs: Path) -> Iterator[Result]:
    """Starts the jobs in the given order, and yields their results as they finish."""
    queue = deque(jobs)
    running: list[Process] = []

    def can_start(job: Job) -> bool:
        exclusive = job.exclusive or any(process.job.exclusive for process in running)
        return len(running) < (1 if exclusive else limits.jobs)

    try:
        while queue or running:
            while queue and can_start(queue[0]):
                running.append(Process(queue.popleft(), limits, logs))
            time.sleep(POLL_INTERVAL)
            for process in running.copy():
                if result := process.poll():
                    running.remove(process)
                    yield result
    finally:
        for process in running:
            if process.child.returncode is None:
                process.stop()
