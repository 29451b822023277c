"""A member is isolated while builds change. Its points count once, and its incident pages once and is closed."""

import tempfile
import time
import unittest
from pathlib import Path

from receivers import FIRING, RESOLVED, receiver_url, statuses
from releases import build, releases
from servers import API, current_binaries, deployment, wait_until, wait_until_healthy
from services import running_services

SUBNET = "127.77.44"
SETTINGS = {"KAPACITOR_CLUSTER_BOOTSTRAP_EXPECT": "3", "KAPACITOR_CLUSTER_ALONE_AFTER": "3s"}
SCRIPT = """
var points = stream|from().measurement('m')
points|eval(lambda: count()).as('count')|httpOut('count')
points|alert().id('a').crit(lambda: "v" > 0).stateChangesOnly().post('{url}')
"""


class IsolatedMember(unittest.TestCase):
    def setUp(self):
        self.release = releases()[-1]
        self.old, self.new = build(self.release), current_binaries()
        root = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="farad-isolated-member-")))
        self.services = self.enterContext(running_services(SUBNET))
        self.members = self.enterContext(deployment(root, SUBNET, 3, SETTINGS))
        *self.others, self.survivor = self.members
        self.writes = 0
        self.first_second = int(time.time()) - 60
        self.start(self.old, self.members)

        script = SCRIPT.format(url=receiver_url(self.services.url, "post", "pager"))
        dbrps = [{"db": "telegraf", "rp": "autogen"}]
        self.survivor.call("POST", "/tasks", {"id": "t", "type": "stream", "dbrps": dbrps, "script": script, "status": "enabled"})

    def start(self, binaries, servers):
        for server in servers:
            server.start(binaries)
        wait_until_healthy(self.members)
        wait_until("the member has rejoined", lambda: not (self.survivor.data / "alone").exists())

    def upgrade(self, servers):
        for server in servers:
            server.stop()
            self.start(self.new, [server])

    def write(self, value):
        self.writes += 1
        return self.survivor.write(f"m v={value} {self.first_second + self.writes}")

    def notified(self):
        return statuses(self.services.receivers.incidents(merge_copies=True).get("post/pager a", []))

    def fire_in_isolation(self):
        self.write(0)
        for server in self.others:
            server.kill()
        wait_until("the member is isolated", lambda: "x-farad-alone" in self.write(0).headers)
        self.write(1)
        wait_until("the page", self.notified)

    def assert_whole_on_the_new_build(self):
        wait_until("the version has risen", lambda: self.survivor.storage_format() > self.release.storage_format)
        self.assertEqual(self.notified(), [FIRING])
        self.write(0)
        wait_until("the recovery", lambda: RESOLVED in self.notified())
        self.assertEqual(self.notified(), [FIRING, RESOLVED])

        def has_counted_all():
            response = self.others[0].request("GET", f"{API}/tasks/t/count")
            return response.status == 200 and response.json()["series"][0]["values"][0][1] == self.writes

        wait_until(f"{self.writes} points are counted", has_counted_all)

    def test_a_member_of_the_old_build_rejoins_upgraded_members(self):
        self.fire_in_isolation()
        self.start(self.new, self.others)
        self.upgrade([self.survivor])
        self.assert_whole_on_the_new_build()

    def test_an_upgraded_member_rejoins_members_of_the_old_build(self):
        self.upgrade([self.survivor])
        self.fire_in_isolation()
        self.start(self.old, self.others)
        self.upgrade(self.others)
        self.assert_whole_on_the_new_build()

    def test_an_upgraded_member_is_rolled_back_during_its_isolation(self):
        self.upgrade([self.survivor])
        self.fire_in_isolation()
        self.survivor.stop()
        self.start(self.old, self.members)
        self.upgrade(self.members)
        self.assert_whole_on_the_new_build()


if __name__ == "__main__":
    unittest.main()
