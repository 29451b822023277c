"""The scripts that fill the container image and the AMI, with stand-ins for cargo and the package managers."""

import os
import shutil
import tempfile
import unittest
from pathlib import Path

from harness.machine import program
from harness.processes import run
from harness.programs import DEPLOY


class ScriptTest(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.bin = self.root / "bin"
        self.bin.mkdir()


class ContainerImage(ScriptTest):
    def build(self, image: str, profile: str, machine: str = "x86_64") -> str:
        """Returns cargo's arguments and environment. Only the directory of `profile` has binaries."""
        program(self.bin / "cargo", 'echo "$@"; env\n')
        program(self.bin / "uname", f"echo {machine}\n")
        (self.root / profile).mkdir(exist_ok=True)
        for name in "kapacitord", "kapacitor", "farad-demo":
            shutil.copy("/bin/true", self.root / profile / name)

        environment = {"PATH": f"{self.bin}:{os.environ['PATH']}", "CARGO_TARGET_DIR": str(self.root)}
        return run([DEPLOY / "docker/build.sh", image, self.root / "image"], environment)

    def test_the_demo_is_a_quick_build_with_its_own_rocksdb(self) -> None:
        call = self.build("farad-demo", "quick")
        for expected in "--profile quick", "--no-default-features", "FARAD_ROCKSDB=compiled":
            self.assertIn(expected, call)

    def test_every_other_name_is_optimized(self) -> None:
        for image in "farad", "", "registry.example/farad-demo:1":
            call = self.build(image, "release")
            self.assertIn("--profile release", call)
            self.assertNotIn("--no-default-features", call)

    def test_has_all_programs(self) -> None:
        self.build("farad", "release")
        targets = {path.name: path.resolve(strict=True).name for path in (self.root / "image").iterdir()}
        self.assertEqual(targets, {"kapacitord": "kapacitord", "farad-demo": "farad-demo", "kapacitor": "kapacitor",
                                   "kapacitorctl": "kapacitor", "tickfmt": "kapacitor"})

    def test_only_arm64_is_built_for_large_pages(self) -> None:
        self.assertIn("JEMALLOC_SYS_WITH_LG_PAGE=16\n", self.build("farad", "release", "aarch64"))
        self.assertNotIn("JEMALLOC_SYS_WITH_LG_PAGE", self.build("farad", "release", "x86_64"))


@unittest.skipUnless(os.getuid() == 0, "install-kapacitor runs only as root")
class Ami(ScriptTest):
    def install(self, has_awscli: bool, has_snap: bool, fails: bool = False) -> str:
        """Returns the calls of the stand-ins, or the error. Nothing on the script's PATH can change this machine."""
        program(self.bin / "apt-get", f'[[ $* != *awscli* ]] || {"true" if has_awscli else "exit 100"}\necho apt-get "$@"\n')
        if has_snap:
            program(self.bin / "snap", 'echo snap "$@"\n')
        for name in "mkdir", "ln", "sed":
            program(self.bin / name, "")
        program(self.bin / "realpath", 'echo "$1"\n')

        package = self.root / "kapacitor.deb"
        package.touch()
        script = DEPLOY / "terraform/modules/install-kapacitor/install-kapacitor"
        return run(["/bin/bash", script, "--package", package], {"PATH": str(self.bin)}, fails=fails)

    def test_prefers_the_distributions_package(self) -> None:
        calls = self.install(has_awscli=True, has_snap=True)
        self.assertIn("apt-get install -y -qq awscli\n", calls)
        self.assertNotIn("snap install", calls)

    def test_falls_back_to_the_snap(self) -> None:
        calls = self.install(has_awscli=False, has_snap=True)
        for expected in "apt-get install -y -qq curl\n", "snap install aws-cli --classic\n", "/kapacitor.deb\n":
            self.assertIn(expected, calls)

    def test_without_either_it_names_the_remedy(self) -> None:
        error = self.install(has_awscli=False, has_snap=False, fails=True)
        self.assertIn("cannot install awscli: install the commands aws and curl", error)
