"""The stored directories of every release open whole, and directories that cannot be opened are left untouched.

Takes the binaries from the directory in FARAD_BIN; the default is the debug directory of Cargo.
"""

import re
import shutil
import signal
import unittest
from concurrent.futures import ThreadPoolExecutor

import stored
from record import kinds_of
from releases import releases
from servers import Failure, compile_library, contents, current_binaries, wait_until

BINARIES = current_binaries()
ADVICE = r"(?i)\b(install|upgrade|restore|run|start|use|copy|create|make|take|write)\b"


def archive(name):
    return stored.ARCHIVES / f"{name}.tar.xz"


class StoredDirectories(unittest.TestCase):
    def test_every_release_opens_whole(self):
        names = [f"{release.commit}-{kind}" for release in releases() for kind in kinds_of(release)]
        self.assertCountEqual(map(archive, names), stored.ARCHIVES.iterdir())
        # More clusters at a time starve each other on two cores, until their leaders lose quorum.
        with ThreadPoolExecutor(2) as pool:
            checks = {name: pool.submit(stored.check, BINARIES, archive(name)) for name in names}
        for name, check in checks.items():
            with self.subTest(name):
                check.result()

    def test_a_stored_tree_keeps_its_default_urgency_until_a_file_states_another(self):
        with stored.unpacked(archive("9233c7a7-single")) as installation:
            installation.start(BINARIES)
            server = installation.servers[0]
            pager = {"name": "unused", "opsgenie_configs": [{"api_url": installation.services.url, "api_key": "key"}]}
            plain = {"route": {"receiver": "none"}, "receivers": [{"name": "none"}, pager]}

            def urgency():
                return server.call("GET", "/alerts/routes").json()["default-urgency"]

            wait_until("the urgency is kept", lambda: urgency() == "level")
            with self.assertRaisesRegex(Failure, "add the line default_urgency: level"):
                server.call("PUT", "/alerts/routes", {"config": plain})
            self.assertEqual(urgency(), "level")

            server.call("PUT", "/alerts/routes", {"config": plain | {"default_urgency": "alertmanager"}})
            self.assertEqual(urgency(), "alertmanager")

    def test_the_check_notices_lost_state(self):
        with stored.unpacked(archive("08c927d9-single")) as installation:
            installation.start(BINARIES)
            for status in ("disabled", "enabled"):
                installation.servers[0].call("PATCH", "/tasks/transforms", {"status": status})
            with self.assertRaisesRegex(Failure, "/tasks/transforms/cumulativeSum"):
                installation.verify(timeout=0)

    def test_the_check_notices_lost_and_repeated_notifications(self):
        with stored.unpacked(archive("9233c7a7-single")) as installation:
            installation.services.receivers.outage = True
            installation.start(BINARIES)
            server = installation.servers[0]
            tree = server.call("GET", "/alerts/routes").json()["config"]
            tree["route"]["repeat_interval"] = "1s"
            server.call("PUT", "/alerts/routes", {"config": tree})
            wait_until("a notification is repeated", lambda: any("urgent_failure" in key for key in installation.incidents()))
            report = "\n".join(installation.compare(installation.manifest["stages"][0], "incidents"))
            self.assertRegex(report, r"queued_failure.*: \[\], expected \['firing")
            self.assertRegex(report, r"urgent_failure.*: \['firing.*expected \[\]")
            with self.assertRaisesRegex(Failure, 'no recovery.*case="open"'):
                installation.require_closed_incidents()


class OutdatedCluster(unittest.TestCase):
    """Not all members of a format 2 cluster return after the full stop."""

    ARCHIVE = archive("08c927d9-cluster")
    FORMAT = 2

    def start_waiting(self, servers, missing):
        for server in servers:
            server.start(BINARIES)

        def waits(server):
            response = server.request("GET", "/health")
            self.assertNotEqual(response.status, 200)
            return f"it waits for {', '.join(other.address for other in missing)}" in response.body.decode()

        wait_until("the members say whom they wait for", lambda: all(map(waits, servers)))
        self.assertEqual({server.storage_format() for server in servers}, {self.FORMAT})

    def assert_continues(self, installation, servers):
        installation.servers = servers
        wait_until("the members are ready", lambda: all(server.is_ready() for server in servers))
        sums = "/tasks/transforms/cumulativeSum"
        for stage in installation.manifest["stages"][:2]:
            installation.enter(stage)
            wait_until("the sums continue", lambda stage=stage: not installation.compare(stage, sums))

    def test_removing_the_missing_member_completes_the_upgrade(self):
        with stored.unpacked(self.ARCHIVE) as installation:
            *present, missing = installation.servers
            self.start_waiting(present, [missing])
            present[0].call("DELETE", f"/cluster/members/{missing.address}")
            self.assert_continues(installation, present)

    def test_the_only_survivor_can_be_recovered(self):
        with stored.unpacked(self.ARCHIVE) as installation:
            survivor, *missing = installation.servers
            self.start_waiting([survivor], missing)
            survivor.call("POST", "/cluster/recover")
            wait_until("the survivor has restarted", lambda: survivor.storage_format() > self.FORMAT)
            self.assert_continues(installation, [survivor])


class OutdatedFormat3Cluster(OutdatedCluster):
    ARCHIVE = archive("9233c7a7-cluster")
    FORMAT = 3

    def assert_has_alerts(self, installation):
        restart = installation.manifest["stages"][0]
        probes = [probe for probe in restart["expected"] if re.match(r"/alerts/(routes|topics/.*/(events|handlers))", probe)]
        self.assertGreater(len(probes), 10)
        for probe in probes:
            wait_until(f"{probe} is as recorded", lambda probe=probe: not installation.compare(restart, probe))

    def test_a_backup_of_a_waiting_member_has_the_alerts(self):
        with stored.unpacked(self.ARCHIVE) as installation:
            *present, missing = installation.servers
            self.start_waiting(present, [missing])
            (installation.root / stored.BACKUP).write_bytes(present[0].call("GET", "/storage/backup").body)
            installation.kill()
            for server in installation.servers:
                shutil.rmtree(server.data)

            installation.restore_backup(BINARIES)
            installation.start(BINARIES)
            self.assert_has_alerts(installation)

    def test_an_empty_member_gets_the_converted_catalog(self):
        with stored.unpacked(self.ARCHIVE) as installation:
            installation.start(BINARIES)
            replaced = installation.servers[0]
            replaced.stop()
            installation.servers[1].call("DELETE", f"/cluster/members/{replaced.address}")
            shutil.rmtree(replaced.data)

            replaced.start(BINARIES)
            wait_until("the new member is ready", replaced.is_ready)
            self.assert_has_alerts(installation)


class InterruptedMigration(unittest.TestCase):
    ARCHIVE = archive("dcc9e947-single")

    def start_with(self, installation, **environment):
        server = installation.servers[0]
        library = compile_library(stored.ARCHIVES.with_name("crash.c"), installation.root)
        server.start(BINARIES, LD_PRELOAD=f"{server.environment['LD_PRELOAD']} {library}", **environment)
        return server

    def crash_steps(self):
        """One step during the conversion, each rename that puts its result in place, and the step after the last."""
        with stored.unpacked(self.ARCHIVE) as installation:
            server = self.start_with(installation, FARAD_CRASH_TRACE="trace")
            wait_until("the migrated server is ready", server.is_ready)
            self.assertGreater(server.storage_format(), 1)
            trace = [line.split(" ", 2) for line in (installation.root / "trace").read_text().splitlines()]
        # Files within log/ and state/ are renamed at every start; later steps depend on timing.
        renames = {int(step): path for step, call, path in trace if call == "rename" and not re.search("/(log|state)/", path)}
        last = max((step for step, path in renames.items() if path.endswith(("/log", "/state"))), default=0)
        self.assertTrue(last, f"the migration did not replace log/ or state/: {trace}")
        return [min(renames) * 3 // 4, *(step for step in renames if step <= last), last + 1]

    def test_a_start_after_kill_9_completes_it(self):
        for step in self.crash_steps():
            with self.subTest(step=step), stored.unpacked(self.ARCHIVE) as installation:
                server = self.start_with(installation, FARAD_CRASH_STEP=str(step))
                self.assertEqual(wait_until("the server is killed", server.process.poll), -signal.SIGKILL)
                installation.start(BINARIES)
                # The first two stages show all state except timers, which the uninterrupted migration covers.
                installation.run_stages(installation.manifest["stages"][:2])


class InterruptedConversion(InterruptedMigration):
    ARCHIVE = archive("9233c7a7-single")

    def crash_steps(self):
        """The rename that raises the format, and the flushes of that and of the converted catalog."""
        with stored.unpacked(self.ARCHIVE) as installation:
            server = self.start_with(installation, FARAD_CRASH_TRACE="trace")
            wait_until("the converted server is ready", server.is_ready)
            trace = [line.split(" ", 2) for line in (installation.root / "trace").read_text().splitlines()]
        raised = min(int(step) for step, call, path in trace if call == "rename" and "/FORMAT" in path)
        return range(raised, raised + 4)


class Refusals(unittest.TestCase):
    def refusal(self, installation, *arguments):
        """The output of a kapacitord that must fail without changing the data directory."""
        server = installation.servers[0]
        before = contents(server.data)
        status, output = server.run(BINARIES, *arguments, KAPACITOR_LOGGING_LEVEL="ERROR")
        self.assertGreater(status, 0, output)
        self.assertNotIn("panicked", output)
        self.assertEqual(contents(server.data), before, output)
        self.assertRegex(output, ADVICE)
        return output

    def test_an_unreadable_format_is_refused(self):
        supported = releases()[-1].storage_format
        for text in ("farad 99\n", "", "far", "farad "):
            with self.subTest(text), stored.unpacked(archive("08c927d9-single")) as installation:
                (installation.servers[0].data / "FORMAT").write_text(text)
                output = self.refusal(installation)
                self.assertRegex(output, r"\b99\b" if "99" in text else "FORMAT")
                # The newest format that the build reads is that of the last release or the next.
                self.assertRegex(output, rf"(?i)(format|version)s? [^.;]*\b({supported}|{supported + 1})\b")

    def test_an_unreadable_backup_is_refused(self):
        with stored.unpacked(archive("08c927d9-backup")) as installation:
            file = installation.root / stored.BACKUP
            whole = file.read_bytes()
            installation.servers[0].data.mkdir()
            cases = [(whole[:size], "(?i)truncated|incomplete") for size in (len(whole) // 2, len(whole) - 1)]
            cases.append((whole.replace(b"farad backup 1\n", b"farad backup 99\n", 1), r"\b99\b.*\b\d\b"))
            for content, message in cases:
                with self.subTest(size=len(content)):
                    file.write_bytes(content)
                    self.assertRegex(self.refusal(installation, "restore", stored.BACKUP), message)
                    self.assertEqual(file.read_bytes(), content)


if __name__ == "__main__":
    unittest.main()
