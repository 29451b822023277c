"""Runs one pod as a kubelet does: restarts, probes, the preStop hook and the grace period."""

import socket
import ssl
import subprocess
import threading
import time
import traceback
import urllib.request
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

from .control_plane import ApiError, ControlPlane
from .pod_inputs import PodInputs, expand
from .sandbox import Sandbox

POLL_INTERVAL = 0.1
RESTART_DELAY = 1.0
# Limits a pod's incoming traffic, in bits per second, as the CNI bandwidth plugin does.
BANDWIDTH = "kubernetes.io/ingress-bandwidth"


class Probe:
    """The state of one probe. A probe that is not defined passes."""

    def __init__(self, pod: "Pod", kind: str, passing: bool) -> None:
        self.pod, self.kind, self.settings = pod, kind, pod.container.get(kind)
        self.passing, self.failures, self.due = passing or not self.settings, 0, 0.0

    def has_failed(self) -> bool:
        return bool(self.failures) and self.failures >= self.settings["failureThreshold"]

    def run_if_due(self) -> None:
        if not self.settings or time.monotonic() < self.due:
            return
        self.due = time.monotonic() + self.settings["periodSeconds"]
        passed = self.pod.perform(self.kind, self.settings, self.settings["timeoutSeconds"])
        self.failures = 0 if passed else self.failures + 1
        self.passing = passed or self.passing and not self.has_failed()


class Pod:
    def __init__(self, api: ControlPlane, pod: Any, address: str, hosts: Path) -> None:
        self.api, self.spec, self.address, self.hosts = api, pod["spec"], address, hosts
        self.name, self.namespace, self.uid = (pod["metadata"][key] for key in ("name", "namespace", "uid"))
        self.directory: Path = api.root / "pods" / self.uid
        self.directory.mkdir(parents=True)
        self.inputs = PodInputs(api, pod, self.directory)
        self.path, self.container = f"{self.inputs.namespace}/pods/{self.name}", self.inputs.container
        self.log = (self.directory / "log").open("a", buffering=1)
        self.ready, self.restarts, self.in_pre_stop = False, 0, False
        # The kubelet sets `deleted` when the deletion begins, and `gone` when the object no longer exists.
        self.deleted, self.gone = threading.Event(), threading.Event()
        self.error = ""
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def output(self) -> str:
        return (self.directory / "log").read_text()

    def run(self) -> None:
        try:
            with ExitStack() as stack:
                self.run_until_finished(stack)
            self.deleted.wait()
            with suppress(ApiError):
                self.api.request("DELETE", self.path, {"gracePeriodSeconds": 0, "preconditions": {"uid": self.uid}})
        except Exception:
            self.error = traceback.format_exc()
        finally:
            self.log.close()

    def run_until_finished(self, stack: ExitStack) -> None:
        while True:
            try:
                mounts, self.variables = self.inputs.mounts() | {"/etc/hosts": self.hosts}, self.inputs.variables()
                break
            except ApiError as missing:
                print(f"kubelet: {missing}", file=self.log)
                if self.deleted.wait(RESTART_DELAY):
                    return self.report("Failed", 1)
        user = (self.spec["securityContext"] | self.container.get("securityContext", {})).get("runAsUser", 1000)
        tag = self.container["image"].partition(":")[2]
        self.sandbox = Sandbox(stack, self.directory / "root", self.name, self.address, mounts, user, tag)
        if rate := self.inputs.pod["metadata"].get("annotations", {}).get(BANDWIDTH):
            self.sandbox.limit_download(f"{rate}bit")
        while True:
            status = self.run_container()
            print(f"kubelet: the container exited with status {status}", file=self.log)
            self.ready = False
            if self.spec["restartPolicy"] == "Always":
                self.report("Running", status)
            if self.spec["restartPolicy"] != "Always" or self.deleted.wait(RESTART_DELAY):
                return self.report("Failed" if status else "Succeeded", status)
            self.restarts += 1
            with suppress(ApiError):
                self.variables = self.inputs.variables()

    def run_container(self) -> int:
        entrypoint = self.container.get("command", ["/entrypoint.sh"])
        arguments = self.container.get("args", [] if "command" in self.container else ["kapacitord"])
        command = [expand(word, self.variables) for word in entrypoint + arguments]
        self.process = process = self.sandbox.start(command, self.variables, self.log)
        try:
            self.report("Running")
            self.probe(process)
            if process.poll() is None and not self.gone.is_set():
                self.terminate(process)
        finally:
            process.kill()
        return process.wait()

    def probe(self, process: subprocess.Popen[str]) -> None:
        """Returns when the container has exited or must be stopped."""
        startup, readiness = Probe(self, "startupProbe", False), Probe(self, "readinessProbe", False)
        liveness = Probe(self, "livenessProbe", True)
        while process.poll() is None and not self.deleted.wait(POLL_INTERVAL):
            for probe in (liveness, readiness) if startup.passing else (startup,):
                probe.run_if_due()
            if startup.has_failed() or liveness.has_failed():
                return
            if self.ready != (startup.passing and readiness.passing):
                self.ready = not self.ready
                self.report("Running")

    def terminate(self, process: subprocess.Popen[str]) -> None:
        grace = self.spec["terminationGracePeriodSeconds"]
        deadline = time.monotonic() + grace
        if hook := self.container.get("lifecycle", {}).get("preStop"):
            self.in_pre_stop = True
            self.perform("preStop", hook, grace)
            self.in_pre_stop = False
        process.terminate()
        while process.poll() is None and time.monotonic() < deadline and not self.gone.wait(POLL_INTERVAL):
            pass

    def perform(self, kind: str, action: Any, timeout: float) -> bool:
        """Runs a probe or a hook."""
        passed, output = True, ""
        try:
            if "exec" in action:
                passed, output = self.sandbox.run(action["exec"]["command"], self.variables, timeout)
            elif "httpGet" in action:
                get = action["httpGet"]
                url = f"{get['scheme'].lower()}://{self.address}:{self.port(get['port'])}{get['path']}"
                headers = {header["name"]: header["value"] for header in get.get("httpHeaders", [])}
                request = urllib.request.Request(url, headers=headers)
                # A kubelet does not verify certificates.
                urllib.request.urlopen(request, timeout=timeout, context=ssl._create_unverified_context()).close()
            else:
                socket.create_connection((self.address, self.port(action["tcpSocket"]["port"])), timeout).close()
        except OSError as error:
            passed, output = False, str(error)
        if not passed:
            print(f"kubelet: {kind} failed: {output.strip()}", file=self.log)
        return passed

    def port(self, port: int | str) -> int:
        return int(next((each["containerPort"] for each in self.container["ports"] if each.get("name") == port), port))

    def report(self, phase: str, exit_status: int | None = None) -> None:
        state = {"running": {}} if exit_status is None else {"terminated": {"exitCode": exit_status}}
        container = {"name": self.container["name"], "ready": self.ready, "restartCount": self.restarts, "state": state}
        status = {
            "phase": phase,
            "podIP": self.address,
            "podIPs": [{"ip": self.address}],
            "conditions": [{"type": "Ready", "status": str(self.ready)}],
            "containerStatuses": [container],
        }
        # The UID keeps this from changing a successor of the same name.
        with suppress(ApiError):
            self.api.request("PATCH", f"{self.path}/status", {"metadata": {"uid": self.uid}, "status": status})
