"""Three members with default settings, each in its own network namespace, behind HAProxy with the shipped file."""

import http.client
import json
import secrets
import socket
import socketserver
import struct
import threading
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from . import network
from .control_plane import NODE_ADDRESS
from .processes import run, start, temporary_directory, wait
from .programs import DEPLOY, system_program
from .sandbox import BRIDGE, Sandbox

API = "/kapacitor/v1"
PORT = 9092
WRITE = "/write?db=telegraf&rp=autogen"
TELEGRAF = {"User-Agent": "Telegraf/1.32.0 Go/1.23.1"}
PROXY_FILE = DEPLOY / "compose/haproxy.cfg"
DOCKER_DNS = "127.0.0.11", 53
ADDRESSES = {f"kapacitor-{number}": f"10.244.1.{number}" for number in (1, 2, 3)}


@dataclass(frozen=True)
class Response:
    """Status 0 stands for a connection that failed or timed out."""

    status: int
    body: str
    is_isolated: bool = False


class Endpoint:
    """The HTTP API of a member or of the proxy."""

    def __init__(self, address: str) -> None:
        self.address = address

    def request(
        self, method: str, path: str, body: object = None, timeout: float = 60, headers: Mapping[str, str] | None = None
    ) -> Response:
        """Makes one attempt. A body that is not a string is sent as JSON."""
        headers = dict(headers or {})
        if body is not None and not isinstance(body, str):
            body = json.dumps(body)
            headers["Content-Type"] = "application/json"

        connection = http.client.HTTPConnection(self.address, PORT, timeout=timeout)
        try:
            connection.request(method, path, body, headers)
            response = connection.getresponse()
            return Response(response.status, response.read().decode(), "X-Farad-Alone" in response.headers)
        except (OSError, http.client.HTTPException) as error:
            return Response(0, repr(error))
        finally:
            connection.close()

    def call(self, method: str, path: str, body: object = None) -> Any:
        """Calls the API, retrying while it is unavailable, and requires success."""

        def attempt() -> Response | None:
            response = self.request(method, API + path, body)
            return None if response.status in (0, 502, 503, 504) else response

        response = wait(f"response to {method} {path}", attempt)
        assert response.status < 300, f"{method} {path}: {response}"
        return json.loads(response.body or "null")

    def define(self, task: str, script: str) -> None:
        dbrps = [{"db": "telegraf", "rp": "autogen"}]
        self.call("POST", "/tasks", {"id": task, "type": "stream", "dbrps": dbrps, "script": script, "status": "enabled"})


class Member(Endpoint):
    def __init__(self, stack: ExitStack, root: Path, name: str, secret: str) -> None:
        super().__init__(ADDRESSES[name])
        self.name = name
        self.log = root / f"{name}.log"
        self.sandbox = Sandbox(stack, root / name, name, self.address, {"/etc/hosts": root / "hosts"}, user=0)
        self.variables = {
            "KAPACITOR_CLUSTER_ENABLED": "true",
            "KAPACITOR_CLUSTER_PEERS": ",".join(f"{peer}:9090" for peer in ADDRESSES),
            "KAPACITOR_CLUSTER_BOOTSTRAP_EXPECT": str(len(ADDRESSES)),
            "KAPACITOR_CLUSTER_SHARED_SECRET": secret,
            "KAPACITOR_HTTP_LOG_ENABLED": "false",
            "KAPACITOR_INFLUXDB_0_ENABLED": "false",
            "KAPACITOR_REPORTING_ENABLED": "false",
        }

        self.start()
        stack.callback(self.kill)

    def start(self) -> None:
        with self.log.open("a") as log:
            self.process = self.sandbox.start(["/entrypoint.sh", "kapacitord"], self.variables, log)

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait(120)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def is_isolated(self) -> bool:
        return self.request("GET", "/health").is_isolated

    def is_healthy(self) -> bool:
        ready = self.request("GET", "/ready")
        return ready.status == 200 and not ready.is_isolated and self.call("GET", "/cluster")["healthy"]

    @contextmanager
    def dropping(self, condition: str) -> Iterator[None]:
        """Drops the incoming packets that match a condition of nft."""
        nft = [*self.sandbox.enter, system_program("nft")]
        run([*nft, f"table ip fault {{ chain input {{ type filter hook input priority 0; {condition} drop; }}; }}"])
        try:
            yield
        finally:
            run([*nft, "delete table ip fault"])


class NameHandler(socketserver.DatagramRequestHandler):
    """Stands in for Docker's DNS server, so that the proxy's file needs no change."""

    def handle(self) -> None:
        query = self.rfile.read()
        # A header of 12 bytes, then a name of one label, its terminator, the type and the class.
        name = query[13 : 13 + query[12]].decode()
        question = query[12 : 18 + len(name)]

        answer = b""
        if name in ADDRESSES and question.endswith(b"\0\1\0\1"):
            # A pointer to the name, type A, class IN, the TTL and the length of the address.
            answer = struct.pack("!HHHIH", 0xC00C, 1, 1, 600, 4) + socket.inet_aton(ADDRESSES[name])

        header = query[:2] + struct.pack("!5H", 0x8180, 1, 1 if answer else 0, 0, 0)
        self.wfile.write(header + question + answer)


def serve(stack: ExitStack, server: socketserver.BaseServer) -> None:
    stack.enter_context(server)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    stack.callback(server.shutdown)


class ProxiedCluster:
    def __init__(self, stack: ExitStack) -> None:
        haproxy = system_program("haproxy")
        system_program("nft")
        network.isolate()
        network.ip(f"link add {BRIDGE} address 02:00:00:00:00:01 up type bridge", f"address add {NODE_ADDRESS}/16 dev {BRIDGE}")
        stack.callback(network.ip, f"link delete {BRIDGE}")

        self.root = temporary_directory(stack)
        (self.root / "hosts").write_text("".join(f"{address} {name}\n" for name, address in ADDRESSES.items()))
        secret = secrets.token_hex(32)
        self.members = [Member(stack, self.root, name, secret) for name in ADDRESSES]

        serve(stack, socketserver.UDPServer(DOCKER_DNS, NameHandler))
        start(stack, [haproxy, "-db", "-f", PROXY_FILE], self.root / "proxy.log")
        self.proxy = Endpoint(NODE_ADDRESS)
        self.wait_until_healthy()

    def wait_until_healthy(self) -> None:
        for member in self.members:
            wait(f"healthy cluster at {member.name}", member.is_healthy, self.logs)
        wait("proxy that uses all members", lambda: len(self.ids_behind_proxy()) == len(self.members), self.logs)

    def ids_behind_proxy(self) -> set[str]:
        responses = [self.proxy.request("GET", f"{API}/cluster") for _ in self.members]
        return {json.loads(response.body)["member-id"] for response in responses if response.status == 200}

    def logs(self) -> str:
        lines = [f"{log.stem}: {line}" for log in sorted(self.root.glob("*.log")) for line in log.read_text().splitlines()[-15:]]
        return "\n".join(lines)

    @contextmanager
    def partition(self, member: Member) -> Iterator[None]:
        """Cuts a member off from its peers. The proxy and the receivers still reach it."""
        peers = [peer for peer in self.members if peer is not member]
        with ExitStack() as stack:
            stack.enter_context(member.dropping(f"ip saddr {{ {', '.join(peer.address for peer in peers)} }}"))
            for peer in peers:
                stack.enter_context(peer.dropping(f"ip saddr {member.address}"))
            yield

    @contextmanager
    def unplug(self, member: Member) -> Iterator[None]:
        """Cuts a member off from everything."""
        network.ip(f"link set {member.sandbox.link} nomaster")
        try:
            yield
        finally:
            network.ip(f"link set {member.sandbox.link} master {BRIDGE}")
