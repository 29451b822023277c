"""A member of the current build meets a cluster that is too old for a rolling upgrade.

It must exit with advice, and leave its data directory and the cluster usable by the old build. After all members were
stopped once, the current build continues with everything. Builds the release before the last one, the first time.
"""

import shutil
import tempfile
import time
import unittest
from pathlib import Path

from releases import build, releases
from servers import API, current_binaries, deployment, wait_until, wait_until_healthy

SCRIPT = "stream|from().measurement('m').groupBy('host')|cumulativeSum('v')|httpOut('sums')"
HOSTS = 20
# A new data directory has this format until its member has joined.
INITIAL_FORMAT = 5


class OldCluster(unittest.TestCase):
    def setUp(self):
        self.release = releases()[-2]
        self.old, self.new = build(self.release), current_binaries()
        root = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="farad-old-cluster-")))
        *self.members, self.newcomer = self.enterContext(deployment(root, "127.77.43", 4, {}))
        self.writes = 0
        self.start(self.old, self.members)
        dbrps = [{"db": "telegraf", "rp": "autogen"}]
        task = {"id": "sums", "type": "stream", "dbrps": dbrps, "script": SCRIPT, "status": "enabled"}
        self.members[0].call("POST", "/tasks", task)
        self.write_and_count(self.members[0])

    def start(self, binaries, servers):
        for server in servers:
            server.start(binaries, KAPACITOR_CLUSTER_BOOTSTRAP_EXPECT="3")
        wait_until_healthy(self.members)

    def write_and_count(self, server):
        self.writes += 1
        server.write("\n".join(f"m,host=h{host} v=1 {int(time.time())}" for host in range(HOSTS)))

        def has_counted_all():
            response = server.request("GET", f"{API}/tasks/sums/sums")
            series = response.json()["series"] if response.status == 200 else None
            return [row["values"][0][1] for row in series or []] == [self.writes] * HOSTS

        wait_until(f"every host has {self.writes} points", has_counted_all)

    def assert_refuses(self, server, storage_format):
        status, output = server.run(self.new)
        self.assertEqual(status, 1, output)
        self.assertIn(f"runs a release with cluster version {self.release.storage_format}", output)
        self.assertIn("stop them all", output)
        self.assertEqual(server.storage_format(), storage_format)

    def test_an_upgraded_member_can_go_back_and_a_full_stop_upgrades_all(self):
        first, _, last = self.members
        last.stop()
        self.write_and_count(first)
        self.assert_refuses(last, self.release.storage_format)
        self.start(self.old, [last])
        # The quorum needs the member that went back.
        first.kill()
        self.write_and_count(last)
        for server in self.members:
            server.kill()
        self.start(self.new, self.members)
        self.write_and_count(first)
        self.assertGreater(first.storage_format(), self.release.storage_format)

    def test_a_new_member_does_not_join_until_it_has_the_old_build(self):
        self.assert_refuses(self.newcomer, INITIAL_FORMAT)
        self.assertEqual(len(self.members[0].call("GET", "/cluster").json()["control"]["voters"]), 3)
        self.write_and_count(self.members[0])
        self.members.append(self.newcomer)
        shutil.rmtree(self.newcomer.data)
        self.start(self.old, [self.newcomer])
        self.write_and_count(self.newcomer)


if __name__ == "__main__":
    unittest.main()
