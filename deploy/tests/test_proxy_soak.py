"""A week on call in five minutes: hosts have incidents while one member after another is cut off behind the shipped proxy.

FARAD_SEED selects the incidents and faults. harness/oracle.py has the requirements.
"""

import itertools
import os
import random
import time
import unittest
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress

from harness.fleet import (
    DEADMAN,
    FLUSH_INTERVAL,
    NODES,
    PENDING,
    PROBE,
    THRESHOLD,
    WINDOW,
    Fleet,
    Prometheus,
    Receivers,
    Telegraf,
    script,
)
from harness.oracle import GROUP_INTERVAL, REPEAT_INTERVAL, Incident, Oracle, Rule, Span, open_groups
from harness.processes import wait
from harness.proxied import ProxiedCluster

SEED = int(os.environ.get("FARAD_SEED") or 1)
HOSTS = 45

# In seconds.
WARM_UP = 15
LENGTH = 250
SILENCE = 45


class Soak(unittest.TestCase):
    def setUp(self) -> None:
        stack = self.enterContext(ExitStack())
        self.random = random.Random(SEED)
        self.cluster = ProxiedCluster(stack)
        self.proxy = self.cluster.proxy
        self.receivers = Receivers(stack, lambda: self.fleet.now())
        self.define_rules()

        self.fleet = Fleet(stack, HOSTS)
        self.unused_hosts = self.random.sample(list(self.fleet.data_centers), HOSTS)
        for host in self.fleet.data_centers:
            Telegraf(self.fleet, host, self.proxy, self.random.uniform(0, FLUSH_INTERVAL))
        for member in self.cluster.members:
            Prometheus(self.fleet, member)

    def test_one_member_that_is_cut_off_does_no_harm(self) -> None:
        self.plan_incidents()

        # Half of these incidents end under their silence, and half outlast it.
        durations = [20, SILENCE + 45] * 3
        with ThreadPoolExecutor(len(durations)) as pool:
            work = [pool.submit(self.maintain, self.unused_hosts.pop(), self.draw_span(seconds)) for seconds in durations]
            faults = self.inject_faults()
        for maintenance in work:
            maintenance.result()

        self.wait_until_quiet()

        incidents = list(self.fleet.incidents.values())
        of_tasks = [incident for incident in incidents if not incident.rule.is_from_prometheus]
        findings = self.judge("pager", Oracle(incidents, faults, has_reminders=True))
        findings += self.judge("feed", Oracle(of_tasks, faults, has_reminders=False))
        self.assertEqual(dict(findings), {}, f"FARAD_SEED={SEED}")

    def define_rules(self) -> None:
        """The receiver `pager` belongs to the routing tree, and `feed` is a topic handler."""
        route = {
            "receiver": "pager",
            "group_by": ["alertname", "dc"],
            "group_wait": "5s",
            "group_interval": f"{GROUP_INTERVAL}s",
            "repeat_interval": f"{REPEAT_INTERVAL}s",
        }
        pager = {"name": "pager", "webhook_configs": [{"url": f"{self.receivers.url}/pager"}]}
        self.proxy.call("PUT", "/alerts/routes", {"config": {"route": route, "receivers": [pager]}})

        handlers = "/alerts/topics/alerts/handlers"
        self.proxy.call("POST", handlers, {"id": "tree", "kind": "route"})
        self.proxy.call("POST", handlers, {"id": "feed", "kind": "post", "options": {"url": f"{self.receivers.url}/feed"}})

        for rule in NODES:
            self.proxy.define(rule.name, script(rule))

    def draw_span(self, seconds: float) -> Span:
        start = self.random.uniform(WARM_UP, LENGTH - seconds)
        return Span(start, start + seconds)

    def plan_incidents(self) -> None:
        def plan(rule: Rule, seconds: float) -> None:
            host = self.unused_hosts.pop()
            self.fleet.incidents[host] = Incident(rule, host, self.draw_span(seconds))

        for rule in [THRESHOLD, PENDING, WINDOW, PROBE] * 6:
            plan(rule, rule.delay_max + self.random.uniform(45, 75))

        for _ in range(3):
            # A rejoin restarts a deadman's count.
            plan(DEADMAN, 2 * DEADMAN.delay_max + self.random.uniform(15, 30))
            # Too brief to page.
            plan(PENDING, 4)

    def maintain(self, host: str, planned: Span) -> None:
        """Silences a host, and causes its incident once the silence is confirmed."""
        self.fleet.sleep_until(planned.start)
        request = {"matchers": [f"host={host}"], "duration": f"{SILENCE}s", "author": "sre", "comment": "maintenance"}

        def create_silence() -> Span | None:
            requested = self.fleet.now()
            response = self.proxy.request("POST", "/kapacitor/v1/alerts/silences", request, timeout=5)
            return Span(self.fleet.now(), requested + SILENCE) if 200 <= response.status < 300 else None

        silence = wait(f"silence for {host}", create_silence)
        span = Span(silence.start, silence.start + planned.end - planned.start)
        self.fleet.incidents[host] = Incident(THRESHOLD, host, span, silence)

    def inject_faults(self) -> list[Span]:
        kinds = itertools.cycle(self.random.sample([self.cluster.partition, self.cluster.unplug], 2))
        faults = []
        self.fleet.sleep_until(2 * WARM_UP)

        while self.fleet.now() < LENGTH - 40:
            fault = next(kinds)
            member = self.random.choice(self.cluster.members)
            with fault(member):
                start = self.fleet.now()
                time.sleep(self.random.uniform(35, 70))
            end = self.fleet.now()

            self.cluster.wait_until_healthy()
            faults.append(Span(start, self.fleet.now()))
            print(f"{start:6.1f} {fault.__name__} of {member.name} until {end:.1f}; healthy at {faults[-1].end:.1f}", flush=True)
            time.sleep(self.random.uniform(8, 14))
        return faults

    def wait_until_quiet(self) -> None:
        self.fleet.sleep_until(max(incident.span.end for incident in self.fleet.incidents.values()))

        # The oracle reports the groups that stay open.
        with suppress(AssertionError):
            wait("recoveries", lambda: not any(map(open_groups, self.receivers.received.values())))

        # A group's next interval could still bring a duplicate.
        time.sleep(GROUP_INTERVAL + 2)

    def judge(self, receiver: str, oracle: Oracle) -> Counter[str]:
        """Prints each finding with the notifications about its subject, and counts the findings by kind."""
        notifications = list(self.receivers.received[receiver])
        findings = oracle.judge(notifications)
        due = sum(incident.is_due for incident in oracle.incidents.values())
        print(f"{receiver}: {due} pages due, {len(notifications)} notifications, {len(findings)} findings")

        for finding in findings:
            print(f"{finding.at:6.1f} {finding.kind.value}: {finding.subject}")
            if incident := oracle.incidents.get(finding.subject):
                print(f"         incident from {incident.span.start:.1f} to {incident.span.end:.1f}")

            history = []
            for notification in notifications:
                states = notification.alerts | {notification.group: notification.is_firing}
                if finding.subject in states:
                    history.append(f"{'firing' if states[finding.subject] else 'resolved'} {notification.at:.1f}")
            print(f"         received: {', '.join(history) or 'nothing'}")

        return Counter(finding.kind.value for finding in findings)


if __name__ == "__main__":
    unittest.main()
