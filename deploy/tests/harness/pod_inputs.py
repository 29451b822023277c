"""Resolves a pod's environment variables and volumes from the API, as a kubelet does."""

import base64
import json
import re
from pathlib import Path
from typing import Any

from .control_plane import API_PORT, NODE_ADDRESS, ApiError, ControlPlane


def expand(text: str, variables: dict[str, str]) -> str:
    """Replaces $(NAME) if it is defined, and $$."""
    return re.sub(r"\$\$|\$\((\w+)\)", lambda match: variables.get(match[1], match[0]) if match[1] else "$", text)


def write_files(directory: Path, files: dict[str, str]) -> None:
    directory.mkdir(parents=True, exist_ok=True)
    for name, text in files.items():
        (directory / ".new").write_text(text)
        (directory / ".new").rename(directory / name)


class PodInputs:
    """Methods raise ApiError while an object that the pod needs is missing."""

    def __init__(self, api: ControlPlane, pod: Any, directory: Path) -> None:
        self.api, self.pod, self.directory = api, pod, directory
        self.namespace = f"/api/v1/namespaces/{pod['metadata']['namespace']}"
        # Sidecars run other images, which do not exist here.
        self.container = pod["spec"]["containers"][0]

    def config_map(self, name: str) -> dict[str, str]:
        return dict(self.api.get(f"{self.namespace}/configmaps/{name}")["data"])

    def secret(self, name: str) -> dict[str, str]:
        data = self.api.get(f"{self.namespace}/secrets/{name}")["data"]
        return {key: base64.b64decode(value).decode() for key, value in data.items()}

    def field(self, reference: Any) -> str:
        section, key = reference["fieldPath"].split(".")
        return str(self.pod[section][key])

    def variables(self) -> dict[str, str]:
        found = {
            "HOSTNAME": self.pod["metadata"]["name"],
            "KUBERNETES_SERVICE_HOST": NODE_ADDRESS,
            "KUBERNETES_SERVICE_PORT": str(API_PORT),
        }
        for source in self.container.get("envFrom", []):
            [(kind, reference)] = source.items()
            found |= {"secretRef": self.secret, "configMapRef": self.config_map}[kind](reference["name"])
        for variable in self.container.get("env", []):
            if "valueFrom" not in variable:
                found[variable["name"]] = expand(variable.get("value", ""), found)
                continue
            [(kind, reference)] = variable["valueFrom"].items()
            if kind == "fieldRef":
                found[variable["name"]] = self.field(reference)
                continue
            read = {"secretKeyRef": self.secret, "configMapKeyRef": self.config_map}[kind]
            try:
                found[variable["name"]] = read(reference["name"])[reference["key"]]
            except ApiError:
                if not reference.get("optional"):
                    raise
        return found

    def projected(self, source: Any) -> dict[str, str]:
        if "configMap" in source:
            return self.config_map(source["configMap"]["name"])
        if "downwardAPI" in source:
            return {item["path"]: self.field(item["fieldRef"]) for item in source["downwardAPI"]["items"]}
        path = f"{self.namespace}/serviceaccounts/{self.pod['spec']['serviceAccountName']}/token"
        token = json.loads(self.api.request("POST", path, {"spec": {}}))["status"]["token"]
        return {source["serviceAccountToken"]["path"]: token}

    def volume(self, volume: Any) -> Path:
        directory: Path = self.directory / "volumes" / volume["name"]
        files = {}
        if "persistentVolumeClaim" in volume:
            claim = self.api.get(f"{self.namespace}/persistentvolumeclaims/{volume['persistentVolumeClaim']['claimName']}")
            directory = self.api.root / "claims" / claim["metadata"]["uid"]
        elif "configMap" in volume:
            files = self.config_map(volume["configMap"]["name"])
        elif "secret" in volume:
            files = self.secret(volume["secret"]["secretName"])
        elif "projected" in volume:
            files = {name: text for source in volume["projected"]["sources"] for name, text in self.projected(source).items()}
        elif "emptyDir" not in volume:
            raise NotImplementedError(volume)
        write_files(directory, files)
        directory.chmod(0o777)
        return directory

    def mounts(self) -> dict[str, Path]:
        """Creates or refreshes the volumes, and returns them by their paths in the container."""
        volumes = {volume["name"]: self.volume(volume) for volume in self.pod["spec"].get("volumes", [])}
        return {mount["mountPath"]: volumes[mount["name"]] for mount in self.container.get("volumeMounts", [])}
