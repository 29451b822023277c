"""A Helm release of the chart in its own namespace, and a workload that shows whether it loses state."""

import base64
import json
import secrets
import threading
import urllib.request
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from .kubernetes import Kubernetes
from .pod import Pod
from .programs import DEPLOY
from .receiver import Receiver

CHART = DEPLOY / "kubernetes/chart"
PRODUCTION = f"--values={CHART}/values-production.yaml"
# Disables everything that restricts access by default.
OPEN = ("--set=auth.enabled=false,networkPolicy.enabled=false,scopeToNamespace=false,rbac.namespaced=false",
        "--set-json=disableHandlers=[]")
# Enough for every shard to have some.
HOSTS = [f"host-{number}" for number in range(60)]
TASK = """
var points = stream|from().measurement('cpu').groupBy('host')
points|cumulativeSum('value').as('total')|httpOut('totals')
points|alert().crit(lambda: "value" > 0).stateChangesOnly().message('{{ index .Tags "host" }} {{ .Level }}').post('URL')
"""


class Release:
    def __init__(self, stack: ExitStack, cluster: Kubernetes, namespace: str, name: str = "kapacitor",
                 level: str = "restricted") -> None:
        self.cluster, self.namespace, self.name = cluster, namespace, name
        self.password = ""
        labels = {"pod-security.kubernetes.io/enforce": level}
        cluster.api.request("POST", "/api/v1/namespaces", {"metadata": {"name": namespace, "labels": labels}})
        stack.callback(self.kubectl, "delete", "statefulsets,pods", "--all", "--force", "--grace-period=0")

    def kubectl(self, *arguments: str) -> str:
        return self.cluster.run("kubectl", f"--namespace={self.namespace}", *arguments)

    def deploy(self, *arguments: str, chart: Path = CHART, fails: bool = False) -> str:
        """Installs or upgrades the release, and waits for its rollout."""
        return self.cluster.run("helm", "upgrade", "--install", self.name, chart, f"--namespace={self.namespace}", "--wait",
                                *arguments, fails=fails)

    def pods(self) -> list[Pod]:
        return [pod for pod in self.cluster.pods(self.namespace) if "scale-down" not in pod.name]

    def log_in(self) -> None:
        encoded = self.kubectl("get", "secret", f"{self.name}-admin", "--output=jsonpath={.data.admin-password}")
        self.password = base64.b64decode(encoded).decode()

    def address(self) -> str:
        services = self.cluster.api.get(f"/api/v1/namespaces/{self.namespace}/services")["items"]
        return next(str(each["spec"]["clusterIP"]) for each in services if each["spec"]["clusterIP"] != "None")

    def request(self, path: str, body: str | None = None, key: str = "", pod: Pod | None = None) -> Any:
        """Sends a request to the Service or to a pod: a POST if there is a body."""
        headers = {"Idempotency-Key": key} if key else {}
        if self.password:
            headers["Authorization"] = f"Basic {base64.b64encode(f'admin:{self.password}'.encode()).decode()}"
        url = f"http://{pod.address if pod else self.address()}:9092/kapacitor/v1{path}"
        request = urllib.request.Request(url, body.encode() if body else None, headers)
        with urllib.request.urlopen(request, timeout=60) as response:
            return json.loads(response.read() or "true")

    def define(self, name: str, script: str) -> None:
        task = {"id": name, "type": "stream", "dbrps": [{"db": "db", "rp": "autogen"}], "script": script, "status": "enabled"}
        self.request("/tasks", json.dumps(task))

    def wait_until_healthy(self, members: int) -> Any:
        """Returns the cluster's status."""

        def status() -> Any:
            found = self.request("/cluster")
            is_complete = len(found["members"]) == len(self.cluster.ready_pods(self.namespace)) == members
            return found if found["healthy"] and is_complete else None

        return self.cluster.wait(f"healthy cluster of {members}", status)


class Workload:
    """Counts the points of each host, and keeps an alert firing for each."""

    def __init__(self, stack: ExitStack, release: Release) -> None:
        self.release, self.receiver, self.rounds = release, Receiver(stack), 0
        release.define("workload", TASK.replace("URL", self.receiver.url))
        self.write(1)
        self.wait_for_notifications("CRITICAL")

    def write(self, value: int) -> None:
        """Writes a point for each host without a retention policy, and retries, as Telegraf does."""
        body, key = "".join(f"cpu,host={host} value={value}i\n" for host in HOSTS), secrets.token_hex(8)
        self.release.cluster.wait("accepted write", lambda: self.release.request("/write?db=db", body, key))
        self.rounds += value

    def add_bulk_state(self, groups: int) -> None:
        """Adds state that takes a new member a while to receive."""
        self.release.define("bulk", "stream|from().measurement('bulk').groupBy('id')|window().period(1h).every(1h)|median('v')")
        for _ in range(groups // 10_000):
            body = "".join(f"bulk,id={secrets.token_hex(40)} v=1\n" for _ in range(10_000))
            self.release.request("/write?db=db&rp=autogen", body)

    @contextmanager
    def writing(self) -> Iterator[None]:
        stopped = threading.Event()

        def write_until_stopped() -> None:
            while not stopped.wait(0.5):
                self.write(1)

        with ThreadPoolExecutor() as pool:
            writer = pool.submit(write_until_stopped)
            try:
                yield
            finally:
                stopped.set()
            writer.result()

    def totals(self) -> dict[str, int]:
        series = self.release.request("/tasks/workload/totals")["series"] or []
        return {each["tags"]["host"]: each["values"][0][each["columns"].index("total")] for each in series}

    def wait_for_notifications(self, *levels: str) -> None:
        expected = sorted(f"{host} {level}" for host in HOSTS for level in levels)
        self.release.cluster.wait("notifications", lambda: len(self.receiver.messages) >= len(expected))
        received = sorted(self.receiver.messages.values())
        assert received == expected, received

    def check(self) -> None:
        """Fails unless every point was counted once, and every alert fired once and now resolves."""
        self.write(1)
        self.write(0)
        self.wait_for_notifications("CRITICAL", "OK")
        # httpOut omits a shard while its leader changes.
        totals = self.release.cluster.wait("all totals", lambda: found if len(found := self.totals()) == len(HOSTS) else None)
        assert totals == dict.fromkeys(HOSTS, self.rounds), f"expected {self.rounds}: {totals}"
