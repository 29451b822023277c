variable "ami_id" {
  description = "The AMI that kapacitor.pkr.hcl made."
  type        = string
}

variable "region" {
  type    = string
  default = "us-east-1"
}

variable "cluster_name" {
  type    = string
  default = "kapacitor"
}

variable "client_cidr_blocks" {
  description = "Who may use the API: your own networks."
  type        = list(string)
  default     = []
}

variable "filter_zones" {
  description = "Launch only in zones that offer the instance type. See the module's variable."
  type        = bool
  default     = true
}

variable "require_readiness" {
  description = "Terminate new instances that never report readiness. See the module's variable."
  type        = bool
  default     = true
}

variable "secret_parameter" {
  description = "The SSM parameter that holds the secret of the members, a SecureString."
  type        = string
  default     = "/kapacitor/shared-secret"

  validation {
    condition     = startswith(var.secret_parameter, "/")
    error_message = "The secret_parameter must begin with a slash."
  }
}
