#!/usr/bin/env python3
"""A storm through a routing tree: Farad and Debian's Alertmanager get the same file and the same alerts.

Each team has a route to a webhook, and its alerts are grouped by service. Prints one JSON object for each server.
`us_cpu_per_alert` counts from the first post until the webhook has every alert. `cpu_s`, disk writes, fsyncs and Raft
entries include --settle.

--resend measures what follows the storm instead: like Prometheus, it posts the same alerts to every member again,
with a later end.
"""

import argparse
import asyncio
import json
import re
from datetime import UTC, datetime, timedelta
from typing import Any

from harness.command import add_settle_option, emit, new_parser, positive, run
from harness.cost import Meter
from harness.servers import API, HTTP_PORT, Deployment, deployed
from harness.wire import read_message

ALERTMANAGER = "prometheus-alertmanager"
# As Prometheus sends them.
BATCH = 64
VALIDITY = timedelta(minutes=4)
TEAMS = 100


def tree(url: str, wait: str) -> dict[str, Any]:
    routes = [{"matchers": [f"team=t{number}"], "receiver": f"t{number}"} for number in range(TEAMS)]
    root = {"receiver": "t0", "group_by": ["service"], "group_wait": wait, "group_interval": "10s", "routes": routes}
    return {"route": root, "receivers": [{"name": f"t{number}", "webhook_configs": [{"url": url}]} for number in range(TEAMS)]}


def alert(number: int, group_size: int) -> dict[str, Any]:
    service, instance = number // group_size, f"pod-{number:09}"
    labels = {"alertname": "Down", "severity": "critical", "team": f"t{service % TEAMS}", "service": f"s{service}"}
    return {"labels": labels | {"instance": instance}, "annotations": {"summary": f"{instance} is down"}}


def batches(options: argparse.Namespace, started: datetime) -> list[bytes]:
    times = {"startsAt": started.isoformat(), "endsAt": (datetime.now(UTC) + VALIDITY).isoformat()} if options.resend else {}
    alerts = [alert(number, options.group_size) | times for number in range(options.alerts)]
    return [json.dumps(alerts[first : first + BATCH]).encode() for first in range(0, len(alerts), BATCH)]


async def post(deployment: Deployment, bodies: list[bytes], members: int) -> Meter:
    """Sends each batch to so many members concurrently. The returned meter starts before the first batch."""
    connections, headers = [deployment.connect(number) for number in range(members)], "Content-Type: application/json\r\n"
    meter = await Meter.start(deployment)
    for body in bodies:
        await asyncio.gather(*(deployment.call("POST", "/api/v2/alerts", body, member, headers) for member in connections))
    return meter


def alertmanager(configuration: dict[str, Any]) -> type[Deployment]:
    class Peer(Deployment):
        def start(self) -> None:
            self.addresses = self.addresses[:1]
            address, file = self.addresses[0], self.directory / "alertmanager.yml"
            file.write_text(json.dumps(configuration))
            command = [ALERTMANAGER, f"--config.file={file}", f"--storage.path={self.directory / 'data'}",
                       f"--web.listen-address={address}:{HTTP_PORT}", "--cluster.listen-address="]
            self.spawn(address, command, self.environment(address))

        async def wait_until_ready(self) -> None:
            while (await self.control.request("GET", "/-/ready"))[0] != 200:
                await self.pause()

    return Peer


async def measure(options: argparse.Namespace, server: str) -> dict[str, Any]:
    arrived: set[bytes] = set()

    async def receive(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            while True:
                arrived.update(re.findall(rb"pod-\d{9}", (await read_message(reader))[1]))
                writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
        except (OSError, asyncio.IncompleteReadError, asyncio.CancelledError):
            writer.close()

    listener = await asyncio.start_server(receive, "127.0.0.1", 0, backlog=1024, limit=1 << 24)
    configuration = tree(f"http://127.0.0.1:{listener.sockets[0].getsockname()[1]}/", f"{options.group_wait}s")
    async with listener, deployed(options, Deployment if server == "farad" else alertmanager(configuration)) as deployment:
        if server == "farad":
            await deployment.call("PUT", f"{API}/alerts/routes", json.dumps({"config": configuration}).encode())
        started, empty = datetime.now(UTC), deployment.memory_megabytes("VmRSS")
        meter = await post(deployment, batches(options, started), members=1)
        await deployment.wait_until(lambda: len(arrived) == options.alerts)
        if options.resend:
            await asyncio.sleep(options.settle)
            meter = await post(deployment, batches(options, started), members=len(deployment.addresses))
        return {"empty_mb": empty} | await meter.read_burst(options.alerts, options.settle)


async def main(options: argparse.Namespace) -> None:
    for server in options.servers:
        emit({"server": server, "alerts": options.alerts} | await measure(options, server))


if __name__ == "__main__":
    parser = new_parser(__doc__)
    parser.add_argument("--alerts", type=positive, default=40_000, help="default: %(default)s")
    parser.add_argument("--group-size", type=positive, default=20, help="alerts of one service (default: %(default)s)")
    parser.add_argument("--servers", nargs="+", choices=["farad", "alertmanager"], default=["farad", "alertmanager"])
    parser.add_argument("--group-wait", type=positive, default=10, metavar="SECONDS", help="default: %(default)s")
    parser.add_argument("--resend", action="store_true", help="measure a repetition of unchanged alerts")
    add_settle_option(parser)
    run(main(parser.parse_args()))
