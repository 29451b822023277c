# terraform init && terraform test

mock_provider "aws" {
  mock_data "aws_ami" {
    defaults = { root_device_name = "/dev/xvda" }
  }

  mock_data "aws_subnets" {
    defaults = { ids = ["subnet-1", "subnet-2"] }
  }

  mock_data "aws_vpcs" {
    defaults = { ids = ["vpc-default"] }
  }

  # The provider validates the format of this ID.
  mock_resource "aws_launch_template" {
    defaults = { id = "lt-0123456789abcdef0" }
  }
}

variables {
  ami_id    = "ami-abcd1234"
  user_data = <<-EOF
              #!/bin/bash
              sudo systemctl start kapacitor
              EOF
}

run "call_of_the_document" {
  assert {
    condition     = aws_launch_template.kapacitor.image_id == "ami-abcd1234"
    error_message = "The AMI is not the one that was asked for."
  }

  assert {
    condition     = base64decode(aws_launch_template.kapacitor.user_data) == "#!/bin/bash\nsudo systemctl start kapacitor\n"
    error_message = "The user data must reach the instances as it is."
  }

  assert {
    condition     = aws_autoscaling_group.kapacitor.desired_capacity == 1
    error_message = "Servers that know nothing of each other must not be several."
  }

  assert {
    condition     = aws_launch_template.kapacitor.key_name == null && length(aws_vpc_security_group_ingress_rule.ssh_from_cidr_blocks) == 0
    error_message = "Nobody may connect by SSH unless asked for."
  }

  assert {
    condition     = length(aws_autoscaling_group.kapacitor.vpc_zone_identifier) == 2
    error_message = "The default is all subnets of the default VPC."
  }

  assert {
    condition     = alltrue([for device in aws_launch_template.kapacitor.block_device_mappings : device.ebs[0].encrypted == "true"])
    error_message = "The volumes must be encrypted."
  }

  assert {
    condition = toset(jsondecode(aws_iam_role_policy.find_members.policy).Statement[0].Action) == toset([
      "ec2:DescribeInstances", "ec2:DescribeTags", "autoscaling:DescribeAutoScalingGroups",
    ])
    error_message = "Finding members needs these three permissions, and no other."
  }

  assert {
    condition     = output.security_group_id != null && output.iam_role_arn != null && output.iam_role_id != null && output.asg_name != null
    error_message = "An output of the document is missing."
  }
}

run "all_inputs_of_the_document" {
  variables {
    cluster_size                           = 3
    user_data                              = "run-kapacitor"
    vpc_id                                 = "vpc-1"
    subnet_ids                             = ["subnet-3"]
    tenancy                                = "dedicated"
    ssh_key_name                           = "ops"
    allowed_ssh_cidr_blocks                = ["10.0.0.0/8", "192.168.0.0/16"]
    allowed_inbound_ssh_security_group_ids = ["sg-1"]
    tags                                   = { team = "ops" }
  }

  assert {
    condition     = aws_launch_template.kapacitor.placement[0].tenancy == "dedicated" && aws_launch_template.kapacitor.key_name == "ops"
    error_message = "tenancy and ssh_key_name must reach the instances."
  }

  assert {
    condition     = aws_autoscaling_group.kapacitor.vpc_zone_identifier == toset(["subnet-3"])
    error_message = "The instances must use the subnets that were given."
  }

  assert {
    condition     = [for rule in aws_vpc_security_group_ingress_rule.ssh_from_cidr_blocks : rule.cidr_ipv4] == ["10.0.0.0/8", "192.168.0.0/16"]
    error_message = "The CIDR blocks may connect by SSH."
  }

  assert {
    condition     = aws_vpc_security_group_ingress_rule.ssh_from_security_groups[0].referenced_security_group_id == "sg-1"
    error_message = "The security groups may connect by SSH."
  }

  assert {
    condition = (aws_autoscaling_group.kapacitor.instance_refresh[0].preferences[0].min_healthy_percentage == 100
    && aws_autoscaling_group.kapacitor.instance_refresh[0].preferences[0].max_healthy_percentage == 134)
    error_message = "Instances of a cluster are replaced one at a time, the new one first."
  }

  assert {
    condition     = toset([for tag in aws_autoscaling_group.kapacitor.tag : "${tag.key}=${tag.value}"]) == toset(["Name=kapacitor", "team=ops"])
    error_message = "The instances have the tags."
  }
}

run "waits_for_readiness" {
  assert {
    condition     = aws_autoscaling_lifecycle_hook.wait_until_ready[0].lifecycle_transition == "autoscaling:EC2_INSTANCE_LAUNCHING"
    error_message = "A new instance must wait before it enters service."
  }

  assert {
    condition     = aws_autoscaling_lifecycle_hook.wait_until_ready[0].default_result == "CONTINUE"
    error_message = "A single server without run-kapacitor cannot report readiness, and must still enter service."
  }

  assert {
    condition     = jsondecode(aws_iam_role_policy.report_readiness.policy).Statement[0].Resource == aws_autoscaling_group.kapacitor.arn
    error_message = "Instances may report to their own group only."
  }
}

run "requires_readiness" {
  variables {
    user_data = "/opt/kapacitor/bin/run-kapacitor"
  }

  assert {
    condition     = aws_autoscaling_lifecycle_hook.wait_until_ready[0].default_result == "ABANDON"
    error_message = "An instance that does not report must not enter service."
  }
}

run "cluster_that_may_not_report" {
  command = plan

  variables {
    cluster_size = 3
  }

  expect_failures = [aws_autoscaling_lifecycle_hook.wait_until_ready]
}

run "cluster_that_reports_from_another_script" {
  variables {
    cluster_size      = 3
    require_readiness = true
  }

  assert {
    condition     = aws_autoscaling_lifecycle_hook.wait_until_ready[0].default_result == "ABANDON"
    error_message = "The variable must override what the user data suggests."
  }
}

run "without_the_safeguards" {
  command = plan

  variables {
    user_data         = "run-kapacitor"
    require_readiness = false
    filter_zones      = false
    health_check_type = "ELB"
    load_balancer     = { allowed_cidr_blocks = ["10.0.0.0/8"], prefer_quorum = false }
  }

  assert {
    condition     = aws_autoscaling_lifecycle_hook.wait_until_ready[0].default_result == "CONTINUE"
    error_message = "An instance that does not report must enter service."
  }

  assert {
    condition     = length(data.aws_ec2_instance_type_offerings.zones) == 0
    error_message = "Terraform must not need the permission for the lookup."
  }

  assert {
    condition     = aws_lb_target_group.api[0].health_check[0].path == "/ready"
    error_message = "The load balancer must use every ready member."
  }
}

run "does_not_wait" {
  variables {
    readiness_timeout = 0
  }

  assert {
    condition     = length(aws_autoscaling_lifecycle_hook.wait_until_ready) == 0
    error_message = "A timeout of 0 removes the hook."
  }
}

run "wrong_inputs" {
  command = plan

  variables {
    cluster_size = 0
    tenancy      = "dedicate"
    cluster_name = "my cluster"

    readiness_timeout = 30
  }

  expect_failures = [var.cluster_size, var.tenancy, var.cluster_name, var.readiness_timeout]
}

run "zone_without_the_instance_type" {
  command = plan

  variables {
    load_balancer = { allowed_cidr_blocks = ["10.0.0.0/8"] }
  }

  override_data {
    target = data.aws_subnets.with_instance_type[0]
    values = { ids = ["subnet-2"] }
  }

  assert {
    condition     = aws_autoscaling_group.kapacitor.vpc_zone_identifier == toset(["subnet-2"])
    error_message = "Instances must launch only in zones that offer their type."
  }

  assert {
    condition     = aws_lb.api[0].subnets == toset(["subnet-1", "subnet-2"])
    error_message = "The load balancer must keep all subnets, or an existing one could be replaced."
  }
}

run "load_balancer_prefers_quorum" {
  command = plan

  variables {
    load_balancer = { allowed_cidr_blocks = ["10.0.0.0/8"] }
  }

  assert {
    condition     = aws_lb_target_group.api[0].health_check[0].path == "/ready?quorum=true"
    error_message = "The load balancer must avoid members without quorum."
  }
}

run "lack_of_quorum_replaces_no_instance" {
  command = plan

  variables {
    load_balancer     = { allowed_cidr_blocks = ["10.0.0.0/8"] }
    health_check_type = "ELB"
  }

  expect_failures = [aws_lb_target_group.api]
}

run "load_balancer_and_volumes" {
  command = plan

  variables {
    load_balancer                  = { allowed_cidr_blocks = ["10.0.0.0/8"] }
    target_group_arns              = ["arn:aws:elasticloadbalancing:us-east-1:123456789012:targetgroup/own/0123456789abcdef"]
    associate_public_ip_address    = false
    spot_price                     = "0.05"
    termination_policies           = "OldestInstance, Default"
    allowed_ssh_security_group_ids = ["sg-1"]
    ebs_block_devices              = [{ device_name = "/dev/xvdh", volume_size = 300 }]
  }

  assert {
    condition     = aws_lb.api[0].internal
    error_message = "The load balancer must be internal."
  }

  assert {
    condition     = length(aws_autoscaling_attachment.target_groups) == 2
    error_message = "Both target groups must get the instances."
  }

  assert {
    condition     = length(aws_launch_template.kapacitor.block_device_mappings) == 2 && length(aws_launch_template.kapacitor.network_interfaces) == 1
    error_message = "The volume and the choice of address must reach the instances."
  }

  assert {
    condition     = join("|", aws_autoscaling_group.kapacitor.termination_policies) == "OldestInstance|Default" && length(aws_vpc_security_group_ingress_rule.ssh_from_security_groups) == 1
    error_message = "The variables of the original module must take effect."
  }
}
