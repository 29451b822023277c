"""A container runtime: runs a container's commands with their own network, host name, root directory and user.

The image is this machine's /usr with the files of deploy/docker and the binaries under test, or those of the last release.
"""

import os
import shlex
import shutil
import subprocess
from contextlib import ExitStack
from pathlib import Path
from typing import IO

from . import network
from .control_plane import NODE_ADDRESS
from .processes import run
from .programs import DEPLOY, PATH, binaries, released_directory, released_server, system_program

BRIDGE = "pods"
# The tag of the image that has the last release's server and files.
RELEASED = "released"
IMAGE_FILES = {
    "entrypoint.sh": "entrypoint.sh",
    "healthcheck.sh": "healthcheck.sh",
    "kapacitor.conf": "etc/kapacitor/kapacitor.conf",
}
HOST_DIRECTORIES = "/bin", "/dev", "/etc/alternatives", "/etc/ssl", "/lib", "/lib64", "/proc", "/sbin", "/sys", "/usr"


class Sandbox:
    """`mounts` maps paths in the container to files and directories of the node."""

    def __init__(self, stack: ExitStack, root: Path, hostname: str, address: str, mounts: dict[str, Path], user: int,
                 tag: str = "latest") -> None:
        self.root, self.user = root, user if network.can_switch_users() else 0
        files, server = DEPLOY / "docker", binaries() / "kapacitord"
        if tag == RELEASED:
            files, server = released_directory("deploy/docker", root.with_name("release")), released_server()
            mounts = mounts | {"/opt/farad/kapacitord": server}
        for source, path in IMAGE_FILES.items():
            (root / path).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(files / source, root / path)
        (root / "etc/host.conf").write_text("multi on\n")
        (root / "etc/nsswitch.conf").write_text("hosts: files\n")
        for writable in "tmp", "var/lib/kapacitor":
            (root / writable).mkdir(parents=True)
            (root / writable).chmod(0o777)
        run([DEPLOY / "tests/copy-libraries.sh", server, root])

        host = {path: Path(path) for path in HOST_DIRECTORIES if os.path.exists(path)}
        script = [f"hostname {hostname}"]
        for path, origin in sorted((host | {"/opt/farad": binaries()} | mounts).items()):
            target = shlex.quote(f"{root}{path}")
            script += [f"test -e {target} || {'mkdir -p' if origin.is_dir() else 'touch'} {target}"]
            script += [f"mount --rbind {shlex.quote(str(origin))} {target}"]
        # Holds the namespaces until its input is closed. The mounts are invisible outside them.
        command = ["unshare", "--net", "--uts", "--mount", "sh", "-ec", "\n".join([*script, "echo ready", "exec cat"])]
        self.holder = stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        assert self.holder.stdout and self.holder.stdout.readline() == b"ready\n", "cannot set up the container's mounts"

        self.enter = ["nsenter", f"--target={self.holder.pid}", "--net", "--uts", "--mount"]
        self.link = link = f"pod{self.holder.pid}"
        network.ip(f"link add {link} type veth peer name eth0 netns {self.holder.pid}", f"link set {link} master {BRIDGE} up")
        steps = f"link set lo up\nlink set eth0 up\naddress add {address}/16 dev eth0\nroute add default via {NODE_ADDRESS}\n"
        subprocess.run([*self.enter, "ip", "-batch", "-"], input=steps, text=True, check=True, env={"PATH": PATH})

    def limit_download(self, rate: str) -> None:
        run([system_program("tc"), *f"qdisc add dev {self.link} root tbf rate {rate} burst 64kb latency 50ms".split()])

    def start(self, command: list[str], variables: dict[str, str], output: IO[str] | int) -> subprocess.Popen[str]:
        # Where users cannot be switched, the entrypoint must not try either.
        defaults = {"PATH": "/opt/farad:/usr/bin:/bin:/usr/sbin:/sbin", "HOME": "/var/lib/kapacitor", "KAPACITOR_AS_ROOT": "true"}
        user = [f"--userspec={self.user}:{self.user}"] if self.user else []
        return subprocess.Popen([*self.enter, "chroot", *user, str(self.root), *command], env=defaults | variables, text=True,
                                stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT)

    def run(self, command: list[str], variables: dict[str, str], timeout: float) -> tuple[bool, str]:
        """Returns whether the command succeeded in time, and its output."""
        with self.start(command, variables, subprocess.PIPE) as process:
            try:
                output = process.communicate(timeout=timeout)[0]
            except subprocess.TimeoutExpired:
                process.kill()
                return False, "timed out"
        return process.returncode == 0, output
