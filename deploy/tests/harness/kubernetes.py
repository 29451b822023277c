"""A Kubernetes cluster: the real control plane, and one node that stands in for the scheduler and the kubelet."""

import ipaddress
import os
import threading
import traceback
from collections.abc import Callable
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import TypeVar

from . import network, processes
from .control_plane import NODE_ADDRESS, ApiError, ControlPlane
from .pod import Pod
from .programs import binaries, tool
from .sandbox import BRIDGE
from .services import Services

T = TypeVar("T")
SYNC_INTERVAL = 0.25


class Kubernetes:
    def __init__(self, stack: ExitStack) -> None:
        tools = [binaries(), tool("kubernetes-client") / "bin", tool("kubernetes-helm") / "bin"]
        network.isolate()
        # Containers run as another user, who must be able to read their files.
        stack.callback(os.umask, os.umask(0o022))
        self.root = processes.temporary_directory(stack)
        # A fixed MAC address, because a bridge otherwise changes it when a pod's link comes or goes.
        network.ip(f"link add {BRIDGE} address 02:00:00:00:00:01 up type bridge", f"address add {NODE_ADDRESS}/16 dev {BRIDGE}",
                   "route replace local 10.96.0.0/24 dev lo")
        stack.callback(network.ip, f"link delete {BRIDGE}")
        self.api = ControlPlane(stack, self.root)
        self.environment = {
            "PATH": ":".join([*map(str, tools), os.environ["PATH"]]),
            "HOME": str(self.root),
            "KUBECONFIG": str(self.api.kubeconfig),
        }
        self.api.request("POST", "/api/v1/nodes", {"metadata": {"name": "node"}})
        self.services = Services(self.api)
        stack.callback(self.services.close)
        # Every pod that has ever run, oldest first.
        self.history: list[Pod] = []
        self.error, self.stopped = "", threading.Event()
        thread = threading.Thread(target=self.run_node, daemon=True)
        thread.start()
        stack.callback(thread.join)
        stack.callback(self.stopped.set)

    def run_node(self) -> None:
        try:
            while not self.stopped.wait(SYNC_INTERVAL):
                self.synchronize_pods()
                self.services.synchronize()
        except Exception:
            self.error = traceback.format_exc()
        for pod in self.history:
            pod.gone.set()
            pod.deleted.set()
        for pod in self.history:
            pod.thread.join()

    def synchronize_pods(self) -> None:
        objects = {each["metadata"]["uid"]: each for each in self.api.get("/api/v1/pods")["items"]}
        for pod in self.history:
            current = objects.pop(pod.uid, None)
            if not current:
                pod.gone.set()
            if not current or "deletionTimestamp" in current["metadata"]:
                pod.deleted.set()
        for new in objects.values():
            name, namespace = new["metadata"]["name"], new["metadata"]["namespace"]
            with suppress(ApiError):
                binding = {"metadata": {"name": name}, "target": {"name": "node"}}
                self.api.request("POST", f"/api/v1/namespaces/{namespace}/pods/{name}/binding", binding)
                address = str(ipaddress.ip_address(NODE_ADDRESS) + 1 + len(self.history))
                self.history.append(Pod(self.api, new, address, self.services.hosts_file(namespace)))

    def pods(self, namespace: str, prefix: str = "") -> list[Pod]:
        """The pods that exist, including terminating ones, ordered by name."""
        found = [pod for pod in self.history if pod.namespace == namespace and not pod.gone.is_set()]
        return sorted((pod for pod in found if pod.name.startswith(prefix)), key=lambda pod: pod.name)

    def ready_pods(self, namespace: str, prefix: str = "") -> list[Pod]:
        return [pod for pod in self.pods(namespace, prefix) if pod.ready and not pod.deleted.is_set()]

    def run(self, *command: str | Path, input: str = "", fails: bool = False) -> str:
        """Runs kubectl, helm or a Farad client."""
        try:
            return processes.run(command, self.environment, input, fails)
        except AssertionError as failure:
            raise AssertionError(f"{failure}\n{self.details()}") from None

    def wait(self, what: str, condition: Callable[[], T | None]) -> T:
        def checked() -> T | None:
            errors = self.error + "".join(pod.error for pod in self.history)
            assert not errors, errors
            return condition()

        return processes.wait(what, checked, self.details)

    def details(self) -> str:
        events = [f"{each['reason']}: {each['message']}" for each in self.api.get("/api/v1/events")["items"]
                  if each["type"] == "Warning"]
        logs = []
        for pod in self.history[-8:]:
            lines = [line for line in pod.output().splitlines() if 'msg="http request"' not in line]
            logs += [f"--- {pod.namespace}/{pod.name} {pod.error}", *lines[-15:]]
        return "\n".join([self.error, *events[-10:], *logs])
