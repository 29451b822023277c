#!/usr/bin/env python3
"""Tests of the Terraform modules.

Everywhere the files are parsed and compared with the document that the modules came from. Where there is a `terraform`
command, it validates the modules and runs their tests, with aws_provider.py in place of the real provider.
"""

import os
import platform
import shutil
import subprocess
import sys
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

# Where tools/ci/prerequisites.sh installs the packages.
PACKAGES = os.path.expanduser("~/.cache/farad/python")
sys.path.append(PACKAGES)
try:
    import grpc  # noqa: F401 For aws_provider.py.
    import hcl2
except ImportError as error:
    raise unittest.SkipTest(f"{error} (make prerequisites-test)")

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent
TESTED = "modules/kapacitor-cluster", "modules/kapacitor-security-group-rules", "examples/kapacitor-cluster"


def parsed(folder):
    """What the files of a module declare: kind -> names."""
    found = {}
    for path in (ROOT / folder).glob("*.tf"):
        for kind, blocks in hcl2.loads(path.read_text()).items():
            if isinstance(blocks, list):
                for block in blocks:
                    found.setdefault(kind, set()).update(name.strip('"') for name in block if not name.startswith("__"))
    return found


class Files(unittest.TestCase):
    def test_all_can_be_parsed(self):
        paths = [path for pattern in ("*.tf", "*.hcl") for path in ROOT.rglob(pattern)]
        self.assertGreater(len(paths), 10)
        for path in paths:
            with self.subTest(path=path):
                hcl2.loads(path.read_text())

    def test_inputs_and_outputs_of_the_document(self):
        cluster, rules = parsed("modules/kapacitor-cluster"), parsed("modules/kapacitor-security-group-rules")
        self.assertLessEqual({"ami_id", "user_data", "tenancy", "ssh_key_name", "allowed_ssh_cidr_blocks",
                              "allowed_inbound_ssh_security_group_ids"}, cluster["variable"])
        self.assertLessEqual({"security_group_id", "iam_role_arn", "iam_role_id"}, cluster["output"])
        self.assertIn("security_group_id", rules["variable"])

    def test_every_variable_is_used(self):
        for folder in TESTED:
            text = "".join(path.read_text() for path in (ROOT / folder).glob("*.tf") if path.name != "variables.tf")
            for name in parsed(folder)["variable"]:
                self.assertRegex(text, rf"var\.{name}\b", folder)


@unittest.skipUnless(shutil.which("terraform"), "there is no terraform")
class Terraform(unittest.TestCase):
    def setUp(self):
        self.folder = Path(tempfile.mkdtemp(prefix="farad-terraform-"))
        self.addCleanup(shutil.rmtree, self.folder)
        shutil.copytree(ROOT, self.folder / "terraform")
        arch = {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()]
        provider = self.folder / f"plugins/registry.terraform.io/hashicorp/aws/6.25.0/linux_{arch}/terraform-provider-aws_v6.25.0"
        provider.parent.mkdir(parents=True)
        provider.write_text(f"#!/bin/sh\nPYTHONPATH={PACKAGES} exec {sys.executable} -B {HERE}/aws_provider.py\n")
        provider.chmod(0o755)

    def terraform(self, folder, *arguments):
        settings = {"TF_DISABLE_PLUGIN_TLS": "1", "CHECKPOINT_DISABLE": "1", "TF_CLI_CONFIG_FILE": os.devnull}
        found = subprocess.run(["terraform", *arguments, "-no-color"], cwd=self.folder / "terraform" / folder,
                               env={**os.environ, **settings}, capture_output=True, text=True, timeout=120)
        return found.returncode, found.stdout + found.stderr

    def test_format(self):
        self.assertEqual(self.terraform(".", "fmt", "-check", "-recursive")[0], 0, "run terraform fmt -recursive")

    def test_modules(self):
        def run(folder):
            for command in ["init", f"-plugin-dir={self.folder}/plugins"], ["validate"], ["test"]:
                code, output = self.terraform(folder, *command)
                if code:
                    return f"{folder}: terraform {command[0]}\n{output}"
            return output

        with ThreadPoolExecutor() as pool:
            for output in pool.map(run, TESTED):
                self.assertRegex(output, r"Success! \d+ passed, 0 failed")

    def test_mistakes_are_found(self):
        main = self.folder / "terraform/modules/kapacitor-security-group-rules/main.tf"
        main.write_text(main.read_text().replace("ip_protocol", "protocol", 1))
        self.terraform(main.parent, "init", f"-plugin-dir={self.folder}/plugins")
        code, output = self.terraform(main.parent, "validate")
        self.assertNotEqual(code, 0)
        self.assertIn('An argument named "protocol" is not expected here', output)


if __name__ == "__main__":
    unittest.main()
