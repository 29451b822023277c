"""Checks that a build opens a stored directory whole.

    stored.py [--bin DIR] [--timeout SECONDS] [--keep DIR] ARCHIVE...

An archive holds data directories or a backup file, and `manifest.json`. The manifest lists stages: each sets the
clock, writes points, and has the responses that the released build gave then. A build may add fields to a response.
From format 3 on, `notified` has the incidents that the receivers knew when the servers were killed.
"""

import argparse
import contextlib
import json
import re
import shutil
import sys
import tarfile
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import rule_groups
from receivers import Incidents, by_group_key, still_open
from servers import (
    API,
    POLL_SECONDS,
    TIMEOUT_SECONDS,
    Clock,
    Failure,
    Server,
    current_binaries,
    deployment,
    wait_until_healthy,
)
from services import Services, running_services, url_of

ARCHIVES = Path(__file__).resolve().parent / "stored"
BACKUP = "farad.backup"
ADMIN = "admin:stored-admin-password"
BUILT_IN_TOPIC = "farad"

# Response fields that describe the running process or the moment of the request, by the start of the path.
VOLATILE_FIELDS = {"/tasks?": {"stats", "dot", "node-errors"}, "/alerts?": {"duration"}, "/alerts/timeline?": {"last"}}
# The clock of the first stage.
RESTART = "2090-01-01T02:15"
# A recovery with this message has the time at which a timer ran.
EXPIRED = "its group expired without new points"

# Results that may differ from the release: (release or archive, pattern for the start of "STAGE DIFFERENCE", reason).
EXCLUSIONS = [
    *(
        (
            release,
            r"\w+ /alerts/topics/[^/]+/handlers\..*options\.url: 'http://[^/']+/\(hidden\)'",
            "The API hides the path of a handler's URL. The notifications show that it is still used.",
        )
        for release in ("dcc9e947", "08c927d9", "9233c7a7", "bd428ea9", "051465e5")
    ),
    (
        "dcc9e947",
        r"restart /tasks/(union|join_fill)/",
        "A union, and a join with fill, no longer wait forever for a silent parent, so the waiting points may be "
        "emitted before new ones arrive. The later stages compare them.",
    ),
    ("dcc9e947", r"\w+ /tasks/lambdas/rand\.series.*values\[\d+\]\[2\]:", "rand() now has a seed for each task."),
    (
        "dcc9e947",
        r"\w+ /alerts/topics/hosts/handlers\..*headers\.X-Team: '\(hidden\)'",
        "The API now hides header values. The notifications show that the header is still sent.",
    ),
    (
        "dcc9e947",
        r"\w+ /alerts/topics(/no_recoveries/events|\.topics\[no_recoveries\])",
        "With noRecoveries, the topic wrongly kept the last level after the alert had recovered.",
    ),
    *(
        (
            release,
            r"\w+ /alerts/topics/inhibited/events\.events: 6 items, expected 5; missing \[\], extra \['h1'\]",
            "A topic now has the state of an inhibited alert.",
        )
        for release in ("dcc9e947", "08c927d9")
    ),
    (
        "08c927d9",
        r"\w+ /alerts/history\?limit=10000\.changes\[h3 .*\]\.silence: '', expected 'lasting'",
        "A silence no longer withholds the recovery of a failure that was sent.",
    ),
    (
        "08c927d9-isolated",
        r"\w+ /alerts\?limit=1000\.alerts\[h3 .*\]\.suppressed",
        "Backfilled events that the isolated member has already handled no longer count as withheld by a silence.",
    ),
    (
        "08c927d9-isolated",
        r"restart /tasks/(union|join_fill)/",
        "On a slow machine the rejoin outlasts the idle timeout of these nodes. The later stages compare them.",
    ),
    (
        "9233c7a7-isolated",
        r"restart /tasks/join_fill/",
        "On a slow machine the rejoin outlasts the idle timeout of this node. The later stages compare it.",
    ),
    (
        "9233c7a7",
        r"\w+ /alerts\?limit=1000\.alerts\[inhibited/a .*\]\.inhibited: True",
        "The release did not show that inhibit_rules holds an alert.",
    ),
    (
        "9233c7a7-backup",
        r"""\w+ incidents\[\w+/flaky .*case="queued_failure"}\]: \['firing [^']*'(, 'resolved [^']*')?\], expected""",
        "The release lost a routed page that was queued during the backup.",
    ),
    *(
        (
            archive,
            r"restart /tasks/join_fill/",
            "On a slow machine the check outlasts the idle timeout of this node, also in the release. "
            "The later stages compare it.",
        )
        for archive in ("bd428ea9-isolated", "051465e5-cluster", "051465e5-isolated")
    ),
    (
        "051465e5-isolated",
        r"restart /tasks/union/",
        "On a slow machine the rejoin outlasts the idle timeout of this node. The later stages compare it.",
    ),
    *(
        (
            archive,
            r"\w+ incidents\[webhook/flaky .*\]: \[('[^']*')(, \1){0,2}(|, '[^']*')\], expected \[\1(, \1){0,2}\3\]$",
            "Both sides of the partition had this notification pending. Each may send it, and one correction may follow, so the "
            "number of copies also varies between runs of the release.",
        )
        for archive in ("bd428ea9-isolated", "051465e5-isolated")
    ),
]


def settings(manifest: dict[str, Any]) -> dict[str, str]:
    """The configuration for an archive. Every external service is one of the mocks."""
    url = url_of(manifest["subnet"])
    values = {"CLUSTER_SHARDS": str(manifest["shards"])}
    if manifest["format"] >= 2:
        values |= {
            "HTTP_AUTH_ENABLED": "true",
            "AUTH_BCRYPT_COST": "4",
            "FLUXTASK_ENABLED": "true",
            "INFLUXDB_0_ENABLED": "true",
            "INFLUXDB_0_URLS_0": url,
            "INFLUXDB_0_DISABLE_SUBSCRIPTIONS": "true",
            "INFLUXDB_0_COMPRESSION": "none",
            "KUBERNETES_0_ENABLED": "true",
            "KUBERNETES_0_ID": "mock",
            "KUBERNETES_0_API_SERVERS_0": url,
            "SWARM_0_ENABLED": "true",
            "SWARM_0_ID": "mock",
            "SWARM_0_SERVERS_0": url,
            "EC2_0_ENABLED": "true",
            "EC2_0_ID": "mock",
            "EC2_0_REGION": "mock",
            "EC2_0_ACCESS_KEY": "mock",
            "EC2_0_SECRET_KEY": "mock",
        }
    if manifest["format"] >= 5:
        store = url + rule_groups.PATH
        values |= {"PROMETHEUS_0_URL": store, "PROMETHEUS_0_REMOTE_WRITE_URL": f"{store}/api/v1/write"}
    return {f"KAPACITOR_{key}": value for key, value in values.items()} | {"AWS_ENDPOINT_URL": f"{url}/autoscaling"}


@dataclass
class Installation:
    """The servers of an archive with their clock and the services that they call."""

    root: Path
    manifest: dict[str, Any]
    servers: list[Server]
    services: Services
    clock: Clock

    def start(self, binaries: Path, **environment: str) -> None:
        for server in self.servers:
            server.start(binaries, **environment)
        wait_until_healthy(self.servers)

    def restore_backup(self, binaries: Path) -> None:
        status, output = self.servers[0].run(binaries, "restore", BACKUP)
        if status != 0:
            raise Failure(f"restore exited with status {status}: {output}")

    def kill(self) -> None:
        for server in self.servers:
            server.kill()

    def enter(self, stage: dict[str, Any]) -> None:
        if stage["name"] != "restart":
            # This stage is a whole number of intervals after some groups' notifications, and would race their flush.
            self.clock.set(stage["clock"] + (60 if stage["name"] == "recovery" else 0))
        if stage["points"]:
            self.servers[-1].write(stage["points"])
        if "alerts" in stage:
            self.servers[-1].send_alerts(stage["alerts"])

    def incidents(self) -> Incidents:
        """What the receivers got since the servers were started. A single server has no reason to send a copy."""
        return self.services.receivers.incidents(merge_copies=len(self.servers) > 1)

    def observe(self, probe: str) -> Any:
        """A probe is an API path, `login USER:PASSWORD`, `notifications`, `incidents` or `influxdb`."""
        server = self.servers[0]
        if probe == "notifications":
            return [{"id": key, "received": value} for key, value in sorted(self.services.notifications().items())]
        if probe == "incidents":
            incidents = self.incidents()
            if self.manifest["format"] <= 3:
                # `require_closed_incidents` checks the keys as they were sent.
                incidents = by_group_key(incidents, [name.split(" ", 1)[1] for name in incidents])
            return [{"id": key, "received": value} for key, value in sorted(incidents.items())]
        if probe == "influxdb":
            return self.services.written_lines()
        if probe.startswith("login "):
            login = probe.removeprefix("login ")
            return {path: server.request("GET", API + path, credentials=login).status for path in ("/tasks", "/users")}
        response = server.request("GET", API + probe)
        volatile = next((fields for start, fields in VOLATILE_FIELDS.items() if probe.startswith(start)), set())
        if response.status != 200:
            return {"http-status": response.status}
        body = response.json()
        if probe.startswith("/alerts?") and self.manifest["format"] <= 3:
            body = merge_tasks(body)
        if probe.startswith("/alerts/timeline?"):
            body = stored_entries(body)
        return normalized(body, volatile)

    def verify(self, timeout: float = TIMEOUT_SECONDS) -> None:
        """Runs all stages against the started servers, after which no incident may be open."""
        self.run_stages(self.manifest["stages"], timeout)
        self.require_closed_incidents()

    def run_stages(self, stages: list[dict[str, Any]], timeout: float = TIMEOUT_SECONDS) -> None:
        """Raises Failure with the differences that persist."""
        previous: dict[str, Any] = {}
        for stage in stages:
            self.enter(stage)
            deadline = time.monotonic() + timeout
            report = []
            for probe, expected in stage["expected"].items():
                # A response that a stage should not change is left to the last stage, which compares all.
                # That would miss a notification that comes too early.
                if previous.get(probe) == expected and stage is not stages[-1] and probe != "incidents":
                    continue
                while (found := self.compare(stage, probe)) and time.monotonic() < deadline:
                    time.sleep(POLL_SECONDS)
                report += found[:3]
            if report:
                logs = [f"{server.name}:\n{server.log_tail()}" for server in self.servers]
                raise Failure("\n".join([f"stage {stage['name']} differs:", *report, *logs]))
            previous = stage["expected"]

    def require_closed_incidents(self) -> None:
        """Every incident must end under the key that opened it, also if the release opened it."""
        unresolved = still_open(self.manifest.get("notified", {}) | self.incidents())
        if (self.root / BACKUP).exists() and self.manifest["format"] <= 3:
            # Backups up to format 3 lack the queued notifications.
            unresolved = [key for key in unresolved if "queued_recovery" not in key]
        if unresolved:
            raise Failure(f"these incidents got no recovery: {unresolved}")

    def compare(self, stage: dict[str, Any], probe: str) -> list[str]:
        return unexpected_differences(self.manifest, stage, probe, self.observe(probe))


def unexpected_differences(manifest: dict[str, Any], stage: dict[str, Any], probe: str, actual: Any) -> list[str]:
    names = (manifest["release"], manifest.get("archive"))
    excluded = [pattern for name, pattern, _ in EXCLUSIONS if name in names]
    differ = incident_differences if probe == "incidents" else differences
    found = differ(stage["expected"][probe], actual, probe)
    return [line for line in found if not any(re.match(pattern, f"{stage['name']} {line}") for pattern in excluded)]


def label(item: Any) -> str:
    """What identifies an element of a list whose order is not part of the stored data; empty for other elements."""
    if not isinstance(item, dict) or not ("id" in item or "name" in item):
        return ""
    return " ".join(str(item[key]) for key in ("topic", "id", "name", "tags", "time", "task", "topics") if key in item)


def merge_tasks(body: dict[str, Any]) -> dict[str, Any]:
    """Up to format 3, the list shows alerts of several tasks as one if their ID, level, time and message are equal."""
    merged: dict[tuple[str, ...], dict[str, Any]] = {}
    for alert in sorted(body["alerts"], key=lambda alert: alert["topics"]):
        has_task = bool(alert.pop("task", ""))
        first = merged.setdefault((*(alert[key] for key in ("id", "level", "time", "message")), str(has_task)), alert)
        if first is not alert:
            first["topics"] = sorted(first["topics"] + alert["topics"])
    return body | {"alerts": list(merged.values()), "total": body["total"] - len(body["alerts"]) + len(merged)}


def stored_entries(timeline: dict[str, Any]) -> list[dict[str, Any]]:
    """The entries from before the restart. Later deliveries have the times and the order of this run."""
    entries = [entry for occurrence in timeline["occurrences"] for entry in occurrence["entries"]]
    return [entry for entry in entries if entry["time"] < RESTART]


def is_built_in(item: Any) -> bool:
    """Whether this is the topic of the alerts about Farad itself, or one of them. They depend on the machine's speed."""
    return isinstance(item, dict) and BUILT_IN_TOPIC in (item.get("id"), item.get("topic"), *item.get("topics", ()))


def normalized(value: Any, volatile: set[str]) -> Any:
    if isinstance(value, dict):
        if str(value.get("message")).endswith(EXPIRED):
            volatile = volatile | {"time", "duration"}
        return {key: normalized(item, volatile) for key, item in sorted(value.items()) if key not in volatile}
    if isinstance(value, list):
        return sorted((normalized(item, volatile) for item in value if not is_built_in(item)), key=label)
    return value


def differences(expected: Any, actual: Any, where: str) -> Iterator[str]:
    """Objects may have additional fields; lists must match element by element."""
    if isinstance(expected, dict) and isinstance(actual, dict):
        for key, item in expected.items():
            if key in actual:
                yield from differences(item, actual[key], f"{where}.{key}")
            else:
                yield f"{where}: no field {key!r} in {actual!r:.200}"
    elif isinstance(expected, list) and isinstance(actual, list):
        if len(expected) != len(actual):
            missing = [label(item) or item for item in expected if item not in actual]
            extra = [label(item) or item for item in actual if item not in expected]
            yield f"{where}: {len(actual)} items, expected {len(expected)}; missing {missing!r:.200}, extra {extra!r:.200}"
            return
        for index, (item, other) in enumerate(zip(expected, actual, strict=True)):
            yield from differences(item, other, f"{where}[{label(item) or index}]")
    elif expected != actual:
        yield f"{where}: {actual!r:.200}, expected {expected!r:.200}"


def incident_differences(expected: Any, actual: Any, where: str) -> Iterator[str]:
    """One line for each incident, so that an exclusion for one hides no other."""
    wanted, got = ({incident["id"]: incident["received"] for incident in side} for side in (expected, actual))
    for key in sorted(wanted.keys() | got.keys()):
        if wanted.get(key) != got.get(key):
            yield f"{where}[{key}]: {got.get(key, [])}, expected {wanted.get(key, [])}"


@contextlib.contextmanager
def installed(root: Path, manifest: dict[str, Any], now: int) -> Iterator[Installation]:
    """Prepares servers on the data directories in `root`, with the clock at `now`."""
    if manifest["format"] >= 2:
        shutil.copy(Path(__file__).with_name("udf_agent.py"), root)
        agent = f'prog = {json.dumps(sys.executable)}\nargs = ["-I", "-S", "udf_agent.py"]\ntimeout = "60s"\n'
        (root / "kapacitor.conf").write_text(f"[udf.functions.counter]\n{agent}")
    subnet = manifest["subnet"]
    with running_services(subnet) as services:
        clock = Clock(root, now)
        with deployment(root, subnet, manifest["members"], settings(manifest) | clock.environment) as servers:
            for server in servers:
                server.credentials = ADMIN if manifest["format"] >= 2 else ""
            yield Installation(root, manifest, servers, services, clock)


def extract(archive: Path, root: Path) -> dict[str, Any]:
    """Unpacks an archive and returns its manifest."""
    with tarfile.open(archive) as tar:
        # Python before 3.11.4 has no extraction filters.
        tar.extraction_filter = getattr(tarfile, "tar_filter", None)
        tar.extractall(root)
    manifest: dict[str, Any] = json.loads((root / "manifest.json").read_text())
    return manifest | {"archive": archive.name.removesuffix(".tar.xz")}


@contextlib.contextmanager
def unpacked(archive: Path, keep: Path | None = None) -> Iterator[Installation]:
    """An archive in a temporary directory, ready to start. Its logs are copied to `keep` at the end."""
    with tempfile.TemporaryDirectory(prefix="farad-stored-") as directory:
        root = Path(directory)
        manifest = extract(archive, root)
        try:
            with installed(root, manifest, manifest["stages"][0]["clock"]) as installation:
                yield installation
        finally:
            if keep is not None:
                keep.mkdir(parents=True, exist_ok=True)
                for log in root.glob("*.log"):
                    shutil.copy(log, keep / f"{archive.name.removesuffix('.tar.xz')}-{log.name}")


def check(binaries: Path, archive: Path, timeout: float = TIMEOUT_SECONDS, keep: Path | None = None) -> None:
    with unpacked(archive, keep) as installation:
        if (installation.root / BACKUP).exists():
            installation.restore_backup(binaries)
        installation.start(binaries)
        installation.verify(timeout)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("archives", nargs="+", type=Path, metavar="ARCHIVE")
    parser.add_argument("--bin", type=Path, default=current_binaries(), help="directory with kapacitord")
    parser.add_argument("--timeout", type=float, default=TIMEOUT_SECONDS, help="how long a stage may differ")
    parser.add_argument("--keep", type=Path, help="directory that receives the server logs")
    options = parser.parse_args()
    failed = False
    for archive in options.archives:
        try:
            check(options.bin.resolve(), archive, options.timeout, options.keep)
            print(f"{archive.name}: ok")
        except Failure as failure:
            print(f"{archive.name}: FAILED: {failure}")
            failed = True
    return int(failed)


if __name__ == "__main__":
    sys.exit(main())
