"""Checks of the Terraform files that need no Terraform; test_terraform.py has the others."""

import os
import sys
import unittest

from harness.programs import DEPLOY

# Where tools/ci/prerequisites.sh installs the packages.
sys.path.append(os.path.expanduser("~/.cache/farad/python"))
try:
    import hcl2
except ImportError as error:
    raise unittest.SkipTest(f"{error} (make prerequisites-test)") from error

ROOT = DEPLOY / "terraform"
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
