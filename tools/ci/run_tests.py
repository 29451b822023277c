#!/usr/bin/env python3
"""Builds the selected test programs and runs them concurrently. Failed tests are never retried.

A test is named PROGRAM::TEST, for example `engine/lib::clock::tests::ticks` or `cluster-tests/scenarios::wipe`.
The output of every program is kept in test-logs/ of cargo's target directory.
"""

import argparse
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

from testrun import build, discover, execute, report, schedule, stress, suite
from testrun.model import Job, Program
from testrun.suite import Suite
from testrun.targets import Workspace


def parse_arguments() -> argparse.Namespace:
    cores = len(os.sched_getaffinity(0))
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("filters", nargs="*", metavar="FILTER", help="run only the tests whose name contains one of these")
    add("--integration", action="store_true", help="run the tests that need other programs; a FILTER finds them too")
    add("--all", action="store_true", help="run every test, also the long scenarios and the Docker, Kubernetes and AWS tests")
    add("--list", action="store_true", help="print the names of the selected tests instead of running them")
    # Most tests wait for timers or other processes, so there are more of them than cores.
    add("--jobs", type=positive, default=min(cores + 1, 8), help="programs at a time (default: %(default)s)")
    add("--threads", type=positive, default=4, help="tests at a time in each Rust program (default: %(default)s)")
    add("--time-limit", type=positive, metavar="SECONDS", help="for each program (default: 2400; 7200 with --all)")
    add("--stress", type=positive, metavar="ROUNDS", help="repeat the tests that depend on timing beside a CPU load")
    add("--load", type=positive, default=cores, help="busy processes for --stress (default: %(default)s)")
    building = parser.add_mutually_exclusive_group()
    building.add_argument("--build-only", action="store_true", help="build the tests and exit")
    building.add_argument("--no-build", action="store_true", help="run what this script built last time")
    return parser.parse_args()


def positive(text: str) -> int:
    if not text.isdigit() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"{text} is not a positive integer")
    return int(text)


def suites_to_run(options: argparse.Namespace) -> set[Suite]:
    if options.all:
        return set(Suite)
    if options.filters or options.stress:
        return {Suite.BASIC, Suite.INTEGRATION}
    return {Suite.INTEGRATION} if options.integration else {Suite.BASIC}


def find_programs(options: argparse.Namespace, workspace: Workspace, artifacts: Path) -> list[Program]:
    """Builds the programs that can match the filters, and lists their tests."""
    targets = workspace.targets
    if options.filters:
        targets = [target for target in targets if any(map(target.may_match, options.filters))]
        if not options.no_build:
            build.build_tests(targets, artifacts)
    elif not options.no_build:
        build.build_all_tests(artifacts)

    programs = discover.programs(workspace, targets, artifacts)
    if not options.filters:
        suite.check_names(programs)
        suite.check_filters(targets, programs)
    if options.stress:
        return [program for program in programs if stress.depends_on_timing(program)]
    return programs


def run(options: argparse.Namespace, jobs: list[Job], logs: Path) -> bool:
    """Returns whether all tests passed."""
    began = time.monotonic()
    label = "-all" if options.all else "-integration" if options.integration else ""
    durations = schedule.Durations(logs / f"durations{label}.json")
    limits = execute.Limits(options.jobs, options.threads, options.time_limit or (7200 if options.all else 2400))
    if options.stress:
        with stress.cpu_load(options.load):
            return stress.repeat(durations.longest_first(jobs), options.stress, limits, logs / "stress")

    results = []
    for result in execute.run(durations.longest_first(jobs), limits, logs):
        results.append(result)
        print(f"[{len(results):>2}/{len(jobs)}] {report.progress(result)}", flush=True)
    if not options.filters:
        durations.save(results)

    summary = report.summary(results, time.monotonic() - began)
    (logs / "summary.txt").write_text(summary + "\n")
    print(f"{report.failures(results)}\nLogs: {logs}\n{summary}")
    skipped = [f"{result.job.program.name}::{test}" for result in results for test in result.skipped]
    if options.filters and any(suite.rule_of(name).suite is Suite.INTEGRATION for name in skipped):
        print("`make test-integration TESTS=...` installs the programs that skipped tests need.")
    return not any(result.failed for result in results)


def main() -> int:
    options = parse_arguments()
    workspace = Workspace.load()
    logs = workspace.target_directory / "test-logs"
    logs.mkdir(parents=True, exist_ok=True)

    if options.all:
        # Some tests then run longer: more simulation seeds, more fuzzing.
        os.environ["FARAD_TEST_ALL"] = "1"

    programs = find_programs(options, workspace, logs / "artifacts.jsonl")
    jobs, others = suite.select(programs, options.filters, suites_to_run(options))
    left_out = "".join(f"`make {other.value}` runs {count} more.\n" for other, count in others.items())
    if not jobs:
        sys.exit(f"No test matches: {' '.join(options.filters)}\n{left_out}".rstrip())
    if options.list:
        for job in jobs:
            print("".join(f"{job.program.name}::{test}\n" for test in job.tests), end="")
        return 0

    if not options.no_build:
        build.build_binaries(jobs)
    if options.build_only:
        return 0

    passed = run(options, jobs, logs)
    print(left_out, end="")
    return 0 if passed else 1


if __name__ == "__main__":
    # All raise KeyboardInterrupt, on which the running programs are stopped.
    for stop_signal in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
        signal.signal(stop_signal, signal.default_int_handler)
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
    except (subprocess.SubprocessError, OSError) as error:
        sys.exit(str(error))
