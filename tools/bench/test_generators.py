"""Runs each load generator with a tiny load, so that it keeps working. Nothing is timed."""

import json
import os
import shlex
import socket
import subprocess
import sys
import unittest
from pathlib import Path

import compare
import fleet
import writes
from harness.servers import HTTP_PORT

HERE = Path(__file__).resolve().parent
SUBNET = f"127.41.{os.getpid() % 256}"


class Comparison(unittest.TestCase):
    def test_medians_and_ratios(self):
        server = [{"shape": "fleet", "ack_ms": {"p99": value}, "log_fsyncs": 7, "lost": 0} for value in (9, 1, 2)]
        self.assertEqual(compare.compare(server, [{"shape": "fleet", "ack_ms": {"p99": 8}, "lost": 0}]), {
            "shape": "fleet",
            "ack_ms": {"p99": {"server": 2, "baseline": 8, "ratio": 0.25}},
            "log_fsyncs": {"server": 7, "baseline": None, "ratio": None},
            "lost": {"server": 0, "baseline": 0, "ratio": None},
        })


@unittest.skipUnless("FARAD_BIN" in os.environ, "FARAD_BIN must name the directory of kapacitord")
class Generators(unittest.TestCase):
    def start(self, script, arguments):
        server = Path(os.environ["FARAD_BIN"], "kapacitord")
        command = [sys.executable, "-B", HERE / script, server, *shlex.split(arguments), "--subnet", SUBNET]
        command += ["--time-limit", "180"]
        return subprocess.run(command, capture_output=True, text=True)

    def results(self, script, arguments):
        finished = self.start(script, arguments)
        self.assertEqual(finished.returncode, 0, finished.stdout + finished.stderr)
        return [json.loads(line) for line in finished.stdout.splitlines()]

    def test_writes(self):
        names = [name for name, workload in writes.WORKLOADS.items() if len(workload.scripts) <= 1]
        results = self.results("writes.py", f"--runs 1 --points 1001 --batch 300 --workloads {' '.join(names)}")
        self.assertEqual([result["workload"] for result in results], names)

    def test_fleet_on_a_cluster(self):
        self.assertEqual(fleet.report("host", 1, False, 0).count(b"\n"), fleet.LINES_PER_WRITE)
        [result] = self.results("fleet.py", "--members 3 --writes-per-second 20 --seconds 1 --history 1 --settle 1 --keyed")
        self.assertEqual((result["writes_rejected"], result["alerts_missing"]), (0, 0))
        self.assertGreater(result["alert_ms"]["p50"], 0)
        self.assertGreater(result["data_entries"], 0)
        self.assertGreater(result["log_fsyncs"], 0)

    def test_other_fleet_shapes(self):
        for shape in ("repeats", "relay"):
            [result] = self.results("fleet.py", f"--shape {shape} --writes-per-second 5 --seconds 1 --history 1 --settle 1")
            self.assertEqual((result["shape"], result["alert_ms"]), (shape, {}))

    def test_webhook_storm(self):
        [result] = self.results("webhook_storm.py", "--alerts 20 --settle 1")
        self.assertGreater(result["measured_s"], result["work_s"])

    def test_resend(self):
        [result] = self.results("routed_storm.py", "--servers farad --resend --alerts 70 --group-wait 1 --settle 1")
        self.assertIn("disk_bytes_per_alert", result)

    def test_compare(self):
        baseline = shlex.quote(f"{os.environ['FARAD_BIN']}/kapacitord")
        load = "writes --runs 1 --workloads none --points 10"
        [result] = self.results("compare.py", f"{baseline} {load} --rounds 1 --baseline-args='--points 20'")
        self.assertEqual(result["points"], {"server": 10, "baseline": 20, "ratio": 0.5})

    def test_idle(self):
        [result] = self.results("idle.py", "--seconds 1 --settle 1")
        self.assertEqual(len(result["percent_of_core"]), 1)

    def test_rule_groups(self):
        [result] = self.results("rule_groups.py", "--groups 2 --interval 1 --cycles 2")
        self.assertEqual(result["queries_due"], 40)
        self.assertGreater(result["queries"], 0)

    def test_growth(self):
        results = self.results("growth.py", "--sizes 5 --settle 1")
        completed = [result["workload"] for result in results if "restart_s" in result]
        self.assertEqual(completed, ["series", "churn", "tasks", "alerts"])

    def test_protocols(self):
        results = self.results("protocols.py", "--servers farad --hosts 50 --samples-per-second 5000 --seconds 1")
        outcomes = [(result["protocol"], result["samples_accepted"], result["alerts"]) for result in results]
        self.assertEqual(outcomes, [("remote-write", 7500, ["host00049"]), ("otlp", 7500, ["host00049"])])

    def test_an_address_in_use_gets_no_load(self):
        with socket.create_server((f"{SUBNET}.1", HTTP_PORT)):
            finished = self.start("fleet.py", "")
        self.assertEqual(finished.returncode, 1)
        self.assertIn("choose another --subnet", finished.stderr)


if __name__ == "__main__":
    unittest.main()
