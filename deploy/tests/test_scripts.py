"""The scripts that run inside containers."""

import os
import shutil
import subprocess
import threading
import unittest
from http.server import BaseHTTPRequestHandler, HTTPServer

from harness.processes import run
from harness.programs import DEPLOY

SCRIPTS = DEPLOY / "kubernetes/chart/scripts"


class Scripts(unittest.TestCase):
    @unittest.skipUnless(shutil.which("shellcheck"), "there is no shellcheck")
    def test_shellcheck(self) -> None:
        run(["shellcheck", "--external-sources", *SCRIPTS.iterdir(), DEPLOY / "docker/build.sh", *DEPLOY.glob("tests/*.sh")])

    def test_readiness_probe_falls_back_only_without_the_route(self) -> None:
        statuses: dict[str, int] = {}

        class Handler(BaseHTTPRequestHandler):
            def log_message(self, *_: object) -> None:
                pass

            def do_GET(self) -> None:
                self.send_response(statuses[self.path])
                self.end_headers()
                self.wfile.write(b"the reasons")

        with HTTPServer(("127.0.0.1", 0), Handler) as server:
            threading.Thread(target=server.serve_forever, daemon=True).start()
            command = ["bash", SCRIPTS / "ready.sh", str(server.server_port)]
            cases = (200, 503, True), (503, 200, False), (404, 200, True), (401, 200, True), (404, 503, False)
            for ready, health, passes in cases:
                with self.subTest(ready=ready, health=health):
                    statuses |= {"/ready": ready, "/health": health}
                    probe = subprocess.run(command, capture_output=True, text=True, timeout=60)
                    self.assertEqual(probe.returncode == 0, passes)
                    self.assertIn(f"/ready: {ready} the reasons", probe.stdout)
            server.shutdown()
        self.assertIn("Connection refused", run(command, fails=True))

    @unittest.skipUnless(os.getuid() == 0, "only root switches users")
    def test_entrypoint_without_capabilities_names_the_remedy(self) -> None:
        command = ["setpriv", "--bounding-set=-all", "--inh-caps=-all", DEPLOY / "docker/entrypoint.sh", "true"]
        self.assertIn("--user 1000:1000", run(command, fails=True))
        run(command, os.environ | {"KAPACITOR_AS_ROOT": "true"})
