"""The installer of the prebuilt RocksDB must never accept an incomplete or damaged library."""

import io
import os
import re
import tempfile
import unittest
from contextlib import redirect_stderr
from pathlib import Path
from unittest import mock

import rocksdb
import tool

ROOT = Path(__file__).resolve().parents[2]
VERSION = tool.FROM_CONDA_FORGE["rocksdb"]


class Installer(unittest.TestCase):
    def setUp(self):
        self.cache = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(mock.patch.dict(os.environ, clear=True))
        self.enterContext(mock.patch.object(tool, "CACHE", self.cache / "tools"))
        self.enterContext(mock.patch.object(tool, "install_from_conda_forge", self.download))
        self.enterContext(mock.patch.object(tool, "make_linkable"))
        self.output = self.enterContext(redirect_stderr(io.StringIO()))
        self.library = tool.prefix_of("rocksdb") / "lib/librocksdb.so"
        self.errors = []
        self.downloads = 0

    def download(self, _requirements, _prefix):
        self.downloads += 1
        self.library.parent.mkdir(parents=True)
        self.library.write_text("partial")
        if self.errors:
            raise self.errors.pop()
        self.library.write_text("whole")

    def test_a_failed_download_is_repeated(self):
        self.errors = [OSError("wrong checksum")]
        rocksdb.main()
        self.assertEqual(self.library.read_text(), "whole")

    def test_an_interrupted_download_is_repeated_by_the_next_run(self):
        self.errors = [KeyboardInterrupt()]
        self.assertRaises(KeyboardInterrupt, rocksdb.main)
        self.assertFalse(tool.is_installed("rocksdb"))

        rocksdb.main()
        self.assertEqual(self.library.read_text(), "whole")

    def test_only_a_damaged_library_is_replaced(self):
        rocksdb.main()
        rocksdb.main()
        self.assertEqual(self.downloads, 1)

        for damage in (lambda: self.library.write_text("whale"), self.library.unlink):
            damage()
            rocksdb.main()
            self.assertEqual(self.library.read_text(), "whole")

    def test_an_offline_machine_stops_trying_once_it_has_compiled_the_library(self):
        self.errors = [OSError("offline")] * 10
        rocksdb.main()
        rocksdb.main()
        self.assertIn("the first build compiles it", self.output.getvalue())
        self.assertFalse(tool.is_installed("rocksdb"))

        compiled = self.cache / f"librocksdb-sys-0.19.0+{VERSION}-target-hash"
        compiled.mkdir()
        (compiled / "librocksdb.a").touch()
        rocksdb.main()
        self.assertEqual(self.downloads, 2 * rocksdb.ATTEMPTS)

    def test_the_version_is_that_of_the_bindings(self):
        locked = re.search(r'name = "librocksdb-sys"\nversion = ".*\+(.*)"', (ROOT / "Cargo.lock").read_text())
        linked = re.search(r'const VERSION: &str = "(.*)"', (ROOT / "crates/server/store/build/prebuilt.rs").read_text())
        self.assertEqual([locked[1], linked[1]], [VERSION, VERSION])


if __name__ == "__main__":
    unittest.main()
