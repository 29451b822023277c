"""Tests of run-kapacitor that need no AWS; test_aws.py has the others."""

import os
import shutil
import subprocess
import tempfile
import unittest
from contextlib import ExitStack
from pathlib import Path
from urllib.parse import unquote

from harness.machine import LICENSE, SCRIPT, SECRET, Machine, program, wait_for_cluster
from harness.programs import binaries


class MachineTest(unittest.TestCase):
    def setUp(self):
        self.stack = self.enterContext(ExitStack())


def bash(script, *arguments, **environment):
    """Runs a script that can call the functions of run-kapacitor."""
    found = subprocess.run(["bash", "-c", f"source '{SCRIPT}'\n{script}", "test", *arguments], text=True,
                           env={**os.environ, **environment}, capture_output=True, timeout=30)
    assert found.returncode == 0, found.stderr
    return found.stdout


class Scripts(unittest.TestCase):
    @unittest.skipUnless(shutil.which("shellcheck"), "there is no shellcheck")
    def test_shellcheck(self):
        found = subprocess.run(["shellcheck", SCRIPT], capture_output=True, text=True)
        self.assertEqual(found.stdout, "")


class Arguments(unittest.TestCase):
    def test_help(self):
        help = subprocess.run([SCRIPT, "--help"], capture_output=True, text=True, check=True).stdout
        for option in "--hostname", "--asg-name", "--region", "--auto-fill":
            self.assertIn(f"\n  {option} ", help)
        self.assertIn("run-kapacitor --asg-name kapacitor-asg --region us-east-1 "
                      "--auto-fill '<__LICENSE_KEY__>=******'\n", help)

    def test_wrong_arguments(self):
        cases = {
            "--region needs a value": ["--region"],
            "--asg-name needs a value": ["--asg-name", "--region", "us-east-1"],
            "--hostname needs a value": ["--hostname", ""],
            "--region is given twice": ["--region", "a", "--region", "b"],
            "unrecognized argument: --licence": [f"--licence={SECRET}"],
            "unrecognized argument: x": ["x"],
            "--auto-fill wants KEY=VALUE": ["--auto-fill", "nothing"],
            "--auto-fill-env wants KEY=VALUE": ["--auto-fill", "=value"],
            "A is to be replaced twice": ["--auto-fill", "A=1", "--auto-fill", "A=2"],
            "--timeout wants a number": ["--timeout", "1; reboot"],
            "--hostname wants a host name": ["--hostname", "$(reboot)"],
            "--peers wants names": ["--peers", 'a"]\n[http]'],
            "--peers and --asg-name exclude": ["--peers", "a", "--asg-name", "b"],
            "--expect wants a number": ["--peers", "a", "--expect", "0"],
            "one name for all members needs --expect": ["--peers", "kapacitor.internal"],
            "--expect goes with --peers": ["--expect", "3"],
        }
        for message, arguments in cases.items():
            with self.subTest(arguments=arguments):
                found = subprocess.run([SCRIPT, *arguments], capture_output=True, text=True)
                self.assertEqual(found.returncode, 1)
                self.assertIn(message, found.stderr)
                self.assertIn("Usage: run-kapacitor [options]", found.stderr)
                self.assertNotIn(SECRET, found.stderr)

    def test_no_source_for_a_value(self):
        for arguments, message in ((["--auto-fill-env", "A=NOT_SET"], "no variable NOT_SET for A"),
                                   (["--auto-fill-env", "A=x[$(reboot)]"], "no variable"),
                                   (["--auto-fill-file", "A=/no/such/file"], "cannot read the value of A")):
            found = subprocess.run([SCRIPT, *arguments], capture_output=True, text=True)
            self.assertEqual(found.returncode, 1)
            self.assertIn(message, found.stderr)


class Filling(MachineTest):
    """What --auto-fill does to the configuration."""

    def test_replaces_literally_and_everywhere(self):
        text = "a=<__X__> <__X__>\n[.*] \\1 & $HOME `id` <__X__>\n\n"
        for value in ("a=b==", "&", "\\&\\1\\n", "/|#'\"", "one\ntwo", "$(id) `id` $HOME", "grüße ☂", "", "<__Y__>", "*",
                      "-n", "%s%%"):
            with self.subTest(value=value):
                replaced = bash('keys=("<__X__>" "<__Y__>") values=("$1" wrong); replace "$2" 0', value, text)
                self.assertEqual(replaced, text.replace("<__X__>", value))

    def test_keys_are_no_patterns(self):
        for key in "[.*]", "\\1", "&", "$HOME", "a=", "?":
            text = f"a={key}b[x]{key}"
            replaced = bash('keys=("$1") values=(new); replace "$2" 0', key, text)
            self.assertEqual(replaced, text.replace(key, "new"))

    def test_values_from_files_environment_and_standard_input(self):
        machine = Machine(self.stack, config='hostname = "<__A__>"\ndata_dir = "<__STORAGE_DIR__>"\n'
                                       '[http]\nshared-secret = "<__B__>"\n# <__COMMENT__>\n'
                                       "[cluster]\nenabled = true\nshared-secret = '<__C__>'\n")
        machine.has_systemd()
        (machine.root / "secret").write_text("from a=file\n")
        found = machine.run("--peers", "a,b", "--auto-fill-file", f"<__A__>={machine.root}/secret", "--auto-fill-file",
                            "<__B__>=-", "--auto-fill-env", "<__C__>=VALUE", input="from input\n", VALUE=f'"{SECRET}')
        self.assertEqual(found.returncode, 0, found.stderr)
        written = machine.config.read_text()
        self.assertIn('hostname = "from a=file"\n', written)
        self.assertIn('shared-secret = "from input"\n', written)
        self.assertIn(f"shared-secret = '\"{SECRET}'\n", written)
        self.assertEqual(machine.config.stat().st_mode & 0o777, 0o600)

    def test_completes_the_template_of_a_single_kapacitor(self):
        machine = Machine(self.stack, config='hostname = "<__HOST_NAME__>"\ndata_dir = "<__STORAGE_DIR__>"\n')
        machine.has_systemd()
        self.assertIn("several members need a secret", machine.run("--peers", "a,b").stderr)
        found = machine.run("--peers", "a,b", *LICENSE)
        self.assertEqual(found.returncode, 0, found.stderr)
        written = machine.config.read_text()
        self.assertEqual((written.count("[cluster]"), written.count(SECRET)), (1, 1))
        self.assertIn('peers = ["a:9090", "b:9090"]', written)

    def test_a_group_of_one_gets_a_secret_and_keeps_it(self):
        config = Path(self.enterContext(tempfile.TemporaryDirectory())) / "kapacitor.conf"
        script = """config=$1 desired=1 from_user=0 template=$ADDED_SECTIONS
            set_known_placeholders; supply_secret; replace '  shared-secret = "<__SHARED_SECRET__>"' 0"""
        config.write_text(bash(script, str(config)))
        self.assertRegex(config.read_text(), '"[0-9a-f]{48}"')
        self.assertEqual(bash(script, str(config)), config.read_text())

    def test_refuses_what_it_cannot_fill(self):
        machine = Machine(self.stack)
        before = machine.config.read_text()
        for arguments, message in (
            (["--auto-fill", "<__TYPO__>=1", *LICENSE], "there is no <__TYPO__> in"),
            ([], "<__SHARED_SECRET__> in"),
            (["--auto-fill", '<__SHARED_SECRET__>="'], "the filled configuration is wrong"),
        ):
            found = machine.run("--peers", "a,b", *arguments)
            self.assertEqual(found.returncode, 1)
            self.assertIn(message, found.stderr)
            self.assertEqual(machine.config.read_text(), before)

    def test_can_run_again_with_other_values(self):
        machine = Machine(self.stack)
        machine.has_systemd()
        for url, action in ("http://one:8086", "restart"), ("http://one:8086", "start"), ("http://two:8086", "restart"):
            found = machine.run("--peers", "a,b", "--hostname", "a", *LICENSE, "--auto-fill", f"<__INFLUXDB_URL__>={url}")
            self.assertEqual(found.returncode, 0, found.stderr)
            self.assertIn(f'urls = ["{url}"]', machine.config.read_text())
            self.assertIn(f"enable kapacitor\n{action} kapacitor\n", machine.asked())
            (machine.root / "asked").unlink()
        self.assertIn('peers = ["a:9090", "b:9090"]', machine.config.read_text())
        self.assertIn("bootstrap-expect = 2\n", machine.config.read_text())


class Secrets(MachineTest):
    def test_no_program_has_them_among_its_arguments(self):
        machine = Machine(self.stack)
        machine.has_systemd()
        look = f"cat /proc/[0-9]*/cmdline 2>/dev/null | tr '\\0' ' ' >>{machine.root}/seen\n"
        program(machine.bin / "kapacitord", f'{look}exec {binaries()}/kapacitord "$@"\n')
        program(machine.bin / "grep", f'{look}exec /bin/grep "$@"\n')
        found = machine.run("--peers", "a,b", *LICENSE)
        self.assertEqual(found.returncode, 0, found.stderr)
        seen = (machine.root / "seen").read_text()
        self.assertIn("run-kapacitor --config", seen)
        self.assertNotIn(SECRET, seen)
        self.assertNotIn(SECRET, found.stdout + found.stderr)
        self.assertIn(SECRET, machine.config.read_text())

    def test_password_reaches_the_client_unchanged_and_in_no_argument(self) -> None:
        for password in "plain", "it's", 'a"b', "a\\n", "'\"", "'\"\\", "'"*3 + '"\\"', "-%s %41\t= #ö@:/":
            with self.subTest(password=password):
                machine = Machine(self.stack)
                machine.require_password(password)
                machine.has_systemd()
                program(machine.bin / "kapacitorctl", 'printf "State: initialized\\n%s\\n%s" "$*" "$KAPACITOR_URL"\n')
                arguments, url = machine.run("--peers", "a,b", *LICENSE).stderr.splitlines()[-2:]
                self.assertNotIn("admin", arguments)
                self.assertEqual(unquote(url), f"http://admin:{password}@127.0.0.1:9092")

    def test_configuration_errors_do_not_show_them(self) -> None:
        machine = Machine(self.stack)
        machine.enable_https()
        (machine.root / "api.pem").write_text("no certificate")
        found = machine.run("--peers", "a,b", *LICENSE)
        self.assertIn("the filled configuration is wrong", found.stderr)
        self.assertNotIn(SECRET, found.stderr)


class Group(unittest.TestCase):
    """What run-kapacitor makes of its Auto Scaling Group."""

    def test_oldest_first_then_by_id(self):
        lines = ["2024-05-01T10:00:00+00:00\ti-3", "2024-05-01T10:00:00+00:00\ti-2", "2024-05-01T10:00:00.500000+00:00\ti-1",
                 "2024-04-30T23:00:00+00:00\ti-9"]
        for form in "\n".join(lines), "\n".join(lines).replace("+00:00", "Z"):
            ordered = [line.split("\t")[1] for line in bash('sort_by_age <<<"$1"', form).splitlines()]
            self.assertEqual(ordered, ["i-9", "i-2", "i-3", "i-1"])

    def test_hosts_file(self):
        script = '''hosts=$1 instance_id=i-3 hostname=mine
            ids=(i-1 i-2 i-3 i-4) addresses=(10.0.0.1 10.0.0.2 10.0.0.3 10.0.0.4) names=(kap kap kap other)
            write_hosts; addresses[0]=10.0.0.9; write_hosts'''
        with tempfile.NamedTemporaryFile("w+") as hosts:
            hosts.write("127.0.0.1 localhost\n10.0.0.1 mine-too")
            hosts.flush()
            bash(script, hosts.name)
            self.assertEqual(Path(hosts.name).read_text(), """127.0.0.1 localhost
10.0.0.1 mine-too
10.0.0.9 kap-i-1 # run-kapacitor
10.0.0.2 kap-i-2 # run-kapacitor
10.0.0.3 mine # run-kapacitor
10.0.0.4 other-i-4 other # run-kapacitor
""")


class Cluster(MachineTest):
    def test_list_of_members(self):
        addresses = [f"127.0.78.{n}" for n in (1, 2, 3)]
        machines = [Machine(self.stack, address=address) for address in addresses]
        for machine in machines:
            machine.boot("--peers", ",".join(addresses), "--hostname", machine.address)
        wait_for_cluster(machines)
