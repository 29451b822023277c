variable "ami_id" {
  description = "The ID of the AMI to run, with Kapacitor installed by the module install-kapacitor."
  type        = string
}

variable "user_data" {
  description = "A script that each server runs when it boots first. run-kapacitor belongs here."
  type        = string
}

variable "cluster_name" {
  description = "The name of the cluster. It begins the names of all resources, and is the instances' Name tag."
  type        = string
  default     = "kapacitor"

  validation {
    condition     = can(regex("^[A-Za-z0-9-]{1,32}$", var.cluster_name))
    error_message = "The cluster_name must have 1 to 32 letters, digits and dashes."
  }
}

variable "cluster_size" {
  description = "The number of servers. 3 survive the loss of one, 5 the loss of two. 2 are less safe than one."
  type        = number
  default     = 1

  validation {
    condition     = var.cluster_size >= 1 && var.cluster_size == floor(var.cluster_size)
    error_message = "The cluster_size must be a whole number from 1 on."
  }
}

variable "instance_type" {
  description = "The type of the instances. It must fit the architecture of the AMI."
  type        = string
  default     = "t3.medium"
}

variable "vpc_id" {
  description = "The VPC to run in. Default: the default VPC."
  type        = string
  default     = null
}

variable "subnet_ids" {
  description = "The subnets to run in, preferably in several availability zones. Default: all that exist in the VPC."
  type        = list(string)
  default     = null
}

variable "tenancy" {
  description = "\"dedicated\" for dedicated instances."
  type        = string
  default     = "default"

  validation {
    condition     = contains(["default", "dedicated", "host"], var.tenancy)
    error_message = "The tenancy must be \"default\", \"dedicated\" or \"host\"."
  }
}

variable "ssh_key_name" {
  description = "The EC2 Key Pair for SSH. Empty: none."
  type        = string
  default     = ""
}

variable "ssh_port" {
  description = "The port for SSH."
  type        = number
  default     = 22
}

variable "allowed_ssh_cidr_blocks" {
  description = "CIDR blocks that may connect by SSH."
  type        = list(string)
  default     = []
}

variable "allowed_inbound_ssh_security_group_ids" {
  description = "Security groups that may connect by SSH."
  type        = list(string)
  default     = []
}

variable "root_volume_type" {
  description = "The type of the root volume, which holds the data."
  type        = string
  default     = "gp3"
}

variable "root_volume_size" {
  description = "The size of the root volume in GB."
  type        = number
  default     = 30
}

variable "kms_key_arn" {
  description = "The KMS key that encrypts the volumes. Default: the account's key for EBS."
  type        = string
  default     = null
}

variable "replacement_interval" {
  description = "Seconds between a new instance entering service and the next replacement."
  type        = number
  default     = 300
}

variable "readiness_timeout" {
  description = "Seconds to wait for a new instance to report. run-kapacitor extends the wait until the member is ready. 0: do not wait."
  type        = number
  default     = 300

  validation {
    condition     = var.readiness_timeout == 0 || (var.readiness_timeout >= 120 && var.readiness_timeout <= 7200)
    error_message = "The readiness_timeout must be 0, or between 120 and 7200."
  }
}

variable "require_readiness" {
  description = "Terminate a new instance that does not report within readiness_timeout, instead of putting it into service. Needs an AMI whose run-kapacitor reports readiness."
  type        = bool
  default     = false
}

variable "tags" {
  description = "Tags for all resources."
  type        = map(string)
  default     = {}
}
