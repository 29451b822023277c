"""Servers that notify every kind of receiver, with a mock on loopback for each."""

import contextlib
import json
import subprocess
import sys
import tempfile
import tomllib
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from string import Template
from typing import Any

from protocols import PROTOCOLS, Message, listening, text_message
from servers import REPOSITORY, Failure, Server, deployment, wait_until_healthy
from services import running_services
from workload import DBRPS

# The comparison with Alertmanager has a mock for HTTP and SMTP, and routing files with every integration.
SIDE_BY_SIDE = REPOSITORY / "cluster-tests/alertmanager"
sys.path.append(str(SIDE_BY_SIDE))

from service_mock import Mock  # type: ignore[import-not-found]  # noqa: E402

FILES = Path(__file__).resolve().with_name("payloads")
STEPS = ("warning", "critical", "resolved")
# 2024-03-01T09:00:00Z
START = 1_709_283_600

# These kinds publish to a topic of the same name, where a `post` handler shows the result.
FORWARDING_KINDS = ("aggregate", "escalate", "publish")
# Two integrations have fixed URLs. The mock is their proxy, and responds itself.
FIXED_PATHS = {"1": "pushover", "generic": "pagerduty-v1"}

SCRIPT = """stream|from().measurement('disk').groupBy('host', 'team')
    |alert().warn(lambda: "used" > 80).crit(lambda: "used" > 90).topic('disks')"""
CUSTOM_TEXTS = """
    .id('disk/{{ index .Tags "host" }}')
    .message('{{ .ID }} is {{ .Level }}: {{ index .Fields "note" }}')
    .details('<b>{{ index .Fields "used" }}</b> {{ index .Fields "note" }}')
    .runbook('http://wiki.example/runbook').annotation('impact', 'Writes fail')"""
# Each service needs other characters escaped.
NOTE = "<a> & *b* _c_ @here Zürich"


@dataclass(frozen=True)
class Scenario:
    name: str
    # Part of some payloads. A subnet for each scenario lets them run concurrently.
    subnet: str
    # Without one, the receivers are topic handlers.
    routing_file: str = ""
    from_prometheus: bool = False
    # Sets `external-url`, the alert's texts and the handlers' options, and makes all integrations send recoveries.
    is_customized: bool = False


SCENARIOS = (
    Scenario("handlers-defaults", "127.99.30"),
    Scenario("handlers-options", "127.99.31", is_customized=True),
    Scenario("tree-defaults", "127.99.32", "defaults.yml", from_prometheus=True),
    Scenario("tree-settings", "127.99.33", "settings.yml", from_prometheus=True, is_customized=True),
    Scenario("tree-tasks", "127.99.34", "defaults.yml", is_customized=True),
)


class WebMock(Mock):  # type: ignore[misc]
    def respond(self, request: Message) -> Any:
        """Also accepts the list that the `alertmanager` handler sends."""
        return b"{}" if isinstance(request["body"], list) else super().respond(request)


class Mocks:
    def __init__(self, directory: Path, stack: contextlib.ExitStack) -> None:
        self.directory = directory
        self.web = stack.enter_context(contextlib.closing(WebMock(directory)))
        self.messages: dict[str, list[Message]] = {kind: [] for kind in PROTOCOLS}
        self.places = {kind: stack.enter_context(listening(kind, self.messages[kind])) for kind in PROTOCOLS}
        self.places |= {"http": self.web.http, "smtp_port": self.web.smtp.split(":")[1], "directory": str(directory)}

    def fill_in(self, file: str) -> str:
        return Template((FILES / file).read_text()).substitute(self.places)

    def received(self) -> dict[str, list[Message]]:
        """All messages so far by kind, in order of arrival."""
        found = defaultdict(list, {kind: list(messages) for kind, messages in self.messages.items()})
        for request in list(self.web.requests):
            segment = request["path"].split("/")[1]
            found[FIXED_PATHS.get(segment, segment)].append(request)

        # The handlers `exec` and `log` write these files. The last line may be incomplete.
        for file in self.directory.glob("*.json"):
            with contextlib.suppress(json.JSONDecodeError):
                for line in file.read_text(errors="replace").splitlines(keepends=True):
                    found[file.stem].append(text_message(line))
        return found


def define_handlers(server: Server, scenario: Scenario, mocks: Mocks) -> None:
    for kind, given in tomllib.loads(mocks.fill_in("handlers.toml")).items():
        options = given.get("required", {})
        if scenario.is_customized:
            options |= given.get("optional", {})
        server.call("POST", "/alerts/topics/disks/handlers", {"id": kind, "kind": kind, "options": options})

    for kind in FORWARDING_KINDS:
        post = {"id": "post", "kind": "post", "options": {"url": f"http://{mocks.web.http}/{kind}"}}
        server.call("POST", f"/alerts/topics/{kind}/handlers", post)

    route = {"receiver": "all", "group_wait": "0s", "group_interval": "1s"}
    receiver = {"name": "all", "webhook_configs": [{"url": f"http://{mocks.web.http}/route"}]}
    server.call("PUT", "/alerts/routes", {"config": {"route": route, "receivers": [receiver]}})


def define_tree(server: Server, scenario: Scenario, mocks: Mocks, binaries: Path) -> None:
    tree = (SIDE_BY_SIDE / scenario.routing_file).read_text().replace("HTTP", mocks.web.http).replace("SMTP", mocks.web.smtp)
    if scenario.is_customized:
        tree = tree.replace("_configs: [{", "_configs: [{send_resolved: true, ")
    (server.root / "routes.yml").write_text(tree)

    command = [str(binaries / "kapacitor"), "-url", server.url, "routes", "apply", "routes.yml"]
    result = subprocess.run(command, cwd=server.root, env={}, capture_output=True, text=True, check=False)
    if result.returncode != 0:
        raise Failure(f"{scenario.routing_file} was refused: {result.stderr}")
    server.call("POST", "/alerts/topics/disks/handlers", {"id": "route", "kind": "route"})


@contextlib.contextmanager
def running(scenario: Scenario, binaries: Path) -> Iterator[tuple[Server, Mocks]]:
    with contextlib.ExitStack() as stack:
        # The services hold the lock on the subnet.
        stack.enter_context(running_services(scenario.subnet))
        root = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="farad-payloads-")))
        mocks = Mocks(root, stack)
        if not scenario.routing_file:
            (root / "kapacitor.conf").write_text(mocks.fill_in("kapacitor.conf"))

        # A build that ignores a configured URL must still reach only the mock.
        settings = {"HTTPS_PROXY": f"http://{mocks.web.http}", "AWS_EC2_METADATA_DISABLED": "true"}
        if scenario.is_customized:
            settings["KAPACITOR_FARAD_EXTERNAL_URL"] = "http://pager.example"
            # A URL selects the API of Sensu Go instead of the socket.
            settings["KAPACITOR_SENSU_ADDR"] = f"http://{mocks.web.http}/sensu"
        (server,) = stack.enter_context(deployment(root, scenario.subnet, 1, settings))
        server.start(binaries)
        wait_until_healthy([server])

        script = SCRIPT + (CUSTOM_TEXTS if scenario.is_customized else "")
        server.call("POST", "/tasks", {"id": "disk", "type": "stream", "dbrps": DBRPS, "script": script, "status": "enabled"})
        if scenario.routing_file:
            define_tree(server, scenario, mocks, binaries)
        else:
            define_handlers(server, scenario, mocks)
        yield server, mocks


def prometheus_alert(host: str, severity: str) -> dict[str, Any]:
    return {
        "labels": {"alertname": "DiskFull", "team": "db", "host": host, "severity": severity},
        "annotations": {"summary": f"{host} is full", "description": NOTE},
        "startsAt": "2024-03-01T09:00:00Z",
        "generatorURL": f"http://prometheus.example/{host}",
    }


def take_step(server: Server, scenario: Scenario, step: str) -> None:
    """A task's alert changes its level. Prometheus adds a second alert to the group instead."""
    if scenario.from_prometheus:
        first, second = prometheus_alert("db1", "warning"), prometheus_alert("db2", "critical")
        ended = {"endsAt": "2024-03-01T10:00:00Z"}
        server.send_alerts({"warning": [first], "critical": [second], "resolved": [first | ended, second | ended]}[step])
    else:
        used = {"warning": 85.5, "critical": 99, "resolved": 10}[step]
        server.write(f'disk,host=db1,team=db used={used},note="{NOTE}" {START + 60 * STEPS.index(step)}')
