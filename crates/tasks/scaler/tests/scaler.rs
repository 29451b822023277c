//! Conversations with the services, each as a list of requests and their responses.

use scaler::{Ec2, Kubernetes, Resource, Scaler, Swarm, Tls};
use std::sync::Mutex;
use test_support::http::{Response, Server};

/// A part of the request (its first line, headers and body), the status and the response body.
type Step = (&'static str, u16, &'static str);

/// A conversation, the change that is asked for, and the outcome.
type Case<'a> = (&'a [Step], Option<(i64, i64)>, Result<i64, &'static str>);

/// Docker names its API version in a header of this response.
const PING: Step = ("GET /_ping HTTP", 200, "OK");

/// Has a client go through a conversation.
async fn talk(
    steps: &[Step],
    client: impl FnOnce(String) -> Scaler,
    change: Option<(i64, i64)>,
) -> Result<i64, String> {
    let respond = |(request, status, body): &Step| {
        if *request == PING.0 {
            Response::new(*status, &[("Api-Version", "1.52")], body)
        } else {
            Response::closing(*status, body)
        }
    };
    let responses: Vec<_> = steps.iter().map(respond).collect();
    let responses = Mutex::new(responses.into_iter());
    let server = Server::start(move |_| {
        responses.lock().expect("no panic").next().unwrap_or_else(|| Response::status(500))
    });

    let resource = Resource { namespace: "default", kind: "deployments", name: "app" };
    let outcome = client(server.url()).scale(resource, change).await;
    let requests: Vec<String> = server.requests().iter().map(|request| request.dump()).collect();
    assert_eq!(requests.len(), steps.len(), "{requests:?}; the outcome is {outcome:?}");

    for ((expected, ..), request) in steps.iter().zip(&requests) {
        assert!(
            expected.split(" … ").all(|part| request.contains(part)),
            "expected {expected}, got {request}"
        );
    }
    outcome
}

fn kubernetes(url: String) -> Scaler {
    // Nobody listens at the first address.
    Scaler::Kubernetes(Kubernetes::new(
        &["http://127.0.0.1:1".to_owned(), url],
        "secret".to_owned(),
        String::new(),
    ))
}

fn swarm(url: String) -> Scaler {
    let url = url.replace("http://", "tcp://");
    Scaler::Swarm(Swarm::new(&[url], &Tls::default()).expect("a client"))
}

fn ec2(url: String) -> Scaler {
    ec2_with(url, &[])
}

/// All endpoints, including the metadata service, are the server at `url`.
fn ec2_with(url: String, variables: &[(&'static str, &str)]) -> Scaler {
    let settings = aws::Settings { region: "eu-west-1".to_owned(), ..aws::Settings::default() };
    let variables: Vec<_> = variables.iter().map(|(name, value)| (*name, (*value).to_owned())).collect();
    let environment = move |name: &str| match name {
        "AWS_ENDPOINT_URL" | "AWS_EC2_METADATA_SERVICE_ENDPOINT" => Some(url.clone()),
        "HOME" => Some("/nowhere".to_owned()),
        _ => variables.iter().find(|(known, _)| *known == name).map(|(_, value)| value.clone()),
    };
    Scaler::Ec2(Box::new(Ec2::new(settings, Box::new(environment)).expect("a client")))
}

#[tokio::test]
async fn kubernetes_scales() {
    let get = "GET /apis/apps/v1/namespaces/default/deployments/app/scale HTTP … Bearer secret";
    let patch = "PATCH /apis/apps/v1/namespaces/default/deployments/app/scale HTTP … merge-patch+json … {\"metadata\":{\"resourceVersion\":\"7\"},\"spec\":{\"replicas\":5}}";
    let three =
        r#"{"metadata":{"resourceVersion":"7"},"spec":{"replicas":3},"status":{"selector":"app=app"}}"#;
    let five = r#"{"metadata":{"resourceVersion":"8"},"spec":{"replicas":5}}"#;
    let denied = r#"{"kind":"Status","message":"deployments.apps \"app\" is forbidden"}"#;

    let cases: &[Case<'_>] = &[
        (&[(get, 200, three)], None, Ok(3)),
        (&[(get, 200, r#"{"spec":{}}"#)], None, Ok(0)),
        (&[(get, 200, three), (patch, 200, five)], Some((3, 5)), Ok(5)),
        // It was made already, or others have changed it.
        (&[(get, 200, five)], Some((3, 5)), Ok(5)),
        (&[(get, 200, five)], Some((3, 4)), Ok(5)),
        // A conflict: what was found has changed.
        (
            &[(get, 200, three), (patch, 409, "{}"), (get, 200, three), (patch, 200, five)],
            Some((3, 5)),
            Ok(5),
        ),
        (&[(get, 200, three), (patch, 409, "{}"), (get, 200, five)], Some((3, 5)), Ok(5)),
        (&[(get, 503, "busy"), (get, 200, three)], None, Ok(3)),
        (&[(get, 503, "busy"); 4], None, Err("503 busy")),
        (
            &[(get, 403, denied)],
            None,
            Err(
                "403 deployments.apps \"app\" is forbidden; deploy/kubernetes/statefulsets/kapacitor.yaml has the role that is needed",
            ),
        ),
    ];

    for (steps, change, expected) in cases {
        let outcome = talk(steps, kubernetes, *change).await;
        assert_eq!(outcome, expected.map_err(str::to_owned), "{steps:?}");
    }
}

#[tokio::test]
async fn swarm_scales() {
    let get = "GET /v1.52/services/app HTTP";
    let update = "POST /v1.52/services/x1/update?version=9 HTTP … {\"Name\":\"app\",\"Mode\":{\"Replicated\":{\"Replicas\":2}},\"Labels\":{}}";
    let service = r#"{"ID":"x1","Version":{"Index":9},"Spec":{"Name":"app","Mode":{"Replicated":{"Replicas":1}},"Labels":{}}}"#;
    let late = r#"{"message":"rpc error: code = Unknown desc = update out of sequence"}"#;

    let cases: &[Case<'_>] = &[
        (&[(get, 200, service)], None, Ok(1)),
        (&[(get, 200, service), (update, 200, r#"{"Warnings":null}"#)], Some((1, 2)), Ok(2)),
        (
            &[(get, 200, service), (update, 500, late), (get, 200, service), (update, 200, "")],
            Some((1, 2)),
            Ok(2),
        ),
        (&[(get, 404, r#"{"message":"service app not found"}"#)], None, Err("404 service app not found")),
        (
            &[(get, 200, r#"{"ID":"x1","Spec":{"Mode":{"Global":{}}}}"#)],
            None,
            Err("its mode is {\"Global\":{}}: only replicated services have a number of replicas"),
        ),
    ];

    for (steps, change, expected) in cases {
        let steps: Vec<Step> = steps.iter().flat_map(|step| [PING, *step]).collect();
        let outcome = talk(&steps, swarm, *change).await;
        assert_eq!(outcome, expected.map_err(str::to_owned), "{steps:?}");
    }
}

#[tokio::test]
async fn ec2_scales_with_the_keys_of_its_role() {
    let role = [
        ("PUT /latest/api/token HTTP", 200, "t1"),
        ("GET /latest/meta-data/iam/security-credentials/ HTTP … t1", 200, "scaler\n"),
        (
            "GET /latest/meta-data/iam/security-credentials/scaler HTTP",
            200,
            r#"{"Code":"Success","AccessKeyId":"AK","SecretAccessKey":"SK","Token":"ST","Expiration":"2999-01-01T00:00:00Z"}"#,
        ),
    ];

    let describe = "POST / HTTP … Credential=AK/ … /eu-west-1/autoscaling/aws4_request … Action=DescribeAutoScalingGroups&Version=2011-01-01&AutoScalingGroupNames.member.1=app";
    let set = "POST / HTTP … Action=SetDesiredCapacity&Version=2011-01-01&AutoScalingGroupName=app&DesiredCapacity=4";
    let two = "<R><MinSize>1</MinSize><DesiredCapacity>2</DesiredCapacity></R>";
    let busy = "<E><Code>ScalingActivityInProgress</Code><Message>wait</Message></E>";
    let above = "<E><Code>ValidationError</Code><Message>above max value 3</Message></E>";

    let cases: &[Case<'_>] = &[
        (&[(describe, 200, two)], None, Ok(2)),
        (&[(describe, 200, two), (set, 200, "<R/>")], Some((2, 4)), Ok(4)),
        (
            &[(describe, 200, two), (set, 400, busy), (describe, 200, two), (set, 200, "")],
            Some((2, 4)),
            Ok(4),
        ),
        (
            &[(describe, 200, two), (set, 400, above)],
            Some((2, 4)),
            Err("400 ValidationError: above max value 3"),
        ),
        (&[(describe, 200, "<R/>")], None, Err("there is no such Auto Scaling Group in eu-west-1")),
    ];

    for (steps, change, expected) in cases {
        let steps = [&role[..], steps].concat();
        let outcome = talk(&steps, ec2, *change).await;
        assert_eq!(outcome, expected.map_err(str::to_owned), "{steps:?}");
    }
}

#[tokio::test]
async fn aws_credentials_come_from_the_source_that_the_environment_names() {
    let directory = tempfile::tempdir().expect("a directory");
    let file = |name: &str, text: &str| {
        let path = directory.path().join(name);
        std::fs::write(&path, text).expect("written");
        path.display().to_string()
    };
    let token = file("token", "a.b.c\n");
    let config = file("config", "[profile sso]\nsso_session = x\n[profile plain]\nregion = eu-west-1\n");

    let identity = [("AWS_WEB_IDENTITY_TOKEN_FILE", &*token), ("AWS_ROLE_ARN", "arn:role")];
    let profile = |name| [("AWS_CONFIG_FILE", &*config), ("AWS_PROFILE", name)];
    let assume = "POST / HTTP … Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=arn%3Arole&RoleSessionName=farad&WebIdentityToken=a.b.c";
    let assumed = "<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>\
        <SessionToken>ST</SessionToken><SecretAccessKey>SK</SecretAccessKey><Expiration>2999-01-01T00:00:00Z</Expiration>\
        <AccessKeyId>AK</AccessKeyId></Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>";
    let denied =
        "<ErrorResponse><Error><Code>AccessDenied</Code><Message>no trust</Message></Error></ErrorResponse>";

    let describe = ("Credential=AK/ … Security-Token: ST", 200, "<DesiredCapacity>2</DesiredCapacity>");
    let keys =
        r#"{"AccessKeyId":"AK","SecretAccessKey":"SK","Token":"ST","Expiration":"2999-01-01T00:00:00Z"}"#;
    let version_1 = [
        ("PUT /latest/api/token HTTP", 404, ""),
        ("GET /latest/meta-data/iam/security-credentials/ HTTP", 200, "node"),
        ("GET /latest/meta-data/iam/security-credentials/node HTTP", 200, keys),
        describe,
    ];

    for (variables, steps, error) in [
        (&identity[..], &[(assume, 200, assumed), describe][..], None),
        (&identity, &[(assume, 403, denied)], Some("web identity: 403 AccessDenied: no trust")),
        (&identity[..1], &[], Some("AWS_ROLE_ARN is not set")),
        (&[("AWS_EC2_METADATA_DISABLED", "TRUE")], &[], Some("AWS_EC2_METADATA_DISABLED is set")),
        (&[], &version_1, None),
        (&[("AWS_EC2_METADATA_V1_DISABLED", "true")], &version_1[..1], Some("returned 404")),
        (&profile("plain"), &version_1, None),
        (&profile("sso"), &[], Some("AWS_PROFILE: the profile \"sso\" uses sso_session")),
        (&profile("typo"), &[], Some("AWS_PROFILE: there is no profile \"typo\"")),
    ] {
        match (talk(steps, |url| ec2_with(url, variables), None).await, error) {
            (Err(why), Some(part)) => assert!(why.contains(part), "{why}"),
            (outcome, _) => assert_eq!((outcome, error), (Ok(2), None), "{variables:?}"),
        }
    }
}
