"""During a rolling upgrade from version 5, only the connections of old members are in clear text, and afterwards none is.

Each member advertises a proxy, which records its connections.
"""

import contextlib
import socket
import subprocess
import tempfile
import threading
import unittest
from dataclasses import dataclass
from pathlib import Path

from releases import build, releases
from servers import API, RPC_PORT, current_binaries, deployment, wait_until, wait_until_healthy

PROXY_PORT = RPC_PORT + 100
TLS_HANDSHAKE = b"\x16"


@dataclass
class Connection:
    ends: frozenset[str]
    is_encrypted: bool
    is_open: bool = True


class Proxy:
    """Forwards connections to a member's RPC port, and adds them to `connections`."""

    def __init__(self, address, connections):
        self.address, self.connections = address, connections
        self.listener = socket.create_server((address, PROXY_PORT))
        threading.Thread(target=self.accept, daemon=True).start()

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                near, (dialer, _) = self.listener.accept()
                threading.Thread(target=self.forward, args=(near, dialer), daemon=True).start()

    def forward(self, near, dialer):
        with contextlib.suppress(OSError), near, socket.create_connection((self.address, RPC_PORT)) as far:
            if first := near.recv(1, socket.MSG_PEEK):
                connection = Connection(frozenset([dialer, self.address]), first == TLS_HANDSHAKE)
                self.connections.append(connection)
                responses = threading.Thread(target=copy, args=(far, near), daemon=True)
                responses.start()
                copy(near, far)
                responses.join()
                connection.is_open = False


def copy(source, target):
    with contextlib.suppress(OSError):
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while data := source.recv(65536):
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)


class Encryption(unittest.TestCase):
    def setUp(self):
        self.old = build(releases()[-1])
        self.new = current_binaries()
        root = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="farad-encryption-")))
        servers = self.enterContext(deployment(root, "127.77.46", 4, {"KAPACITOR_CLUSTER_SHARDS": "1"}))
        *self.members, self.newcomer = servers
        self.connections = []
        self.builds = {}
        for server in servers:
            self.addCleanup(Proxy(server.address, self.connections).close)
            server.environment["KAPACITOR_RPC_ADVERTISE_ADDRESS"] = f"{server.address}:{PROXY_PORT}"
            server.environment["KAPACITOR_CLUSTER_BOOTSTRAP_EXPECT"] = "3"

    def restart(self, binaries, servers):
        for server in servers:
            server.stop()
            server.start(binaries)
            self.builds[server.address] = binaries
        self.wait_for_connections()

    def wait_for_connections(self):
        """Waits until each pair of members is connected, and in clear text only if one of them has the old build."""
        pairs = {frozenset([first, second]) for first in self.builds for second in self.builds if first != second}
        expected = {(pair, all(self.builds[end] == self.new for end in pair)) for pair in pairs}
        wait_until_healthy(self.members)
        wait_until(
            f"the open connections are {expected}",
            lambda: {(each.ends, each.is_encrypted) for each in self.connections if each.is_open} == expected,
        )

    def add_newcomer(self, binaries, through):
        """Adds a server that has no peers, so that neither side knows the other's version."""
        del self.newcomer.environment["KAPACITOR_CLUSTER_PEERS"]
        self.newcomer.start(binaries, KAPACITOR_CLUSTER_BOOTSTRAP_EXPECT="0")
        wait_until("the newcomer responds", lambda: self.newcomer.request("GET", f"{API}/ping").status)
        address = f"{self.newcomer.address}:{PROXY_PORT}"
        command = [self.new / "kapacitorctl", "-url", through.url, "member", "add", address]
        added = subprocess.run(command, env={}, capture_output=True, text=True, check=False)
        self.assertEqual(added.returncode, 0, added.stderr)
        self.members.append(self.newcomer)
        self.builds[self.newcomer.address] = binaries
        self.wait_for_connections()

    def test_a_new_cluster_sends_no_clear_text(self):
        self.restart(self.new, self.members)
        self.add_newcomer(self.new, through=self.members[0])
        self.assertEqual([each for each in self.connections if not each.is_encrypted], [])

    def test_a_rolling_upgrade_with_a_rollback_ends_encrypted(self):
        first, second, third = self.members
        self.restart(self.old, self.members)
        self.restart(self.new, [first])
        self.restart(self.new, [second])
        self.restart(self.old, [first])
        self.restart(self.new, [third])
        self.restart(self.new, [first])
        wait_until("the version has risen", lambda: all(server.storage_format() == 6 for server in self.members))

        self.newcomer.start(self.old)
        wait_until(
            "an old server learns why it cannot join",
            lambda: "accepts only encrypted connections" in self.newcomer.log.read_text(),
        )
        self.newcomer.kill()
        self.wait_for_connections()

    def test_an_old_member_adds_a_new_server(self):
        self.restart(self.old, self.members)
        self.add_newcomer(self.new, through=self.members[0])

    def test_a_new_member_adds_an_old_server(self):
        self.restart(self.old, self.members)
        self.restart(self.new, self.members[:1])
        self.add_newcomer(self.old, through=self.members[0])


if __name__ == "__main__":
    unittest.main()
