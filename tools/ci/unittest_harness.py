#!/usr/bin/env python3
"""Runs a file of unittest tests with the arguments and output of Rust's test harness.

usage: unittest_harness.py FILE [--list | --exact CLASS.METHOD...]
"""

import importlib
import sys
import unittest
from collections.abc import Iterator
from pathlib import Path


def flatten(suite: unittest.TestSuite) -> Iterator[unittest.TestCase]:
    for test in suite:
        if isinstance(test, unittest.TestSuite):
            yield from flatten(test)
        else:
            yield test


def name_of(test: unittest.TestCase) -> str:
    return test.id().partition(".")[2]


class Reporter(unittest.TestResult):
    """Prints the verdict of each test when it ends, so that a later test that hangs does not hide it."""

    def __init__(self) -> None:
        super().__init__()
        self.finished: set[str] = set()
        self.problems_before = self.skips_before = 0

    def problems(self) -> int:
        return len(self.errors) + len(self.failures) + len(self.unexpectedSuccesses)

    def startTest(self, test: unittest.TestCase) -> None:
        super().startTest(test)
        self.problems_before, self.skips_before = self.problems(), len(self.skipped)

    def stopTest(self, test: unittest.TestCase) -> None:
        super().stopTest(test)
        if self.problems() > self.problems_before:
            self.report(test, "FAILED")
        elif len(self.skipped) > self.skips_before:
            self.report(test, f"ignored, {self.skipped[-1][1]}")
        else:
            self.report(test, "ok")
        self.skips_before = len(self.skipped)

    def report(self, test: unittest.TestCase, verdict: str) -> None:
        self.finished.add(test.id())
        print(f"test {name_of(test)} ... {verdict}", flush=True)

    def report_unstarted(self, test: unittest.TestCase) -> None:
        """Reports a test whose setUpClass or setUpModule was skipped or failed."""
        module, owner = type(test).__module__, type(test).__qualname__
        fixtures = f"setUpClass ({module}.{owner})", f"setUpModule ({module})"
        reason = next((reason for fixture, reason in self.skipped if fixture.id() in fixtures), None)
        self.report(test, "FAILED" if reason is None else f"ignored, {reason}")


def main(path: Path, arguments: list[str]) -> int:
    sys.path[0] = str(path.resolve().parent)
    try:
        module = importlib.import_module(path.stem)
    except unittest.SkipTest as reason:
        print("import: test" if "--list" in arguments else f"test import ... ignored, {reason}")
        return 0
    tests = list(flatten(unittest.defaultTestLoader.loadTestsFromModule(module)))
    if not tests:
        sys.exit(f"{path} has no tests")
    if "--list" in arguments:
        print("\n".join(f"{name_of(test)}: test" for test in tests))
        return 0

    tests = [test for test in tests if not arguments or name_of(test) in arguments]
    reporter = Reporter()
    unittest.TestSuite(tests).run(reporter)
    for test in tests:
        if test.id() not in reporter.finished:
            reporter.report_unstarted(test)
    for test, traceback in reporter.errors + reporter.failures:
        print(f"\n---- {test} ----\n{traceback}")
    return 0 if reporter.wasSuccessful() else 1


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1]), sys.argv[2:]) if sys.argv[1:] else __doc__)
