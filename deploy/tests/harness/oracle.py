"""Judges the notifications that one receiver got while single members were cut off behind the proxy. Times are in seconds.

There must be no missed page, false page, false recovery or page despite a silence, and every incident must be closed.
A notification may be repeated once if it was in flight when a fault began. Prometheus does not pass the proxy, so it also reaches
an isolated member: its incidents may have one duplicate if they open during a fault, and one correction.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum

GROUP_INTERVAL = 10
REPEAT_INTERVAL = 45
# The interval counts from the planning of the previous notification, not from its arrival.
REMINDER_TOLERANCE = 3
# An alert may be reported as firing for this long after its rule could have seen the recovery.
RECOVERY_DELAY_MAX = 30
# A delivery is in flight until its result is committed, and a member delivers until it notices that it has no leader.
IN_FLIGHT_BEFORE_FAULT = 2
IN_FLIGHT_AFTER_FAULT = 4


@dataclass(frozen=True)
class Span:
    start: float
    end: float

    def __contains__(self, at: float) -> bool:
        return self.start <= at < self.end


@dataclass(frozen=True)
class Rule:
    """The delays are those of the rule's own timers, from a change on the host to the change of the alert."""

    name: str
    delay_min: float = 0
    delay_max: float = 0
    is_from_prometheus: bool = False


@dataclass(frozen=True)
class Alert:
    rule: str
    host: str


@dataclass(frozen=True)
class Incident:
    """The time during which a host met a rule's condition. An alert has at most one."""

    rule: Rule
    host: str
    span: Span
    silence: Span | None = None

    @property
    def alert(self) -> Alert:
        return Alert(self.rule.name, self.host)

    @property
    def is_due(self) -> bool:
        is_silenced_throughout = self.silence is not None and self.span.end in self.silence
        return self.can_fire and not is_silenced_throughout

    @property
    def can_fire(self) -> bool:
        return self.span.start + self.rule.delay_min < self.span.end

    def may_be_firing(self, at: float) -> bool:
        latest = self.span.end + self.rule.delay_max + RECOVERY_DELAY_MAX
        return self.can_fire and at in Span(self.span.start + self.rule.delay_min, latest)


@dataclass(frozen=True)
class Notification:
    """`alerts` says of each alert whether it is firing, and `is_firing` says so of the whole group."""

    at: float
    group: str
    is_firing: bool
    alerts: dict[Alert, bool]


class Kind(Enum):
    MISSED_PAGE = "missed page"
    FALSE_PAGE = "false page"
    FALSE_RECOVERY = "false recovery"
    DESPITE_SILENCE = "page despite a silence"
    NEVER_CLOSED = "never closed"
    DUPLICATE = "duplicate"


@dataclass(frozen=True)
class Finding:
    at: float
    kind: Kind
    subject: Alert | str


def open_groups(notifications: Sequence[Notification]) -> list[Notification]:
    """The last notification of each group that is still firing."""
    last = {notification.group: notification for notification in notifications}
    return [notification for notification in last.values() if notification.is_firing]


class Oracle:
    """Follows what one receiver knows. A fault lasts until the cluster is healthy again."""

    def __init__(self, incidents: Sequence[Incident], faults: Sequence[Span], has_reminders: bool) -> None:
        self.incidents = {incident.alert: incident for incident in incidents}
        self.faults = faults
        self.has_reminders = has_reminders

        self.findings: list[Finding] = []
        self.paged: set[Alert] = set()
        self.closed: set[Alert] = set()
        # The group of each alert that the receiver believes to be firing.
        self.firing: dict[Alert, str] = {}
        self.previous: dict[str, Notification] = {}
        # The groups whose last notification was in flight at a fault, and has not been repeated.
        self.in_flight: set[str] = set()
        self.repeats_left = {incident.alert: self.allowed_repeats(incident) for incident in incidents}

    def judge(self, notifications: Sequence[Notification]) -> list[Finding]:
        for notification in notifications:
            self.receive(notification)

        for alert, incident in self.incidents.items():
            if incident.is_due and alert not in self.paged:
                self.findings.append(Finding(incident.span.start, Kind.MISSED_PAGE, alert))

        for notification in open_groups(notifications):
            self.findings.append(Finding(notification.at, Kind.NEVER_CLOSED, notification.group))
        return self.findings

    def receive(self, notification: Notification) -> None:
        firing_before = set(self.firing)
        states = notification.alerts
        if not notification.is_firing:
            # A resolved group also closes the alerts that it does not list.
            states = states | {alert: False for alert, group in self.firing.items() if group == notification.group}

        for alert, is_firing in states.items():
            if is_firing:
                self.receive_page(alert, notification)
            else:
                self.receive_recovery(alert, notification.at)

        previous = self.previous.get(notification.group)
        was_open = previous is not None and previous.is_firing
        has_news = set(self.firing) != firing_before or notification.is_firing != was_open

        if notification.is_firing and not was_open and not any(states.values()):
            self.findings.append(Finding(notification.at, Kind.FALSE_PAGE, notification.group))
        elif has_news or self.is_reminder(notification):
            self.track_in_flight(notification)
        else:
            self.receive_duplicate(notification)
        self.previous[notification.group] = notification

    def receive_page(self, alert: Alert, notification: Notification) -> None:
        self.firing[alert] = notification.group

        incident = self.incidents.get(alert)
        if incident is None or alert in self.closed or not incident.may_be_firing(notification.at):
            self.findings.append(Finding(notification.at, Kind.FALSE_PAGE, alert))
        elif incident.silence is not None and notification.at in incident.silence:
            self.findings.append(Finding(notification.at, Kind.DESPITE_SILENCE, alert))
        else:
            self.paged.add(alert)

    def receive_recovery(self, alert: Alert, at: float) -> None:
        self.firing.pop(alert, None)

        incident = self.incidents.get(alert)
        if incident is None:
            return
        if at in incident.span:
            self.findings.append(Finding(at, Kind.FALSE_RECOVERY, alert))
        elif at >= incident.span.end:
            self.closed.add(alert)

    def is_reminder(self, notification: Notification) -> bool:
        if not self.has_reminders or not notification.is_firing:
            return False
        return notification.at - self.previous[notification.group].at >= REPEAT_INTERVAL - REMINDER_TOLERANCE

    def track_in_flight(self, notification: Notification) -> None:
        self.in_flight.discard(notification.group)
        for fault in self.faults:
            if notification.at in Span(fault.start - IN_FLIGHT_BEFORE_FAULT, fault.start + IN_FLIGHT_AFTER_FAULT):
                self.in_flight.add(notification.group)

    def receive_duplicate(self, notification: Notification) -> None:
        if notification.group in self.in_flight:
            self.in_flight.remove(notification.group)
            return

        for alert in notification.alerts:
            if self.repeats_left.get(alert):
                self.repeats_left[alert] -= 1
                return

        self.findings.append(Finding(notification.at, Kind.DUPLICATE, notification.group))

    def allowed_repeats(self, incident: Incident) -> int:
        if not incident.rule.is_from_prometheus:
            return 0

        # A change shortly before a fault is still waiting for its group's next notification.
        faults = [Span(fault.start - GROUP_INTERVAL, fault.end) for fault in self.faults]
        if any(incident.span.start in fault for fault in faults):
            return 2
        if any(incident.span.end in fault for fault in faults):
            return 1
        return 0
