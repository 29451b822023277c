"""The oracle of the soak, on both sides of each of its limits."""

import unittest
from collections.abc import Sequence
from dataclasses import replace

from harness.oracle import Alert, Incident, Kind, Notification, Oracle, Rule, Span

INCIDENT = Incident(Rule("memory", delay_min=10, delay_max=10), "db", Span(100, 200))
FROM_PROMETHEUS = replace(INCIDENT, rule=Rule("memory", is_from_prometheus=True))
OTHER = Alert("memory", "web")


def page(at: float, alert: Alert = INCIDENT.alert) -> Notification:
    return Notification(at, "group", True, {alert: True})


def recovery(at: float, alert: Alert = INCIDENT.alert) -> Notification:
    return Notification(at, "group", False, {alert: False})


def judge(
    *notifications: Notification, incident: Incident = INCIDENT, faults: Sequence[Span] = (), has_reminders: bool = True
) -> list[Kind]:
    return [finding.kind for finding in Oracle([incident], faults, has_reminders).judge(notifications)]


class Verdicts(unittest.TestCase):
    def test_incident_is_paged_and_closed(self) -> None:
        self.assertEqual(judge(page(110), recovery(200)), [])
        self.assertEqual(judge(), [Kind.MISSED_PAGE])
        self.assertEqual(judge(page(110)), [Kind.NEVER_CLOSED])

    def test_page_outside_of_the_incident(self) -> None:
        self.assertEqual(judge(page(109), recovery(200)), [Kind.FALSE_PAGE, Kind.MISSED_PAGE])
        self.assertEqual(judge(page(110), page(239), recovery(250)), [])
        self.assertEqual(judge(page(110), page(240), recovery(250)), [Kind.FALSE_PAGE])

    def test_page_for_a_healthy_host(self) -> None:
        self.assertEqual(judge(page(110), page(120, OTHER), recovery(200)), [Kind.FALSE_PAGE])

    def test_incident_shorter_than_the_pending_period(self) -> None:
        brief = replace(INCIDENT, span=Span(100, 109))
        self.assertEqual(judge(incident=brief), [])
        self.assertEqual(judge(page(110), recovery(120), incident=brief), [Kind.FALSE_PAGE])

    def test_reopening(self) -> None:
        for reopening in page(202), replace(recovery(202), is_firing=True):
            self.assertEqual(judge(page(110), recovery(201), reopening, recovery(203)), [Kind.FALSE_PAGE])

    def test_early_recovery_of_the_alert_or_its_group(self) -> None:
        self.assertEqual(judge(page(110), recovery(199)), [Kind.FALSE_RECOVERY])
        self.assertEqual(judge(page(110), recovery(199, OTHER)), [Kind.FALSE_RECOVERY])

    def test_silence(self) -> None:
        silenced = replace(INCIDENT, silence=Span(100, 150))
        self.assertEqual(judge(page(150), recovery(200), incident=silenced), [])
        self.assertIn(Kind.DESPITE_SILENCE, judge(page(149), recovery(200), incident=silenced))
        self.assertEqual(judge(incident=silenced), [Kind.MISSED_PAGE])
        self.assertEqual(judge(incident=replace(INCIDENT, silence=Span(100, 201))), [])

    def test_reminder(self) -> None:
        self.assertEqual(judge(page(110), page(152), recovery(200)), [])
        self.assertEqual(judge(page(110), page(151), recovery(200)), [Kind.DUPLICATE])
        self.assertEqual(judge(page(110), page(155), recovery(200), has_reminders=False), [Kind.DUPLICATE])
        self.assertEqual(judge(page(110), recovery(200), recovery(245)), [Kind.DUPLICATE])

    def test_notification_in_flight_is_repeated_once(self) -> None:
        faults = [Span(120, 180)]
        for at in 118, 123:
            self.assertEqual(judge(page(at), page(130), recovery(200), faults=faults), [])
        for at in 117, 124:
            self.assertEqual(judge(page(at), page(130), recovery(200), faults=faults), [Kind.DUPLICATE])

        self.assertEqual(judge(page(120), page(121), page(130), recovery(200), faults=faults), [Kind.DUPLICATE])
        self.assertEqual(judge(page(120), recovery(200), recovery(201), faults=faults), [Kind.DUPLICATE])

    def test_only_prometheus_reaches_both_sides(self) -> None:
        three_repeats = page(110), page(111), page(140), recovery(200), recovery(201)
        for incident, fault, duplicates in [
            (FROM_PROMETHEUS, Span(80, 140), 1),
            (FROM_PROMETHEUS, Span(180, 240), 2),
            (FROM_PROMETHEUS, Span(120, 180), 3),
            (INCIDENT, Span(80, 140), 3),
        ]:
            self.assertEqual(judge(*three_repeats, incident=incident, faults=[fault]), [Kind.DUPLICATE] * duplicates)
