"""Reads the result of each test from the output of a test program."""

import re

from .model import Job, Result

VERDICT = re.compile(r"\btest (.+?)(?: - should panic| \(\d+ cases\))? \.\.\. (ok|FAILED|ignored)\b(?:, (.*))?")
TOTALS = re.compile(r"^test result: ok\. (\d+) passed; 0 failed; (\d+) ignored", re.MULTILINE)
# A Rust test cannot become ignored once it runs. It prints this line and passes.
SKIP = re.compile(r"\bSKIPPED (\S+): (.*)")

WHOLE_PROGRAM = "(program)"


def read(job: Job, stdout: str, stderr: str, error: str | None) -> Result:
    """`error` says how the program ended, unless it succeeded. A test without a result has failed."""
    reported = {name: (verdict, note) for name, verdict, note in VERDICT.findall(stdout)}
    tests = job.tests if job.program.selectable or not reported else list(reported)
    # The output of a test's child process can break up a line. The totals then vouch for that test.
    totals = TOTALS.findall(stdout)
    complete = not error and bool(totals) and sum(map(int, totals[-1])) == len(tests)
    skips = dict(SKIP.findall(stderr))

    result = Result(job)
    for test in tests:
        verdict, note = reported.get(test, ("ok" if complete else None, ""))
        if verdict is None:
            result.failed[test] = f"no result: the program {error or 'exited early'}"
        elif verdict == "FAILED":
            result.failed[test] = "failed"
        elif verdict == "ignored":
            result.skipped[test] = note or skips.get(test, "ignored")
        elif test in skips:
            result.skipped[test] = skips[test]
        else:
            result.passed.append(test)
    # A skip from a thread that is not named after its test is still shown.
    result.skipped |= {name: reason for name, reason in skips.items() if name not in tests}
    if error and not result.failed:
        result.failed[WHOLE_PROGRAM] = error
    return result
