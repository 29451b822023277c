"""The scripts that run inside containers."""

import os
import shutil
import unittest

from harness.processes import run
from harness.programs import DEPLOY

SCRIPTS = DEPLOY / "kubernetes/chart/scripts"


class Scripts(unittest.TestCase):
    @unittest.skipUnless(shutil.which("shellcheck"), "there is no shellcheck")
    def test_shellcheck(self) -> None:
        run(["shellcheck", "--external-sources", *SCRIPTS.iterdir(), DEPLOY / "docker/build.sh", *DEPLOY.glob("tests/*.sh")])

    @unittest.skipUnless(os.getuid() == 0, "only root switches users")
    def test_entrypoint_without_capabilities_names_the_remedy(self) -> None:
        command = ["setpriv", "--bounding-set=-all", "--inh-caps=-all", DEPLOY / "docker/entrypoint.sh", "true"]
        self.assertIn("--user 1000:1000", run(command, fails=True))
        run(command, os.environ | {"KAPACITOR_AS_ROOT": "true"})
