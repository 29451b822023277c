#!/usr/bin/env python3
"""Builds the workspace once and runs all test programs concurrently. Failed tests are never retried.

A test is named PROGRAM::TEST, for example `engine/lib::clock::tests::ticks` or `cluster-tests/scenarios::wipe`.
The output of every program is kept in test-logs/ of cargo's target directory.
"""

import argparse
import os
import signal
import subprocess
import sys
import time

from testrun import discover, execute, report, schedule, stress, suite


def parse_arguments() -> argparse.Namespace:
    cores = len(os.sched_getaffinity(0))
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("filters", nargs="*", metavar="FILTER", help="run only the tests whose name contains one of these")
    add("--all", action="store_true", help="also run the long scenarios and the Docker, Kubernetes and AWS tests")
    add("--list", action="store_true", help="print the names of the selected tests instead of running them")
    # Most tests wait for timers or other processes, so there are more of them than cores.
    add("--jobs", type=positive, default=min(cores + 1, 8), help="programs at a time (default: %(default)s)")
    add("--threads", type=positive, default=4, help="tests at a time in each Rust program (default: %(default)s)")
    add("--time-limit", type=positive, metavar="SECONDS", help="for each program (default: 2400; 7200 with --all)")
    add("--stress", type=positive, metavar="ROUNDS", help="repeat the tests that depend on timing beside a CPU load")
    add("--load", type=positive, default=cores, help="busy processes for --stress (default: %(default)s)")
    build = parser.add_mutually_exclusive_group()
    build.add_argument("--build-only", action="store_true", help="build the tests and exit")
    build.add_argument("--no-build", action="store_true", help="run what this script built last time")
    return parser.parse_args()


def positive(text: str) -> int:
    if not text.isdigit() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"{text} is not a positive integer")
    return int(text)


def main() -> int:
    options = parse_arguments()
    workspace = discover.Workspace.load()
    logs = workspace.target / "test-logs"
    logs.mkdir(parents=True, exist_ok=True)
    artifacts = logs / "artifacts.jsonl"
    if not options.no_build:
        discover.build(artifacts)
    if options.build_only:
        return 0

    if options.all:
        # Some tests then run longer: more simulation seeds, more fuzzing.
        os.environ["FARAD_TEST_ALL"] = "1"
    else:
        # Property tests try the same cases in every run. With --all they explore new ones.
        os.environ.setdefault("PROPTEST_RNG_SEED", "1")
    began = time.monotonic()
    programs = discover.programs(workspace, artifacts)
    suite.check_names(programs)
    if options.stress:
        programs = [program for program in programs if stress.depends_on_timing(program)]
    jobs = suite.select(programs, options.filters, options.all)
    if not jobs:
        sys.exit(f"No test matches: {' '.join(options.filters)}")
    if options.list:
        for job in jobs:
            print("".join(f"{job.program.name}::{test}\n" for test in job.tests), end="")
        return 0

    durations = schedule.Durations(logs / ("durations-all.json" if options.all else "durations.json"))
    limits = execute.Limits(options.jobs, options.threads, options.time_limit or (7200 if options.all else 2400))
    if options.stress:
        with stress.cpu_load(options.load):
            return 0 if stress.repeat(durations.longest_first(jobs), options.stress, limits, logs / "stress") else 1
    results = []
    for result in execute.run(durations.longest_first(jobs), limits, logs):
        results.append(result)
        print(f"[{len(results):>2}/{len(jobs)}] {report.progress(result)}", flush=True)
    if not options.filters:
        durations.save(results)
    summary = report.summary(results, time.monotonic() - began)
    (logs / "summary.txt").write_text(summary + "\n")
    print(f"{report.failures(results)}\nLogs: {logs}\n{summary}")
    return 1 if any(result.failed for result in results) else 0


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
