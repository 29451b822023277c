#!/usr/bin/env python3
"""Growth: runs a workload at two sizes, N and 10 times N, to show whether its cost grows faster than the work.

  series  N series with three points each, every one a group of a windowed task
  churn   N series come and go, 10,000 at a time; their groups expire after two seconds (Farad only)
  tasks   N tasks, one for each service, and 200,000 points of which each matches one task
  alerts  N alerts start firing together and are posted to a webhook

Prints one JSON object for each run. CPU, memory and disk are the sums over all members.
  define_s   to define the tasks
  tasks_mb   the memory that they add before their first point
  probe_s    from the first write until another task has alerted on points that were sent after the last
  work_s     until all alerts have arrived too; cpu_s is for the same period
  other_s    during `alerts`, the longest time from a write to another task until its alert
  restart_s  from a start after kill -9 of all members until new points have raised their alerts
"""

import argparse
import asyncio
import functools
import itertools
import time
from collections.abc import Iterator
from typing import Any

from harness.command import emit, new_parser, positive, run
from harness.servers import WRITE, Deployment, deployed
from harness.wire import Webhook, listening_webhook

DEFAULT_SIZES = {"series": 100_000, "churn": 200_000, "tasks": 500, "alerts": 20_000}
BATCH = 5000
POINTS_FOR_TASKS = 200_000
LIVE_SERIES = 10_000
# Groups expire by the clock, so the series of `churn` must not all arrive together.
CHURN_PAUSE_SECONDS = 0.1
# Enough groups to reach every shard.
PROBES = 64
OTHER_PAUSE_SECONDS = 0.25


def scripts(workload: str, size: int, webhook_url: str) -> dict[str, str]:
    pods = "stream|from().measurement('m').groupBy('pod')"
    mean = "|window().period(10s).every(10s)|mean('v').as('v')"
    alert = f"""|alert().id('{{{{ index .Tags "pod" }}}}').crit(lambda: "v" > 90.0).stateChangesOnly().post('{webhook_url}')"""
    if workload == "tasks":
        bodies = [f""".where(lambda: "service" == 's{number}'){mean}""" for number in range(size)]
    else:
        bodies = [{"series": mean, "churn": f".groupTTL(2s){mean}", "alerts": ""}[workload]]
    tasks = {f"task{number}": pods + body + alert for number, body in enumerate(bodies)}
    return {"probe": "stream|from().measurement('probe').groupBy('pod')" + alert} | tasks


def lines(workload: str, size: int) -> Iterator[str]:
    first_second = int(time.time()) - 1000

    def line(tags: str, value: int, second: int) -> str:
        return f"m,{tags} v={value} {(first_second + second) * 10**9}\n"

    def pod(number: int) -> str:
        return f"pod=pod-{number:09},zone=z{number % 9}"

    match workload:
        case "series":
            return (line(pod(n), n % 50, second) for second in (0, 10, 20) for n in range(size))
        case "churn":
            return (line(pod(n), n % 50, n // LIVE_SERIES) for n in range(size))
        case "tasks":
            return (line(f"pod=p{n % 7},service=s{n % size}", n % 50, n // 2000) for n in range(POINTS_FOR_TASKS))
        case _:
            return (line(f"pod=pod-{n:09}", 99, 0) for n in range(size))


async def probe(deployment: Deployment, webhook: Webhook, prefix: str) -> None:
    """Returns when every shard has processed a new point, and so all points before it."""
    pods = [f"{prefix}-{number}" for number in range(PROBES)]
    await deployment.write_with_retries("".join(f"probe,pod={pod} v=99\n" for pod in pods).encode())
    await deployment.wait_until(lambda: all(pod in webhook.arrivals for pod in pods))


async def watch_other_task(deployment: Deployment, webhook: Webhook, alerts: int) -> float:
    """Raises single alerts until the webhook has so many besides. Returns the longest time that one took."""
    connection = deployment.connect(0)
    delays: list[float] = []
    while len(webhook.arrivals) < alerts + len(delays):
        pod, began = f"other-{len(delays)}", time.monotonic()
        await deployment.call("POST", WRITE, f"probe,pod={pod} v=99\n".encode(), connection)
        await deployment.wait_until(functools.partial(webhook.arrivals.__contains__, pod))
        delays.append(time.monotonic() - began)
        await asyncio.sleep(OTHER_PAUSE_SECONDS)
    return round(max(delays), 2)


def seconds_since(moment: float) -> float:
    return round(time.monotonic() - moment, 1)


async def measure(options: argparse.Namespace, workload: str, size: int, result: dict[str, Any]) -> None:
    """Adds each figure to `result` as soon as it is known."""
    async with listening_webhook() as webhook, deployed(options) as deployment:
        began, empty_megabytes = time.monotonic(), deployment.memory_megabytes("RssAnon")
        await deployment.define(scripts(workload, size, webhook.url))
        result["define_s"] = seconds_since(began)
        result["tasks_mb"] = deployment.memory_megabytes("RssAnon") - empty_megabytes

        unsent = lines(workload, size)
        began, cpu_before = time.monotonic(), sum(deployment.cpu_seconds())
        other = None
        if workload == "alerts":
            other = asyncio.create_task(watch_other_task(deployment, webhook, size + PROBES))
        while body := "".join(itertools.islice(unsent, BATCH)):
            await deployment.write_with_retries(body.encode())
            if workload == "churn":
                await asyncio.sleep(CHURN_PAUSE_SECONDS)
        await probe(deployment, webhook, "loaded")
        result["probe_s"] = seconds_since(began)
        if other:
            await deployment.wait_until(other.done)
            result["other_s"] = other.result()
        result["work_s"] = seconds_since(began)
        result["cpu_s"] = round(sum(deployment.cpu_seconds()) - cpu_before, 2)

        await asyncio.sleep(options.settle)
        result["resident_mb"] = deployment.memory_megabytes("VmRSS")
        result["peak_mb"] = deployment.memory_megabytes("VmHWM")
        result["disk_mb"] = deployment.disk_megabytes()

        deployment.kill()
        began = time.monotonic()
        deployment.start()
        await probe(deployment, webhook, "restarted")
        result["restart_s"] = seconds_since(began)
        result["restarted_resident_mb"] = deployment.memory_megabytes("VmRSS")


async def main(options: argparse.Namespace) -> None:
    for workload in options.workloads:
        for size in options.sizes or (DEFAULT_SIZES[workload], 10 * DEFAULT_SIZES[workload]):
            result = {"workload": workload, "size": size, "members": options.members}
            try:
                await measure(options, workload, size, result)
            finally:
                emit(result)


if __name__ == "__main__":
    parser = new_parser(__doc__)
    add = parser.add_argument
    add("--workloads", nargs="+", choices=DEFAULT_SIZES, default=list(DEFAULT_SIZES), help="default: all")
    add("--sizes", nargs="+", type=positive, metavar="N", help=f"default: 1 and 10 times {DEFAULT_SIZES}")
    add("--settle", type=positive, default=15, metavar="SECONDS", help="pause before memory is read (default: 15)")
    run(main(parser.parse_args()))
