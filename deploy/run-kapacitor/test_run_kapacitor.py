#!/usr/bin/env python3
"""Tests of run-kapacitor: with the stock `aws` command, a fake AWS, and servers from the debug build."""

import contextlib
import json
import os
import shutil
import signal
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

from fake_aws import GROUP, FakeAws, Instance

HERE = Path(__file__).resolve().parent
SCRIPT = HERE / "run-kapacitor"
SECRET = "b7e0c3a2-8f64-4d1e-9a35-52c1f0de7788"
NEEDS_AWS = unittest.skipUnless(shutil.which("aws") and shutil.which("curl"), "there is no aws or no curl")
LICENSE = ("--auto-fill", f"<__LICENSE_KEY__>={SECRET}")


def target():
    """The folder with kapacitord and kapacitorctl."""
    command = ["cargo", "metadata", "--format-version", "1", "--no-deps"]
    found = subprocess.run(command, cwd=HERE, capture_output=True, check=True).stdout
    return Path(json.loads(found)["target_directory"]) / "debug"


BINARIES = Path(os.environ.get("FARAD_BINARIES") or target())


def program(path, text):
    path.unlink(missing_ok=True)  # It may be a link to the real one.
    path.write_text("#!/bin/bash\n" + text)
    path.chmod(0o755)


class Machine:
    """An instance with its own configuration, hosts file and programs."""

    def __init__(self, test, aws=None, id="i-1", config=None):
        self.root = Path(tempfile.mkdtemp(prefix="run-kapacitor-"))
        test.addCleanup(shutil.rmtree, self.root, ignore_errors=True)
        self.config, self.hosts, self.bin = self.root / "kapacitor.conf", self.root / "hosts", self.root / "bin"
        self.data = self.root / "data"
        self.config.write_text(config or (HERE / "kapacitor.conf.template").read_text())
        self.hosts.write_text("127.0.0.1 localhost\n")
        self.bin.mkdir()
        for name in "kapacitord", "kapacitorctl":
            (self.bin / name).symlink_to(BINARIES / name)
        # This machine's user kapacitor, if there is one, cannot read the folders of the tests.
        program(self.bin / "getent", "exit 2\n")
        self.environment = {"PATH": f"{self.bin}:{os.environ['PATH']}", "HOME": str(self.root)}
        if aws:
            stock = "/usr/bin/aws" if os.path.exists("/usr/bin/aws") else shutil.which("aws")
            program(self.bin / "aws", f'exec {stock} --endpoint-url {aws.url} "$@"\n')
            self.environment["AWS_EC2_METADATA_SERVICE_ENDPOINT"] = aws.imds(id)

    def has_systemd(self, joined=True):
        """Programs that note what they are asked, in place of systemd and of a running server."""
        program(self.bin / "systemctl", f'[ "$1" = is-system-running ] && echo running || echo "$@" >>{self.root}/asked\n')
        state = "initialized" if joined else "uninitialized"
        program(self.bin / "kapacitorctl", f'echo "$@" >>{self.root}/asked\necho "State: {state}"\n')

    def asked(self):
        return (self.root / "asked").read_text()

    def command(self, *arguments):
        return [str(SCRIPT), "--config", str(self.config), "--hosts", str(self.hosts), "--auto-fill",
                f"<__STORAGE_DIR__>={self.data}", *arguments]

    def start(self, *arguments, **environment):
        with open(self.root / "log", "a") as log:
            return subprocess.Popen(self.command(*arguments), env={**self.environment, **environment}, stdout=log,
                                    stderr=log, stdin=subprocess.DEVNULL, start_new_session=True)

    def run(self, *arguments, input="", **environment):
        return subprocess.run(self.command(*arguments), env={**self.environment, **environment}, input=input,
                              capture_output=True, text=True, timeout=60)

    def log(self):
        return (self.root / "log").read_text()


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


class Filling(unittest.TestCase):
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
        machine = Machine(self, config='hostname = "<__A__>"\ndata_dir = "<__STORAGE_DIR__>"\n'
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

    def test_refuses_what_it_cannot_fill(self):
        machine = Machine(self)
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
        machine = Machine(self)
        machine.has_systemd()
        for url, action in ("http://one:8086", "restart"), ("http://one:8086", "start"), ("http://two:8086", "restart"):
            found = machine.run("--peers", "a,b", "--hostname", "a", *LICENSE, "--auto-fill", f"<__INFLUXDB_URL__>={url}")
            self.assertEqual(found.returncode, 0, found.stderr)
            self.assertIn(f'urls = ["{url}"]', machine.config.read_text())
            self.assertIn(f"enable kapacitor\n{action} kapacitor\n", machine.asked())
            (machine.root / "asked").unlink()
        self.assertIn('peers = ["a:9090", "b:9090"]', machine.config.read_text())
        self.assertIn("bootstrap-expect = 2\n", machine.config.read_text())


class Secrets(unittest.TestCase):
    def test_no_program_has_them_among_its_arguments(self):
        machine = Machine(self)
        machine.has_systemd()
        look = f"cat /proc/[0-9]*/cmdline 2>/dev/null | tr '\\0' ' ' >>{machine.root}/seen\n"
        program(machine.bin / "kapacitord", f'{look}exec {BINARIES}/kapacitord "$@"\n')
        program(machine.bin / "grep", f'{look}exec /bin/grep "$@"\n')
        found = machine.run("--peers", "a,b", *LICENSE)
        self.assertEqual(found.returncode, 0, found.stderr)
        seen = (machine.root / "seen").read_text()
        self.assertIn("run-kapacitor --config", seen)
        self.assertNotIn(SECRET, seen)
        self.assertNotIn(SECRET, found.stdout + found.stderr)
        self.assertIn(SECRET, machine.config.read_text())


@NEEDS_AWS
class Group(unittest.TestCase):
    """What run-kapacitor makes of its Auto Scaling Group."""

    def fake(self, *instances, **options):
        aws = FakeAws(*instances, **options)
        self.addCleanup(aws.close)
        return aws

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

    def test_other_actions_are_refused(self):
        machine = Machine(self, self.fake(Instance("i-1", "127.0.0.1")))
        command = ["aws", "--region", "us-east-1", "ec2", "terminate-instances", "--instance-ids", "i-1"]
        refused = subprocess.run(command, env=machine.environment, capture_output=True, text=True)
        self.assertIn("UnauthorizedOperation", refused.stderr)

    def test_gives_up_with_a_reason(self):
        aws = self.fake(Instance("i-1", "127.0.0.1"), Instance("i-2", "", state="pending"),
                        Instance("i-0", "127.0.0.3", state="terminated"), desired=2)
        machine = Machine(self, aws)
        machine.has_systemd(joined=False)
        found = machine.run("--asg-name", GROUP, "--region", "us-east-1", "--timeout", "0", *LICENSE)
        self.assertEqual(found.returncode, 1)
        self.assertIn("gave up after 0 s: 1 of 2 instances are there", found.stderr)
        program(machine.bin / "aws", "echo None\n")
        found = machine.run("--asg-name", "'; reboot", "--region", "us-east-1", "--timeout", "0", *LICENSE)
        self.assertEqual(found.returncode, 1)
        self.assertIn("there is no Auto Scaling Group '; reboot in us-east-1", found.stderr)


class Cluster(unittest.TestCase):
    """Real servers on addresses of their own."""

    def setUp(self):
        self.machines = []

    def wait(self, what, condition, seconds=60):
        end = time.monotonic() + seconds
        while not (found := condition()):
            if time.monotonic() > end:
                self.fail(f"no {what} after {seconds} s:\n" + "\n".join(m.log()[-3000:] for m in self.machines))
            time.sleep(0.1)
        return found

    def status(self, address):
        command = [BINARIES / "kapacitorctl", "-url", f"http://{address}:9092", "-timeout", "3s", "-json", "status"]
        found = subprocess.run(command, capture_output=True, text=True)
        return json.loads(found.stdout) if found.stdout else None

    def launch(self, address, *arguments, **options):
        """A machine boots and runs run-kapacitor."""
        config = (HERE / "kapacitor.conf.template").read_text().replace('  bind-address = ":9092"\n', "")
        for table, port in ("[http]", 9092), ("[cluster]", 9090), ("[rpc]", 9091):
            config = config.replace(f"{table}\n", f'{table}\n  bind-address = "<__ADDRESS__>:{port}"\n')
        machine = Machine(self, config=config, **options)
        machine.address, machine.arguments = address, arguments
        self.machines.append(machine)
        self.boot(machine)
        return machine

    def boot(self, machine):
        machine.process = machine.start(*machine.arguments, *LICENSE)
        self.addCleanup(self.end, machine.process)

    @staticmethod
    def end(process, with_signal=signal.SIGKILL):
        """Ends the server, and what run-kapacitor does beside it."""
        process.send_signal(with_signal)
        process.wait()
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)

    def in_cluster(self, *machines):
        """The id of the cluster that has exactly these members, once each of them has the data that it should have."""
        states = [self.status(machine.address) for machine in machines]
        for state in states:
            members = {member["rpc-address"] for member in (state or {}).get("members", [])}
            if members != {f"{machine.address}:9091" for machine in machines} or not state["healthy"]:
                return None
            if "are being moved" in str(state["problems"]):
                return None
        self.assertEqual(len({state["cluster-id"] for state in states}), 1)
        return states[0]["cluster-id"]

    def maintained(self, machine, *members):
        """Runs what the timer runs, and looks who is in the cluster then."""
        subprocess.run([SCRIPT, "--config", machine.config, "--maintain"], env=machine.environment, check=True,
                       capture_output=True)
        return self.in_cluster(*members)

    def test_list_of_members(self):
        addresses = [f"127.0.78.{n}" for n in (1, 2, 3)]
        machines = [self.launch(address, "--peers", ",".join(addresses), "--hostname", address) for address in addresses]
        self.wait("cluster", lambda: self.in_cluster(*machines))

    @NEEDS_AWS
    def test_one_cluster_whose_members_are_the_instances(self):
        def launch(instance, *arguments):
            return self.launch(instance.address, *arguments, aws=aws, id=instance.id)

        # The rally point has neither the smallest name nor the smallest address.
        instances = [Instance("i-1", "127.0.77.1", "2024-05-01T10:00:02.000Z"),
                     Instance("i-2", "127.0.77.2", "2024-05-01T10:00:02.000Z"),
                     Instance("i-3", "127.0.77.3", "2024-05-01T10:00:01.000Z")]
        aws = FakeAws(*instances)
        self.addCleanup(aws.close)
        # With the document's own arguments.
        one, two, three = [launch(instance, "--asg-name", GROUP, "--region", "us-east-1") for instance in instances]
        cluster = self.wait("cluster", lambda: self.in_cluster(one, two, three))

        # The founder dies, and another instance comes for it.
        self.end(three.process)
        aws.instances[2] = Instance("i-4", "127.0.77.4", "2024-05-01T11:00:00.000Z")
        four = launch(aws.instances[2])
        found = self.wait("replacement", lambda: self.maintained(one, one, two, four))
        self.assertEqual(found, cluster)

        # An instance is to be terminated in order.
        aws.terminating.add("i-2")
        self.assertEqual(self.wait("leave", lambda: self.maintained(two, one, four)), cluster)

        # A server that was stopped goes on where it was.
        self.end(one.process, signal.SIGTERM)
        self.boot(one)
        self.assertEqual(self.wait("return", lambda: self.in_cluster(one, four)), cluster)

        # A group of one is replaced: the last member takes all.
        aws.terminating.add("i-1")
        self.assertEqual(self.wait("last leave", lambda: self.maintained(one, four)), cluster)
        self.assertEqual(set(aws.actions), {"DescribeTags", "DescribeAutoScalingGroups", "DescribeInstances"})


if __name__ == "__main__":
    unittest.main()
