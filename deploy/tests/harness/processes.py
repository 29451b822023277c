"""Runs commands and servers, and waits for conditions."""

import subprocess
import tempfile
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import TypeVar

T = TypeVar("T")
Command = Sequence[str | Path]


def temporary_directory(stack: ExitStack) -> Path:
    return Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="farad-deploy-", ignore_cleanup_errors=True)))


def run(command: Command, environment: Mapping[str, str] | None = None, input: str = "", fails: bool = False) -> str:
    """Returns the command's output; its error output if it is expected to fail."""
    ended = subprocess.run(command, env=environment, input=input, capture_output=True, text=True, timeout=600)
    if bool(ended.returncode) != fails:
        raise AssertionError(f"{' '.join(map(str, command))}: exit status {ended.returncode}\n{ended.stdout}{ended.stderr}")
    return ended.stderr if fails else ended.stdout


def start(stack: ExitStack, command: Command, log: Path, environment: Mapping[str, str] | None = None) -> None:
    """Runs a server until the stack is closed."""
    with log.open("a") as output:
        process = subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output)
    stack.callback(process.wait)
    stack.callback(process.kill)


def wait(what: str, condition: Callable[[], T | None], details: Callable[[], str] = str, seconds: float = 120) -> T:
    """Returns the first true result of the condition. Connection errors count as false."""
    deadline, error = time.monotonic() + seconds, ""
    while time.monotonic() < deadline:
        try:
            if result := condition():
                return result
        except OSError as raised:
            error = f": {raised}"
        time.sleep(0.1)
    raise AssertionError(f"no {what} after {seconds} s{error}\n{details()}")
