//! `[[ec2]]`: targets from the instances of a region of AWS.

use super::cloud::pages;
use super::metadata::{Meta, Supplied};
use super::{Discoverer, Target, Wanted, address};
use aws::Environment;
use aws::{Api, Aws, Settings};
use config::tables::Ec2;
use roxmltree::{Document, Node};
use std::sync::Arc;

const API: Api = Api { service: "ec2", version: "2016-11-15", url_variable: "AWS_ENDPOINT_URL_EC2" };

/// Instances per page. It is small so that each response arrives within seconds.
const PAGE_SIZE: &str = "200";

/// The labels that are copied from an instance, with the paths of their elements.
const COPIED: [(&str, &str); 14] = [
    ("ami", "imageId"),
    ("architecture", "architecture"),
    ("availability_zone", "placement/availabilityZone"),
    ("instance_id", "instanceId"),
    ("instance_lifecycle", "instanceLifecycle"),
    ("instance_state", "instanceState/name"),
    ("instance_type", "instanceType"),
    ("platform", "platform"),
    ("primary_subnet_id", "subnetId"),
    ("private_dns_name", "privateDnsName"),
    ("private_ip", "privateIpAddress"),
    ("public_dns_name", "dnsName"),
    ("public_ip", "ipAddress"),
    ("vpc_id", "vpcId"),
];

struct Region {
    section: Ec2,
    aws: Aws,
    wanted: Wanted,
}

pub fn discoverer(section: &Ec2, wanted: Wanted) -> Result<Discoverer, String> {
    discoverer_in(section, wanted, Box::new(|name| std::env::var(name).ok()))
}

fn discoverer_in(section: &Ec2, wanted: Wanted, environment: Box<Environment>) -> Result<Discoverer, String> {
    let settings = Settings {
        region: section.region.clone(),
        access_key: section.access_key.clone(),
        secret_key: section.secret_key.clone(),
        profile: section.profile.clone(),
    };
    let region = Region { section: section.clone(), aws: Aws::new(API, settings, environment)?, wanted };

    let labels = [&COPIED.map(|(label, _)| label)[..], &["owner_id", "region", "subnet_id", "tag_"]].concat();
    Ok(Discoverer::new(section.refresh_interval, region, find).supplying(Supplied::new("ec2_", &labels)))
}

async fn find(region: Arc<Region>) -> Result<Vec<Target>, String> {
    let region = &region;
    let read = |page: String| async move {
        let mut parameters = vec![("MaxResults", PAGE_SIZE)];
        if !page.is_empty() {
            parameters.push(("NextToken", &page));
        }
        let response = region.aws.call("DescribeInstances", &parameters).await;
        let response = response.map_err(String::from)?;
        region.parse(&response)
    };
    pages(String::new(), read).await
}

impl Region {
    /// The targets in a response, and the token of the next page.
    fn parse(&self, response: &str) -> Result<(Vec<Target>, String), String> {
        let document = Document::parse(response).ok();
        let root = document.as_ref().map(Document::root_element);
        let root = root.filter(|root| root.has_tag_name("DescribeInstancesResponse"));
        let root = root.ok_or("EC2 returned an unexpected response")?;

        let mut targets = Vec::new();
        for reservation in items(root, "reservationSet") {
            let owner = text(reservation, "ownerId");
            targets.extend(
                items(reservation, "instancesSet").filter_map(|instance| self.target(instance, owner)),
            );
        }
        Ok((targets, text(root, "nextToken").to_owned()))
    }

    /// `None` for a terminated instance, which has no address.
    fn target(&self, instance: Node<'_, '_>, owner: &str) -> Option<Target> {
        let ip = Some(text(instance, "privateIpAddress")).filter(|ip| !ip.is_empty())?;

        let mut meta =
            Meta::new(&self.wanted, "ec2_").label("owner_id", owner).label("region", &self.section.region);
        for (label, path) in COPIED {
            meta = meta.label(label, text(instance, path));
        }
        for tag in items(instance, "tagSet") {
            meta = meta.label(&format!("tag_{}", text(tag, "key")), text(tag, "value"));
        }

        let mut subnets = Vec::new();
        for subnet in items(instance, "networkInterfaceSet").map(|interface| text(interface, "subnetId")) {
            if !subnets.contains(&subnet) {
                subnets.push(subnet);
            }
        }
        if !subnets.is_empty() {
            meta = meta.label("subnet_id", &format!(",{},", subnets.join(",")));
        }

        Some(meta.at(address(ip, self.section.port)))
    }
}

fn element<'a, 'i>(node: Node<'a, 'i>, path: &str) -> Option<Node<'a, 'i>> {
    path.split('/').try_fold(node, |node, name| node.children().find(|child| child.has_tag_name(name)))
}

fn text<'a>(node: Node<'a, '_>, path: &str) -> &'a str {
    element(node, path).and_then(|element| element.text()).unwrap_or_default()
}

fn items<'a, 'i>(node: Node<'a, 'i>, set: &str) -> impl Iterator<Item = Node<'a, 'i>> + use<'a, 'i> {
    element(node, set).into_iter().flat_map(|set| set.children()).filter(Node::is_element)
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

    fn region(url: String, access_key: &str) -> Discoverer {
        let access_key = access_key.to_owned();
        let secret_key = "hidden".to_owned();
        let section =
            Ec2 { region: "eu-west-1".into(), access_key, secret_key, port: 9100, ..Ec2::default() };
        let environment = move |name: &str| (name == "AWS_ENDPOINT_URL_EC2").then(|| url.clone());
        discoverer_in(&section, Wanted::all(), Box::new(environment)).expect("a client")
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
        assert_eq!(
            fake::discover(&region(url.clone(), "GOOD"), "ec2").await,
            [
                "10.0.0.1:9100 ami=ami-1 architecture=x86_64 availability_zone=eu-west-1a instance_id=i-1 \
                 instance_state=running instance_type=t3.micro owner_id=123456789012 primary_subnet_id=subnet-1 \
                 private_dns_name=ip-10-0-0-1.eu-west-1.compute.internal private_ip=10.0.0.1 region=eu-west-1 \
                 subnet_id=,subnet-1,subnet-2, tag_Name=web & shop tag_aws_autoscaling_groupName=web vpc_id=vpc-1",
                "10.0.0.3:9100 instance_id=i-3 private_ip=10.0.0.3 region=eu-west-1"
            ]
        );

        for (access_key, expected) in [
            ("BAD", "403 UnauthorizedOperation: You are not authorized to perform this operation."),
            ("ODD", "EC2 returned an unexpected response"),
        ] {
            let error = (region(url.clone(), access_key).find)().await.expect_err("no instances");
            assert!(error.contains(expected) && !error.contains("hidden"), "{error}");
        }
    }
}
