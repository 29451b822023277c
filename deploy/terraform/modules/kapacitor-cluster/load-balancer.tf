# One address for the API, which outlasts the instances.

locals {
  load_balancers = var.load_balancer == null ? 0 : 1
}

resource "aws_security_group" "load_balancer" {
  count = local.load_balancers

  name_prefix = "${var.cluster_name}-lb-"
  description = "Load balancer of ${var.cluster_name}"
  vpc_id      = local.vpc_id
  tags        = local.tags
}

resource "aws_vpc_security_group_ingress_rule" "clients" {
  for_each = toset(var.load_balancer == null ? [] : var.load_balancer.allowed_cidr_blocks)

  security_group_id = aws_security_group.load_balancer[0].id
  ip_protocol       = "tcp"
  from_port         = var.load_balancer.port
  to_port           = var.load_balancer.port
  cidr_ipv4         = each.value
}

resource "aws_vpc_security_group_egress_rule" "to_members" {
  count = local.load_balancers

  security_group_id            = aws_security_group.load_balancer[0].id
  ip_protocol                  = "tcp"
  from_port                    = var.load_balancer.port
  to_port                      = var.load_balancer.port
  referenced_security_group_id = aws_security_group.kapacitor.id
}

resource "aws_vpc_security_group_ingress_rule" "from_load_balancer" {
  count = local.load_balancers

  security_group_id            = aws_security_group.kapacitor.id
  ip_protocol                  = "tcp"
  from_port                    = var.load_balancer.port
  to_port                      = var.load_balancer.port
  referenced_security_group_id = aws_security_group.load_balancer[0].id
}

resource "aws_lb" "api" {
  count = local.load_balancers

  name_prefix                      = "farad-"
  internal                         = true
  load_balancer_type               = "network"
  enable_cross_zone_load_balancing = true
  subnets                          = coalesce(var.load_balancer.subnet_ids, local.subnet_ids)
  security_groups                  = [aws_security_group.load_balancer[0].id]
  tags                             = local.tags
}

resource "aws_lb_target_group" "api" {
  count = local.load_balancers

  name_prefix            = "farad-"
  port                   = var.load_balancer.port
  protocol               = "TCP"
  vpc_id                 = local.vpc_id
  deregistration_delay   = 30
  connection_termination = true
  tags                   = local.tags

  health_check {
    protocol            = var.load_balancer.https ? "HTTPS" : "HTTP"
    path                = var.load_balancer.prefer_quorum ? "/ready?quorum=true" : "/ready"
    interval            = 5
    timeout             = 4
    healthy_threshold   = 2
    unhealthy_threshold = 2
  }

  lifecycle {
    create_before_destroy = true

    precondition {
      condition     = !var.load_balancer.prefer_quorum || length(regexall("ELB", var.health_check_type)) == 0
      error_message = "With prefer_quorum, the health_check_type \"ELB\" would replace the last survivor and discard its data. Set health_check_type = \"EC2\", or prefer_quorum = false in load_balancer."
    }
  }
}

resource "aws_lb_listener" "api" {
  count = local.load_balancers

  load_balancer_arn = aws_lb.api[0].arn
  port              = var.load_balancer.port
  protocol          = "TCP"

  default_action {
    type             = "forward"
    target_group_arn = aws_lb_target_group.api[0].arn
  }
}

# The group's own target_group_arns would detach those that were attached outside of this module.
resource "aws_autoscaling_attachment" "target_groups" {
  count = local.load_balancers + length(var.target_group_arns)

  autoscaling_group_name = aws_autoscaling_group.kapacitor.name
  lb_target_group_arn    = concat(aws_lb_target_group.api[*].arn, var.target_group_arns)[count.index]
}
