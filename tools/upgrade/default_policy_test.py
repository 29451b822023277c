"""Points without a retention policy keep reaching their tasks while the members' configuration loses its default policy."""

import tempfile
import unittest
from pathlib import Path

from releases import build, releases
from servers import API, current_binaries, deployment, wait_until, wait_until_healthy

SCRIPT = "dbrp \"telegraf\".\"autogen\"\nstream|from().groupBy('host')|cumulativeSum('v')|httpOut('sums')"
HOSTS = 20


class DefaultPolicy(unittest.TestCase):
    def test_no_point_is_lost_in_a_rolling_upgrade(self):
        root = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="farad-default-policy-")))
        members = self.enterContext(deployment(root, "127.77.47", 3, {}))
        for server in members:
            server.start(build(releases()[-1]), KAPACITOR_DEFAULT_RETENTION_POLICY="autogen")
        wait_until_healthy(members)
        members[0].call("POST", "/tasks", {"id": "t", "script": SCRIPT, "status": "enabled"})

        def sums():
            response = members[0].request("GET", f"{API}/tasks/t/sums")
            series = response.json()["series"] if response.status == 200 else None
            return [row["values"][0][1] for row in series or []]

        for writes, server in enumerate(members, 1):
            server.stop()
            server.start(current_binaries())
            wait_until_healthy(members)
            server.call("POST", "/cluster/leader", {"group": "all", "to": members[-1].address})
            server.call("POST", "/write?db=telegraf", "\n".join(f"m,host=h{host} v=1" for host in range(HOSTS)))
            wait_until(f"every host has {writes} points", lambda writes=writes: sums() == [writes] * HOSTS)


if __name__ == "__main__":
    unittest.main()
