"""Installs the packages on a small Debian with systemd (machine.sh): the first time, over an older version, over
Kapacitor's own package, and away again. Takes the binaries of the tests. The files of a release are made from small
stand-ins for the binaries."""

import json
import os
import platform
import shutil
import subprocess
import sys
import tarfile
import tempfile
import time
import unittest
from pathlib import Path

import notices

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
CONFIG = "/etc/kapacitor/kapacitor.conf"
INSTALL = ROOT / "deploy/terraform/modules/install-kapacitor/install-kapacitor"

TASK = """dbrp "telegraf"."autogen"
stream
    |from()
        .measurement('cpu')
    |alert()
        .crit(lambda: "idle" < 10)
        .log('/var/log/kapacitor/alerts.log')
"""

# What Kapacitor's own package leaves and removes: the unit is not dpkg's there, and goes with the package.
KAPACITORS_CONTROL = """Package: kapacitor
Version: 1.8.6-1
Architecture: all
Maintainer: nobody <nobody@localhost>
Description: in place of Kapacitor's own package
"""
KAPACITORS_REMOVAL = """#!/bin/sh
[ "$1" = upgrade ] || rm -f /lib/systemd/system/kapacitor.service /etc/default/kapacitor
"""
KAPACITORS_SPEC = """Name: kapacitor
Version: 1.8.6
Release: 1
Summary: in place of Kapacitor's own package
License: MIT
BuildArch: noarch
%description
%install
mkdir -p %{buildroot}/etc/kapacitor %{buildroot}/var/lib/kapacitor %{buildroot}/var/log/kapacitor
echo 'data_dir = "/var/lib/kapacitor"' >%{buildroot}/etc/kapacitor/kapacitor.conf
%postun
[ "$1" != 0 ] || rm -f /lib/systemd/system/kapacitor.service /etc/default/kapacitor
%files
%config(noreplace) /etc/kapacitor/kapacitor.conf
%dir /var/lib/kapacitor
%dir /var/log/kapacitor
"""

# Without the start files of this machine's glibc, it needs only symbols that every version has.
STAND_IN = r"""#include <unistd.h>
void _start(void) {
    static const char line[] = "Kapacitor OSS 7.8.9 (git: main 0)\n";
    _exit(write(1, line, sizeof line - 1) < 0);
}
"""
PROGRAMS = ["kapacitor", "kapacitord"]
LINKS = ["kapacitorctl", "tickfmt"]
EXPORTER = "docker-stats-exporter"


def target():
    """The folder with the binaries that cargo made for the tests."""
    command = ["cargo", "metadata", "--format-version", "1", "--no-deps"]
    found = subprocess.run(command, cwd=HERE, capture_output=True, check=True).stdout
    return Path(json.loads(found)["target_directory"]) / "debug"


def strip_binaries(directory: Path) -> None:
    """Copies the tests' binaries without their symbols, which each package would otherwise copy and checksum."""
    binaries = Path(os.environ.get("FARAD_BINARIES") or target())
    for program in PROGRAMS:
        subprocess.run(["strip", "-o", directory / program, binaries / program], check=True)


def extract_last_release(directory: Path) -> Path | None:
    """Returns the packaging files of the last release, or None in a checkout without its commit."""
    commit = (ROOT / "tools/upgrade/releases.txt").read_text().splitlines()[-1].split()[0]
    command = ["git", "-c", "safe.directory=*", "archive", commit, "deploy", "LICENSE"]
    archive = subprocess.run(command, cwd=ROOT, capture_output=True)
    if archive.returncode:
        return None
    subprocess.run(["tar", "-x", "-C", directory], input=archive.stdout, check=True)
    return directory / "deploy/packages"


def build(kind, version, binaries, folder, packaging=HERE):
    """Builds a package, and returns its path."""
    made = subprocess.run([packaging / "build.sh", kind, binaries, folder], capture_output=True, text=True, check=True,
                          env={**os.environ, "VERSION": version, "COMPRESSION": "none"})
    return made.stdout.strip()


class Machine:
    """A small Debian that runs."""

    def __init__(self, archive):
        self.root = Path(tempfile.mkdtemp(prefix="farad-packages-"))
        self.root.chmod(0o755)
        subprocess.run(["tar", "-C", self.root, "-xf", archive], check=True)
        (self.root / "etc/hosts").write_text("127.0.0.1 localhost\n")
        (self.root / "etc/dpkg/dpkg.cfg.d/quick").write_text("force-unsafe-io\n")
        self.process = subprocess.Popen([HERE / "machine.sh", self.root], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, text=True)
        self.id = self.process.stdout.readline().strip()
        assert self.id, "the machine does not start"
        self.until("systemctl is-system-running --wait")

    def end(self):
        self.process.communicate()
        shutil.rmtree(self.root)

    def try_run(self, command):
        """Runs a shell command. A question would be answered by the end of the input, which dpkg takes for an error."""
        return subprocess.run(["nsenter", "--all", "--target", self.id, "env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin",
                               "sh", "-ec", command], stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60)

    def run(self, command):
        done = self.try_run(command)
        assert done.returncode == 0, f"{command}: {done.returncode}\n{done.stdout}{done.stderr}"
        return done.stdout

    def until(self, command):
        """Runs a command until it succeeds."""
        end = time.monotonic() + 30
        while self.try_run(command).returncode != 0:
            if time.monotonic() > end:
                return self.run(command)
            time.sleep(0.1)

    def has(self, path):
        return (self.root / path).exists()


class Packages(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        made = subprocess.run([ROOT / "tools/ci/small-debian.sh", "ca-certificates", "rpm", "systemd"],
                              capture_output=True, text=True)
        if made.returncode == 69 or os.geteuid() != 0:
            raise unittest.SkipTest(f"the packages are not tried: {made.stderr.strip() or 'this needs root'}")
        if subprocess.run(["unshare", "--mount", "--net", "--pid", "--fork", "true"]).returncode != 0:
            raise unittest.SkipTest("the packages are not tried: this machine cannot run another in namespaces")
        cls.machine = Machine(made.stdout.strip())
        cls.addClassCleanup(cls.machine.end)

        binaries = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        strip_binaries(binaries)
        subprocess.run([ROOT / "deploy/tests/copy-libraries.sh", binaries / "kapacitord", cls.machine.root], check=True)

        folder = cls.machine.root / "packages"
        for version in "0.1.0", "0.1.1":
            build("deb", version, binaries, folder)
            if shutil.which("rpmbuild"):
                build("rpm", version, binaries, folder)
        build("dist", "0.1.2", binaries, folder)

        cls.released = extract_last_release(Path(cls.enterClassContext(tempfile.TemporaryDirectory())))
        if cls.released:
            build("deb", "0.0.9", binaries, folder, cls.released)
            if shutil.which("rpmbuild"):
                build("rpm", "0.0.9", binaries, folder, cls.released)

    def setUp(self):
        self.addCleanup(self.machine.run, "dpkg --purge kapacitor")

    def install(self, version):
        return self.machine.run(f"apt-get install -y --allow-downgrades /packages/kapacitor_{version}_*.deb")

    def define_task(self):
        self.machine.until("kapacitor list tasks")
        (self.machine.root / "cpu.tick").write_text(TASK)
        self.machine.run("kapacitor define cpu -tick /cpu.tick; kapacitor enable cpu")

    def assert_task_runs(self):
        self.machine.until("kapacitor list tasks | grep -q 'cpu *stream *enabled *true'")

    def assert_links_work(self) -> None:
        self.assertEqual(self.machine.run("readlink /usr/bin/kapacitorctl /usr/bin/tickfmt"), "kapacitor\nkapacitor\n")
        self.machine.until("kapacitorctl status | grep -q '^Healthy: yes'")
        self.assertEqual(self.machine.run("echo 'stream|from()' | tickfmt"), "stream\n    |from()\n")

    def assert_listens_on_loopback(self, expected: bool) -> None:
        self.machine.until("kapacitor list tasks")
        probe = self.machine.try_run("kapacitor -url http://127.0.0.2:9092 list tasks")
        self.assertEqual("refused" in probe.stderr, expected, probe.stderr)
        self.assertEqual(probe.returncode != 0, expected, probe.stderr)

    def assert_upgrades_keep_the_configuration(self, install) -> None:
        """The installed package has never had its configuration edited, and its server is running."""
        describe = f"cat {CONFIG}; stat -c '%a %U %G' {CONFIG}"
        before = self.machine.run(describe)
        for version in "0.1.0", "0.1.1":
            install(version)
            self.assertEqual(self.machine.run(describe), before)
            self.assert_listens_on_loopback(False)

    def check_upgrade_from_the_last_release(self, install) -> None:
        if not self.released:
            self.skipTest("this checkout does not have the last release")
        install("0.0.9")
        self.machine.run("systemctl start kapacitor")
        self.assert_upgrades_keep_the_configuration(install)

        # A rollback keeps the configuration too.
        self.machine.run(f"echo '# mine' >>{CONFIG}")
        install("0.0.9")
        self.machine.run(f"grep -q '# mine' {CONFIG}")
        install("0.1.1")

    def test_upgrade_from_the_last_release(self) -> None:
        self.check_upgrade_from_the_last_release(self.install)
        self.machine.run("dpkg --purge kapacitor")
        self.assertFalse(self.machine.has("etc/kapacitor"))

    def assert_upgrade_is_refused(self, command: str, reason: str) -> subprocess.CompletedProcess[str]:
        server = "systemctl show -P MainPID kapacitor"
        before = self.machine.run(server)
        done = self.machine.try_run(f"{command} 2>&1")
        self.assertIn(reason, done.stdout)
        self.assertIn("the old server keeps running", done.stdout)
        self.assertEqual(self.machine.run(server), before)
        self.machine.run("kapacitor list tasks")
        return done

    def test_upgrade_checks_the_configuration_before_it_stops_the_server(self) -> None:
        run, upgrade = self.machine.run, "apt-get install -y /packages/kapacitor_0.1.1_*.deb"
        self.install("0.1.0")
        run("systemctl start kapacitor")
        self.define_task()
        before = run("systemctl show -P MainPID kapacitor")

        run(f"cp {CONFIG} /valid.conf; chmod 644 /valid.conf; echo '[slak]' >>{CONFIG}")
        self.assertNotEqual(self.assert_upgrade_is_refused(upgrade, "unknown key slak").returncode, 0)

        # The check has the service's environment and command line.
        self.addCleanup(run, "rm -r /etc/systemd/system/kapacitor.service.d; systemctl daemon-reload")
        run("mkdir /etc/systemd/system/kapacitor.service.d; echo KAPACITOR_CLUSTER_SHARDS=many >/etc/default/kapacitor")
        drop_in = "[Service]\nExecStart=\nExecStart = /usr/bin/kapacitord \\\n  -config /valid.conf\n"
        (self.machine.root / "etc/systemd/system/kapacitor.service.d/own.conf").write_text(drop_in)
        self.assert_upgrade_is_refused(upgrade, "KAPACITOR_CLUSTER_SHARDS")

        run(f"rm /etc/default/kapacitor; {upgrade}")
        self.assert_task_runs()
        self.assertNotEqual(run("systemctl show -P MainPID kapacitor"), before)
        self.assertEqual(run("systemctl list-units --all --no-legend 'kapacitor-check*'"), "")

    def test_archive(self) -> None:
        run, install = self.machine.run, "/kapacitor-0.1.2/install.sh"
        # The package has the same files, so purging it removes those of the archive.
        self.addCleanup(run, """rm -rf /kapacitor-0.1.2 /etc/kapacitor; systemctl stop kapacitor
            apt-get install -y /packages/kapacitor_0.1.1_*.deb""")
        run(f"tar -C / -xf /packages/*.tar.gz; {install}; systemctl start kapacitor")
        self.assertEqual(run(f"stat -c '%a %U %G' {CONFIG}"), "640 root kapacitor\n")
        self.assert_listens_on_loopback(True)

        run(f"sed -i 's/127.0.0.1//' {CONFIG}; {install}")
        self.assert_listens_on_loopback(False)
        run(f"echo '[slak]' >>{CONFIG}")
        self.assertNotEqual(self.assert_upgrade_is_refused(install, "unknown key slak").returncode, 0)

    def test_reload_and_an_invalid_configuration(self):
        run = self.machine.run
        self.install("0.1.0")
        run("systemctl start kapacitor")
        self.machine.until("kapacitor list tasks")
        run("systemctl reload kapacitor")
        self.machine.until("journalctl -u kapacitor | grep -q SIGHUP")
        run("echo '[slak]' >>/etc/kapacitor/kapacitor.conf")
        self.assertEqual(run("systemctl restart kapacitor 2>/dev/null || echo failed"), "failed\n")
        self.addCleanup(run, "rm -r /etc/systemd/system/kapacitor.service.d; systemctl daemon-reload")
        run("mkdir /etc/systemd/system/kapacitor.service.d; grep -v slak /etc/kapacitor/kapacitor.conf >/other.conf")
        drop_in = "[Service]\nExecStart=\nExecStart=/usr/bin/kapacitord -config /other.conf\n"
        (self.machine.root / "etc/systemd/system/kapacitor.service.d/own.conf").write_text(drop_in)
        run("systemctl daemon-reload; systemctl restart kapacitor")
        self.machine.until("kapacitor list tasks")

    def test_install_upgrade_remove(self):
        run = self.machine.run
        self.install("0.1.0")
        self.assertEqual(run("systemctl is-active kapacitor || true"), "inactive\n")
        self.assertEqual(run("stat -c '%a %U %G' /etc/kapacitor/kapacitor.conf"), "640 root kapacitor\n")
        run("systemctl enable --now kapacitor")
        self.define_task()
        self.assert_listens_on_loopback(True)

        # The new version runs, with the task, its state and the changed configuration.
        run("echo '# mine' >>/etc/kapacitor/kapacitor.conf")
        before = run("systemctl show -P MainPID kapacitor; cat /var/lib/kapacitor/server.id").split()
        self.install("0.1.1")
        self.assert_task_runs()
        self.assert_links_work()
        after = run("systemctl show -P MainPID kapacitor; cat /var/lib/kapacitor/server.id").split()
        self.assertNotEqual(before[0], after[0])
        self.assertEqual(before[1], after[1])
        run("grep -q '# mine' /etc/kapacitor/kapacitor.conf")
        run("""bash -c 'exec 3<>/dev/tcp/localhost/9092; body="cpu idle=5"
            printf "POST /write?db=telegraf&rp=autogen HTTP/1.0\\r\\nContent-Length: ${#body}\\r\\n\\r\\n$body" >&3
            grep -q "204 No Content" <&3'""")
        self.machine.until("grep -q CRITICAL /var/log/kapacitor/alerts.log")

        # An upgrade starts nothing that was stopped.
        run("systemctl stop kapacitor")
        run("apt-get install -y --reinstall /packages/kapacitor_0.1.1_*.deb")
        self.assertEqual(run("systemctl is-active kapacitor || true"), "inactive\n")

        run("systemctl start kapacitor; apt-get remove -y kapacitor")
        self.assertEqual(run("readlink /proc/*/exe | grep kapacitord || true"), "")
        self.assertTrue(self.machine.has("var/lib/kapacitor/server.id"))
        self.assertTrue(self.machine.has("etc/kapacitor/kapacitor.conf"))
        self.install("0.1.1")
        run("systemctl start kapacitor")
        self.assert_task_runs()

        run("apt-get purge -y kapacitor")
        left = run("find / -xdev -name '*kapacitor*' -not -path '/packages/*'")
        self.assertEqual(left, "")

    def test_without_systemd(self):
        self.install("0.1.0")
        self.machine.run("runuser -u kapacitor kapacitord >/tmp/log 2>&1 & echo $! >/tmp/id")
        self.addCleanup(self.machine.run, "kill $(cat /tmp/id)")
        self.define_task()

    def test_takes_the_place_of_kapacitor(self):
        theirs = self.machine.root / "theirs"
        for path, text in {
            "DEBIAN/control": KAPACITORS_CONTROL,
            "DEBIAN/conffiles": "/etc/kapacitor/kapacitor.conf\n",
            "DEBIAN/postrm": KAPACITORS_REMOVAL,
            "etc/kapacitor/kapacitor.conf": 'data_dir = "/var/lib/kapacitor"\n[http]\n  bind-address = ":9092"\n',
        }.items():
            (theirs / path).parent.mkdir(parents=True, exist_ok=True)
            (theirs / path).write_text(text)
        (theirs / "DEBIAN/postrm").chmod(0o755)
        unit = "[Service]\nExecStart=/bin/sleep infinity\n[Install]\nWantedBy=multi-user.target\n"
        run = self.machine.run
        run("dpkg-deb --build /theirs /theirs.deb; dpkg -i /theirs.deb")
        (self.machine.root / "lib/systemd/system/kapacitor.service").write_text(unit)
        run("echo KAPACITOR_LOGGING_LEVEL=ERROR >/etc/default/kapacitor")
        run("systemctl daemon-reload; systemctl enable --now kapacitor")

        self.assert_upgrades_keep_the_configuration(self.install)
        self.define_task()
        run("systemctl is-enabled kapacitor; grep -q ERROR /etc/default/kapacitor")
        self.assertEqual(run("readlink /proc/$(systemctl show -P MainPID kapacitor)/exe"), "/usr/bin/kapacitord\n")

    def test_install_kapacitor(self):
        """The script for AMIs, with both packages."""
        shutil.copy(INSTALL, self.machine.root / "packages")
        # There is no network to get them from.
        self.machine.run("for name in aws curl; do ln -sf /bin/true /usr/bin/$name; done")
        self.addCleanup(self.machine.run, "rm -rf /opt/kapacitor")
        self.machine.run("/packages/install-kapacitor --package /packages/kapacitor_0.1.1_*.deb")
        self.machine.run("/opt/kapacitor/bin/run-kapacitor --help")
        self.machine.run("systemctl start kapacitor")
        self.define_task()
        self.assert_listens_on_loopback(False)
        self.machine.run("echo '<__MINE__>' >/mine; /packages/install-kapacitor --package /packages/*.tar.gz --config-file /mine")
        self.assert_task_runs()
        self.assert_links_work()
        self.machine.run("grep -q MINE /etc/kapacitor/kapacitor.conf.template; run-kapacitor --help")

    def install_rpm(self, version: str) -> None:
        # On Debian, RPM's database knows none of the packages that are installed.
        self.machine.run(f"rpm --upgrade --oldpackage --nodeps /packages/kapacitor-{version}-1.*.rpm")

    def remove_rpm_afterwards(self) -> None:
        self.addCleanup(self.machine.run, """! rpm --query kapacitor || rpm --erase kapacitor
            rm -rf /etc/kapacitor /etc/default/kapacitor /var/lib/kapacitor /var/log/kapacitor""")

    @unittest.skipUnless(shutil.which("rpmbuild"), "there is no rpmbuild")
    def test_rpm_install_upgrade_remove(self) -> None:
        run = self.machine.run
        self.remove_rpm_afterwards()
        run("! getent passwd kapacitor || userdel kapacitor")
        self.install_rpm("0.1.0")
        run("rpm --verify --nodeps kapacitor")
        self.assertEqual(run("systemctl is-active kapacitor || true"), "inactive\n")
        self.assertEqual(run("stat -c '%a %U %G' /etc/kapacitor/kapacitor.conf"), "640 root kapacitor\n")
        run("systemctl enable --now kapacitor")
        self.define_task()
        self.assert_listens_on_loopback(True)

        run(f"echo '[slak]' >>{CONFIG}")
        self.assert_upgrade_is_refused("rpm --reinstall --nodeps /packages/kapacitor-0.1.0-1.*.rpm", "unknown key slak")
        run(f"sed -i 's/.slak./# mine/' {CONFIG}")
        before = run("systemctl show -P MainPID kapacitor")
        self.install_rpm("0.1.1")
        self.assert_task_runs()
        self.assert_links_work()
        self.assertNotEqual(run("systemctl show -P MainPID kapacitor"), before)
        run("systemctl is-enabled kapacitor; grep -q '# mine' /etc/kapacitor/kapacitor.conf")

        run("rpm --erase kapacitor")
        self.assertEqual(run("readlink /proc/*/exe | grep kapacitord || true"), "")
        self.assertFalse(self.machine.has("usr/bin/kapacitord"))
        self.assertTrue(self.machine.has("var/lib/kapacitor/server.id"))
        run(f"grep -q '# mine' {CONFIG}")

    @unittest.skipUnless(shutil.which("rpmbuild"), "there is no rpmbuild")
    def test_rpm_upgrade_from_the_last_release(self) -> None:
        self.remove_rpm_afterwards()
        self.check_upgrade_from_the_last_release(self.install_rpm)

    @unittest.skipUnless(shutil.which("rpmbuild"), "there is no rpmbuild")
    def test_rpm_takes_the_place_of_kapacitor(self) -> None:
        run = self.machine.run
        self.remove_rpm_afterwards()
        (self.machine.root / "theirs.spec").write_text(KAPACITORS_SPEC)
        run("rpmbuild -bb --define '_topdir /packages/theirs' /theirs.spec; rpm --install --nodeps /packages/theirs/RPMS/*/*")
        unit = "[Service]\nExecStart=/bin/sleep infinity\n[Install]\nWantedBy=multi-user.target\n"
        (self.machine.root / "lib/systemd/system/kapacitor.service").write_text(unit)
        run("systemctl daemon-reload; systemctl enable --now kapacitor")

        self.assert_upgrades_keep_the_configuration(self.install_rpm)
        self.define_task()
        run("systemctl is-enabled kapacitor; runuser -u kapacitor touch /var/log/kapacitor/alerts.log")
        self.assertEqual(run("readlink /proc/$(systemctl show -P MainPID kapacitor)/exe"), "/usr/bin/kapacitord\n")

    def test_completion(self):
        self.install("0.1.0")
        completed = self.machine.run("""bash -c '. /usr/share/bash-completion/completions/kapacitor
            COMP_LINE="kapacitor ena"; COMP_POINT=${#COMP_LINE}; _kapacitor kapacitor; echo "${COMPREPLY[@]}"'""")
        self.assertEqual(completed, "enable\n")

    @unittest.skipUnless(shutil.which("shellcheck"), "there is no shellcheck")
    def test_shellcheck(self):
        scripts = [*HERE.glob("*.sh"), *HERE.glob("scripts/*"), HERE / "completion/kapacitor.bash", INSTALL]
        found = subprocess.run(["shellcheck", *scripts], capture_output=True, text=True)
        self.assertEqual(found.stdout, "")


def output(*command: str | Path, directory: Path | None = None) -> str:
    return subprocess.check_output(command, cwd=directory, text=True)


class Release(unittest.TestCase):
    def setUp(self) -> None:
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.binaries, self.artifacts = self.directory / "binaries", self.directory / "artifacts"
        self.binaries.mkdir()
        for program in *PROGRAMS, EXPORTER:
            self.compile(program)

    def compile(self, program: str, *flags: str, source: str = STAND_IN) -> None:
        command = ["cc", "-nostartfiles", "-xc", "-", "-o", str(self.binaries / program), *flags]
        subprocess.run(command, input=source, text=True, check=True)

    def release(self, *flags: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([HERE / "release.sh", *flags, self.binaries, self.artifacts], capture_output=True, text=True)

    def assert_rejected(self, reason: str, program: str = "kapacitord") -> None:
        done = self.release()
        self.assertEqual(done.returncode, 1)
        self.assertIn(f"{program} is not portable: it needs {reason}", done.stderr)
        self.assertEqual(list(self.artifacts.iterdir()), [])

    def test_a_newer_glibc_is_rejected(self) -> None:
        self.compile("kapacitord", source="int gettid(void); void _start(void) { gettid(); }")
        self.assert_rejected("GLIBC_2.30 for gettid")

    def test_glibc_2_28_is_accepted(self) -> None:
        self.compile("kapacitord", source="void thrd_yield(void); void _start(void) { thrd_yield(); }")
        self.assertIn("GLIBC_2.28", output("objdump", "-T", self.binaries / "kapacitord"))
        output(HERE / "check-portable.sh", self.binaries / "kapacitord")

    def test_a_shared_cpp_library_is_rejected(self) -> None:
        self.compile("kapacitord", "-Wl,--no-as-needed", "-lstdc++")
        self.assert_rejected("libstdc++.so.6")

    def test_a_search_path_is_rejected(self) -> None:
        self.compile("kapacitord", "-Wl,-rpath,/opt/compiler/lib")
        self.assert_rejected("the directory /opt/compiler/lib")

    def test_a_library_in_a_cache_is_rejected(self) -> None:
        library = str(self.binaries / "librocksdb.so")
        self.compile("librocksdb.so", "-shared", source="int version;")
        self.compile("kapacitord", "-Wl,--no-as-needed", "-xnone", library)
        self.assert_rejected(library)

    def test_the_exporter_must_be_portable_too(self) -> None:
        self.compile(EXPORTER, source="int gettid(void); void _start(void) { gettid(); }")
        self.assert_rejected("GLIBC_2.30 for gettid", EXPORTER)

    @unittest.skipUnless(shutil.which("rpmbuild"), "there is no rpmbuild")
    def test_files(self) -> None:
        find_helm = [sys.executable, "-B", ROOT / "tools/ci/tool.py", "--find", "kubernetes-helm"]
        if subprocess.run(find_helm, capture_output=True).returncode != 0:
            self.skipTest("there is no Helm")
        self.artifacts.mkdir()
        (self.artifacts / "kapacitor_0.0.1_amd64.deb").touch()
        done = self.release()
        self.assertEqual(done.returncode, 0, done.stderr)

        arch = output("dpkg", "--print-architecture").strip()
        archive, deb = f"kapacitor-7.8.9_linux_{arch}.tar.gz", f"kapacitor_7.8.9_{arch}.deb"
        rpm, chart = f"kapacitor-7.8.9-1.{platform.machine()}.rpm", "kapacitor-7.8.9.tgz"
        exporter = f"{EXPORTER}-7.8.9_linux_{arch}.tar.gz"
        checked = output("sha256sum", "--check", "SHA256SUMS", directory=self.artifacts).splitlines()
        self.assertCountEqual(checked, [f"{name}: OK" for name in (archive, deb, rpm, chart, exporter, "THIRD-PARTY-NOTICES.txt")])

        for listing in ["tar", "-tf", archive], ["dpkg-deb", "--contents", deb], ["rpm", "-qlp", rpm]:
            files = output(*listing, directory=self.artifacts)
            for path in *(f"bin/{name}" for name in PROGRAMS), "share/doc/kapacitor/THIRD-PARTY-NOTICES.txt":
                self.assertIn(f"/usr/{path}\n", files, listing)
        for listing in ["tar", "-tvf", archive], ["dpkg-deb", "--contents", deb], ["rpm", "-qlvp", rpm]:
            for link in LINKS:
                self.assertIn(f"/usr/bin/{link} -> kapacitor\n", output(*listing, directory=self.artifacts))
        self.assertEqual(output("dpkg-deb", "--field", self.artifacts / deb, "Version", "Depends"),
                         "Version: 1:7.8.9\nDepends: ca-certificates, passwd, libc6 (>= 2.28), libgcc-s1 | libgcc1\n")
        self.assertIn("libc.so.6(GLIBC_", output("rpm", "-qp", "--requires", self.artifacts / rpm))
        metadata = output("tar", "-xOf", self.artifacts / chart, "kapacitor/Chart.yaml").splitlines()
        self.assertLessEqual({"version: 7.8.9", "appVersion: 7.8.9"}, set(metadata))
        self.assertIn('\n  tag: "7.8.9"\n', output("tar", "-xOf", self.artifacts / chart, "kapacitor/values.yaml"))

        output("tar", "-xf", self.artifacts / archive, directory=self.directory)
        self.assertIn(" _start\n", output("nm", self.directory / "kapacitor-7.8.9/usr/bin/kapacitord"))

        output("tar", "-xf", self.artifacts / exporter, directory=self.directory)
        unpacked = self.directory / f"{EXPORTER}-7.8.9"
        self.assertCountEqual(os.listdir(unpacked), [EXPORTER, "LICENSE", "THIRD-PARTY-NOTICES.txt"])
        self.assertIn("7.8.9", output(unpacked / EXPORTER))
        licences = (unpacked / "THIRD-PARTY-NOTICES.txt").read_text()
        self.assertTrue("\nreqwest " in licences)

    def test_cli_archive(self) -> None:
        done = self.release("--cli")
        self.assertEqual(done.returncode, 0, done.stderr)
        with tarfile.open(done.stdout.strip()) as archive:
            names = {name.removeprefix("kapacitor-cli-7.8.9/") for name in archive.getnames()}
            for link in LINKS:
                self.assertEqual(archive.getmember(f"kapacitor-cli-7.8.9/{link}").linkname, "kapacitor")
        self.assertLessEqual({"kapacitor", "kapacitorctl", "tickfmt", "LICENSE", "THIRD-PARTY-NOTICES.txt"}, names)
        self.assertNotIn("kapacitord", names)


class Notices(unittest.TestCase):
    def test_linked_crates_and_what_they_bundle(self) -> None:
        text = output(sys.executable, "-B", HERE / "notices.py", "farad-node", "farad-cli")
        for expected in ("\ntokio ", "\nopenraft ", "Mozilla Public License", "The LevelDB Authors", "Jason Evans",
                         "Yann Collet", "Bitstream"):
            self.assertTrue(expected in text, expected)
        for unexpected in "\nfarad-", "\nproptest ", "\nbindgen ", "GNU GENERAL PUBLIC LICENSE", "\n../LICENSE":
            self.assertFalse(unexpected in text, unexpected)

    def test_a_licence_without_a_text_is_an_error(self) -> None:
        for licence in "ISC", "MIT AND ISC", "MIT OR Zlib AND ISC":
            with self.assertRaisesRegex(SystemExit, "example 1.0.0 has no licence file"):
                notices.standard_text(notices.Crate("example", "1.0.0", licence, [], "", HERE))


if __name__ == "__main__":
    unittest.main()
