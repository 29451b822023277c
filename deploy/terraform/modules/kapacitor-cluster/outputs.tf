output "asg_name" {
  description = "The name of the Auto Scaling Group."
  value       = aws_autoscaling_group.kapacitor.name
}

output "launch_template_id" {
  value = aws_launch_template.kapacitor.id
}

output "security_group_id" {
  description = "The security group of the instances, for the module kapacitor-security-group-rules."
  value       = aws_security_group.kapacitor.id
}

output "iam_role_arn" {
  value = aws_iam_role.kapacitor.arn
}

output "iam_role_id" {
  description = "The role of the instances. Attach further policies to it."
  value       = aws_iam_role.kapacitor.id
}

output "load_balancer_dns_name" {
  description = "The host name of the API. Null without a load balancer."
  value       = one(aws_lb.api[*].dns_name)
}
