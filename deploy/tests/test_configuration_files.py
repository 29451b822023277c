"""The configuration files that the package, the image, Compose and run-kapacitor ship."""

import re
import tomllib
import unittest
from typing import Any

from harness.programs import DEPLOY

PATHS = {"data_dir", "replay.dir", "storage.boltdb"}
ADDRESSES = {"hostname", "http.bind-address"}


def keys(table: dict[str, Any], prefix: str = "") -> set[str]:
    found = set()
    for key, value in table.items():
        found |= keys(value, f"{prefix}{key}.") if isinstance(value, dict) else {f"{prefix}{key}"}
    return found


def other_keys(path: str) -> set[str]:
    """The keys of a file that are neither paths nor addresses, nor those of a cluster."""
    text = re.sub("<__[A-Z_]+__>", "0", (DEPLOY / path).read_text())
    return {key for key in keys(tomllib.loads(text)) - PATHS - ADDRESSES if not key.startswith(("cluster.", "rpc."))}


class Files(unittest.TestCase):
    def test_they_leave_behavior_to_the_built_in_defaults(self) -> None:
        self.assertEqual(other_keys("packages/kapacitor.conf"), set())
        self.assertEqual(other_keys("docker/kapacitor.conf"), set())
        self.assertEqual(other_keys("compose/config/kapacitor.conf"), {"http.log-enabled", "load.enabled", "load.dir"})
        self.assertEqual(other_keys("run-kapacitor/kapacitor.conf.template"), {"influxdb"})
