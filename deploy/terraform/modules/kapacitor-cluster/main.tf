# An Auto Scaling Group of Kapacitor servers. docs/manual/deploy/aws.md says how to use it.

terraform {
  required_version = ">= 1.3"

  required_providers {
    aws = {
      source  = "hashicorp/aws"
      version = ">= 5.40"
    }
  }
}

# These lookups have no count, because vpc_id and subnet_ids may be unknown at plan time.
data "aws_vpcs" "default" {
  filter {
    name   = "is-default"
    values = ["true"]
  }

  lifecycle {
    postcondition {
      condition     = var.vpc_id != null || length(self.ids) == 1
      error_message = "This region has no default VPC: set vpc_id."
    }
  }
}

data "aws_subnets" "all" {
  filter {
    name   = "vpc-id"
    values = [local.vpc_id]
  }
}

# A launch fails in a zone that lacks the instance type. For example, one zone of us-east-1 has no t3 instances.
# Terraform prints the next line, with its comment, if the lookup is refused.
data "aws_ec2_instance_type_offerings" "zones" { # Without the permission, set filter_zones = false.
  count = var.filter_zones ? 1 : 0

  location_type = "availability-zone"

  filter {
    name   = "instance-type"
    values = [var.instance_type]
  }
}

data "aws_subnets" "with_instance_type" {
  count = var.filter_zones ? 1 : 0

  filter {
    name   = "vpc-id"
    values = [local.vpc_id]
  }

  # A filter needs at least one value.
  filter {
    name   = "availability-zone"
    values = coalescelist(data.aws_ec2_instance_type_offerings.zones[0].locations, ["none"])
  }
}

data "aws_ami" "kapacitor" {
  filter {
    name   = "image-id"
    values = [var.ami_id]
  }
}

locals {
  vpc_id     = var.vpc_id == null ? one(data.aws_vpcs.default.ids) : var.vpc_id
  subnet_ids = var.subnet_ids == null ? data.aws_subnets.all.ids : var.subnet_ids
  tags       = merge(var.tags, { Name = var.cluster_name })

  # Only the instances avoid those zones, because removing a subnet from the load balancer can replace it. If no zone lists
  # the type, AWS decides at the launch.
  offering_subnet_ids = flatten(data.aws_subnets.with_instance_type[*].ids)
  narrows_subnets     = var.subnet_ids == null && length(local.offering_subnet_ids) > 0
  instance_subnet_ids = local.narrows_subnets ? local.offering_subnet_ids : local.subnet_ids

  # Only run-kapacitor reports readiness.
  calls_run_kapacitor = length(regexall("run-kapacitor", var.user_data)) > 0
  require_readiness   = var.require_readiness == null ? local.calls_run_kapacitor : var.require_readiness
}

resource "aws_launch_template" "kapacitor" {
  name_prefix            = "${var.cluster_name}-"
  image_id               = var.ami_id
  instance_type          = var.instance_type
  key_name               = var.ssh_key_name == "" ? null : var.ssh_key_name
  user_data              = base64encode(var.user_data)
  vpc_security_group_ids = var.associate_public_ip_address == null ? [aws_security_group.kapacitor.id] : null
  ebs_optimized          = var.root_volume_ebs_optimized
  update_default_version = true

  dynamic "network_interfaces" {
    for_each = var.associate_public_ip_address[*]

    content {
      associate_public_ip_address = network_interfaces.value
      security_groups             = [aws_security_group.kapacitor.id]
    }
  }

  dynamic "instance_market_options" {
    for_each = var.spot_price[*]

    content {
      market_type = "spot"

      spot_options {
        max_price = instance_market_options.value
      }
    }
  }

  iam_instance_profile {
    name = aws_iam_instance_profile.kapacitor.name
  }

  placement {
    tenancy = var.tenancy
  }

  # Version 2 of the metadata service only.
  metadata_options {
    http_tokens = "required"
  }

  block_device_mappings {
    device_name = data.aws_ami.kapacitor.root_device_name

    ebs {
      volume_type           = var.root_volume_type
      volume_size           = var.root_volume_size
      iops                  = var.root_volume_iops
      delete_on_termination = var.root_volume_delete_on_termination
      encrypted             = true
      kms_key_id            = var.kms_key_arn
    }
  }

  dynamic "block_device_mappings" {
    for_each = var.ebs_block_devices
    iterator = device

    content {
      device_name = device.value.device_name

      ebs {
        volume_type           = device.value.volume_type
        volume_size           = device.value.volume_size
        iops                  = device.value.iops
        snapshot_id           = device.value.snapshot_id
        delete_on_termination = device.value.delete_on_termination
        encrypted             = device.value.encrypted
        kms_key_id            = device.value.encrypted ? var.kms_key_arn : null
      }
    }
  }

  tag_specifications {
    resource_type = "volume"
    tags          = local.tags
  }
}

resource "aws_autoscaling_group" "kapacitor" {
  name_prefix               = "${var.cluster_name}-"
  min_size                  = var.cluster_size
  max_size                  = var.cluster_size + 1 # Room for the new instance when one is replaced.
  desired_capacity          = var.cluster_size
  vpc_zone_identifier       = local.instance_subnet_ids
  health_check_type         = var.health_check_type
  health_check_grace_period = var.health_check_grace_period
  wait_for_capacity_timeout = var.wait_for_capacity_timeout
  termination_policies      = var.termination_policies == null ? null : regexall("[^, ]+", var.termination_policies)

  launch_template {
    id      = aws_launch_template.kapacitor.id
    version = aws_launch_template.kapacitor.latest_version
  }

  # A change of the launch template replaces one instance after the other. The new one joins before the old one leaves.
  instance_refresh {
    strategy = "Rolling"

    preferences {
      min_healthy_percentage = 100
      max_healthy_percentage = 100 + ceil(100 / var.cluster_size)
      instance_warmup        = var.replacement_interval
    }
  }

  # Time for a member to hand over its data before its instance is terminated. run-kapacitor notices by itself.
  initial_lifecycle_hook {
    name                 = "leave-cluster"
    lifecycle_transition = "autoscaling:EC2_INSTANCE_TERMINATING"
    heartbeat_timeout    = 300
    default_result       = "CONTINUE"
  }

  dynamic "tag" {
    for_each = local.tags

    content {
      key                 = tag.key
      value               = tag.value
      propagate_at_launch = true
    }
  }
}

# Keeps a new instance out of service, and so holds up an instance refresh, until its member has its replicas.
# run-kapacitor completes it by name. As an initial_lifecycle_hook, any change to it would replace the whole group.
resource "aws_autoscaling_lifecycle_hook" "wait_until_ready" {
  count = var.readiness_timeout == 0 ? 0 : 1

  name                   = "wait-until-ready"
  autoscaling_group_name = aws_autoscaling_group.kapacitor.name
  lifecycle_transition   = "autoscaling:EC2_INSTANCE_LAUNCHING"
  heartbeat_timeout      = var.readiness_timeout
  default_result         = local.require_readiness ? "ABANDON" : "CONTINUE"

  depends_on = [aws_iam_role_policy.report_readiness]

  lifecycle {
    precondition {
      condition     = var.cluster_size == 1 || var.require_readiness != null || local.calls_run_kapacitor
      error_message = "The user_data does not mention run-kapacitor, which reports readiness. Set require_readiness = true if another script calls it, and false otherwise."
    }
  }
}
