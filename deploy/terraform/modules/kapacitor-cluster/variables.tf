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

variable "filter_zones" {
  description = "Without subnet_ids, launch only in zones that offer instance_type. Terraform then needs the permission ec2:DescribeInstanceTypeOfferings, also with subnet_ids."
  type        = bool
  default     = true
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
  description = "Terminate a new instance that does not report within readiness_timeout, instead of putting it into service. Default: true, except for a single server whose user_data does not call run-kapacitor, which never reports."
  type        = bool
  default     = null
}

variable "tags" {
  description = "Tags for all resources."
  type        = map(string)
  default     = {}
}

variable "load_balancer" {
  description = "Adds an internal Network Load Balancer for the API. Set https if the members use it. prefer_quorum avoids members without quorum. It needs at most one subnet in each zone."
  type = object({
    allowed_cidr_blocks = list(string)
    port                = optional(number, 9092)
    https               = optional(bool, false)
    prefer_quorum       = optional(bool, true)
    subnet_ids          = optional(list(string))
  })
  default = null
}

variable "target_group_arns" {
  description = "Target groups of your own load balancers. They should check /ready."
  type        = list(string)
  default     = []
}

variable "health_check_type" {
  description = "\"ELB\" also replaces an instance whose member is not ready, which discards its data."
  type        = string
  default     = "EC2"
}

variable "health_check_grace_period" {
  description = "Seconds after an instance's launch before its health counts."
  type        = number
  default     = 600
}

variable "wait_for_capacity_timeout" {
  description = "How long Terraform waits for the instances, including their readiness. \"0\": not at all."
  type        = string
  default     = "30m"
}

variable "termination_policies" {
  description = "The policies that choose the instance to terminate, separated by commas. Default: those of AWS."
  type        = string
  default     = null
}

variable "associate_public_ip_address" {
  description = "Whether instances get a public address. Default: as their subnet says."
  type        = bool
  default     = null
}

variable "spot_price" {
  description = "The highest hourly price for Spot Instances, which AWS may reclaim together. Default: On-Demand Instances."
  type        = string
  default     = null
}

variable "root_volume_ebs_optimized" {
  description = "Whether instances are EBS-optimized. Default: as their type says."
  type        = bool
  default     = null
}

variable "root_volume_delete_on_termination" {
  description = "Whether the root volume is deleted with its instance."
  type        = bool
  default     = true
}

variable "root_volume_iops" {
  description = "The provisioned IOPS of the root volume."
  type        = number
  default     = null
}

variable "ebs_block_devices" {
  description = "Further volumes of each instance. The user data must mount them."
  type = list(object({
    device_name           = string
    volume_type           = optional(string)
    volume_size           = optional(number)
    iops                  = optional(number)
    snapshot_id           = optional(string)
    encrypted             = optional(bool, true)
    delete_on_termination = optional(bool, true)
  }))
  default = []
}

variable "instance_profile_path" {
  description = "The IAM path of the instance profile."
  type        = string
  default     = "/"
}

variable "allowed_ssh_security_group_ids" {
  description = "Another name for allowed_inbound_ssh_security_group_ids."
  type        = list(string)
  default     = []
}

variable "allowed_ssh_security_group_ids_num" {
  description = "The length of that list, if Terraform cannot know it when it plans."
  type        = number
  default     = null
}
