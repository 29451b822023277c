#!/usr/bin/env python3
"""Compares a server with a baseline, such as the previous release or Kapacitor, in alternating runs of a load generator.

    compare.py new/kapacitord old/kapacitord writes --runs 1 --workloads alert
    compare.py new/kapacitord /usr/bin/kapacitord fleet --members 3 --baseline-args="--members 1"

Options that are not listed here go to the generator. For each of its results, prints one JSON object with the medians
of every number and their ratio, server / baseline. The results of the individual runs go to standard error.
"""

import argparse
import asyncio
import json
import shlex
import statistics
import sys
from pathlib import Path
from typing import Any

from harness.command import emit, positive, run
from harness.servers import Failure

GENERATORS = ["fleet", "growth", "idle", "protocols", "routed_storm", "webhook_storm", "writes"]
Result = dict[str, Any]


async def generate(generator: str, arguments: list[str]) -> list[Result]:
    script = Path(__file__).with_name(f"{generator}.py")
    process = await asyncio.create_subprocess_exec(sys.executable, "-B", script, *arguments, stdout=asyncio.subprocess.PIPE)
    try:
        output = (await process.communicate())[0].decode()
    finally:
        if process.returncode is None:
            process.terminate()
            await process.wait()
    print(shlex.join(arguments), output, sep="\n", end="", file=sys.stderr)
    if process.returncode:
        raise Failure(f"{script.name} exited with status {process.returncode}")
    return [json.loads(line) for line in output.splitlines()]


def compare(server: list[Any], baseline: list[Any]) -> Any:
    """Merges the values that a result, or one of its fields, had in the runs of each side. A side may have none."""
    values = server + baseline
    if all(isinstance(value, dict) for value in values):
        names = dict.fromkeys(name for value in values for name in value)
        return {name: compare(field(server, name), field(baseline, name)) for name in names}
    if all(isinstance(value, int | float) for value in values):
        ours, theirs = (statistics.median(side) if side else None for side in (server, baseline))
        return {"server": ours, "baseline": theirs, "ratio": round(ours / theirs, 4) if ours is not None and theirs else None}
    return values[0] if all(value == values[0] for value in values) else {"server": server, "baseline": baseline}


def field(results: list[Result], name: str) -> list[Any]:
    return [result[name] for result in results if name in result]


async def main(options: argparse.Namespace, arguments: list[str]) -> None:
    server, baseline = [], []
    for _ in range(options.rounds):
        server.append(await generate(options.generator, [options.server, *arguments]))
        baseline.append(await generate(options.generator, [options.baseline, *arguments, *options.baseline_args]))
        if len(server[-1]) != len(baseline[-1]):
            raise Failure("the server and the baseline must have the same number of results")
    for line in range(len(server[0])):
        emit(compare([results[line] for results in server], [results[line] for results in baseline]))


if __name__ == "__main__":
    formatter = argparse.RawDescriptionHelpFormatter
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=formatter, allow_abbrev=False)
    parser.add_argument("server", help="the kapacitord to measure")
    parser.add_argument("baseline", help="the kapacitord to compare it with")
    parser.add_argument("generator", choices=GENERATORS)
    parser.add_argument("--rounds", type=positive, default=3, help="runs of each side (default: %(default)s)")
    parser.add_argument("--baseline-args", type=shlex.split, default=[], help="generator options to override for the baseline")
    run(main(*parser.parse_known_args()))
