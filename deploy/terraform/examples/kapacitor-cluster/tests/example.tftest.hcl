# terraform init && terraform test

mock_provider "aws" {
  mock_data "aws_caller_identity" {
    defaults = { account_id = "123456789012" }
  }

  mock_data "aws_vpcs" {
    defaults = { ids = ["vpc-default"] }
  }

  # The provider validates the format of this ID.
  mock_resource "aws_launch_template" {
    defaults = { id = "lt-0123456789abcdef0" }
  }
}

run "three_members_with_a_secret" {
  variables {
    ami_id = "ami-abcd1234"
  }

  assert {
    condition     = jsondecode(aws_iam_role_policy.read_secret.policy).Statement[0].Resource == "arn:aws:ssm:us-east-1:123456789012:parameter/kapacitor/shared-secret"
    error_message = "The members may read their secret, and no other."
  }
}
