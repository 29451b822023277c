"""moto in place of AWS, and Terraform with the real AWS provider against it."""

import json
import os
import shutil
import socket
import sys
import urllib.request
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from . import network
from .processes import run, start, temporary_directory, wait
from .programs import DEPLOY, system_program, tool

REGION = "us-east-1"

# A VPC and a cluster in one configuration. The IDs of the VPC and the list of its subnets are unknown at plan time.
CLUSTER_IN_NEW_VPC = """
variable "ami_id" {}

resource "aws_vpc" "main" {
  cidr_block = "10.1.0.0/16"
}

resource "aws_subnet" "main" {
  vpc_id     = aws_vpc.main.id
  cidr_block = "10.1.1.0/24"
}

module "cluster" {
  source       = "../modules/kapacitor-cluster"
  ami_id       = var.ami_id
  user_data    = "run-kapacitor"
  cluster_size = 3
  vpc_id       = aws_vpc.main.id
  subnet_ids   = split(",", aws_subnet.main.id)
}

module "rules" {
  source                = "../modules/kapacitor-security-group-rules"
  security_group_id     = module.cluster.security_group_id
  http_port_cidr_blocks = [aws_vpc.main.cidr_block]
}

output "cluster" {
  value = module.cluster
}

output "subnet_id" {
  value = aws_subnet.main.id
}
"""


class Aws:
    """An empty AWS account, and a copy of the Terraform modules in `modules`."""

    def __init__(self, stack: ExitStack) -> None:
        moto, provider = tool("moto"), tool("terraform-provider-aws")
        self.terraform_program, self.aws_program = tool("terraform") / "bin/terraform", system_program("aws")
        network.isolate()
        self.root = temporary_directory(stack)
        self.modules = Path(shutil.copytree(DEPLOY / "terraform", self.root / "terraform"))
        with socket.create_server(("127.0.0.1", 0)) as free:
            port = free.getsockname()[1]
        self.url = f"http://127.0.0.1:{port}"
        settings = self.root / "terraformrc"
        settings.write_text(f'provider_installation {{\n  filesystem_mirror {{\n    path = "{provider}/plugins"\n  }}\n}}\n')
        self.environment = {
            "PATH": os.environ["PATH"],
            "HOME": str(self.root),
            "AWS_ACCESS_KEY_ID": "testing",
            "AWS_SECRET_ACCESS_KEY": "testing",
            "AWS_DEFAULT_REGION": REGION,
            "AWS_EC2_METADATA_DISABLED": "true",
            "AWS_ENDPOINT_URL": self.url,
            "CHECKPOINT_DISABLE": "1",
            "TF_CLI_CONFIG_FILE": str(settings),
        }
        log = self.root / "moto.log"
        command = [sys.executable, "-m", "moto.server", "--port", str(port)]
        start(stack, command, log, self.environment | {"PYTHONPATH": str(moto)})
        wait("moto", lambda: urllib.request.urlopen(f"{self.url}/moto-api/", timeout=60).read(), log.read_text)

    def call(self, *arguments: str) -> Any:
        """Runs the AWS CLI as the account's administrator."""
        output = run([self.aws_program, "--endpoint-url", self.url, "--output", "json", *arguments], self.environment)
        return json.loads(output) if output.strip() else None

    def terraform(self, directory: Path, command: str, *arguments: str) -> str:
        return run([self.terraform_program, f"-chdir={directory}", command, "-no-color", *arguments], self.environment)

    def choose_images(self) -> list[str]:
        """Sets the Terraform variable ami_id, and returns all AMIs, beginning with that one."""
        images: list[str] = self.call("ec2", "describe-images", "--owners", "amazon", "--query", "Images[].ImageId")
        self.environment["TF_VAR_ami_id"] = images[0]
        return images

    def apply(self, directory: Path, *arguments: str) -> dict[str, Any]:
        """Returns the outputs."""
        self.terraform(directory, "init")
        self.terraform(directory, "apply", "-auto-approve", "-input=false", *arguments)
        outputs = json.loads((directory / "terraform.tfstate").read_text())["outputs"]
        return {name: output["value"] for name, output in outputs.items()}

    def planned_changes(self, directory: Path, *arguments: str) -> dict[str, list[str]]:
        """The actions that an apply would take, by resource address."""
        self.terraform(directory, "plan", "-input=false", "-out=plan", *arguments)
        changes = json.loads(self.terraform(directory, "show", "-json", "plan"))["resource_changes"]
        return {each["address"]: each["change"]["actions"] for each in changes if each["change"]["actions"] != ["no-op"]}

    def cluster_in_new_vpc(self) -> Path:
        """Writes that configuration, and returns its directory."""
        directory = self.modules / "new-vpc"
        directory.mkdir()
        (directory / "main.tf").write_text(CLUSTER_IN_NEW_VPC)
        return directory

    def group(self, name: str) -> Any:
        return self.call("autoscaling", "describe-auto-scaling-groups", "--auto-scaling-group-names", name,
                         "--query", "AutoScalingGroups[0]")

    def hooks(self, group: str) -> dict[str, Any]:
        hooks = self.call("autoscaling", "describe-lifecycle-hooks", "--auto-scaling-group-name", group)["LifecycleHooks"]
        return {hook["LifecycleHookName"]: hook for hook in hooks}

    def permitted_actions(self, role: str) -> set[str]:
        """The actions in the role's inline policies, without their service prefixes."""
        names = self.call("iam", "list-role-policies", "--role-name", role)["PolicyNames"]
        policies = [self.call("iam", "get-role-policy", "--role-name", role, "--policy-name", name) for name in names]
        statements = [statement for policy in policies for statement in policy["PolicyDocument"]["Statement"]]
        return {action.partition(":")[2] for statement in statements for action in statement["Action"]}
