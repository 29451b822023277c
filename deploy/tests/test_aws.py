"""run-kapacitor with the stock AWS CLI, in a group that the Terraform module created in moto."""

import signal
import unittest
from collections.abc import Callable
from contextlib import ExitStack

from harness import network
from harness.aws import REGION, Aws
from harness.instances import LIFECYCLE_ACTIONS, Gateway
from harness.machine import LICENSE, Machine, program, wait_for_cluster
from harness.processes import run, wait

PASSWORD = "p@ss:/#%41 'w\"\\ö"


class Group(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.aws = Aws(cls.enterClassContext(ExitStack()))
        cls.aws.choose_images()
        outputs = cls.aws.apply(cls.aws.cluster_in_new_vpc())["cluster"]
        cls.group, cls.role = outputs["asg_name"], outputs["iam_role_id"]
        network.ip("route replace local 10.1.0.0/16 dev lo")

    def setUp(self) -> None:
        self.stack = self.enterContext(ExitStack())
        self.gateway = Gateway(self.stack, self.aws, self.group, self.role)

    def instances(self) -> list[Machine]:
        """A machine for each running instance, ordered by ID."""
        rows = self.aws.call("ec2", "describe-instances", "--filters", "Name=instance-state-name,Values=running",
                             "--query", "Reservations[].Instances[].[InstanceId, PrivateIpAddress]")
        machines = []
        for instance, address in sorted(rows):
            machines.append(Machine(self.stack, address=address))
            machines[-1].make_instance(self.gateway, instance)
        return machines

    def test_other_actions_are_refused(self) -> None:
        machine = self.instances()[0]
        command = [machine.bin / "aws", "--region", REGION, "ec2", "terminate-instances", "--instance-ids", machine.instance]
        self.assertIn("UnauthorizedOperation", run(command, machine.environment, fails=True))

    def test_gives_up_with_a_reason(self) -> None:
        machine, booting, terminated = self.instances()
        self.gateway.overrides[booting.instance] = {"name": "pending", "privateIpAddress": ""}
        self.gateway.overrides[terminated.instance] = {"name": "terminated"}
        machine.has_systemd(joined=False)
        found = machine.run("--asg-name", self.group, "--region", REGION, "--timeout", "0", *LICENSE)
        self.assertEqual(found.returncode, 1)
        self.assertIn("gave up after 0 s: 1 of 3 instances are running", found.stderr)
        found = machine.run("--asg-name", "'; reboot", "--region", REGION, "--timeout", "0", *LICENSE)
        self.assertEqual(found.returncode, 1)
        self.assertIn(f"there is no Auto Scaling Group '; reboot in {REGION}", found.stderr)

    def test_one_cluster_whose_members_are_the_instances(self) -> None:
        one, two, three = machines = self.instances()
        # The rally point does not have the smallest name.
        for machine, second in (one, 2), (two, 2), (three, 1):
            self.gateway.overrides[machine.instance]["launchTime"] = f"2024-05-01T10:00:0{second}.000Z"
            machine.boot("--asg-name", self.group, "--region", REGION)
        cluster = wait_for_cluster(machines)
        self.assertIn("this is the rally point", three.log())

        # The rally point dies, and the group replaces it.
        three.stop()
        self.aws.call("ec2", "terminate-instances", "--instance-ids", three.instance)
        [four] = [machine for machine in self.instances() if machine.instance not in (one.instance, two.instance)]
        four.boot()
        self.assertEqual(wait_for_cluster([one, two, four], one.maintain), cluster)

        # An instance is about to be terminated.
        self.gateway.terminating.add(two.instance)
        self.assertEqual(wait_for_cluster([one, four], two.maintain), cluster)

        # A stopped server continues with its data.
        one.stop(signal.SIGTERM)
        one.boot("--asg-name", self.group, "--region", REGION)
        self.assertEqual(wait_for_cluster([one, four]), cluster)

        # A group of one is replaced: the last member receives everything.
        self.gateway.terminating.add(one.instance)
        self.assertEqual(wait_for_cluster([four], one.maintain), cluster)
        self.assertEqual(set(self.gateway.actions), {"DescribeTags", "DescribeAutoScalingGroups", "DescribeInstances"})

    def form_cluster(self, configure: Callable[[Machine], None]) -> list[Machine]:
        """The first machine is the rally point, also after others are replaced."""
        machines = self.instances()
        self.gateway.overrides[machines[0].instance]["launchTime"] = "2024-05-01T10:00:00.000Z"
        for machine in machines:
            configure(machine)
            machine.boot("--asg-name", self.group, "--region", REGION)
        wait("success", lambda: all("this server belongs to the cluster:" in machine.log() for machine in machines),
             lambda: "\n".join(machine.log() for machine in machines))
        return machines

    def replace(self, machine: Machine) -> Machine:
        """Returns the new instance, which waits in the launch hook."""
        before = {each.instance for each in self.instances()}
        machine.stop()
        self.aws.call("ec2", "terminate-instances", "--instance-ids", machine.instance)
        [new] = [each for each in self.instances() if each.instance not in before]
        self.gateway.hold(new.instance)
        return new

    def check_life_cycle(self, configure_old: Callable[[Machine], None], configure_new: Callable[[Machine], None]) -> None:
        one, two, three = machines = self.form_cluster(configure_old)
        cluster = wait_for_cluster(machines)

        four = self.replace(three)
        configure_new(four)
        four.boot()
        self.assertEqual(wait_for_cluster([one, two, four], one.maintain), cluster)
        wait("readiness", lambda: "not ready" not in four.maintain(), four.log)
        self.assertFalse(self.gateway.is_held(four.instance))

        self.gateway.terminating.add(one.instance)
        self.assertIn("Removed member", one.maintain() + one.log().partition("it leaves the cluster")[2])
        self.assertEqual(wait_for_cluster([two, four]), cluster)

    def test_life_cycle_with_authentication(self) -> None:
        def configure(machine: Machine) -> None:
            machine.require_password(PASSWORD)

        self.check_life_cycle(configure, configure)

    def test_life_cycle_with_https(self) -> None:
        self.check_life_cycle(Machine.enable_https, Machine.enable_https)

    def test_rollout_that_enables_both(self) -> None:
        def configure(machine: Machine) -> None:
            machine.require_password(PASSWORD)
            machine.enable_https()

        self.check_life_cycle(lambda _: None, configure)

    def test_changed_password(self) -> None:
        machine = self.instances()[0]
        machine.require_password("initial")
        arguments = "--peers", machine.address, "--expect", "1", "--hostname", machine.address
        machine.boot(*arguments)
        wait("success", lambda: "this server belongs to the cluster:" in machine.log(), machine.log)
        run(machine.ctl("user", "set", "-password", "admin"), input=PASSWORD)
        machine.password = PASSWORD
        self.gateway.hold(machine.instance)
        self.assertIn("authorization failed", machine.maintain(status=1))
        self.assertTrue(self.gateway.is_held(machine.instance))

        program(machine.bin / "systemctl", "echo running\n")
        again = machine.run(*arguments, *LICENSE, KAPACITOR_URL=machine.url())
        self.assertEqual(again.returncode, 0, again.stderr)
        self.assertEqual((machine.root / "kapacitor.conf.credentials").stat().st_mode & 0o777, 0o600)
        wait("readiness", lambda: "this member is ready" in machine.maintain(), machine.log)

    def test_instance_without_a_server_abandons_its_launch(self) -> None:
        machine = self.instances()[0]
        self.gateway.overrides[machine.instance]["launchTime"] = "2024-05-01T10:00:00.000Z"
        program(machine.bin / "systemctl", "echo running\n")
        program(machine.bin / "journalctl", "echo the last words of the server\n")
        self.assertEqual(machine.run("--timeout", "0", *LICENSE).returncode, 1)
        self.assertNotIn("CompleteLifecycleAction", self.gateway.actions, "an instance in service stays")

        self.gateway.hold(machine.instance)
        found = machine.run("--timeout", "0", *LICENSE)
        self.assertEqual((found.returncode, self.gateway.abandoned), (1, {machine.instance}), found.stderr)
        self.assertIn("Connection refused", found.stderr)
        self.assertIn("the last words of the server", found.stderr)

    def test_replacement_whose_server_keeps_exiting_powers_off_without_a_hook(self) -> None:
        member, new, _ = self.instances()
        systemctl = f'case $1 in show) echo 3 ;; poweroff) touch {new.root}/off ;; *) echo running ;; esac\n'
        program(new.bin / "systemctl", systemctl)
        program(new.bin / "journalctl", "")
        self.gateway.overrides[new.instance]["launchTime"] = "2024-05-01T10:00:00.000Z"
        self.assertEqual(new.run("--timeout", "0", *LICENSE).returncode, 1)
        self.assertFalse((new.root / "off").exists(), "without a cluster there is nothing to protect")

        member.boot("--peers", member.address, "--expect", "1", "--hostname", member.address)
        wait("success", lambda: "this server belongs to the cluster:" in member.log(), member.log)
        found = new.run(*LICENSE)
        self.assertEqual((found.returncode, (new.root / "off").exists()), (1, True), found.stderr)

    def test_instance_enters_service_when_its_member_is_ready(self) -> None:
        machines = self.instances()
        first, peers = machines[0], ",".join(machine.address for machine in machines)
        self.gateway.hold(first.instance)
        # With --peers nothing runs --maintain in the background, and the member waits for the others.
        first.boot("--peers", peers, "--hostname", first.address)
        wait("server", first.status, first.log)
        self.assertIn("this member is not ready", first.maintain())
        self.assertEqual(self.gateway.actions[-1], "RecordLifecycleActionHeartbeat")
        self.assertTrue(self.gateway.is_held(first.instance))

        for machine in machines[1:]:
            machine.boot("--peers", peers, "--hostname", machine.address)
        wait_for_cluster(machines)

        # A role without the permissions causes a warning, and the rest of the maintenance still runs.
        permitted, self.gateway.permitted = self.gateway.permitted, self.gateway.permitted - set(LIFECYCLE_ACTIONS)
        self.gateway.terminating.add(machines[2].instance)
        self.gateway.hold(machines[2].instance)
        self.assertIn("cannot report readiness", machines[2].maintain())
        wait_for_cluster(machines[:2])
        self.gateway.permitted = permitted

        wait("readiness", lambda: "this member is ready" in first.maintain(), first.log)
        self.assertFalse(self.gateway.is_held(first.instance))

        # Once the instance is known to be in service, maintenance makes no further API calls.
        first.maintain()
        program(first.bin / "aws", "exit 1\n")
        self.assertEqual(first.maintain(), "")
