# Three Kapacitor servers that act as one. docs/manual/deploy/aws.md walks through it.
#
#   terraform init
#   terraform apply -var ami_id=ami-... -var 'client_cidr_blocks=["10.0.0.0/16"]'

terraform {
  required_version = ">= 1.3"

  required_providers {
    aws = {
      source  = "hashicorp/aws"
      version = ">= 5.40"
    }
  }
}

provider "aws" {
  region = var.region
}

module "kapacitor_cluster" {
  source = "../../modules/kapacitor-cluster"

  ami_id       = var.ami_id
  cluster_name = var.cluster_name
  cluster_size = 3

  filter_zones      = var.filter_zones
  require_readiness = var.require_readiness

  user_data = templatefile("${path.module}/user-data.sh", {
    region           = var.region
    secret_parameter = var.secret_parameter
  })
}

module "security_group_rules" {
  source = "../../modules/kapacitor-security-group-rules"

  security_group_id     = module.kapacitor_cluster.security_group_id
  http_port_cidr_blocks = var.client_cidr_blocks
}

data "aws_caller_identity" "current" {}

# The members read the secret that they share when they boot.
resource "aws_iam_role_policy" "read_secret" {
  name = "read-secret"
  role = module.kapacitor_cluster.iam_role_id

  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect   = "Allow"
      Action   = "ssm:GetParameter"
      Resource = "arn:aws:ssm:${var.region}:${data.aws_caller_identity.current.account_id}:parameter${var.secret_parameter}"
    }]
  })
}

output "asg_name" {
  value = module.kapacitor_cluster.asg_name
}
