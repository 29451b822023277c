"""Hosts with incidents, stand-ins for the Telegraf and Prometheus that report them, and the receivers of notifications."""

import json
import threading
import time
from collections import defaultdict
from collections.abc import Callable
from contextlib import ExitStack
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from .control_plane import NODE_ADDRESS
from .oracle import Alert, Incident, Notification, Rule
from .proxied import TELEGRAF, WRITE, Endpoint, serve

# As with the defaults of Telegraf and the rule library, a deadman's period has 12 flushes.
FLUSH_INTERVAL = 2.5
WRITE_TIMEOUT = 5
RESEND_INTERVAL = 15

THRESHOLD = Rule("errors")
PENDING = Rule("memory", delay_min=10, delay_max=10)
WINDOW = Rule("latency", delay_max=20)
DEADMAN = Rule("silent", delay_min=30 - 2 * FLUSH_INTERVAL, delay_max=60)
PROBE = Rule("ProbeFailed", is_from_prometheus=True)

NODES = {
    THRESHOLD: '|alert().crit(lambda: "errors" > 50)',
    PENDING: '|alert().crit(lambda: "memory" > 50).for(10s)',
    WINDOW: """|window().period(10s).every(10s)|mean('latency')|alert().crit(lambda: "mean" > 50)""",
    DEADMAN: "|deadman(0.0, 30s)",
}


def script(rule: Rule) -> str:
    source = "stream|from().measurement('app').groupBy('dc', 'host')"
    return source + NODES[rule] + ".id('{{ .TaskName }} {{ .Group }}').stateChangesOnly().topic('alerts')"


class Fleet:
    """What really happens. Times are seconds since the fleet's creation."""

    def __init__(self, stack: ExitStack, size: int) -> None:
        self.epoch = time.time()
        self.data_centers = {f"host-{number}": ("eu", "us", "ap")[number % 3] for number in range(size)}
        self.incidents: dict[str, Incident] = {}

        self.stopped = threading.Event()
        stack.callback(self.stopped.set)

    def now(self) -> float:
        return time.time() - self.epoch

    def sleep_until(self, at: float) -> None:
        time.sleep(max(0, at - self.now()))

    def repeat(self, action: Callable[[], None], interval: float, phase: float = 0) -> None:
        def run() -> None:
            while not self.stopped.wait(interval - (self.now() - phase) % interval):
                action()

        threading.Thread(target=run, daemon=True).start()

    def violated_rule(self, host: str, at: float) -> Rule | None:
        incident = self.incidents.get(host)
        return incident.rule if incident is not None and at in incident.span else None


class Telegraf:
    """Sends its buffer without an idempotency key, and keeps it unless the write succeeds in time."""

    def __init__(self, fleet: Fleet, host: str, output: Endpoint, phase: float) -> None:
        self.fleet = fleet
        self.host = host
        self.output = output
        self.buffer: list[str] = []

        fleet.repeat(self.gather, FLUSH_INTERVAL)
        fleet.repeat(self.flush, FLUSH_INTERVAL, phase)

    def gather(self) -> None:
        now = self.fleet.now()
        violated = self.fleet.violated_rule(self.host, now)
        if violated == DEADMAN:
            return

        tags = f"dc={self.fleet.data_centers[self.host]},host={self.host}"
        fields = ",".join(f"{rule.name}={90 if rule == violated else 10}" for rule in (THRESHOLD, PENDING, WINDOW))
        self.buffer.append(f"app,{tags} {fields} {int((self.fleet.epoch + now) * 1e9)}")

    def flush(self) -> None:
        batch = list(self.buffer)
        if batch and self.output.request("POST", WRITE, "\n".join(batch), WRITE_TIMEOUT, TELEGRAF).status == 204:
            del self.buffer[: len(batch)]


class Prometheus:
    """Sends its alerts to one member at each change, and repeats them, including the resolved ones."""

    def __init__(self, fleet: Fleet, member: Endpoint) -> None:
        self.fleet = fleet
        self.member = member
        self.sent: dict[Incident, bool] = {}
        self.sent_at = 0.0

        fleet.repeat(self.evaluate, 1)

    def evaluate(self) -> None:
        now = self.fleet.now()
        probes = [incident for incident in list(self.fleet.incidents.values()) if incident.rule == PROBE]
        states = {incident: now in incident.span for incident in probes if incident.span.start <= now}
        if states == self.sent and now < self.sent_at + RESEND_INTERVAL:
            return

        self.sent = states
        self.sent_at = now
        if states:
            self.member.request("POST", "/api/v2/alerts", [self.alert(incident, now) for incident in states], timeout=10)

    def alert(self, incident: Incident, now: float) -> dict[str, object]:
        end = now + 4 * RESEND_INTERVAL if now in incident.span else incident.span.end
        return {
            "labels": {"alertname": PROBE.name, "host": incident.host, "dc": self.fleet.data_centers[incident.host]},
            "startsAt": datetime.fromtimestamp(self.fleet.epoch + incident.span.start, UTC).isoformat(),
            "endsAt": datetime.fromtimestamp(self.fleet.epoch + end, UTC).isoformat(),
        }


def parse_notification(at: float, body: Any) -> Notification:
    """Reads the payload of a routing tree's webhook, or of a `post` handler."""
    if "alerts" in body:
        alerts = {}
        for alert in body["alerts"]:
            labels = alert["labels"]
            alerts[Alert(labels["alertname"], labels.get("host", ""))] = alert["status"] == "firing"
        return Notification(at, body["groupKey"], body["status"] == "firing", alerts)

    rule, _, group = body["id"].partition(" ")
    is_firing = body["level"] != "OK"
    return Notification(at, body["id"], is_firing, {Alert(rule, group.partition("host=")[2]): is_firing})


class Receivers:
    """Records all notifications, including repeated ones. The path of the URL is the receiver's name."""

    def __init__(self, stack: ExitStack, clock: Callable[[], float]) -> None:
        self.received: defaultdict[str, list[Notification]] = defaultdict(list)
        received = self.received

        class Handler(BaseHTTPRequestHandler):
            def log_message(self, *_: object) -> None:
                pass

            def do_POST(self) -> None:
                body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                received[self.path[1:]].append(parse_notification(clock(), body))
                self.send_response(200)
                self.end_headers()

        class Server(ThreadingHTTPServer):
            request_queue_size = 128

        server = Server((NODE_ADDRESS, 0), Handler)
        serve(stack, server)
        self.url = f"http://{NODE_ADDRESS}:{server.server_port}"
