"""A real Kubernetes control plane: etcd, kube-apiserver with RBAC, and kube-controller-manager."""

import http.client
import json
import secrets
import select
import ssl
import threading
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from .processes import run, start, wait
from .programs import system_program, tool

NODE_ADDRESS = "10.244.0.1"
API_PORT = 6443
AUDIT_POLICY = {
    "apiVersion": "audit.k8s.io/v1",
    "kind": "Policy",
    "omitStages": ["RequestReceived"],
    "rules": [{"level": "Request", "verbs": ["patch", "update"], "resources": [{"group": "apps", "resources": ["*/scale"]}]}],
}


class ApiError(OSError):
    """The API server refused a request."""


class ControlPlane:
    def __init__(self, stack: ExitStack, root: Path) -> None:
        self.stack, self.root, self.token = stack, root, secrets.token_hex(16)
        self.kubeconfig, self.audit_log = root / "kubeconfig", root / "audit.log"
        self.connections = threading.local()
        servers, etcd = tool("kubernetes-server") / "bin", tool("etcd") / "bin/etcd"
        certificate, key = root / "api.crt", root / "api.key"
        run([system_program("openssl"), "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=kubernetes",
             "-addext", f"subjectAltName=IP:{NODE_ADDRESS}", "-addext", "basicConstraints=critical,CA:FALSE",
             "-keyout", key, "-out", certificate])
        self.tls = ssl.create_default_context(cafile=certificate)
        (root / "tokens.csv").write_text(f"{self.token},admin,1,system:masters\n")
        (root / "audit-policy.json").write_text(json.dumps(AUDIT_POLICY))
        cluster = {"server": f"https://{NODE_ADDRESS}:{API_PORT}", "certificate-authority": str(certificate)}
        self.kubeconfig.touch(0o600)
        self.kubeconfig.write_text(json.dumps({
            "apiVersion": "v1",
            "kind": "Config",
            "current-context": "test",
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "admin", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin"}}],
        }))

        self.start(etcd, f"--data-dir={root}/etcd")
        self.start(
            servers / "kube-apiserver",
            "--etcd-servers=http://127.0.0.1:2379",
            f"--advertise-address={NODE_ADDRESS}",
            f"--secure-port={API_PORT}",
            "--service-cluster-ip-range=10.96.0.0/24",
            "--authorization-mode=RBAC",
            f"--token-auth-file={root}/tokens.csv",
            f"--tls-cert-file={certificate}",
            f"--tls-private-key-file={key}",
            f"--service-account-key-file={key}",
            f"--service-account-signing-key-file={key}",
            "--service-account-issuer=https://kubernetes.default.svc",
            f"--audit-policy-file={root}/audit-policy.json",
            f"--audit-log-path={self.audit_log}",
        )
        wait("API server", lambda: self.request("GET", "/readyz"), self.logs)
        self.start(
            servers / "kube-controller-manager",
            f"--kubeconfig={self.kubeconfig}",
            f"--root-ca-file={certificate}",
            "--leader-elect=false",
            "--secure-port=0",
            # The node sends no heartbeats.
            "--controllers=*,-node-lifecycle-controller",
        )
        wait("controller manager", lambda: self.get("/api/v1/namespaces/default/serviceaccounts/default"), self.logs)

    def start(self, program: Path, *arguments: str) -> None:
        start(self.stack, [program, *arguments], self.root / f"{program.name}.log", {})

    def logs(self) -> str:
        return "\n".join(f"--- {log.name}\n{log.read_text()[-2000:]}" for log in self.root.glob("*.log"))

    def request(self, method: str, path: str, body: object = None) -> bytes:
        """Sends a request as the administrator, on one connection for each thread."""
        if not hasattr(self.connections, "own"):
            self.connections.own = http.client.HTTPSConnection(NODE_ADDRESS, API_PORT, context=self.tls, timeout=60)
        connection: http.client.HTTPSConnection = self.connections.own
        if connection.sock and select.select([connection.sock], [], [], 0)[0]:
            # The server has closed the idle connection. The request opens a new one.
            connection.close()
        content_type = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": content_type}
        try:
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            text = response.read()
        except OSError:
            connection.close()
            raise
        if response.status >= 300:
            raise ApiError(f"{method} {path}: {response.status} {text.decode()}")
        return text

    def get(self, path: str) -> Any:
        return json.loads(self.request("GET", path))

    def scale_requests(self) -> list[tuple[str, int, str]]:
        """The resource, replica count and user of each successful request to scale, from the audit log."""
        lines = self.audit_log.read_text().split("\n")[:-1] if self.audit_log.exists() else []
        events = [event for event in map(json.loads, lines) if event["responseStatus"]["code"] == 200]
        return [(each["objectRef"]["name"], each["requestObject"]["spec"]["replicas"], each["user"]["username"])
                for each in events]
