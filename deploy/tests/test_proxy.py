"""deploy/compose/haproxy.cfg in a real HAProxy, in front of three members."""

import signal
import socket
import threading
import time
import unittest
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager

from harness.processes import wait
from harness.proxied import PORT, TELEGRAF, WRITE, Member, ProxiedCluster, Response

CLIENTS = TELEGRAF, {"User-Agent": "curl/8.5.0"}


def point(value: int = 1) -> str:
    return f"requests count={value} {time.time_ns()}"


class Proxy(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = ProxiedCluster(self.enterContext(ExitStack()))
        self.proxy = self.cluster.proxy
        self.proxy.define("sum", "stream|from().measurement('requests')|cumulativeSum('count')|httpOut('sum')")

    def total(self) -> int:
        """The sum of all points. A large last point shows that the earlier ones are processed."""
        marker = 1_000_000
        self.proxy.call("POST", WRITE, point(marker))

        def with_marker() -> int | None:
            series = self.proxy.call("GET", "/tasks/sum/sum")["series"]
            value = series[0]["values"][0][1] if series else 0
            return value if value >= marker else None

        return wait("sum with the last point", with_marker) - marker

    def leader(self) -> Member:
        leader = wait("leader", lambda: self.proxy.call("GET", "/cluster")["control"]["leader"])
        return next(member for member in self.cluster.members if member.call("GET", "/cluster")["member-id"] == leader)

    def write_to_all(self) -> list[Response]:
        """One round of the balancer for each kind of client."""
        return [self.proxy.request("POST", WRITE, point(), headers=client) for client in CLIENTS for _ in self.cluster.members]

    @contextmanager
    def writing(self) -> Iterator[list[Response]]:
        """Writes continuously without retries, and collects the responses."""
        responses: list[Response] = []
        done = threading.Event()

        def write() -> None:
            while not done.wait(0.1):
                responses.extend(self.write_to_all())

        with ThreadPoolExecutor() as pool:
            pool.submit(write)
            try:
                yield responses
            finally:
                done.set()

    def begin_write(self, client: dict[str, str]) -> socket.socket:
        """Sends a write without its last byte, a newline, so that it stays in flight."""
        body = point()
        headers = f"Host: farad\r\nUser-Agent: {client['User-Agent']}\r\nContent-Length: {len(body) + 1}"
        connection = self.enterContext(socket.create_connection((self.proxy.address, PORT), timeout=60))
        connection.sendall(f"POST {WRITE} HTTP/1.1\r\n{headers}\r\n\r\n{body}".encode())
        return connection

    def test_leader_that_is_cut_off_loses_its_connections_and_the_others_keep_theirs(self) -> None:
        leader = self.leader()
        connections = [self.begin_write(client) for client in CLIENTS for _ in self.cluster.members]

        def succeeds(connection: socket.socket) -> bool:
            try:
                connection.sendall(b"\n")
                return connection.recv(1024).startswith(b"HTTP/1.1 204")
            except ConnectionError:
                return False

        with self.cluster.partition(leader):
            wait("isolation", leader.is_isolated)
            self.assertEqual(sum(map(succeeds, connections)), 2 * len(CLIENTS), self.cluster.logs())

            # The proxy must not take the member back now that its /health passes again.
            with self.writing() as responses:
                wait("writes during several checks", lambda: len(responses) >= 200)
            self.assertEqual(set(responses), {Response(204, "")})

        self.cluster.wait_until_healthy()

    def test_last_survivor_stays_reachable(self) -> None:
        for member in self.cluster.members[1:]:
            member.kill()

        def responds_in_isolation() -> bool:
            responses = [self.proxy.request("GET", "/-/healthy", headers=client) for client in CLIENTS]
            self.assertEqual({response.status for response in responses}, {200}, self.cluster.logs())
            return responses[0].is_isolated

        wait("isolation", responds_in_isolation)
        self.assertEqual(set(self.write_to_all()), {Response(204, "", is_isolated=True)})

    def test_rolling_restart_drops_no_request(self) -> None:
        with self.writing() as responses:
            for member in self.cluster.members:
                member.stop()
                member.start()
                self.cluster.wait_until_healthy()

        self.assertEqual(set(responses), {Response(204, "")}, self.cluster.logs())
        self.assertEqual(self.total(), len(responses))

    def test_half_closed_writes_are_applied(self) -> None:
        for _ in range(20):
            connection = self.begin_write({"User-Agent": "netcat"})
            connection.sendall(b"\n")
            connection.shutdown(socket.SHUT_WR)
            self.assertRegex(connection.recv(1024), b"^HTTP/1.1 204")

        self.assertEqual(self.total(), 20)

    def test_retry_of_telegraf_counts_once(self) -> None:
        body = point()
        for member in self.cluster.members:
            member.process.send_signal(signal.SIGSTOP)
        self.assertEqual(self.proxy.request("POST", WRITE, body, timeout=1.5, headers=TELEGRAF).status, 0)
        for member in self.cluster.members:
            member.process.send_signal(signal.SIGCONT)

        self.cluster.wait_until_healthy()
        self.assertEqual(self.proxy.request("POST", WRITE, body, headers=TELEGRAF).status, 204)
        self.assertEqual(self.total(), 1)

    def test_ready_can_require_quorum(self) -> None:
        """The check for load balancers that see only a status code."""
        member = self.cluster.members[0]

        def statuses() -> list[int]:
            return [member.request("GET", path).status for path in ("/ready", "/ready?quorum=true")]

        with self.cluster.partition(member):
            wait("loss of quorum", lambda: member.request("GET", "/health").status == 503)
            wait("readiness without quorum", lambda: member.request("GET", "/ready").status == 200)
            self.assertEqual(statuses(), [200, 503])

            wait("isolation", member.is_isolated)
            self.assertEqual(statuses(), [200, 503])

        wait("readiness with quorum", lambda: statuses() == [200, 200])
