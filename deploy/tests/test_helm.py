"""The Helm chart on a real control plane, with pods that run the debug build."""

import json
import re
import shlex
import signal
import unittest
import urllib.error
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from harness.kubernetes import Kubernetes
from harness.pod import BANDWIDTH, Pod
from harness.programs import released_directory, released_server
from harness.release import OPEN, PRODUCTION, Release, Workload
from harness.sandbox import RELEASED


class Chart(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = Kubernetes(cls.enterClassContext(ExitStack()))

    def setUp(self) -> None:
        self.stack = self.enterContext(ExitStack())

    def release(self, namespace: str, **options: str) -> Release:
        return Release(self.stack, self.cluster, namespace, **options)

    def values(self, **values: Any) -> str:
        path = self.cluster.root / "values.json"
        path.write_text(json.dumps(values))
        return f"--values={path}"

    def may(self, release: Release, namespace: str, verb: str, group: str, resource: str, subresource: str = "") -> bool:
        """Asks the API server's authorizer about the release's service account."""
        attributes = {"namespace": namespace, "verb": verb, "group": group, "resource": resource, "subresource": subresource}
        spec = {"user": f"system:serviceaccount:{release.namespace}:{release.name}", "resourceAttributes": attributes}
        review = self.cluster.api.request("POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews", {"spec": spec})
        return json.loads(review)["status"]["allowed"]

    def released_chart(self) -> Path:
        return released_directory("deploy/kubernetes/chart", self.cluster.root / "released")

    def assert_hooks_reach_the_server(self, pod: Pod) -> None:
        script = "source /etc/kapacitor-chart/scripts/ctl.sh; ctl localhost member list"
        self.assertIn("State: initialized", pod.sandbox.run(["bash", "-c", script], pod.variables, 60)[1])

    def assert_rollout_keeps_state(self, release: Release, workload: Workload, *arguments: str) -> None:
        before, cluster_id = release.pods(), release.wait_until_healthy(3)["cluster-id"]
        with workload.writing():
            release.deploy(*arguments)
        self.assertEqual([pod.gone.is_set() for pod in before], [True] * 3)
        self.assertEqual(release.wait_until_healthy(3)["cluster-id"], cluster_id)
        workload.check()
        self.assertEqual([pod.restarts for pod in before + release.pods()], [0] * 6)
        self.assertNotIn("preStop failed", "".join(pod.output() for pod in before))

    def test_same_name_in_two_namespaces(self) -> None:
        releases = self.release("first"), self.release("second")
        for release in releases:
            self.assertIn("WARNING: this release is not secured", release.deploy(*OPEN, "--set=replicaCount=1"))
        self.assertEqual(len({release.wait_until_healthy(1)["cluster-id"] for release in releases}), 2)
        self.cluster.run("helm", "uninstall", "kapacitor", "--namespace=first")
        self.assertTrue(self.may(releases[1], "default", "patch", "apps", "deployments", "scale"))
        self.assertFalse(self.may(releases[1], "second", "list", "", "pods"))
        self.assertFalse(self.may(releases[0], "default", "patch", "apps", "deployments", "scale"))

    def test_longest_release_name(self) -> None:
        release = self.release("long", name="a" * 53)
        release.deploy("--set=replicaCount=1")
        self.assertEqual(len(self.cluster.ready_pods("long")), 1)

    def test_defaults_are_closed(self) -> None:
        release = self.release("production")
        self.assertNotIn("WARNING", release.deploy("--set=replicaCount=1"))
        with self.assertRaisesRegex(urllib.error.HTTPError, "401"):
            release.request("/tasks", pod=release.pods()[0])
        release.log_in()
        release.wait_until_healthy(1)
        release.define("harmless", "stream|from()|alert().topic('t')")
        with self.assertRaises(urllib.error.HTTPError) as refusal:
            release.define("program", "stream|from()|alert().exec('true')")
        self.assertRegex(refusal.exception.read().decode(), "exec.*disabled")
        self.assertTrue(self.may(release, "production", "patch", "apps", "deployments", "scale"))
        self.assertFalse(self.may(release, "default", "patch", "apps", "deployments", "scale"))
        release.kubectl("get", "networkpolicy", "kapacitor")

        # The password still works after a reinstallation on the same volume.
        self.cluster.run("helm", "uninstall", "kapacitor", "--namespace=production", "--wait")
        release.deploy("--set=replicaCount=1")
        release.log_in()
        self.cluster.wait("task", lambda: release.request("/tasks/harmless"))

    def test_configuration_sources_and_discovery(self) -> None:
        release = self.release("configured")
        release.password = "with /:@% $(HOME)"
        literals = f"admin-password={release.password}", "shared-secret=b7e0c3a2-8f64-4d1e-9a35-52c1f0de7788"
        release.kubectl("create", "secret", "generic", "own", *(f"--from-literal={each}" for each in literals))
        release.kubectl("create", "secret", "generic", "smtp", "--from-literal=KAPACITOR_SMTP_HOST=from-secret")
        task = "dbrp \"db\".\"autogen\"\nstream|from().measurement('up')|httpOut('up')"
        release.kubectl("create", "configmap", "tasks", f"--from-literal=up.tick={task}")
        config = """
            data_dir = "/nowhere"
            [load]
              enabled = true
              dir = "/etc/load"
            [smtp]
              port = 2525
            [[scraper]]
              enabled = true
              name = "pods"
              discoverer-id = "own"
              discoverer-service = "kubernetes"
              db = "db"
              rp = "autogen"
              scrape-interval = "1s"
              scrape-timeout = "1s"
            """
        release.deploy(self.values(
            replicaCount=1,
            existingSharedSecret="own",
            auth={"existingSecret": "own"},
            rbac={"discovery": True},
            config=config,
            envFrom=[{"secretRef": {"name": "smtp"}}],
            envVars={"KAPACITOR_KUBERNETES_ID": "own", "KAPACITOR_KUBERNETES_RESOURCE": "pod",
                     "KAPACITOR_KUBERNETES_ENABLED": True, "KAPACITOR_HTTP_MAX_REQUESTS_PER_CLIENT": 10_000_000},
            extraArgs=["-log-level", "debug"],
            extraVolumes=[{"name": "tasks", "configMap": {"name": "tasks"}}],
            extraVolumeMounts=[{"name": "tasks", "mountPath": "/etc/load/tasks"}],
        ))
        release.wait_until_healthy(1)
        smtp = release.request("/config/smtp/")["options"]
        self.assertEqual((smtp["host"], smtp["port"]), ("from-secret", 2525))
        [pod] = release.pods()
        self.assertIn("lvl=debug", pod.output())
        series = self.cluster.wait("scrape", lambda: release.request("/tasks/up/up")["series"])
        self.assertIn(pod.address, series[0]["tags"]["instance"])
        self.assertFalse(self.may(release, "default", "list", "", "pods"))
        self.assertFalse(self.may(release, "default", "patch", "apps", "deployments", "scale"))
        self.assert_hooks_reach_the_server(pod)

    def test_https(self) -> None:
        release = self.release("https")
        root = self.cluster.root
        release.kubectl("create", "secret", "tls", "tls", f"--cert={root}/api.crt", f"--key={root}/api.key")
        release.deploy(self.values(
            replicaCount=1,
            envVars={"KAPACITOR_HTTP_HTTPS_ENABLED": True, "KAPACITOR_HTTP_HTTPS_CERTIFICATE": "/etc/tls/tls.crt",
                     "KAPACITOR_HTTP_HTTPS_PRIVATE_KEY": "/etc/tls/tls.key", "KAPACITOR_URL": "https://localhost:9092",
                     "KAPACITOR_UNSAFE_SSL": True},
            extraVolumes=[{"name": "tls", "secret": {"secretName": "tls"}}],
            extraVolumeMounts=[{"name": "tls", "mountPath": "/etc/tls"}],
        ))
        self.assert_hooks_reach_the_server(release.pods()[0])

    def test_securing_an_existing_release(self) -> None:
        release = self.release("secured")
        release.deploy(*OPEN)
        release.wait_until_healthy(3)
        workload = Workload(self.stack, release)
        release.deploy(PRODUCTION, "--set=existingSharedSecret=kapacitor-members")
        release.log_in()
        release.wait_until_healthy(3)
        workload.check()
        self.assertFalse(self.may(release, "default", "patch", "apps", "deployments", "scale"))

    def test_upgrade_with_volumes(self) -> None:
        release = self.release("volumes")
        release.deploy()
        release.log_in()
        release.wait_until_healthy(3)
        self.assert_rollout_keeps_state(release, Workload(self.stack, release), "--set=image.tag=next")

    def test_upgrade_without_volumes(self) -> None:
        release = self.release("no-volumes")
        self.assertIn("WARNING: persistence is disabled", release.deploy("--set=persistence.enabled=false"))
        release.log_in()
        release.wait_until_healthy(3)
        workload = Workload(self.stack, release)
        workload.add_bulk_state(50_000)
        # The new pods need several probe periods to receive their replicas.
        slow_network = self.values(podAnnotations={BANDWIDTH: "10M"})
        self.assert_rollout_keeps_state(release, workload, "--reuse-values", slow_network)

    def test_upgrade_from_the_last_release(self) -> None:
        released_server()
        release = self.release("released")
        release.deploy(f"--set=image.tag={RELEASED}", chart=self.released_chart())
        release.wait_until_healthy(3)
        workload = Workload(self.stack, release)
        self.assert_rollout_keeps_state(release, workload, "--reuse-values", "--set=image.tag=next")
        self.assertTrue(self.may(release, "default", "patch", "apps", "deployments", "scale"))

    def test_upgrade_of_the_released_defaults_stops_and_says_what_to_set(self) -> None:
        release, values = self.release("open"), "--set=replicaCount=1,rbac.discovery=true"
        release.deploy(values, chart=self.released_chart())
        [before] = release.pods()
        refusal = release.deploy(values, fails=True)
        self.assertEqual((refusal.count("\n  * "), release.pods()), (5, [before]))
        # Without any values, Helm combines those of the release with the new defaults.
        self.assertEqual(release.deploy(fails=True), refusal)

        [flags] = re.findall("later upgrades: (.*)", refusal)
        release.deploy(values, *shlex.split(flags))
        release.wait_until_healthy(1)
        self.assertNotIn("disable-handlers", str(release.pods()[0].container))
        self.assertNotIn("KAPACITOR_KUBERNETES_NAMESPACE", release.pods()[0].variables)
        self.assertEqual(release.kubectl("get", "networkpolicies", "--output=name"), "")
        self.assertTrue(self.may(release, "default", "list", "", "pods"))
        self.assertTrue(self.may(release, "default", "patch", "apps", "deployments", "scale"))

        # A later upgrade that forgets the flags stops too.
        self.assertEqual(release.deploy(values, fails=True), refusal)

    def test_upgrade_of_the_released_production_values_needs_no_file(self) -> None:
        release, chart = self.release("closed"), self.released_chart()
        release.deploy(f"--values={chart}/values-production.yaml", "--set=replicaCount=1", chart=chart)
        release.log_in()
        [before] = release.pods()
        self.assertNotIn("WARNING", release.deploy("--set=replicaCount=1"))
        release.wait_until_healthy(1)

        # A kubelet gives the pods that wait for their replacement the upgraded scripts.
        [pod] = release.pods()
        self.assertEqual(pod.sandbox.run(before.container["readinessProbe"]["exec"]["command"], pod.variables, 60), (True, ""))

    def test_pod_waits_until_it_can_be_spared(self) -> None:
        release = self.release("spared")
        release.deploy("--set=terminationGracePeriodSeconds=300")
        release.log_in()
        release.wait_until_healthy(3)
        hung, deleted, _ = release.pods()
        hung.process.send_signal(signal.SIGSTOP)
        self.cluster.wait("unhealthy status", lambda: not release.request("/cluster", pod=deleted)["healthy"])
        release.kubectl("delete", "pod", deleted.name, "--wait=false")
        self.cluster.wait("repeated check", lambda: deleted.output().count("can-stop") >= 3)
        self.assertTrue(deleted.in_pre_stop)
        hung.process.send_signal(signal.SIGCONT)
        self.cluster.wait("deletion", deleted.gone.is_set)
        self.assertNotIn("preStop failed", deleted.output())
        release.wait_until_healthy(3)

    def test_scale_down_and_up(self) -> None:
        release = self.release("scaling")
        release.deploy("--set=replicaCount=5")
        release.log_in()
        cluster_id = release.wait_until_healthy(5)["cluster-id"]
        workload, survivors = Workload(self.stack, release), release.pods()
        for count in 3, 1:
            with workload.writing():
                notes = release.deploy(f"--set=replicaCount={count}")
            release.wait_until_healthy(count)
            self.assertEqual([(pod, pod.restarts) for pod in release.pods()[:count]], [(pod, 0) for pod in survivors[:count]])
        # A change needs quorum.
        release.define("changed", "stream|from()|log()")

        claims = [f"data-kapacitor-{ordinal}" for ordinal in range(1, 5)]
        self.assertIn(f"kubectl -n scaling delete pvc {' '.join(claims)}\n", notes)
        refusal = release.deploy("--set=replicaCount=3", fails=True)
        self.assertIn(f"kubectl -n scaling delete pvc {' '.join(claims[:2])}\n", refusal)
        release.kubectl("delete", "pvc", *claims)
        self.assertNotIn("delete pvc", release.deploy("--set=replicaCount=3"))
        self.assertEqual(release.wait_until_healthy(3)["cluster-id"], cluster_id)
        workload.check()

    def test_scale_down_is_refused_unless_members_can_be_removed(self) -> None:
        release = self.release("refused")
        release.deploy()
        release.log_in()
        cluster_id = release.wait_until_healthy(3)["cluster-id"]
        # The Job gets this variable too, and so cannot reach the cluster.
        refusal = release.deploy("--set=replicaCount=1", "--set=envVars.KAPACITOR_HTTP_HTTPS_ENABLED=true", fails=True)
        self.assertIn("kapacitor-scale-down", refusal)
        release.wait_until_healthy(3)

        release.deploy("--set=replicaCount=0")
        self.cluster.wait("stopped members", lambda: not release.pods())
        self.assertIn("first upgrade with --set replicaCount=3", release.deploy("--set=replicaCount=1", fails=True))
        release.deploy("--set=replicaCount=3")
        self.assertEqual(release.wait_until_healthy(3)["cluster-id"], cluster_id)
