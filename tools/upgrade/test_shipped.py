"""The rule tests, scripts, handler files and configuration files that the last release shipped work with this build.

Takes the binaries from the directory in FARAD_BIN; the default is the debug directory of Cargo.
"""

import contextlib
import re
import subprocess
import tempfile
import textwrap
import tomllib
import unittest
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import shipped
from servers import TIMEOUT_SECONDS, Server, current_binaries, deployment, wait_until_healthy
from services import running_services
from stored import differences

BINARIES = current_binaries()
SUBNET = "127.99.25"

# What run-kapacitor fills into its template.
PLACEHOLDERS = {
    "HOST_NAME": "member-1",
    "STORAGE_DIR": "data",
    "ADDRESS": f"{SUBNET}.1",
    "PEERS": f'"{SUBNET}.2:9090"',
    "BOOTSTRAP_EXPECT": "1",
    "SHARED_SECRET": "the-upgrade-tests-use-this-secret-on-loopback-only",
    "ADMIN_PASSWORD": "shipped-admin-password",
    "INFLUXDB_ENABLED": "false",
    "INFLUXDB_URL": f"http://{SUBNET}.100:8086",
}
# The environment variables that handler files refer to.
SECRETS = {"PD_KEY": "key"}

# How the code blocks of each kind begin. Many have no fence that names their language.
SCRIPT = r"((//|dbrp |var ).*\n|\n)*(var \w+ = )?(stream|batch)\b"
HANDLER = r"topic: "
# Telegraf and the Helix editor are also configured with TOML.
CONFIGURATION = r"(#.*\n)*(\[+(?!outputs\.|inputs\.|language)[a-z][\w.-]*\]|(hostname|data_dir) = )"
# A block may continue with a command, with environment variables or with the file of another program.
TRAILER = r"\n\n(kapacitor(ctl)? |KAPACITOR_|# \S+\.yaml\n)(?s:.*)"
# These keys load, but have no effect and are not printed.
RETIRED_KEYS = r"(?m)^ *sync(-interval)? = .*$"
# The manual shows the error message for this script.
INVALID_ON_PURPOSE = "```tick wrong.tick"


@dataclass(frozen=True)
class Example:
    place: str
    text: str


def code_blocks(page: str) -> Iterator[tuple[int, str]]:
    """The fenced and the indented blocks of Markdown, with their line numbers."""
    for block in re.finditer(r"^```.*\n((?s:.*?))^```$|(?<=\n\n)((?: {4}.*\n+)+)", page, re.MULTILINE):
        if not block[0].startswith(INVALID_ON_PURPOSE):
            text = textwrap.dedent(block[1] or block[2] or "")
            yield page.count("\n", 0, block.start()) + 1, re.sub(TRAILER, "\n", text)


def completed(configuration: str) -> str:
    """Fills in what a template or an excerpt leaves to the reader."""
    text = re.sub(r"<__(\w+)__>", lambda name: PLACEHOLDERS[name[1]], configuration)
    text = text.replace('shared-secret = "…"', f'shared-secret = "{PLACEHOLDERS["SHARED_SECRET"]}"')
    text = text.replace('data_dir = ""', 'data_dir = "data"')
    if "shared-secret" not in text:
        text = text.replace("[cluster]\n", f'[cluster]\nshared-secret = "{PLACEHOLDERS["SHARED_SECRET"]}"\n')
    if "[auth]" in text and "[http]" not in text:
        text += "\n[http]\nauth-enabled = true\n"
    if "[auth]" in text and "[auth.groups]" not in text:
        text += '\n[auth.groups]\nops = ["read_api"]\n'
    return text


class ShippedFiles(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="farad-shipped-")))
        self.scratch = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="farad-shipped-")))
        subprocess.run(["tar", "-xf", shipped.ARCHIVE, "-C", self.root], check=True)

    def paths(self, pattern: str) -> list[Path]:
        """The matching files. There must be some, or the files have moved and were not recorded."""
        found = sorted(self.root.glob(pattern))
        self.assertTrue(found, f"the last release has no {pattern}")
        return found

    def files(self, pattern: str) -> list[Example]:
        return [Example(str(path.relative_to(self.root)), path.read_text()) for path in self.paths(pattern)]

    def blocks(self, start: str) -> list[Example]:
        found = [
            Example(f"{page.place}:{line}", text)
            for page in self.files("README.md") + self.files("docs/manual/**/*.md")
            for line, text in code_blocks(page.text)
            if re.match(start, text)
        ]
        self.assertTrue(found, f"no code block begins with {start}")
        return found

    def output(self, program: str, *arguments: str | Path) -> str:
        """Runs a program that must succeed."""
        command, environment = [BINARIES / program, *arguments], {"HOME": str(self.scratch)} | SECRETS
        result = subprocess.run(
            command, cwd=self.scratch, env=environment, capture_output=True, text=True, timeout=TIMEOUT_SECONDS, check=False
        )
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)
        return result.stdout

    def saved(self, name: str, text: str) -> Path:
        (self.scratch / name).write_text(text)
        return self.scratch / name

    @contextlib.contextmanager
    def server(self, configuration: str) -> Iterator[Server]:
        root = Path(tempfile.mkdtemp(dir=self.scratch))
        (root / "kapacitor.conf").write_text(configuration)
        # The services hold the lock on the subnet.
        with running_services(SUBNET), deployment(root, SUBNET, 1, {"KAPACITOR_STORAGE_BOLTDB": "kapacitor.db"}) as (server,):
            server.start(BINARIES)
            wait_until_healthy([server])
            yield server
            server.stop()

    def test_rule_tests_pass(self) -> None:
        for suite in self.files("**/*_test.yaml"):
            with self.subTest(suite.place):
                tests = len(re.findall(r"^  - name: ", suite.text, re.MULTILINE))
                self.assertRegex(self.output("kapacitor", "test", self.root / suite.place), rf"(?m)^{tests} passed")

    def test_scripts_compile(self) -> None:
        for script in self.files("**/*.tick") + self.blocks(SCRIPT):
            with self.subTest(script.place):
                self.output("kapacitor", "vet", self.saved("script.tick", script.text))

    def test_handler_files_are_accepted(self) -> None:
        with self.server("") as server:
            for handler in self.blocks(HANDLER):
                with self.subTest(handler.place):
                    file = self.saved("handler.yaml", handler.text)
                    self.output("kapacitor", "-url", server.url, "define-topic-handler", file)

    def test_configuration_is_read_as_written(self) -> None:
        files = self.files("deploy/**/kapacitor.conf*") + self.files("crates/**/config/tests/defaults.toml")
        for example in files + self.blocks(CONFIGURATION):
            with self.subTest(example.place):
                text = completed(example.text)
                effective = self.output("kapacitord", "config", "-config", self.saved("kapacitor.conf", text))
                # Durations are printed in Go's form.
                text = re.sub(r'= "(\d+h)"', r'= "\g<1>0m0s"', text)
                text = re.sub(RETIRED_KEYS, "", text)
                # A list without sections is not printed.
                written = {key: value for key, value in tomllib.loads(text).items() if value != []}
                self.assertEqual([*differences(written, tomllib.loads(effective), "")], [])

    def test_a_server_with_a_packaged_configuration_runs_the_library(self) -> None:
        for task in self.paths("crates/**/offline/library/tasks/*"):
            # `kapacitor library install` adds this.
            task.write_text(task.read_text() + "dbrps: [{db: telegraf, rp: autogen}]\n")
        for configuration in self.files("deploy/*/kapacitor.conf"):
            with self.subTest(configuration.place), self.server(configuration.text) as server:
                for library in self.paths("crates/**/offline/library"):
                    self.output("kapacitor", "-url", server.url, "apply", "-yes", "-prune", "tasks/*", "-f", library)
                    executing = [task["id"] for task in server.call("GET", "/tasks").json()["tasks"] if task["executing"]]
                    self.assertCountEqual(executing, [path.stem for path in library.glob("tasks/*")])


if __name__ == "__main__":
    unittest.main()
