"""A machine that runs run-kapacitor, with its own configuration, hosts file and programs."""

import json
import os
import signal
import subprocess
from collections.abc import Callable
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any
from urllib.parse import quote

from .instances import Gateway
from .processes import run, temporary_directory, wait
from .programs import DEPLOY, binaries, system_program

SCRIPT = DEPLOY / "run-kapacitor/run-kapacitor"
SECRET = "b7e0c3a2-8f64-4d1e-9a35-52c1f0de7788"
LICENSE = ("--auto-fill", f"<__LICENSE_KEY__>={SECRET}")


def program(path: Path, text: str) -> None:
    path.unlink(missing_ok=True)  # It may be a link to the real one.
    path.write_text("#!/bin/bash\n" + text)
    path.chmod(0o755)


class Machine:
    """With an `address`, its server listens only there."""

    def __init__(self, stack: ExitStack, config: str = "", address: str = "") -> None:
        self.stack, self.address, self.root = stack, address, temporary_directory(stack)
        self.config, self.hosts, self.bin = self.root / "kapacitor.conf", self.root / "hosts", self.root / "bin"
        config = config or SCRIPT.with_name("kapacitor.conf.template").read_text()
        if address:
            config = config.replace('  bind-address = ":9092"\n', "")
            for section, port in ("[http]", 9092), ("[cluster]", 9090), ("[rpc]", 9091):
                config = config.replace(f"{section}\n", f'{section}\n  bind-address = "<__ADDRESS__>:{port}"\n')
        self.config.write_text(config)
        self.hosts.write_text("127.0.0.1 localhost\n")
        self.bin.mkdir()
        for name in "kapacitord", "kapacitorctl":
            (self.bin / name).symlink_to(binaries() / name)
        # The real user kapacitor, if there is one, cannot read the directories of the tests.
        program(self.bin / "getent", "exit 2\n")
        self.environment = {"PATH": f"{self.bin}:{os.environ['PATH']}", "HOME": str(self.root)}
        self.instance = ""
        self.scheme, self.password = "http", ""

    def require_password(self, password: str) -> None:
        self.password = password
        config = self.config.read_text().replace("[http]\n", "[http]\n  auth-enabled = true\n")
        self.config.write_text(f"{config}[auth]\n  bcrypt-cost = 4\n  admin-password = {json.dumps(password)}\n")

    def enable_https(self) -> None:
        """The certificate is self-signed, and does not name the machine's address."""
        self.scheme, certificate, key = "https", self.root / "api.pem", self.root / "api.key"
        run([system_program("openssl"), "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=farad.example.com",
             "-keyout", key, "-out", certificate])
        settings = f'https-enabled = true\nhttps-certificate = "{certificate}"\nhttps-private-key = "{key}"\n'
        self.config.write_text(self.config.read_text().replace("[http]\n", f"[http]\n{settings}"))

    def url(self) -> str:
        user = f"admin:{quote(self.password, safe='')}@" if self.password else ""
        return f"{self.scheme}://{user}{self.address}:9092"

    def make_instance(self, gateway: Gateway, instance: str) -> None:
        self.instance = instance
        program(self.bin / "aws", f'exec {gateway.aws.aws_program} --endpoint-url {gateway.url} "$@"\n')
        self.environment |= {
            "AWS_EC2_METADATA_SERVICE_ENDPOINT": gateway.metadata_url(instance),
            "AWS_EC2_METADATA_DISABLED": "true",
            "AWS_ACCESS_KEY_ID": "testing",
            "AWS_SECRET_ACCESS_KEY": "testing",
        }

    def has_systemd(self, joined: bool = True) -> None:
        """Replaces systemd and the running server with programs that record their arguments."""
        record = f'echo "$@" >>{self.root}/asked'
        program(self.bin / "systemctl", f'[ "$1" = is-system-running ] && echo running || {record}\n')
        program(self.bin / "kapacitorctl", f'{record}\necho "State: {"initialized" if joined else "uninitialized"}"\n')

    def asked(self) -> str:
        return (self.root / "asked").read_text()

    def command(self, *arguments: str) -> list[str]:
        return [str(SCRIPT), "--config", str(self.config), "--hosts", str(self.hosts), "--auto-fill",
                f"<__STORAGE_DIR__>={self.root}/data", *arguments]

    def run(self, *arguments: str, input: str = "", **environment: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(self.command(*arguments), env=self.environment | environment, input=input,
                              capture_output=True, text=True, timeout=60)

    def maintain(self, status: int = 0) -> str:
        """Runs what the timer runs, and returns its log."""
        command = [str(SCRIPT), "--config", str(self.config), "--maintain"]
        ended = subprocess.run(command, env=self.environment, capture_output=True, text=True, timeout=300)
        assert ended.returncode == status, ended.stderr
        return ended.stderr

    def boot(self, *arguments: str) -> None:
        """Starts run-kapacitor, which becomes the server."""
        with (self.root / "log").open("a") as log:
            self.process = subprocess.Popen(self.command(*arguments, *LICENSE), env=self.environment, stdout=log,
                                            stderr=log, stdin=subprocess.DEVNULL, start_new_session=True)
        self.stack.callback(self.stop)

    def stop(self, with_signal: signal.Signals = signal.SIGKILL) -> None:
        """Stops the server and run-kapacitor's background jobs."""
        if self.process.returncode is None:
            self.process.send_signal(with_signal)
            self.process.wait()
            with suppress(ProcessLookupError):
                os.killpg(self.process.pid, signal.SIGKILL)

    def log(self) -> str:
        return (self.root / "log").read_text()

    def ctl(self, *arguments: str) -> list[str]:
        return [str(binaries() / "kapacitorctl"), "-url", self.url(), "-skipVerify", *arguments]

    def status(self) -> Any:
        command = self.ctl("-timeout", "3s", "-json", "status")
        return json.loads(subprocess.run(command, capture_output=True, text=True).stdout or "{}")


def wait_for_cluster(machines: list[Machine], each_time: Callable[[], object] = object) -> str:
    """Waits until exactly these machines form a healthy cluster with all replicas in place, and returns its ID."""

    def cluster_id() -> str | None:
        each_time()
        states = [machine.status() for machine in machines]
        for state in states:
            members = {member["rpc-address"] for member in state.get("members", [])}
            if members != {f"{machine.address}:9091" for machine in machines} or not state["healthy"]:
                return None
            if "are being moved" in str(state["problems"]):
                return None
        [only] = {str(state["cluster-id"]) for state in states}
        return only

    return wait("cluster", cluster_id, lambda: "\n".join(machine.log()[-3000:] for machine in machines))
