#!/usr/bin/env python3
"""Large writes: a few clients send a fixed number of points as fast as the server acknowledges them.

Every run has fresh servers, and all points go to the first member. Prints one JSON object for each workload: the run
with the median CPU time. `us_cpu_per_point` is the user and system time of all server processes.
"""

import argparse
import asyncio
import itertools
import json
import random
import time
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from harness.command import emit, new_parser, positive, run
from harness.servers import API, WRITE, Deployment, deployed

CPU = "stream|from().measurement('cpu').groupBy('host')"
CPU_AND_MEM = f"var cpu = {CPU}\nvar mem = stream|from().measurement('mem').groupBy('host')\n"
FIRST_SECOND = 1_600_000_000
# The server counts as idle when it uses less than this share of a core for each member.
IDLE_SHARE = 0.2
IDLE_INTERVAL = 0.25


def alert(condition: str) -> str:
    return f"""|alert().id('{{{{ index .Tags "host" }}}}').crit(lambda: {condition})"""


def quiet_alert(condition: str = '"usage" > 99.9') -> str:
    """An alert that never fires: all values are below 90."""
    return alert(condition) + ".stateChangesOnly()"


def windows(count: int) -> list[str]:
    periods = range(10, 10 + count)
    return [f"{CPU}|window().period({period}s).every({period}s)|mean('usage').as('usage'){quiet_alert()}" for period in periods]


@dataclass(frozen=True)
class Workload:
    scripts: list[str]
    points: int = 2_000_000
    # None: every host has two points, so that there are half as many groups as points.
    hosts: int | None = 1000
    with_mem: bool = False


WORKLOADS = {
    "none": Workload([]),
    "alert": Workload([CPU + quiet_alert()]),
    "window": Workload(windows(1)),
    "eval": Workload([
        """stream|from().measurement('cpu').where(lambda: "region" == 'r1' OR "region" == 'r2').groupBy('host')
            |eval(lambda: 100.0 - "usage", lambda: sigma("usage")).as('idle', 'sigma').keep('usage', 'idle', 'sigma')
            |stateDuration(lambda: "sigma" > 3.0)""" + quiet_alert('"sigma" > 30.0 AND "state_duration" > 10')
    ]),
    "join": Workload([
        CPU_AND_MEM + """cpu|join(mem).as('cpu', 'mem').tolerance(1s)|eval(lambda: "cpu.usage" * "mem.used").as('product')"""
        + quiet_alert('"product" > 1000000.0')
    ], with_mem=True),
    "union": Workload([CPU_AND_MEM + "cpu|union(mem)" + quiet_alert('isPresent("usage") AND "usage" > 99.9')], with_mem=True),
    "changedetect": Workload([CPU + "|changeDetect('usage')" + quiet_alert()]),
    "deadman": Workload([CPU + "|deadman(0.0, 10s).stateChangesOnly()"], hosts=10_000),
    "storm": Workload([CPU + alert("TRUE") + ".topic('storm')"], points=200_000),
    "tasks100": Workload(windows(100), points=1_000_000),
    "tasks1000": Workload(windows(1000), points=200_000),
    "card": Workload(windows(1), points=1_000_000, hosts=None),
}


def lines(hosts: int, with_mem: bool) -> Iterator[str]:
    """One point of each measurement for each host and second, the same in every run."""
    generator = random.Random(1)
    # The length is prime, so that the value of a host changes from second to second.
    values = itertools.cycle([f"{generator.uniform(0, 90):.2f}" for _ in range(4093)])
    for second in itertools.count(FIRST_SECOND):
        for host in range(hosts):
            tags, at = f"host=server{host:06},region=r{host % 4}", second * 10**9
            yield f"cpu,cpu=cpu-total,{tags} usage={next(values)},sys=1.5,iow={next(values)} {at}\n"
            if with_mem:
                yield f"mem,{tags} used={next(values)},free=1i {at}\n"


def bodies(workload: Workload, points: int, batch: int) -> list[bytes]:
    source = lines(workload.hosts or max(1, points // 2), workload.with_mem)
    return ["".join(itertools.islice(source, min(batch, points - sent))).encode() for sent in range(0, points, batch)]


async def wait_until_processed(deployment: Deployment, task: str | None, points: int) -> float:
    """A 204 does not mean that tasks have seen a point. Returns the time at which the servers became idle."""
    while task:
        statistics = json.loads(await deployment.call("GET", f"{API}/tasks/{task}")).get("stats", {})
        if statistics.get("node-stats", {}).get("stream0", {}).get("collected", 0) >= points:
            break
        await deployment.pause()
    while True:
        since, before = time.monotonic(), sum(deployment.cpu_seconds())
        await asyncio.sleep(IDLE_INTERVAL)
        if sum(deployment.cpu_seconds()) - before < IDLE_SHARE * IDLE_INTERVAL * len(deployment.addresses):
            return since


async def measure(options: argparse.Namespace, workload: Workload, work: list[bytes], points: int) -> dict[str, Any]:
    async with deployed(options) as deployment:
        tasks = {f"task{number}": script for number, script in enumerate(workload.scripts)}
        await deployment.define(tasks)
        await wait_until_processed(deployment, None, 0)
        unsent = iter(work)

        async def client() -> None:
            connection = deployment.connect()
            for body in unsent:
                await deployment.call("POST", WRITE, body, connection)

        empty_megabytes = deployment.memory_megabytes("VmHWM")
        began, cpu_before = time.monotonic(), deployment.cpu_seconds()
        await asyncio.gather(*(client() for _ in range(options.connections)))
        ended = await wait_until_processed(deployment, next(reversed(tasks), None), points)
        costs = [(after - before) * 1e6 / points for before, after in zip(cpu_before, deployment.cpu_seconds(), strict=True)]
        return {
            "us_cpu_per_point": round(sum(costs), 2),
            "by_member": [round(cost, 2) for cost in costs],
            "points_per_second": round(points / (ended - began)),
            "empty_mb": empty_megabytes,
            "peak_mb": deployment.memory_megabytes("VmHWM"),
        }


async def main(options: argparse.Namespace) -> None:
    for name in options.workloads:
        workload = WORKLOADS[name]
        points = options.points or workload.points
        work = bodies(workload, points, options.batch)
        runs = [await measure(options, workload, work, points) for _ in range(options.runs)]
        median = sorted(runs, key=lambda result: result["us_cpu_per_point"])[len(runs) // 2]
        emit({"workload": name, "members": options.members, "points": points, "batch": options.batch} | median)


if __name__ == "__main__":
    parser = new_parser(__doc__)
    parser.add_argument("--workloads", nargs="+", choices=WORKLOADS, default=list(WORKLOADS), help="default: all")
    parser.add_argument("--points", type=positive, help="default: between 200,000 and 2,000,000, by workload")
    parser.add_argument("--batch", type=positive, default=5000, help="lines in a write (default: %(default)s)")
    parser.add_argument("--connections", type=positive, default=2, help="concurrent clients (default: %(default)s)")
    parser.add_argument("--runs", type=positive, default=3, help="default: %(default)s")
    run(main(parser.parse_args()))
