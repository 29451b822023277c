#!/usr/bin/env python3
"""What a ruler consumes for groups of ten Prometheus rules, against a stub store. The server may be kapacitord or vmalert.

Each group has eight alerting rules and two recording rules with five series each. In every tenth group, one rule has two
firing alerts. Prints one JSON object with the CPU, the memory, and the queries that the store got and should have got.
"""

import argparse
import asyncio
import json
import time
from pathlib import Path
from typing import Any

from harness.command import emit, new_parser, positive, run
from harness.servers import API, HTTP_PORT, Deployment, deployed

STORE_PORT = 19395
ALERTING_RULES, RECORDING_RULES = 8, 2
GROUPS_PER_FILE = 20


def group(number: int, interval: int) -> dict[str, Any]:
    selector = f'{{job="service{number}"}}'
    rules: list[dict[str, Any]] = [
        {"record": f"host:requests{number}_{at}:rate5m", "expr": f"sum by (host) (rate(recorded{at}{selector}[5m]))"}
        for at in range(RECORDING_RULES)
    ]
    for at in range(ALERTING_RULES):
        metric = "firing" if at == 0 and number % 10 == 0 else f"healthy{at}"
        rules.append(
            {
                "alert": f"Service{number}Problem{at}",
                "expr": f"rate({metric}{selector}[5m]) > 0.5",
                "for": f"{interval}s",
                "labels": {"severity": "warning"},
                "annotations": {"summary": "{{ $labels.host }} has {{ $value | humanize }} errors a second"},
            }
        )
    return {"name": f"service{number}", "interval": f"{interval}s", "rules": rules}


def vector(series: int) -> bytes:
    result = [{"metric": {"host": f"host{at}"}, "value": [time.time(), "1.5"]} for at in range(series)]
    body = json.dumps({"status": "success", "data": {"resultType": "vector", "result": result}}).encode()
    return b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body)


class Store:
    """Responds to queries by the names of their metrics, and accepts writes and alerts."""

    def __init__(self) -> None:
        self.queries = 0

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            while True:
                head = await reader.readuntil(b"\r\n\r\n")
                length = head.lower().partition(b"content-length:")[2].partition(b"\r")[0]
                writer.write(self.respond(head + await reader.readexactly(int(length or 0))))
        except (asyncio.IncompleteReadError, asyncio.CancelledError, ConnectionError):
            writer.close()

    def respond(self, request: bytes) -> bytes:
        if b"/api/v1/query" not in request.partition(b"\r")[0]:
            return b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"
        self.queries += 1
        return vector(5 if b"recorded" in request else 2 if b"firing" in request else 0)


class Farad(Deployment):
    def __init__(self, options: argparse.Namespace, directory: Path) -> None:
        super().__init__(options, directory)
        self.store = f"http://{options.subnet}.1:{STORE_PORT}"
        self.settings["KAPACITOR_PROMETHEUS_0_URL"] = self.store
        self.settings["KAPACITOR_PROMETHEUS_0_REMOTE_WRITE_URL"] = f"{self.store}/write"
        self.groups = [group(number, options.interval) for number in range(options.groups)]

    async def load_rules(self) -> None:
        receiver = {"name": "all", "webhook_configs": [{"url": f"{self.store}/alerts"}]}
        routes = {"route": {"receiver": "all", "group_by": ["alertname"]}, "receivers": [receiver]}
        await self.call("PUT", f"{API}/alerts/routes", json.dumps({"config": routes}).encode())

        for first in range(0, len(self.groups), GROUPS_PER_FILE):
            body = json.dumps({"groups": self.groups[first : first + GROUPS_PER_FILE]}).encode()
            await self.call("PUT", f"{API}/rules/file{first}", body)


class Vmalert(Farad):
    """It has no routing, so it only posts its alerts to the stub."""

    def start(self) -> None:
        rules = self.directory / "rules.yml"
        rules.write_text(json.dumps({"groups": self.groups}))
        address = self.addresses[0]
        urls = [f"-{use}.url={self.store}" for use in ("datasource", "remoteWrite", "notifier")]
        flags = [f"-rule={rules}", f"-httpListenAddr={address}:{HTTP_PORT}", "-loggerLevel=ERROR"]
        self.spawn(address, [self.binary, *flags, *urls], {})

    async def wait_until_ready(self) -> None:
        while (await self.control.request("GET", "/health"))[0] != 200:
            await self.pause()

    async def load_rules(self) -> None:
        """It has read them at its start."""


async def main(options: argparse.Namespace) -> None:
    store = Store()
    listener = await asyncio.start_server(store.serve, f"{options.subnet}.1", STORE_PORT, backlog=1024)
    kind = Vmalert if "vmalert" in Path(options.kapacitord).name else Farad
    async with listener, deployed(options, kind) as deployment:
        assert isinstance(deployment, Farad)
        await deployment.load_rules()
        await asyncio.sleep(2 * options.interval)

        seconds = options.cycles * options.interval
        cpu_before, queries_before = sum(deployment.cpu_seconds()), store.queries
        await asyncio.sleep(seconds)
        emit(
            {
                "members": options.members,
                "groups": options.groups,
                "percent_of_core": round(100 * (sum(deployment.cpu_seconds()) - cpu_before) / seconds, 2),
                "resident_mb": deployment.memory_megabytes("VmRSS"),
                "anonymous_mb": deployment.memory_megabytes("RssAnon"),
                "queries": store.queries - queries_before,
                "queries_due": options.cycles * options.groups * (ALERTING_RULES + RECORDING_RULES),
            }
        )
        deployment.kill()


if __name__ == "__main__":
    parser = new_parser(__doc__)
    parser.add_argument("--groups", type=positive, default=1000, help="default: %(default)s")
    parser.add_argument("--interval", type=positive, default=15, metavar="SECONDS", help="default: %(default)s")
    parser.add_argument("--cycles", type=positive, default=4, help="intervals that are measured (default: %(default)s)")
    run(main(parser.parse_args()))
