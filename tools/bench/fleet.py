#!/usr/bin/env python3
"""A fleet of agents: many small writes at a fixed rate, through twelve ordinary tasks.

A write has the 25 lines that Telegraf's default inputs report for one host. Writes are due on a fixed schedule,
however slowly the server responds, and are spread over the members. Every tenth changes the level of an alert.
The hosts share a few connections and are named in X-Forwarded-For, as behind a load balancer. Before the measured
period, --history fills the five-minute windows. There are two other shapes:

repeats  Every host is firing, in a rule that has neither stateChangesOnly nor a handler. Needs a --history of 10 or more.
relay    A write has one CPU line for each of 200 hosts. Only the task `cpu` runs, without history.

Prints one JSON object. `us_cpu_per_point` is the user and system time of all server processes. Latencies run from the
time a write was due to its response (`ack_ms`) and to the arrival of its alert at a webhook (`alert_ms`).
Disk writes and fsyncs are sums over the members; a replicated Raft entry counts once.
The exit status is 1 if a write was rejected or an alert is missing.
"""

import argparse
import asyncio
import time
from collections import defaultdict

from harness.command import add_settle_option, emit, new_parser, positive, run
from harness.cost import Meter
from harness.servers import WRITE, Deployment, Failure, deployed
from harness.wire import Connection, listening_webhook
from writes import wait_until_processed

HOSTS = 2000
CONNECTIONS = 32
LINES_PER_WRITE = 25
# In a write of a relay or of the history. At one such write a second, each host reports every ten seconds.
HOSTS_PER_BATCH = 200
# One host in so many alternates between high and normal load. HOSTS is a multiple of it.
FLAPPING_ONE_IN = 10
WARM_UP_SECONDS = 3
LATE_ALERT_SECONDS = 30


def scripts(webhook_url: str) -> dict[str, str]:
    """Only `load` ever fires."""

    def source(measurement: str, *tags: str) -> str:
        return f"stream|from().measurement('{measurement}').groupBy({', '.join(map(repr, ('host', *tags)))})"

    def above(field: str, threshold: float, level: str = "crit") -> str:
        return f'|alert().stateChangesOnly().{level}(lambda: "{field}" > {threshold})'

    def high_mean(field: str, period: str, every: str) -> str:
        return f"|window().period({period}).every({every})|mean('{field}')" + above("mean", 1000.0)

    def high_rate(field: str) -> str:
        return f"|derivative('{field}').nonNegative().as('rate')" + above("rate", 1e9)

    return {
        "load": source("system") + above("load1", 50.0) + f""".id('{{{{ index .Tags "host" }}}}').post('{webhook_url}')""",
        "cpu": source("cpu", "cpu") + high_mean("usage_user", "1m", "1m"),
        "iowait": source("cpu") + high_mean("usage_iowait", "5m", "10s"),
        "memory": source("mem") + above("used_percent", 99.9),
        "swap": source("swap") + high_mean("used_percent", "1m", "10s"),
        "disk_space": source("disk", "path") + above("used_percent", 99.0, "warn"),
        "inodes": source("disk", "path") + '|alert().stateChangesOnly().crit(lambda: "inodes_free" < 0)',
        "disk_reads": source("diskio", "name") + high_rate("read_bytes"),
        "traffic": source("net", "interface") + high_rate("bytes_recv"),
        "packet_errors": source("net", "interface") + high_rate("err_in"),
        "zombies": source("processes") + '|stateDuration(lambda: "zombies" > 5)' + above("state_duration", 600),
        "forks": source("kernel") + high_rate("processes_forked"),
    }


def tasks(options: argparse.Namespace, webhook_url: str) -> dict[str, str]:
    chosen = scripts(webhook_url)
    if options.shape == "relay":
        chosen = {"cpu": chosen["cpu"]}
    if options.shape == "repeats":
        chosen["load"] = chosen["load"].replace(".stateChangesOnly()", "").replace(f".post('{webhook_url}')", ".topic('load')")
    return {name: script for name, script in chosen.items() if name not in options.without}


# One write, with placeholders for `str.format`.
REPORT = "".join(f"{line} {{time}}\n" for line in [
    *(f"cpu,cpu=cpu{n},host={{host}} usage_user={{used}},usage_system=1.5,usage_idle={{idle}},usage_iowait=0.25"
      for n in range(8)),
    *(f"disk,fstype=ext4,host={{host}},path=/d{n} used_percent={{used}},free={{count}}i,inodes_free=90000i" for n in range(4)),
    *(f"diskio,host={{host}},name=sd{n} read_bytes={{count}}i,write_bytes={{count}}i,io_time={{count}}i" for n in range(4)),
    *(f"net,host={{host}},interface=eth{n} bytes_recv={{count}}i,bytes_sent={{count}}i,err_in=0i" for n in range(4)),
    "mem,host={host} used_percent={used},available={count}i",
    "swap,host={host} used_percent=0.5",
    "processes,host={host} running=2i,zombies=0i",
    "kernel,host={host} processes_forked={count}i",
    "system,host={host} load1={load},load5=0.5",
])


def host_name(index: int) -> str:
    return f"host{index:05}"


def report(host: str, number: int, high_load: bool, time_ns: int) -> bytes:
    used, load = number % 8999 / 100, 99.0 if high_load else 0.5
    return REPORT.format(host=host, used=used, idle=round(100 - used, 2), count=number, load=load, time=time_ns).encode()


def batch_hosts(number: int) -> list[str]:
    return [host_name((number * HOSTS_PER_BATCH + offset) % HOSTS) for offset in range(HOSTS_PER_BATCH)]


def relayed(number: int, time_ns: int) -> bytes:
    fields = f"usage_user={number % 8999 / 100},usage_system=1.5,usage_idle=8.5"
    return "".join(f"cpu,cpu=cpu0,host={host} {fields} {time_ns}\n" for host in batch_hosts(number)).encode()


async def fill_windows(deployment: Deployment, seconds: int, high_load: bool, until_ns: int) -> None:
    for second in range(-seconds, 0):
        reports = (report(host, seconds + second, high_load, until_ns + second * 10**9) for host in batch_hosts(second))
        await deployment.write_with_retries(b"".join(reports))
    await wait_until_processed(deployment, None, 0)


def percentiles(seconds: list[float]) -> dict[str, float]:
    ordered = sorted(seconds)
    return {f"p{rank}": round(1000 * ordered[len(ordered) * rank // 100], 1) for rank in (50, 99) if ordered}


async def main(options: argparse.Namespace) -> None:
    writes = options.writes_per_second * options.seconds
    relay, repeats = options.shape == "relay", options.shape == "repeats"
    points = writes * (HOSTS_PER_BATCH if relay else LINES_PER_WRITE)
    # Timestamps continue from the history without a gap, however long a server needs to process it.
    origin_ns = time.time_ns()
    queue: asyncio.Queue[tuple[float, int, bytes] | None] = asyncio.Queue()
    responses: list[tuple[int, float]] = []
    level_changes: dict[str, list[float]] = defaultdict(list)

    async def schedule() -> None:
        began = time.monotonic()
        for number in range(writes):
            due = began + number / options.writes_per_second
            await asyncio.sleep(due - time.monotonic())
            interval, index = divmod(number, HOSTS)
            host, flaps = host_name(index), options.shape == "fleet" and index % FLAPPING_ONE_IN == 0
            if flaps:
                level_changes[host].append(due)
            time_ns = origin_ns + number * 10**9 // options.writes_per_second
            high_load = repeats or (flaps and interval % 2 == 0)
            body = relayed(number, time_ns) if relay else report(host, options.history + number, high_load, time_ns)
            queue.put_nowait((due, index, body))
        for _ in range(CONNECTIONS):
            queue.put_nowait(None)

    async def send(connection: Connection) -> None:
        while write := await queue.get():
            due, index, body = write
            forwarded = f"X-Forwarded-For: 10.0.{index // 256}.{index % 256}\r\n"
            key = f"Idempotency-Key: write-{due}\r\n" if options.keyed else ""
            status, _ = await connection.request("POST", WRITE, body, forwarded + key)
            responses.append((status, time.monotonic() - due))

    async with listening_webhook() as webhook, deployed(options) as deployment:
        await deployment.define(tasks(options, webhook.url))
        await asyncio.sleep(WARM_UP_SECONDS)
        if not relay:
            await fill_windows(deployment, options.history, repeats, origin_ns)
            await asyncio.sleep(options.settle)
        meter = await Meter.start(deployment)
        await asyncio.gather(schedule(), *(send(deployment.connect(number)) for number in range(CONNECTIONS)))
        expected = 0 if "load" in options.without else sum(map(len, level_changes.values()))
        await deployment.wait_until(lambda: webhook.events >= expected, LATE_ALERT_SECONDS)
        cost = await meter.read()
        peak_megabytes = deployment.memory_megabytes("VmHWM")

    alert_latencies = [
        arrived - due
        for host, changes in level_changes.items()
        for due, arrived in zip(changes, webhook.arrivals[host].values(), strict=False)
    ]
    rejected, missing = sum(status != 204 for status, _ in responses), expected - len(alert_latencies)
    emit({
        "shape": options.shape,
        "members": options.members,
        "writes_per_second": options.writes_per_second,
        "us_cpu_per_point": round(cost["cpu_s"] * 1e6 / points, 2),
        "disk_bytes_per_point": round(cost["disk_bytes"] / points),
        "ack_ms": percentiles([latency for _, latency in responses]),
        "alert_ms": percentiles(alert_latencies),
        "writes_rejected": rejected,
        "alerts_missing": missing,
        "peak_mb": peak_megabytes,
    } | cost)
    if rejected or missing:
        raise Failure(f"{rejected} writes were rejected and {missing} alerts are missing")


if __name__ == "__main__":
    parser = new_parser(__doc__)
    parser.add_argument("--writes-per-second", type=positive, default=200, help="default: %(default)s")
    parser.add_argument("--seconds", type=positive, default=30, help="default: %(default)s")
    parser.add_argument("--without", nargs="+", choices=scripts(""), default=[], metavar="TASK", help="tasks to leave out")
    parser.add_argument("--shape", choices=["fleet", "repeats", "relay"], default="fleet", help="default: %(default)s")
    parser.add_argument("--history", type=positive, default=300, metavar="SECONDS", help="of earlier points (default: 300)")
    parser.add_argument("--keyed", action="store_true", help="send an Idempotency-Key with each write")
    add_settle_option(parser)
    run(main(parser.parse_args()))
