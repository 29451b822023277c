"""Starts kapacitord processes on loopback addresses and calls their API."""

import base64
import contextlib
import hashlib
import http.client
import json
import os
import subprocess
import sys
import time
import uuid
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, TypeVar

REPOSITORY = Path(__file__).resolve().parents[2]
API = "/kapacitor/v1"
GOSSIP_PORT, RPC_PORT, HTTP_PORT = 19090, 19091, 19092
TIMEOUT_SECONDS = 120.0
POLL_SECONDS = 0.1

T = TypeVar("T")


class Failure(AssertionError):
    """A server did not behave as required."""


def current_binaries() -> Path:
    """The directory with the binaries under test."""
    target = REPOSITORY / os.environ.get("CARGO_TARGET_DIR", "target")
    return Path(os.environ.get("FARAD_BIN") or target / "debug").resolve()


def wait_until(what: str, condition: Callable[[], T | None], timeout: float = TIMEOUT_SECONDS) -> T:
    """Polls until `condition` returns a true value, and returns that value."""
    deadline = time.monotonic() + timeout
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise Failure(f"timed out after {timeout:.0f} s waiting until {what}")
        time.sleep(POLL_SECONDS)
    return result


def contents(directory: Path) -> dict[str, str]:
    """The hash of every file below a directory by relative path, to show that nothing has changed."""
    return {
        str(path.relative_to(directory)): hashlib.sha256(path.read_bytes()).hexdigest() if path.is_file() else ""
        for path in directory.rglob("*")
    }


def compile_library(source: Path, directory: Path) -> Path:
    """Compiles a C file into a library for LD_PRELOAD."""
    library = directory / f"{source.stem}.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-O1", "-o", library, source, "-ldl"], check=True)
    return library


class Clock:
    """A wall clock that can be set, shared by all processes that get its environment."""

    def __init__(self, directory: Path, now: int) -> None:
        library = compile_library(REPOSITORY / "cluster-tests/src/clock/offset.c", directory)
        self.file = directory / "clock"
        self.file.touch()
        self.environment = {"LD_PRELOAD": str(library), "FARAD_CLOCK_FILE": str(self.file), "FARAD_TEST_FAST_FORWARD": "1"}
        self.set(now)

    def set(self, now: int) -> None:
        """Jumps to a Unix time in seconds, from which the clock runs on."""
        # Written in place because the processes have the file mapped.
        with self.file.open("r+b") as file:
            file.write((now * 10**9 - time.time_ns()).to_bytes(8, sys.byteorder, signed=True))


@dataclass
class Response:
    """An HTTP response. Status 0 stands for a connection that failed."""

    status: int
    body: bytes
    headers: Mapping[str, str]

    def json(self) -> Any:
        return json.loads(self.body)


class Server:
    """One kapacitord with its data directory. It can be restarted, also with another build."""

    def __init__(self, root: Path, name: str, address: str, environment: Mapping[str, str]) -> None:
        self.root, self.name, self.address = root, name, address
        self.environment = dict(environment)
        self.data = root / name
        self.log = root / f"{name}.log"
        self.url = f"http://{address}:{HTTP_PORT}"
        self.credentials = ""
        self.process: subprocess.Popen[bytes] | None = None

    def spawn(self, binaries: Path, *arguments: str, **environment: str) -> "subprocess.Popen[bytes]":
        """Runs kapacitord with this server's settings. It inherits no configuration, proxy or cloud credentials."""
        config = self.root / "kapacitor.conf"
        config.touch()
        settings = {
            "PATH": os.defpath,
            "TZ": "UTC",
            "HOME": str(self.root),
            "KAPACITOR_CONFIG_PATH": config.name,
            # Relative, so that stored data has no path of the machine that wrote it.
            "KAPACITOR_DATA_DIR": self.name,
            "KAPACITOR_REPLAY_DIR": f"{self.name}-replay",
            "KAPACITOR_LOAD_ENABLED": "false",
            "KAPACITOR_LOGGING_LEVEL": "INFO",
            "KAPACITOR_HOSTNAME": self.address,
            "KAPACITOR_HTTP_BIND_ADDRESS": f"{self.address}:{HTTP_PORT}",
            "KAPACITOR_HTTP_LOG_ENABLED": "false",
            "KAPACITOR_INFLUXDB_0_ENABLED": "false",
            "KAPACITOR_REPORTING_ENABLED": "false",
            "KAPACITOR_STATS_ENABLED": "false",
        }
        with self.log.open("ab") as log:
            return subprocess.Popen(
                [binaries / "kapacitord", *arguments],
                cwd=self.root,
                env=settings | self.environment | environment,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def start(self, binaries: Path, **environment: str) -> None:
        self.process = self.spawn(binaries, **environment)

    def run(self, binaries: Path, *arguments: str, **environment: str) -> tuple[int, str]:
        """Runs a kapacitord that must exit by itself. Returns its exit status and output."""
        offset = self.log.stat().st_size if self.log.exists() else 0
        process = self.spawn(binaries, *arguments, **environment)
        try:
            status = process.wait(TIMEOUT_SECONDS)
        except subprocess.TimeoutExpired:
            raise Failure(f"kapacitord did not exit:\n{self.log_tail()}") from None
        finally:
            process.kill()
            process.wait()
        return status, self.log.read_bytes()[offset:].decode(errors="replace")

    def stop(self) -> None:
        """Sends SIGTERM and requires a clean exit."""
        process, self.process = self.process, None
        if process is None:
            return
        process.terminate()
        try:
            if status := process.wait(TIMEOUT_SECONDS):
                raise Failure(f"{self.name} exited with status {status} on SIGTERM:\n{self.log_tail()}")
        finally:
            process.kill()
            process.wait()

    def kill(self) -> None:
        process, self.process = self.process, None
        if process is not None:
            process.kill()
            process.wait()

    def storage_format(self) -> int:
        return int((self.data / "FORMAT").read_text().removeprefix("farad "))

    def log_tail(self) -> str:
        return "\n".join(line[:400] for line in self.log.read_text(errors="replace").splitlines()[-15:])

    def request(self, method: str, path: str, body: object = None, key: str = "", credentials: str = "") -> Response:
        """Makes one attempt. A body that is not a string is sent as JSON; `key` is the idempotency key."""
        process = self.process
        if process is not None and process.poll() is not None and process is self.process:
            raise Failure(f"{self.name} exited with status {process.returncode}:\n{self.log_tail()}")
        headers = {"Idempotency-Key": key} if key else {}
        if login := credentials or self.credentials:
            headers["Authorization"] = "Basic " + base64.b64encode(login.encode()).decode()
        text = body if body is None or isinstance(body, str) else json.dumps(body)
        connection = http.client.HTTPConnection(self.address, HTTP_PORT, timeout=TIMEOUT_SECONDS)
        try:
            connection.request(method, path, None if text is None else text.encode(), headers)
            response = connection.getresponse()
            return Response(response.status, response.read(), {k.lower(): v for k, v in response.getheaders()})
        except (OSError, http.client.HTTPException) as error:
            return Response(0, str(error).encode(), {})
        finally:
            connection.close()

    def call(self, method: str, path: str, body: object = None, key: str = "", prefix: str = API) -> Response:
        """Calls a path below `prefix`, retrying while the server is unavailable, and requires success."""

        def attempt() -> Response | None:
            response = self.request(method, prefix + path, body, key)
            return None if response.status in (0, 503) else response

        response = wait_until(f"{self.name} serves {method} {path}", attempt)
        if response.status >= 300:
            raise Failure(f"{method} {path}: {response.status} {response.body.decode(errors='replace')}")
        return response

    def write(self, lines: str) -> Response:
        return self.call("POST", "/write?db=telegraf&rp=autogen&precision=s", lines, key=uuid.uuid4().hex)

    def send_alerts(self, alerts: list[dict[str, Any]]) -> None:
        """Sends alerts as Prometheus does."""
        self.call("POST", "/alerts", alerts, prefix="/api/v2")

    def is_ready(self) -> bool:
        return self.request("GET", "/health").status == 200

    def is_healthy(self) -> bool:
        """Whether this server sees all members alive and a leader for every shard."""
        response = self.request("GET", f"{API}/cluster")
        if response.status != 200:
            return False
        status = response.json()
        return bool(
            status["healthy"]
            and all(member["status"] == "alive" for member in status["members"])
            and all(shard["group"]["leader"] for shard in status["shards"])
        )


@contextlib.contextmanager
def deployment(root: Path, subnet: str, members: int, environment: Mapping[str, str]) -> Iterator[list[Server]]:
    """A single server or a cluster at SUBNET.1 and up, not yet started. Kills what still runs on exit."""
    addresses = [f"{subnet}.{number + 1}" for number in range(members)]
    servers = [Server(root, f"member-{n + 1}", address, environment) for n, address in enumerate(addresses)]
    if members > 1:
        for server in servers:
            server.environment |= {
                "KAPACITOR_CLUSTER_ENABLED": "true",
                "KAPACITOR_CLUSTER_BOOTSTRAP_EXPECT": str(members),
                "KAPACITOR_CLUSTER_SHARED_SECRET": "the-upgrade-tests-use-this-secret-on-loopback-only",
                "KAPACITOR_CLUSTER_PEERS": ",".join(f"{address}:{GOSSIP_PORT}" for address in addresses),
                "KAPACITOR_CLUSTER_BIND_ADDRESS": f"{server.address}:{GOSSIP_PORT}",
                "KAPACITOR_RPC_BIND_ADDRESS": f"{server.address}:{RPC_PORT}",
            }
    try:
        yield servers
    finally:
        for server in servers:
            server.kill()


def wait_until_healthy(servers: list[Server]) -> None:
    for server in servers:
        wait_until(f"{server.name} is ready", server.is_ready)
    for server in servers:
        wait_until(f"{server.name} reports a healthy cluster", server.is_healthy)
