"""Writers without idempotency keys, like Telegraf. Only such writes are committed in groups.

An acknowledged write must count once, and one that failed at most once. This is checked for each write, so that a
duplicate cannot make up for a loss: every write adds 1 to a digit of its own in the total of a series.
"""

import http.client
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass

from servers import HTTP_PORT, TIMEOUT_SECONDS, Server

SCRIPT = "stream|from().measurement('agents').groupBy('series')|cumulativeSum('n').as('total')|httpOut('out')"
BASE, DIGITS = 8, 16
# Several, so that most writes span shards.
SERIES_PER_WRITE = 2
# Group commit needs more than two writes in a window on one member, from clients that pause for ten windows. The rate that
# the default window needs would overload debug builds.
COMMIT_WINDOW = "250ms"
AGENTS = 48
PAUSE_SECONDS = 3.0
SECONDS_PER_MEMBER = 5
NO_RESPONSE, ACKNOWLEDGED, UNAVAILABLE = 0, 204, 503


@dataclass(frozen=True)
class Point:
    series: str
    digit: int
    status: int

    def count(self, totals: dict[str, int]) -> int:
        weight: int = BASE**self.digit
        return totals.get(self.series, 0) // weight % BASE


class Agents:
    """All agents write to the same member, and move on to the next together. A write is never repeated."""

    def __init__(self, servers: list[Server]) -> None:
        self.servers = servers
        self.attempted: list[Point] = []
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=self.run, args=(agent,), daemon=True) for agent in range(AGENTS)]

    def start(self) -> None:
        for thread in self.threads:
            thread.start()

    def finish(self) -> None:
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def run(self, agent: int) -> None:
        connections = [http.client.HTTPConnection(server.address, HTTP_PORT, TIMEOUT_SECONDS) for server in self.servers]
        writes = 0
        self.stopping.wait(PAUSE_SECONDS * agent / AGENTS)
        while not self.stopping.wait(PAUSE_SECONDS):
            block, digit = divmod(writes, DIGITS)
            names = [f"{agent}-{block}-{number}" for number in range(SERIES_PER_WRITE)]
            connection = connections[int(time.monotonic() / SECONDS_PER_MEMBER) % len(connections)]
            status = write(connection, "\n".join(f"agents,series={name} n={BASE**digit}i" for name in names))
            self.attempted.extend([Point(name, digit, status) for name in names])
            writes += 1
        for connection in connections:
            connection.close()

    def acknowledged(self) -> int:
        return sum(point.status == ACKNOWLEDGED for point in self.attempted)

    def counted(self, totals: dict[str, int]) -> int:
        return sum(point.count(totals) for point in self.attempted)

    def errors(self, totals: dict[str, int]) -> Iterator[str]:
        for point in self.attempted:
            count = point.count(totals)
            if point.status not in (NO_RESPONSE, ACKNOWLEDGED, UNAVAILABLE):
                yield f"{point} was rejected"
            elif count > 1:
                yield f"{point} was counted {count} times"
            elif count == 0 and point.status == ACKNOWLEDGED:
                yield f"{point} was acknowledged and lost"


def write(connection: http.client.HTTPConnection, lines: str) -> int:
    try:
        connection.request("POST", "/write?db=telegraf&rp=autogen", lines)
        response = connection.getresponse()
        response.read()
    except (OSError, http.client.HTTPException):
        # The next request reconnects.
        connection.close()
        return NO_RESPONSE
    return response.status
