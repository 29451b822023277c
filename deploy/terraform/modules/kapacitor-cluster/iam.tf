# The permissions that run-kapacitor needs. Attach further policies to the output iam_role_id.

resource "aws_iam_role" "kapacitor" {
  name_prefix = "${var.cluster_name}-"
  tags        = local.tags

  assume_role_policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Action    = "sts:AssumeRole"
      Principal = { Service = "ec2.amazonaws.com" }
    }]
  })
}

resource "aws_iam_role_policy" "find_members" {
  name = "find-members"
  role = aws_iam_role.kapacitor.id

  # These actions know no narrower resource.
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect   = "Allow"
      Resource = "*"
      Action = [
        "ec2:DescribeInstances",
        "ec2:DescribeTags",
        "autoscaling:DescribeAutoScalingGroups",
      ]
    }]
  })
}

resource "aws_iam_role_policy" "report_readiness" {
  name = "report-readiness"
  role = aws_iam_role.kapacitor.id

  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect   = "Allow"
      Resource = aws_autoscaling_group.kapacitor.arn
      Action = [
        "autoscaling:CompleteLifecycleAction",
        "autoscaling:RecordLifecycleActionHeartbeat",
      ]
    }]
  })
}

resource "aws_iam_instance_profile" "kapacitor" {
  name_prefix = "${var.cluster_name}-"
  path        = var.instance_profile_path
  role        = aws_iam_role.kapacitor.name
}
