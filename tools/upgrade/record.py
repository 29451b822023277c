"""Records the stored directories of a release with that release's own binaries.

    record.py --bin DIR --release COMMIT [KIND...]

The servers are filled, checkpointed, given more work that stays in the log, and killed. The same build then opens the
result twice; the responses on which both runs agree must be all of them, and become the expected ones.
"""

import argparse
import json
import os
import re
import socket
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Any

import incidents
import rule_groups
import workload
from releases import Release, releases
from servers import Failure, Server, compile_library, wait_until
from stored import ADMIN, ARCHIVES, BACKUP, Installation, differences, installed, unexpected_differences, unpacked
from workload import DBRPS, EPOCH

KINDS = ("single", "cluster", "isolated", "backup")
ARCHIVE_BYTES_MAX = 500_000
READER = "reader:stored-reader-password"
ON_CALL = "responder:stored-responder-password"

# Nothing signals that ticks, calls and deliveries have all finished, so recording waits for a quiet period.
QUIET_SECONDS = 3.0


def at(hour: int, minute: int) -> int:
    return EPOCH + hour * 3600 + minute * 60


def kinds_of(release: Release) -> tuple[str, ...]:
    """Format 1 has neither backups nor members that continue without quorum."""
    return KINDS if release.storage_format >= 2 else KINDS[:2]


def points(seconds: range, storage_format: int) -> str:
    return workload.points(seconds) + (f"\n{incidents.points(seconds, storage_format)}" if storage_format >= 3 else "")


def create_task(server: Server, name: str, script: str, status: str = "enabled") -> None:
    dbrps = workload.LOOPBACK_DBRPS if name == "loopback_reader" else DBRPS
    kind = "batch" if script.startswith("batch") else "stream"
    server.call("POST", "/tasks", {"id": name, "type": kind, "dbrps": dbrps, "script": script, "status": status})


def define(server: Server, url: str, storage_format: int) -> None:
    tasks = workload.stream_tasks(url) | (workload.format_2_tasks(url) if storage_format >= 2 else {})
    for name, script in tasks.items():
        create_task(server, name, script)
    create_task(server, "enabled_late", workload.COUNTER, "disabled")
    for topic, handler in workload.handlers(url, storage_format):
        server.call("POST", f"/alerts/topics/{topic}/handlers", handler)
    variables = {"threshold": {"type": "float", "value": 30.5}}
    task = {"dbrps": DBRPS, "vars": variables, "status": "enabled"}
    server.call("POST", "/tasks", task | {"id": "with_vars", "type": "stream", "script": workload.TEMPLATE})
    if storage_format < 2:
        return
    server.call("POST", "/templates", {"id": "above", "type": "stream", "script": workload.TEMPLATE})
    server.call("POST", "/tasks", task | {"id": "from_template", "template-id": "above"})
    name, password = READER.split(":")
    server.call("POST", "/users", {"name": name, "password": password, "type": "normal", "permissions": ["read_api"]})
    for name, host, end in (("lasting", "h3", "2099-01-01T00:00:00Z"), ("expiring", "h4", "2090-01-01T03:00:00Z")):
        silence = {"id": name, "matchers": [f"host={host}", "topic=hosts"], "end": end}
        server.call("POST", "/alerts/silences", silence | {"author": "ops", "comment": "maintenance"})
    server.call("POST", "/config/smtp/", {"set": {"from": "alerts@example.com"}})
    flux = 'option task = {name: "rollup", every: 1h}\nfrom(bucket: "telegraf") |> range(start: -1h)'
    server.call("POST", "/api/v2/tasks", {"flux": flux, "status": "inactive"})
    if storage_format < 3:
        return
    name, password = ON_CALL.split(":")
    permissions = ["on_call", "write_alerts"]
    server.call("POST", "/users", {"name": name, "password": password, "type": "normal", "permissions": permissions})
    server.call("PUT", "/tables/limits", {"rows": {"cpu": {"crit": 90}, "cpu/h1": {"crit": 95.5}, "cpu/h2": {"crit": 80}}})
    server.call("PUT", "/tables/owners", {"rows": {"h1": {"team": "Zürich", "code": "007", "paged": True}}})
    for name, script in workload.format_3_tasks().items():
        create_task(server, name, script)
    incidents.define(server, url, storage_format)
    if storage_format < 4:
        return
    for name, script in workload.format_4_tasks(url).items():
        create_task(server, name, script)
    if storage_format < 5:
        return
    server.call("PUT", "/tables/classes", {"rows": workload.CLASSES})
    for name, script in workload.format_5_tasks().items():
        create_task(server, name, script)
    server.call("PUT", f"/rules/{rule_groups.FILE}", {"groups": rule_groups.groups()})


def prepare_format_4(installation: Installation) -> None:
    """Makes the servers begin with a trial, read a load directory, and end orphaned alerts promptly."""
    for name, text in workload.LOADED_FILES.items():
        path = installation.root / "load" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)

    for server in installation.servers:
        server.environment |= {
            "KAPACITOR_FARAD_TRIAL": "true",
            "KAPACITOR_FARAD_ORPHAN_GRACE": "1s",
            "KAPACITOR_LOAD_ENABLED": "true",
            # Absolute, but without a path of the recording machine.
            "KAPACITOR_LOAD_DIR": "/proc/self/cwd/load",
        }


def end_trial(server: Server) -> None:
    wait_until("the trial runs", lambda: server.call("GET", "/trial").json()["state"] == "running")
    server.call("POST", "/trial/end", {"topics": []})


def end_alerts(server: Server) -> None:
    """Ends alerts without a point: one by forgetting its group, and others by deleting their task."""
    server.call("POST", "/alerts/resolve", {"matchers": ["id=h1", "topic=forgetting"], "author": "ops", "forget": True})
    server.call("DELETE", "/tasks/orphaned")
    wait_until("the orphaned alerts end", lambda: server.call("GET", "/alerts/topics/orphaned").json()["level"] == "OK")


def change_tasks(server: Server, storage_format: int) -> None:
    create_task(server, "created_late", workload.COUNTER)
    server.call("DELETE", "/tasks/deleted")
    for name, change in (
        ("enabled_late", {"status": "enabled"}),
        ("disabled", {"status": "disabled"}),
        ("restarted", {"status": "disabled"}),
        ("restarted", {"status": "enabled"}),
        ("reloaded", {"script": workload.CHANGED_COUNTER}),
        # This one continues to run its previous script.
        ("redefined", {"script": workload.CHANGED_COUNTER}),
    ):
        server.call("PATCH", f"/tasks/{name}", change)
    if storage_format >= 2:
        server.call("POST", "/tasks/reloaded/reload")
        acknowledgement = {"matchers": ["id=h1", "topic=hosts"], "author": "ops", "comment": "investigating"}
        server.call("POST", "/alerts/acknowledge", acknowledgement)
    else:
        server.call("PATCH", "/tasks/reloaded", {"status": "disabled"})
        server.call("PATCH", "/tasks/reloaded", {"status": "enabled"})


def checkpoints(server: Server) -> list[int]:
    return [shard["checkpoint-index"] for shard in server.call("GET", "/cluster/shards").json()["shards"]]


def fill(installation: Installation, binaries: Path, kind: str) -> None:
    """Leaves seconds 0 to 13 of the workload in checkpoints and seconds 14 to 20 in the log."""
    server, storage_format = installation.servers[0], installation.manifest["format"]
    library = compile_library(Path(__file__).with_name("hostname.c"), installation.root)
    for member in installation.servers:
        member.environment["LD_PRELOAD"] += f" {library}"
        if storage_format >= 2:
            member.environment["KAPACITOR_AUTH_ADMIN_PASSWORD"] = ADMIN.split(":")[1]
    installation.services.outage = True
    # Differs from what the source serves later, which shows whether the stored content is used.
    installation.services.threshold = 20.0
    if storage_format >= 4:
        prepare_format_4(installation)

    installation.start(binaries, KAPACITOR_FARAD_CHECKPOINT_INTERVAL="1s")
    if storage_format >= 4:
        end_trial(server)
    define(server, installation.services.url, storage_format)
    for now, seconds in ((at(0, 15), range(7)), (at(1, 10), range(7, 14))):
        installation.clock.set(now)
        time.sleep(QUIET_SECONDS)
        server.write(points(seconds, storage_format))
        time.sleep(QUIET_SECONDS)
    time.sleep(QUIET_SECONDS)
    installation.kill()

    isolation = {"KAPACITOR_CLUSTER_ALONE_AFTER": "3s"} if kind == "isolated" else {}
    installation.start(binaries, KAPACITOR_FARAD_CHECKPOINT_INTERVAL="24h", **isolation)
    started = time.monotonic()
    reports_checkpoints = len(installation.servers) > 1
    if reports_checkpoints:
        wait_until("every shard has loaded a checkpoint", lambda: all(checkpoints(server)))
    before = checkpoints(server)
    installation.services.receivers.outage = True
    server.write(points(range(14, 17), storage_format))
    change_tasks(server, storage_format)
    if storage_format >= 4:
        end_alerts(server)
    if storage_format >= 3:
        server.call("PATCH", "/tables/limits", {"rows": {"cpu/h2": None, "cpu/h3": {"crit": 70}}})
        incidents.change(server, installation.services.url, storage_format, installation.services.receivers)
        time.sleep(QUIET_SECONDS)
    # Format 1 must be killed before its next checkpoints.
    pause = QUIET_SECONDS if storage_format >= 2 else QUIET_SECONDS / 3
    installation.clock.set(at(2, 10))
    time.sleep(pause)
    server.write(points(range(17, 19 if isolation else 21), storage_format))
    time.sleep(pause)
    # Whatever the interval, format 1 waits as many seconds as it has shards and then checkpoints one shard a second.
    shards = installation.manifest["shards"]
    if reports_checkpoints:
        unchanged = sum(old == new for old, new in zip(before, checkpoints(server), strict=True))
    else:
        unchanged = shards if storage_format >= 2 else 2 * shards - int(time.monotonic() - started) - 1
    if unchanged < shards * 3 / 4:
        raise Failure(f"only {unchanged} of {shards} shards have work behind a checkpoint; record on an idle machine")
    if isolation:
        for member in installation.servers[1:]:
            member.kill()
        wait_until("the member continues without quorum", (server.data / "alone").exists)
        if "x-farad-alone" not in server.write(points(range(19, 21), storage_format)).headers:
            raise Failure("the member was not isolated")
        time.sleep(QUIET_SECONDS)
    if storage_format >= 3:
        installation.manifest["notified"] = installation.incidents()
        incidents.require_cases(installation.services.receivers, storage_format, is_isolated=bool(isolation))
        # The servers must also have stored that the last notifications were delivered.
        time.sleep(QUIET_SECONDS)
    if kind == "backup":
        (installation.root / BACKUP).write_bytes(server.call("GET", "/storage/backup").body)
    installation.kill()


def probes(installation: Installation) -> list[str]:
    server = installation.servers[0]
    found = ["/tasks?limit=1000&script-format=raw", "/alerts/topics", "notifications"]
    for task in server.call("GET", found[0]).json()["tasks"]:
        found += [f"/tasks/{task['id']}/{name}" for name in re.findall(r"httpOut\('(\w+)'\)", task["script"])]
    for topic in installation.observe("/alerts/topics")["topics"]:
        found += [f"/alerts/topics/{topic['id']}/{part}" for part in ("events", "handlers")]
    if installation.manifest["format"] >= 2:
        found += ["/templates?script-format=raw", "/users", f"login {READER}", "/config/smtp/", "/api/v2/tasks"]
        found += ["/alerts?limit=1000", "/alerts/silences", "/alerts/history?limit=10000", "influxdb"]
    if installation.manifest["format"] >= 3:
        found += ["incidents", "/alerts/routes", "/alerts/pending", f"login {ON_CALL}"]
        found += ["/tables", "/tables/limits", "/tables/owners"]
    if installation.manifest["format"] >= 4:
        found += ["/trial", "/tables/loaded"]
    if installation.manifest["format"] >= 5:
        found += ["/tables/classes", "/rules", f"/rules/{rule_groups.FILE}"]
        found += [f"/alerts/timeline?id={case}/a" for case in incidents.cases_of(5)]
    return found


def settled_responses(installation: Installation) -> dict[str, Any]:
    def after_pause() -> dict[str, Any]:
        time.sleep(QUIET_SECONDS)
        return {probe: installation.observe(probe) for probe in probes(installation)}

    current = after_pause()
    for _ in range(5):
        previous, current = current, after_pause()
        if current == previous:
            return current
    raise Failure("the responses keep changing:\n" + "\n".join([*differences(previous, current, "")][:40]))


def observe_stages(archive: Path, binaries: Path) -> list[dict[str, Any]]:
    with unpacked(archive) as installation:
        if (installation.root / BACKUP).exists():
            installation.restore_backup(binaries)
        installation.start(binaries)
        observed = []
        for stage in installation.manifest["stages"]:
            installation.enter(stage)
            observed.append(settled_responses(installation))
        installation.require_closed_incidents()
        return observed


def scrub(directory: Path) -> None:
    """Removes what identifies the recording machine, and fails if something is left."""
    for path in sorted(directory.rglob("*")):
        if path.name.startswith("LOG"):
            path.unlink()
        elif path.name == "boot":
            # Every machine then sees a reboot since the data was written, including this one.
            path.write_text("00000000-0000-0000-0000-000000000000")
        elif path.is_file():
            content = path.read_bytes()
            for name in {str(directory.parent), str(ARCHIVES.parent), socket.gethostname()} - {"localhost"}:
                # A very short host name occurs in binary data by chance.
                if len(name) > 4 and name.encode() in content:
                    raise Failure(f"{path} contains {name!r}")
            if path.suffix == ".seg":
                # Turns the preallocated end of a log segment into a hole, which tar leaves out.
                os.truncate(path, len(content.rstrip(b"\0")))
                os.truncate(path, len(content))


def pack(root: Path, names: list[str], manifest: dict[str, Any], archive: Path) -> None:
    (root / "manifest.json").write_text(json.dumps(manifest))
    # Python's tarfile cannot write sparse files.
    options = ["--sparse", "--hard-dereference", "--sort=name", "--format=gnu"]
    anonymous = ["--owner=0", "--group=0", "--numeric-owner", "--mtime=@0"]
    command = ["tar", "-cJf", str(archive), "-C", str(root), *options, *anonymous, "manifest.json", *names]
    subprocess.run(command, check=True)
    if archive.stat().st_size >= ARCHIVE_BYTES_MAX:
        raise Failure(f"{archive.name} has {archive.stat().st_size} bytes; the limit is {ARCHIVE_BYTES_MAX}")


def stages_of(storage_format: int) -> list[dict[str, Any]]:
    stages: list[dict[str, Any]] = [
        {"name": "restart", "clock": at(2, 15), "points": ""},
        {"name": "points", "clock": at(2, 19), "points": points(range(21, 33), storage_format)},
        {"name": "timers", "clock": at(3, 30), "points": ""},
        {"name": "end", "clock": at(3, 35), "points": points(range(33, 35), storage_format)},
    ]
    if storage_format >= 3:
        healthy = incidents.points(range(incidents.RECOVERY, 50), storage_format)
        resolved = incidents.received_alerts(ends="2090-01-01T03:39:00Z")
        stages += [
            {"name": "recovery", "clock": at(3, 40), "points": healthy, "alerts": resolved},
            # More than one group interval after the recovery, which `enter` delays by a minute.
            {"name": "closed", "clock": at(3, 57), "points": ""},
        ]
    return stages


def record(binaries: Path, release: Release, kind: str) -> Path:
    stages = stages_of(release.storage_format)
    manifest = {
        "release": release.commit,
        "archive": f"{release.commit}-{kind}",
        "format": release.storage_format,
        "members": 3 if kind in ("cluster", "isolated") else 1,
        "shards": 3 if release.storage_format >= 2 else 12,
        # Addresses are part of the stored data. A subnet for each archive lets them be checked concurrently.
        "subnet": f"127.{100 + releases().index(release)}.{24 + KINDS.index(kind)}",
        "stages": stages,
    }
    archive = ARCHIVES / f"{release.commit}-{kind}.tar.xz"
    with tempfile.TemporaryDirectory(prefix="farad-record-") as directory:
        root = Path(directory)
        with installed(root, manifest, at(0, 10)) as installation:
            fill(installation, binaries, kind)
        for server in installation.servers:
            scrub(server.data)
        names = [BACKUP] if kind == "backup" else [server.name for server in installation.servers]
        draft = root / archive.name
        pack(root, names, manifest, draft)
        first, second = observe_stages(draft, binaries), observe_stages(draft, binaries)
        for stage, expected, repeated in zip(stages, first, second, strict=True):
            stage["expected"] = expected
            unstable = [
                line for probe in expected for line in unexpected_differences(manifest, stage, probe, repeated.get(probe))
            ]
            if unstable:
                raise Failure("\n".join([f"two runs of the release differ in stage {stage['name']}:", *unstable[:40]]))
        pack(root, names, manifest, archive)
    return archive


def main() -> None:
    known = {release.commit: release for release in releases()}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=Path, required=True, help="directory with the release's kapacitord")
    parser.add_argument("--release", required=True, choices=known)
    parser.add_argument("kinds", nargs="*", metavar="KIND", help=f"{', '.join(KINDS)}; default: all that apply")
    options = parser.parse_args()
    release = known[options.release]
    if unknown := set(options.kinds) - set(kinds_of(release)):
        parser.error(f"{release.commit} has no kind {', '.join(sorted(unknown))}")
    for kind in options.kinds or kinds_of(release):
        archive = record(options.bin.resolve(), release, kind)
        print(f"{archive.name}: {archive.stat().st_size} bytes")


if __name__ == "__main__":
    main()
