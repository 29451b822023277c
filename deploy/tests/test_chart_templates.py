"""What the chart renders for values that the kubelet stand-in of test_helm.py cannot act on."""

import json
import unittest
from contextlib import ExitStack
from typing import Any

from harness.kubernetes import Kubernetes
from harness.release import CHART, OPEN, PRODUCTION


class Templates(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = Kubernetes(cls.enterClassContext(ExitStack()))
        cls.cluster.run("kubectl", "label", "namespace", "default", "pod-security.kubernetes.io/warn=restricted")

    def template(self, *arguments: str, name: str = "kapacitor", fails: bool = False, **values: Any) -> str:
        return self.cluster.run("helm", "template", name, CHART, *arguments, "--values=-", input=json.dumps(values), fails=fails)

    def render(self, *arguments: str, name: str = "kapacitor", **values: Any) -> dict[str, Any]:
        """The objects by kind, as the API server would store them. It must have no warning."""
        command = ["kubectl", "apply", "--dry-run=server", "--validate=strict", "--warnings-as-errors", "--output=json", "-f-"]
        stored = self.cluster.run(*command, input=self.template(*arguments, name=name, **values))
        return {each["kind"]: each for each in json.loads(stored)["items"]}

    def pod(self, **values: Any) -> Any:
        return self.render(**values)["StatefulSet"]["spec"]["template"]

    def variables(self, **values: Any) -> dict[str, str | None]:
        return {each["name"]: each.get("value") for each in self.pod(**values)["spec"]["containers"][0]["env"]}

    def test_lint(self) -> None:
        for arguments in [], [PRODUCTION]:
            self.cluster.run("helm", "lint", "--strict", CHART, *arguments)

    def test_defaults_are_the_production_values(self) -> None:
        def without_secrets(manifests: str) -> list[str]:
            return [manifest for manifest in manifests.split("\n---\n") if "\nkind: Secret\n" not in manifest]

        self.assertEqual(without_secrets(self.template()), without_secrets(self.template(PRODUCTION)))

    def test_rendering_without_the_cluster_restricts_only_with_consent(self) -> None:
        self.assertIn("--set auth.enabled=false", self.template(existingSharedSecret="own", fails=True))
        self.assertNotIn("admin-password", self.template(*OPEN, existingSharedSecret="own"))
        self.assertIn("admin-password", self.template(existingSharedSecret="own", confirmRestrictions=True))

    def test_password_comes_only_with_authentication(self) -> None:
        variables = self.variables()
        self.assertEqual(variables["KAPACITOR_HTTP_AUTH_ENABLED"], "true")
        self.assertIn("KAPACITOR_AUTH_ADMIN_PASSWORD", variables)
        self.assertNotIn("KAPACITOR_AUTH_ADMIN_PASSWORD", self.variables(auth={"enabled": False}))
        self.assertNotIn("KAPACITOR_AUTH_ADMIN_PASSWORD", self.variables(envVars={"KAPACITOR_HTTP_AUTH_ENABLED": False}))
        self.assertIn("set auth.enabled", self.template(*OPEN, envVars={"KAPACITOR_AUTH_ADMIN_PASSWORD": "own"}, fails=True))

    def test_scheduling_and_metadata(self) -> None:
        term = {"matchExpressions": [{"key": "zone", "operator": "Exists"}]}
        settings = {
            "affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}},
            "imagePullSecrets": [{"name": "registry"}],
            "nodeSelector": {"disk": "ssd"},
            "priorityClassName": "monitoring",
            "tolerations": [{"key": "dedicated", "operator": "Exists"}],
            "topologySpreadConstraints": [{"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "DoNotSchedule",
                                           "labelSelector": {"matchLabels": {"team": "ops"}}}],
        }
        pod = self.pod(**settings, podAnnotations={"note": "two\nlines"}, podLabels={"team": "ops"})
        self.assertEqual({key: pod["spec"][key] for key in settings}, settings)
        self.assertEqual((pod["metadata"]["annotations"], pod["metadata"]["labels"]["team"]), ({"note": "two\nlines"}, "ops"))

    def test_ingress_and_input_ports(self) -> None:
        ingress = {"enabled": True, "host": "ops.example", "path": "/farad", "tlsSecret": "tls", "className": "nginx"}
        ports = [{"name": "udp", "port": 8089, "protocol": "UDP"}]
        objects = self.render(ingress=ingress, extraPorts=ports, networkPolicy={"enabled": True})
        path = objects["Ingress"]["spec"]["rules"][0]["http"]["paths"][0]
        self.assertEqual((path["path"], path["backend"]["service"]["name"]), ("/farad", "kapacitor"))
        self.assertIn({"port": 8089, "protocol": "UDP"}, objects["NetworkPolicy"]["spec"]["ingress"][1]["ports"])
        self.assertIn("port: 8089", self.template("--show-only=templates/service.yaml", extraPorts=ports))
        self.assertEqual(self.variables(ingress=ingress)["KAPACITOR_FARAD_EXTERNAL_URL"], "https://ops.example/farad")

    def test_service_monitor_selects_one_service(self) -> None:
        monitor = self.template(serviceMonitor={"enabled": True, "labels": {"release": "p"}, "endpoint": {"interval": "7s"}})
        for text in "kind: ServiceMonitor", "    release: p\n", "interval: 7s", "values: [members]":
            self.assertIn(text, monitor)
        self.assertEqual(monitor.count("app.kubernetes.io/component: members"), 1)

    def test_only_a_changed_configuration_restarts_pods(self) -> None:
        self.assertEqual(self.pod(replicaCount=3), self.pod(replicaCount=5))
        self.assertNotEqual(self.pod(config="# one"), self.pod(config="# two"))

    def test_environment_variables(self) -> None:
        given = {"KAPACITOR_KUBERNETES_ENABLED": False, "LARGE": 10_000_000, "FRACTION": 0.5, "TEXT": "1e3"}
        expected = {"KAPACITOR_KUBERNETES_ENABLED": "false", "LARGE": "10000000", "FRACTION": "0.5", "TEXT": "1e3"}
        self.assertLessEqual(expected.items(), self.variables(envVars=given).items())

    def test_influxdb(self) -> None:
        self.assertEqual(self.variables()["KAPACITOR_INFLUXDB_0_ENABLED"], "false")
        self.assertNotIn("KAPACITOR_INFLUXDB_0_ENABLED", self.variables(config="[[influxdb]]\n"))
        variables = self.variables(influxURL="http://influxdb:8086", existingSecret="influxdb")
        # The subscription's destinations are the pods.
        self.assertEqual(variables["KAPACITOR_HOSTNAME"], "$(POD_NAME).kapacitor-members.default")
        self.assertNotIn("KAPACITOR_INFLUXDB_0_KAPACITOR_HOSTNAME", variables)
        self.assertIn("KAPACITOR_INFLUXDB_0_PASSWORD", variables)

    def test_only_scope_to_namespace_narrows_discovery(self) -> None:
        rbac = {"namespaced": True, "discovery": True}
        self.assertNotIn("KAPACITOR_KUBERNETES_NAMESPACE", self.variables(rbac=rbac, scopeToNamespace=False))
        self.assertIn("nodes", self.render(rbac=rbac, scopeToNamespace=False)["ClusterRole"]["rules"][0]["resources"])
        self.assertEqual(self.variables()["KAPACITOR_KUBERNETES_NAMESPACE"], "default")
        self.assertNotIn("ClusterRole", self.render(rbac=rbac))

    def test_discovery_permits_only_the_metrics_of_kubelets(self) -> None:
        def may_get(subresource: str) -> bool:
            """Asks the API server what a kubelet would ask."""
            attributes = {"verb": "get", "resource": "nodes", "subresource": subresource, "name": "node-1"}
            spec = {"user": "system:serviceaccount:default:scraper-kapacitor", "resourceAttributes": attributes}
            review = json.dumps({"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview", "spec": spec})
            return self.cluster.run("kubectl", "create", "--output=jsonpath={.status.allowed}", "-f-", input=review) == "true"

        rbac = {"discovery": True, "kubeletMetrics": True}
        roles = self.template("--show-only=templates/rbac.yaml", name="scraper", rbac=rbac, scopeToNamespace=False)
        self.cluster.run("kubectl", "apply", "-f-", input=roles)
        self.cluster.wait("permission", lambda: may_get("metrics"))
        self.assertFalse(may_get("proxy"))

        self.assertNotIn("nodes/metrics", self.template(rbac={"discovery": True}, scopeToNamespace=False))
        self.assertNotIn("nodes/metrics", self.template(rbac=rbac, scopeToNamespace=True))

    def test_output_is_reproducible_with_existing_secrets(self) -> None:
        values = {"existingSharedSecret": "own", "auth": {"existingSecret": "own"}}
        self.assertEqual(self.template(PRODUCTION, **values), self.template(PRODUCTION, **values))
        self.assertIn("only one of", self.template(PRODUCTION, existingSharedSecret="own", sharedSecret="text", fails=True))

    def test_sidecar_is_restricted_and_logs_in(self) -> None:
        objects = self.render(sidecar={"sideload": {"enabled": True}})
        _, sidecar = objects["StatefulSet"]["spec"]["template"]["spec"]["containers"]
        self.assertIn("REQ_PASSWORD", [variable["name"] for variable in sidecar["env"]])

    def test_network_policy(self) -> None:
        peer = {"namespaceSelector": {"matchLabels": {"team": "ops"}}}
        rule = {"ports": [{"port": 2003, "protocol": "TCP"}]}
        objects = self.render(networkPolicy={"apiFrom": [peer], "extraIngress": [rule]})
        members, api, extra = objects["NetworkPolicy"]["spec"]["ingress"]
        self.assertEqual(members["from"], [{"podSelector": objects["StatefulSet"]["spec"]["selector"]}])
        self.assertEqual(api, {"ports": [{"port": 9092, "protocol": "TCP"}], "from": [{"podSelector": {}}, peer]})
        self.assertEqual(extra, rule)

    def test_long_names_stay_distinct(self) -> None:
        names = [self.render(name=name)["StatefulSet"]["metadata"]["name"] for name in ("a" * 42, "a" * 52 + "b", "a" * 53)]
        self.assertEqual(names[0], "a" * 42 + "-kapacitor")
        self.assertEqual(len(set(names)), 3)
