"""Sends the same alerts through a current Alertmanager and through Farad, and compares every request field by field.

Takes the binaries from the directory in FARAD_BIN; the default is the debug directory of Cargo.
"""

import contextlib
import json
import re
import subprocess
import sys
import tempfile
import unittest
import urllib.request
from collections import defaultdict
from fnmatch import fnmatchcase
from pathlib import Path

from service_mock import Mock

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
sys.path.insert(0, str(ROOT / "tools/upgrade"))

from servers import current_binaries, deployment, wait_until  # noqa: E402

BINARIES = current_binaries()
SUBNET = "127.48.0"
ALERTMANAGER = f"{SUBNET}.2:19093"
EXTERNAL_URL = "http://pager.example"

# Patterns of `INTEGRATION FIELD`, each with its subject in docs/reference/prometheus-and-alertmanager.md.
KNOWN = {
    "discord body.avatar_url": "Discord's `avatar_url`",
    "email body.html": "The default HTML of e-mail",
    "incidentio headers.idempotency-key": "Webhooks and incident.io",
    "jira body.maxResults": "Jira's search",
    "msteams body.*": "`msteams_configs`",
    "opsgenie body.responders.3.type": "A responder that renders empty",
    "pagerduty-v1 body.client*": "PagerDuty with `service_key`",
    "rocketchat body.attachments.0.text": "The default text of Slack and Rocket.Chat",
    "slack body.attachments.0.text": "The default text of Slack and Rocket.Chat",
    "sns body.attributes.level": "SNS attributes",
    "sns body.MessageDeduplicationId": "SNS FIFO topics",
    "sns headers.*": "Encoding",
    "webhook headers.idempotency-key": "Webhooks and incident.io",
    "wechat body.text.content": "WeChat's default text",
}

# The first segments of the paths that are fixed.
FIXED_PATHS = {"1": "pushover", "generic": "pagerduty-v1"}


def alert(host, severity, summary):
    return {
        "labels": {"alertname": "DiskFull", "team": "db", "host": host, "severity": severity},
        "annotations": {"summary": summary, "description": "Little space is left"},
        "startsAt": "2024-03-01T09:00:00Z",
        "generatorURL": f"http://prometheus.example/{host}",
    }


FIRST, SECOND = alert("db1", "warning", "91 percent used"), alert("db2", "critical", "99 percent used")
ENDED = {"endsAt": "2024-03-01T10:00:00Z"}
STEPS = [[FIRST], [SECOND], [FIRST | ENDED], [SECOND | ENDED]]


def leaves(value, path=""):
    """Yields each value with its path. Services treat empty members like absent ones, and blank lines carry no content."""
    if isinstance(value, dict | list):
        for key, child in value.items() if isinstance(value, dict) else enumerate(value):
            yield from leaves(child, f"{path}.{key}" if path else key)
    elif isinstance(value, str):
        if text := "\n".join(line.strip() for line in value.splitlines() if line.strip()):
            yield path, text
    elif value is not None and value is not False:
        yield path, value


def decoded(name, request):
    """Removes the differences between encodings that a service takes as equal."""
    body = request["body"]
    if name == "pushover":
        return {"path": request["path"], "body": request["query"] | body}
    if name == "telegram":
        return request | {"body": {key: value if key == "text" else str(value).lower() for key, value in body.items() if value}}
    if name == "sns":
        names = {key.removesuffix("Name"): value for key, value in body.items() if key.endswith(".Name")}
        attributes = {name: body[f"{prefix}Value.StringValue"] for prefix, name in names.items()}
        others = {key: value for key, value in body.items() if not key.startswith("MessageAttributes.")}
        return request | {"body": others | {"attributes": attributes}}
    return request


def by_integration(mock):
    requests = defaultdict(list)
    for request in list(mock.requests):
        name = request["path"].split("/")[1]
        name = FIXED_PATHS.get(name, name)
        requests[name].append(dict(leaves(decoded(name, request))))
    return requests


def differences(theirs, ours):
    for name in sorted(theirs.keys() | ours.keys()):
        if len(theirs[name]) != len(ours[name]):
            yield f"{name} count", [one["path"] for one in theirs[name]], [one["path"] for one in ours[name]]
        for their, our in zip(theirs[name], ours[name], strict=False):
            for field in sorted(their.keys() | our.keys()):
                if their.get(field) != our.get(field):
                    yield f"{name} {field}", their.get(field), our.get(field)


def call_alertmanager(path, body=None):
    data = body and json.dumps(body).encode()
    request = urllib.request.Request(f"http://{ALERTMANAGER}{path}", data, {"Content-Type": "application/json"})
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as response:
        return response.read().decode()


class SideBySide(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        found = subprocess.run([ROOT / "tools/ci/alertmanager.sh"], capture_output=True, text=True, check=False)
        if found.returncode:
            raise unittest.SkipTest(f"no current Alertmanager: {found.stderr.strip()}")
        cls.package = Path(found.stdout.strip())

    def file(self, name, source, mock, templates):
        text = (HERE / source).read_text().replace("HTTP", mock.http).replace("SMTP", mock.smtp)
        path = self.directory / name
        path.write_text(f"{text}templates: {json.dumps([str(one) for one in [*templates, HERE / 'names.tmpl']])}\n")
        return path

    def amtool(self, url, *arguments):
        command = [self.package / "usr/bin/amtool", "--no-version-check", f"--alertmanager.url={url}", *arguments]
        return subprocess.run(command, capture_output=True, text=True, check=False, env={"HOME": str(self.directory)})

    @contextlib.contextmanager
    def both(self, source):
        """Yields Farad, and the mocks that Alertmanager and Farad notify."""
        with contextlib.ExitStack() as stack:
            self.directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
            theirs, ours = (stack.enter_context(contextlib.closing(Mock(self.directory))) for _ in range(2))
            # Debian's build reads its default templates from a fixed directory, which may hold older ones.
            defaults = sorted((self.package / "usr/share/prometheus/alertmanager").glob("*.tmpl"))
            command = [
                self.package / "usr/bin/prometheus-alertmanager",
                f"--config.file={self.file('theirs.yml', source, theirs, defaults)}",
                f"--storage.path={self.directory / 'alertmanager'}",
                f"--web.listen-address={ALERTMANAGER}",
                f"--web.external-url={EXTERNAL_URL}",
                "--cluster.listen-address=",
                "--log.level=warn",
            ]
            process = stack.enter_context(subprocess.Popen(command, env={"AWS_EC2_METADATA_DISABLED": "true"}))
            stack.callback(process.kill)
            [server] = stack.enter_context(deployment(self.directory, SUBNET, 1, {"KAPACITOR_FARAD_EXTERNAL_URL": EXTERNAL_URL}))
            server.start(BINARIES)
            wait_until("Farad is ready", server.is_ready)
            wait_until("Alertmanager is ready", lambda: self.amtool(f"http://{ALERTMANAGER}", "alert").returncode == 0)
            apply = [BINARIES / "kapacitor", "-url", server.url, "routes", "apply", self.file("ours.yml", source, ours, [])]
            subprocess.run(apply, check=True, capture_output=True, env={"HOME": str(self.directory)})
            yield server, theirs, ours

    def notified(self):
        """The number of notifications that Alertmanager has finished, by integration."""
        pattern = r'(?m)^alertmanager_notification_latency_seconds_count\{integration="(\w+)"\} (\d+)'
        counts = re.findall(pattern, call_alertmanager("/metrics"))
        return {name: int(count) for name, count in counts}

    def compare(self, source, quiet_on_recovery):
        with self.both(source) as (server, theirs, ours):
            expected = defaultdict(int)
            for step in STEPS:
                call_alertmanager("/api/v2/alerts", step)
                server.send_alerts(step)
                for name in self.notified():
                    if "endsAt" not in step[0] or name not in quiet_on_recovery:
                        expected[name] += 2 if name == "pagerduty" else 1
                wait_until("Alertmanager has notified", lambda: self.notified() == expected)
                # A missing request shows in the comparison.
                with contextlib.suppress(AssertionError):
                    wait_until("Farad has notified", lambda: len(ours.requests) >= len(theirs.requests), timeout=20)
            self.assertEqual(len(expected), 18)
            return list(differences(by_integration(theirs), by_integration(ours)))

    def test_receivers_get_the_same_requests(self):
        with_settings = self.compare("settings.yml", set())
        found = self.compare("defaults.yml", {"email", "rocketchat", "slack", "wechat"}) + with_settings
        unexplained = {
            f"{field}\n  Alertmanager: {theirs!r}\n  Farad:        {ours!r}"
            for field, theirs, ours in found
            if not any(fnmatchcase(field, pattern) for pattern in KNOWN)
        }
        if unexplained:
            self.fail("\n" + "\n".join(sorted(unexplained)))
        for pattern, row in KNOWN.items():
            if "default" in row:
                self.assertEqual([one for one in with_settings if fnmatchcase(one[0], pattern)], [])
            self.assertTrue(any(fnmatchcase(field, pattern) for field, _, _ in found), f"{pattern} no longer differs")

    def test_amtool_works(self):
        with self.both("defaults.yml") as (server, _, _):

            def amtool(*arguments):
                done = self.amtool(server.url, *arguments)
                self.assertEqual(done.returncode, 0, f"{arguments}: {done.stderr}")
                return done.stdout

            amtool("alert", "add", "Manual", "team=db", "--annotation=summary=added")
            self.assertIn("added", amtool("alert", "query", "--receiver=all", "team=db"))
            silence = amtool("silence", "add", "--author=me", "--comment=first", "team=db").strip()
            self.assertIn("Manual", amtool("alert", "query", "--silenced"))
            amtool("silence", "update", "--comment=second", silence)
            exported = self.directory / "silences.json"
            exported.write_text(amtool("silence", "query", "--output=json"))
            amtool("silence", "expire", silence)
            self.assertIn("second", amtool("silence", "query", "--expired"))
            amtool("silence", "import", "--force", exported)
            self.assertIn("second", amtool("silence", "query"))
            self.assertIn("all", amtool("config", "routes", "show"))
            self.assertEqual(amtool("config", "routes", "test", "team=db"), "all\n")
            shown = amtool("config", "show")
            self.assertIn("pagerduty_configs", shown)
            self.assertNotIn("1:token", shown)
            self.assertIn("Cluster Status", amtool("cluster", "show"))

    def test_the_configuration_that_alertmanager_shows_is_accepted(self):
        """It spells out all defaults, as the files that prometheus-operator generates do for many."""
        with self.both("settings.yml"):
            shown = self.directory / "shown.yml"
            shown.write_text(self.amtool(f"http://{ALERTMANAGER}", "config", "show").stdout.replace("<secret>", "http://127.0.0.1:1/"))
            done = subprocess.run([BINARIES / "kapacitor", "vet", shown], capture_output=True, text=True, check=False)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)


if __name__ == "__main__":
    unittest.main()
