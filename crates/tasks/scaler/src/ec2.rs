//! Auto Scaling Groups of EC2.

use crate::{Environment, Failure, ResourceState};
use aws::{Api, Aws, Settings, element};
use serde_json::Value;

const API: Api =
    Api { service: "autoscaling", version: "2011-01-01", url_variable: "AWS_ENDPOINT_URL_AUTO_SCALING" };

pub struct Ec2(Aws);

impl Ec2 {
    pub fn new(settings: Settings, environment: Box<Environment>) -> Result<Ec2, String> {
        Aws::new(API, settings, environment).map(Ec2)
    }

    pub(crate) async fn read(&self, name: &str) -> Result<ResourceState, Failure> {
        let response =
            self.0.call("DescribeAutoScalingGroups", &[("AutoScalingGroupNames.member.1", name)]).await?;
        let capacity = element(&response, "DesiredCapacity").and_then(|text| text.trim().parse().ok());
        match capacity {
            Some(replicas) => Ok(ResourceState { replicas, state: Value::Null }),
            None => {
                Err(Failure::Permanent(format!("there is no such Auto Scaling Group in {}", self.0.region())))
            }
        }
    }

    pub(crate) async fn set(&self, name: &str, new: i64) -> Result<(), Failure> {
        let capacity = new.to_string();
        let parameters = [("AutoScalingGroupName", name), ("DesiredCapacity", &*capacity)];
        self.0.call("SetDesiredCapacity", &parameters).await.map(drop)
    }

    pub(crate) async fn ping(&self) -> Result<(), Failure> {
        self.0.call("DescribeAutoScalingGroups", &[("MaxRecords", "1")]).await.map(drop)
    }
}
