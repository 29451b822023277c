"""The routed alerts that go into a stored directory from format 3 on: one case for each state of an incident.

A case is a group of the routing tree. Its timers are longer than any test, so it is flushed only when the clock jumps:

    clock    0:15   1:10           2:10            2:15   2:19    3:30    3:35    3:40    3:57
    flush           yes            yes                            yes                     yes
    seconds  0-6    7-13 | 14-16   17-20   kill           21-32           33-34   35-49

At the bar the servers have their last checkpoint, and the flaky receivers go down until the kill. An isolated member
gets seconds 19 and 20.
"""

from dataclasses import dataclass
from typing import Any

from receivers import ACKNOWLEDGED, FIRING, FLAKY, RESOLVED, Receivers, receiver_url, statuses, tree_receiver
from servers import Failure, Server, wait_until
from workload import DBRPS, EPOCH

# The second from which no host fails.
RECOVERY = 35
ALWAYS = range(RECOVERY)
PENDING_SECONDS = 12


@dataclass(frozen=True)
class Case:
    # The seconds in which each host fails.
    failing: dict[str, range]
    # The notifications of the group's webhook before the kill.
    notified: list[str]
    task: str = "routed"
    first_format: int = 3


CASES = {
    "open": Case({"a": ALWAYS, "b": ALWAYS}, [FIRING]),
    "opened_after_checkpoint": Case({"a": range(14, RECOVERY)}, [FIRING]),
    "closed": Case({"a": range(7)}, [FIRING, RESOLVED]),
    "shrinking": Case({"a": ALWAYS, "b": range(25)}, [FIRING]),
    # These changes wait for the group's next flush.
    "waiting": Case({"a": range(17, RECOVERY)}, []),
    "growing": Case({"a": ALWAYS, "b": range(17, RECOVERY)}, [FIRING]),
    "resolving": Case({"a": range(17)}, [FIRING]),
    # Both are due for a reminder at 3:10.
    "reminded": Case({"a": ALWAYS}, [FIRING]),
    "acknowledged": Case({"a": ALWAYS}, [FIRING]),
    # These holds end after the restart.
    "silenced": Case({"a": ALWAYS}, []),
    "muted": Case({"a": ALWAYS}, []),
    "inhibited": Case({"a": ALWAYS}, []),
    # A new tree gives it to a second receiver. Both need the recovery.
    "moved": Case({"a": ALWAYS}, [FIRING, FIRING]),
    "queued_failure": Case({"a": range(14, RECOVERY)}, []),
    "queued_recovery": Case({"a": range(14)}, [FIRING]),
    # These are flushed every second, so an isolated member notifies of second 19.
    "urgent_failure": Case({"a": range(19, RECOVERY)}, [FIRING]),
    "urgent_recovery": Case({"a": range(19)}, [FIRING, RESOLVED]),
    "pending": Case({"a": range(11, RECOVERY), "b": range(18, RECOVERY)}, [], task="pending"),
    "kept_firing": Case({"a": range(13)}, [FIRING], task="pending"),
    # Sent by Prometheus.
    "received": Case({}, [FIRING]),
    # PagerDuty gets the acknowledgement of both. A second incident follows: for host b after the restart, and for an
    # undone acknowledgement before the kill.
    "pager_acknowledged": Case({"a": ALWAYS, "b": range(25, 33)}, [FIRING], first_format=4),
    "pager_reopened": Case({"a": ALWAYS}, [FIRING], first_format=4),
    # A silence and a route that match derived labels.
    "silenced_by_label": Case({"a": ALWAYS}, [], first_format=4),
    "routed_by_label": Case({"a": ALWAYS}, [FIRING], first_format=4),
}


def cases_of(storage_format: int) -> dict[str, Case]:
    return {name: case for name, case in CASES.items() if case.first_format <= storage_format}


def points(seconds: range, storage_format: int) -> str:
    return "\n".join(
        f"{case.task},case={name},host={host} failing={str(second in failing).lower()} {EPOCH + second}"
        for second in seconds
        for name, case in cases_of(storage_format).items()
        for host, failing in case.failing.items()
    )


def received_alerts(ends: str) -> list[dict[str, Any]]:
    labels = {"alertname": "HostDown", "case": "received", "host": "a", "severity": "warning"}
    return [{"labels": labels, "annotations": {"summary": "a is down"}, "startsAt": "2090-01-01T00:09:00Z", "endsAt": ends}]


def tree(url: str, storage_format: int, receiver_of_moved: str) -> dict[str, Any]:
    routes = [
        {"matchers": ['case=~"reminded|acknowledged"'], "repeat_interval": "2h"},
        {"matchers": ['case="muted"'], "mute_time_intervals": ["night"]},
        {"matchers": ['case="moved"'], "receiver": receiver_of_moved},
        {"matchers": ['case=~"queued_.*"'], "receiver": FLAKY},
        {"matchers": ['case=~"urgent_.*"'], "group_wait": "0s", "group_interval": "1s"},
    ]
    receivers = [tree_receiver(url, name) for name in ("ops", "db", FLAKY)]
    urgency = {}
    if storage_format >= 4:
        pager = tree_receiver(url, "pager")
        pager["pagerduty_configs"][0]["send_acknowledged"] = True
        receivers.append(pager)
        routes += [
            {"matchers": ['case=~"pager_.*"'], "receiver": "pager"},
            {"matchers": ['case="routed_by_label"', 'task="routed"'], "receiver": "db"},
        ]
        urgency = {"default_urgency": "level"}

    timers = {"group_wait": "15m", "group_interval": "15m", "repeat_interval": "24h"}
    return {
        "route": {"receiver": "ops", "group_by": ["case"], **timers, "routes": routes},
        "receivers": receivers,
        **urgency,
        "inhibit_rules": [{"source_matchers": ['case="shrinking"', 'host="b"'], "target_matchers": ['case="inhibited"']}],
        "time_intervals": [{"name": "night", "time_intervals": [{"times": [{"start_time": "00:00", "end_time": "03:00"}]}]}],
    }


def handlers(url: str) -> list[dict[str, Any]]:
    """Beside the tree, topic handlers get the same alerts."""
    reminders = {"url": receiver_url(url, "reminded", "topic"), "repeat-interval": "150m"}
    return [
        {"id": "tree", "kind": "route"},
        {"id": "pager", "kind": "pagerduty2"},
        {"id": "post", "kind": "post", "options": {"url": receiver_url(url, "post", "topic")}},
        {"id": "flaky", "kind": "post", "options": {"url": receiver_url(url, "post", FLAKY)}, "match": '"case" =~ /queued/'},
        {"id": "reminders", "kind": "post", "options": reminders, "match": '"case" =~ /reminded|acknowledged/'},
    ]


def define(server: Server, url: str, storage_format: int) -> None:
    pagerduty = {"enabled": True, "url": receiver_url(url, "pagerduty", "topic"), "routing-key": "key-of-topic"}
    server.call("POST", "/config/pagerduty2/", {"set": pagerduty})
    server.call("PUT", "/alerts/routes", {"config": tree(url, storage_format, receiver_of_moved="ops")})
    for handler in handlers(url):
        server.call("POST", "/alerts/topics/services/handlers", handler)
    nightly = {"start": "2090-01-01T00:00:00Z", "end": "2090-01-01T03:00:00Z", "every": "1d", "time-zone": "Europe/Berlin"}
    server.call("POST", "/alerts/silences", {"id": "zoned", "matchers": ["case=silenced"], "author": "ops", **nightly})
    if storage_format >= 4:
        # The last pattern is too large for format 3.
        matchers = ["case=silenced_by_label", "alertname=routed", "severity=critical", "host!~[ab]*a[ab]{20}"]
        server.call("POST", "/alerts/silences", {"id": "by_label", "matchers": matchers, "author": "ops", **nightly})
    for name, periods in (("routed", ""), ("pending", f".for({PENDING_SECONDS}s).keepFiringFor({PENDING_SECONDS}s)")):
        script = (
            f"stream|from().measurement('{name}').groupBy('case', 'host')"
            """|alert().id('{{ index .Tags "case" }}/{{ index .Tags "host" }}').details('{{ .ID }}')"""
            f""".crit(lambda: "failing"){periods}.stateChangesOnly().topic('services')"""
            f".runbook('{url}/runbook').annotation('team', 'db')"
        )
        server.call("POST", "/tasks", {"id": name, "type": "stream", "dbrps": DBRPS, "script": script, "status": "enabled"})
    server.send_alerts(received_alerts(ends="2099-01-01T00:00:00Z"))


def change(server: Server, url: str, storage_format: int, receivers: Receivers) -> None:
    server.call("PUT", "/alerts/routes", {"config": tree(url, storage_format, receiver_of_moved="db")})
    server.call("POST", "/alerts/acknowledge", {"matchers": ["case=acknowledged"], "author": "ops", "comment": "on it"})
    if storage_format < 4:
        return

    def acknowledged_incidents() -> int:
        return sum(ACKNOWLEDGED in statuses(received) for received in receivers.incidents(merge_copies=True).values())

    server.call("POST", "/alerts/acknowledge", {"matchers": ["case=~pager_.*"], "author": "ops"})
    wait_until("PagerDuty has both acknowledgements", lambda: acknowledged_incidents() == 2)
    server.call("POST", "/alerts/acknowledge", {"matchers": ["case=pager_reopened"], "undo": True})

    options = {"url": receiver_url(url, "post", "late"), "catch-up": True}
    late = {"id": "late", "kind": "post", "options": options, "match": "\"case\" == 'open'"}
    server.call("POST", "/alerts/topics/services/handlers", late)


def require_cases(receivers: Receivers, storage_format: int, *, is_isolated: bool) -> None:
    """Fails unless the notifications before the kill show every case in the state that it stands for."""
    if receivers.refused_by != {f"{protocol}/{FLAKY}" for protocol in ("webhook", "pagerduty", "post")}:
        raise Failure(f"notifications are queued only for {sorted(receivers.refused_by)}")
    notified = {key: got for key, got in receivers.incidents(merge_copies=True).items() if key.startswith("webhook/")}
    for name, case in cases_of(storage_format).items():
        groups = [notifications for key, notifications in notified.items() if key.endswith(f':{{case="{name}"}}')]
        actual = [status for notifications in groups for status in statuses(notifications)]
        expected = case.notified
        if name == "urgent_recovery" and is_isolated and storage_format >= 4:
            # An isolated member reports the alert's recovery, but keeps the group open until it rejoins.
            expected = [FIRING, FIRING]
        if actual != expected:
            raise Failure(f"the webhook of case {name} got {groups}, expected {expected}")
