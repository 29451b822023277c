"""Mock receivers that keep incidents: PagerDuty, an Alertmanager webhook and the target of a `post` handler."""

import hashlib
import json
import threading
from dataclasses import dataclass
from typing import Any

PATH = "/incidents/"
FLAKY = "flaky"
FIRING, ACKNOWLEDGED, RESOLVED = "firing", "acknowledged", "resolved"

# The notifications of each incident in order of arrival, by "PROTOCOL/RECEIVER KEY". Each begins with its status.
Incidents = dict[str, list[str]]


@dataclass(frozen=True)
class Notification:
    incident_key: str
    # Has nothing that depends on the wall clock or on the member that sent it.
    summary: str
    # Equal in the copies of one delivery, and different in a reminder unless the protocol has no idempotency key.
    identity: str


def from_webhook(body: dict[str, Any], idempotency_key: str) -> Notification:
    alerts = sorted(
        f"{alert['labels']['host']} {alert['status']} {alert['fingerprint']} since {alert['startsAt']}"
        for alert in body["alerts"]
    )
    return Notification(body["groupKey"], f"{body['status']} {', '.join(alerts)}", idempotency_key)


def from_pagerduty(body: dict[str, Any], _: str) -> Notification:
    status = {"trigger": FIRING, "acknowledge": ACKNOWLEDGED, "resolve": RESOLVED}[body["event_action"]]

    # PagerDuty gets no idempotency key, so copies are recognized by their bodies. Each has the time at which it was planned.
    body.get("payload", {}).pop("timestamp", None)
    return Notification(body["dedup_key"], f"{status} {body['routing_key']}", json.dumps(body))


def from_post(body: dict[str, Any], idempotency_key: str) -> Notification:
    status = RESOLVED if body["level"] == "OK" else FIRING
    return Notification(body["id"], f"{status} {idempotency_key}", idempotency_key)


def from_reminded_post(body: dict[str, Any], idempotency_key: str) -> Notification:
    """The key of a reminder has the time of the wall clock."""
    return Notification(body["id"], RESOLVED if body["level"] == "OK" else FIRING, idempotency_key)


PROTOCOLS = {"webhook": from_webhook, "pagerduty": from_pagerduty, "post": from_post, "reminded": from_reminded_post}


def receiver_url(services_url: str, protocol: str, name: str) -> str:
    return f"{services_url}{PATH}{protocol}/{name}"


def tree_receiver(services_url: str, name: str) -> dict[str, Any]:
    """A receiver for a routing tree, with a webhook and PagerDuty."""
    return {
        "name": name,
        "webhook_configs": [{"url": receiver_url(services_url, "webhook", name)}],
        "pagerduty_configs": [{"url": receiver_url(services_url, "pagerduty", name), "routing_key": f"key-of-{name}"}],
    }


def by_group_key(incidents: Incidents, group_keys: list[str]) -> Incidents:
    """From format 4 on, the key of a new incident in PagerDuty is the hash of what it was before."""
    originals = {hashlib.sha256(key.encode()).hexdigest(): key for key in group_keys}
    merged: Incidents = {}
    for name, notifications in incidents.items():
        receiver, key = name.split(" ", 1)
        merged.setdefault(f"{receiver} {originals.get(key, key)}", []).extend(notifications)
    return merged


def statuses(notifications: list[str]) -> list[str]:
    return [notification.split()[0] for notification in notifications]


def still_open(incidents: Incidents) -> list[str]:
    return sorted(key for key, notifications in incidents.items() if statuses(notifications)[-1] != RESOLVED)


class Receivers:
    """Records notifications. During an outage, the receivers named FLAKY respond with 503."""

    def __init__(self) -> None:
        self.outage = False
        self.lock = threading.Lock()
        self.accepted: list[tuple[str, Notification]] = []
        self.refused_by: set[str] = set()

    def receive(self, path: str, body: str, idempotency_key: str) -> int:
        receiver = path.removeprefix(PATH)
        protocol, name = receiver.split("/")
        notification = PROTOCOLS[protocol](json.loads(body), idempotency_key)
        with self.lock:
            if self.outage and name == FLAKY:
                self.refused_by.add(receiver)
                return 503
            self.accepted.append((receiver, notification))
        return 202

    def incidents(self, *, merge_copies: bool) -> Incidents:
        """`merge_copies` counts consecutive copies of a delivery once. A cluster may send them when a topic changes owner."""
        found: Incidents = {}
        latest: dict[str, Notification] = {}
        with self.lock:
            for receiver, notification in self.accepted:
                key = f"{receiver} {notification.incident_key}"
                if not (merge_copies and latest.get(key) == notification):
                    found.setdefault(key, []).append(notification.summary)
                latest[key] = notification
        return found
