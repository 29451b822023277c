# SSH in, everything out. The module kapacitor-security-group-rules opens the ports of Kapacitor.

locals {
  ssh_security_group_ids = concat(
    var.allowed_inbound_ssh_security_group_ids,
    [for at in range(coalesce(var.allowed_ssh_security_group_ids_num, length(var.allowed_ssh_security_group_ids))) : var.allowed_ssh_security_group_ids[at]],
  )
}

resource "aws_security_group" "kapacitor" {
  name_prefix = "${var.cluster_name}-"
  description = "Kapacitor servers of ${var.cluster_name}"
  vpc_id      = local.vpc_id
  tags        = local.tags

  lifecycle {
    create_before_destroy = true
  }
}

resource "aws_vpc_security_group_egress_rule" "all" {
  security_group_id = aws_security_group.kapacitor.id
  ip_protocol       = "-1"
  cidr_ipv4         = "0.0.0.0/0"
}

resource "aws_vpc_security_group_ingress_rule" "ssh_from_cidr_blocks" {
  for_each = toset(var.allowed_ssh_cidr_blocks)

  security_group_id = aws_security_group.kapacitor.id
  ip_protocol       = "tcp"
  from_port         = var.ssh_port
  to_port           = var.ssh_port
  cidr_ipv4         = each.value
}

# Counted, because the ids of groups that are yet to be made are not known when Terraform plans.
resource "aws_vpc_security_group_ingress_rule" "ssh_from_security_groups" {
  count = length(local.ssh_security_group_ids)

  security_group_id            = aws_security_group.kapacitor.id
  ip_protocol                  = "tcp"
  from_port                    = var.ssh_port
  to_port                      = var.ssh_port
  referenced_security_group_id = local.ssh_security_group_ids[count.index]
}
