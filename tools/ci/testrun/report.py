"""Formats results: a line for each program, the output of those that failed, and the summary."""

import re
from collections import defaultdict

from .model import Result

# Lines of a log that are shown for a failure.
TAIL_LINES = 300
PASSED_LINE = re.compile(r"test .* \.\.\. ok$")


def counts(results: list[Result]) -> str:
    passed = sum(len(result.passed) for result in results)
    failed = sum(len(result.failed) for result in results)
    skipped = sum(len(result.skipped) for result in results)
    return f"{passed} passed, {failed} failed, {skipped} skipped"


def progress(result: Result) -> str:
    verdict = "FAILED" if result.failed else "ok" if result.passed else "skipped"
    return f"{verdict:<7} {result.seconds:6.1f} s  {result.job.program.name}: {counts([result])}"


def failures(results: list[Result]) -> str:
    lines = []
    for log in (log for result in results if result.failed for log in result.logs):
        output = [line for line in log.read_text(errors="replace").splitlines() if not PASSED_LINE.match(line)]
        if output:
            part = f" (last {TAIL_LINES} lines)" if len(output) > TAIL_LINES else ""
            lines += ["", f"======== {log}{part}", *output[-TAIL_LINES:]]
    return "\n".join(lines)


def summary(results: list[Result], seconds: float) -> str:
    lines = []
    for title, groups in (
        ("Skipped", by_reason([(result, result.skipped) for result in results])),
        ("FAILED", by_reason([(result, result.failed) for result in results])),
    ):
        for reason, names in sorted(groups.items()):
            lines += ["", f"{title} ({len(names)}): {reason}", *(f"    {name}" for name in sorted(names))]
    minutes, rest = divmod(round(seconds), 60)
    return "\n".join([*lines, "", f"{counts(results)} in {minutes} min {rest} s"])


def by_reason(reasons: list[tuple[Result, dict[str, str]]]) -> dict[str, list[str]]:
    groups = defaultdict(list)
    for result, tests in reasons:
        for test, reason in tests.items():
            groups[reason].append(f"{result.job.program.name}::{test}")
    return groups
