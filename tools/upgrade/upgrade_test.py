"""Upgrades a three-member cluster under load from the last release to the current build, one member at a time.

On the way one member is rolled back and one is replaced by an empty one. Every sum and every alert must be right.
Routed incidents stay open meanwhile, and must be resolved under their keys at the end.
"""

import argparse
import itertools
import re
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import agents
import releases
from receivers import FIRING, RESOLVED, statuses, tree_receiver
from servers import Failure, Server, contents, current_binaries, deployment, wait_until, wait_until_healthy
from services import Services, running_services

SUBNET = "127.99.24"
SETTINGS = {"KAPACITOR_CLUSTER_SHARDS": "6", "KAPACITOR_FARAD_COMMIT_WINDOW": agents.COMMIT_WINDOW}
HOSTS = 30
START = 1_700_000_000
WINDOW_SECONDS = 10
THRESHOLD = 90
WRITE_INTERVAL_SECONDS = 0.05
# Each state of the cluster must process at least so many writes. A write has one second of points of all hosts.
WRITES_PER_STEP = 60
UNKEYED_POINTS_PER_STEP = 100

SOURCE = "stream|from().measurement('requests').groupBy('host')"
ALERT = "|alert().id('{{ index .Tags \"host\" }}')"
DBRPS = [{"db": "telegraf", "rp": "autogen"}]


def value(host: int, second: int) -> int:
    """Above the threshold for 5 of every 40 seconds."""
    return THRESHOLD + 1 + second % 7 if (second + host * 3) % 40 < 5 else 1 + (host * 13 + second * 7) % THRESHOLD


def timestamp(second: int) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(START + second))


def scripts(url: str) -> dict[str, str]:
    return {
        "totals": f"{SOURCE}|cumulativeSum('n').as('total')|httpOut('out')",
        "sums": f"{SOURCE}|window().period({WINDOW_SECONDS}s).every({WINDOW_SECONDS}s).align()|sum('n')"
        f"{ALERT}.info(lambda: TRUE).message('{{{{ index .Fields \"sum\" }}}}').post('{url}/alerts/sums')",
        "levels": f"{SOURCE}{ALERT}.crit(lambda: \"n\" > {THRESHOLD}).stateChangesOnly().message('{{{{ .Level }}}}')"
        f".post('{url}/alerts/levels')",
        "agents": agents.SCRIPT,
        "routed": f"stream|from().measurement('health').groupBy('host'){ALERT}.crit(lambda: \"failing\")"
        ".stateChangesOnly().topic('routed')",
    }


def expected_notifications(seconds: int) -> dict[str, list[tuple[str, str]]]:
    """The time and message of each notification by "RECEIVER ID"."""
    expected = {}
    for host in range(HOSTS):
        values = [value(host, second) for second in range(seconds)]
        ends = range(WINDOW_SECONDS, seconds, WINDOW_SECONDS)
        expected[f"sums h{host}"] = [(timestamp(end), str(sum(values[end - WINDOW_SECONDS : end]))) for end in ends]
        levels = ["OK", *("CRITICAL" if n > THRESHOLD else "OK" for n in values)]
        changes = enumerate(itertools.pairwise(levels))
        expected[f"levels h{host}"] = [(timestamp(second), new) for second, (old, new) in changes if new != old]
    return expected


class Load(threading.Thread):
    """Writes to the members in turn. A write that fails goes to the next member with the same idempotency key."""

    def __init__(self, servers: list[Server]) -> None:
        super().__init__(daemon=True)
        self.servers = servers
        self.seconds = 0
        self.stopping = threading.Event()
        self.failure: Failure | None = None

    def run(self) -> None:
        targets = itertools.cycle(self.servers)
        try:
            while not self.stopping.wait(WRITE_INTERVAL_SECONDS):
                wait_until("a write is acknowledged", lambda: self.write(next(targets)))
                self.seconds += 1
        except Failure as failure:
            self.failure = failure

    def write(self, server: Server) -> bool:
        second = self.seconds
        lines = "\n".join(f"requests,host=h{h} n={value(h, second)}i {START + second}" for h in range(HOSTS))
        response = server.request("POST", "/write?db=telegraf&rp=autogen&precision=s", lines, key=f"write-{second}")
        if response.status not in (0, 204, 503):
            raise Failure(f"{server.name} rejected a write: {response.status} {response.body!r}")
        return response.status == 204

    def wait_for_writes(self) -> None:
        goal = self.seconds + WRITES_PER_STEP
        wait_until(f"{goal} writes are acknowledged", lambda: self.failure is not None or self.seconds >= goal)
        if self.failure is not None:
            raise self.failure

    def finish(self) -> None:
        self.stopping.set()
        self.join()
        if self.failure is not None:
            raise self.failure


class RoutedAlerts:
    """Failing hosts, each of which is a group of the routing tree with an incident at a webhook and one at PagerDuty."""

    def __init__(self, services: Services) -> None:
        self.services = services
        self.hosts: list[str] = []

    def define(self, server: Server) -> None:
        route = {"receiver": "ops", "group_by": ["host"], "group_wait": "0s", "group_interval": "1s", "repeat_interval": "24h"}
        server.call("PUT", "/alerts/routes", {"config": {"route": route, "receivers": [tree_receiver(self.services.url, "ops")]}})
        server.call("POST", "/alerts/topics/routed/handlers", {"id": "tree", "kind": "route"})

    def open_another(self, server: Server) -> None:
        self.hosts.append(f"h{len(self.hosts)}")
        server.write("\n".join(f"health,host={host} failing=true" for host in self.hosts))
        self.require([FIRING])

    def resolve_all(self, server: Server) -> None:
        server.write("\n".join(f"health,host={host} failing=false" for host in self.hosts))
        self.require([FIRING, RESOLVED])

    def require(self, expected: list[str]) -> None:
        """Every incident has exactly these notifications."""

        def errors() -> Iterator[str]:
            incidents = self.services.receivers.incidents(merge_copies=True)
            if len(incidents) != 2 * len(self.hosts):
                yield f"{len(self.hosts)} hosts have the incidents {sorted(incidents)}"
            yield from (f"{key}: {received}" for key, received in incidents.items() if statuses(received) != expected)

        wait_for_no_errors(f"every routed incident has the notifications {expected}", errors)


def wait_for_no_errors(what: str, errors: Callable[[], Iterator[str]]) -> None:
    try:
        wait_until(what, lambda: not any(errors()))
    except Failure as failure:
        raise Failure("\n".join([str(failure), *itertools.islice(errors(), 30)])) from None


def supported_version(binaries: Path, root: Path) -> int:
    """The cluster version that a build supports, which is the format in which a single server creates its data."""
    root.mkdir()
    with deployment(root, SUBNET, 1, {}) as (server,):
        server.start(binaries)
        wait_until("a single server is ready", server.is_ready)
        server.stop()
        return server.storage_format()


class Upgrade:
    """A cluster on its way from the old build to the new one."""

    def __init__(self, servers: list[Server], services: Services, old: Path, new: Path) -> None:
        self.servers, self.services, self.old, self.new = servers, services, old, new
        self.old_version = supported_version(old, servers[0].root / "old")
        self.new_version = supported_version(new, servers[0].root / "new")
        self.upgraded: set[Server] = set()
        self.tasks = scripts(services.url)
        self.load = Load(servers)
        self.agents = agents.Agents(servers)
        self.routed = RoutedAlerts(services)

    def run(self) -> None:
        first, second, third = self.servers
        print(f"Starting three members at version {self.old_version}; the new build supports {self.new_version}")
        for server in self.servers:
            server.start(self.old)
        self.wait_until_replicated()
        self.require_format(self.old_version)
        for name in self.tasks:
            self.define(first, name)
        self.routed.define(first)
        self.routed.open_another(first)
        self.load.start()
        self.agents.start()
        self.wait_for_writes()

        self.restart("Upgrading", first, upgraded=True)
        self.restart("Upgrading", second, upgraded=True)
        self.restart("Rolling back", first, upgraded=False)
        self.restart("Upgrading", third, upgraded=True)
        second.kill()
        shutil.rmtree(second.data)
        self.restart("Replacing", second, upgraded=True)
        self.restart("Upgrading", first, upgraded=True)
        if self.new_version != self.old_version:
            self.require_no_rollback(third)
        self.restart("Restarting", third, upgraded=True)

        self.routed.resolve_all(third)
        self.wait_for_writes()
        self.load.finish()
        self.agents.finish()
        self.verify_keyed_writes()
        self.verify_unkeyed_writes()
        self.routed.require([FIRING, RESOLVED])
        print(f"Passed: {len(self.routed.hosts)} routed alerts were notified once, and resolved under their keys")

    def wait_for_writes(self) -> None:
        goal = self.agents.acknowledged() + UNKEYED_POINTS_PER_STEP
        self.load.wait_for_writes()
        wait_until(f"{goal} points without a key are acknowledged", lambda: self.agents.acknowledged() >= goal)

    def define(self, server: Server, name: str) -> None:
        task = {"id": name, "type": "stream", "dbrps": DBRPS, "script": self.tasks[name], "status": "enabled"}
        server.call("POST", "/tasks", task)

    def restart(self, action: str, server: Server, upgraded: bool) -> None:
        print(f"{action} {server.name} after {self.load.seconds} writes", flush=True)
        server.stop()
        self.wait_for_writes()
        server.start(self.new if upgraded else self.old)
        self.upgraded = self.upgraded | {server} if upgraded else self.upgraded - {server}
        self.wait_until_replicated()
        # The member must also lead, and propose a change, so that the other build has to read what it writes.
        server.call("POST", "/cluster/leader", {"group": "all", "to": server.address})
        name = f"defined_{len(self.tasks)}"
        # Its groups share an alert ID, so its definition also has a placement.
        self.tasks[name] = f"{SOURCE}|stateCount(lambda: TRUE)|httpOut('out')|alert().id('all').crit(lambda: FALSE).topic('none')"
        self.define(server, name)
        wait_until(f"all members run {name}", lambda: all(self.has_all_hosts(each, name) for each in self.servers))
        self.routed.open_another(server)
        self.wait_for_writes()
        if self.new_version != self.old_version:
            self.require_version()

    def has_all_hosts(self, server: Server, task: str) -> bool:
        response = server.request("GET", f"/kapacitor/v1/tasks/{task}/out")
        return response.status == 200 and len(response.json()["series"] or []) == HOSTS

    def wait_until_replicated(self) -> None:
        """Waits until exactly the three running members vote in every group."""

        def replicated() -> bool:
            views = [server.call("GET", "/cluster").json() for server in self.servers]
            members = {view["member-id"] for view in views}
            groups = [view["control"] for view in views] + [s["group"] for view in views for s in view["shards"]]
            return all(set(group["voters"]) == members for group in groups)

        wait_until_healthy(self.servers)
        wait_until("all members vote in all groups", replicated)
        wait_until_healthy(self.servers)

    def version_line(self, server: Server) -> str:
        """The line of `kapacitorctl status` with the cluster version, and those indented below it."""
        command = [str(self.new / "kapacitorctl"), "-url", server.url, "status"]
        output = subprocess.run(command, env={}, capture_output=True, text=True, check=False).stdout
        line = re.search(r"^Cluster version: .*(\n[ \t]+.*)*", output, re.MULTILINE)
        return line[0] if line else ""

    def require_version(self) -> None:
        """The cluster version and the format on disk rise when the last member has the new build, and not before."""
        awaited = {server.address for server in self.servers if server not in self.upgraded}
        version = self.old_version if awaited else self.new_version

        def shown(server: Server) -> bool:
            line = self.version_line(server)
            named = {other.address for other in self.servers if other.address in line}
            return bool(re.match(rf"Cluster version: {version}\b", line)) and named == awaited

        goal = f"status shows cluster version {version}, waiting for {sorted(awaited) or 'nobody'}"
        wait_until(goal, lambda: all(map(shown, self.upgraded)))
        self.require_format(version)

    def require_format(self, version: int) -> None:
        wait_until(
            f"every FORMAT file says {version}",
            lambda: all(server.storage_format() == version for server in self.servers),
        )

    def require_no_rollback(self, server: Server) -> None:
        print(f"Checking that the old build refuses the directory of {server.name}", flush=True)
        server.stop()
        # Released builds write their process id into LOCK before they read FORMAT.
        before = contents(server.data) | {"LOCK": ""}
        status, output = server.run(self.old)
        if status <= 0 or not re.search(rf"(version|format) {self.new_version}\b", output):
            raise Failure(f"the old build did not refuse version {self.new_version}: status {status}, {output}")
        if contents(server.data) | {"LOCK": ""} != before:
            raise Failure("the old build changed a directory that it refused")

    def verify_keyed_writes(self) -> None:
        seconds = self.load.seconds
        expected: dict[str, Any] = dict(expected_notifications(seconds))
        notifications = sum(map(len, expected.values()))
        for server in self.servers:
            expected[f"tasks on {server.name}"] = sorted((name, True) for name in self.tasks)
            for host in range(HOSTS):
                expected[f"total of h{host} on {server.name}"] = [sum(value(host, s) for s in range(seconds))]

        def errors() -> Iterator[str]:
            actual = self.results()
            for key in sorted(expected.keys() | actual.keys()):
                wanted, got = expected.get(key, []), actual.get(key, [])
                if wanted != got:
                    missing, extra = [x for x in wanted if x not in got], [x for x in got if x not in wanted]
                    yield f"{key}: missing {missing[:3]}, unexpected {extra[:3]} (if neither: out of order)"

        wait_for_no_errors("all sums and alerts are right", errors)
        print(f"Passed: {seconds * HOSTS} points, {HOSTS} totals and {notifications} notifications are right")

    def verify_unkeyed_writes(self) -> None:
        def totals() -> dict[str, int]:
            rows = self.servers[0].call("GET", "/tasks/agents/out").json()["series"] or []
            return {row["tags"]["series"]: row["values"][0][1] for row in rows}

        wait_for_no_errors("the points without a key are counted", lambda: self.agents.errors(totals()))
        acknowledged, counted, attempted = self.agents.acknowledged(), self.agents.counted(totals()), len(self.agents.attempted)
        print(f"Passed: {acknowledged} acknowledged <= {counted} counted <= {attempted} attempted points without a key")

    def results(self) -> dict[str, Any]:
        found: dict[str, Any] = {
            key: [(alert["time"], alert["message"]) for alert in alerts] for key, alerts in self.services.notifications().items()
        }
        for server in self.servers:
            tasks = server.call("GET", "/tasks").json()["tasks"]
            found[f"tasks on {server.name}"] = sorted((task["id"], task["executing"]) for task in tasks)
            for series in server.call("GET", "/tasks/totals/out").json()["series"] or []:
                found[f"total of {series['tags']['host']} on {server.name}"] = [row[1] for row in series["values"]]
        return found


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--old", type=Path, metavar="DIR", help="binaries to upgrade from, instead of building them")
    parser.add_argument("--new", type=Path, metavar="DIR", default=current_binaries(), help="binaries to upgrade to")
    options = parser.parse_args()
    old = options.old or releases.build(releases.releases()[-1])
    root = Path(tempfile.mkdtemp(prefix="farad-upgrade-"))
    try:
        with running_services(SUBNET) as services, deployment(root, SUBNET, 3, SETTINGS) as servers:
            Upgrade(servers, services, old.resolve(), options.new.resolve()).run()
    except Failure as failure:
        print(f"FAILED: {failure}\nLogs and data directories are in {root}", file=sys.stderr)
        return 1
    shutil.rmtree(root)
    return 0


if __name__ == "__main__":
    sys.exit(main())
