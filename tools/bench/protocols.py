#!/usr/bin/env python3
"""Prometheus remote write and OTLP/HTTP: the same samples and one threshold rule in Farad, Prometheus and VictoriaMetrics.

A host has 50 series like those of the node exporter, and a request has 2,000 samples. One round of samples creates the
series; the others follow at a fixed rate. Only the last sample crosses the threshold. Snappy bodies are literal blocks,
and OTLP is not compressed. The work differs: Farad evaluates the rule for each sample that it selects, while the peers
store all samples and evaluate the rule at an interval. prometheus, victoria-metrics and vmalert are found in PATH.

Prints one JSON object for each run. CPU and memory are the sums over all server processes, including vmalert.
  us_cpu_per_new_series  for the first round and the pause after it
  us_cpu_per_sample      for the other rounds, until the alert has arrived; the queries that count samples come later
  unsupported            instead of figures, the response of a peer that lacks the protocol
The exit status is 1 if the server's count of samples or its alerts differ from what was sent.
"""

import argparse
import asyncio
import json
import random
import re
import struct
import time
from collections.abc import Iterable
from typing import Any
from urllib.parse import quote

from harness.command import emit, new_parser, positive, run
from harness.servers import API, HTTP_PORT, Deployment, Failure, deployed
from harness.wire import read_message

HOSTS_PER_REQUEST = 40
CONNECTIONS = 4
SETTLE_SECONDS = 2
LATE_SECONDS = 30
THRESHOLD, PLANTED = 50.0, 99.0
WATCHED = "node_load1"
# Metric name -> the labels of each of its series. Names that end in _total are counters.
METRICS: dict[str, list[dict[str, str]]] = {
    "node_cpu_seconds_total": [{"cpu": str(n), "mode": m} for n in range(4) for m in ("idle", "iowait", "system", "user")],
    **{f"node_disk_{name}_total": [{"device": f"nvme{n}n1"} for n in range(3)]
       for name in ("io_time_seconds", "read_bytes", "written_bytes")},
    **{f"node_network_{name}_total": [{"device": f"eth{n}"} for n in range(3)]
       for name in ("receive_bytes", "receive_packets", "transmit_bytes")},
    **{f"node_filesystem_{name}": [{"device": f"/dev/nvme{n}n1", "fstype": "ext4", "mountpoint": f"/d{n}"} for n in range(4)]
       for name in ("avail_bytes", "files_free")},
    **{f"node_memory_{name}_bytes": [{}] for name in ("Buffers", "Cached", "MemAvailable", "MemFree", "SwapFree")},
    **{f"node_load{minutes}": [{}] for minutes in (15, 5, 1)},
}
SERIES_PER_HOST = sum(map(len, METRICS.values()))
PROTOBUF = "Content-Type: application/x-protobuf\r\n"
SNAPPY = "Content-Encoding: snappy\r\nX-Prometheus-Remote-Write-Version: 0.1.0\r\n"
HEADERS = {"remote-write": PROTOBUF + SNAPPY, "otlp": PROTOBUF}
PATHS = {
    "farad": {"remote-write": "/api/v1/prom/write?db=telegraf&rp=autogen", "otlp": "/v1/metrics?db=telegraf&rp=autogen"},
    "prometheus": {"remote-write": "/api/v1/write", "otlp": "/api/v1/otlp/v1/metrics"},
    "victoria-metrics": {"remote-write": "/api/v1/write", "otlp": "/opentelemetry/api/v1/push"},
}


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def field(number: int, content: bytes) -> bytes:
    return varint(number << 3 | 2) + varint(len(content)) + content


def series_template(labels: dict[str, str], second: int) -> bytes:
    pairs = b"".join(field(1, field(1, name.encode()) + field(2, value.encode())) for name, value in sorted(labels.items()))
    return field(1, pairs + field(2, b"\x09<value >\x10" + varint(second * 1000)))


def attributes(number: int, labels: dict[str, str]) -> bytes:
    return b"".join(field(number, field(1, name.encode()) + field(2, field(1, value.encode()))) for name, value in labels.items())


def metric_template(name: str, second: int) -> bytes:
    sample = b"\x19" + struct.pack("<Q", second * 10**9) + b"\x21<value >"
    points = b"".join(field(1, sample + attributes(7, labels)) for labels in METRICS[name])
    cumulative_and_monotonic = b"\x10\x02\x18\x01"
    data = field(7, points + cumulative_and_monotonic) if name.endswith("_total") else field(5, points)
    return field(2, field(1, name.encode()) + data)


def host_template(protocol: str, second: int) -> bytes:
    """One host's part of a request. `<host   >` and `<value >` are as long as what replaces them."""
    job, instance = "node", "<host   >.example.com:9100"
    if protocol == "otlp":
        resource = attributes(1, {"service.name": job, "service.instance.id": instance})
        return field(1, field(1, resource) + field(2, b"".join(metric_template(name, second) for name in METRICS)))
    target = {"job": job, "instance": instance}
    return b"".join(series_template({"__name__": name} | target | labels, second) for name in METRICS for labels in METRICS[name])


def encoded_rounds(protocol: str, hosts: int, rounds: int) -> list[list[bytes]]:
    """The bodies of each round. Their timestamps are a second apart and end now."""
    noise, first_second = random.Random(0).random, int(time.time()) - rounds
    names = [name for name in METRICS for _ in METRICS[name]]
    result = []
    for number in range(rounds):
        template, parts = host_template(protocol, first_second + number), []
        for host in range(hosts):
            values = [int((number + noise()) * 1e4) if name.endswith("_total") else int(noise() * 4000) / 100 for name in names]
            if (number, host) == (rounds - 1, hosts - 1):
                values[names.index(WATCHED)] = PLANTED
            *pieces, tail = template.replace(b"<host   >", b"host%05d" % host).split(b"<value >")
            parts.append(b"".join(piece + struct.pack("<d", value) for piece, value in zip(pieces, values, strict=True)) + tail)
        bodies = [b"".join(parts[n:n + HOSTS_PER_REQUEST]) for n in range(0, hosts, HOSTS_PER_REQUEST)]
        if protocol == "remote-write":
            bodies = [varint(len(body)) + b"\xfc" + struct.pack("<I", len(body) - 1) + body for body in bodies]
        result.append(bodies)
    return result


def peer(server: str, receiver: str, interval: int) -> type[Deployment]:
    """Prometheus, or VictoriaMetrics with vmalert. `receiver` takes the place of Alertmanager."""

    class Peer(Deployment):
        def start(self) -> None:
            first, rules, data = self.addresses[0], self.directory / "rules.yml", self.directory / "data"
            listen, rule = f"{first}:{HTTP_PORT}", {"alert": "load", "expr": f"{WATCHED} > {THRESHOLD}"}
            rules.write_text(json.dumps({"groups": [{"name": "load", "interval": f"{interval}s", "rules": [rule]}]}))
            if server == "prometheus":
                alerting = {"alertmanagers": [{"static_configs": [{"targets": [receiver]}]}]}
                configuration = self.directory / "prometheus.yml"
                configuration.write_text(json.dumps({"rule_files": [str(rules)], "alerting": alerting}))
                self.addresses = [first]
                commands = [[server, f"--config.file={configuration}", f"--storage.tsdb.path={data}",
                             f"--web.listen-address={listen}", "--web.enable-remote-write-receiver",
                             "--enable-feature=otlp-write-receiver"]]
            else:
                self.addresses = [first, first.removesuffix("1") + "2"]
                # By default, queries do not see the samples of the last 30 seconds.
                commands = [[server, f"-storageDataPath={data}", f"-httpListenAddr={listen}", "-search.latencyOffset=1s"],
                            ["vmalert", f"-rule={rules}", f"-datasource.url=http://{listen}", f"-notifier.url=http://{receiver}",
                             f"-httpListenAddr={self.addresses[1]}:{HTTP_PORT}"]]
            for address, command in zip(self.addresses, commands, strict=True):
                self.spawn(address, command, self.environment(address))

        async def wait_until_ready(self) -> None:
            for connection in map(self.connect, range(len(self.addresses))):
                while (await connection.request("GET", "/-/ready" if server == "prometheus" else "/health"))[0] != 200:
                    await self.pause()
            # Prometheus drops alerts until it has discovered the receiver.
            while server == "prometheus" and receiver.encode() not in await self.call("GET", "/api/v1/alertmanagers"):
                await self.pause()

    return Peer


async def samples_accepted(deployment: Deployment, server: str) -> int:
    """Farad's count of the points that it received, or the number of samples that queries find in a peer."""
    if server == "farad":
        statistics = json.loads(await deployment.call("GET", f"{API}/debug/vars"))["kapacitor"].values()
        return sum(item["values"]["points_received"] for item in statistics if item["name"] == "ingress")
    queries = [f"/api/v1/query?nocache=1&query={quote(f'sum(count_over_time({name}[1h]))')}" for name in METRICS]
    responses = [json.loads(await deployment.call("GET", query)) for query in queries]
    return sum(int(row["value"][1]) for response in responses for row in response["data"]["result"])


async def send(deployment: Deployment, path: str, headers: str, rounds: list[list[bytes]], round_seconds: float) -> None:
    """A series always uses the same connection, so that its samples stay in order."""
    began, requests = time.monotonic(), len(rounds[0])

    async def shard(indexes: Iterable[int]) -> None:
        connection = deployment.connect(0)
        for number, bodies in enumerate(rounds):
            for index in indexes:
                await asyncio.sleep(began + (number + index / requests) * round_seconds - time.monotonic())
                status, response = await connection.request("POST", path, bodies[index], headers)
                if not 200 <= status < 300:
                    deployment.check_alive()
                    raise Failure(f"POST {path}: status {status}: {response[:500].decode(errors='replace')}")

    await asyncio.gather(*(shard(range(first, requests, CONNECTIONS)) for first in range(CONNECTIONS)))


async def measure(options: argparse.Namespace, server: str, protocol: str) -> dict[str, Any]:
    path, headers, series = PATHS[server][protocol], HEADERS[protocol], options.hosts * SERIES_PER_HOST
    round_seconds = series / options.samples_per_second
    rounds = max(1, round(options.seconds / round_seconds))
    alerts: set[str] = set()

    async def receive(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        alerts.update(re.findall(r"host\d{5}", (await read_message(reader))[1].decode()))
        writer.write(b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")
        writer.close()

    listener = await asyncio.start_server(receive, "127.0.0.1", 0)
    receiver = f"127.0.0.1:{listener.sockets[0].getsockname()[1]}"
    kind = Deployment if server == "farad" else peer(server, receiver, options.rule_interval)
    async with listener, deployed(options, kind) as deployment:
        if server == "farad":
            value = "gauge" if protocol == "otlp" else "value"
            alert = f"""|alert().stateChangesOnly().crit(lambda: "{value}" > {THRESHOLD}).post('http://{receiver}/')"""
            await deployment.define({"load": f"stream|from().measurement('{WATCHED}').groupBy(*){alert}"})
        else:
            status, response = await deployment.control.request("POST", path, b"", headers)
            if status == 404 or b"unsupported path" in response:
                return {"unsupported": f"POST {path}: status {status}: {response.decode().strip()}"}
        first, *others = encoded_rounds(protocol, options.hosts, 1 + rounds)
        cpu_idle = sum(deployment.cpu_seconds())
        await send(deployment, path, headers, [first], round_seconds)
        await asyncio.sleep(SETTLE_SECONDS)
        began, cpu_before = time.monotonic(), sum(deployment.cpu_seconds())
        await send(deployment, path, headers, others, round_seconds)
        send_seconds = time.monotonic() - began
        await asyncio.sleep(SETTLE_SECONDS)
        await deployment.wait_until(lambda: bool(alerts), LATE_SECONDS + 2 * options.rule_interval)
        return {
            "us_cpu_per_sample": round((sum(deployment.cpu_seconds()) - cpu_before) * 1e6 / (series * rounds), 2),
            "us_cpu_per_new_series": round((cpu_before - cpu_idle) * 1e6 / series, 2),
            "peak_mb": deployment.memory_megabytes("VmHWM"),
            "send_s": round(send_seconds, 1),
            "samples_sent": series * (1 + rounds),
            "samples_accepted": await samples_accepted(deployment, server),
            "alerts": sorted(alerts),
        }


async def main(options: argparse.Namespace) -> None:
    if options.members > 1 or options.hosts > 100_000:
        raise Failure("this benchmark is for one member and at most 100,000 hosts")
    planted = [f"host{options.hosts - 1:05}"]
    for protocol in options.protocols:
        for server in options.servers:
            result = await measure(options, server, protocol)
            emit({"server": server, "protocol": protocol} | result)
            if "unsupported" in result:
                continue
            if result["samples_accepted"] != result["samples_sent"] or result["alerts"] != planted:
                raise Failure(f"{server} must accept every sample and alert on exactly {planted[0]}")


if __name__ == "__main__":
    parser = new_parser(__doc__)
    add = parser.add_argument
    add("--servers", nargs="+", choices=PATHS, default=list(PATHS), help="default: all")
    add("--protocols", nargs="+", choices=HEADERS, default=list(HEADERS), help="default: all")
    add("--hosts", type=positive, default=1000, help="default: %(default)s")
    add("--samples-per-second", type=positive, default=100_000, help="default: %(default)s")
    add("--seconds", type=positive, default=15, help="default: %(default)s")
    add("--rule-interval", type=positive, default=5, metavar="SECONDS", help="of the peers (default: %(default)s)")
    run(main(parser.parse_args()))
