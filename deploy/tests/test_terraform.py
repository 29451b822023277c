"""The Terraform modules with the real AWS provider: their own tests, and applied to moto."""

import shutil
import unittest
from contextlib import ExitStack

from harness.aws import Aws
from harness.programs import DEPLOY, released_directory


class Terraform(unittest.TestCase):
    def setUp(self) -> None:
        self.aws = Aws(self.enterContext(ExitStack()))

    def test_format_and_module_tests(self) -> None:
        self.aws.terraform(self.aws.modules, "fmt", "-check", "-diff", "-recursive")
        directories = sorted({path.parent.parent for path in self.aws.modules.rglob("*.tftest.hcl")})
        self.assertEqual(len(directories), 3)
        for directory in directories:
            self.aws.terraform(directory, "init")
            self.aws.terraform(directory, "validate")
            self.assertRegex(self.aws.terraform(directory, "test"), r"Success! \d+ passed, 0 failed")

    def test_cluster_in_a_vpc_of_the_same_configuration(self) -> None:
        images, directory = self.aws.choose_images(), self.aws.cluster_in_new_vpc()
        outputs = self.aws.apply(directory)
        name = outputs["cluster"]["asg_name"]
        group = self.aws.group(name)
        self.assertEqual((group["VPCZoneIdentifier"], len(group["Instances"])), (outputs["subnet_id"], 3))
        hook = self.aws.hooks(name)["wait-until-ready"]
        self.assertEqual((hook["LifecycleTransition"], hook["DefaultResult"]), ("autoscaling:EC2_INSTANCE_LAUNCHING", "ABANDON"))

        # A new AMI updates the group in place, which starts an instance refresh. moto cannot run that.
        changes = self.aws.planned_changes(directory, "-refresh=false", "-var", f"ami_id={images[1]}")
        self.assertEqual(changes["module.cluster.aws_launch_template.kapacitor"], ["update"])
        self.assertEqual(changes["module.cluster.aws_autoscaling_group.kapacitor"], ["update"])
        self.assertEqual([address for address, actions in changes.items() if "delete" in actions], [])

        self.aws.terraform(directory, "destroy", "-auto-approve", "-input=false")
        self.assertIsNone(self.aws.group(name))

    def test_example_avoids_the_zone_without_its_instance_type(self) -> None:
        zones = self.aws.call("ec2", "describe-instance-type-offerings", "--location-type", "availability-zone", "--filters",
                              "Name=instance-type,Values=t3.medium", "--query", "InstanceTypeOfferings[].Location")
        subnets = self.aws.call("ec2", "describe-subnets")["Subnets"]
        usable = [subnet["SubnetId"] for subnet in subnets if subnet["AvailabilityZone"] in zones]
        self.assertLess(len(usable), len(subnets), "moto must have a zone without t3.medium")

        self.aws.choose_images()
        name = self.aws.apply(self.aws.modules / "examples/kapacitor-cluster")["asg_name"]
        self.assertCountEqual(self.aws.group(name)["VPCZoneIdentifier"].split(","), usable)

    def test_upgrade_of_the_released_example_replaces_nothing(self) -> None:
        self.aws.choose_images()
        modules = released_directory("deploy/terraform", self.aws.root / "released")
        example = modules / "examples/kapacitor-cluster"
        name = self.aws.apply(example)["asg_name"]
        instances = self.aws.group(name)["Instances"]

        shutil.copytree(DEPLOY / "terraform", modules, dirs_exist_ok=True)
        changes = self.aws.planned_changes(example, "-refresh=false")
        self.assertEqual({address: actions for address, actions in changes.items() if "delete" in actions}, {})
        self.assertNotIn("module.kapacitor_cluster.aws_launch_template.kapacitor", changes)
        self.aws.terraform(example, "apply", "plan")
        self.assertEqual(self.aws.group(name)["Instances"], instances)
        self.assertEqual(self.aws.hooks(name)["wait-until-ready"]["DefaultResult"], "ABANDON")
