"""Mocks of the HTTP services that tasks call: alert receivers, InfluxDB, Prometheus, a sideload source and three autoscalers."""

import calendar
import contextlib
import errno
import json
import re
import threading
import time
from collections.abc import Iterator
from email.message import Message
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import parse_qs, urlsplit

import receivers
import rule_groups
from servers import wait_until

PORT = 19100
LOCK_TIMEOUT_SECONDS = 900
# Fields of a notification. "team" is the request header X-Team.
COMPARED_FIELDS = ("level", "previousLevel", "time", "duration", "message", "team")


def url_of(subnet: str) -> str:
    return f"http://{subnet}.100:{PORT}"


class Services(ThreadingHTTPServer):
    """Records what it accepts.

    During an outage, /alerts/pending and InfluxDB writes get 503, and requests that mention "stalled" get no response.
    """

    request_queue_size = 256

    def __init__(self, subnet: str) -> None:
        super().__init__((f"{subnet}.100", PORT), Handler)
        self.url = url_of(subnet)
        self.outage = False
        self.closed = threading.Event()
        self.lock = threading.Lock()
        self.alerts: list[tuple[str, dict[str, Any]]] = []
        self.lines: set[str] = set()
        self.threshold = 40.0
        self.receivers = receivers.Receivers()

    def notifications(self) -> dict[str, list[dict[str, Any]]]:
        """The notifications in order of arrival by "RECEIVER ID". Delivery is at least once, so repeats are dropped."""
        found: dict[str, list[dict[str, Any]]] = {}
        with self.lock:
            for receiver, alert in self.alerts:
                summary = {key: alert[key] for key in COMPARED_FIELDS}
                received = found.setdefault(f"{receiver} {alert['id']}", [])
                if summary not in received:
                    received.append(summary)
        return found

    def written_lines(self) -> list[str]:
        with self.lock:
            return sorted(self.lines)

    def respond(self, path: str, query: str, body: str, headers: Message) -> tuple[int, object]:
        if path.startswith(receivers.PATH):
            return self.receivers.receive(path, body, headers.get("Idempotency-Key", "")), {}
        if self.outage and path in ("/alerts/pending", "/write"):
            return 503, {"error": "outage"}
        if path.startswith("/alerts/"):
            with self.lock:
                self.alerts.append((path.removeprefix("/alerts/"), json.loads(body) | {"team": headers.get("X-Team", "")}))
            return 200, {}
        if path == "/write":
            with self.lock:
                self.lines.update(body.splitlines())
            return 204, ""
        if path == "/ping":
            return 204, ""
        if path == "/query":
            return 200, influxql_result((parse_qs(query) | parse_qs(body))["q"][0])
        if path == "/api/v2/query":
            return 200, FLUX_RESULT
        if path == f"{rule_groups.PATH}/api/v1/query":
            form = parse_qs(body)
            return 200, rule_groups.instant_result(form["query"][0], form["time"][0])
        if path == f"{rule_groups.PATH}/api/v1/query_range":
            form = parse_qs(body)
            return 200, rule_groups.range_result(*(form[name][0] for name in ("query", "start", "end", "step")))
        if path == f"{rule_groups.PATH}/api/v1/write":
            return 204, ""
        if path == "/thresholds":
            return 200, {"h1": {"threshold": self.threshold}, "h2": {"threshold": self.threshold + 1}}
        if path.startswith("/points"):
            return 202, {}
        if path.startswith("/apis/apps/"):
            return 200, {"metadata": {"resourceVersion": "1"}, "spec": {"replicas": 1}}
        if path.startswith("/services/"):
            return 200, {"ID": "web", "Version": {"Index": 1}, "Spec": {"Mode": {"Replicated": {"Replicas": 1}}}}
        if path == "/autoscaling":
            return 200, "<Response><DesiredCapacity>1</DesiredCapacity></Response>"
        return 404, {"error": f"no mock for {path}"}


FLUX_RESULT = (
    "#datatype,string,long,dateTime:RFC3339,double,string,string\r\n"
    "#group,false,false,false,false,true,true\r\n"
    "#default,_result,,,,,\r\n"
    ",result,table,_time,_value,_measurement,host\r\n"
    ",,0,2090-01-01T00:00:00Z,2.5,cpu,h0\r\n"
    ",,1,2090-01-01T00:00:00Z,4.5,cpu,h1\r\n\r\n"
)


def influxql_result(statement: str) -> object:
    """Two series of two rows whose values tell which hour was queried."""
    start = re.search(r"time >= '([\d-]+T\d\d):", statement)
    if start is None:
        return {"results": [{"statement_id": 0}]}
    hour = calendar.timegm(time.strptime(start[1], "%Y-%m-%dT%H"))
    series = [
        {
            "name": "cpu",
            "tags": {"host": f"h{host}"},
            "columns": ["time", "v"],
            "values": [[(hour + m * 60) * 10**9, hour // 3600 % 24 * 100 + m + host + 0.5] for m in (10, 20)],
        }
        for host in range(2)
    ]
    return {"results": [{"statement_id": 0, "series": series}]}


class Handler(BaseHTTPRequestHandler):
    server: Services

    def serve(self) -> None:
        # The body of a remote write is binary.
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode(errors="replace")
        if self.server.outage and "stalled" in self.path + body:
            self.server.closed.wait()
            return
        url = urlsplit(self.path)
        status, content = self.server.respond(url.path, url.query, body, self.headers)
        payload = (content if isinstance(content, str) else json.dumps(content)).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(payload)))
        self.end_headers()
        self.wfile.write(payload)

    do_GET = do_POST = do_PATCH = serve

    def handle(self) -> None:
        # The tests kill servers in the middle of requests.
        with contextlib.suppress(ConnectionError, json.JSONDecodeError):
            super().handle()

    def log_message(self, format: str, *args: Any) -> None:
        pass


@contextlib.contextmanager
def running_services(subnet: str) -> Iterator[Services]:
    """Serves at SUBNET.100. The port is also the lock on the subnet: a concurrent test run waits for it."""

    def bind() -> Services | None:
        try:
            return Services(subnet)
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                raise
            return None

    with wait_until(f"{url_of(subnet)} is free", bind, LOCK_TIMEOUT_SECONDS) as services:
        threading.Thread(target=services.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield services
        finally:
            services.closed.set()
            services.shutdown()
