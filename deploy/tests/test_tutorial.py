"""The tutorial of docs/manual/rules/autoscaling.md as it is typed, on a real control plane."""

import itertools
import re
import shutil
import socket
import subprocess
import unittest
from contextlib import ExitStack

from harness.control_plane import NODE_ADDRESS
from harness.kubernetes import Kubernetes
from harness.programs import DEPLOY, REPOSITORY
from harness.receiver import Receiver

MANIFESTS = DEPLOY / "kubernetes"
PAGES = ("docs/manual/rules/autoscaling.md", "docs/manual/deploy/kubernetes.md")
MANUAL = "".join((REPOSITORY / page).read_text() for page in PAGES)
END = "--- end of output ---"
DEFINE = "kapacitor define autoscale -tick autoscale.tick -type stream -dbrp autoscale.autogen"
# What the tutorial does in minutes, in seconds.
FASTER = {"target = 100.0": "target = 20.0", "increase_cooldown = 1m": "increase_cooldown = 3s",
          "decrease_cooldown = 2m": "decrease_cooldown = 4s", "seconds = 60": "seconds = 3"}
# For the part of the document that says how to get a URL.
MINIKUBE = """#!/bin/sh
kubectl get service "$2" -o jsonpath="http://ADDRESS:{.spec.ports[0].nodePort}"
"""


class Tutorial(unittest.TestCase):
    def setUp(self):
        self.stack = self.enterContext(ExitStack())
        self.kubernetes = Kubernetes(self.stack)
        self.wait = self.kubernetes.wait
        self.kubernetes.run("kubectl", "label", "namespace", "default", "pod-security.kubernetes.io/enforce=restricted")
        self.folder = shutil.copytree(MANIFESTS, self.kubernetes.root / "tutorial")
        minikube = self.folder / "minikube"
        minikube.write_text(MINIKUBE.replace("ADDRESS", NODE_ADDRESS))
        minikube.chmod(0o755)
        self.change_script(FASTER)
        environment = self.kubernetes.environment | {"PATH": f"{self.folder}:{self.kubernetes.environment['PATH']}"}
        self.shell = subprocess.Popen(["bash"], cwd=self.folder, env=environment, stdin=subprocess.PIPE, text=True,
                                      stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.addCleanup(self.shell.communicate)

    def change_script(self, changes):
        script = self.folder / "autoscale.tick"
        text = script.read_text()
        for old, new in changes.items():
            self.assertEqual(text.count(old), 1, old)
            text = text.replace(old, new)
        script.write_text(text)

    def type(self, command, status=0):
        """Types a command of the manual, and returns what it prints."""
        self.assertIn(f"\n    {command}\n", MANUAL)
        return self.run_command(command, status)

    def run_command(self, command, status=0):
        self.shell.stdin.write(f"{command}\nstatus=$?; echo; echo '{END}' $status\n")
        self.shell.stdin.flush()
        lines = []
        for line in self.shell.stdout:
            if line.startswith(END):
                self.assertEqual(int(line.removeprefix(END)), status, "".join(lines))
                return "".join(lines).removesuffix("\n")
            lines.append(line)
        self.fail("the shell has ended")

    def ready(self, prefix):
        return self.kubernetes.ready_pods("default", prefix)

    def wait_for_service(self, port):
        """Waits until the Service with that port forwards connections."""
        proxies = self.kubernetes.services.proxies
        self.wait("endpoint", lambda: any(address[1] == port and proxy.backends for address, proxy in list(proxies.items())))

    def replace_token(self):
        """A token is valid only as long as its service account's UID."""
        self.run_command("kubectl delete serviceaccount kapacitor && kubectl create serviceaccount kapacitor")
        for pod in self.ready("kapacitor"):
            pod.inputs.mounts()

    def start_application(self):
        self.assertEqual(self.type("kubectl create -f replicasets/app.yaml"), "replicaset.apps/app created\n")
        self.assertEqual(self.type("kubectl create -f services/app.yaml"), "service/app created\n")
        self.wait_for_service(8000)
        self.type("APP_URL=$(minikube service app --url)")

    def ramp(self, *arguments):
        """Begins to send requests."""
        url = self.run_command("echo $APP_URL").strip()
        ramp = subprocess.Popen([self.folder / "ramp.sh", url, *arguments], stdout=subprocess.DEVNULL)
        self.addCleanup(ramp.wait)
        self.addCleanup(ramp.terminate)
        return ramp

    def changes(self):
        """The changes of replicas, after checking that each request made one."""
        requests = self.kubernetes.api.scale_requests()
        counts = [1] + [replicas for _, replicas, _ in requests]
        changes = list(itertools.pairwise(counts))
        self.assertTrue(all(old != new for old, new in changes), changes)
        self.assertEqual({(name, user) for name, _, user in requests}, {("app", "system:serviceaccount:default:kapacitor")})
        return changes

    def test_document(self):
        self.start_application()
        self.assertEqual(self.type("curl $APP_URL/").splitlines()[-1], "Current request count 1")

        self.type("kubectl create -f replicasets/kapacitor.yaml")
        self.assertEqual(self.type("kubectl create -f services/kapacitor.yaml"), "service/kapacitor created\n")
        self.wait_for_service(9092)
        self.type("export KAPACITOR_URL=$(minikube service kapacitor --url)")
        shown = dict(line.split(":", 1) for line in self.type("kapacitor stats general").strip().splitlines())
        self.assertLessEqual({"ClusterID", "ServerID", "Host", "Tasks", "Enabled Tasks", "Subscriptions", "Version"}, set(shown))
        self.assertRegex(shown["Host"].strip(), r"^kapacitor-\w{5}$")
        self.assertEqual(shown["Tasks"].strip(), "0")

        self.type(DEFINE)
        self.type("kapacitor enable autoscale")
        line = self.type("kapacitor show autoscale").splitlines()[-2]
        self.assertRegex(line, r'^k8s_autoscale6 \[avg_exec_time_ns="0s" cooldown_drops="0" decrease_events="0" errors="0" '
                               r'increase_events="0" (working_cardinality="0" )?\];$')
        pods = self.type("kubectl get pods").splitlines()[1:]
        self.assertEqual(sorted(re.match(r"\w+", pod)[0] for pod in pods), ["app", "kapacitor"])

        # The token of a pod is replaced about once an hour.
        self.replace_token()
        ramp = self.ramp("60", "2")
        self.wait("third pod", lambda: len(self.ready("app")) >= 3)
        ramp.wait(timeout=60)
        self.wait("return to one pod", lambda: len(self.ready("app")) == 1 == len(self.kubernetes.pods("default")) - 1)
        line = self.run_command("kapacitor show autoscale").splitlines()[-2]
        figures = dict(re.findall(r'(\w+)="(\d+)"', line))
        ups = sum(new > old for old, new in self.changes())
        self.assertEqual((int(figures["increase_events"]), int(figures["errors"])), (ups, 0))
        self.assertEqual(int(figures["decrease_events"]), len(self.changes()) - ups)

    def test_one_call_for_each_decision_while_members_are_killed(self):
        receiver = Receiver(self.stack)
        self.start_application()
        self.type('kubectl create secret generic kapacitor --from-literal=shared-secret="$(openssl rand -hex 32)"')
        self.type("kubectl create -f statefulsets/kapacitor.yaml")
        self.run_command("kubectl create -f services/kapacitor.yaml")
        self.wait("cluster", lambda: len(self.ready("kapacitor")) == 3)
        self.wait_for_service(9092)
        self.run_command("export KAPACITOR_URL=$(minikube service kapacitor --url)")
        # Each decision is notified once.
        with open(self.folder / "autoscale.tick", "a") as script:
            script.write("    |alert().info(lambda: TRUE).message('{{ index .Fields \"old\" }} {{ index .Fields \"new\" }}')"
                         f".post('{receiver.url}')\n")
        self.run_command(DEFINE)
        self.run_command("kapacitor enable autoscale")

        ramp, scaled = self.ramp("80", "3"), self.kubernetes.api.scale_requests
        for member in range(3):
            before = len(scaled())
            self.wait("change or end of the load", lambda n=before, load=ramp: len(scaled()) > n or load.poll() is not None)
            if len(scaled()) == before:
                # On a slow machine the restarts outlast the load.
                ramp = self.ramp("80", "3")
                self.wait("change", lambda n=before: len(scaled()) > n)
            victim = self.ready("kapacitor")[member]
            self.run_command(f"kubectl delete pod {victim.name} --wait=false --force --grace-period=0")
            self.wait("end of a member", victim.gone.is_set)
            self.wait("three members", lambda: len(self.ready("kapacitor")) == 3)
        ramp.wait(timeout=120)
        self.wait("return to one pod", lambda: len(self.ready("app")) == 1)
        decisions = [f"{old} {new}" for old, new in self.changes()]
        self.wait("alert for each change", lambda: len(receiver.messages) >= len(decisions))
        self.assertEqual(sorted(receiver.messages.values()), sorted(decisions))


class Ramp(unittest.TestCase):
    def test_mistakes_are_told(self):
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            port = closed.getsockname()[1]
            for arguments, status, message in [
                (["--help"], 0, "usage: ramp.sh URL [MAX [SECONDS]]"),
                ([], 2, "the first argument must be a URL such as http://10.0.0.1:30080, not ''"),
                ([""], 2, "that is empty"),
                # An empty variable without quotes.
                (["500"], 2, "not '500'"),
                (["https://127.0.0.1"], 2, "it does not speak TLS"),
                (["http://127.0.0.1", "many"], 2, "MAX must be a number"),
                (["http://127.0.0.1", "10", "soon"], 2, "SECONDS must be a number"),
                ([f"http://127.0.0.1:{port}/"], 1, f"cannot connect to 127.0.0.1, port {port}: Connection refused"),
            ]:
                ended = subprocess.run([MANIFESTS / "ramp.sh", *arguments], capture_output=True, text=True, timeout=30)
                printed = ended.stdout if status == 0 else ended.stderr
                self.assertEqual((ended.returncode, message in printed), (status, True), printed)
