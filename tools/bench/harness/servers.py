"""Starts a Kapacitor-compatible server, or a Farad cluster, on loopback addresses and reads what it consumes."""

import argparse
import asyncio
import json
import os
import secrets
import socket
import subprocess
import tempfile
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

from .wire import Connection

HTTP_PORT, GOSSIP_PORT, RPC_PORT = 19392, 19393, 19394
API = "/kapacitor/v1"
WRITE = "/write?db=telegraf&rp=autogen"
POLL_INTERVAL = 0.05

# Only sections that Kapacitor has too.
CONFIGURATION = """\
hostname = "{address}"
data_dir = "{data}"
[http]
bind-address = "{address}:{port}"
log-enabled = false
[logging]
level = "ERROR"
[storage]
boltdb = "{data}/kapacitor.db"
[replay]
dir = "{data}/replay"
[task]
dir = "{data}/tasks"
[reporting]
enabled = false
[stats]
enabled = false
[[influxdb]]
enabled = false
"""


class Failure(Exception):
    """The run has no valid result."""


class Deployment:
    """The server processes of one run."""

    def __init__(self, options: argparse.Namespace, directory: Path) -> None:
        self.binary: str = options.kapacitord
        self.settings: dict[str, str] = dict(options.set)
        self.addresses = [f"{options.subnet}.{number + 1}" for number in range(options.members)]
        self.directory = directory
        self.secret = secrets.token_hex(24)
        self.processes: list[subprocess.Popen[bytes]] = []
        self.connections: list[Connection] = []
        self.control = self.connect()

    def connect(self, number: int = 0) -> Connection:
        """A new connection. Consecutive numbers go to the members in turn."""
        self.connections.append(Connection(self.addresses[number % len(self.addresses)], HTTP_PORT))
        return self.connections[-1]

    def environment(self, address: str) -> dict[str, str]:
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("KAPACITOR_")}
        cluster = {
            "KAPACITOR_CLUSTER_ENABLED": "true",
            "KAPACITOR_CLUSTER_SHARED_SECRET": self.secret,
            "KAPACITOR_CLUSTER_BOOTSTRAP_EXPECT": str(len(self.addresses)),
            "KAPACITOR_CLUSTER_PEERS": ",".join(f"{peer}:{GOSSIP_PORT}" for peer in self.addresses),
            "KAPACITOR_CLUSTER_BIND_ADDRESS": f"{address}:{GOSSIP_PORT}",
            "KAPACITOR_RPC_BIND_ADDRESS": f"{address}:{RPC_PORT}",
        }
        return inherited | {"HOME": str(self.directory)} | (cluster if len(self.addresses) > 1 else {}) | self.settings

    def start(self) -> None:
        for address in self.addresses:
            configuration = self.directory / f"{address}.conf"
            configuration.write_text(CONFIGURATION.format(address=address, port=HTTP_PORT, data=self.directory / address))
            self.spawn(address, [self.binary, "-config", str(configuration)], self.environment(address))

    def spawn(self, address: str, command: list[str], environment: dict[str, str]) -> None:
        # The load must never reach a server that was there before.
        try:
            socket.create_server((address, HTTP_PORT)).close()
        except OSError as error:
            raise Failure(f"cannot use {address}:{HTTP_PORT}; choose another --subnet: {error}") from error
        with (self.directory / f"{address}.log").open("ab") as log:
            self.processes.append(subprocess.Popen(command, env=environment, stdout=log, stderr=log))

    def kill(self) -> None:
        for connection in self.connections:
            connection.close()
        for process in self.processes:
            process.kill()
        for process in self.processes:
            process.wait()
        self.processes = []

    def check_alive(self) -> None:
        for address, process in zip(self.addresses, self.processes, strict=True):
            if process.poll() is not None:
                log = (self.directory / f"{address}.log").read_text(errors="replace")
                raise Failure(f"the server at {address} exited with status {process.returncode}:\n{log[-2000:]}")

    async def pause(self) -> None:
        """One step of a polling loop. The time limit of the run bounds all such loops."""
        self.check_alive()
        await asyncio.sleep(POLL_INTERVAL)

    async def wait_until(self, condition: Callable[[], bool], seconds: float = float("inf")) -> None:
        """Returns when the condition holds or the time has passed."""
        deadline = time.monotonic() + seconds
        while not condition() and time.monotonic() < deadline:
            await self.pause()

    async def wait_until_ready(self) -> None:
        """Waits for every member and, in a cluster, until each shard has its replicas and its preferred leader."""
        for number in range(len(self.addresses)):
            connection = self.connect(number)
            while (await connection.request("GET", f"{API}/ping"))[0] != 204:
                await self.pause()
        while len(self.addresses) > 1:
            status, body = await self.control.request("GET", f"{API}/cluster")
            if status == 200 and is_balanced(json.loads(body), len(self.addresses)):
                return
            await self.pause()

    async def call(
        self, method: str, path: str, body: bytes = b"", connection: Connection | None = None, headers: str = ""
    ) -> bytes:
        """Sends a request that must succeed."""
        status, response = await (connection or self.control).request(method, path, body, headers)
        if not 200 <= status < 300:
            self.check_alive()
            raise Failure(f"{method} {path}: status {status}: {response[:500].decode(errors='replace')}")
        return response

    async def write_with_retries(self, body: bytes) -> None:
        """Repeats a write while the server is starting or overloaded."""
        while True:
            status, response = await self.control.request("POST", WRITE, body)
            if status == 204:
                return
            if status not in (0, 429) and status < 500:
                raise Failure(f"a write was rejected with status {status}: {response[:500].decode(errors='replace')}")
            await self.pause()

    async def define(self, scripts: dict[str, str]) -> None:
        for name, script in scripts.items():
            dbrps = [{"db": "telegraf", "rp": "autogen"}]
            task = {"id": name, "type": "stream", "dbrps": dbrps, "script": script, "status": "enabled"}
            await self.call("POST", f"{API}/tasks", json.dumps(task).encode())

    def cpu_seconds(self) -> list[float]:
        """User and system time of each process."""
        self.check_alive()
        stats = (Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split() for process in self.processes)
        return [(int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK") for fields in stats]

    def memory_megabytes(self, field: str) -> int:
        """The sum of VmRSS (resident), RssAnon (resident, without files) or VmHWM (peak resident) over all processes."""
        self.check_alive()
        statuses = (Path(f"/proc/{process.pid}/status").read_text() for process in self.processes)
        return sum(int(status.partition(f"{field}:")[2].split()[0]) for status in statuses) // 1024

    def disk_bytes_written(self) -> int:
        """The sum over all processes. It is zero if TMPDIR is on a tmpfs."""
        self.check_alive()
        counters = (Path(f"/proc/{process.pid}/io").read_text() for process in self.processes)
        return sum(int(text.partition("\nwrite_bytes:")[2].split()[0]) for text in counters)

    def disk_megabytes(self) -> int:
        # du fails when a file disappears under it, and still prints the total.
        return int(subprocess.run(["du", "-sm", self.directory], capture_output=True, check=False).stdout.split()[0])


def is_balanced(cluster: dict[str, Any], members: int) -> bool:
    replicas = min(members, cluster["replication-factor"])
    alive = sum(member["status"] == "alive" for member in cluster["members"])
    placed = [
        len(shard["group"]["voters"]) == replicas and shard["group"]["leader"] == shard["preferred-leader"]
        for shard in cluster["shards"]
    ]
    return alive == members and bool(placed) and all(placed)


@asynccontextmanager
async def deployed(options: argparse.Namespace, kind: type[Deployment] = Deployment) -> AsyncIterator[Deployment]:
    """Fresh servers for one run, which ends at the time limit."""
    with tempfile.TemporaryDirectory(prefix="farad-bench-") as directory:
        deployment = kind(options, Path(directory))
        try:
            async with asyncio.timeout(options.time_limit):
                deployment.start()
                await deployment.wait_until_ready()
                yield deployment
        except TimeoutError:
            raise Failure(f"the run exceeded --time-limit {options.time_limit}") from None
        finally:
            deployment.kill()
