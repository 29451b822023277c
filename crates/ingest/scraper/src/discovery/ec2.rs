//! `[[ec2]]`: targets from the instances of a region of AWS.

use super::cloud::pages;
use super::{Discoverer, address};
use aws::Environment;
use aws::{Api, Aws, Settings, element};
use config::tables::Ec2;
use std::sync::Arc;

const API: Api = Api { service: "ec2", version: "2016-11-15", url_variable: "AWS_ENDPOINT_URL_EC2" };

/// Instances per page. It is small so that each response arrives within seconds.
const PAGE_SIZE: &str = "200";

struct Region {
    aws: Aws,
    port: i64,
}

pub fn discoverer(section: &Ec2) -> Result<Discoverer, String> {
    let region = Region::new(section, Box::new(|name| std::env::var(name).ok()))?;
    Ok(Discoverer::new(section.refresh_interval, region, find))
}

impl Region {
    fn new(section: &Ec2, environment: Box<Environment>) -> Result<Region, String> {
        let settings = Settings {
            region: section.region.clone(),
            access_key: section.access_key.clone(),
            secret_key: section.secret_key.clone(),
            profile: section.profile.clone(),
        };
        Ok(Region { aws: Aws::new(API, settings, environment)?, port: section.port })
    }
}

async fn find(region: Arc<Region>) -> Result<Vec<String>, String> {
    let region = &region;
    let read = |page: String| async move {
        let mut parameters = vec![("MaxResults", PAGE_SIZE)];
        if !page.is_empty() {
            parameters.push(("NextToken", &page));
        }
        let response = region.aws.call("DescribeInstances", &parameters).await;
        let response = response.map_err(String::from)?;
        parse(&response, region.port)
    };
    pages(String::new(), read).await
}

/// The addresses in a response, and the token of the next page.
fn parse(response: &str, port: i64) -> Result<(Vec<String>, String), String> {
    if !response.contains("<DescribeInstancesResponse") {
        return Err("EC2 returned an unexpected response".to_owned());
    }

    // The first private address is that of the instance, those of its interfaces follow. A terminated one has none.
    let instances = response.split("<instanceId>").skip(1);
    let ips = instances.filter_map(|instance| element(instance, "privateIpAddress"));
    Ok((
        ips.map(|ip| address(ip, port)).collect(),
        element(response, "nextToken").unwrap_or_default().to_owned(),
    ))
}

#[cfg(test)]
mod tests {
    use super::super::fake;
    use super::*;

    const FIRST: &str = r#"<?xml version="1.0" encoding="UTF-8"?>
<DescribeInstancesResponse xmlns="http://ec2.amazonaws.com/doc/2016-11-15/">
  <requestId>8f7724cf-496f-496e-8fe3-example</requestId>
  <reservationSet>
    <item>
      <reservationId>r-1234567890abcdef0</reservationId>
      <ownerId>123456789012</ownerId>
      <groupSet/>
      <instancesSet>
        <item>
          <instanceId>i-1</instanceId>
          <imageId>ami-1</imageId>
          <instanceState><code>16</code><name>running</name></instanceState>
          <privateDnsName>ip-10-0-0-1.eu-west-1.compute.internal</privateDnsName>
          <dnsName/>
          <instanceType>t3.micro</instanceType>
          <placement><availabilityZone>eu-west-1a</availabilityZone><tenancy>default</tenancy></placement>
          <subnetId>subnet-1</subnetId>
          <vpcId>vpc-1</vpcId>
          <privateIpAddress>10.0.0.1</privateIpAddress>
          <architecture>x86_64</architecture>
          <tagSet>
            <item><key>Name</key><value>web &amp; shop</value></item>
            <item><key>aws:autoscaling:groupName</key><value>web</value></item>
          </tagSet>
          <networkInterfaceSet>
            <item><networkInterfaceId>eni-1</networkInterfaceId><subnetId>subnet-1</subnetId></item>
            <item><networkInterfaceId>eni-2</networkInterfaceId><subnetId>subnet-2</subnetId></item>
          </networkInterfaceSet>
        </item>
        <item>
          <instanceId>i-2</instanceId>
          <instanceState><code>48</code><name>terminated</name></instanceState>
        </item>
      </instancesSet>
    </item>
  </reservationSet>
  <nextToken>a/b=</nextToken>
</DescribeInstancesResponse>"#;

    const SECOND: &str = "<DescribeInstancesResponse><reservationSet><item><instancesSet><item>\
        <instanceId>i-3</instanceId><privateIpAddress>10.0.0.3</privateIpAddress>\
        </item></instancesSet></item></reservationSet></DescribeInstancesResponse>";

    const DENIED: &str = "<Response><Errors><Error><Code>UnauthorizedOperation</Code>\
        <Message>You are not authorized to perform this operation.</Message></Error></Errors></Response>";

    async fn discover(url: String, access_key: &str) -> Result<Vec<String>, String> {
        let access_key = access_key.to_owned();
        let secret_key = "hidden".to_owned();
        let section =
            Ec2 { region: "eu-west-1".into(), access_key, secret_key, port: 9100, ..Ec2::default() };
        let environment = move |name: &str| (name == "AWS_ENDPOINT_URL_EC2").then(|| url.clone());
        find(Arc::new(Region::new(&section, Box::new(environment)).expect("a client"))).await
    }

    #[tokio::test]
    async fn instances() {
        let request = "Credential=GOOD/ … /eu-west-1/ec2/aws4_request … Action=DescribeInstances&Version=2016-11-15&MaxResults=200";
        let url = fake::serve([
            (format!("{request}&NextToken=a%2Fb%3D"), 200, SECOND.to_owned()),
            (request.to_owned(), 200, FIRST.to_owned()),
            ("Credential=ODD/".to_owned(), 200, "hello".to_owned()),
            (String::new(), 403, DENIED.to_owned()),
        ]);
        let found = discover(url.clone(), "GOOD").await.expect("instances");
        assert_eq!(found, ["10.0.0.1:9100", "10.0.0.3:9100"]);

        for (access_key, expected) in [
            ("BAD", "403 UnauthorizedOperation: You are not authorized to perform this operation."),
            ("ODD", "EC2 returned an unexpected response"),
        ] {
            let error = discover(url.clone(), access_key).await.expect_err("no instances");
            assert!(error.contains(expected) && !error.contains("hidden"), "{error}");
        }
    }
}
